//! Folding a block again: applying the rules to its records and comparing all that follows, byte for byte.

use bulla_ledger::{DecodeError, Judge, Outcome, Place, Record};
use bulla_sealing::{Hash, Header, KIND_CONFIG, KIND_HEADER};

use crate::block_file::Block;
use crate::chain::{Chain, Charter};
use crate::changed_rows::TOGETHER;
use crate::error::StorageError;
use crate::layers::{Base, Over};
use crate::priors::PriorCounts;
use crate::states::changed;
use crate::table::RecordTable;

/// Why a block is not one that follows from the blocks before it.
pub(crate) enum FoldError {
    /// The facts could not be read.
    Storage(StorageError),
    /// The block breaks a rule.
    Wrong(String),
    /// A later release recorded it, and this one cannot judge it.
    Newer(String),
}

impl From<StorageError> for FoldError {
    fn from(error: StorageError) -> Self {
        Self::Storage(error)
    }
}

/// Applies the rules to every record of `block`, over the facts before it, and moves `chain` past it; `change_states` takes
/// in what changed in the order of its keys, and returns the root after it. When the block is wrong, what became of chain and
/// states is of no use.
///
/// Leaves, links, times, roots and header must come out as they stand in the block. Refused requests are not judged
/// again: one that failed within an atomic batch failed against facts that were then undone. They only must have
/// fresh ids.
pub(crate) fn fold(
    block: &Block,
    base: &impl Base,
    chain: &mut Chain,
    change_states: impl FnOnce(&[(Hash, Hash)]) -> Hash,
    charter: &Charter,
) -> Result<(RecordTable, Header), FoldError> {
    let mut table = chain.open_table(charter);
    check(block.ledger_id == charter.config.ledger_id, || "it belongs to another ledger".into())?;
    check(block.height == table.height, || format!("it has height {} instead of {}", block.height, table.height))?;
    check(block.first_leaf == table.first_leaf, || format!("it begins at leaf {}", block.first_leaf))?;
    let header_place = block.leaves.len().checked_sub(1).ok_or_else(|| wrong("it has no leaves".into()))?;
    // It may have begun with a configuration.
    let begun = table.leaves.iter().zip(block.leaves.iter()).take(header_place as usize).all(|(ours, its)| ours == its);
    check(begun, || not_the_configuration(block.first_leaf))?;
    table.leaves.reserve_like(&block.leaves);
    let records = header_place.saturating_sub(table.leaves.len()) as usize;
    table.rows.priors.reserve(PriorCounts::rising(records));
    record_all(block.leaves.iter_from(table.leaves.len()).take(records), &mut table, base, chain)?;
    // They were hashed when the block was read. That ours are the same bytes is seen below.
    table.leaves.hashes.extend(block.leaves.hashes.iter().skip(table.leaves.hashes.len()).take(records));
    for refused in &block.refused {
        let record_id = refused.transfer.record_id;
        check(!Over { table: &table, base }.is_spent(record_id)?, || format!("record id {record_id} is used twice"))?;
        table.refuse(&refused.transfer, refused.rejection, refused.time_us);
    }
    let given = block.leaves.get(header_place).expect("the last leaf");
    let header = Header::decode(given).map_err(|error| wrong(format!("its header does not decode: {error}")))?;
    let state_root = change_states(&changed(&table.rows));
    let ours = chain.close(charter, &mut table, state_root, header.closed_us, header.raft_term, header.raft_index);
    check(ours == header, || "its header does not follow from its records and the header before it".into())?;
    check(table.leaves == block.leaves, || "its leaves are not laid out as they should be".into())?;
    Ok((table, header))
}

/// As when requests are applied: some are read and their rows fetched.
fn record_all<'a>(
    mut leaves: impl Iterator<Item = &'a [u8]>,
    table: &mut RecordTable,
    base: &impl Base,
    chain: &mut Chain,
) -> Result<(), FoldError> {
    let (mut read, mut judge) = (Vec::with_capacity(TOGETHER), Judge::default());
    loop {
        read.clear();
        read.extend(leaves.by_ref().take(TOGETHER).map(Record::decode));
        if read.is_empty() {
            return Ok(());
        }
        let transfers = read.iter().flatten().map(|record| &record.transfer);
        table.rows.fetch(transfers.clone());
        base.fetch(transfers);
        read.iter().try_for_each(|read| record(read, table, base, chain, &mut judge))?;
    }
}

