//! Callers who mean no good are answered or cut off, and those beside them are served as ever.

mod crowds;
mod hoarders;
mod honest;
mod hostile;

use bulla_tests::processes::ProcessCluster;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");

/// What the first server says of itself.
async fn metric(cluster: &ProcessCluster, name: &str) -> f64 {
    let metrics = cluster.client().metrics().await.expect("metrics");
    let of_that_name = |line: &&str| line.split([' ', '{']).next() == Some(name);
    let line = metrics.lines().find(of_that_name).unwrap_or_else(|| panic!("no {name} in {metrics}"));
    line.rsplit(' ').next().and_then(|value| value.parse().ok()).expect("a number")
}
