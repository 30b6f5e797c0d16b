//! `chaos`: see `chaos --help`.

use std::process::ExitCode;

use allocator as _;

fn main() -> ExitCode {
    chaos::cli::main()
}
