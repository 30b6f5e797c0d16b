//! When a store has to serve, given the nodes that are away.
//!
//! It has to while the *same* majority is alive and connected. If another majority is available every moment, no election may ever finish.
//!
//! A node that is down, cut off, removed, or has a faulty disk or a drifting clock does not count for that majority. Nor does one with
//! damaged data, until it has caught up. A node is disturbed while it does not count, or while some of its links are cut, also those to
//! clients. Slow links and disks, a ring and a chain may or may not keep a store from serving, so a deadline that is missed only under them
//! is inconclusive.

use std::collections::BTreeSet;
use std::time::Duration;

use record::{FaultWindow, Nanos};
use storefile::model::Kind;

use super::failover::Failover;
use crate::Period;

/// Which faults a store has to withstand.
#[derive(Debug, Clone, Copy)]
pub struct Tolerance {
    /// Whether the store has to serve while a minority is away.
    pub fails_over: bool,
    /// For a store with shards: the most nodes that may be away while it has to serve.
    pub shard_failures: Option<usize>,
    /// The kinds of nodes. If there are any, the store needs some of each, and no majority of all.
    pub kinds: &'static [Kind],
    /// Whether the store is the reference store, whose leader steps down if its disk stalls.
    pub is_reference: bool,
    pub failover_time: Option<Duration>,
    /// How long the clients wait for an answer, or the deadline for one if that is shorter.
    pub timeout: Duration,
    /// Whether the store's failover time tells which delays are harmless.
    pub survives_delays: bool,
    /// Whether a node keeps up although its syncs are slow. One that syncs each write by itself falls behind without bound.
    pub survives_slow_disks: bool,
    /// How long all nodes have to be available before the store has to withstand the loss of one; absent if any majority serves.
    pub settle_time: Option<Duration>,
}

