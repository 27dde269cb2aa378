//! Everything that goes wrong, once, while callers go on calling.

use std::time::Duration;

use bulla_tests::cables::Cables;
use bulla_tests::chaos::{Report, Soak};
use bulla_tests::rights::skipped;
use bulla_tests::tell::tell;
use tokio::runtime::Runtime;

use crate::PROGRAM;

/// `cargo run --release -p bulla-tests --bin soak -- --hours 8` does it again and again.
#[test]
fn through_every_fault_nothing_acknowledged_is_lost_and_all_servers_agree() {
    let (cables, mut report) = (Cables::lay(3), Report::default());
    let round = async { Soak::start(PROGRAM, 3, None, cables).await.round(&mut report, Duration::ZERO).await };
    Runtime::new().expect("threads").block_on(round);
    report.not_run().for_each(|why| skipped(&why));
    tell(&report.to_string());
}
