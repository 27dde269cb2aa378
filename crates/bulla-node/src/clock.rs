//! The system clock, except that a large forward jump is not believed at once.
//!
//! Times in the ledger never decrease, so one record from next year dates all later ones next year.

use std::sync::Mutex;
use std::time::SystemTime;

use rustix::time::{ClockId, clock_gettime};

/// How far the system clock may jump ahead of the monotonic clock, in microseconds.
const JUMP_US_MAX: i64 = 3_600_000_000;

/// For how long the system clock must stay that far ahead to be believed, in microseconds.
const DOUBT_US: i64 = 600_000_000;

/// Counts while the machine is suspended, so that waking up is no jump.
#[cfg(target_os = "linux")]
const MONOTONIC: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const MONOTONIC: ClockId = ClockId::Monotonic;

pub(crate) struct GuardedClock(Mutex<State>);

struct State {
    /// System time less monotonic time, as last believed.
    offset_us: i64,
    /// The largest offset believed: a clock that was set back may return.
    highest_us: i64,
    /// The monotonic time at which the current jump was first seen, and its size.
    doubted: Option<(i64, i64)>,
}

impl GuardedClock {
    pub(crate) fn new() -> GuardedClock {
        GuardedClock(Mutex::new(State::new(system_us().cast_signed() - monotonic_us())))
    }

    /// POSIX microseconds. A jump up to the ledger's own time does no harm; `ledger_us` is only called after a jump.
    pub(crate) fn now_us(&self, ledger_us: impl FnOnce() -> u64) -> u64 {
        let mut state = self.0.lock().expect("no panic while the clock is read");
        state.read(system_us().cast_signed(), monotonic_us(), || ledger_us().cast_signed()).cast_unsigned()
    }

    /// The size of the jump that is not believed yet, in microseconds.
    pub(crate) fn doubted_us(&self) -> u64 {
        self.0.lock().expect("no panic while the clock is read").doubted.map_or(0, |(_, jump)| jump.cast_unsigned())
    }
}

impl State {
    fn new(offset_us: i64) -> State {
        State { offset_us, highest_us: offset_us, doubted: None }
    }

    fn read(&mut self, system_us: i64, monotonic_us: i64, ledger_us: impl FnOnce() -> i64) -> i64 {
        let offset_us = system_us - monotonic_us;
        if offset_us - self.highest_us > JUMP_US_MAX && system_us - ledger_us() > JUMP_US_MAX {
            let jump_us = offset_us - self.offset_us;
            let jump_s = jump_us / 1_000_000;
            let (since_us, _) = self.doubted.unwrap_or_else(|| {
                tracing::error!(jump_s, "the system clock jumped ahead; it is ignored for ten minutes: set it right");
                (monotonic_us, jump_us)
            });
            if monotonic_us - since_us < DOUBT_US {
                self.doubted = Some((since_us, jump_us));
                return monotonic_us + self.offset_us;
            }
            tracing::warn!(jump_s, "the system clock stayed ahead for ten minutes, and is used from now on");
        }
        *self = State { highest_us: self.highest_us.max(offset_us), ..State::new(offset_us) };
        system_us
    }
}

pub(crate) fn system_us() -> u64 {
    let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).expect("the clock is set after 1970");
    since_1970.as_micros() as u64
}

fn monotonic_us() -> i64 {
    let time = clock_gettime(MONOTONIC);
    time.tv_sec * 1_000_000 + time.tv_nsec / 1_000
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_800_000_000_000_000;
    const YEAR: i64 = 365 * 86_400_000_000;

    #[test]
    fn a_jump_is_believed_only_if_it_lasts() {
        let mut state = State::new(NOW);
        let mut read = |off: i64, elapsed: i64| state.read(NOW + elapsed + off, elapsed, || NOW) - NOW - elapsed;
        assert_eq!([read(YEAR, 1), read(0, 2)], [0, 0]);
        assert_eq!([read(YEAR, DOUBT_US), read(YEAR, 2 * DOUBT_US - 1), read(YEAR, 2 * DOUBT_US)], [0, 0, YEAR]);
    }

    #[test]
    fn harmless_steps_are_believed_at_once() {
        let mut state = State::new(NOW);
        for off in [-YEAR, 0, JUMP_US_MAX] {
            assert_eq!(state.read(NOW + off, 0, || 0), NOW + off);
        }
        // A machine that started in 1970 learns the time that its ledger has.
        assert_eq!(State::new(0).read(NOW, 0, || NOW - 1), NOW);
    }
}
