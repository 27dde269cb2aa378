//! Everything that goes wrong, once, while callers go on calling.

use std::time::Duration;

use bulla_tests::chaos::{Report, Soak};
use bulla_tests::rights::skipped;
use bulla_tests::tell::tell;

use crate::PROGRAM;

/// `cargo run --release -p bulla-tests --bin soak -- --hours 8` does it again and again.
#[tokio::test(flavor = "multi_thread")]
async fn through_every_fault_nothing_acknowledged_is_lost_and_all_servers_agree() {
    let mut report = Report::default();
    Soak::start(PROGRAM, 3, None).await.round(&mut report, Duration::ZERO).await;
    report.not_run().for_each(|why| skipped(&why));
    tell(&report.to_string());
}
