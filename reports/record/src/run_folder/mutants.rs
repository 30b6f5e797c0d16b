//! `mutants.json`: which planted bugs a suite of scenarios caught.

use std::collections::BTreeMap;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::RecordError;
use super::folder::{read_document, write_document};
use crate::Nanos;

/// File name in a suite's directory.
pub const MUTANTS_FILE: &str = "mutants.json";

/// The mutation score of a suite: every planted bug, with the runs that could have caught it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename = "mutants")]
pub struct MutantScore {
    /// [`super::SCHEMA_VERSION`] of the writer.
    pub schema: u32,
    /// Wall-clock start, RFC 3339 in UTC.
    pub started_at: String,
    /// Commit of the suite, if known.
    pub commit: Option<String>,
    /// The command that was given.
    pub command: Vec<String>,
    /// Initial number of runs per scenario. Scenarios that missed a bug they should catch got more.
    pub seeds: u64,
    /// The planted bugs.
    pub mutants: Vec<MutantRuns>,
    /// Control runs, without a bug.
    pub controls: u64,
    /// Control runs that reported a bug: false positives.
    pub alarms: u64,
}

/// One planted bug.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct MutantRuns {
    /// Id, for example `M07`.
    pub id: String,
    /// Short description of the bug.
    pub bug: String,
    /// The bug's runs, by scenario.
    pub scenarios: Vec<MutantTrials>,
}

/// How a scenario relates to a bug.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Aim {
    /// The scenario targets no particular bug, and should find each.
    #[default]
    Generic,
    /// The scenario targets this bug, and should find it.
    Aimed,
    /// The scenario targets something else, and may find this bug.
    Elsewhere,
    /// A generic scenario without access to the state of nodes: it only sees what clients of a real store see.
    Outside,
}

/// The runs of one scenario on a store with one bug.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct MutantTrials {
    /// Name of the scenario.
    pub scenario: String,
    /// How the scenario relates to the bug.
    pub aim: Aim,
    /// Number of runs.
    pub runs: u64,
    /// Runs in which any check found the bug.
    pub caught: u64,
    /// Number of runs in which each check found the bug.
    pub checks: BTreeMap<String, u64>,
    /// The first seed that found the bug.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// Operations until the bug was found: median of the runs that found it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operations: Option<u64>,
    /// Time until the bug was found: median of the same runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Nanos>,
}

impl MutantScore {
    /// Writes `mutants.json` into a directory.
    pub fn write(&self, folder: &Path) -> Result<(), RecordError> {
        write_document(&folder.join(MUTANTS_FILE), self)
    }

    /// Reads `mutants.json` from a directory, if it exists.
    pub fn read(folder: &Path) -> Result<Option<MutantScore>, RecordError> {
        read_document(&folder.join(MUTANTS_FILE))
    }

    /// Number of bugs that scenarios with this aim caught at least once, and number of bugs they were tried on.
    pub fn caught(&self, aim: Aim) -> (u64, u64) {
        let tried = |mutant: &&MutantRuns| mutant.trials(aim).any(|trials| trials.runs > 0);
        let tried: Vec<&MutantRuns> = self.mutants.iter().filter(tried).collect();
        let caught = tried.iter().filter(|mutant| mutant.trials(aim).any(|trials| trials.caught > 0));
        (caught.count() as u64, tried.len() as u64)
    }

    /// Number of bugs that these scenarios caught within their initial runs.
    pub fn caught_at_first(&self, aim: Aim) -> u64 {
        let at_first = |trials: &MutantTrials| trials.caught > 0 && trials.runs <= self.seeds;
        let caught = self.mutants.iter().filter(|mutant| mutant.trials(aim).any(at_first));
        caught.count() as u64
    }
}

impl MutantRuns {
    /// The bug's runs with scenarios of this aim.
    pub fn trials(&self, aim: Aim) -> impl Iterator<Item = &MutantTrials> {
        self.scenarios.iter().filter(move |trials| trials.aim == aim)
    }
}
