//! `reports`: the page and the summary of a run. See [`reports::cli`].

use std::process::ExitCode;

fn main() -> ExitCode {
    edges::arguments::set_commit(git_version::git_version!(
        args = ["--always", "--dirty=-modified", "--exclude=*"],
        fallback = "unknown"
    ));
    reports::cli::main()
}
