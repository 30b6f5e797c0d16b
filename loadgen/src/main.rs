//! The load generator; see `loadgen --help`.

use std::process::ExitCode;

/// Nodes run in this executable too, and have to perform like the `server` program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    loadgen::cli::main()
}
