//! The program `bulla`, built by this package so that its tests know where it is.

use std::process::ExitCode;

/// As in the program `bulla`.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    bulla_api::main()
}
