//! The promises: doing the same work, bulla is so many times as good as a peer.

use crate::figures::{Figures, thousands};
use crate::puts::Puts;
use crate::work::Work;
use crate::{postgresql, tigerbeetle};

/// One promise, or a bound of one.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Row {
    /// What is done, for people.
    pub name: &'static str,
    pub bulla: Work,
    pub peer: Work,
    pub compared: Compared,
    /// How many times as good as the peer bulla must be at least.
    pub target: f64,
}

/// What of a run is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compared {
    /// Transfers a second: more is better.
    Rate,
    /// What 99 of 100 requests took at most until they were answered: less is better.
    P99,
    /// Transfers a second that bulla would make if no core were ever idle, against those that the peer made.
    BusyRate,
}

impl Compared {
    /// The figure that is compared, of all of a run.
    ///
    /// # Panics
    /// When the run did not tell it: rows compare what both tell.
    pub fn of(self, figures: &Figures) -> f64 {
        match self {
            Compared::Rate => figures.per_s,
            Compared::BusyRate => figures.busy_per_s.unwrap_or(figures.per_s),
            Compared::P99 => figures.p99_ms.expect("both tell how long requests took"),
        }
    }

    /// How many times as good the first is.
    pub fn ratio(self, bulla: f64, peer: f64) -> f64 {
        match self {
            Compared::Rate | Compared::BusyRate => bulla / peer,
            Compared::P99 => peer / bulla,
        }
    }

    /// For people.
    pub fn words(self, figure: f64) -> String {
        match self {
            Compared::Rate | Compared::BusyRate => format!("{}/s", thousands(figure)),
            Compared::P99 => format!("{figure:.1} ms"),
        }
    }
}

/// Where no more was asked for, bulla is to be ahead.
pub const ROWS: [Row; 16] = [
    Row {
        name: "batches of 8,190 in binary, units between 10^4 parties",
        bulla: Work::Bulla("--batch 8190 --goods quantity"),
        peer: LARGE_BATCHES,
        compared: Compared::Rate,
        target: 3.0,
    },
    ASSETS_AGAINST_ACCOUNTS,
    Row {
        name: "batches of 1,000 in JSON",
        bulla: Work::Bulla("--batch 1000 --goods quantity --format json"),
        peer: Work::TigerBeetle(tigerbeetle::Work { replicas: 3, batch: 1_000, clients: 8, transfers_per_s: 100_000 }),
        compared: Compared::Rate,
        target: 2.0,
    },
    Row {
        name: "one embedded server, batches of 8,190",
        bulla: Work::Bulla("--nodes 1 --batch 8190 --goods quantity --embedded"),
        peer: Work::TigerBeetle(tigerbeetle::Work { replicas: 1, batch: 8_189, clients: 8, transfers_per_s: 400_000 }),
        compared: Compared::Rate,
        target: 1.5,
    },
    SINGLES_AGAINST_PUTS,
    Row { name: "the same: 99 of 100 take at most", compared: Compared::P99, target: 1.0, ..SINGLES_AGAINST_PUTS },
    EMBEDDED_AGAINST_PUTS,
    BATCHES_AGAINST_ROWS,
    SINGLES_AGAINST_ROWS,
    Row {
        name: "single requests in JSON, 64 callers, through the client library",
        bulla: Work::Bulla("--batch 1 --callers 64 --format json"),
        target: 1.0,
        ..SINGLES_AGAINST_PUTS
    },
    Row {
        name: "single requests in binary, 32 callers, through the client library",
        bulla: Work::Bulla("--batch 1 --callers 32"),
        target: 1.0,
        ..SINGLES_AGAINST_ROWS
    },
    Row {
        name: "batches of 1,000 in binary, three servers against two",
        bulla: BATCHES,
        peer: Work::PostgreSql(postgresql::Work { clients: 2, batch: 1_000, standby: true }),
        compared: Compared::Rate,
        target: 1.0,
    },
    Row {
        name: "single requests in binary, 32 bare connections, three servers against two",
        bulla: FEWER_SINGLES,
        peer: Work::PostgreSql(postgresql::Work { clients: 32, batch: 1, standby: true }),
        compared: Compared::Rate,
        target: 1.0,
    },
    Row {
        name: "batches of 100 in binary, 16 callers",
        bulla: Work::Bulla("--batch 100 --callers 16"),
        peer: Work::Etcd(Puts { clients: 16, batch: 100 }),
        compared: Compared::Rate,
        target: 1.0,
    },
    Row {
        name: "batches of 1,000 in binary, three servers against one that hashes",
        bulla: BATCHES,
        peer: Work::Immudb(Puts { clients: IMMUDB_CLIENTS, batch: 1_000 }),
        compared: Compared::Rate,
        target: 1.0,
    },
    Row {
        name: "single requests in binary, 32 bare connections against its 30",
        bulla: FEWER_SINGLES,
        peer: Work::Immudb(Puts { clients: IMMUDB_CLIENTS, batch: 1 }),
        compared: Compared::Rate,
        target: 1.0,
    },
];

pub const ASSETS_AGAINST_ACCOUNTS: Row = Row {
    name: "batches of 8,190 in binary, 10^6 unique assets",
    bulla: Work::Bulla("--batch 8190 --goods unique --assets 1000000"),
    peer: LARGE_BATCHES,
    compared: Compared::Rate,
    target: 1.5,
};

pub const SINGLES_AGAINST_PUTS: Row = Row {
    name: "single requests in JSON, 64 bare connections",
    bulla: Work::Bulla("--batch 1 --callers 64 --format json --bare"),
    peer: Work::Etcd(Puts { clients: 64, batch: 1 }),
    compared: Compared::Rate,
    target: 3.0,
};

pub const EMBEDDED_AGAINST_PUTS: Row = Row {
    name: "single requests to an embedded server, 256 callers",
    bulla: Work::Bulla("--batch 1 --callers 256 --embedded"),
    peer: Work::Etcd(Puts { clients: 256, batch: 1 }),
    compared: Compared::Rate,
    target: 10.0,
};

pub const BATCHES_AGAINST_ROWS: Row = Row {
    name: "batches of 1,000 in binary, three servers against one",
    bulla: BATCHES,
    peer: Work::PostgreSql(postgresql::Work { clients: 2, batch: 1_000, standby: false }),
    compared: Compared::Rate,
    target: 5.0,
};

pub const SINGLES_AGAINST_ROWS: Row = Row {
    name: "single requests in binary, 32 bare connections, three servers against one",
    bulla: FEWER_SINGLES,
    peer: Work::PostgreSql(postgresql::Work { clients: 32, batch: 1, standby: false }),
    compared: Compared::Rate,
    target: 10.0,
};

const BATCHES: Work = Work::Bulla("--batch 1000");
const FEWER_SINGLES: Work = Work::Bulla("--batch 1 --callers 32 --bare");

/// The most that a request of TigerBeetle's takes.
const LARGE_BATCHES: Work =
    Work::TigerBeetle(tigerbeetle::Work { replicas: 3, batch: 8_189, clients: 8, transfers_per_s: 200_000 });

/// As many as its own measurements have. It refuses more transactions at once.
const IMMUDB_CLIENTS: u64 = 30;
