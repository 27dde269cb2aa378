//! One of those that a gauge counts, for as long as it lasts.

use metrics::Gauge;

/// Counts until it is dropped, also when whoever has it is given up.
pub(crate) struct Counted(Gauge);

impl Counted {
    pub(crate) fn by(gauge: Gauge) -> Counted {
        gauge.increment(1);
        Counted(gauge)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}
