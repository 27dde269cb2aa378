//! Timestamps in a scrub: one that is damaged is set aside, and the next one stands for it.
//!
//! No peer has it, and the authority does not sign a time that is past. But a timestamp covers all that was sealed before it.

use std::io::ErrorKind;

use bulla_node::{Annex, Finding, Ledger, Remedy, ScrubStep, forget_pages};

use super::{Timestamps, Unsound};
use crate::seals::{OF_NO_BLOCK, SealAt};

/// A place is the size of a checkpoint.
impl Annex for Timestamps {
    fn scrub(&self, ledger: &Ledger, place: u64) -> Option<(ScrubStep, u64)> {
        let size = self.kept.first_from(place).filter(|size| *size < u64::MAX)?;
        let path = self.kept.file(size);
        forget_pages(&path);
        let reply = self.kept.read(size).transpose()?;
        let bytes = reply.as_ref().map_or(0, Vec::len) as u64;
        let damaged = |detail: String| Some((detail, self.set_aside(size)));
        let found = match (reply, SealAt::size(ledger, size)) {
            (Err(error), _) if error.kind() == ErrorKind::NotFound => damaged(error.to_string()),
            (Err(error), _) => Some((error.to_string(), Err("a pass in which it can be read".to_owned()))),
            (Ok(_), SealAt::NotKnown) => None,
            (Ok(_), SealAt::NoBlock) => Some((format!("no block ends with leaf {size}"), Err(OF_NO_BLOCK.to_owned()))),
            (Ok(reply), SealAt::Sealed(seal)) => match self.check(&reply, &seal) {
                Ok(_) => None,
                Err(error @ Unsound::Stranger(_)) => Some((error.to_string(), Err(OF_A_STRANGER.to_owned()))),
                Err(error) => damaged(error.to_string()),
            },
        };
        let findings = found.map(|(detail, mended)| {
            let what = format!("the timestamp {}", path.display());
            Finding { what, detail, height: None, remedy: Remedy::Annex { mended } }
        });
        Some((ScrubStep { bytes, findings: findings.into_iter().collect() }, size + 1))
    }
}

impl Timestamps {
    /// Says how that went.
    fn set_aside(&self, size: u64) -> Result<String, String> {
        self.kept.set_aside(size).map_err(|error| format!("a disk on which it can be set aside: {error}"))?;
        Ok(match self.kept.first_from(size) {
            Some(next) => format!("set aside; the timestamp of {next} leaves covers what it did"),
            None => "set aside; the next timestamp will cover what it did".to_owned(),
        })
    }
}

const OF_A_STRANGER: &str = "a person: if its authority was asked once, add that to `certificate` under [timestamp] and start \
    this server again; if not, move the file away";
