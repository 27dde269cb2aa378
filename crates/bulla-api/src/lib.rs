//! A bulla node on HTTP, the peer transport over TLS, and the program bulla.
#![doc = include_str!("../DESIGN.md")]

pub mod http;
pub mod keygen;
pub mod peer;
pub mod ports;

mod accept;
mod access;
mod administered;
mod bench;
mod cli;
mod counted;
mod demo;
mod drill;
mod files;
mod html;
mod import;
mod logging;
mod sample;
mod scratch;
mod seals;
mod server;
mod taken;
mod timestamped;
mod witness;
mod witnessed;

pub use cli::main;
