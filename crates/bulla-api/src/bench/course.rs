//! The course of a measurement up to one stage: when transfers were recorded, or when they were seen sealed.

use std::time::{Duration, Instant};

use super::latencies::Latencies;

/// What came to a stage, and when.
pub(crate) struct Course {
    began: Instant,
    /// From the first request until the last transfer was there.
    took: Duration,
    /// How long transfers took since they were due.
    pub(crate) latencies: Latencies,
    /// How many transfers came in the first second, in the next one, and so on.
    pub(crate) each_second: Vec<u64>,
}

impl Course {
    pub(crate) fn new(began: Instant) -> Course {
        Course { began, took: Duration::ZERO, latencies: Latencies::new(), each_second: Vec::new() }
    }

    /// So many transfers were due then, and there now.
    pub(crate) fn add(&mut self, transfers: u64, due: Instant, there: Instant) {
        self.latencies.add(there.saturating_duration_since(due), transfers);
        let since = there.saturating_duration_since(self.began);
        let second = since.as_secs() as usize;
        self.each_second.resize(self.each_second.len().max(second + 1), 0);
        self.each_second[second] += transfers;
        self.took = self.took.max(since);
    }

    /// Time counts until then, though nothing comes any more.
    pub(crate) fn last_until(&mut self, end: Instant) {
        self.took = self.took.max(end.saturating_duration_since(self.began));
    }

    pub(crate) fn transfers(&self) -> u64 {
        self.each_second.iter().sum()
    }

    /// Transfers a second, all the time.
    pub(crate) fn rate(&self) -> f64 {
        self.transfers() as f64 / self.took.as_secs_f64()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfers_count_in_the_second_in_which_they_came() {
        let began = Instant::now();
        let at = |ms| began + Duration::from_millis(ms);
        let mut course = Course::new(began);
        course.add(1_000, at(0), at(2_500));
        course.add(500, at(400), at(900));
        assert_eq!(course.each_second, [500, 0, 1_000]);
        assert_eq!(course.rate(), 600.0);
    }
}
