//! Calls that read what the ledger says now; receipts prove it, these do not. A client with a policy believes a name only
//! where the id beside it is derived from it.

use bulla_ledger::{Name, asset_id, class_id, party_id};
use serde::Serialize;
use serde::de::DeserializeOwned;
use uuid::Uuid;

use super::Client;
use crate::{
    AssetView, ClassView, ClientError, ClusterView, HoldingView, IncidentView, Leader, Named, Page, PageQuery,
    PartyView, PayloadQuery, RecordAnswer, RecordView, ScrubAsked, ServerChange, TableView,
};

impl Client {
    /// Parties in the order of their ids.
    ///
    /// # Errors
    /// [`ClientError`], as of all calls here: refused, unreachable or unintelligible. [`ClientError::SomethingElse`] when a name
    /// is not that of the id beside it.
    pub async fn parties(&self, page: &PageQuery) -> Result<Page<PartyView>, ClientError> {
        let parties: Page<PartyView> = self.get(&["v1", "parties"], page).await?;
        parties.items.iter().try_for_each(|party| self.party_name(party))?;
        Ok(parties)
    }

    /// One party.
    ///
    /// # Errors
    /// Also [`ClientError::SomethingElse`], when the answer's id is not the one asked for, or not the
    /// one derived from the name asked for, or from the name in the answer.
    pub async fn party(&self, party: &Named) -> Result<PartyView, ClientError> {
        let view: PartyView = self.get(&["v1", "parties", &party.to_string()], &()).await?;
        self.about(party, view.party_id, |ledger, name| party_id(ledger, name).0)?;
        self.party_name(&view)?;
        Ok(view)
    }

    /// What a party owns, holds or has, in the order of asset ids.
    ///
    /// # Errors
    /// As [`Client::party`].
    pub async fn holdings(&self, party: &Named, page: &PageQuery) -> Result<Page<HoldingView>, ClientError> {
        let holdings: Page<HoldingView> = self.get(&["v1", "parties", &party.to_string(), "holdings"], page).await?;
        for holding in &holdings.items {
            self.about(party, holding.party_id, |ledger, name| party_id(ledger, name).0)?;
        }
        Ok(holdings)
    }

