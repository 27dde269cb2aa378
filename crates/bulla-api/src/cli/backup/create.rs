//! `bulla backup create`: copies what is new, while the servers go on.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bulla_client::{BackupView, Client};
use bulla_node::{ReadOnlyStore, StorageError, Store, StoreOptions};
use bulla_sealing::{ConfigLeaf, Policy};
use clap::Args;
use serde_json::json;

use super::super::print::count;
use super::super::{Exit, Failure, Printer, Servers, progress};
use super::newest::{LOOKED_AT, newest_block};
use super::{MAKE_ANOTHER, failed};

/// Copy the ledger into a directory, verified; run it again to add what is new
///
/// The servers go on meanwhile. Cut off at any moment, it goes on where it was the next time. Payloads that were erased
/// since the last time are erased in the backup too, so run it as often as erased payloads are to be gone. The backup
/// holds payloads with their salts, and no keys of servers: keep the keys apart, and both safe.
#[derive(Debug, Args)]
pub(crate) struct Create {
    /// The directory of the backup: a new one, or one that this command made
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// Copy the data directory of a server that is stopped, rather than ask servers that run
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

impl Create {
    pub(crate) async fn run(self, servers: &Servers, printer: &Printer) -> Result<Exit, Failure> {
        let (store, before) = match &self.data {
            Some(data) => copy_files(data, &self.to, servers)?,
            None => copy_servers(&self.to, servers).await?,
        };
        let ledger = store.ledger();
        ledger.shred_now().map_err(failed)?;
        let blocks = ledger.durable().height.map_or(0, |height| height + 1);
        let sealed = ledger.sealed_height().map_or(0, |height| height + 1);
        let leaves = ledger.stored_log().map_err(failed)?.size();
        let closed = newest_block(&self.to, 1).map_err(failed)?;
        let value = json!({
            "blocks": blocks, "new_blocks": blocks - before, "sealed_blocks": sealed, "leaves": leaves,
            "newest_block_time": closed,
        });
        printer.show(&value, || {
            let new = count(blocks - before, "block");
            let all = count(blocks, "block");
            let mut text = format!("{new} added and verified; {} has {all}, {leaves} leaves", self.to.display());
            if let Some(closed) = closed {
                text += &format!("\nits newest block is of {closed}");
            }
            if sealed < blocks {
                text += &format!("\nthe newest {} wait to be signed by every server", blocks - sealed);
            }
            text
        });
        Ok(Exit::Done)
    }
}

/// Opens the backup of a ledger with these configurations, and says how many blocks it has.
fn open(to: &Path, configs: &[ConfigLeaf], servers: &Servers) -> Result<(Store, u64), Failure> {
    let believed = servers.given_policy()?;
    let stated = configs.last().and_then(|config| Policy::from_config(config).ok());
    if believed.is_some_and(|believed| !stated.is_some_and(|stated| stated.has_same_servers(&believed))) {
        return Err(Failure::could_not(
            "the ledger has other keys or names than the policy; nothing was copied; if servers were added or removed, give \
             the current policy",
        ));
    }
    let store = Store::open_backup(to, configs, StoreOptions::default()).map_err(|error| not_opened(error, configs))?;
    let before = store.ledger().durable().height.map_or(0, |height| height + 1);
    newest_block(to, LOOKED_AT).map_err(|error| match error {
        StorageError::Corrupt { what, detail } => {
            Failure::no(format!("{what} is damaged: {detail}; nothing was added to this backup: {MAKE_ANOTHER}"))
        }
        error => failed(error),
    })?;
    Ok((store, before))
}

/// Why there is no going on with a backup of a ledger with these configurations.
fn not_opened(error: StorageError, configs: &[ConfigLeaf]) -> Failure {
    match &error {
        StorageError::IdentityMismatch { path, field: "epoch", found, .. }
            if configs.iter().any(|config| config.origin == *found) =>
        {
            Failure::could_not(format!(
                "the ledger went on from a backup since {} was made; begin a new directory with --to. Keep this one until \
                 `bulla backup verify` finds that whole, then destroy it: payloads that are erased from now on stay in it",
                path.display()
            ))
        }
        _ => failed(error),
    }
}

fn copy_files(data: &Path, to: &Path, servers: &Servers) -> Result<(Store, u64), Failure> {
    let from = ReadOnlyStore::open(data).map_err(failed)?;
    let upto = from.durable().height.ok_or_else(nothing_yet)?;
    let (store, before) = open(to, &from.configurations(), servers)?;
    store.ledger().copy(&from, upto).map_err(failed)?;
    Ok((store, before))
}

async fn copy_servers(to: &Path, servers: &Servers) -> Result<(Store, u64), Failure> {
    let client = servers.client()?;
    let (mut configs, mut upto) = stored(&client).await?;
    let (store, before) = open(to, &configs, servers)?;
    loop {
        store.ledger().stage_configurations(&configs).map_err(failed)?;
        stage(&client, &store, upto).await?;
        if !store.ledger().take_over(upto).map_err(failed)? {
            return Ok((store, before));
        }
        // Without the notice nothing would tell that the payload was erased, if all servers were lost now.
        let copied = upto;
        (configs, upto) = stored(&client).await?;
        if upto <= copied {
            return Ok((store, before));
        }
    }
}

/// The configurations of the ledger, and the height of its last stored block.
async fn stored(client: &Client) -> Result<(Vec<ConfigLeaf>, u64), Failure> {
    let BackupView { configurations, blocks } = client.backup().await?;
    let decode = |leaf: &String| ConfigLeaf::decode(&STANDARD.decode(leaf).ok()?).ok();
    let configs: Option<Vec<ConfigLeaf>> = configurations.iter().map(decode).collect();
    let configs = configs
        .filter(|configs| !configs.is_empty())
        .ok_or_else(|| Failure::could_not("the server names no configuration that this program knows"))?;
    Ok((configs, blocks.checked_sub(1).ok_or_else(nothing_yet)?))
}

/// Fetches what the backup lacks. Blocks that came before it was cut off are not fetched again.
async fn stage(client: &Client, store: &Store, upto: u64) -> Result<(), Failure> {
    let ledger = store.ledger();
    let behind = ledger.behind(upto).map_err(failed)?;
    let bar = progress::bar(behind.sides.clone().count() as u64, "blocks").with_message("copying");
    for height in behind.sides {
        if behind.blocks.contains(&height) && !ledger.is_staged(height) {
            let (mut staged, mut offset) = (ledger.stage(height).map_err(failed)?, 0);
            loop {
                let piece = client.claimed_block_file(height, offset).await?;
                if piece.is_empty() {
                    break;
                }
                staged.write(offset, &piece).map_err(failed)?;
                offset += piece.len() as u64;
            }
            staged.finish().map_err(failed)?;
        }
        ledger.stage_side(height, &client.claimed_side_data(height).await?).map_err(failed)?;
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(())
}

fn nothing_yet() -> Failure {
    Failure::could_not("no block is stored yet, so there is nothing to back up; try again in a moment")
}

#[cfg(test)]
mod tests {
    use std::slice::from_ref;

    use bulla_sealing::{ConfigNode, Hash, RecoveredFrom, SigningKey};

    use super::*;

    #[test]
    fn a_backup_that_takes_nothing_more_is_said_to_keep_what_is_erased() {
        let public_key = |seed| SigningKey::from_bytes(&[seed; 32]).verifying_key().to_bytes();
        let nodes = |seed| vec![ConfigNode { name: "north".to_owned(), public_key: public_key(seed) }];
        let founded = ConfigLeaf::genesis("ledger.example.org", public_key(1), nodes(2)).unwrap();
        let from = RecoveredFrom { size: 3, root: Hash::ZERO };
        let goes_on = founded.next_epoch(1, from, public_key(3), nodes(4)).unwrap();
        let home = tempfile::tempdir().unwrap();
        let open = |configs: &[ConfigLeaf]| Store::open_backup(home.path(), configs, StoreOptions::default()).map(drop);
        open(from_ref(&founded)).unwrap();
        let configs = [founded.clone(), goes_on];
        let refused = not_opened(open(&configs).unwrap_err(), &configs).to_string();
        assert!(refused.contains("went on from a backup") && refused.contains("then destroy it"), "{refused}");
        assert!(MAKE_ANOTHER.contains("then destroy this one"));
        open(from_ref(&founded)).unwrap();
    }
}
