//! When a store has to serve, given all faults in force.
//!
//! It has to while the *same* majority is alive and connected. If another majority is available every moment, no election may ever finish.

use std::collections::BTreeSet;
use std::time::Duration;

use record::{FaultWindow, Nanos, NodeSample, Role};

use super::failover::Failover;
use super::latency::HARMLESS_DELAY_MAX;
use super::{Data, Fault, Impact};
use crate::analysis::{Period, lag};
use crate::syntax::{Links, Shape};
use crate::testbed::Route;

/// Maximum age of a node's last sample before a fault: two samples that both took until their timeout.
const SAMPLE_AGE_MAX: Nanos = 2_000_000_000;
/// Delays are harmless while they add up to this part of the failover time. A write meets each of them up to four times.
const DELAYS_PER_FAILOVER: u32 = 4;
/// A request meets a delay of its client's link up to so many times: in one round trip for itself, and in three for a new connection.
const DELAYS_PER_CONNECTION: u32 = 8;

/// When a write was first acknowledged after some time: by this node, or by any.
type FirstAck<'a> = &'a dyn Fn(Option<&str>, Nanos) -> Option<Nanos>;

/// The nodes that a fault keeps from serving. `None` if that is unknown.
pub(super) type Impaired<'a> = Option<BTreeSet<&'a str>>;

/// Which faults a store has to withstand.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tolerance {
    /// Whether the store has to serve while a minority is away.
    pub(crate) fails_over: bool,
    /// For a store with shards: the most nodes that may be away while it has to serve.
    pub(crate) shard_failures: Option<usize>,
    /// Whether the store is the reference store, whose leader steps down if its disk stalls.
    pub(crate) is_reference: bool,
    pub(crate) failover_time: Option<Duration>,
    /// How long the clients wait for an answer, or the deadline for one if that is shorter.
    pub(crate) timeout: Duration,
    /// Whether the store's failover time tells which delays are harmless.
    pub(crate) survives_delays: bool,
    /// Whether a node keeps up although its syncs are slow. One that syncs each write by itself falls behind without bound.
    pub(crate) survives_slow_disks: bool,
    /// How long all nodes have to be available before the store has to withstand the loss of one; absent if any majority serves.
    pub(crate) settle_time: Option<Duration>,
}

/// What a service needs, beside the same majority.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Needs<'a> {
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

/// A fault, and what it has hit.
#[derive(Clone, Copy)]
pub(crate) struct InjectedFault<'a> {
    pub(crate) window: &'a FaultWindow,
    pub(crate) fault: &'a Fault,
    /// If the fault has hit only the links between two sides: how many of its targets are on the first.
    pub(crate) first_side: Option<usize>,
}

/// The effect of a fault on the quorum, and its period.
struct ActiveFault<'a> {
    begins: Nanos,
    /// When the fault's nodes count for a quorum again.
    ends: Nanos,
    /// When the fault was healed. From then on, its nodes have to recover.
    healed: Nanos,
    impaired: Impaired<'a>,
    /// The nodes that the fault disturbs, even if they count for a quorum.
    disturbed: BTreeSet<&'a str>,
    /// Whether the fault removes the disturbed nodes from the cluster.
    removes: bool,
    /// Whether the fault's nodes may win elections that they cannot use.
    is_erratic: bool,
    /// Nodes that may vote during this period only.
    joins: &'a [String],
}

/// A period in which no fault begins or ends.
struct Span {
    period: Period,
    /// Since when the same majority has been available; absent without a quorum.
    majority_since: Option<Nanos>,
    disturbed: BTreeSet<String>,
    removed: BTreeSet<String>,
    is_erratic: bool,
    has_joined_node: bool,
}

/// The periods with and without a quorum.
pub(crate) struct Availability {
    /// In order and without gaps, from 0 to the end of time.
    spans: Vec<Span>,
}

