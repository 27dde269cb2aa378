//! What several runs of the same come to.

use std::fmt;

/// Of several runs. Shown with one digit behind the point, unless more are asked for.
#[derive(Debug, Clone, Copy)]
pub struct Spread {
    /// The least of them.
    pub least: f64,
    /// The one in the middle.
    pub median: f64,
    /// The most.
    pub most: f64,
}

/// Of at least one run.
pub fn spread(mut runs: Vec<f64>) -> Spread {
    runs.sort_by(f64::total_cmp);
    Spread { least: runs[0], median: runs[runs.len() / 2], most: runs[runs.len() - 1] }
}

impl fmt::Display for Spread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Spread { least, median, most }, digits) = (self, f.precision().unwrap_or(1));
        write!(f, "{median:>7.digits$} ({least:.digits$} to {most:.digits$})")
    }
}
