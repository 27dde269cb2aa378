//! `bulla recover`: a backup of what one server has, when most of the others are gone for good.

use std::io::{self, BufRead};
use std::path::PathBuf;

use bulla_node::{LastEntry, ReadOnlyStore, Store, StoreOptions, last_entry, take_tail};
use clap::Args;
use serde_json::json;

use super::backup::failed;
use super::print::count;
use super::{Exit, Failure, Printer};
use crate::logging::note;

/// Make a backup of what one server has, after most of the others were lost for good
///
/// A ledger without a majority of its servers records nothing more. If they cannot be brought back, it can go on from what
/// one of those that are left has; choose the one whose last entry has the highest term, and of those the highest entry.
/// This tells what may be lost by that, and with --force, and only when the words that it asks for are typed, makes a backup
/// of it. `bulla backup restore` has the ledger go on from there.
#[derive(Debug, Args)]
pub(crate) struct Recover {
    /// The data directory of the server that is left; the server must be stopped. Nothing in it is changed
    #[arg(long, value_name = "DIR")]
    data: PathBuf,
    /// A new directory for the backup
    #[arg(long, value_name = "DIR", required_if_eq("force", "true"))]
    to: Option<PathBuf>,
    /// Do it, rather than only tell what may be lost
    #[arg(long)]
    force: bool,
}

impl Recover {
    pub(crate) fn run(self, printer: &Printer) -> Result<Exit, Failure> {
        let from = ReadOnlyStore::open(&self.data).map_err(failed)?;
        let blocks = from.durable().height.map_or(0, |height| height + 1);
        let sealed = from.sealed_height().map_or(0, |height| height + 1);
        let last = last_entry(&from).map_err(unusable_log)?;
        let told = format!(
            "{} has {}, of which every server signed {sealed}, and {}.\n\
             Whatever only the other servers have will be lost, also if it was acknowledged. What was never agreed on may \
             come back. Promises of records that are not sealed may be broken.\n",
            self.data.display(),
            count(blocks, "block"),
            up_to(last),
        );
        let (Some(to), true) = (&self.to, self.force) else {
            let (term, entry) = (last.map(|last| last.term), last.map(|last| last.index));
            let value = json!({
                "blocks": blocks, "sealed_blocks": sealed, "last_term": term, "last_entry": entry, "done": false
            });
            printer.show(&value, || {
                told + "Nothing was done. Run this for each server that is left. The one with the highest term has the most, \
                        however many entries others have; of those with the same term, the one with the highest entry. \
                        There, add --force --to DIR"
            });
            return Ok(Exit::Done);
        };
        note(&format!("{told}If no other server will ever run again, type: {WORDS}"));
        let typed = io::stdin().lock().lines().next().and_then(Result::ok);
        if typed.as_deref().map(str::trim) != Some(WORDS) {
            return Err(Failure::could_not("the words were not typed; nothing was done"));
        }
        let backup = Store::open_backup(to, &from.configurations(), StoreOptions::default()).map_err(failed)?;
        let ledger = backup.ledger();
        if let Some(height) = from.durable().height {
            ledger.copy(&from, height).map_err(failed)?;
        }
        let requests = take_tail(&from, ledger).map_err(unusable_log)?;
        ledger.shred_now().map_err(failed)?;
        let blocks = ledger.durable().height.map_or(0, |height| height + 1);
        let value = json!({ "blocks": blocks, "sealed_blocks": sealed, "requests_of_log": requests, "done": true });
        printer.show(&value, || {
            let (to, blocks, of_log) = (to.display(), count(blocks, "block"), count(requests, "request"));
            format!(
                "{to} has {blocks}, and in them {of_log} that stood in the log alone\n\
                 next: bulla backup restore {to} --all --keys DIR, or --help for servers on several machines"
            )
        });
        Ok(Exit::Done)
    }
}

fn up_to(last: Option<LastEntry>) -> String {
    match last {
        Some(LastEntry { term, index }) => format!("its log up to term {term}, entry {index}"),
        None => "nothing in its log".into(),
    }
}

fn unusable_log(error: io::Error) -> Failure {
    Failure::caused("the log cannot be used", &error)
}

const WORDS: &str = "the other servers are gone";
