//! Cosignatures in a scrub: one that is damaged is blotted out, and the next one stands for it.
//!
//! A witness signs nothing older than what it has seen. But a cosignature covers all that was sealed before it.

use bulla_node::{Annex, Finding, Ledger, Remedy, ScrubStep, forget_pages};

use super::kept::LINE_BYTES;
use super::{One, Witnesses};
use crate::seals::SealAt;

/// A place is the number of a line, in the file of each witness.
impl Annex for Witnesses {
    fn scrub(&self, ledger: &Ledger, place: u64) -> Option<(ScrubStep, u64)> {
        let mut step = ScrubStep::default();
        for one in self.all.iter() {
            if place == 0 {
                forget_pages(&one.kept.path);
            }
            for number in place..one.kept.count().min(place + LINES_A_STEP) {
                step.bytes += LINE_BYTES;
                step.findings.extend(one.damage(ledger, number).map(|detail| one.blot_out(number, detail)));
            }
        }
        (step.bytes > 0).then_some((step, place + LINES_A_STEP))
    }
}

impl One {
    /// What is wrong with a line.
    fn damage(&self, ledger: &Ledger, number: u64) -> Option<String> {
        let line = match self.kept.read(number) {
            Ok(line) => line,
            Err(error) => return Some(error.to_string()),
        };
        match self.kept.before(number) {
            Ok(before) if before == line => return None,
            Ok(before) if before.size >= line.size => return Some("it is out of order".to_owned()),
            _ => {}
        }
        match SealAt::size(ledger, line.size) {
            SealAt::NotKnown => None,
            SealAt::NoBlock => Some(format!("no block ends with leaf {}", line.size)),
            SealAt::Sealed(mut note) => {
                note.signatures.push(line.by(&self.key));
                let is_signed = matches!(self.key.cosigned(&note), Ok(Some(_)));
                (!is_signed).then(|| format!("it is no signature of the checkpoint of {} leaves", line.size))
            }
        }
    }

    fn blot_out(&self, number: u64, detail: String) -> Finding {
        let mended = match self.kept.blot_out(number) {
            Ok(()) => Ok("blotted out; the next cosignature of this witness covers what it did".to_owned()),
            Err(error) => Err(format!("a disk on which it can be blotted out: {error}")),
        };
        let what = format!("cosignature {} of the witness {}", number + 1, self.key.name);
        Finding { what, detail, height: None, remedy: Remedy::Annex { mended } }
    }
}

/// Each takes some signatures to check.
const LINES_A_STEP: u64 = 64;
