//! The load generator; see `loadgen --help`.

use std::process::ExitCode;

use allocator as _;

fn main() -> ExitCode {
    loadgen::cli::main()
}
