//! All runs, in turn: what others do to a machine that is shared, they do to everybody.

use std::time::Duration;

use tokio::time::timeout;

use crate::calm;
use crate::failure::Failure;
use crate::figures::Figures;
use crate::programs::Programs;
use crate::rows::Row;
use crate::work::Work;

/// What each work measured: once a turn, or why there are no figures.
#[derive(Debug)]
pub struct Turns(Vec<(Work, Result<Vec<Figures>, Failure>)>);

impl Turns {
    /// Does the works of all rows `repeat` times, each for so many seconds; what several rows share is done once a turn.
    /// One that fails is not done again. `tell` hears how it goes.
    pub async fn take(rows: &[Row], repeat: u32, seconds: u64, programs: &Programs, tell: impl Fn(&str)) -> Turns {
        let mut turns = Turns(Vec::new());
        for work in rows.iter().flat_map(|row| [row.peer, row.bulla]) {
            if turns.0.iter().all(|(other, _)| *other != work) {
                turns.0.push((work, Ok(Vec::new())));
            }
        }
        for turn in 1..=repeat {
            for (work, result) in &mut turns.0 {
                let Ok(figures) = result else { continue };
                tell(&format!("turn {turn} of {repeat}: {work}"));
                match run(*work, seconds, programs, &tell).await {
                    Ok(one) => {
                        tell(&format!("  {one}"));
                        figures.push(one);
                    }
                    Err(failure) => {
                        tell(&format!("  there are no figures: {failure}"));
                        *result = Err(failure);
                    }
                }
            }
            // So that nobody is always the one who comes behind another.
            turns.0.reverse();
        }
        turns
    }

    /// The figures of a work, in the order of the turns.
    ///
    /// # Errors
    /// When it failed in any turn.
    pub fn of(&self, work: Work) -> Result<&[Figures], &Failure> {
        let found = self.0.iter().find(|(done, _)| *done == work);
        let (_, result) = found.expect("figures are asked for of rows that took their turns");
        result.as_deref()
    }
}

/// One run, once the one before has had its effects.
async fn run(work: Work, seconds: u64, programs: &Programs, tell: impl Fn(&str)) -> Result<Figures, Failure> {
    if !calm::disk().await? {
        tell("  the disk goes on stalling, and that is part of this figure");
    }
    let limit = Duration::from_secs(seconds) * 10 + PATIENCE;
    let run = timeout(limit, work.run(programs, seconds)).await;
    run.unwrap_or_else(|_| Err(Failure(format!("it was not done in {limit:?}"))))
}

/// For what comes before and after the measured time, such as a million assets that have to be there first.
const PATIENCE: Duration = Duration::from_secs(300);
