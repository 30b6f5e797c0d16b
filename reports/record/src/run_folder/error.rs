//! Errors of run folders, by what the user can do about them.

use std::io;
use std::path::{Path, PathBuf};

use super::SCHEMA_VERSION;

/// A run folder that could not be created, written or read.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    /// The directory is not empty; runs never overwrite each other.
    #[error("{} is not empty; choose another folder, or move the old run", path.display())]
    NotEmpty {
        /// The directory.
        path: PathBuf,
    },
    /// The directory contains none of the files of a run.
    #[error(
        "{} is not a run: it has no manifest.json, history.jsonl, load.json, timeline.json or verdict.json; use the \
         folder that `loadgen run` or `chaos run` printed",
        path.display()
    )]
    NotARun {
        /// The given path.
        path: PathBuf,
    },
    /// The directory is that of a hunt, where a single run is needed.
    #[error(
        "{} is a hunt, and this needs a single run; name one of those in {}, which `reports show` lists with the finds",
        path.display(),
        path.join("runs").display()
    )]
    IsAHunt {
        /// The given path.
        path: PathBuf,
    },
    /// An archive is damaged or too large, or has something else than a run.
    #[error("{} cannot be read as a packed run: {why}; make it again with `chaos pack`", path.display())]
    Archive {
        /// The archive.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// Written by a newer tool.
    #[error(
        "{} has schema version {found}, but this tool supports only up to {SCHEMA_VERSION}; update `{tool}`{}",
        path.display(),
        written_by(writer_version)
    )]
    FutureSchema {
        /// The file.
        path: PathBuf,
        /// The file's schema version.
        found: u64,
        /// The tool to update.
        tool: String,
        /// Version of the tool that wrote the file, if recorded.
        writer_version: Option<String>,
    },
    /// The file does not have the expected format.
    #[error("{} is damaged or has another format", path.display())]
    Malformed {
        /// The file.
        path: PathBuf,
        /// Position and reason.
        #[source]
        source: serde_json::Error,
    },
    /// A line is invalid, other than an incomplete last one.
    #[error("{} line {line} is invalid", path.display())]
    Line {
        /// The file.
        path: PathBuf,
        /// Line number, counted from one.
        line: u64,
        /// Position in the line, and reason.
        #[source]
        source: serde_json::Error,
    },
    /// An I/O error.
    #[error("cannot {what} {}", path.display())]
    Io {
        /// The failed action, as a verb.
        what: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
}

impl RecordError {
    /// Whether the path is not a readable run, as opposed to a failing disk.
    pub fn is_not_a_run(&self) -> bool {
        !matches!(self, RecordError::Io { .. })
    }
}

/// Adds the action and path to an I/O error: `.map_err(io_error("create", path))`.
pub fn io_error(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> RecordError {
    let path = path.to_owned();
    move |source| RecordError::Io { what, path, source }
}

fn written_by(version: &Option<String>) -> String {
    version.as_ref().map(|v| format!(" (written by version {v})")).unwrap_or_default()
}
