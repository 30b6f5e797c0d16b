//! The key `episodes` of `timeline.json`: which episodes ran, when, and with which nodes in their roles.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Nanos;

/// The episodes of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Episodes {
    /// The steps that were in force during all episodes.
    pub background: Vec<StepRun>,
    /// The episodes that began, in order of time.
    pub runs: Vec<EpisodeRun>,
    /// The waits before the first episode, between episodes, and after the last.
    pub waits: Vec<ServiceWait>,
}

/// One run of an episode.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpisodeRun {
    /// The episode's index among the episodes of the scenario.
    pub index: usize,
    /// The episode's name in the scenario.
    pub name: String,
    /// When the episode's roles were bound.
    pub began: Nanos,
    /// When the episode's last step was over; absent if the run ended first.
    pub ended: Option<Nanos>,
    /// The nodes in each role; none if the cluster had no node for it. `successor` is there if one was elected.
    pub roles: BTreeMap<String, Vec<String>>,
    /// The steps that began or were skipped, in order of time.
    pub steps: Vec<StepRun>,
    /// How the load differed from its usual shape around the steps, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<LoadChange>,
}

/// A period in which the load had another shape.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadChange {
    /// Description: `no writes`, `reads × 5`.
    pub label: String,
    /// When the shape changed.
    pub from: Nanos,
    /// When the load got its usual shape back; absent if the run ended first.
    pub until: Option<Nanos>,
    /// The reads that began meanwhile.
    pub reads: u64,
    /// The writes that began meanwhile.
    pub writes: u64,
    /// The large values among them that no node refused.
    pub large_values: u32,
}

/// One execution of a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepRun {
    /// The step's index among the steps of its episode.
    pub index: usize,
    /// The index of the step's fault in the timeline.
    pub fault: usize,
    /// Whether the step was skipped. The evidence of its fault says why.
    #[serde(rename = "skipped", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_skipped: bool,
    /// The two groups of nodes, if the fault affected only the links between them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub between: Vec<Vec<String>>,
}

/// A wait until every node serves.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceWait {
    /// When the wait began.
    pub from: Nanos,
    /// When all nodes served, or when the wait was given up.
    pub until: Nanos,
    /// False if the wait was given up.
    #[serde(rename = "ended")]
    pub has_ended: bool,
    /// The nodes that did not serve at `until`. If there are none, a write or a leader was missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_serving: Vec<String>,
}

impl Episodes {
    /// Whether the run had no episodes.
    pub fn is_empty(&self) -> bool {
        *self == Episodes::default()
    }

    /// The steps of the background and of all episodes.
    pub fn steps(&self) -> impl Iterator<Item = &StepRun> {
        self.background.iter().chain(self.runs.iter().flat_map(|run| &run.steps))
    }
}