impl Availability {
    /// The ordered `samples` tell who led during a fault, and `first_ack` when the cluster served after a given time. If there are
    /// members `without_data` beside the `nodes`, a quorum has a majority of the `nodes` and one of all members.
    pub(crate) fn new(
        nodes: &[String],
        without_data: &[String],
        tolerance: Tolerance,
        faults: &[InjectedFault<'_>],
        samples: &[NodeSample],
        first_ack: FirstAck<'_>,
    ) -> Availability {
        let joining = faults
            .iter()
            .flat_map(|injected| joins(injected.window, injected.fault));
        let members = [nodes, without_data].concat();
        let all_nodes: Vec<String> = members.iter().chain(joining).cloned().collect();
        let timed = faults
            .iter()
            .filter_map(|injected| Some((begins(injected.window, injected.fault)?, *injected)));
        let mut timed: Vec<_> = timed.collect();
        timed.sort_by_key(|(begins, ..)| *begins);
        let (mut active, mut delays) = (Vec::new(), Vec::new());
        for (begins, injected) in timed {
            let InjectedFault { window, fault, .. } = injected;
            // A simulated node may be killed and restarted at the same instant, and has been away all the same.
            let healed = window.healed.unwrap_or(Nanos::MAX).max(begins + 1);
            delays.retain(|(_, until)| *until > begins);
            let impact = tolerance.impact(fault, delays.iter().map(|(delay, _)| *delay).sum());
            if impact == Impact::None {
                delays.extend(fault.delay().map(|delay| (delay, healed)));
            }
            let impact = match impact {
                // Any node may lead a shard that the samples do not show.
                Impact::Leader | Impact::TargetsOrLeader if tolerance.shard_failures.is_some() => {
                    Impact::Cluster
                }
                impact => impact,
            };
            let half = || {
                injected
                    .smaller_half()
                    .filter(|_| tolerance.failover_time.is_some())
            };
            let side = injected.smaller_side().or_else(half);
            let impaired = side
                .clone()
                .or_else(|| impaired(&members, &all_nodes, window, impact, samples));
            let disturbed = if side.is_some() || impact == Impact::Leader {
                window.targets.iter().map(String::as_str).collect()
            } else {
                impaired.clone().unwrap_or_default()
            };
            active.push(ActiveFault {
                begins,
                ends: ends(window, fault, samples, first_ack).max(begins + 1),
                healed,
                impaired,
                disturbed,
                removes: fault.node_effects().removes_member,
                is_erratic: impact != Impact::None && !takes_away(fault),
                joins: joins(window, fault),
            });
        }
        Availability {
            spans: spans(nodes, &members, tolerance, &active),
        }
    }

    /// Whether a quorum was available from the injection of a fault until it was healed. Absent if it was never injected.
    pub(crate) fn requires_progress(&self, window: &FaultWindow) -> Option<bool> {
        window.injected?;
        let (from, until) = (window.injecting, window.healed.unwrap_or(Nanos::MAX));
        let later = &self.spans[self.spans.partition_point(|span| span.period.until <= from)..];
        let mut during = later
            .iter()
            .take_while(|span| span.period.from < until.max(from + 1));
        Some(during.all(|span| span.majority_since.is_some()))
    }

    /// The longest periods in which the same majority was available and `needs` held. They may overlap, and are ordered by their starts
    /// and by their ends.
    pub(crate) fn stretches(&self, needs: Needs<'_>) -> Vec<Period> {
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
    pub(crate) fn steady_periods(&self) -> impl Iterator<Item = Period> {
        let is_steady = |span: &&Span| span.majority_since.is_some() && !span.is_erratic;
        self.spans.iter().filter(is_steady).map(|span| span.period)
    }

    /// Total time without a quorum until `end`.
    pub(crate) fn time_without_quorum(&self, end: Nanos) -> Nanos {
        let run = Period { from: 0, until: end };
        let without = self.spans.iter().filter(|span| span.majority_since.is_none());
        without.map(|span| span.period.within(run).length()).sum()
    }
}

impl<'a> InjectedFault<'a> {
    /// The smaller side of a cut between two sides. The other nodes are connected without it.
    fn smaller_side(self) -> Option<BTreeSet<&'a str>> {
        let first = self.first_side.filter(|_| takes_away(self.fault))?;
        let (one, other) = self.window.targets.split_at_checked(first)?;
        let side = if one.len() <= other.len() { one } else { other };
        Some(side.iter().map(String::as_str).collect())
    }

    /// The smaller half of a bridge, whose first node connects the halves. The other nodes are connected without it.
    fn smaller_half(self) -> Option<BTreeSet<&'a str>> {
        let is_bridge = self.fault.on_links()?.route == Route::Cut(Shape::Bridge);
        let order = &self.window.targets;
        let half = order.get(order.len() / 2 + 1..)?;
        // A cut between two nodes is recorded as a bridge too.
        let half = (is_bridge && !half.is_empty()).then_some(half)?;
        Some(half.iter().map(String::as_str).collect())
    }
}

impl Tolerance {
    /// Whether earlier faults can excuse the store.
    pub(super) fn needs_to_settle(self) -> bool {
        self.settle_time.is_some()
    }

