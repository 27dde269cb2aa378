//! What a server keeps, on a disk in memory: opened as a node opens it, and looked at.

use std::hash::{DefaultHasher, Hasher};
use std::path::Path;

use bulla_simulation::disk::{MemoryDisk, store_options};
use bulla_simulation::voters::identities;
use bulla_storage::disk::{Access, Disk};
use bulla_storage::{Identity, Ledger, StorageError, Store, StoreOptions, identity};

/// A server that runs, or one that has not been founded yet.
pub struct Server {
    pub disk: MemoryDisk,
    pub identity: Identity,
    store: Option<Store>,
}

/// Everything durable, so far that two servers can be told apart. Each part changes for itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seen {
    pub log: String,
    pub ledger: String,
    pub signed: String,
}

impl Server {
    /// Opens what is there, as a node does.
    pub fn open(disk: MemoryDisk) -> Result<Self, StorageError> {
        let mut server = Self { disk, identity: identities(ORIGIN, 2).remove(0), store: None };
        match identity::load(server.disk.path(HOME)) {
            Err(StorageError::NoIdentity { .. }) => Ok(server),
            loaded => {
                assert_eq!(loaded?, server.identity);
                server.start()?;
                Ok(server)
            }
        }
    }

    /// Makes the identity, and starts.
    pub fn found(&mut self) -> Result<(), StorageError> {
        identity::create(self.disk.path(HOME), &self.identity)?;
        self.start()
    }

    /// Stops the server, if it runs, and starts it.
    pub fn start(&mut self) -> Result<(), StorageError> {
        self.store = None;
        let home = self.disk.path(HOME);
        // Two appends fill a segment.
        let options = || StoreOptions { log_segment_bytes: 4_200, ..store_options() };
        let store = match Store::open(&home, &self.identity, options()) {
            Err(StorageError::Quarantined { .. }) => Store::open_quarantined(&home, &self.identity, options(), None),
            opened => opened,
        };
        self.store = Some(store?);
        Ok(())
    }

    pub fn runs(&self) -> bool {
        self.store.is_some()
    }

    pub fn store(&self) -> &Store {
        self.store.as_ref().expect("it runs")
    }

    pub fn ledger(&self) -> &Ledger {
        self.store().ledger()
    }

    /// What is there.
    pub fn see(&self) -> Result<Seen, StorageError> {
        let Some(store) = &self.store else {
            return Ok(Seen { log: String::new(), ledger: String::new(), signed: self.signed() });
        };
        let (mut entries, mut rows) = (DefaultHasher::new(), DefaultHasher::new());
        store.each_row(|table, key, value| {
            let digest = if matches!(table, "fields" | "entries") { &mut entries } else { &mut rows };
            // The bytes of an erased payload are zeros until their row goes.
            if table != "payloads" || value.iter().any(|byte| *byte != 0) {
                [table.as_bytes(), key, value].iter().for_each(|bytes| {
                    digest.write_usize(bytes.len());
                    digest.write(bytes);
                });
            }
        })?;
        let stored = store.ledger().durable().height;
        for height in 0..stored.map_or(0, |height| height + 1) {
            rows.write(&store.ledger().read_block(height, 0, usize::MAX)?);
        }
        let state = store.raft_log().state();
        let vote = state.vote.as_ref().map(|vote| vote[0]);
        let ledger = match store.quarantine() {
            Some(_) => QUARANTINED.to_owned(),
            None => format!("blocks to {stored:?}, rows {:016x}", rows.finish()),
        };
        Ok(Seen {
            log: format!("vote {vote:?}, entries {:?} to {:?}, {:016x}", state.first, state.last, entries.finish()),
            ledger,
            signed: self.signed(),
        })
    }

    /// The guard's files.
    fn signed(&self) -> String {
        let mut digest = DefaultHasher::new();
        let mut lines = 0;
        for name in ["guard.log", "guard.corrections"] {
            if let Ok(file) = self.disk.open(&Path::new(HOME).join(name), Access::Read) {
                let mut bytes = vec![0; file.len().expect("it has power") as usize];
                file.read(0, &mut bytes).expect("it has power");
                digest.write(&bytes);
                lines += bytes.len() / 128;
            }
        }
        format!("{lines} lines, {:016x}", digest.finish())
    }
}

/// What is said of a ledger that waits to be rebuilt.
pub const QUARANTINED: &str = "quarantined";
pub const HOME: &str = "/data";
pub const ORIGIN: &str = "ledger.example/crash";
