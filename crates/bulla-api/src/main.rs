//! The program `bulla`.

use std::process::ExitCode;

/// Keeps memory that is freed for the next table, in large pages: see decision 42.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    bulla_api::main()
}
