//! What the others say of who belongs to the ledger: a server that has to rebuild its ledger may have missed a change, and
//! one that was removed while it was down hears of it from nobody else.

use std::sync::Arc;

use bulla_sealing::ConfigLeaf;
use bulla_storage::{Ledger, StorageError, Store};
use bytes::Bytes;
use futures::future::join_all;

use crate::engine::SMALL_REQUEST;
use crate::fence::{Fence, Purpose};
use crate::settings::Settings;
use crate::wire;

const WHAT: &str = "configurations of a ledger";

/// The answer to a server that asks.
pub(crate) fn tell(ledger: &Ledger) -> Bytes {
    answer(&ledger.configurations())
}

pub(crate) fn answer(configs: &[ConfigLeaf]) -> Bytes {
    wire::encode(&configs.iter().map(ConfigLeaf::encode).collect::<Vec<_>>())
}

pub(crate) fn told(answer: &Bytes) -> Option<Vec<ConfigLeaf>> {
    let leaves: Vec<Vec<u8>> = wire::decode(WHAT, answer).ok()?;
    leaves.iter().map(|leaf| ConfigLeaf::decode(leaf).ok()).collect()
}

/// One server that asks.
pub(crate) struct Hearsay<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) store: &'a Store,
    pub(crate) fence: &'a Arc<Fence>,
}

/// What each of the other servers says, in the order of the configuration file; `None` when it does not answer.
type Answers<'a> = Vec<(&'a str, Option<Vec<ConfigLeaf>>)>;

impl Hearsay<'_> {
    /// Learns what this server has missed, from all servers that its configuration file names. A directory that has
    /// forgotten things cannot tell whether there are news, so it has to hear everybody.
    ///
    /// The inner error is what it waits for.
    ///
    /// # Errors
    /// When what was learnt cannot be written down.
    pub(crate) async fn learn(&self) -> Result<Result<(), String>, StorageError> {
        let answers = self.ask().await;
        let has_forgotten = self.store.quarantine().is_some_and(|mark| mark.reason.has_forgotten());
        let silent: Vec<&str> = answers.iter().filter(|(_, answer)| answer.is_none()).map(|(name, _)| *name).collect();
        if has_forgotten && !silent.is_empty() {
            let names = silent.join(" and ");
            return Ok(Err(format!(
                "{names}: every server that the configuration names has to say who belongs to the ledger; if one was removed, \
                 take it out there, and start this server again"
            )));
        }
        match self.news(&answers) {
            Ok(Some(news)) => self.store.ledger().believe_configurations(news)?,
            Ok(None) => {}
            Err(waits_for) => return Ok(Err(waits_for)),
        }
        let unnamed = self.unnamed();
        if has_forgotten && !unnamed.is_empty() {
            let names = unnamed.join(" and ");
            return Ok(Err(format!(
                "{names}: name every server of the ledger in the configuration, and start this one again"
            )));
        }
        Ok(Ok(()))
    }

    /// Servers that belong to the ledger, and that this one could not ask.
    fn unnamed(&self) -> Vec<String> {
        let names = self.store.ledger().configuration().nodes.into_iter().map(|node| node.name);
        names.filter(|name| !self.settings.servers.iter().any(|(_, named)| named == name)).collect()
    }

    /// Whether the others have removed this server, which does not know of it.
    pub(crate) async fn is_removed(&self) -> bool {
        let name = &self.store.identity().node_name;
        let answers = self.ask().await;
        let news = self.news(&answers).ok().flatten().and_then(|news| news.last());
        self.store.ledger().configuration().has_node(name) && news.is_some_and(|config| !config.has_node(name))
    }

    async fn ask(&self) -> Answers<'_> {
        let others = self.settings.servers.iter().filter(|(node_id, _)| *node_id != self.settings.node_id);
        join_all(others.map(async |(node_id, name)| {
            let answer = self.fence.knock(*node_id, Purpose::Configurations, SMALL_REQUEST).await;
            (name.as_str(), answer.ok().as_ref().and_then(told))
        }))
        .await
    }

    /// The newest configurations that they know, if this server does not. They are believed when more than half of those
    /// say the same who belong to the ledger by them.
    ///
    /// # Errors
    /// What is waited for when too few say so.
    fn news<'a>(&self, answers: &'a Answers<'_>) -> Result<Option<&'a Vec<ConfigLeaf>>, String> {
        let known = self.store.ledger().configuration().config_seq;
        let seq = |configs: &&Vec<ConfigLeaf>| configs.last().map_or(0, |config| config.config_seq);
        let told = answers.iter().filter_map(|(_, answer)| answer.as_ref());
        let Some(newest) = told.max_by_key(seq).filter(|configs| seq(configs) > known) else { return Ok(None) };
        let config = newest.last().expect("it is newer than another one");
        let say_so = answers.iter().filter(|(name, answer)| answer.as_ref() == Some(newest) && config.has_node(name));
        match 2 * say_so.count() > config.nodes.len() {
            true => Ok(Some(newest)),
            false => Err("more servers to say who belongs to the ledger now".into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use bulla_sealing::ConfigNode;
    use bulla_storage::StoreOptions;
    use tempfile::TempDir;

    use super::*;
    use crate::blocks_suite::settings;
    use crate::log_store_suite::new_identity;
    use crate::transport::NoPeers;

    #[test]
    fn servers_are_believed_when_most_of_them_say_so() {
        let directory = TempDir::new().unwrap();
        let store = &Store::open(directory.path(), &new_identity(&directory), StoreOptions::default()).unwrap();
        let settings = &settings(1, 4);
        let fence = &Arc::new(Fence::open(settings, store, Arc::new(NoPeers)).unwrap());
        let hearsay = Hearsay { settings, store, fence };

        let first = store.ledger().configuration();
        let nodes = (1..=4).map(|id| ConfigNode { name: format!("node-{id}"), public_key: [id; 32] }).collect();
        let news = [first.clone(), ConfigLeaf { config_seq: 1, nodes, ..first.clone() }].to_vec();
        let believed = |say_so: &[&str]| {
            let says = |name: &&str| if say_so.contains(name) { news.clone() } else { vec![first.clone()] };
            let names = ["node-2", "node-3", "node-4", "node-5"];
            let answers = names.iter().map(|name| (*name, Some(says(name)))).collect();
            hearsay.news(&answers).map(|heard| heard.cloned())
        };
        assert_eq!(believed(&[]), Ok(None), "there is nothing new");
        assert!(believed(&["node-2"]).is_err());
        assert!(believed(&["node-2", "node-3"]).is_err(), "half of them");
        assert!(believed(&["node-2", "node-3", "node-5"]).is_err(), "the last one does not belong to them");
        assert_eq!(believed(&["node-2", "node-3", "node-4"]), Ok(Some(news.clone())));
    }
}
