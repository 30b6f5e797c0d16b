//! An entry in a scenario's list of faults, and its expansion into single injections.

use std::time::Duration;

use super::{Fault, PlannedFault};
use crate::syntax::{Condition, Span, Spanned, Target};
use crate::testbed::Route;

/// The most injections of one entry; the linter rejects more. Without a limit, a mistake like `every: 1us` would fill the memory.
pub(crate) const INJECTIONS_MAX: u32 = 10_000;

/// One entry in a scenario's list of faults.
#[derive(Debug, Clone, PartialEq)]
pub struct ListedFault {
    /// The kind of fault, with its own fields.
    pub kind: Fault,
    /// `None` if the kind takes no target.
    pub target: Option<Spanned<Target>>,
    /// The kind of nodes to which the target is limited.
    pub of: Option<Spanned<String>>,
    pub timing: Timing,
}

/// When a listed fault begins and ends, how often it repeats, and under which conditions. `fields.rs` documents the fields.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Timing {
    pub at: Spanned<Span>,
    /// `None` for a fault without a duration.
    pub length: Option<Spanned<Span>>,
    pub every: Option<Spanned<Span>>,
    pub times: Option<Spanned<u32>>,
    pub when: Option<Spanned<Condition>>,
    pub until: Option<Spanned<Condition>>,
}

impl Timing {
    /// The timing of a fault that happens once, without conditions.
    pub(super) fn once(at: Spanned<Span>, length: Option<Spanned<Span>>) -> Timing {
        Timing { at, length, every: None, times: None, when: None, until: None }
    }

    pub fn length(&self) -> Duration {
        self.length.map_or(Duration::ZERO, |length| length.0)
    }

    /// The start of each injection, in a run of length `run`.
    fn starts(&self, run: Duration) -> Vec<Duration> {
        let every = self.every.map(|every| every.0);
        let Some(every) = every.filter(|every| !every.is_zero()) else {
            return vec![self.at.0];
        };
        let count = self.times.map_or(INJECTIONS_MAX, |times| times.value.min(INJECTIONS_MAX));
        let fits = |start: &Duration| self.times.is_some() || *start + self.length() <= run;
        (0..count).map(|n| self.at.0 + every * n).take_while(fits).collect()
    }
}

impl ListedFault {
    /// The faults that are injected for this entry in a cluster of `nodes`: a stop of each node for a rolling restart, or else the entry.
    pub fn parts(&self, nodes: u8) -> Vec<ListedFault> {
        self.kind.parts(&self.timing, nodes).unwrap_or_else(|| vec![self.clone()])
    }

    /// The part and the start of each injection, in a cluster of `nodes` and a run of length `run`.
    pub fn repetitions(&self, nodes: u8, run: Duration) -> impl Iterator<Item = (ListedFault, Duration)> {
        self.parts(nodes).into_iter().flat_map(move |part| {
            let starts = part.timing.starts(run);
            std::iter::repeat(part).zip(starts)
        })
    }

    /// All injections of this entry, which has the index `line` in the list.
    pub fn injections(&self, line: usize, nodes: u8, run: Duration) -> impl Iterator<Item = PlannedFault> {
        (0..).zip(self.repetitions(nodes, run)).map(move |(repetition, (part, at))| PlannedFault {
            at,
            length: part.timing.length(),
            when: part.timing.when.map(|when| when.value),
            until: part.timing.until.map(|until| until.value),
            target: match part.kind.on_links().map(|links| links.route) {
                Some(Route::Cut(shape)) if shape.involves_all() => Target::All,
                _ => part.target.map_or(Target::All, |target| target.value),
            },
            of: part.of.map(|kind| kind.value),
            kind: part.kind,
            fault: line,
            repetition,
        })
    }
}
