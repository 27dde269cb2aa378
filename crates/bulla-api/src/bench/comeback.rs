//! How long a server takes to come back: with its disk, and without.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use bulla_client::ClusterView;
use bulla_node::forget_pages;
use serde_json::{Value, json};

use crate::cli::{Failure, progress_bar};
use crate::scratch::{self, Cluster};

/// How a server came back after a measurement.
pub(crate) struct Comeback {
    /// Leaves of the log then.
    leaves: u64,
    /// From its start until it answers and has all that was sealed.
    with_disk: Duration,
    /// Only where two others go on meanwhile.
    without_disk: Option<Duration>,
}

impl Comeback {
    /// Kills a server and starts it again, then once more with an empty disk if the others can fill that.
    ///
    /// # Errors
    /// When it does not come back.
    pub(crate) async fn of(cluster: &mut Cluster, at: usize) -> Result<Comeback, Failure> {
        let view = cluster.client()?.cluster().await?;
        cluster.kill(at)?;
        forget(cluster.data(at));
        let with_disk = start(cluster, at, view.sealed_height).await?;
        let mut without_disk = None;
        if cluster.len() >= 3 {
            cluster.stop(at);
            cluster.replace_disk(at)?;
            forget(cluster.directory());
            without_disk = Some(start(cluster, at, view.sealed_height).await?);
        }
        Ok(Comeback { leaves: view.recorded_size, with_disk, without_disk })
    }

    /// Leaves a second, for one that took all of them over in that time.
    fn per_s(&self, time: Duration) -> f64 {
        self.leaves as f64 / time.as_secs_f64()
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "leaves": self.leaves,
            "started_ms": self.with_disk.as_millis() as u64,
            "caught_up_ms": self.without_disk.map(|time| time.as_millis() as u64),
            "caught_up_per_s": self.without_disk.map(|time| self.per_s(time).round()),
        })
    }

    /// As people read it, beside how many a second were recorded.
    pub(crate) fn words(&self, recorded_per_s: f64) -> String {
        let (leaves, started_s) = (self.leaves, self.with_disk.as_secs_f64());
        let mut words = format!("a server that was killed has all {leaves} records after {started_s:.1} s");
        words.extend(self.without_disk.map(|time| {
            let (seconds, times) = (time.as_secs_f64(), self.per_s(time) / recorded_per_s);
            format!("; with an empty disk after {seconds:.1} s, {times:.1} times as fast as they were recorded")
        }));
        words
    }
}

/// Has a file, or all within a directory, read from the disk, as when it is old or the machine was off. Only advice.
fn forget(path: &Path) {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().for_each(|entry| forget(&entry.path())),
        Err(_) => forget_pages(path),
    }
}

/// Starts a server; says how long it took until it answered that it has this block sealed.
async fn start(cluster: &mut Cluster, at: usize, sealed: Option<u64>) -> Result<Duration, Failure> {
    let client = cluster.client_at(at)?;
    let began = Instant::now();
    cluster.start(at)?;
    let bar = progress_bar(sealed.map_or(0, |height| height + 1), "blocks").with_message("coming back");
    // It answers once it has checked what it has, and while it has nothing it refuses to.
    let has_all = |view: &ClusterView| {
        bar.set_position(view.sealed_height.map_or(0, |height| height + 1));
        view.sealed_height >= sealed
    };
    scratch::wait_at_most(COMES_BACK_IN, cluster, &client, "a server to come back", has_all).await?;
    bar.finish_and_clear();
    Ok(began.elapsed())
}

const COMES_BACK_IN: Duration = Duration::from_secs(3_600);