    /// Classes in the order of their ids.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn classes(&self, page: &PageQuery) -> Result<Page<ClassView>, ClientError> {
        let classes: Page<ClassView> = self.get(&["v1", "classes"], page).await?;
        classes.items.iter().try_for_each(|class| self.class_name(class))?;
        Ok(classes)
    }

    /// One class.
    ///
    /// # Errors
    /// As [`Client::party`].
    pub async fn class(&self, class: &Named) -> Result<ClassView, ClientError> {
        let view: ClassView = self.get(&["v1", "classes", &class.to_string()], &()).await?;
        self.about(class, view.class_id, |ledger, name| class_id(ledger, name).0)?;
        self.class_name(&view)?;
        Ok(view)
    }

    /// Assets in the order of their ids.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn assets(&self, page: &PageQuery) -> Result<Page<AssetView>, ClientError> {
        let assets: Page<AssetView> = self.get(&["v1", "assets"], page).await?;
        assets.items.iter().try_for_each(|asset| self.asset_name(asset))?;
        Ok(assets)
    }

    /// One asset as it stands now.
    ///
    /// # Errors
    /// As [`Client::party`].
    pub async fn asset(&self, asset: &Named) -> Result<AssetView, ClientError> {
        let view: AssetView = self.get(&["v1", "assets", &asset.to_string()], &()).await?;
        self.about(asset, view.asset_id, |ledger, name| asset_id(ledger, name).0)?;
        self.asset_name(&view)?;
        Ok(view)
    }

    /// Who has how much of a quantity asset, in the order of party ids.
    ///
    /// # Errors
    /// As [`Client::party`].
    pub async fn positions(&self, asset: &Named, page: &PageQuery) -> Result<Page<HoldingView>, ClientError> {
        let positions: Page<HoldingView> = self.get(&["v1", "assets", &asset.to_string(), "positions"], page).await?;
        for position in &positions.items {
            self.about(asset, position.asset_id, |ledger, name| asset_id(ledger, name).0)?;
        }
        Ok(positions)
    }

    /// The records of an asset, newest first. Of a quantity asset: those of `party`'s position, or
    /// of the asset's own chain (registration, issues, redemptions, amendments).
    ///
    /// # Errors
    /// As [`Client::party`].
    pub async fn history(
        &self,
        asset: &Named,
        party: Option<&Named>,
        page: &PageQuery,
    ) -> Result<Page<RecordView>, ClientError> {
        let query = HistoryQuery { party: party.cloned(), after: page.after.clone(), limit: page.limit };
        let history: Page<RecordView> = self.get(&["v1", "assets", &asset.to_string(), "history"], &query).await?;
        for record in &history.items {
            let id = record.asset_id.unwrap_or_default();
            self.about(asset, id, |ledger, name| asset_id(ledger, name).0)?;
        }
        Ok(history)
    }

    /// What became of a record id.
    ///
    /// # Errors
    /// As [`Client::party`].
    pub async fn record(&self, record_id: Uuid, payload: bool) -> Result<RecordAnswer, ClientError> {
        let answer: RecordAnswer =
            self.get(&["v1", "records", &record_id.to_string()], &PayloadQuery { payload }).await?;
        let answered = match &answer {
            RecordAnswer::Recorded(record) => record.record_id,
            RecordAnswer::Rejected(rejected) => rejected.record_id,
        };
        self.about(&Named::Id(record_id), answered, |_, _| answered)?;
        Ok(answer)
    }

    /// What went wrong with servers and what operators did to them, in the order in which it was recorded.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn incidents(&self, page: &PageQuery) -> Result<Page<IncidentView>, ClientError> {
        self.get(&["v1", "incidents"], page).await
    }

    /// A record table, by id or height.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn table(&self, id_or_height: &str) -> Result<TableView, ClientError> {
        self.get(&["v1", "tables", id_or_height], &()).await
    }

    /// The cluster as the answering server sees it.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn cluster(&self) -> Result<ClusterView, ClientError> {
        self.get(&["v1", "cluster"], &()).await
    }

    /// As [`Client::cluster`], with the answering node's warnings.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn cluster_report(&self) -> Result<crate::ClusterReport, ClientError> {
        self.get(&["v1", "cluster"], &()).await
    }

    /// Has the answering server read everything that it stores, and put right what it finds damaged.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn scrub(&self) -> Result<ScrubAsked, ClientError> {
        self.exchange.send(&["v1", "scrub"], |http, url| self.exchange.meant(http.post(url))).await?.json()
    }

    /// Has the server `node_id` lead; returns once it does.
    ///
    /// # Errors
    /// [`ClientError::Refused`] when there is no such server, or it does not answer, is far behind or did not take over.
    /// Recording goes on in any case.
    pub async fn transfer_leader(&self, node_id: u64) -> Result<Leader, ClientError> {
        let request = Leader { node_id };
        let request = |http: &reqwest::Client, url| self.exchange.meant(http.post(url)).json(&request);
        self.exchange.send(&["v1", "cluster", "leader"], request).await?.json()
    }

    /// Does the next step of adding a server to the ledger, by the name or id that the servers' configuration gives it.
    /// Call it until [`ServerChange::done`].
    ///
    /// # Errors
    /// [`ClientError::Refused`] when there is no such server, it does not answer, or too few would be left that do.
    pub async fn add_server(&self, server: &str) -> Result<ServerChange, ClientError> {
        let request = |http: &reqwest::Client, url| self.exchange.meant(http.put(url));
        self.exchange.send(&["v1", "cluster", "servers", server], request).await?.json()
    }

    /// The same to have one follow as a learner, which [`Client::add_server`] promotes.
    ///
    /// # Errors
    /// As [`Client::add_server`], and when it belongs to the ledger already.
    pub async fn add_learner(&self, server: &str) -> Result<ServerChange, ClientError> {
        let request = |http: &reqwest::Client, url| self.exchange.meant(http.put(url));
        self.exchange.send(&["v1", "cluster", "learners", server], request).await?.json()
    }

    /// The same to remove one.
    ///
    /// # Errors
    /// As [`Client::add_server`].
    pub async fn remove_server(&self, server: &str) -> Result<ServerChange, ClientError> {
        let request = |http: &reqwest::Client, url| self.exchange.meant(http.delete(url));
        self.exchange.send(&["v1", "cluster", "servers", server], request).await?.json()
    }

    /// Whether a server is ready to serve.
    ///
    /// # Errors
    /// [`ClientError::Refused`] says why it is not.
    pub async fn ready(&self) -> Result<(), ClientError> {
        self.text(&["readyz"], &()).await.map(drop)
    }

    /// Whether a server is alive.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn live(&self) -> Result<(), ClientError> {
        self.text(&["livez"], &()).await.map(drop)
    }

    /// Metrics of the answering server, as Prometheus reads them.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn metrics(&self) -> Result<String, ClientError> {
        self.text(&["metrics"], &()).await
    }

    /// The OpenAPI description, in JSON.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn openapi(&self) -> Result<String, ClientError> {
        self.text(&["openapi.json"], &()).await
    }

    /// The policy that the server claims for itself. Compare it with what its operator publishes
    /// before believing a receipt on its strength.
    ///
    /// # Errors
    /// As [`Client::parties`].
    pub async fn claimed_policy(&self) -> Result<String, ClientError> {
        self.text(&["v1", "policy"], &()).await
    }

    pub(super) async fn get<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.exchange.send(path, |http, url| http.get(url).query(query)).await?.json()
    }

    pub(super) async fn text(&self, path: &[&str], query: &impl Serialize) -> Result<String, ClientError> {
        self.exchange.send(path, |http, url| http.get(url).query(query)).await?.text()
    }

    /// Holds an answer against what was asked for. A name can be checked only by a client that
    /// knows the ledger, from its policy.
    fn about(&self, asked: &Named, answered: Uuid, derive: impl Fn(Uuid, &Name) -> Uuid) -> Result<(), ClientError> {
        let expected = match (asked, &self.policy) {
            (Named::Id(id), _) => *id,
            (Named::Name(name), Some(policy)) => derive(policy.ledger_id(), &Name::parse(name)?),
            (Named::Name(_), None) => answered,
        };
        match expected == answered {
            true => Ok(()),
            false => Err(ClientError::SomethingElse {
                asked: format!("{asked} ({expected})"),
                answered: answered.to_string(),
            }),
        }
    }

    fn party_name(&self, view: &PartyView) -> Result<(), ClientError> {
        self.name(view.party_id, view.name.as_deref(), |ledger, name| party_id(ledger, name).0)
    }

    fn class_name(&self, view: &ClassView) -> Result<(), ClientError> {
        self.name(view.class_id, view.name.as_deref(), |ledger, name| class_id(ledger, name).0)
    }

    fn asset_name(&self, view: &AssetView) -> Result<(), ClientError> {
        self.name(view.asset_id, view.name.as_deref(), |ledger, name| asset_id(ledger, name).0)
    }

    /// Holds a name in an answer against the id beside it. Proofs are about ids, and people ask here whose those are.
    fn name(&self, id: Uuid, name: Option<&str>, derive: impl Fn(Uuid, &Name) -> Uuid) -> Result<(), ClientError> {
        let (Some(policy), Some(name)) = (&self.policy, name) else { return Ok(()) };
        match Name::parse(name).is_ok_and(|name| derive(policy.ledger_id(), &name) == id) {
            true => Ok(()),
            false => Err(ClientError::SomethingElse {
                asked: id.to_string(),
                answered: format!("{name:?}, which is not the name of that"),
            }),
        }
    }
}

/// Which piece of which history.
#[derive(Serialize)]
struct HistoryQuery {
    party: Option<Named>,
    after: Option<String>,
    limit: Option<usize>,
}
