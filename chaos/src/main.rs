//! `chaos`: see `chaos --help`.

use std::process::ExitCode;

/// Nodes run in this executable too, and have to perform like the `server` program.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    edges::arguments::set_commit(git_version::git_version!(
        args = ["--always", "--dirty=-modified", "--exclude=*"],
        fallback = "unknown"
    ));
    chaos::cli::main()
}
