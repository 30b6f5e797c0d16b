//! `suite.json`: index and common results of the runs of a suite.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize, Serializer};

use super::RecordError;
use super::folder::{read_document, write_document};
use crate::{Nanos, Outcome};

/// Name of the index in a suite's directory.
pub const SUITE_FILE: &str = "suite.json";

/// A set of runs in a common directory.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename = "suite")]
pub struct Suite {
    /// [`super::SCHEMA_VERSION`] of the writer.
    pub schema: u32,
    /// Name of the scenario, if there is only one, or of the directory with the scenarios.
    pub name: String,
    /// Wall-clock start, RFC 3339 in UTC.
    pub started_at: String,
    /// The command that was given.
    pub command: Vec<String>,
    /// Planned runs. If fewer are listed, the suite ended early or is still running.
    pub planned: u64,
    /// Finished runs, in order.
    #[serde(serialize_with = "with_allowed_anomalies")]
    pub runs: Vec<SuiteRun>,
    /// Results by scenario, in order.
    pub scenarios: Vec<ScenarioRuns>,
}

/// One run of a suite.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SuiteRun {
    /// The run's directory, relative to the suite's.
    #[serde(serialize_with = "super::folder::as_text")]
    pub folder: PathBuf,
    /// Name of the run's scenario in [`Suite::scenarios`].
    pub scenario: String,
    /// Number within the runs of that scenario, from one.
    pub number: u64,
    /// Random seed.
    pub seed: u64,
    /// The command that repeats the run.
    pub command: Vec<String>,
    /// Duration up to the verdict.
    pub took: Nanos,
    pub outcome: Outcome,
    /// The reason for the outcome, in a sentence.
    pub reason: String,
    /// Checks that did not pass.
    pub findings: Vec<Finding>,
    /// `None` if the run has left no record, or is of a release before 1.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured: Option<super::Header>,
}

impl SuiteRun {
    /// Whether the outcome is [`Outcome::Pass`] only because the manual of the store allows what was found.
    pub fn is_allowed_anomaly(&self) -> bool {
        self.outcome == Outcome::Pass && !self.findings.is_empty()
    }
}

/// Writes each run with the key `allowed_anomaly`.
fn with_allowed_anomalies<S: Serializer>(runs: &[SuiteRun], serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Written<'a> {
        #[serde(flatten)]
        run: &'a SuiteRun,
        allowed_anomaly: bool,
    }
    serializer.collect_seq(runs.iter().map(|run| Written { run, allowed_anomaly: run.is_allowed_anomaly() }))
}

/// A check that did not pass.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Name of the check.
    pub check: String,
    /// What the check found.
    pub detail: String,
}

/// Results of all runs of one scenario.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ScenarioRuns {
    /// Name of the scenario; duplicates within a suite get a number.
    pub scenario: String,
    /// Number of runs by outcome.
    pub outcomes: BTreeMap<Outcome, u64>,
    /// Median over the runs. The value of a run is the median over its faults, or the sum for the shortfall.
    pub recovery: Recoveries,
    /// Results by fault; empty if the runs had different faults.
    pub faults: Vec<FaultRuns>,
}

impl ScenarioRuns {
    /// Number of runs.
    pub fn runs(&self) -> u64 {
        self.outcomes.values().sum()
    }

    /// Number of runs with the outcome [`Outcome::Pass`], which includes allowed anomalies.
    pub fn passed(&self) -> u64 {
        self.outcomes.get(&Outcome::Pass).copied().unwrap_or(0)
    }
}

/// One fault, over all runs of a scenario.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultRuns {
    /// Description from the plan.
    pub fault: String,
    /// Recovery from the fault.
    pub recovery: Recoveries,
}

/// Recovery times over several runs. Absent if there was nothing to measure.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recoveries {
    /// Time to a new leader, in nanoseconds.
    pub new_leader: Option<Median>,
    /// Time to the first acknowledged write, in nanoseconds.
    pub first_write: Option<Median>,
    /// Time until throughput was back at 90 % of its previous level, in nanoseconds.
    pub throughput_back: Option<Median>,
    /// The shortfall in operations until then, compared with the previous throughput.
    pub lost_operations: Option<Median>,
}

/// A median over runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Median {
    /// Number of runs.
    pub runs: u64,
    /// The median; absent if more than half of the runs never recovered.
    pub value: Option<u64>,
    /// The median's 95 % interval, with at least six runs; absent bounds are infinite.
    pub interval: Option<(Option<u64>, Option<u64>)>,
}

impl Suite {
    /// Writes `suite.json` into the suite's directory.
    pub fn write(&self, folder: &Path) -> Result<(), RecordError> {
        write_document(&folder.join(SUITE_FILE), self)
    }

    /// Reads `suite.json` from the suite's directory, if there is one.
    pub fn read(folder: &Path) -> Result<Option<Suite>, RecordError> {
        read_document(&folder.join(SUITE_FILE))
    }

    /// The most severe outcome of all runs.
    pub fn worst(&self) -> Outcome {
        let outcomes = self.runs.iter().map(|run| run.outcome);
        outcomes.max().unwrap_or(Outcome::Pass)
    }

    /// Number of runs with this outcome.
    pub fn count(&self, outcome: Outcome) -> u64 {
        let runs = self.runs.iter().filter(|run| run.outcome == outcome);
        runs.count() as u64
    }
}
