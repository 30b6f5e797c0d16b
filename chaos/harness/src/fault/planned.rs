//! Expands the faults of a scenario into single injections.

use std::fmt;
use std::time::Duration;

use super::{Fault, Route, Timing};
use crate::syntax::{Condition, Span, Target};

/// One injection of a fault.
#[derive(Debug, Clone, PartialEq)]
pub struct PlannedFault {
    /// When to inject it, from the start of the load.
    pub at: Duration,
    /// How long until it is healed, or at most that long with `until`. Zero for faults without a duration.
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

impl PlannedFault {
    /// When to heal it.
    pub fn end(&self) -> Duration {
        self.at + self.length
    }

    /// Whether it makes the target's process unavailable.
    pub fn is_outage(&self) -> bool {
        self.action.node_effects().is_outage()
    }
}

impl fmt::Display for PlannedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = self.action.describe(&self.target.to_string());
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

/// The most injections of one entry; the linter rejects more. Without a limit, a mistake like `every: 1us` would fill the memory.
pub(crate) const INJECTIONS_MAX: u32 = 10_000;

impl Timing<'_> {
    fn length(&self) -> Duration {
        self.length.map_or(Duration::ZERO, |length| length.0)
    }

    /// The start of each injection, in a run of length `run`.
    fn starts(&self, run: Duration) -> Vec<Duration> {
        let every = self.every.map(|every| every.0);
        let Some(every) = every.filter(|every| !every.is_zero()) else {
            return vec![self.at.0];
        };
        let count = self
            .times
            .map_or(INJECTIONS_MAX, |times| times.value.min(INJECTIONS_MAX));
        let fits = |start: &Duration| self.times.is_some() || *start + self.length() <= run;
        (0..count)
            .map(|n| self.at.0 + every * n)
            .take_while(fits)
            .collect()
    }
}

impl Fault {
    /// All injections of this fault, which is entry number `line` of the list, in a cluster of `nodes` and a run of length `run`.
    pub(crate) fn injections(&self, line: usize, nodes: u8, run: Duration) -> Vec<PlannedFault> {
        if let Some(steps) = self.steps(nodes) {
            let injections = steps.iter().flat_map(|step| step.injections(line, nodes, run));
            return (0..)
                .zip(injections)
                .map(|(repetition, injection)| PlannedFault {
                    repetition,
                    ..injection
                })
                .collect();
        }
        let timing = self.timing();
        let route = self.on_links().map(|links| links.route);
        let target = match route {
            Some(Route::Cut(shape)) if shape.involves_all() => Target::All,
            _ => self.target().map_or(Target::All, |target| target.value),
        };
        let starts = (0..).zip(timing.starts(run));
        starts
            .map(|(repetition, at)| PlannedFault {
                at,
                length: timing.length(),
                when: timing.when.map(|when| when.value),
                until: timing.until.map(|until| until.value),
                action: self.clone(),
                target,
                fault: line,
                repetition,
            })
            .collect()
    }
}
