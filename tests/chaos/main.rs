//! Real servers under load while everything goes wrong that may: nothing acknowledged is lost, and all agree.

mod asleep;
mod cables;
mod clocks;
mod disks;
mod faults;
mod five;
mod kills;

const PROGRAM: &str = env!("CARGO_BIN_EXE_bulla-under-test");
