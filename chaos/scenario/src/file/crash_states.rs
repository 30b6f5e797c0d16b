//! `crash_states`: the nodes are started on what a power cut could have left of their data.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tracer::{CrashPoint, Model};

use super::{Faults, Scenario, Span, lint};
use crate::syntax::FileEvent;

/// The load before a kept state is tried, which only shows that the store works.
const LOAD_BEFORE_KEPT_STATE: Duration = Duration::from_secs(3);

/// Which crash states are tried.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct CrashStates {
    /// No further state is tried after this time.
    #[serde(rename = "for")]
    pub time: Span,
    /// The file system, which decides what may be lost.
    pub model: Model,
    #[serde(skip)]
    pub asked_by: AskedBy,
}

/// Who has asked for crash states.
#[derive(Debug, Clone, Default, PartialEq)]
pub enum AskedBy {
    #[default]
    Scenario,
    /// With the classes of the states that its earlier runs have tried, which come last.
    Hunt(BTreeSet<String>),
    /// With the directory of a state that an earlier run has kept, which is then the only one.
    Replay(PathBuf),
}

impl Default for CrashStates {
    fn default() -> CrashStates {
        CrashStates {
            time: Span(Duration::from_secs(60)),
            model: Model::default(),
            asked_by: AskedBy::default(),
        }
    }
}

impl Scenario {
    /// Makes the scenario try only the state in this directory, after a short load without faults.
    pub fn try_only(&mut self, kept: PathBuf) {
        (self.faults, self.background, self.episodes) = (Faults::default(), Vec::new(), Vec::new());
        self.duration = Span(LOAD_BEFORE_KEPT_STATE).into();
        self.crash_states =
            Some(CrashStates { asked_by: AskedBy::Replay(kept), ..CrashStates::default() }.into());
    }

    /// The scenario for a cluster of one node, if hunts of the store may have that size.
    pub fn with_one_node(&self) -> Option<Scenario> {
        let mut scenario = self.clone();
        scenario.cluster.nodes = 1.into();
        (self.cluster.target.file()?.episodes.nodes.contains(&1) && lint::accepts(&scenario))
            .then_some(scenario)
    }

    /// The scenario in which steps wait for the crash points that they have reached. Each has the ID of its breakpoint, and its `skip`.
    /// An armed step that has reached none is left out.
    pub fn with_crash_points(&self, reached: &[(usize, CrashPoint, u64)]) -> Scenario {
        let (mut scenario, first) = (self.clone(), self.faults.iter().count() + self.background.len());
        let steps = scenario.episodes.iter_mut().flat_map(|episode| &mut episode.steps);
        for (id, step) in (first..).zip(steps) {
            if let Some((_, point, skip)) = reached.iter().find(|(reached, ..)| *reached == id) {
                step.value.wait_for(FileEvent::at(point, *skip));
            }
        }
        scenario.episodes.iter_mut().for_each(|episode| episode.steps.retain(|step| !step.is_armed()));
        scenario
    }
}
