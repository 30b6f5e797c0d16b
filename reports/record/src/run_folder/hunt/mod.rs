//! `hunt.json`: what `chaos hunt` has found, and which situations it has reached.
//!
//! Paths are relative to the directory of the hunt.

mod counts;
mod shard;

use std::collections::BTreeMap;
use std::path::{Component, Path};

use serde::{Deserialize, Serialize};

pub use self::counts::{CrashPointCount, HuntCounts, HuntTimes, SituationCount};
pub use self::shard::{MergedShard, Shard, ShardState};
use super::folder::{read_document, write_document};
use super::{Label, RecordError};
use crate::{Nanos, Outcome};

/// File name in the directory of a hunt.
pub const HUNT_FILE: &str = "hunt.json";
/// File name of the hunt's page.
pub const HUNT_PAGE: &str = "hunt.html";

/// A hunt, finished or still running.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename = "hunt")]
pub struct Hunt {
    /// [`super::SCHEMA_VERSION`] of the writer.
    pub schema: u32,
    /// Wall-clock start, RFC 3339 in UTC.
    pub started_at: String,
    /// When the hunt was last resumed, or when it was merged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub continued_at: Option<String>,
    /// The version of `chaos` that began the hunt. Earlier releases do not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tool_version: Option<String>,
    /// The command that was given.
    pub command: Vec<String>,
    /// What decides the runs and their verdicts: flags, and digests of files. A flag that was not given is empty, and one without a value
    /// is `true`. Earlier releases do not record them.
    #[serde(default)]
    pub options: BTreeMap<String, String>,
    /// The part of a larger hunt that this one is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<Shard>,
    /// The shards that this record was merged from, and those that were missing or left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shards: Vec<MergedShard>,
    /// The store, with its version once a run has reported it.
    pub store: String,
    /// Those that are not the defaults of the store's maker, before each run draws its own. `None` before release 1.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<Vec<String>>,
    /// `process` or `sim`.
    pub engine: String,
    /// The evidence level of the runs: `history`, `service` or `all`.
    pub evidence: String,
    /// The number of the generator, as in `faults: { episodes: 3 }`.
    pub generator: u32,
    /// The seed of the first run. Each further run has the next one.
    pub seed: u64,
    /// The time budget of the hunt.
    pub planned: Nanos,
    /// The time that the hunt took.
    pub duration: Nanos,
    /// Why the hunt ended.
    pub end: HuntEnd,
    /// The hunt's verdict, which decides the exit code.
    pub outcome: Outcome,
    /// The reason. Its first line is the headline; each further line is another statement.
    pub reason: String,
    /// Why the hunt could not go on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What the runs add up to.
    #[serde(flatten)]
    pub counts: HuntCounts,
    /// The finds, the most severe first.
    pub finds: Vec<Find>,
    /// The first runs, and all whose directories were kept.
    pub runs: Vec<HuntRun>,
    /// Where the hunt goes on if it is resumed. Absent if it was merged, and in earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint: Option<Checkpoint>,
}

/// What a hunt needs to go on, apart from its results.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The highest number of a run that has started.
    pub started_runs: u64,
    /// The numbers of the runs that have started, but are not counted. They are repeated.
    pub open_runs: Vec<u64>,
    /// The time that runs had taken when a stop cut them short. The hunt gets it again.
    pub lost: Nanos,
    /// The numbers of the runs that have missed a deadline beside other clusters, and were not repeated alone yet.
    #[serde(default)]
    pub to_repeat: Vec<u64>,
    /// The finds whose shrinking has not come to its end, by the directories of their runs.
    /// `#1` after a folder stands for the second find of that run.
    pub to_shrink: Vec<String>,
    /// The time that the shrinking of the other finds took.
    pub shrinking: Nanos,
    /// The time of a typical run without its load, and its failover time.
    pub pace: Option<(Nanos, Nanos)>,
}

/// Why a hunt ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HuntEnd {
    /// The hunt is still running, or was killed.
    Unfinished,
    /// The time budget was spent.
    Time,
    /// The hunt stopped at the first find, as requested.
    FirstFind,
    /// The user interrupted the hunt.
    Interrupted,
    /// The hunt's runs could not be completed.
    Error,
}

