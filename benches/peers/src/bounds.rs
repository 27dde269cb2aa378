//! Bounds: how far a promise that is hard to keep could be kept here at all, and by which other design.
//!
//! Each has the peer and the target of its promise, and takes its turns with them. None counts as keeping it.

use crate::rows::{
    ASSETS_AGAINST_ACCOUNTS, BATCHES_AGAINST_ROWS, Compared, EMBEDDED_AGAINST_PUTS, Row, SINGLES_AGAINST_PUTS,
    SINGLES_AGAINST_ROWS,
};
use crate::work::Work;

const BOUNDS: [Row; 18] = [
    never_idle(ASSETS_AGAINST_ACCOUNTS),
    instead(ASSETS_AGAINST_ACCOUNTS, ALONE, "--batch 8190 --goods unique --assets 1000000 --nodes 1"),
    never_idle(SINGLES_AGAINST_PUTS),
    without_a_disk(SINGLES_AGAINST_PUTS),
    instead(SINGLES_AGAINST_PUTS, EMPTY, "--rate 10 --batch 1 --readers 64 --question nothing --bare"),
    instead(SINGLES_AGAINST_PUTS, GATHERED, "--batch 1 --callers 64 --format json --gathered"),
    never_idle(EMBEDDED_AGAINST_PUTS),
    without_a_disk(EMBEDDED_AGAINST_PUTS),
    instead(EMBEDDED_AGAINST_PUTS, "  one call for those of all callers", "--batch 256 --callers 1 --embedded"),
    instead(EMBEDDED_AGAINST_PUTS, ALONE, "--batch 1 --callers 256 --embedded --nodes 1"),
    never_idle(BATCHES_AGAINST_ROWS),
    without_a_disk(BATCHES_AGAINST_ROWS),
    instead(BATCHES_AGAINST_ROWS, ALONE, "--batch 1000 --nodes 1"),
    never_idle(SINGLES_AGAINST_ROWS),
    without_a_disk(SINGLES_AGAINST_ROWS),
    instead(SINGLES_AGAINST_ROWS, EMPTY, "--rate 10 --batch 1 --readers 32 --question nothing --bare"),
    instead(SINGLES_AGAINST_ROWS, GATHERED, "--batch 1 --callers 32 --gathered"),
    instead(
        SINGLES_AGAINST_ROWS,
        "  gathered, to a server that is alone",
        "--batch 1 --callers 32 --gathered --nodes 1",
    ),
];

const EMPTY: &str = "  exchanges over HTTP that do nothing";
const GATHERED: &str = "  gathered by the client library";
const ALONE: &str = "  a server that has cores and disk alone";

/// A promise, and then its bounds.
pub fn behind(promise: Row) -> impl Iterator<Item = Row> {
    let is_of_it = move |bound: &Row| (bound.peer, bound.target) == (promise.peer, promise.target);
    std::iter::once(promise).chain(BOUNDS.into_iter().filter(is_of_it))
}

/// Whether a row is a bound, and no promise.
pub fn have(row: &Row) -> bool {
    BOUNDS.contains(row)
}

const fn never_idle(promise: Row) -> Row {
    Row { name: "  if no core were ever idle", compared: Compared::BusyRate, ..promise }
}

const fn without_a_disk(promise: Row) -> Row {
    let Work::Bulla(arguments) = promise.bulla else { panic!("a promise is one of durable work") };
    Row { name: "  files in memory, so not durable", bulla: Work::BullaInMemory(arguments), ..promise }
}

const fn instead(promise: Row, name: &'static str, arguments: &'static str) -> Row {
    Row { name, bulla: Work::Bulla(arguments), ..promise }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::Ratio;
    use crate::rows::ROWS;
    use crate::verdict::Verdict;

    #[test]
    fn each_bound_stands_behind_one_promise() {
        let (bounds, promises): (Vec<Row>, Vec<Row>) = ROWS.into_iter().flat_map(behind).partition(have);
        assert_eq!((bounds, promises), (BOUNDS.into(), ROWS.into()));
    }

    #[test]
    fn no_promise_is_measured_without_a_disk() {
        assert!(ROWS.iter().all(|promise| matches!(promise.bulla, Work::Bulla(_))));
    }

    #[test]
    fn no_bound_is_said_to_be_met() {
        let at = |ratio| Verdict::Measured { bulla: ratio, peer: 1.0, ratio: Ratio::of(vec![ratio]) };
        for bound in BOUNDS {
            assert_eq!([at(99.0).word(&bound), at(1.0).word(&bound)], ["above", "below"]);
        }
    }
}
