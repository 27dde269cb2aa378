//! Cosignatures in a scrub: one that is damaged is blotted out, and the next one stands for it.
//!
//! A witness signs nothing older than what it has seen. But a cosignature covers all that was sealed before it.

use std::io::ErrorKind;
use std::ops::Range;

use bulla_node::{Annex, Finding, Ledger, Remedy, ScrubStep, forget_pages};

use super::kept::LINE_BYTES;
use super::{One, Witnesses};
use crate::seals::{OF_NO_BLOCK, SealAt};

/// A place is the number of a line, in the file of each witness.
impl Annex for Witnesses {
    fn scrub(&self, ledger: &Ledger, place: u64) -> Option<(ScrubStep, u64)> {
        let mut step = ScrubStep::default();
        for one in self.all.iter() {
            if place == 0 {
                forget_pages(&one.kept.path);
            }
            let numbers = place..one.kept.count().clamp(place, place + LINES_A_STEP);
            step.bytes += (numbers.end - place) * LINE_BYTES;
            step.findings.extend(one.scrub(ledger, numbers));
        }
        (step.bytes > 0).then_some((step, place + LINES_A_STEP))
    }
}

/// What is wrong with a line.
struct Wrong {
    number: u64,
    detail: String,
    /// What it waits for, if it may be a good cosignature all the same.
    stays: Option<&'static str>,
}

impl One {
    /// One finding for all that is blotted out and one for all that stays: a bad page has some fifty lines.
    fn scrub(&self, ledger: &Ledger, numbers: Range<u64>) -> impl Iterator<Item = Finding> {
        let wrong = numbers.filter_map(|number| self.wrong(ledger, number));
        let (damaged, doubtful): (Vec<Wrong>, Vec<Wrong>) = wrong.partition(|wrong| wrong.stays.is_none());
        [damaged, doubtful].into_iter().filter_map(|all| {
            let Wrong { number, detail, stays } = all.first()?;
            let mended = match stays {
                Some(waits_for) => Err((*waits_for).to_owned()),
                None => match self.kept.blot_out(all.iter().map(|wrong| wrong.number)) {
                    Ok(()) => Ok("blotted out; the next cosignature of this witness stands for it".to_owned()),
                    Err(error) => Err(format!("a disk on which it can be blotted out: {error}")),
                },
            };
            let more = if all.len() > 1 { format!(" and {} more", all.len() - 1) } else { String::new() };
            let what = format!("cosignature {}{more} in {}", number + 1, self.kept.path.display());
            Some(Finding { what, detail: detail.clone(), height: None, remedy: Remedy::Annex { mended } })
        })
    }

    fn wrong(&self, ledger: &Ledger, number: u64) -> Option<Wrong> {
        let wrong = |detail: String, stays| Some(Wrong { number, detail, stays });
        let line = match self.kept.read(number) {
            Ok(line) => line,
            Err(error) => {
                let is_damage = matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof);
                return wrong(error.to_string(), (!is_damage).then_some("a pass in which it can be read"));
            }
        };
        let before = self.kept.before(number).ok();
        if before == Some(line) {
            return None;
        }
        match SealAt::size(ledger, line.size) {
            SealAt::NotKnown => None,
            SealAt::NoBlock => wrong(format!("no block ends with leaf {}", line.size), Some(OF_NO_BLOCK)),
            SealAt::Sealed(mut note) => {
                note.signatures.push(line.by(&self.key));
                if !matches!(self.key.cosigned(&note), Ok(Some(_))) {
                    return wrong(format!("it is no signature of the checkpoint of {} leaves", line.size), None);
                }
                before.filter(|before| before.size > line.size)?;
                let waits_for = "a person: move the file away while this server is stopped";
                wrong("it is out of order, or the one before it is".to_owned(), Some(waits_for))
            }
        }
    }
}

/// Each takes some signatures to check.
const LINES_A_STEP: u64 = 512;
