//! How it went: rates and latencies, from when each request was due, answered and seen sealed.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::course::Course;
use super::latencies::Latencies;
use super::load::Answered;
use super::sealing::Sealed;

/// The times of a run.
pub(super) struct Measured {
    transfers: u64,
    pub(super) recorded: Course,
    pub(super) sealed: Course,
    /// How long after its answer each transfer was seen sealed.
    unsealed: Latencies,
    /// Questions, if any were asked.
    read: Option<Course>,
    /// Of what was recorded, that of the callers who sent one at a time beside the others, if any did.
    singles: Option<Course>,
}

impl Measured {
    /// At a fixed rate, requests `in_bulk` were due one `step` after the other; else that is zero.
    pub(super) fn of(
        in_bulk: &[Answered],
        singles: &[Answered],
        read: &[(Instant, Instant)],
        seen: &Sealed,
        began: Instant,
        step: Duration,
    ) -> Measured {
        let (mut recorded, mut sealed) = (Course::new(began), Course::new(began));
        let mut unsealed = Latencies::new();
        // Singles that were late are answered when the load is over, and that time is none of the load's.
        let end = in_bulk.iter().map(|one| one.recorded).max();
        for one in in_bulk.iter().chain(singles).filter(|one| end.is_none_or(|end| one.recorded <= end)) {
            recorded.add(one.transfers, one.due, one.recorded);
            let (_, at) = seen.range(one.height..).next().expect("it was waited for until the last was sealed");
            sealed.add(one.transfers, one.due, *at);
            unsealed.add(at.saturating_duration_since(one.recorded), one.transfers);
        }
        // The last request has its step like every other, or few of them would seem faster than they were sent.
        let last_due = in_bulk.iter().map(|one| one.due).max().unwrap_or(began);
        recorded.last_until(last_due + step);
        sealed.last_until(last_due + step);
        let transfers = in_bulk.iter().chain(singles).map(|one| one.transfers).sum();
        let singles = Vec::from_iter(singles.iter().map(|one| (one.due, one.recorded)));
        let [read, singles] = [read, &singles].map(|times| {
            let mut course = Course::new(times.iter().map(|(asked, _)| *asked).min()?);
            times.iter().for_each(|(asked, answered)| course.add(1, *asked, *answered));
            Some(course)
        });
        Measured { transfers, recorded, sealed, unsealed, read, singles }
    }

    pub(super) fn transfers(&self) -> u64 {
        self.transfers
    }

    /// Questions that were answered, if any were asked.
    pub(super) fn reads(&self) -> Option<u64> {
        self.read.as_ref().map(Course::transfers)
    }

    /// Transfers a second that were sealed.
    pub(super) fn sealed_per_s(&self) -> f64 {
        self.sealed.rate()
    }

    pub(super) fn to_json(&self) -> Value {
        json!({
            "transfers": self.transfers(),
            "recorded_per_s": self.recorded.rate().round(),
            "sealed_per_s": self.sealed.rate().round(),
            "recorded_ms": self.recorded.latencies.to_json(),
            "sealed_ms": self.sealed.latencies.to_json(),
            "sealed_after_recorded_ms": self.unsealed.to_json(),
            "recorded_each_second": self.recorded.each_second,
            "sealed_each_second": self.sealed.each_second,
            "singles_per_s": self.singles.as_ref().map(|singles| singles.rate().round()),
            "singles_ms": self.singles.as_ref().map(|singles| singles.latencies.to_json()),
            "read_per_s": self.read.as_ref().map(|read| read.rate().round()),
            "read_ms": self.read.as_ref().map(|read| read.latencies.to_json()),
        })
    }

    /// As people read it.
    pub(super) fn words(&self) -> String {
        let words = |course: &Course| format!("{:>9.0}/s   {}", course.rate(), course.latencies.words());
        let read = self.read.as_ref().map_or(String::new(), |read| format!("read      {}\n", words(read)));
        let singles = self.singles.as_ref().map_or(String::new(), |singles| format!("singles   {}\n", words(singles)));
        format!(
            "{} transfers, each of them where it must be\nrecorded  {}\nsealed    {}\nbetween the two         {}\n{singles}{read}",
            self.transfers(),
            words(&self.recorded),
            words(&self.sealed),
            self.unsealed.words()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_that_is_answered_after_the_load_is_late_and_takes_nothing_from_the_rate() {
        let began = Instant::now();
        let at = |s| began + Duration::from_secs(s);
        let answered = |s, transfers| Answered { due: began, recorded: at(s), height: 1, transfers };
        let singles = [answered(1, 1), answered(9, 1)];
        let measured =
            Measured::of(&[answered(2, 99)], &singles, &[], &Sealed::from([(1, at(10))]), began, Duration::ZERO);
        assert_eq!((measured.transfers(), measured.recorded.rate()), (101, 50.0));
        assert_eq!(measured.singles.unwrap().transfers(), 2);
    }

    #[test]
    fn few_requests_at_a_fixed_rate_are_not_faster_than_they_were_sent() {
        let began = Instant::now();
        let at = |ms| began + Duration::from_millis(ms);
        let answered = [0, 1_000].map(|ms| Answered { due: at(ms), recorded: at(ms + 5), height: 1, transfers: 1_000 });
        let measured =
            Measured::of(&answered, &[], &[], &Sealed::from([(1, at(1_100))]), began, Duration::from_secs(1));
        assert_eq!((measured.recorded.rate(), measured.sealed.rate()), (1_000.0, 1_000.0));
    }
}
