//! Whole clusters of real servers in one thread, on disks, clocks and a network that go wrong as a seed says.
//!
//! ```text
//!  seed ──▶ plan ──▶ world ──tick of 5 ms──▶ servers: each a runtime of its own, with a clock that waits for it
//!                      │ faults                 │ messages              │ disk: memory that loses power
//!                      ▼                        ▼                       ▼
//!                   things go wrong ──▶ they are healed ──▶ all must come together ──▶ everything is looked at
//!                      └──────────── invariants: after every tick ─────────────┘
//! ```
//! What runs is what runs in production: store, sealing, agreement with openraft. Only threads are left out, for their
//! order is not to be had twice.
//! A process simulates one world only, and takes every random number from its seed: see the program `simulate`.
//!
//! It is a package of its own so that it is compiled optimized, and the other tests are not.

mod accidents;
mod alone;
mod bugs;
pub mod chance;
mod clients;
pub mod disk;
mod faults;
mod invariants;
mod majority;
mod network;
mod operators;
mod readers;
mod report;
mod search;
mod server;
pub mod settings;
pub mod voters;
mod world;

use std::time::Duration;

pub use bugs::{PLANTED, Planted};
pub use report::Report;
pub use search::Search;
pub use world::World;

/// The shortest time that anything takes on its way from one server to another.
const TICK: Duration = Duration::from_millis(5);
