//! What a run measured, and how bulla's figures stand to those of a peer.

use std::fmt;

/// Of one run that has checked what it measured.
#[derive(Debug, Clone, PartialEq)]
pub struct Figures {
    /// Transfers, rows or puts a second; bulla's are sealed.
    pub per_s: f64,
    /// What 99 of 100 requests took at most until they were answered, in milliseconds; for bulla, until they were recorded.
    /// `None` where the peer does not tell.
    pub p99_ms: Option<f64>,
    /// Transfers a second that all cores have time for, by what each took its servers and callers. Only bulla tells.
    pub busy_per_s: Option<f64>,
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s", thousands(self.per_s))?;
        self.p99_ms.map_or(Ok(()), |p99_ms| write!(f, ", p99 {p99_ms:.1} ms"))
    }
}

/// `1,234,567`.
pub fn thousands(figure: f64) -> String {
    let digits = format!("{figure:.0}");
    let comma = |(at, digit)| [(at > 0 && (digits.len() - at) % 3 == 0).then_some(','), Some(digit)];
    digits.chars().enumerate().flat_map(comma).flatten().collect()
}

/// How many times as good bulla was, in runs that took turns.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Ratio {
    pub median: f64,
    pub least: f64,
    pub most: f64,
}

impl Ratio {
    /// Of one ratio for each turn.
    ///
    /// # Panics
    /// Without any.
    pub fn of(ratios: Vec<f64>) -> Ratio {
        let (least, most) =
            ratios.iter().fold((f64::MAX, f64::MIN), |(least, most), ratio| (least.min(*ratio), most.max(*ratio)));
        Ratio { median: median(ratios), least, most }
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.2} ({:.2} to {:.2})", self.median, self.least, self.most)
    }
}

/// The one in the middle, or the mean of the two there.
///
/// # Panics
/// When there are none.
pub fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    let middle = figures.len() / 2;
    if figures.len() % 2 == 1 { figures[middle] } else { (figures[middle - 1] + figures[middle]) / 2.0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_is_the_median_of_the_turns_with_its_spread() {
        assert_eq!(Ratio::of(vec![3.0, 1.0, 2.5]).to_string(), "2.50 (1.00 to 3.00)");
        assert_eq!(Ratio::of(vec![3.0, 1.0]).to_string(), "2.00 (1.00 to 3.00)");
    }

    #[test]
    fn large_figures_are_read_in_threes() {
        assert_eq!([7.0, 999.6, 123_456.0, 1_234_567.0].map(thousands), ["7", "1,000", "123,456", "1,234,567"]);
    }
}
