//! The directory of a hunt: which one it is, that only one process uses it, and what a stop has left in it.

use std::collections::BTreeSet;
use std::error::Error;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use record::latest::LATEST;
use record::{DEFAULT_RUNS_ROOT, HUNT_FILE, HUNT_PAGE, Hunt, OutputFile, io_error};

use crate::OnNote;
use crate::directory::{LOCK_FILE, folder_error, heal_all_in, lock, new_folder_error, remove};
use crate::ledger::RUNS;
use crate::shrink::other_violations;

pub(super) const SHRUNK: &str = "shrunk";

/// A directory that no other process hunts in.
pub struct Directory {
    path: PathBuf,
    _lock: File,
}

/// The directory that `--out` and `--resume` name, if they name one. Returns an error message if the hunt cannot use it.
pub fn named_directory(out: Option<&Path>, resume: bool) -> Result<Option<PathBuf>, String> {
    let has_hunt = |folder: &Path| folder.join(HUNT_FILE).exists();
    let folder =
        match out {
            // The link leads elsewhere as soon as another run begins.
            Some(out) if resume && out.ends_with(LATEST) => reports::cli::run_path(out),
            Some(out) => out.to_owned(),
            None if resume => Some(reports::cli::run_path(Path::new(LATEST)))
                .filter(|latest| has_hunt(latest))
                .ok_or("error: the latest run here is no hunt; name the directory of the hunt with --out")?,
            None => return Ok(None),
        };
    let error = match (has_hunt(&folder), resume) {
        (true, false) => Some(format!(
            "error: {} is not empty: it has a hunt; add --resume to go on with that, or name a new directory",
            folder.display()
        )),
        (true, true) => folder_error(&folder),
        (false, true) if has_no_results(&folder) => folder_error(&folder),
        (false, _) => new_folder_error(&folder),
    };
    error.map_or(Ok(Some(folder)), Err)
}

/// Whether there is at most what a hunt leaves that is killed before its first record.
fn has_no_results(folder: &Path) -> bool {
    let mut entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.all(|entry| entry.file_name() == LOCK_FILE || is_unfinished(&entry.path()))
}

/// Whether a file was to replace the record or the page.
fn is_unfinished(file: &Path) -> bool {
    OutputFile::replaced_by(file).is_some_and(|file| file.ends_with(HUNT_FILE) || file.ends_with(HUNT_PAGE))
}

impl Directory {
    /// Creates a directory unless it exists, and locks it; nothing if another process has it. The default is named after `store`.
    pub fn lock(path: Option<PathBuf>, store: &str) -> Result<Option<Directory>, Box<dyn Error>> {
        let path = match path {
            Some(path) => path,
            None => record::default_run_path(
                Path::new(DEFAULT_RUNS_ROOT),
                &format!("hunt-{store}"),
                record::unix_time_ms(),
            )?,
        };
        Ok(lock(&path)?.map(|lock| Directory { path, _lock: lock }))
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Writes the record and the page.
    pub fn write(&self, hunt: &Hunt) -> Result<(), Box<dyn Error>> {
        hunt.write(&self.path)?;
        let page = self.path.join(HUNT_PAGE);
        Ok(OutputFile::write(
            &page,
            reports::hunt_document(hunt, &self.path, reports::document::Place::File(&page))
                .page_at(&page)
                .as_bytes(),
        )
        .map_err(io_error("write", &page))?)
    }

    /// Ends what a killed hunt has left running, and removes the runs that its record does not know, since their numbers are used again.
    pub(super) async fn clean(&self, hunt: &Hunt, on_note: OnNote<'_>) -> Result<(), Box<dyn Error>> {
        heal_all_in(&self.path, on_note).await?;
        let entries =
            |folder: &Path| fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let known = hunt.paths().map(|path| Path::new(path).iter().take(2).collect::<PathBuf>());
        let known: BTreeSet<PathBuf> = known.map(|path| self.path.join(path)).collect();
        for folder in entries(&self.path.join(RUNS)).chain(entries(&self.path.join(SHRUNK))) {
            // What does not begin with the number of a run is the user's.
            let name = folder.file_name().and_then(|name| name.to_str()?.split(['-', '.']).next());
            // A search that is repeated takes over the violations that it has met.
            let is_needed = known.contains(&folder) || !other_violations(&folder).is_empty();
            if name.is_some_and(|name| name.parse::<u64>().is_ok()) && !is_needed {
                remove(&folder)?;
            }
        }
        for file in entries(&self.path).filter(|file| is_unfinished(file)) {
            fs::remove_file(&file).map_err(io_error("remove", &file))?;
        }
        Ok(())
    }
}
