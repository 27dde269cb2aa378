//! What must be known about the ledger to judge a request, and where it is looked up.

use crate::{
    Act, Asset, AssetId, Class, ClassId, Party, PartyId, Payload, Position, Record, RecordId, Rejection, Transfer,
    check_payload, commit,
};

/// Where facts come from.
pub trait Source {
    /// Why a fact could not be read.
    type Error;
    /// What became of the first request with this id, if it took effect or spent the id.
    fn prior(&self, record_id: RecordId) -> Result<Option<Prior>, Self::Error>;
    /// An asset.
    fn asset(&self, asset_id: AssetId) -> Result<Option<Asset>, Self::Error>;
    /// A party's position, or with [`PartyId::NIL`] what is outstanding.
    fn position(&self, asset_id: AssetId, party_id: PartyId) -> Result<Option<Position>, Self::Error>;
    /// A party.
    fn party(&self, party_id: PartyId) -> Result<Option<Party>, Self::Error>;
    /// A class.
    fn class(&self, class_id: ClassId) -> Result<Option<Class>, Self::Error>;
    /// A record that another one is to be about; `None` when no record has this id, also when it was refused.
    fn subject(&self, record_id: RecordId) -> Result<Option<Subject>, Self::Error>;

    /// [`Source::asset`], put where the rules read it. A source that has the row in memory copies it there: to hand it on within
    /// a `Result` takes longer than to find it.
    #[inline]
    fn asset_into(&self, asset_id: AssetId, fact: &mut Option<Asset>) -> Result<(), Self::Error> {
        self.asset(asset_id).map(|asset| *fact = asset)
    }

    /// The same for [`Source::position`].
    #[inline]
    fn position_into(
        &self,
        asset_id: AssetId,
        party_id: PartyId,
        fact: &mut Option<Position>,
    ) -> Result<(), Self::Error> {
        self.position(asset_id, party_id).map(|position| *fact = position)
    }
}

/// What became of the first request under a record id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prior {
    /// It was recorded.
    Accepted {
        /// As recorded.
        transfer: Transfer,
        /// Where.
        leaf_index: u64,
        /// The salt of its payload; `None` when there is no payload, or it was not kept, or erased.
        salt: Option<[u8; 32]>,
        /// Whether its payload was erased: then nothing is left to compare another one with.
        erased: bool,
    },
    /// It was refused for ever.
    Rejected {
        /// As asked for.
        transfer: Transfer,
        /// Why.
        rejection: Rejection,
    },
}

/// A record that another one is about: its payload is to be erased, or the incident that it opened is to be closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Subject {
    /// Where it stands.
    pub leaf_index: u64,
    /// Whether it commits to a payload.
    pub has_payload: bool,
    /// Whether that was erased since.
    pub erased: bool,
    /// Whether it opened an incident.
    pub opens_incident: bool,
    /// Whether that was closed since.
    pub closed: bool,
}

impl Subject {
    /// What a record itself says; nothing has become of it yet.
    #[inline]
    pub fn of(record: &Record) -> Self {
        let transfer = &record.transfer;
        Self {
            leaf_index: record.leaf_index,
            has_payload: transfer.payload_commit.is_some(),
            erased: false,
            opens_incident: record.opens_incident(),
            closed: false,
        }
    }
}

/// All that [`crate::decide`] needs to know in order to judge one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Facts {
    /// Whether the payload that came along is the one committed to.
    pub(crate) payload: Result<(), Rejection>,
    pub(crate) prior: Option<Prior>,
    /// Whether what the request says is what the prior one said.
    pub(crate) same_payload: bool,
    pub(crate) class: Option<Class>,
    pub(crate) asset: Option<Asset>,
    /// Whether the parties were enrolled.
    pub(crate) from_is_known: bool,
    pub(crate) to_is_known: bool,
    pub(crate) from_position: Option<Position>,
    pub(crate) to_position: Option<Position>,
    pub(crate) subject: Option<Subject>,
}

