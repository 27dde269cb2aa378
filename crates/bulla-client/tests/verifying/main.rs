//! What gives the verdicts of `bulla verify`: a log held against the rules, tiles against their root, certificates.

mod certificates;
mod configurations;
mod log;
mod records;
mod tiles;