/// The runs in which the same check failed for the same cause.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Find {
    /// A violation of safety or of liveness; inconclusive for one that is in doubt; a pass for an anomaly that the manual of the store
    /// allows.
    pub outcome: Outcome,
    /// The check that failed.
    pub check: String,
    /// The name of the episode. Absent unless the find is a violation, and if no episode had begun.
    pub pattern: Option<String>,
    /// The words of its proof or its panic, without numbers and names; for a crash state, the kind of change that matters, as in
    /// `an undone write to wal/*.log`. If it has none, the `pattern` stands for its cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The headline of the first run.
    pub reason: String,
    /// The number of runs.
    pub runs: u64,
    /// When the first run ended, from the start of the hunt.
    pub after: Nanos,
    /// The directory of the first run.
    pub folder: String,
    /// The result of shrinking the find.
    pub reproduction: Reproduction,
    /// For how long the first run waited in vain for the store, if `recovers_within` in the store file would shorten that wait.
    pub avoidable_wait: Option<Nanos>,
    /// Set if the clocks of the first run were fast.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fast_clock: Option<FastClockFind>,
    /// In a merged hunt, the indexes of the shards with this find.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub shards: Vec<u32>,
}

/// What has become of a find from a fast clock on the real one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FastClockFind {
    /// How many times as fast as real time the clocks ran.
    pub rate: u32,
    /// Whether a node has crashed in that run.
    pub has_crash: bool,
    /// The number of runs with a verdict that have tried the find on the real clock.
    pub tries: u32,
    /// The directory of a run that has shown it on the real clock: one of those, or another of the hunt.
    pub on_real_clock: Option<String>,
    /// The directory of a try that has missed the deadline on the real clock, but beside other clusters. It decides nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub beside_others: Option<String>,
}

/// The result of shrinking a find.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Reproduction {
    /// Shrinking was not tried, or none of its runs finished.
    NotTried {
        /// The reason.
        #[serde(default)]
        why: NotShrunk,
    },
    /// The failure did not occur again.
    NotReproduced {
        /// The number of runs that tried.
        runs: u32,
    },
    /// A scenario reproduces the failure.
    Shrunk(Shrunk),
}

/// Why no run has tried to reproduce a find.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NotShrunk {
    /// The find is a crash state, which its run has kept.
    CrashState,
    /// An earlier release wrote the record, without the reason.
    #[default]
    Unrecorded,
    /// The find is an allowed anomaly.
    Allowed,
    /// The find is in doubt, so no try could fail.
    Inconclusive,
    /// The hunt was still at it when the record was written.
    Pending,
    /// The hunt was given no time for shrinking.
    TurnedOff,
    /// The time of the hunt was over.
    HuntOver,
    /// Too little was left of the time for shrinking.
    BudgetSpent,
    /// The find's share of that time ended during the first run.
    RunTooLong,
    /// The user interrupted the hunt.
    Interrupted,
    /// The hunt, or each run that tried, ended with an error.
    Error,
}

/// The smallest scenario that was found to reproduce a find.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Shrunk {
    /// The scenario's file.
    pub scenario: String,
    /// The scenario's size, such as `1 episode with 2 steps`.
    pub size: String,
    /// The scenario's steps, one line each.
    pub steps: Vec<String>,
    /// The number of the scenario's runs that reproduced the failure.
    pub shown: u32,
    /// The number of the scenario's runs that were counted.
    pub runs: u32,
    /// Whether the search came to its end, so that no single step can be removed.
    pub is_minimal: bool,
    /// The directory of a run that reproduced the failure.
    pub example: Option<String>,
    /// The command that runs the scenario.
    pub command: Vec<String>,
}

/// One run of a hunt, on a cluster of its own.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct HuntRun {
    /// The number of the run, counted from 1 in the order of the starts.
    pub number: u64,
    /// In a merged hunt, the index of the run's shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<u32>,
    pub seed: u64,
    /// The size of the run's cluster.
    pub nodes: u32,
    /// The settings of the store, by name.
    pub with: BTreeMap<String, String>,
    /// T, the time that the run's cluster took to fail over.
    pub failover_time: Option<Nanos>,
    /// The number of the run's episodes that began.
    pub episodes: u64,
    /// The number of acknowledged operations.
    pub acknowledged: u64,
    pub outcome: Outcome,
    /// Whether the run only passes because the manual of the store allows what was found.
    pub allowed_anomaly: bool,
    /// The headline of the run's verdict.
    pub reason: String,
    /// The run's directory, if that was kept.
    pub folder: Option<String>,
}

impl Default for Hunt {
    /// A hunt that has not begun.
    fn default() -> Hunt {
        Hunt {
            schema: super::SCHEMA_VERSION,
            started_at: String::new(),
            continued_at: None,
            tool_version: None,
            command: Vec::new(),
            options: BTreeMap::new(),
            shard: None,
            shards: Vec::new(),
            store: String::new(),
            settings: None,
            engine: String::new(),
            evidence: String::new(),
            generator: 0,
            seed: 0,
            planned: 0,
            duration: 0,
            end: HuntEnd::Unfinished,
            outcome: Outcome::Interrupted,
            reason: String::new(),
            error: None,
            counts: HuntCounts::default(),
            finds: Vec::new(),
            runs: Vec::new(),
            checkpoint: None,
        }
    }
}

