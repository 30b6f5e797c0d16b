//! `latest`: the run or hunt that started last.
//!
//! The symbolic link of that name is for browsers and shells, and cannot be relied on: archives drop it or turn it into a copy, and some
//! file systems have no links. So [`newest`] goes by the start times of the runs, and uses the link only among runs of the same second.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use edges::input::read_document;
use serde::Deserialize;

use super::error::io_error;
use super::folder::RUN_FILES;
use super::{
    DEFAULT_RUNS_ROOT, HUNT_FILE, MANIFEST_FILE, RecordError, RunFolder, SUITE_FILE, Suite, drawn_seed,
};

/// Name of the link.
pub const LATEST: &str = "latest";

/// The new name of a directory or file that was in the place of the link.
const MOVED: &str = "latest-moved";

/// A suite has its runs in directories by scenario and by number.
const SUITE_DEPTH: usize = 2;

impl RunFolder {
    /// Points the symbolic link `latest`, next to this directory, to it.
    pub fn mark_latest(&self) -> Result<(), RecordError> {
        match self.path().parent() {
            Some(root) => self.mark_latest_in(root),
            None => Ok(()),
        }
    }

    /// Points the symbolic link `latest` in `root`, a parent of this directory, to it.
    ///
    /// A directory or file of that name is never deleted. In the default directory for runs, or if it is the copy of a run, it is
    /// renamed to `latest-moved`; otherwise it is an error.
    #[cfg(unix)]
    pub fn mark_latest_in(&self, root: &Path) -> Result<(), RecordError> {
        mark(self.path(), root, |_| {})
    }
}

/// Points the link in `root` to `run`. `moved` gets the new path of what was in its place.
pub fn mark(run: &Path, root: &Path, moved: impl FnOnce(&Path)) -> Result<(), RecordError> {
    let name = run.strip_prefix(root).unwrap_or(Path::new(""));
    // The user may have given that name to the run itself.
    if name.as_os_str().is_empty() || name.starts_with(LATEST) {
        return Ok(());
    }
    let link = root.join(LATEST);
    if fs::symlink_metadata(&link).is_ok_and(|there| !there.is_symlink()) {
        moved(&move_aside(root)?);
    }
    let new_link = root.join(format!(".latest-{}-{}", std::process::id(), drawn_seed()));
    std::os::unix::fs::symlink(name, &new_link).map_err(io_error("create the link", &link))?;
    fs::rename(&new_link, &link).map_err(|error| {
        // Do not leave the temporary link behind.
        let _ = fs::remove_file(&new_link);
        io_error("create the link", &link)(error)
    })
}

fn move_aside(root: &Path) -> Result<PathBuf, RecordError> {
    let link = root.join(LATEST);
    if !is_default_root(root) && !is_copy(root) {
        let source = io::Error::new(io::ErrorKind::AlreadyExists, "it is not a link; rename or remove it");
        return Err(io_error("replace", &link)(source));
    }
    let mut aside = root.join(MOVED);
    let mut number = 1;
    while fs::symlink_metadata(&aside).is_ok() {
        number += 1;
        aside = root.join(format!("{MOVED}-{number}"));
    }
    fs::rename(&link, &aside).map_err(io_error("move away", &link))?;
    Ok(aside)
}

/// Whether this is `target/runs`, of any working directory.
pub fn is_default_root(root: &Path) -> bool {
    let real = |path: &Path| Path::new(".").join(path).canonicalize().ok();
    root.ends_with(DEFAULT_RUNS_ROOT)
        || real(root).is_some_and(|root| {
            root.ends_with(DEFAULT_RUNS_ROOT) || Some(root) == real(Path::new(DEFAULT_RUNS_ROOT))
        })
}

/// Whether `latest` in `root` has the manifest of a run beside it, as after an archive has followed the link.
pub fn is_copy(root: &Path) -> bool {
    let link = root.join(LATEST);
    !link.is_symlink()
        && manifest_of(&link).is_file()
        && runs(root).iter().any(|run| run.is_marked && run.is_original)
}

/// The run that started last in any of these directories, finished or not.
pub fn newest(roots: &[&Path]) -> Option<PathBuf> {
    let all = roots.iter().flat_map(|root| runs(root));
    all.max().map(|run| run.path)
}

/// A run. The fields are in the order in which they decide which run is newer.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// A wrong clock must not make a run the newest for ever: a start in the future counts only if the run is marked.
    is_credible: bool,
    /// The start time, to the second.
    started: SystemTime,
    /// False for a directory that is or was in the place of the link `latest`.
    is_original: bool,
    /// Whether `latest` points to the run, or is a copy of it.
    is_marked: bool,
    modified: SystemTime,
    path: PathBuf,
}

fn runs(root: &Path) -> Vec<Candidate> {
    let link = root.join(LATEST);
    let mut search =
        Search { marked: read_document(&manifest_of(&link)).ok(), now: SystemTime::now(), found: Vec::new() };
    // Outside of the default directory, a link that works may be the user's own choice.
    let is_searched = is_default_root(root) || !(link.is_symlink() && link.exists());
    if is_searched {
        folders(root).for_each(|folder| search.add_run_or_suite(&folder));
    }
    let leads_out = |target: &PathBuf| target.is_absolute() || target.starts_with("..");
    if let Some(target) = fs::read_link(&link).ok().filter(|target| !is_searched || leads_out(target)) {
        search.add(&root.join(target), 0, None);
    }
    search.found
}