fn record(
    read: &Result<Record, DecodeError>,
    table: &mut RecordTable,
    base: &impl Base,
    chain: &mut Chain,
    judge: &mut Judge,
) -> Result<(), FoldError> {
    let leaf_index = table.next_leaf();
    let record = read.as_ref().map_err(|error| match error {
        DecodeError::UnknownKind(KIND_CONFIG | KIND_HEADER) => wrong(format!("leaf {leaf_index} is out of place")),
        error if error.cannot_verify() => FoldError::Newer(format!("leaf {leaf_index}: {error}")),
        error => wrong(format!("leaf {leaf_index} is no record: {error}")),
    })?;
    check(record.time_us >= chain.last_time_us, || format!("leaf {leaf_index} is earlier than the one before it"))?;
    let over = Over { table, base };
    let record_id = record.transfer.record_id;
    check(!over.is_spent(record_id)?, || format!("leaf {leaf_index} repeats record id {record_id}"))?;
    match judge.judge(&record.transfer, None, &over, Place { leaf_index, time_us: record.time_us })? {
        Outcome::Accepted(effects) if effects.record == *record => {
            chain.last_time_us = record.time_us;
            // The payload is no leaf: whoever has it adds it.
            table.record(effects, None);
            Ok(())
        }
        Outcome::Accepted(_) => Err(wrong(format!("leaf {leaf_index} is not what the rules make of its request"))),
        Outcome::AlreadyAccepted { .. } | Outcome::AlreadyRejected(_) => unreachable!("the record id is fresh"),
        Outcome::Rejected(rejection) => Err(wrong(format!("leaf {leaf_index} should have been refused: {rejection}"))),
    }
}

fn check(holds: bool, reason: impl FnOnce() -> String) -> Result<(), FoldError> {
    match holds {
        true => Ok(()),
        false => Err(wrong(reason())),
    }
}

pub(crate) fn not_the_configuration(leaf_index: u64) -> String {
    format!("leaf {leaf_index} is not the configuration of this ledger")
}

fn wrong(reason: String) -> FoldError {
    FoldError::Wrong(reason)
}

#[cfg(test)]
mod tests {
    use bulla_ledger::{AssetId, ClassId, Facts, PartyId, RecordId, Transfer, decide};
    use bulla_sealing::{ConfigNode, Policy, SigningKey, StateMap};

    use super::*;
    use crate::layers::Memory;

    fn charter() -> Charter {
        let log_key = SigningKey::from_bytes(&[200; 32]);
        let public = |key: &SigningKey| key.verifying_key().to_bytes();
        let node = ConfigNode { name: "a".into(), public_key: public(&SigningKey::from_bytes(&[1; 32])) };
        let config = bulla_sealing::ConfigLeaf::genesis("ledger.example", public(&log_key), vec![node]).unwrap();
        let policy = Policy::from_config(&config).unwrap();
        Charter { config_leaf: config.encode(), config, policy, log_key, earlier: Vec::new() }
    }

    fn id(number: u8) -> [u8; 16] {
        [number; 16]
    }

    fn requests() -> Vec<Transfer> {
        let record = |number| RecordId::from_bytes(id(number));
        let party = |number| PartyId::from_bytes(id(number));
        let (desk, furniture) = (AssetId::from_bytes(id(30)), ClassId::from_bytes(id(40)));
        vec![
            Transfer::enroll(record(1), party(21)),
            Transfer::enroll(record(2), party(22)),
            Transfer::define(record(3), furniture, false, 0),
            Transfer::register(record(4), desk, furniture, party(21)),
            Transfer::transfer(record(5), desk, party(21), party(22)),
        ]
        .into_iter()
        .chain((100..100 + TOGETHER as u8).map(|number| Transfer::enroll(record(number), party(number))))
        .collect()
    }

    /// Block 0 with `requests()`, each record changed by `forge`; consistent in itself, with a header of its own.
    fn block(charter: &Charter, forge: impl Fn(&mut Record)) -> Block {
        let mut chain = Chain::new();
        let mut table = chain.open_table(charter);
        let mut honest = chain.open_table(charter);
        for (time_us, transfer) in (100..).zip(requests()) {
            let place = Place { leaf_index: honest.next_leaf(), time_us };
            let over = Over { table: &honest, base: &Memory::default() };
            let facts = Facts::gather(&transfer, None, &over).unwrap_or_else(|_| unreachable!("memory"));
            let Outcome::Accepted(effects) = decide(&transfer, &facts, place) else { panic!("{transfer:?}") };
            honest.record(&effects, None);
            let mut record = effects.record;
            forge(&mut record);
            table.push_leaf(&record.encode(), time_us);
            chain.last_time_us = chain.last_time_us.max(record.time_us);
        }
        let mut states = StateMap::new();
        states.update(&changed(&honest.rows));
        chain.close(charter, &mut table, states.root(), 1_000, 1, 1);
        let ledger_id = charter.config.ledger_id;
        Block { ledger_id, height: 0, first_leaf: 0, leaves: table.leaves, refused: Vec::new() }
    }

