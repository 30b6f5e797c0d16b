//! `merge`: makes one hunt of the directories of its shards.
//!
//! The result is a directory like that of any hunt. It has its own copies of the runs and scenarios of the finds, so it can be kept
//! without the shards, which are never changed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;
use edges::output::check_directory;
use edges::say;
use edges::streams::print_coloured;
use record::latest::LATEST;
use record::{
    DEFAULT_RUNS_ROOT, HUNT_FILE, HUNT_PAGE, Hunt, Outcome, Reproduction, RunFolder, default_run_path,
    io_error, rfc3339, unix_time_ms, with_causes,
};

use super::results::ResultArgs;
use super::{CommandError, note, recorded};
use crate::document::{Depth, Place};
use crate::hunt::merge::{Merged, Source, merge};
use crate::{ColorMode, hunt_document};

/// How far below a given directory the shards may be, as in `artifacts/shard-1/target/runs/hunt-…`.
const DEPTH_MAX: usize = 5;

const AFTER_HELP: &str = "\
Examples:
  # all shards below this directory
  reports merge shards
  # three shards, with a result for CI
  reports merge a b c --out hunt --junit a.xml

Exit codes are those of `chaos hunt`: 0 pass, 1 safety violation, 2 invalid arguments or no shard, 3 liveness violation, 4 \
inconclusive, as with a missing, duplicate, unfinished or mismatched shard, 5 a shard or a file has failed.";

/// Arguments of `merge`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct MergeArgs {
    /// Directories of `chaos hunt --shard`, or directories that contain them.
    #[arg(required = true, value_name = "SHARDS")]
    shards: Vec<PathBuf>,
    /// Directory of the merged hunt [default: target/runs/hunt-STORE-TIME].
    #[arg(short, long, alias = "output", value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    /// Print the record, hunt.json, instead of the summary.
    #[arg(long, help_heading = "Output")]
    json: bool,
    /// When to use colours; `auto`: on a terminal, unless NO_COLOR is set.
    #[arg(long, value_name = "WHEN", default_value = "auto", help_heading = "Output")]
    color: ColorMode,
    #[command(flatten)]
    results: ResultArgs,
}

impl MergeArgs {
    /// Merges the shards, and returns the outcome of the hunt. Trouble with the output does not hide a find.
    pub(super) fn run(mut self) -> Result<Outcome, CommandError> {
        let sources = self.sources();
        let mut merged = merge(&sources).ok_or_else(|| self.no_shard(&sources))?;
        if let Some(out) = &self.out {
            check_directory(out).map_err(io_error("write to", out))?;
        }
        let opened = self.results.open();
        opened.map_err(|error| CommandError::usage(error.trim_start_matches("error: ")))?;
        let folder = RunFolder::create(match &self.out {
            Some(out) => out.clone(),
            None => {
                let name = format!("hunt-{}", merged.hunt.store_name());
                default_run_path(Path::new(DEFAULT_RUNS_ROOT), &name, unix_time_ms())?
            }
        })?;
        merged.hunt.continued_at = Some(rfc3339(unix_time_ms()));
        name_scenarios(&mut merged.hunt, folder.path());
        let (hunt, written) = (&merged.hunt, write(&merged, &folder).map_err(Into::into));
        crate::index::link_back(folder.path());
        let document = hunt_document(hunt, folder.path(), Place::Nowhere);
        let written = std::iter::once(written).chain(self.results.finish(&document));
        recorded::mark_latest(folder.path(), folder.path());
        print_coloured(if self.json {
            serde_json::to_string(hunt).map_err(io::Error::from)? + "\n"
        } else {
            document.text(Depth::Brief, self.color)
        });
        let mut outcome = hunt.outcome;
        for error in written.filter_map(Result::err) {
            say!("error: {}", with_causes(&*error));
            outcome = outcome.max(Outcome::Error);
        }
        Ok(outcome)
    }

    /// The hunts in the given directories, each once. One that has none is no error: its shard is then named as missing.
    fn sources(&self) -> Vec<Source> {
        let (mut sources, mut seen) = (Vec::new(), BTreeSet::new());
        for given in &self.shards {
            let mut folders = Vec::new();
            find_hunts(&recorded::run_path(given), DEPTH_MAX, &mut folders);
            if folders.is_empty() {
                note(&format!("there is no hunt in {}", given.display()));
            }
            for folder in folders.into_iter().filter(|folder| seen.insert(folder.canonicalize().ok())) {
                match Hunt::read(&folder).map_err(|error| with_causes(&error)).transpose() {
                    Some(Ok(hunt)) if hunt.is_merged() => {
                        note(&format!("{} is skipped: it is the result of a merge", folder.display()));
                    }
                    record => sources.extend(record.map(|record| Source { folder, record })),
                }
            }
        }
        sources
    }

    fn no_shard(&self, sources: &[Source]) -> CommandError {
        let why = sources.first().map(|source| match &source.record {
            Ok(_) => format!(": the hunt in {} had no --shard", source.folder.display()),
            Err(why) => format!(": {why}"),
        });
        CommandError::usage(format!(
            "there is no shard to merge{}; name the directories that `chaos hunt --shard I/N` has written",
            why.unwrap_or_default()
        ))
    }
}

/// Symbolic links are not followed, and neither is a `latest` that an archive has turned into a copy.
fn find_hunts(folder: &Path, depth: usize, found: &mut Vec<PathBuf>) {
    if folder.join(HUNT_FILE).exists() {
        return found.push(folder.to_owned());
    }
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let entries = entries
        .filter(|entry| entry.file_name() != LATEST && entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let inner: BTreeSet<PathBuf> = entries.map(|entry| entry.path()).collect();
    for folder in inner.iter().filter(|_| depth > 0) {
        find_hunts(folder, depth - 1, found);
    }
}

/// Makes the commands that repeat the finds work from here.
fn name_scenarios(hunt: &mut Hunt, folder: &Path) {
    for find in &mut hunt.finds {
        if let Reproduction::Shrunk(shrunk) = &mut find.reproduction {
            for word in shrunk.command.iter_mut().filter(|word| **word == shrunk.scenario) {
                *word = folder.join(&shrunk.scenario).display().to_string();
            }
        }
    }
}

fn write(merged: &Merged, folder: &RunFolder) -> Result<(), CommandError> {
    merged.hunt.write(folder.path())?;
    for (name, (shard, path)) in &merged.folders {
        let from = shard.join(path);
        let real = from.canonicalize().ok().zip(shard.canonicalize().ok());
        if real.is_some_and(|(from, shard)| from.starts_with(shard) && from.is_dir()) {
            copy(&from, &folder.file(name)).map_err(io_error("copy", &from))?;
        } else {
            note(&format!("{} is not there, so the page's link to it leads nowhere", from.display()));
        }
    }
    let page = folder.file(HUNT_PAGE);
    let mut document = hunt_document(&merged.hunt, folder.path(), Place::File(&page));
    folder.write_file(HUNT_PAGE, document.page_at(&page).as_bytes())?;
    Ok(())
}

/// Copies the directories and regular files. Anything else might lead out of the shard.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let entries: Vec<fs::DirEntry> = fs::read_dir(from)?.collect::<Result<_, _>>()?;
    fs::create_dir_all(to)?;
    for entry in entries {
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&entry.path(), &target)?;
        } else if kind.is_file() {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
