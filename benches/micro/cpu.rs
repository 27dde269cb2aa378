//! Processor time of this thread: what else runs on the machine does not count, though it slows memory down.

use bulla_benches::{Spread, spread};
use rustix::time::{ClockId, clock_gettime};

/// Nanoseconds of processor time for one of the `units` that a run of `act` does.
pub fn repeat(units: usize, mut act: impl FnMut()) -> Spread {
    spread((0..RUNS).map(|_| elapsed_ns(&mut act) / units as f64).collect())
}

/// Nanoseconds of processor time that `act` takes.
pub fn elapsed_ns(act: impl FnOnce()) -> f64 {
    let started = now_ns();
    act();
    (now_ns() - started) as f64
}

fn now_ns() -> i64 {
    let now = clock_gettime(ClockId::ThreadCPUTime);
    now.tv_sec * 1_000_000_000 + now.tv_nsec
}

pub const RUNS: usize = 9;
