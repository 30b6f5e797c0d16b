//! One injection of a listed fault or of a step.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Fault, needs_leader};
use crate::syntax::{Condition, Span, Target};

/// One injection of a fault.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct PlannedFault {
    /// When to inject the fault, from the start of the load.
    #[serde(with = "record::nanos")]
    pub at: Duration,
    /// How long until the fault is healed, or at most that long with `until`. Zero for faults without a duration.
    #[serde(with = "record::nanos")]
    pub length: Duration,
    /// After `at`, the injection waits for this condition.
    pub when: Option<Condition>,
    /// Ends the fault early.
    pub until: Option<Condition>,
    /// The fault to inject.
    pub kind: Fault,
    /// The target; it is resolved at injection.
    pub target: Target,
    /// The kind of nodes to which the target is limited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    /// The index of the fault in the scenario's list.
    pub fault: usize,
    /// Counts the injections of that fault, from 0.
    pub repetition: u32,
}

impl PlannedFault {
    /// When to heal the fault.
    pub fn end(&self) -> Duration {
        self.at + self.length
    }

    /// The target as it is written, such as `leader` or `random gateway`.
    pub(super) fn aim(&self) -> String {
        self.of.as_ref().map_or_else(|| self.target.to_string(), |kind| format!("{} {kind}", self.target))
    }

    /// Whether the nodes of the fault can only be chosen while there is a leader.
    pub(super) fn needs_leader(&self) -> bool {
        needs_leader(self.target) || self.via().is_some_and(needs_leader)
    }

    /// The `via` of a listed fault.
    pub(super) fn via(&self) -> Option<Target> {
        self.kind.via()?.as_target()
    }

    /// Whether the fault makes the target's process unavailable.
    pub fn is_outage(&self) -> bool {
        self.kind.node_effects().is_outage()
    }
}

impl fmt::Display for PlannedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = self.kind.describe(&self.aim());
        write!(f, "{what} at {}", Span(self.at))?;
        if !self.length.is_zero() {
            write!(f, " for {}", Span(self.length))?;
        }
        if let Some(when) = self.when {
            write!(f, " when {when}")?;
        }
        match self.until {
            Some(until) => write!(f, " until {until}"),
            None => Ok(()),
        }
    }
}
