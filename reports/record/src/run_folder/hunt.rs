//! `hunt.json`: what `chaos hunt` has found, and which situations it has reached.
//!
//! Paths are relative to the directory of the hunt.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Serialize;

use super::RecordError;
use super::folder::write_document;
use crate::{Nanos, Outcome};

/// File name in the directory of a hunt.
pub const HUNT_FILE: &str = "hunt.json";
/// File name of its page.
pub const HUNT_PAGE: &str = "hunt.html";

/// A hunt, also while it goes on.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(tag = "kind", rename = "hunt")]
pub struct Hunt {
    /// [`super::SCHEMA_VERSION`] of the writer.
    pub schema: u32,
    /// Wall-clock start, RFC 3339 in UTC.
    pub started_at: String,
    /// The command that was given.
    pub command: Vec<String>,
    /// The store, with its version once a run has told it.
    pub store: String,
    /// `process` or `sim`.
    pub engine: String,
    /// What the runs were judged by: `history`, `service` or `all`.
    pub evidence: String,
    /// The number of the generator, as in `faults: { episodes: 1 }`.
    pub generator: u32,
    /// The seed of the first run. Each further run has the next one.
    pub seed: u64,
    /// The time that it was given.
    pub planned: Nanos,
    /// The time that it took.
    pub duration: Nanos,
    /// Why it ended.
    pub end: HuntEnd,
    /// Its verdict, which decides the exit code.
    pub outcome: Outcome,
    /// The reason. Its first line is the headline; each further line is another statement.
    pub reason: String,
    /// The number of runs with each outcome, without those that shrank a find.
    pub outcomes: BTreeMap<Outcome, u64>,
    /// The episodes in them.
    pub episodes: u64,
    /// The acknowledged operations in them.
    pub acknowledged: u64,
    /// The shortest and the longest T of a run.
    pub failover_times: Option<(Nanos, Nanos)>,
    /// The most severe first.
    pub finds: Vec<Find>,
    /// All situations that the hunt knows.
    pub situations: Vec<SituationCount>,
    /// The first runs, and all whose directories were kept.
    pub runs: Vec<HuntRun>,
}

/// Why a hunt ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum HuntEnd {
    /// It has not: it goes on, or it was killed.
    Unfinished,
    /// Its time was over.
    Time,
    /// It was to stop at the first find.
    FirstFind,
    /// The user interrupted it.
    Interrupted,
    /// Its runs could not be completed.
    Error,
}

/// The runs in which the same check failed after an episode of the same pattern.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Find {
    /// A violation of safety or of liveness; a pass for an anomaly that the manual of the store allows.
    pub outcome: Outcome,
    /// The check.
    pub check: String,
    /// The name of the episode. Absent for an allowed anomaly, and if no episode had begun.
    pub pattern: Option<String>,
    /// The headline of the first run.
    pub reason: String,
    /// The number of runs.
    pub runs: u64,
    /// When the first one ended, from the start of the hunt.
    pub after: Nanos,
    /// The directory of the first one.
    pub folder: String,
    /// What became of shrinking it.
    pub reproduction: Reproduction,
}

/// What became of shrinking a find.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Reproduction {
    /// It was not tried, or no run came to an end.
    NotTried,
    /// The failure did not occur again.
    NotReproduced {
        /// The number of runs that tried.
        runs: u32,
    },
    /// A scenario reproduces it.
    Shrunk(Shrunk),
}

/// The smallest scenario that was found to reproduce a find.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Shrunk {
    /// Its file.
    pub scenario: String,
    /// Its size, such as `1 episode with 2 steps`.
    pub size: String,
    /// Its steps, one line each.
    pub steps: Vec<String>,
    /// The runs of it that reproduced the failure.
    pub shown: u32,
    /// All runs of it that were counted.
    pub runs: u32,
    /// Whether the search came to its end, so that no single step can be removed.
    pub is_minimal: bool,
    /// The directory of a run that reproduced the failure.
    pub example: Option<String>,
    /// The command that runs it.
    pub command: Vec<String>,
}

/// How often a situation arose in the runs that reached a verdict about the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SituationCount {
    /// Its name, such as `short_leadership`.
    pub name: String,
    /// What happened, as a sentence without a full stop.
    pub about: String,
    /// How often it arose.
    pub count: u64,
    /// In how many runs.
    pub runs: u64,
    /// Why this hunt cannot reach it, if it cannot.
    pub unreachable: Option<String>,
}

/// One run of a hunt, on a cluster of its own.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct HuntRun {
    /// Counts from 1, in the order of the starts.
    pub number: u64,
    /// Its seed.
    pub seed: u64,
    /// The size of its cluster.
    pub nodes: u32,
    /// The settings of the store, by name.
    pub with: BTreeMap<String, String>,
    /// T, the time that its cluster took to fail over.
    pub failover_time: Option<Nanos>,
    /// The number of its episodes that began.
    pub episodes: u64,
    /// Its acknowledged operations.
    pub acknowledged: u64,
    /// Its outcome.
    pub outcome: Outcome,
    /// Whether it only passes because the manual of the store allows what was found.
    pub allowed_anomaly: bool,
    /// The headline of its verdict.
    pub reason: String,
    /// Its directory, if that was kept.
    pub folder: Option<String>,
}

impl Default for Hunt {
    /// One that has not begun.
    fn default() -> Hunt {
        Hunt {
            schema: super::SCHEMA_VERSION,
            started_at: String::new(),
            command: Vec::new(),
            store: String::new(),
            engine: String::new(),
            evidence: String::new(),
            generator: 0,
            seed: 0,
            planned: 0,
            duration: 0,
            end: HuntEnd::Unfinished,
            outcome: Outcome::Interrupted,
            reason: String::new(),
            outcomes: BTreeMap::new(),
            episodes: 0,
            acknowledged: 0,
            failover_times: None,
            finds: Vec::new(),
            situations: Vec::new(),
            runs: Vec::new(),
        }
    }
}

impl Hunt {
    /// Writes `hunt.json` into a directory.
    pub fn write(&self, folder: &Path) -> Result<(), RecordError> {
        write_document(&folder.join(HUNT_FILE), self)
    }

    /// The number of all runs.
    pub fn run_count(&self) -> u64 {
        self.outcomes.values().sum()
    }

    /// The situations that it has reached.
    pub fn reached(&self) -> impl Iterator<Item = &SituationCount> {
        self.situations.iter().filter(|one| one.count > 0)
    }

    /// Those that it could have reached, and has not.
    pub fn missed(&self) -> impl Iterator<Item = &SituationCount> {
        let situations = self.situations.iter();
        situations.filter(|one| one.count == 0 && one.unreachable.is_none())
    }

    /// Those that it cannot reach, each with the reason.
    pub fn unreachable(&self) -> impl Iterator<Item = (&SituationCount, &str)> {
        let never = self.situations.iter().filter(|one| one.count == 0);
        never.filter_map(|one| Some((one, one.unreachable.as_deref()?)))
    }
}
