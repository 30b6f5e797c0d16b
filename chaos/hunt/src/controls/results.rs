//! The runs of a cell, as they are kept between commands. Whether they match is not kept: the table may change.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use edges::output::OutputFile;
use serde::{Deserialize, Serialize};

use super::{Expectation, Signature};

const RESULTS_FILE: &str = "cell.json";
const LOCK_FILE: &str = "lock";
const FORMAT: u32 = 1;

/// The content of the file, with the version of its format. Release d67d1d04 wrote format 1 without the number.
#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    format: Option<u32>,
    #[serde(flatten)]
    content: T,
}

/// All runs of a cell that have ended, the oldest first.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Results {
    pub runs: Vec<CellRun>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct CellRun {
    /// The name of the run folder, in the directory of the cell.
    pub number: usize,
    /// SHA-256 of the program that made the run.
    pub build: String,
    pub inputs: Inputs,
    /// RFC 3339.
    pub started_at: String,
    pub seconds: u64,
    pub verdict: Signature,
    pub reason: String,
    /// Set for a mismatch that other clusters on the machine may have caused. The cell is then run alone.
    #[serde(default)]
    pub is_unconfirmed: bool,
    /// Whether that mismatch is a missed deadline.
    #[serde(default)]
    pub was_late: bool,
}

/// What a run depends on besides the build. Its verdict says nothing about other inputs.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Inputs {
    /// The name of a built-in store, or the SHA-256 of a store file.
    pub store: String,
    pub version: Option<String>,
    pub with: BTreeMap<String, String>,
    pub seed: u64,
}

impl CellRun {
    /// The run folder, in the directory of its cell. That of an expected pass is removed.
    pub fn folder(&self, cell: &Path) -> PathBuf {
        cell.join(self.number.to_string())
    }

    /// The packed record, in the directory of its cell.
    pub(crate) fn record(&self, cell: &Path) -> PathBuf {
        cell.join(format!("{}.tar.gz", self.number))
    }
}

impl Results {
    /// Reads the results in the directory of a cell, which need not exist.
    pub(crate) fn read(cell: &Path) -> io::Result<Results> {
        match edges::input::read_document(&cell.join(RESULTS_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Results::default()),
            read => Results::parse(&read?),
        }
    }

    fn parse(document: &[u8]) -> io::Result<Results> {
        // Another format may have other fields, so the number is read first.
        match serde_json::from_slice::<Versioned<()>>(document)?.format {
            None | Some(FORMAT) => Ok(serde_json::from_slice(document)?),
            Some(other) => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                format!(
                    "{RESULTS_FILE} has format {other}, and this version of `chaos` reads format {FORMAT}"
                ),
            )),
        }
    }

    /// The run that stands for the cell: the last one with these inputs, unless the same build has also given a mismatch. So trying
    /// again cannot turn a mismatch into a match. An unconfirmed run decides nothing, and neither does an earlier one until it is repeated.
    pub(crate) fn deciding(&self, inputs: &Inputs, expected: &Expectation<'_>) -> Option<&CellRun> {
        let mut runs = self.runs.iter().rev().filter(|run| run.inputs == *inputs).peekable();
        let last = *runs.peek().filter(|last| !last.is_unconfirmed)?;
        runs.find(|run| run.build == last.build && !run.is_unconfirmed && !expected.accepts(&run.verdict))
            .or(Some(last))
    }
}

/// The directory of a cell, locked against other processes.
#[derive(Debug)]
pub(super) struct CellFolder {
    path: PathBuf,
    _lock: File,
}

impl CellFolder {
    /// Creates and locks the directory; `None` if another process holds the lock.
    pub(super) fn lock(path: &Path) -> io::Result<Option<CellFolder>> {
        fs::create_dir_all(path)?;
        let lock = File::create(path.join(LOCK_FILE))?;
        match lock.try_lock() {
            Ok(()) => Ok(Some(CellFolder { path: path.to_owned(), _lock: lock })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    /// The number of the next run. An interrupted run has a folder but no result, and a pass has a result but no folder.
    pub(super) fn next_number(&self, results: &Results) -> usize {
        let mut number = results.runs.last().map_or(1, |run| run.number + 1);
        while self.path.join(number.to_string()).exists() {
            number += 1;
        }
        number
    }

    /// Replaces the results of the cell atomically.
    pub(super) fn write(&self, results: &Results) -> io::Result<()> {
        OutputFile::write(
            &self.path.join(RESULTS_FILE),
            &serde_json::to_vec_pretty(&Versioned { format: Some(FORMAT), content: results })?,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::super::Table;
    use super::*;

    #[test]
    fn only_another_build_ends_a_mismatch_and_other_inputs_do_not_count() {
        let table = Table::parse("stores: [{ target: raft }]", Path::new("")).unwrap();
        let expected = table.rows[0].expectation("alone", None);
        let mut results = Results::default();
        for (build, seed, verdict, deciding) in [
            ("a", 7, "pass", None),
            ("a", 0, "pass", Some(2)),
            ("a", 0, "liveness", Some(3)),
            ("a", 0, "pass", Some(3)),
            ("b", 0, "pass", Some(5)),
            ("b", 7, "liveness", Some(5)),
            // Beside other clusters.
            ("b", 0, "error", None),
            ("b", 0, "pass", Some(8)),
        ] {
            results.runs.push(CellRun {
                number: results.runs.len() + 1,
                build: build.to_owned(),
                inputs: Inputs { seed, ..Inputs::default() },
                started_at: String::new(),
                seconds: 0,
                verdict: Signature::written(verdict),
                reason: String::new(),
                is_unconfirmed: verdict == "error",
                was_late: false,
            });
            let run = results.deciding(&Inputs::default(), &expected);
            assert_eq!(run.map(|run| run.number), deciding);
        }
    }

    #[test]
    fn a_cell_has_one_holder() {
        let folder = tempfile::tempdir().unwrap();
        let _held = CellFolder::lock(folder.path()).unwrap().unwrap();
        assert!(CellFolder::lock(folder.path()).unwrap().is_none());
    }
}
