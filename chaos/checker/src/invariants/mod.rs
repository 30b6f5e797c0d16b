//! The invariants of Raft (Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm*, figure 3), checked on
//! samples of the nodes' status.
//!
//! | check | never |
//! |---|---|
//! | `one_leader_per_term` | two leaders in a term |
//! | `log_matching` | two logs that hold the same entry and differ before it |
//! | `leader_completeness` | a leader without an entry that was committed in an earlier term, or a replaced committed entry |
//! | `monotonic` | a term, commit index or applied index that decreases, a changed vote, or a leader that loses log entries |
//! | `applied_within_commit` | an applied entry that is not committed |
//! | `same_state` | different states at the same applied index |
//!
//! A violation between two samples may leave no trace in either. So a pass only means that no sample showed a violation. The detail of
//! a check contains the number of samples; with too few samples the check is inconclusive. No check relies on the order of samples of
//! different nodes.
//!
//! [`Invariants`] checks one sample at a time, so that a run can stop at the first violation. The final results come from the same
//! object, so the two cannot disagree. The cost of a sample does not depend on the number of earlier ones. Memory grows with the number
//! of terms, not of samples; only the latest digests of states are kept.

mod applied;
mod completeness;
mod leaders;
mod matching;
mod monotonic;
mod state;

#[cfg(test)]
mod differential;
#[cfg(test)]
mod raft_model;
#[cfg(test)]
mod tests;

use std::fmt;

use record::{Check, CheckName, CheckStatus, Nanos, NodeLog, NodeSample};

use self::applied::Applied;
use self::completeness::Completeness;
use self::leaders::Leaders;
use self::matching::Matching;
use self::monotonic::Monotonic;
use self::state::States;
use super::witness::seconds;

/// With fewer samples, a check without a violation is inconclusive. A cluster of three nodes has this many in half a second.
pub const SAMPLES_MIN: usize = 30;

/// Checks the invariants of one cluster, sample by sample.
pub struct Invariants(Vec<Box<dyn Monitor + Send>>);

/// A violated invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenInvariant {
    /// The name of the invariant's check.
    pub check: &'static str,
    /// A sentence that describes the violation, with nodes, terms and times.
    pub sentence: String,
}

impl Invariants {
    /// The invariants of a cluster with this many `nodes`. `one_leader_per_term` enables the check of that name. A single node has no
    /// other state to compare with, so `same_state` is left out.
    pub fn of_cluster(nodes: usize, one_leader_per_term: bool) -> Invariants {
        let mut all: Vec<Box<dyn Monitor + Send>> = Vec::new();
        if one_leader_per_term {
            all.push(Box::<Monitored<Leaders>>::default());
        }
        all.push(Box::new(Monitored { invariant: Matching::of_cluster(nodes), ..Monitored::default() }));
        all.push(Box::<Monitored<Completeness>>::default());
        all.push(Box::<Monitored<Monotonic>>::default());
        all.push(Box::<Monitored<Applied>>::default());
        if nodes > 1 {
            all.push(Box::<Monitored<States>>::default());
        }
        Invariants(all)
    }

    /// Skips the checks for which the nodes do not report enough, given as pairs of name and reason.
    pub fn without(mut self, unsupported: &[(&'static str, &'static str)]) -> Invariants {
        for one in &mut self.0 {
            let name = one.check().name;
            if let Some((check, reason)) = unsupported.iter().find(|(check, _)| *check == name) {
                *one = Box::new(Unsupported { check, reason });
            }
        }
        self
    }

    /// Checks the next sample. Samples of one node must be in order, but different nodes may be interleaved in any way. Each violated
    /// invariant is returned once and not checked any further. If a sample violates several, only the first is returned.
    pub fn follow(&mut self, sample: &NodeSample) -> Result<(), BrokenInvariant> {
        if !sample.is_answer() {
            // A sample with a log of a node that is down means that its data was restored from a backup with this log.
            if sample.log.is_some() {
                self.0.iter_mut().for_each(|one| one.restore(sample));
            }
            return Ok(());
        }
        let mut first = Ok(());
        for one in &mut self.0 {
            // Every invariant must see the sample, even if it violates another one.
            first = first.and(one.follow(sample));
        }
        first
    }

    /// The results so far, one check for each invariant.
    pub fn checks(&self) -> Vec<Check> {
        self.0.iter().map(|one| one.check()).collect()
    }

    /// Checks all `samples` in order of time, and returns the results.
    pub fn judge(mut self, samples: &[NodeSample]) -> Vec<Check> {
        let mut samples: Vec<&NodeSample> = samples.iter().collect();
        samples.sort_by_key(|sample| sample.time);
        for sample in samples {
            // The results include the violations.
            let _ = self.follow(sample);
        }
        self.checks()
    }
}

