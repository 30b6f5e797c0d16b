//! `chaos heal`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use edges::say;
use record::DEFAULT_RUNS_ROOT;
use record::format::count;
use runner::{Healed, heal, heal_and_forget, unhealed};

use super::{EXIT_FAILED, print_stdout, usage_error};

pub(super) fn main(mut runs: Vec<PathBuf>, forget: bool) -> ExitCode {
    runs = runs.iter().map(|run| reports::cli::run_path(run)).collect();
    if let Some(absent) = runs.iter().find(|run| !run.is_dir()) {
        return usage_error(format!(
            "error: {} is not a directory; name the directory of a run",
            absent.display()
        ));
    }
    runs = runs.into_iter().flat_map(runs_in).collect();
    if runs.is_empty() {
        runs = unhealed(Path::new(DEFAULT_RUNS_ROOT));
        if runs.is_empty() {
            print_line(&format!("no run in {DEFAULT_RUNS_ROOT} has left anything behind"));
        }
    }
    let runtime = match hunt::scheduler::runtime() {
        Ok(runtime) => runtime,
        Err(error) => {
            say!("error: cannot start the runtime: {error}");
            return ExitCode::from(EXIT_FAILED);
        }
    };
    let mut code = ExitCode::SUCCESS;
    for run in runs {
        let healed =
            if forget { runtime.block_on(heal_and_forget(&run)) } else { runtime.block_on(heal(&run)) };
        match healed {
            Ok(healed) => {
                for line in lines_of(&run, &healed) {
                    print_line(&format!("{}: {line}", run.display()));
                }
                if !healed.left.is_empty() {
                    code = ExitCode::from(EXIT_FAILED);
                }
            }
            Err(error) => {
                say!("error: {error}");
                code = ExitCode::from(EXIT_FAILED);
            }
        }
    }
    code
}

/// A hunt, a suite or a benchmark stands for those of its runs that have left something behind, if any has.
fn runs_in(folder: PathBuf) -> Vec<PathBuf> {
    let runs = (!folder.join(record::MANIFEST_FILE).exists()).then(|| unhealed(&folder));
    runs.filter(|runs| !runs.is_empty()).unwrap_or_else(|| vec![folder])
}

fn print_line(line: &str) {
    print_stdout(format!("{line}\n"));
}

fn lines_of(run: &Path, healed: &Healed) -> Vec<String> {
    let mut parts = Vec::new();
    if !healed.processes.is_empty() {
        let pids: Vec<String> = healed.processes.iter().map(i32::to_string).collect();
        parts.push(format!("killed {} ({})", count(pids.len(), "process"), pids.join(", ")));
    }
    if !healed.proxies.is_empty() {
        parts.push(format!(
            "deleted {} ({})",
            count(healed.proxies.len(), "proxy"),
            healed.proxies.join(", ")
        ));
    }
    let mut lines = Vec::from_iter((!parts.is_empty()).then(|| parts.join(", ")));
    lines.extend_from_slice(&healed.left);
    if lines.is_empty() {
        lines.push("nothing to remove".to_owned());
    } else if !healed.left.is_empty() {
        let words =
            [&hunt::program::name(), "heal", "--forget", &run.display().to_string()].map(str::to_owned);
        lines.push(format!("when that is done: {}", record::format::command(&words)));
    }
    lines
}
