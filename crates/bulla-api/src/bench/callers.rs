//! The callers together: who sends what and when, and what all of them have done in the end.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::try_join_all;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::Wanted;
use super::door::Line;
use super::load::{Answered, Load, Pace};
use super::work::Share;
use crate::cli::{Failure, progress_bar};

/// What callers have done.
#[derive(Default)]
pub(super) struct Done {
    pub(super) in_bulk: Vec<Answered>,
    /// Of those who send one transfer at a time beside the others.
    pub(super) singles: Vec<Answered>,
    pub(super) shares: Vec<Share>,
}

impl Done {
    /// That of the last table that has some of it.
    pub(super) fn last_height(&self) -> u64 {
        self.in_bulk.iter().chain(&self.singles).map(|one| one.height).max().unwrap_or(0)
    }
}

/// Has each caller send on its lines, and shows how far they are.
///
/// # Errors
/// As [`Load::call`].
pub(super) async fn call(
    in_bulk: Vec<Vec<Line>>,
    singles: Vec<Vec<Line>>,
    wanted: &Wanted,
    load: &Arc<Load>,
) -> Result<Done, Failure> {
    let Wanted { extent, batch, depth, time, transfers, rate, .. } = *wanted;
    // Each a task of its own, as callers are in a program: in one, they would wait for each other.
    let mut callers = JoinSet::new();
    let mut start = |lines: Vec<Line>, batch, paces: Vec<(u64, Pace)>, is_single| {
        let load = Arc::clone(load);
        callers.spawn(async move {
            let call = async |(line, (share, pace))| {
                let mut share = extent.share(share);
                Ok::<_, Failure>((load.call(line, &mut share, batch, pace).await?, share))
            };
            (try_join_all(lines.into_iter().zip(paces).map(call)).await, is_single)
        });
    };
    let in_flight = in_bulk.len() as u64 * depth;
    for (first, lines) in (0..).step_by(depth as usize).zip(in_bulk) {
        let pace = |turn| (turn, Pace::of(load.began, turn, in_flight, rate.map(|rate| rate as f64 / batch as f64)));
        start(lines, batch, (first..first + depth).map(pace).collect(), false);
    }
    for (turn, lines) in (0..).zip(singles) {
        start(lines, 1, vec![(in_flight + turn, wanted.singles.pace(load.began, turn))], true);
    }

    let (bar, mut done) = (progress_bar(100, "%").with_message("measuring"), Done::default());
    while !callers.is_empty() {
        let of_time = load.began.elapsed().as_secs_f64() / time.as_secs_f64();
        let of_transfers = (transfers - load.left.load(Ordering::Relaxed)) as f64 / transfers as f64;
        bar.set_position((100.0 * of_time.max(of_transfers)) as u64);
        if let Ok(Some(ended)) = timeout(SHOWN_EVERY, callers.join_next()).await {
            let (of_caller, is_single) = ended.expect("no caller panics");
            for (answered, share) in of_caller? {
                if is_single { &mut done.singles } else { &mut done.in_bulk }.extend(answered);
                done.shares.push(share);
            }
        }
    }
    bar.finish_and_clear();
    Ok(done)
}

/// How often the bar moves.
const SHOWN_EVERY: Duration = Duration::from_millis(100);