impl Hunt {
    /// Writes `hunt.json` into a directory.
    pub fn write(&self, folder: &Path) -> Result<(), RecordError> {
        write_document(&folder.join(HUNT_FILE), self)
    }

    /// Reads `hunt.json` in a directory, if there is one.
    pub fn read(folder: &Path) -> Result<Option<Hunt>, RecordError> {
        if !folder.is_dir() {
            return Ok(None);
        }
        let path = folder.join(HUNT_FILE);
        let hunt: Option<Hunt> = read_document(&path)?;
        // These paths are copied and linked to, and the record may come from anybody.
        let outside = hunt.iter().flat_map(Hunt::paths).find(|path| !is_inside(path));
        match outside {
            None => Ok(hunt),
            Some(outside) => {
                let message = format!("the path {outside:?} is not inside the directory of the hunt");
                let source = serde::de::Error::custom(message);
                Err(RecordError::Malformed { path, source })
            }
        }
    }

    /// The files and directories that the record refers to.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        let shrunk = self.finds.iter().filter_map(Find::shrunk);
        let shrunk = shrunk.flat_map(|shrunk| [Some(&shrunk.scenario), shrunk.example.as_ref()]);
        let finds = self
            .finds
            .iter()
            .flat_map(|find| [Some(&find.folder), find.on_real_clock(), find.beside_others()]);
        let runs = self.runs.iter().map(|run| run.folder.as_ref());
        shrunk.chain(finds).chain(runs).flatten().map(String::as_str)
    }

    /// Whether the record was merged from those of shards.
    pub fn is_merged(&self) -> bool {
        !self.shards.is_empty()
    }

    /// Whether a run has reported another version of the store than `store`, which is a name that may be followed by a version.
    pub fn has_other_version_than(&self, store: &str) -> bool {
        self.store != store && self.store.contains(' ') && store.contains(' ')
    }

    /// What the hunt has tested, in the words of its runs. Each of them has its own number of nodes.
    pub fn label(&self) -> Label {
        // An older hunt has only the settings of the user.
        let given = || Vec::from_iter(self.options.get("--with").filter(|with| !with.is_empty()).cloned());
        Label {
            store: self.store.clone() + if self.engine == "sim" { ", simulated" } else { "" },
            settings: self.settings.clone().unwrap_or_else(given),
        }
    }

    /// The name of the store, without its version.
    pub fn store_name(&self) -> &str {
        self.store.split(' ').next().unwrap_or_default()
    }
}

fn is_inside(path: &str) -> bool {
    let mut parts = Path::new(path).components();
    !path.is_empty() && parts.all(|part| matches!(part, Component::Normal(_)))
}

impl HuntEnd {
    /// Whether the hunt has come to its end, so that it starts no run if it is resumed.
    pub fn is_final(self) -> bool {
        matches!(self, HuntEnd::Time | HuntEnd::FirstFind)
    }
}

impl Find {
    /// Whether both stand for the same runs.
    pub fn is_same(&self, other: &Find) -> bool {
        let causes = [self, other].map(|find| find.cause.as_ref().or(find.pattern.as_ref()));
        (self.outcome, &self.check, causes[0]) == (other.outcome, &other.check, causes[1])
    }

    /// The directory of a run that has shown the find on the real clock, if the first run had a fast one.
    pub fn on_real_clock(&self) -> Option<&String> {
        self.fast_clock.as_ref()?.on_real_clock.as_ref()
    }

    /// See [`FastClockFind::beside_others`].
    pub fn beside_others(&self) -> Option<&String> {
        self.fast_clock.as_ref()?.beside_others.as_ref()
    }

    /// Whether only runs on a fast clock have shown the find.
    pub fn needs_fast_clock(&self) -> bool {
        self.fast_clock.is_some() && self.on_real_clock().is_none()
    }

    /// What the find says about the store. To a node, a fast clock is a slow machine, which may explain a missed deadline.
    pub fn standing(&self) -> Outcome {
        let has_crash = self.fast_clock.as_ref().is_some_and(|fast| fast.has_crash);
        match self.outcome {
            Outcome::Liveness if self.needs_fast_clock() && !has_crash => Outcome::Inconclusive,
            outcome => outcome,
        }
    }

    /// The scenario that reproduces the find, if there is one.
    pub fn shrunk(&self) -> Option<&Shrunk> {
        match &self.reproduction {
            Reproduction::Shrunk(shrunk) => Some(shrunk),
            _ => None,
        }
    }
}