    fn fold_first(block: &Block, charter: &Charter) -> Result<(RecordTable, Header), FoldError> {
        let states = |changes: &[_]| {
            let mut states = StateMap::new();
            states.replace(changes);
            states.root()
        };
        fold(block, &Memory::default(), &mut Chain::new(), states, charter)
    }

    /// Why the fold refuses a block that was forged like this; empty if it does not.
    fn check(forge: impl Fn(&mut Record)) -> String {
        let charter = charter();
        match fold_first(&block(&charter, forge), &charter) {
            Ok(_) => String::new(),
            Err(FoldError::Wrong(reason)) => reason,
            Err(FoldError::Newer(what)) => panic!("{what}"),
            Err(FoldError::Storage(error)) => panic!("{error}"),
        }
    }

    /// Forges the record at a leaf.
    fn at(leaf_index: u64, forge: impl Fn(&mut Record)) -> impl Fn(&mut Record) {
        move |record| {
            if record.leaf_index == leaf_index {
                forge(record);
            }
        }
    }

    #[test]
    fn an_honest_block_folds() {
        assert_eq!(check(|_| {}), "");
    }

    #[test]
    fn a_transfer_by_somebody_else_is_noticed() {
        let reason = check(at(5, |record| {
            std::mem::swap(&mut record.transfer.from, &mut record.transfer.to);
        }));
        assert!(reason.starts_with("leaf 5 should have been refused"), "{reason}");
    }

    #[test]
    fn a_record_with_other_links_or_numbers_is_noticed() {
        let expected = "leaf 5 is not what the rules make of its request";
        assert_eq!(check(at(5, |record| record.prev_leaf = 3)), expected);
        assert_eq!(check(at(5, |record| record.asset_seq = 2)), expected);
        assert_eq!(check(at(5, |record| record.ref_leaf = 3)), expected);
        assert_eq!(check(at(5, |record| record.leaf_index = 9)), expected);
    }

    #[test]
    fn a_forged_record_is_noticed_wherever_it_stands() {
        for leaf in 1..=requests().len() as u64 {
            let reason = check(at(leaf, |record| record.leaf_index += 1));
            assert_eq!(reason, format!("leaf {leaf} is not what the rules make of its request"));
        }
    }

    #[test]
    fn a_repeated_record_id_is_noticed() {
        let reason = check(at(5, |record| record.transfer.record_id = RecordId::from_bytes(id(4))));
        assert!(reason.starts_with("leaf 5 repeats record id"), "{reason}");
    }

    #[test]
    fn time_that_goes_back_is_noticed() {
        assert_eq!(check(at(4, |record| record.time_us = 99)), "leaf 4 is earlier than the one before it");
    }

    #[test]
    fn a_header_of_other_records_is_noticed() {
        let charter = charter();
        let (mut mixed, other) =
            (block(&charter, |_| {}), block(&charter, at(requests().len() as u64, |record| record.time_us += 1)));
        let leaves: Vec<&[u8]> = other.leaves.iter().collect();
        mixed.leaves.truncate(mixed.leaves.len() as usize - 1);
        mixed.leaves.push(leaves[leaves.len() - 1]);
        let folded = fold_first(&mixed, &charter);
        assert!(matches!(folded, Err(FoldError::Wrong(reason)) if reason.starts_with("its header does not follow")));
    }

    #[test]
    fn another_configuration_at_leaf_0_is_noticed() {
        let charter = charter();
        let mut other = block(&charter, |_| {});
        let mut leaves: Vec<Vec<u8>> = other.leaves.iter().map(<[u8]>::to_vec).collect();
        leaves[0][20] ^= 1;
        other.leaves = Default::default();
        leaves.iter().for_each(|leaf| other.leaves.push(leaf));
        let folded = fold_first(&other, &charter);
        assert!(matches!(folded, Err(FoldError::Wrong(reason)) if reason.starts_with("leaf 0 is not")));
    }
}