/// What a service needs, beside the same majority.
#[derive(Debug, Clone, Copy)]
pub enum Needs<'a> {
    /// Nothing more.
    Majority,
    /// No fault disturbs this node.
    Node(&'a str),
    /// No fault disturbs this node, but it may have been removed.
    Place(&'a str),
    /// No fault disturbs any node, but this one may have been removed.
    AllBut(&'a str),
    /// No fault disturbs any node, and none has joined: it might lead, and not all clients know it.
    AllNodes,
}

/// What a fault does to the quorum, and when.
#[derive(Default)]
pub struct Impairment<'a> {
    pub begins: Nanos,
    /// When the fault was healed. From then on, its nodes have to recover.
    pub healed: Nanos,
    /// When the fault's nodes count for a quorum again.
    pub ends: Nanos,
    /// The nodes that are away.
    pub impaired: BTreeSet<&'a str>,
    /// The nodes that the fault disturbs, even if they count for a quorum.
    pub disturbed: BTreeSet<&'a str>,
    /// Whether the fault removes the disturbed nodes from the cluster.
    pub removes: bool,
    /// Whether the fault's nodes may win elections that they cannot use.
    pub is_erratic: bool,
    /// Whether the fault only delays messages or syncs.
    pub is_delay: bool,
    /// Its delay, if the store has to serve in spite of that; otherwise zero.
    pub harmless_delay: Duration,
    /// Nodes that may vote during this period only.
    pub joins: &'a [String],
}

/// A period in which no fault begins or ends.
struct Span {
    period: Period,
    /// Since when the same majority has been available; absent without a quorum.
    majority_since: Option<Nanos>,
    disturbed: BTreeSet<String>,
    removed: BTreeSet<String>,
    is_erratic: bool,
    harmless_delay: Duration,
    has_joined_node: bool,
}

/// The periods with and without a quorum. By default, nothing is ever due.
#[derive(Default)]
pub struct Availability {
    /// In order and without gaps, from 0 to the end of time.
    spans: Vec<Span>,
    /// When the first fault began that does more than delay messages or syncs.
    pub disturbed_from: Option<Nanos>,
}

impl Availability {
    /// Divides the run at each start and end of `faults`, which are ordered by their starts. A quorum has a majority of the `nodes`, and
    /// one of the `members`.
    pub fn new(
        nodes: &[String],
        members: &[String],
        tolerance: Tolerance,
        faults: &[Impairment<'_>],
    ) -> Availability {
        let edges = faults.iter().flat_map(|fault| [fault.begins, fault.healed, fault.ends]);
        let edges: BTreeSet<Nanos> = edges.chain([0, Nanos::MAX]).collect();
        let (mut in_force, mut pending) = (Vec::new(), faults.iter().peekable());
        // For each node: since when it has been in a majority.
        let mut available_since = vec![0; nodes.len()];
        let mut spans = Vec::new();
        let mut failover = Failover::new(tolerance);
        for (&from, &until) in edges.iter().zip(edges.iter().skip(1)) {
            while let Some(fault) = pending.next_if(|fault| fault.begins == from) {
                in_force.push(fault);
            }
            in_force.retain(|fault: &&Impairment<'_>| fault.ends > from);
            let out = BTreeSet::from_iter(in_force.iter().flat_map(|fault| &fault.impaired).copied());
            let is_available = failover.covers(from, &out)
                && match tolerance.kinds {
                    [] => has_quorum(nodes, &in_force, &out) && has_quorum(members, &in_force, &out),
                    kinds => kinds.iter().all(|kind| {
                        let own = nodes.get(kind.members()).unwrap_or_default();
                        own.iter().filter(|node| !out.contains(node.as_str())).count() >= kind.quorum()
                    }),
                };
            for (node, since) in nodes.iter().zip(&mut available_since) {
                if !is_available || out.contains(node.as_str()) {
                    *since = until;
                }
            }

            let disturbed = |removes: bool| {
                let unhealed =
                    in_force.iter().filter(|fault| fault.healed > from && fault.removes == removes);
                let nodes = unhealed.flat_map(|fault| &fault.disturbed);
                nodes.map(|node| (*node).to_owned()).collect::<BTreeSet<String>>()
            };
            spans.push(Span {
                period: Period { from, until },
                majority_since: is_available.then(|| quorum_since(&available_since, tolerance.kinds)),
                disturbed: disturbed(false),
                removed: disturbed(true),
                is_erratic: in_force.iter().any(|fault| fault.is_erratic),
                harmless_delay: in_force.iter().map(|fault| fault.harmless_delay).sum(),
                has_joined_node: in_force.iter().any(|fault| !fault.joins.is_empty()),
            });
        }
        let disturbing = faults.iter().find(|fault| !fault.is_delay);
        let disturbed_from = disturbing.map(|fault| fault.begins);
        Availability { spans, disturbed_from }
    }

    /// Whether a quorum was available from the injection of a fault until it was healed. Absent if it was never injected.
    pub(crate) fn requires_progress(&self, window: &FaultWindow) -> Option<bool> {
        window.injected?;
        let (from, until) = (window.injecting, window.healed.unwrap_or(Nanos::MAX));
        let later = &self.spans[self.spans.partition_point(|span| span.period.until <= from)..];
        let mut during = later.iter().take_while(|span| span.period.from < until.max(from + 1));
        Some(during.all(|span| span.majority_since.is_some()))
    }

    /// The longest periods in which the same majority was available and `needs` held. They may overlap, and are ordered by their starts
    /// and by their ends.
    pub fn stretches(&self, needs: Needs<'_>) -> Vec<Period> {
        let mut stretches: Vec<Period> = Vec::new();
        let mut holds_since = 0;
        for span in &self.spans {
            let holds = match needs {
                Needs::Majority => true,
                Needs::Node(node) => !span.disturbed.contains(node) && !span.removed.contains(node),
                Needs::Place(node) => !span.disturbed.contains(node),
                Needs::AllBut(node) => {
                    span.disturbed.is_empty() && span.removed.iter().all(|other| other == node)
                }
                Needs::AllNodes => {
                    span.disturbed.is_empty() && span.removed.is_empty() && !span.has_joined_node
                }
            };
            let until = span.period.until;
            let Some(since) = span.majority_since.filter(|_| holds) else {
                holds_since = until;
                continue;
            };
            let from = since.max(holds_since);
            match stretches.last_mut() {
                Some(last) if last.from >= from => last.until = until,
                _ => stretches.push(Period { from, until }),
            }
        }
        stretches
    }

    /// The periods with a quorum in which nothing gives a reason for one election after another.
    pub fn steady_periods(&self) -> impl Iterator<Item = Period> {
        let is_steady = |span: &&Span| span.majority_since.is_some() && !span.is_erratic;
        self.spans.iter().filter(is_steady).map(|span| span.period)
    }

    /// The delays at this time that are too short to excuse the store.
    pub fn harmless_delay(&self, time: Nanos) -> Duration {
        let span = self.spans.iter().find(|span| time < span.period.until);
        span.map_or(Duration::ZERO, |span| span.harmless_delay)
    }

    /// Total time without a quorum until `end`.
    pub fn time_without_quorum(&self, end: Nanos) -> Nanos {
        let run = Period { from: 0, until: end };
        let without = self.spans.iter().filter(|span| span.majority_since.is_none());
        without.map(|span| span.period.within(run).length()).sum()
    }
}

/// Since when the same quorum has been available, from that time for each node.
fn quorum_since(available_since: &[Nanos], kinds: &[Kind]) -> Nanos {
    let of = |nodes: &[Nanos], needed: usize| {
        let mut longest_first = nodes.to_vec();
        longest_first.sort_unstable();
        longest_first[..needed].last().copied().unwrap_or_default()
    };
    let of_kinds = kinds.iter().map(|kind| of(&available_since[kind.members()], kind.quorum()));
    of_kinds.max().unwrap_or_else(|| of(available_since, available_since.len() / 2 + 1))
}

/// Whether a quorum is available with all these faults in force. A joining node may or may not have its vote yet, so
/// the permanent nodes have to suffice in both cases.
fn has_quorum(nodes: &[String], faults: &[&Impairment<'_>], out: &BTreeSet<&str>) -> bool {
    let is_out = |node: &&String| out.contains(node.as_str());
    let joined = faults.iter().flat_map(|fault| fault.joins);
    let voters = nodes.len() + joined.filter(is_out).count();
    2 * nodes.iter().filter(|node| !is_out(node)).count() > voters
}