    /// The delay of a fault, if the store has to serve in spite of it.
    pub(crate) fn harmless_delay(self, fault: &Fault) -> Option<Duration> {
        fault
            .delay()
            .filter(|_| self.impact(fault, Duration::ZERO) == Impact::None)
    }

    /// The impact of a fault while harmless ones already add this delay. Only the failover time tells what is slow for a store, and only
    /// their timeout what is slow for its clients.
    fn impact(self, fault: &Fault, delayed: Duration) -> Impact {
        let is_of_clients = fault
            .on_links()
            .is_some_and(|links| links.route == Route::All(Links::Clients));
        let fits = |delay| (delayed + delay) * DELAYS_PER_CONNECTION <= self.timeout;
        let impact = match fault.impact() {
            _ if is_of_clients && fault.delay().is_some_and(fits) => return Impact::None,
            _ if self.needs_to_settle() && matches!(fault, Fault::Transfer(_)) => Impact::Cluster,
            Impact::Targets if !self.is_reference && !takes_away(fault) => Impact::TargetsOrLeader,
            impact => impact,
        };
        let Some(failover_time) = self.failover_time else {
            return impact;
        };
        let harmless = failover_time / DELAYS_PER_FAILOVER;
        let harmless = if self.survives_delays {
            harmless
        } else {
            harmless.min(HARMLESS_DELAY_MAX)
        };
        let keeps_up = self.survives_slow_disks || !matches!(fault, Fault::Disk(_));
        match (fault.delay(), impact) {
            (Some(delay), _) if keeps_up && delayed + delay <= harmless => Impact::None,
            (Some(_), Impact::None | Impact::Targets) => Impact::TargetsOrLeader,
            (_, impact) => impact,
        }
    }
}

/// Whether a fault ends, suspends or cuts off its nodes, instead of making them slow or unreliable.
fn takes_away(fault: &Fault) -> bool {
    let cuts = fault
        .on_links()
        .is_some_and(|links| matches!(links.route, Route::Cut(_)));
    cuts || fault.node_effects().is_outage()
}

/// The nodes that a fault adds to the cluster.
fn joins<'a>(window: &'a FaultWindow, fault: &Fault) -> &'a [String] {
    if fault.node_effects().adds_member {
        &window.targets
    } else {
        &[]
    }
}

/// Divides the run at each start and end of `faults`, which are ordered by their starts.
fn spans(
    nodes: &[String],
    members: &[String],
    tolerance: Tolerance,
    faults: &[ActiveFault<'_>],
) -> Vec<Span> {
    let edges = faults
        .iter()
        .flat_map(|fault| [fault.begins, fault.healed, fault.ends]);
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
        in_force.retain(|fault: &&ActiveFault<'_>| fault.ends > from);
        let out = out_of_service(&in_force);
        let is_available = failover.covers(from, &out)
            && out.is_some_and(|out| {
                has_quorum(nodes, &in_force, &out) && has_quorum(members, &in_force, &out)
            });
        for (node, since) in nodes.iter().zip(&mut available_since) {
            let mut impaired = in_force.iter().filter_map(|fault| fault.impaired.as_ref());
            if !is_available || impaired.any(|impaired| impaired.contains(node.as_str())) {
                *since = until;
            }
        }
        let mut longest_first = available_since.clone();
        longest_first.sort_unstable();
        let disturbed = |removes: bool| {
            let unhealed = in_force
                .iter()
                .filter(|fault| fault.healed > from && fault.removes == removes);
            let nodes = unhealed.flat_map(|fault| &fault.disturbed);
            nodes.map(|node| (*node).to_owned()).collect::<BTreeSet<String>>()
        };
        spans.push(Span {
            period: Period { from, until },
            majority_since: is_available.then(|| longest_first[nodes.len() / 2]),
            disturbed: disturbed(false),
            removed: disturbed(true),
            is_erratic: in_force.iter().any(|fault| fault.is_erratic),
            has_joined_node: in_force.iter().any(|fault| !fault.joins.is_empty()),
        });
    }
    spans
}

/// When the effect of a fault ends. A node that lost part of its log does not count until its index shows that a leader has restored it,
/// or without an index, until it has acknowledged a write.
fn ends(window: &FaultWindow, fault: &Fault, samples: &[NodeSample], first_ack: FirstAck<'_>) -> Nanos {
    match window.healed {
        Some(healed) if fault.node_effects().data != Data::Kept => {
            let restored = |node: &String| {
                let served = first_ack(None, healed)?;
                match lag::committed(samples, served) {
                    Some(committed) => lag::caught_up(samples, node, served, committed),
                    None => first_ack(Some(node), healed),
                }
            };
            let restored = window
                .targets
                .iter()
                .map(|node| restored(node).unwrap_or(Nanos::MAX));
            restored.max().unwrap_or(healed)
        }
        healed => healed.unwrap_or(Nanos::MAX),
    }
}

/// The nodes that these faults keep from serving.
fn out_of_service<'a>(faults: &[&ActiveFault<'a>]) -> Impaired<'a> {
    let mut out = BTreeSet::new();
    for fault in faults {
        out.extend(fault.impaired.as_ref()?);
    }
    Some(out)
}

