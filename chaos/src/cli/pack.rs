//! `chaos pack`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use record::{Outcome, RunFolder, with_causes};
use reports::cli::run_path;
use reports::{is_archive, open_output};
use runner::folder::judge_folder;
use runner::pack::{pack, packed_files};

use super::{exit_code, print_stderr, print_stdout, usage_error};

#[derive(Debug, Args)]
pub(super) struct PackArgs {
    /// The run: its directory, its name in target/runs, or `latest`.
    run: PathBuf,

    /// The file to write; `-` is standard output [default: the name of the run with .tar.gz, in the working directory].
    #[arg(short, long, value_name = "FILE")]
    out: Option<PathBuf>,
}

pub(super) fn main(arguments: &PackArgs) -> ExitCode {
    let run = run_path(&arguments.run);
    if is_archive(&run) {
        return usage_error(format!("error: {} is packed already", run.display()));
    }
    let folder = match RunFolder::open(&run) {
        Ok(folder) => folder,
        Err(error) => return usage_error(format!("error: {}", with_causes(&error))),
    };
    let path = arguments.out.clone().unwrap_or_else(|| format!("{}.tar.gz", folder.name()).into());
    let is_output = |name| checker::history::is_same_file(&folder.file(name), &path).unwrap_or(false);
    if packed_files().any(is_output) {
        return usage_error(format!("error: --out would overwrite a file of the run, {}", path.display()));
    }
    let out = match open_output(&path) {
        Ok(out) if out.is_terminal() => {
            return usage_error("error: an archive is not for a terminal; name a file with --out");
        }
        Ok(out) => out,
        Err(error) => return usage_error(error),
    };
    match judge_folder(&run) {
        Ok(judgement) => exit_code(pack(&folder, &judgement, &out, &path, &print_stderr).map(|()| {
            if !out.is_stdout() {
                print_stdout(format!("{}\n", path.display()));
            }
            Outcome::Pass
        })),
        Err(error) => usage_error(format!(
            "error: only a run of `chaos` that can be judged is packed\n{}",
            with_causes(&error)
        )),
    }
}
