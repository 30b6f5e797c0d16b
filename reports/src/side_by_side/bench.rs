//! `bench.json`: the plan of `chaos bench`, and how far it has come.

use std::collections::BTreeMap;
use std::path::Path;

use record::{Outcome, OutputFile, RecordError, RunFolder, io_error};
use serde::{Deserialize, Serialize};

use super::column::runs_in;

/// The name of the file in the directory of a benchmark.
pub const BENCH_FILE: &str = "bench.json";

/// A benchmark of several targets.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename = "bench")]
pub struct Bench {
    /// [`record::SCHEMA_VERSION`] of the writer.
    pub schema: u32,
    /// The command that was given, without secrets.
    pub command: Vec<String>,
    /// The seed of the first round.
    pub seed: u64,
    /// How the targets are measured, in sentences.
    pub method: Vec<String>,
    /// By scenario, the name of the row for its only fault.
    pub rows: BTreeMap<String, String>,
    /// The targets, in the order of the command.
    pub columns: Vec<BenchColumn>,
}

/// One target of a benchmark.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct BenchColumn {
    /// The store as it was given.
    pub target: String,
    /// The directory of its runs, within that of the benchmark.
    pub folder: String,
    /// If not, a node takes the place of the leader in [`Bench::rows`], and another one that of a follower.
    pub has_leader: bool,
    /// The arguments of each of its steps, without secrets. A benchmark goes on only with the same ones.
    pub steps: BTreeMap<String, Vec<String>>,
    /// The measurements that are finished, by their directories within `folder`.
    pub finished: BTreeMap<String, Outcome>,
    /// Why a step could not be measured, by its name.
    pub failures: BTreeMap<String, String>,
}

impl BenchColumn {
    /// The runs of all its steps, finished or not.
    pub(super) fn runs(&self, directory: &Path) -> Vec<RunFolder> {
        self.steps.keys().flat_map(|step| runs_in(&directory.join(&self.folder).join(step), 1)).collect()
    }
}

impl Bench {
    /// Reads the file in a directory, if there is one.
    pub fn read(directory: &Path) -> Result<Option<Bench>, RecordError> {
        record::read_document(&directory.join(BENCH_FILE))
    }

    /// If a run has seen an anomaly, the best outcome that its benchmark may have. It counts even if its measurement is not finished.
    pub fn outcome_of_anomaly(run: &RunFolder) -> Option<Outcome> {
        let outcome =
            run.read_verdict().ok().flatten().map_or(Outcome::Pass, |verdict| verdict.best_summary());
        let has_lost = run.read_costs().unwrap_or_default().iter().any(|cost| cost.lost_writes > Some(0));
        (has_lost || outcome != Outcome::Pass).then_some(outcome)
    }

    /// The outcome of the gravest run of the benchmark in a directory.
    pub fn outcome(&self, directory: &Path) -> Outcome {
        let finished = self.columns.iter().flat_map(|column| column.finished.values().copied());
        let runs = self.columns.iter().flat_map(|column| column.runs(directory));
        finished.chain(runs.filter_map(|run| Bench::outcome_of_anomaly(&run))).max().unwrap_or(Outcome::Pass)
    }

    /// Replaces the file in a directory.
    pub fn write(&self, directory: &Path) -> Result<(), RecordError> {
        let path = directory.join(BENCH_FILE);
        let text = format!("{:#}\n", serde_json::json!(self));
        OutputFile::write(&path, text.as_bytes()).map_err(io_error("write", &path))
    }
}
