//! The faults that a scenario can list, as far as they were released. Later kinds are offered in YAML only.

mod earlier;
mod effect;
mod kinds;

use std::fmt;
use std::time::Duration;

use crate::convert::Frozen;
use crate::store::Feature;
use crate::syntax::{Condition, Span, Spanned, Target};

#[doc(hidden)]
pub use earlier::{Dice, Injector};
pub use effect::Effect;
pub use harness::fault::FaultStep;
pub use kinds::*;

/// When a fault begins and ends, how often it repeats, and under which conditions.
#[derive(Debug, Clone, Copy)]
pub struct Timing<'a> {
    /// The start time, from the start of the load.
    pub at: &'a Spanned<Span>,
    /// `None` for a fault without a duration.
    pub length: Option<&'a Spanned<Span>>,
    /// The time from the start of one repetition to the start of the next.
    pub every: Option<&'a Spanned<Span>>,
    /// The number of repetitions.
    pub times: Option<&'a Spanned<u32>>,
    /// The fault waits for this condition.
    pub when: Option<&'a Spanned<Condition>>,
    /// Ends the fault early.
    pub until: Option<&'a Spanned<Condition>>,
}

/// One injection of a fault.
#[derive(Debug, Clone, PartialEq)]
pub struct PlannedFault {
    /// When to inject the fault, from the start of the load.
    pub at: Duration,
    /// How long until the fault is healed, or at most that long with `until`. Zero for faults without a duration.
    pub length: Duration,
    /// After `at`, the injection waits for this condition.
    pub when: Option<Condition>,
    /// Ends the fault early.
    pub until: Option<Condition>,
    /// The fault to inject.
    pub action: Fault,
    /// The target; it is resolved at injection.
    pub target: Target,
    /// The index of the fault in the scenario's list.
    pub fault: usize,
    /// Counts the injections of that fault, from 0.
    pub repetition: u32,
}

impl Fault {
    /// The name of the kind in scenario files.
    pub fn name(&self) -> &'static str {
        self.to_working().kind.name()
    }

    /// One line for reports: the fault and its target.
    pub fn describe(&self, target: &str) -> String {
        self.to_working().kind.describe(target)
    }

    /// The feature that a store must support for this kind of fault, if any.
    pub fn needs(&self) -> Option<Feature> {
        self.to_working().kind.feature()
    }
}

impl PlannedFault {
    /// When to heal the fault.
    pub fn end(&self) -> Duration {
        self.to_working().end()
    }

    /// Whether the fault makes the target's process unavailable.
    pub fn is_outage(&self) -> bool {
        self.to_working().is_outage()
    }

    pub(crate) fn of(planned: &harness::fault::PlannedFault, action: Fault) -> PlannedFault {
        PlannedFault {
            action,
            at: planned.at,
            length: planned.length,
            when: planned.when,
            until: planned.until,
            target: planned.target,
            fault: planned.fault,
            repetition: planned.repetition,
        }
    }

    fn to_working(&self) -> harness::fault::PlannedFault {
        harness::fault::PlannedFault {
            of: None,
            kind: self.action.to_working().kind,
            at: self.at,
            length: self.length,
            when: self.when,
            until: self.until,
            target: self.target,
            fault: self.fault,
            repetition: self.repetition,
        }
    }
}

impl fmt::Display for PlannedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_working().fmt(f)
    }
}
