//! Finds recorded runs for commands.
//!
//! An argument is a directory, or else a name in the default directory for runs. `latest` is the newest run, whatever the state of
//! the link.

use std::path::{Path, PathBuf};

use record::format::printable;
use record::latest::{self, LATEST};
use record::{DEFAULT_RUNS_ROOT, HUNT_FILE, RecordError, RunFolder, with_causes};

#[cfg(test)]
mod tests;

/// Opens the run that the argument names.
pub(super) fn open(given: &Path) -> Result<RunFolder, RecordError> {
    crate::archive::open_run(&run_path(given))
}

/// Path of the run or suite that an argument names: a path, or else a name in the default directory for runs.
///
/// `latest` and `target/runs/latest` stand for the run that started last, also at the start of a longer path.
pub fn run_path(given: &Path) -> PathBuf {
    run_path_in(given, Path::new(""), Path::new(DEFAULT_RUNS_ROOT))
}

/// Points the link `latest` to a run that begins, and says on standard error if that fails. `top` is the directory of the run, or of its
/// suite; the link is beside it.
pub fn mark_latest(run: &Path, top: &Path) {
    for line in mark_and_describe(run, top) {
        edges::streams::say(printable(&line));
    }
}

/// Like [`mark_latest`], but only for a run in the default directory for runs.
pub fn mark_latest_in_default_root(run: &Path) {
    if run.parent().is_some_and(latest::is_default_root) {
        mark_latest(run, run);
    }
}

fn mark_and_describe(run: &Path, top: &Path) -> Vec<String> {
    let mut lines = Vec::new();
    let Some(root) = top.parent() else {
        return lines;
    };
    let link = root.join(LATEST);
    let link = link.display();
    let moved = |to: &Path| {
        lines.push(format!("note: {link} was not a link, and is now {}", to.display()));
    };
    if let Err(error) = latest::mark(run, root, moved) {
        let (error, run) = (with_causes(&error), run.display());
        lines.push(format!("warning: {error}; {link} does not lead to this run, so open its files in {run}"));
    }
    lines
}

/// Like [`run_path`], with the runs in `root`. `here` is the working directory.
fn run_path_in(given: &Path, here: &Path, root: &Path) -> PathBuf {
    let (path, named) = (here.join(given), root.join(given));
    if let Ok(rest) = given.strip_prefix(LATEST) {
        // A run with `--out NAME` leaves a link here, which must not hide later runs.
        let local = here.join(LATEST);
        let is_ours = latest::is_default_root(here)
            || (local.is_symlink() && (RunFolder::open(&local).is_ok() || local.join(HUNT_FILE).is_file()))
            || latest::is_copy(here);
        let newest = match (is_ours, local.exists()) {
            (true, _) => latest::newest(&[here, root]),
            (false, false) => latest::newest(&[root]),
            (false, true) => None,
        };
        if let Some(run) = newest.filter(|run| !run.starts_with(root.join(LATEST))) {
            return below(run, rest);
        }
    } else if let Some(resolved) = through_latest(&path) {
        return resolved;
    }
    // An existing path has priority, because that is what a shell completes.
    if path.exists() || !named.is_dir() { path } else { named }
}

/// A path with the newest run in the place of its `latest`. Outside of the default directory for runs, that name may be the user's own,
/// so it is replaced only if it leads nowhere or is the copy of a run.
fn through_latest(path: &Path) -> Option<PathBuf> {
    let link = path.ancestors().find(|part| part.ends_with(LATEST))?;
    let root = link.parent()?;
    if !(latest::is_default_root(root) || !link.exists() || latest::is_copy(root)) {
        return None;
    }
    // With `--out`, a run or suite may really have this name.
    let run = latest::newest(&[root]).filter(|run| !run.starts_with(link))?;
    Some(below(run, path.strip_prefix(link).ok()?))
}

fn below(run: PathBuf, rest: &Path) -> PathBuf {
    // Joining an empty path would leave a trailing slash.
    if rest.as_os_str().is_empty() { run } else { run.join(rest) }
}