impl Facts {
    /// Looks up what the request needs: what became of its record id first, and nothing else when
    /// that settles it.
    ///
    /// # Errors
    /// The source's own.
    pub fn gather<S: Source>(transfer: &Transfer, payload: Option<&Payload>, source: &S) -> Result<Self, S::Error> {
        let mut facts = Self::none();
        facts.look_up(transfer, payload, source).map(|()| facts)
    }

    #[inline]
    pub(crate) fn none() -> Self {
        Self {
            payload: Ok(()),
            prior: None,
            same_payload: false,
            class: None,
            asset: None,
            from_is_known: false,
            to_is_known: false,
            from_position: None,
            to_position: None,
            subject: None,
        }
    }

    /// As [`Facts::gather`], in the place of these.
    #[inline]
    pub(crate) fn look_up<S: Source>(
        &mut self,
        transfer: &Transfer,
        payload: Option<&Payload>,
        source: &S,
    ) -> Result<(), S::Error> {
        *self = Self::none();
        self.payload = check_payload(transfer, payload);
        if let Some(prior) = source.prior(transfer.record_id)? {
            (self.same_payload, self.prior) = (same_payload(transfer, payload, &prior), Some(prior));
            return Ok(());
        }
        let is_known = |party_id: PartyId| match party_id {
            PartyId::NIL => Ok(false),
            party_id => source.party(party_id).map(|party| party.is_some()),
        };
        match transfer.act {
            Act::Enroll => self.to_is_known = is_known(transfer.to)?,
            Act::Define => self.class = class_named(transfer, source)?,
            Act::Incident | Act::Erase => {
                self.subject = transfer.subject().map_or(Ok(None), |subject| source.subject(subject))?;
            }
            Act::Register => {
                self.to_is_known = is_known(transfer.to)?;
                self.class = class_named(transfer, source)?;
                source.asset_into(transfer.asset_id, &mut self.asset)?;
            }
            Act::Issue | Act::Transfer | Act::Retire | Act::Redeem | Act::Amend => {
                source.asset_into(transfer.asset_id, &mut self.asset)?;
                let [from, to] = transfer.positions_touched();
                if let Some(from) = from {
                    source.position_into(transfer.asset_id, from, &mut self.from_position)?;
                }
                if let Some(to) = to {
                    source.position_into(transfer.asset_id, to, &mut self.to_position)?;
                }
                // Nobody has anything who was not enrolled, so whoever has it need not be looked up.
                let has = |party_id: PartyId, position: &Option<Position>| {
                    let is_theirs = |asset: &Asset| [asset.holder, asset.owner].contains(&party_id);
                    !party_id.is_nil() && (position.is_some() || self.asset.as_ref().is_some_and(is_theirs))
                };
                let from_has = has(transfer.from, &self.from_position);
                let to_has = has(transfer.to, &self.to_position);
                self.from_is_known = from_has || is_known(transfer.from)?;
                self.to_is_known = to_has || is_known(transfer.to)?;
            }
        }
        Ok(())
    }
}

fn class_named<S: Source>(transfer: &Transfer, source: &S) -> Result<Option<Class>, S::Error> {
    transfer.class_id().map_or(Ok(None), |class_id| source.class(class_id))
}

/// A client that asks again has no way to know the salt of the first time, so its payload is
/// compared under that. Of a refused request no payload was kept; the refusal stands whatever the
/// payload says. Nor is there anything to compare with once a payload was erased.
fn same_payload(transfer: &Transfer, payload: Option<&Payload>, prior: &Prior) -> bool {
    let Prior::Accepted { transfer: first, salt, erased, .. } = prior else {
        return true;
    };
    if *erased || transfer.payload_commit == first.payload_commit {
        return true;
    }
    match (salt, payload) {
        (Some(salt), Some(payload)) => first.payload_commit == Some(commit(salt, &payload.bytes)),
        _ => false,
    }
}