struct Search {
    /// The manifest that `latest` leads to.
    marked: Option<Vec<u8>>,
    now: SystemTime,
    found: Vec<Candidate>,
}

impl Search {
    fn add_run_or_suite(&mut self, folder: &Path) {
        let name = folder.file_name().and_then(OsStr::to_str).unwrap_or_default();
        let dated = DatedName::parse(name);
        if let Some(dated) = &dated {
            let is_plain = !is_run(folder) && !folder.join(SUITE_FILE).is_file();
            let has_trials = is_plain && (dated.name == "compare" || dated.name.ends_with("-shrunk"));
            let has_successor =
                folder.with_file_name(format!("{}-{}", dated.stem, dated.number.saturating_add(1))).is_dir();
            if has_trials || has_successor {
                return;
            }
        }
        let (first, named_at) = (self.found.len(), dated.map(|dated| dated.time));
        self.add(folder, SUITE_DEPTH, named_at);
        let mut inside = self.found.split_off(first);
        if let (true, Some(started)) = (inside.is_empty(), named_at) {
            // The run ended before it wrote its manifest. An error about it is better than the results of the run before.
            inside.push(self.candidate(folder, started, None));
        }
        // A suite knows the order of its runs. A run that it does not list has not ended.
        if let Ok(Some(suite)) = Suite::read(folder) {
            let place = |run: &Candidate| {
                let listed = suite.runs.iter().position(|listed| folder.join(&listed.folder) == run.path);
                listed.unwrap_or(usize::MAX)
            };
            let last = inside.iter().map(place).max();
            inside.retain(|run| Some(place(run)) == last || run.is_marked);
        }
        for run in &mut inside {
            run.is_original = name != LATEST && !name.starts_with(MOVED);
        }
        self.found.append(&mut inside);
    }

    /// Adds a run, or the runs up to `depth` directories below.
    fn add(&mut self, folder: &Path, depth: usize, named_at: Option<SystemTime>) {
        #[derive(Deserialize)]
        struct Start {
            started_at: String,
            /// A hunt starts again when it is resumed.
            continued_at: Option<String>,
        }

        if is_run(folder) {
            let manifest = read_document(&manifest_of(folder)).ok();
            let start = manifest.as_ref().and_then(|text| serde_json::from_slice::<Start>(text).ok());
            let start = start.map(|start| start.continued_at.unwrap_or(start.started_at));
            let started = start.and_then(|start| humantime::parse_rfc3339(&start).ok());
            let started = started.or(named_at).unwrap_or_else(|| modified(folder));
            self.found.push(self.candidate(folder, started, manifest));
        } else if depth > 0 {
            for inner in folders(folder) {
                self.add(&inner, depth - 1, None);
            }
        }
    }

    fn candidate(&self, folder: &Path, started: SystemTime, manifest: Option<Vec<u8>>) -> Candidate {
        let is_marked = manifest.is_some() && manifest == self.marked;
        Candidate {
            is_credible: is_marked || started <= self.now,
            started,
            is_original: true,
            is_marked,
            modified: match manifest {
                Some(_) => modified(&manifest_of(folder)),
                None => modified(folder),
            },
            path: folder.to_owned(),
        }
    }
}

/// The parts of a name from [`super::default_run_path`], such as `leader-kill-20260102T030405-2`.
struct DatedName<'a> {
    name: &'a str,
    /// The name with the time.
    stem: &'a str,
    time: SystemTime,
    /// Counts the runs with the same stem, from one.
    number: u32,
}

impl DatedName<'_> {
    fn parse(whole: &str) -> Option<DatedName<'_>> {
        let (before, last) = whole.rsplit_once('-')?;
        let (stem, number) = last.parse().map_or((whole, 1), |number| (before, number));
        let (name, time) = stem.rsplit_once('-')?;
        if time.len() != "YYYYMMDDThhmmss".len() || !time.is_ascii() {
            return None;
        }
        let (year, month, day_and_hour) = (&time[..4], &time[4..6], &time[6..11]);
        let time = format!("{year}-{month}-{day_and_hour}:{}:{}Z", &time[11..13], &time[13..]);
        Some(DatedName { name, stem, time: humantime::parse_rfc3339(&time).ok()?, number })
    }
}

/// The directories in a directory, without links.
fn folders(folder: &Path) -> impl Iterator<Item = PathBuf> {
    // An empty path is the working directory.
    let entries = fs::read_dir(Path::new(".").join(folder)).into_iter().flatten().flatten();
    let folders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    folders.map(|entry| folder.join(entry.file_name()))
}

/// A hunt counts as one run, whatever runs it contains.
fn is_run(folder: &Path) -> bool {
    let mut names = RUN_FILES.iter().chain([&HUNT_FILE]);
    names.any(|name| folder.join(name).is_file())
}

/// The file that says when a run or hunt started.
fn manifest_of(folder: &Path) -> PathBuf {
    let hunt = folder.join(HUNT_FILE);
    if hunt.is_file() { hunt } else { folder.join(MANIFEST_FILE) }
}

fn modified(path: &Path) -> SystemTime {
    let time = fs::metadata(path).and_then(|file| file.modified());
    time.unwrap_or(SystemTime::UNIX_EPOCH)
}