/// Whether a quorum is available with all these faults in force. A joining node may or may not have its vote yet, so
/// the permanent nodes have to suffice in both cases.
fn has_quorum(nodes: &[String], faults: &[&ActiveFault<'_>], out: &BTreeSet<&str>) -> bool {
    let is_out = |node: &&String| out.contains(node.as_str());
    let joined = faults.iter().flat_map(|fault| fault.joins);
    let voters = nodes.len() + joined.filter(is_out).count();
    2 * nodes.iter().filter(|node| !is_out(node)).count() > voters
}

/// The nodes that a fault keeps from serving, among the permanent and the joining ones.
fn impaired<'a>(
    permanent: &[String],
    all_nodes: &'a [String],
    window: &FaultWindow,
    impact: Impact,
    samples: &[NodeSample],
) -> Impaired<'a> {
    let nodes = || all_nodes.iter().map(String::as_str);
    let is_target = |node: &&str| window.targets.iter().any(|target| target == node);
    let targets: BTreeSet<&str> = nodes().filter(is_target).collect();
    match impact {
        Impact::None => Some(BTreeSet::new()),
        Impact::Targets => Some(targets),
        Impact::Minority if 2 * targets.len() > permanent.len() => {
            Some(nodes().filter(|node| !targets.contains(node)).collect())
        }
        Impact::Minority => Some(targets),
        Impact::Cluster => None,
        Impact::Leader | Impact::TargetsOrLeader if may_have_led(&targets, window, samples) => None,
        Impact::Leader => Some(BTreeSet::new()),
        Impact::TargetsOrLeader => Some(targets),
    }
}

/// Whether one of `targets` led while a fault was in force, or the leader is unknown.
fn may_have_led(targets: &BTreeSet<&str>, window: &FaultWindow, samples: &[NodeSample]) -> bool {
    let (from, until) = (window.injecting, window.healed.unwrap_or(Nanos::MAX));
    let (before, later) = samples.split_at(samples.partition_point(|sample| sample.time < from));
    // Only the last sample of each node counts.
    let mut known = BTreeSet::new();
    let recent = before
        .iter()
        .rev()
        .take_while(|sample| sample.time + SAMPLE_AGE_MAX >= from);
    let last = recent.filter(|sample| known.insert(sample.node.as_str()));
    let meanwhile = later.iter().take_while(|sample| sample.time <= until);
    let mut leaders = last
        .chain(meanwhile)
        .filter(|sample| sample.role == Role::Leader)
        .peekable();
    leaders.peek().is_none() || leaders.any(|leader| targets.contains(leader.node.as_str()))
}

/// When the effect of a fault begins. It may take nodes down one by one before it counts as injected, and so may a
/// fault that fails halfway. A node whose data is being copied serves until the copy is restored. `None` if the fault
/// had no targets.
fn begins(window: &FaultWindow, fault: &Fault) -> Option<Nanos> {
    let from = match fault.node_effects().data {
        Data::Restored => window.healing?,
        _ => window.injecting,
    };
    (!window.targets.is_empty()).then_some(from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::tests::window;

    const SECOND: Nanos = 1_000_000_000;

    /// If polls time out, the last sample before a fault is more than a second old.
    #[test]
    fn an_old_sample_still_shows_who_led() {
        let fault = window(&["n2"], 10 * SECOND, 11 * SECOND);
        let may_have_led_after = |node: &str, age: Nanos| {
            let samples = [NodeSample::bare("n1", fault.injecting - age, Role::Leader)];
            may_have_led(&BTreeSet::from([node]), &fault, &samples)
        };
        assert!(may_have_led_after("n1", 3 * SECOND / 2));
        assert!(!may_have_led_after("n2", 3 * SECOND / 2));
        assert!(may_have_led_after("n2", 3 * SECOND), "the leader is unknown");
    }
}
