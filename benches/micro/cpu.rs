//! Processor time of this thread: what else runs on the machine does not count, though it slows memory down.

use std::time::Duration;

use criterion::{Criterion, SamplingMode};
use rustix::time::{ClockId, clock_gettime};

/// Has criterion tell the time for one of the `units` that a `run` does. That says itself how much of its time counts.
pub fn bench(criterion: &mut Criterion, [group, name]: [&str; 2], units: usize, mut run: impl FnMut() -> Duration) {
    // A run is long, and one unit of it too short for any clock.
    criterion.benchmark_group(group).sampling_mode(SamplingMode::Flat).bench_function(name, |bencher| {
        bencher.iter_custom(|runs| (0..runs).map(|_| run()).sum::<Duration>().div_f64(units as f64));
    });
}

/// The processor time that `act` takes.
pub fn elapsed<T>(act: impl FnOnce() -> T) -> Duration {
    let started = now();
    std::hint::black_box(act());
    now() - started
}

/// Adds the processor time of `act` to a sum.
pub fn timed<T>(sum: &mut Duration, act: impl FnOnce() -> T) -> T {
    let started = now();
    let done = act();
    *sum += now() - started;
    done
}

fn now() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("no thread has taken less than no time")
}
