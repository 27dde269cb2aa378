//! The newest seal, for those outside who are shown it: when there may be another, and when to ask again after a failure.

use std::time::Duration;

use bulla_node::{Event, Ledger, StorageError};
use bulla_sealing::{Checkpoint, SignedNote};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;

/// A sealed checkpoint.
#[derive(Clone, Debug)]
pub(crate) struct Seal {
    /// Its leaves.
    pub(crate) size: u64,
    pub(crate) note: SignedNote,
}

impl Seal {
    /// The newest one; `None` while nothing is sealed.
    pub(crate) fn newest(ledger: &Ledger) -> Result<Option<Seal>, StorageError> {
        Ok(ledger.checkpoint()?.map(|note| {
            let Checkpoint { size, .. } = note.text.parse().expect("a node seals checkpoints");
            Seal { size, note }
        }))
    }
}

/// What a ledger has at the size that a timestamp or a cosignature is kept for.
pub(crate) enum SealAt {
    Sealed(SignedNote),
    /// No block ends there. Either what is kept was forged, or the ledger was rolled back: then it is the proof of that.
    NoBlock,
    /// The seal is still to be replayed or fetched, or cannot be read: that is not the fault of what is kept.
    NotKnown,
}

impl SealAt {
    pub(crate) fn size(ledger: &Ledger, size: u64) -> SealAt {
        let is_to_come = |newest: Option<Seal>| newest.is_none_or(|newest| newest.size < size) && size <= ledger.size();
        // Nearly always there is one, and the newest need not be read.
        if let Ok(Some(seal)) = ledger.checkpoint_of_size(size) {
            return SealAt::Sealed(seal);
        }
        // It may have been sealed meanwhile.
        match Seal::newest(ledger).map(is_to_come) {
            Ok(false) => match ledger.checkpoint_of_size(size) {
                Ok(seal) => seal.map_or(SealAt::NoBlock, SealAt::Sealed),
                Err(_) => SealAt::NotKnown,
            },
            Ok(true) | Err(_) => SealAt::NotKnown,
        }
    }
}

/// Waits until something may have been sealed, at most for `longest` and at most five seconds; whether the node still runs.
pub(crate) async fn next_seal(events: &mut Receiver<Event>, longest: Duration) -> bool {
    let sealed = async {
        loop {
            match events.recv().await {
                Ok(Event::Sealed { .. }) | Err(RecvError::Lagged(_)) => return true,
                Ok(_) => {}
                Err(RecvError::Closed) => return false,
            }
        }
    };
    // What a server took over while its ledger was rebuilt is sealed without an event of its own.
    tokio::time::timeout(longest.min(LOOK_AGAIN), sealed).await.unwrap_or(true)
}

/// The pause after failures in a row: it doubles from 100 ms to `longest`, less a random half, so that servers do not all
/// come back at once.
pub(crate) fn pause(failures: u32, longest: Duration) -> Duration {
    let longest = (PAUSE_MIN * 2_u32.saturating_pow(failures.min(16))).min(longest);
    let random = getrandom::u32().unwrap_or(u32::MAX);
    longest - (longest / 2).mul_f64(f64::from(random) / f64::from(u32::MAX))
}

const LOOK_AGAIN: Duration = Duration::from_secs(5);
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// What is to be done about a timestamp or cosignature of a size at which no block ends.
pub(crate) const OF_NO_BLOCK: &str = "a person: the ledger may have been rolled back, so keep a copy of this, and run `bulla verify` \
    against the other servers; if all is well there, move the file away while this server is stopped";
