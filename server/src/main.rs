//! `server`: one node. See `server --help`.
//!
//! Every call allocates a dozen times, so mimalloc makes puts markedly faster than the system's allocator. It returns free memory after a
//! second; a longer delay takes more memory, and brings no certain gain in throughput.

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
