//! Whether a promise is kept.

use crate::bounds;
use crate::failure::Failure;
use crate::figures::{Ratio, median};
use crate::rows::Row;
use crate::turns::Turns;

/// How a row came out.
#[derive(Debug, Clone, PartialEq)]
pub enum Verdict {
    /// Both were measured: the medians of their figures, and of the ratios within each turn.
    Measured { bulla: f64, peer: f64, ratio: Ratio },
    /// The peer is not on this machine.
    Skipped(Failure),
    /// One of them did not do what it should have, so there is nothing to tell.
    Failed(Failure),
}

impl Verdict {
    /// Holds the figures of both against each other.
    pub fn of(row: &Row, turns: &Turns) -> Verdict {
        let compared = |work| -> Result<Vec<f64>, &Failure> {
            Ok(turns.of(work)?.iter().map(|figures| row.compared.of(figures)).collect())
        };
        match (compared(row.bulla), compared(row.peer)) {
            (Ok(bulla), Ok(peer)) => Verdict::Measured {
                ratio: Ratio::of(
                    bulla.iter().zip(&peer).map(|(bulla, peer)| row.compared.ratio(*bulla, *peer)).collect(),
                ),
                bulla: median(bulla),
                peer: median(peer),
            },
            (Err(failure), _) | (_, Err(failure)) => Verdict::Failed(failure.clone()),
        }
    }

    /// In one word.
    pub fn word(&self, row: &Row) -> &'static str {
        match self {
            Verdict::Measured { ratio, .. } => match (bounds::have(row), ratio.median >= row.target) {
                (false, true) => "met",
                (false, false) => "missed",
                (true, true) => "above",
                (true, false) => "below",
            },
            Verdict::Skipped(_) => "skipped",
            Verdict::Failed(_) => "failed",
        }
    }

    /// Why there are no figures, if there are none.
    pub fn reason(&self) -> Option<&Failure> {
        match self {
            Verdict::Measured { .. } => None,
            Verdict::Skipped(why) | Verdict::Failed(why) => Some(why),
        }
    }
}
