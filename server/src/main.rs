//! `server`: one node. See `server --help`.

use std::process::ExitCode;

use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    edges::arguments::set_commit(git_version::git_version!(
        args = ["--always", "--dirty=-modified", "--exclude=*"],
        fallback = "unknown"
    ));
    server::cli::main()
}
