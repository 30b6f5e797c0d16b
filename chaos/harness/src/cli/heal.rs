//! `chaos heal`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use edges::say;
use record::format::count;
use reports::record::DEFAULT_RUNS_ROOT;

use super::{EXIT_FAILED, print_stdout, usage_error};
use crate::runner::{Healed, heal, unhealed};

pub(super) fn main(mut runs: Vec<PathBuf>) -> ExitCode {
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
    let runtime = match super::runtime() {
        Ok(runtime) => runtime,
        Err(error) => {
            say!("error: cannot start the runtime: {error}");
            return ExitCode::from(EXIT_FAILED);
        }
    };
    let mut code = ExitCode::SUCCESS;
    for run in runs {
        match runtime.block_on(heal(&run)) {
            Ok(healed) => print_line(&format!("{}: {}", run.display(), format_healed(&healed))),
            Err(error) => {
                say!("error: {error}");
                code = ExitCode::from(EXIT_FAILED);
            }
        }
    }
    code
}

/// A hunt stands for those of its runs that have left something behind, if any has.
fn runs_in(folder: PathBuf) -> Vec<PathBuf> {
    let is_hunt = folder.join(record::HUNT_FILE).is_file();
    let runs = is_hunt.then(|| super::hunt::unhealed_runs(&folder));
    runs.filter(|runs| !runs.is_empty())
        .unwrap_or_else(|| vec![folder])
}

fn print_line(line: &str) {
    print_stdout(format!("{line}\n"));
}

fn format_healed(healed: &Healed) -> String {
    let mut parts = Vec::new();
    if !healed.processes.is_empty() {
        let pids: Vec<String> = healed.processes.iter().map(i32::to_string).collect();
        parts.push(format!(
            "killed {} ({})",
            count(pids.len(), "process"),
            pids.join(", ")
        ));
    }
    if !healed.disks.is_empty() {
        parts.push(format!(
            "unmounted {} ({})",
            count(healed.disks.len(), "disk"),
            healed.disks.join(", ")
        ));
    }
    if !healed.proxies.is_empty() {
        parts.push(format!(
            "deleted {} ({})",
            count(healed.proxies.len(), "proxy"),
            healed.proxies.join(", ")
        ));
    }
    match parts[..] {
        [] => "nothing to remove".to_owned(),
        _ => parts.join(", "),
    }
}
