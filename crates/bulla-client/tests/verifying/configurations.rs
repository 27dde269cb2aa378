//! Who signs changes only as the log itself says, and a policy is of servers that it had.

use bulla_sealing::{ConfigLeaf, Hash, Policy, RecoveredFrom};
use uuid::Uuid;

use crate::log::{Log, key, servers};

fn founded() -> Log {
    Log::new().block(&[])
}

fn with_servers<const N: usize>(log: Log, seeds: [u8; N]) -> Log {
    let config = log.config.next_servers(log.headers.len() as u64, log.end(), servers(seeds)).unwrap();
    log.under(config)
}

#[test]
fn a_server_comes_back_with_the_key_that_it_had() {
    let two = with_servers(founded(), [2, 3]);
    with_servers(two.clone(), [1, 2, 3]).replay(0).unwrap();
    with_servers(two, [11, 2, 3]).breaks_at(4, "node-1 came back with another key");
}

#[test]
fn the_policy_of_any_time_verifies_all_of_a_log_that_changed_its_servers_and_was_restored() {
    let two = with_servers(founded(), [2, 3]);
    let epoch = two.config.next_epoch(2, two.end(), key(19), servers([11, 12])).unwrap();
    let mut log = two.clone().under(epoch.clone());
    for config in [founded().config, two.config, epoch] {
        log.policy = Policy::from_config(&config).unwrap();
        log.replay(0).unwrap();
    }
}

#[test]
fn a_configuration_follows_from_the_log_before_it() {
    let (log, elsewhere) = (founded(), RecoveredFrom { size: 2, root: Hash([7; 32]) });
    let fewer = log.config.next_servers(1, elsewhere, servers([2, 3])).unwrap();
    let restored = log.config.next_epoch(1, elsewhere, key(19), servers([1])).unwrap();
    for config in [log.config.clone(), fewer.clone(), restored] {
        founded().under(config).breaks_at(2, "does not follow");
    }
    let mut late = founded();
    late.leaves[0] = fewer.encode();
    late.breaks_at(0, "does not follow");
}

#[test]
fn a_configuration_stands_at_the_beginning_of_a_block_only() {
    let log = Log::new();
    let config = log.config.next_servers(1, log.end(), servers([2, 3])).unwrap();
    let broken = log.under(config).replay(0).unwrap_err();
    assert!(broken.leaf_index == 1 && broken.what.contains("the record does not decode"), "{broken}");
}

#[test]
fn a_log_is_not_verified_under_the_policy_of_others() {
    let under = |change: fn(&mut ConfigLeaf)| {
        let mut log = founded();
        change(&mut log.config);
        log.policy = Policy::from_config(&log.config).unwrap();
        log
    };
    under(|config| config.ledger_id = Uuid::from_u128(7)).breaks_at(0, "does not follow");
    under(|config| config.log_key = key(19)).breaks_at(0, "other keys or names");
    under(|config| config.origin = "other.example".into()).breaks_at(0, "other keys or names");
    under(|config| config.nodes = servers([1, 2, 13])).breaks_at(2, "other servers than the policy");
}
