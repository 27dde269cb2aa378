//! What must be so before a node opens: its options keep the rules, and the data directory is its own.

use std::time::{Duration, Instant};

use bulla_sealing::{ConfigNode, Policy};
use bulla_storage::{Identity, StorageError, Store};

use crate::config::{self, RaftSection};
use crate::found::FoundError;
use crate::members::{Member, told_apart};
use crate::options::NodeOptions;

/// Why a node could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The data directory could not be opened; the message says what to do.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The identity in the data directory and the configuration do not belong together.
    #[error("{0}")]
    Members(String),
    /// The options break the rules of a `cluster.toml`, or their election times are too short for the disk.
    #[error("the options of this node are refused:{0}")]
    Options(String),
    /// A new ledger could not be founded.
    #[error(transparent)]
    Found(#[from] FoundError),
    /// Raft could not be started.
    #[error("consensus could not be started")]
    Consensus(#[source] std::io::Error),
}

/// The options keep the rules of a `cluster.toml`, whether they come from one or not.
pub(crate) fn check_rules(options: &NodeOptions) -> Result<(), OpenError> {
    let mut refusals = Vec::new();
    refusals.extend(told_apart(&options.members).err().map(|error| error.to_string()));
    if me(options).is_none() {
        let node_id = options.node_id;
        refusals.push(format!("node {node_id} is to be opened, and is not among the members; name it there"));
    }
    let problems = config::options::check(options).err().unwrap_or_default();
    refusals.extend(problems.iter().map(|problem| format!("{}; {}", problem.what, problem.remedy)));
    match refusals.is_empty() {
        true => Ok(()),
        false => Err(OpenError::Options(refusals.iter().map(|refusal| format!("\n  {refusal}")).collect())),
    }
}

/// The options keep the rules, and name this server alone: what is founded on the way must be what is opened.
pub(crate) fn check_alone(options: &NodeOptions) -> Result<(), OpenError> {
    check_rules(options)?;
    match &options.members[..] {
        [member] if member.node_id == options.node_id => Ok(()),
        _ => Err(OpenError::Options(
            "\n  the members of a ledger with one server are that server; for several, see `found` and `Node::open`"
                .into(),
        )),
    }
}

/// The configuration must name every server that belongs to the ledger. It may name others: they are to be added, or have
/// been removed.
pub(crate) fn check_members(options: &NodeOptions, policy: &Policy) -> Result<(), OpenError> {
    let is_named = |node: &&ConfigNode| options.members.iter().any(|member| member.name == node.name);
    let missing: Vec<&str> =
        policy.nodes().iter().filter(|node| !is_named(node)).map(|node| node.name.as_str()).collect();
    match missing.is_empty() {
        true => Ok(()),
        false => Err(OpenError::Members(format!(
            "the configuration does not name {}, and this ledger has such a server; put it back, and have it leave with \
             `bulla cluster remove` first if it is to go. If it left while this server was down, put it back until this \
             server has caught up",
            missing.join(" and ")
        ))),
    }
}

/// A vote waits for two disks, and one that comes after the election time counts for nothing: then nobody ever leads. With the
/// default times a slow disk is only told of, for it may be slow for a moment; shorter ones are refused.
pub(crate) fn check_disk(options: &NodeOptions, store: &Store) -> Result<(), OpenError> {
    let election_ms_min = options.raft.election_ms_min;
    let enough = Duration::from_millis(election_ms_min.into()) / FSYNCS_AN_ELECTION;
    let mut quickest = Duration::MAX;
    for probe in 0..PROBES_MAX {
        if probe > 0 {
            std::thread::sleep(BETWEEN_PROBES);
        }
        let began = Instant::now();
        if let Err(error) = store.probe_disk() {
            tracing::warn!(%error, "how long the disk takes is not known");
            return Ok(());
        }
        quickest = quickest.min(began.elapsed());
        if quickest <= enough {
            return Ok(());
        }
    }
    let (took_ms, default_ms) = (quickest.as_millis(), RaftSection::default().election_ms_min);
    let advice = format!(
        "the disk of {} takes {took_ms} ms for an fsync, and `election_ms_min` is {election_ms_min}; make that {} or more \
         under [raft], or take a quicker disk",
        options.data_dir.display(),
        took_ms * u128::from(FSYNCS_AN_ELECTION)
    );
    if election_ms_min < default_ms {
        return Err(OpenError::Options(format!("\n  {advice}")));
    }
    tracing::warn!(advice, "elections may never end");
    Ok(())
}

/// So many fsyncs must fit into the shortest election time.
const FSYNCS_AN_ELECTION: u32 = 5;

/// A disk is slow only if it is so many times in a row, and not for one moment alone.
const PROBES_MAX: usize = 5;
const BETWEEN_PROBES: Duration = Duration::from_millis(400);

/// The data directory is that of the node which is to be opened.
pub(crate) fn check_whose(options: &NodeOptions, identity: &Identity) -> Result<(), OpenError> {
    let me = me(options).expect("the rules were checked, and this node is one of its members");
    match me.name == identity.node_name && me.node_id == identity.node_id {
        true => Ok(()),
        false => Err(OpenError::Members(format!(
            "the data directory {} belongs to node {} ({}), not to node {} ({}); name the right directory or the right node",
            options.data_dir.display(),
            identity.node_id,
            identity.node_name,
            me.node_id,
            me.name
        ))),
    }
}

fn me(options: &NodeOptions) -> Option<&Member> {
    options.members.iter().find(|member| member.node_id == options.node_id)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bulla_consensus::NoPeers;
    use expect_test::{Expect, expect};

    use super::*;
    use crate::node::Node;

    async fn check(change: impl Fn(&mut NodeOptions), expect: Expect) {
        let directory = tempfile::tempdir().unwrap();
        let mut options = NodeOptions::single(directory.path());
        change(&mut options);
        let refused = Node::open(options, Arc::new(NoPeers)).await.err().expect("it does not open");
        expect.assert_eq(&refused.to_string());
    }

    #[tokio::test]
    async fn options_with_which_nothing_would_work_are_refused() {
        let nothing_is_proposed = |options: &mut NodeOptions| options.raft.in_flight_entries_max = 0;
        check(
            nothing_is_proposed,
            expect![[r#"
            the options of this node are refused:
              raft.in_flight_entries_max is 0; choose 1 to 256"#]],
        )
        .await;
        let nobody_is_elected = |options: &mut NodeOptions| options.raft.election_ms_max = 500;
        check(nobody_is_elected, expect![[r#"
            the options of this node are refused:
              election_ms_min is 1000, election_ms_max 500; leave room between the two, best double: servers that wait equally long stand for election at once and nobody wins"#]]).await;
        let twice = |options: &mut NodeOptions| options.members.push(options.members[0].clone());
        check(
            twice,
            expect![[r#"
            the options of this node are refused:
              two servers have the id 1; give every server an id that no other ever had"#]],
        )
        .await;
        check(
            |options| options.node_id = 7,
            expect![[r#"
            the options of this node are refused:
              node 7 is to be opened, and is not among the members; name it there"#]],
        )
        .await;
    }

    #[tokio::test]
    async fn a_ledger_with_one_server_is_founded_once_and_never_over_another() {
        let directory = tempfile::tempdir().unwrap();
        let open = async || {
            let mut options = NodeOptions::single(directory.path());
            options.members[0].name = "till".into();
            Node::single(options).await
        };
        let node = open().await.unwrap();
        let ledger_id = node.ledger_id();
        node.shutdown().await;
        drop(node);

        let (identity, away) = (directory.path().join("identity"), directory.path().join("away"));
        std::fs::rename(&identity, &away).unwrap();
        let refused = open().await.err().expect("there is a ledger");
        assert!(matches!(refused, OpenError::Storage(StorageError::IdentityMissing { .. })), "{refused}");
        std::fs::rename(&away, &identity).unwrap();
        let node = open().await.unwrap();
        assert_eq!(node.ledger_id(), ledger_id);
        node.shutdown().await;
    }

    #[tokio::test]
    async fn the_directory_of_another_node_is_refused_with_both_names() {
        let directory = tempfile::tempdir().unwrap();
        Node::single(directory.path()).await.unwrap().shutdown().await;
        let mut options = NodeOptions::single(directory.path());
        options.members[0].name = "till".into();
        let refused = Node::open(options, Arc::new(NoPeers)).await.err().expect("it is another's").to_string();
        let words = "belongs to node 1 (node-1), not to node 1 (till); name the right directory or the right node";
        assert!(refused.ends_with(words), "{refused}");
    }

    #[tokio::test]
    async fn a_ledger_with_several_servers_is_not_founded_in_one_directory() {
        let directory = tempfile::tempdir().unwrap();
        let mut options = NodeOptions::single(directory.path());
        options.members.push(Member { node_id: 2, name: "node-2".into() });
        assert!(matches!(Node::single(options).await, Err(OpenError::Options(_))));
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
    }
}