/// An invariant, with its state from the samples so far.
trait Invariant: Default {
    /// The name of the invariant's check.
    const NAME: CheckName;
    /// Whether the invariant needs logs. If so, samples without a log do not count.
    const NEEDS_LOG: bool = false;

    /// Checks the next sample. An error describes the violation.
    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String>;

    /// The data of a node was restored from a backup while it was down, so its next process may have no more than this sample shows.
    /// That only affects comparisons with earlier samples of the same node.
    fn restore(&mut self, _sample: &Sample<'_>) {}

    /// What was compared, for a result without a violation.
    fn coverage(&self) -> Coverage;
}

/// Whether the samples could have shown a violation.
enum Coverage {
    /// The samples were sufficient. The text describes what was compared, and follows the number of samples.
    Enough(String),
    /// The samples were insufficient. The text describes what was missing, and precedes the number of samples.
    Nothing(&'static str),
}

/// An invariant with its result so far.
#[derive(Default)]
struct Monitored<I> {
    invariant: I,
    samples: usize,
    violation: Option<String>,
}

/// An invariant that is skipped, because the nodes do not report enough.
struct Unsupported {
    check: &'static str,
    reason: &'static str,
}

impl Monitor for Unsupported {
    fn follow(&mut self, _sample: &NodeSample) -> Result<(), BrokenInvariant> {
        Ok(())
    }

    fn restore(&mut self, _sample: &NodeSample) {}

    fn check(&self) -> Check {
        Check::new(self.check, CheckStatus::Skipped, self.reason.to_owned())
    }
}

/// The object-safe part of a [`Monitored`] or [`Unsupported`] invariant.
trait Monitor {
    fn follow(&mut self, sample: &NodeSample) -> Result<(), BrokenInvariant>;
    fn restore(&mut self, sample: &NodeSample);
    fn check(&self) -> Check;
}

impl<I: Invariant> Monitor for Monitored<I> {
    fn follow(&mut self, sample: &NodeSample) -> Result<(), BrokenInvariant> {
        if self.violation.is_some() || (I::NEEDS_LOG && sample.log.is_none()) {
            return Ok(());
        }
        self.samples += 1;
        self.invariant.follow(&Sample::of(sample)).map_err(|sentence| {
            self.violation = Some(sentence.clone());
            let check = I::NAME.as_str();
            BrokenInvariant { check, sentence }
        })
    }

    fn restore(&mut self, sample: &NodeSample) {
        self.invariant.restore(&Sample::of(sample));
    }

    fn check(&self) -> Check {
        let samples = self.samples;
        let (status, detail) = match (&self.violation, self.invariant.coverage()) {
            (Some(sentence), _) => (CheckStatus::Violation, sentence.clone()),
            (None, _) if samples < SAMPLES_MIN => {
                let samples = record::format::count(samples, "sample");
                let detail = format!("only {samples} of nodes; at least {SAMPLES_MIN} are needed");
                (CheckStatus::Inconclusive, detail)
            }
            (None, Coverage::Nothing(why)) => {
                (CheckStatus::Inconclusive, format!("{why} in {samples} samples"))
            }
            (None, Coverage::Enough(what)) => (CheckStatus::Pass, format!("{samples} samples, {what}")),
        };
        I::NAME.check(status, detail)
    }
}

/// A sample of a node that responded.
struct Sample<'a> {
    status: &'a NodeSample,
    /// The log; empty if the node reported none.
    log: &'a NodeLog,
}

impl<'a> Sample<'a> {
    fn of(status: &'a NodeSample) -> Sample<'a> {
        static NONE: NodeLog =
            NodeLog { voted_for: None, start: (0, 0), runs: Vec::new(), last: 0, durable: 0 };
        let log = status.log.as_ref().unwrap_or(&NONE);
        Sample { status, log }
    }

    fn source(&self) -> Source {
        Source { node: self.status.node.as_str().into(), time: self.status.time }
    }
}

/// The node and time of a sample, displayed as `n1 at 3.2 s`.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Source {
    node: Box<str>,
    time: Nanos,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.node, seconds(self.time))
    }
}

/// Checks that a log has an entry, or a snapshot in its place. An error describes what it has instead.
fn has_entry(log: &NodeLog, index: u64, term: u64) -> Result<(), String> {
    match log.term_at(index) {
        Some(other) if other != term => Err(format!("it has one of term {other} instead")),
        None if log.last < index => Err(format!("its log ends at index {}", log.last)),
        _ => Ok(()),
    }
}
