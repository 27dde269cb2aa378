//! How long a client waits before it tries again.

use std::time::Duration;

const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// No pause before another of so many `servers` is tried for the first time; after that twice as long each round, at random
/// below that, so that many clients do not come back at the same moment; and never before `after`, unless that is longer than
/// any pause.
pub(crate) fn pause(attempt: u32, servers: usize, after: Option<Duration>) -> Duration {
    let round = attempt / u32::try_from(servers).unwrap_or(u32::MAX);
    if round == 0 {
        return Duration::ZERO;
    }
    let longest = PAUSE_MIN.saturating_mul(1 << round.min(10)).min(PAUSE_MAX);
    let random = getrandom::u32().unwrap_or(u32::MAX);
    let own = longest.mul_f64(0.5 + 0.5 * f64::from(random) / f64::from(u32::MAX));
    own.saturating_add(after.unwrap_or_default()).min(PAUSE_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_that_failed_together_come_back_later_each_round_and_not_together() {
        for (attempt, longest_ms) in [(2, 0), (3, 100), (6, 200), (9, 400), (u32::MAX, 5_000)] {
            let longest = Duration::from_millis(longest_ms);
            let pauses: Vec<Duration> = (0..1_000).map(|_| pause(attempt, 3, None)).collect();
            let (least, most) = (*pauses.iter().min().unwrap(), *pauses.iter().max().unwrap());
            assert!(longest / 2 <= least && most <= longest, "attempt {attempt}: {least:?} to {most:?}");
            assert!(most - least >= longest / 4, "attempt {attempt}: {least:?} to {most:?}");
        }
    }
}
