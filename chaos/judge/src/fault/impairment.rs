//! Which nodes each fault keeps from serving, and for how long. The timeline is made from that.

use std::collections::BTreeSet;
use std::time::Duration;

use analysis::lag;
use analysis::timeline::{Assumptions, Availability, Impairment, Tolerance, Unknown, named};
use record::requests::Act;
use record::{FaultWindow, Nanos, NodeSample, Role};

use super::{Conduct, Cut, Data, Impact};

/// Every store must work with this much extra latency in each direction.
pub const HARMLESS_DELAY_MAX: Duration = Duration::from_millis(50);
/// Maximum age of a node's last sample before a fault: two samples that both took until their timeout.
pub(crate) const SAMPLE_AGE_MAX: Nanos = 2_000_000_000;
/// Delays are harmless while they add up to this part of the failover time. A write meets each of them up to four times.
const DELAYS_PER_FAILOVER: u32 = 4;
/// A request meets a delay of its client's link up to so many times: in one round trip for itself, and in three for a new connection.
const DELAYS_PER_CONNECTION: u32 = 8;

/// What faults have met.
#[derive(Clone, Copy)]
pub struct Setting<'a> {
    /// The nodes that hold the data.
    pub nodes: &'a [String],
    /// The other members. A quorum has a majority of the `nodes` and one of all members.
    pub without_data: &'a [String],
    pub may_have_more_nodes: bool,
    pub tolerance: Tolerance,
    /// In order of time.
    pub samples: &'a [NodeSample],
    /// Whether their indexes never go back.
    pub has_one_log: bool,
    /// In bytes a second.
    pub load: u64,
    /// When a write that began after some time was first acknowledged by any node, or first acknowledged or returned by this one.
    pub first_served: &'a dyn Fn(Option<&str>, Nanos) -> Option<Nanos>,
    pub assumptions: &'a Assumptions,
}

/// A fault, and what it has hit.
#[derive(Clone, Copy)]
pub struct InjectedFault<'a> {
    pub window: &'a FaultWindow,
    pub fault: Conduct,
    /// If the fault has hit only the links between two sides: how many of its targets are on the first.
    pub first_side: Option<usize>,
}

/// When a store has to serve under these faults.
pub fn availability(faults: &[InjectedFault<'_>], setting: Setting<'_>) -> Availability {
    let Setting { nodes, tolerance, .. } = setting;
    let members = [nodes, setting.without_data].concat();
    let everyone = members.iter().chain(faults.iter().flat_map(|injected| injected.joins()));
    let everyone = BTreeSet::from_iter(everyone.map(String::as_str));
    let mut timed = Vec::from_iter(faults.iter().filter_map(|one| Some((one.begins()?, *one))));
    timed.sort_by_key(|(begins, ..)| *begins);
    let mut all = Vec::<Impairment<'_>>::new();
    for (begins, injected) in timed {
        let InjectedFault { window, fault, .. } = injected;
        let in_force = all.iter().filter(|earlier| earlier.healed > begins);
        let impact = impact(tolerance, fault, in_force.map(|earlier| earlier.harmless_delay).sum());
        // A simulated node may be killed and restarted at the same instant, and has been away all the same.
        let healed = window.healed.unwrap_or(Nanos::MAX).max(begins + 1);
        let targets = BTreeSet::from_iter(window.targets.iter().map(String::as_str));
        let side = injected.smaller_side().or_else(|| tolerance.failover_time.and(injected.smaller_half()));
        let (impaired, disturbed) = match (side, impact) {
            (Some(side), _) => (side, targets),
            (_, Impact::None) if fault.is_command => (BTreeSet::new(), targets),
            (_, Impact::None) => (BTreeSet::new(), BTreeSet::new()),
            (_, Impact::Minority) if 2 * targets.len() > members.len() => {
                (&everyone - &targets, &everyone - &targets)
            }
            (_, Impact::Targets | Impact::Minority) => (targets.clone(), targets),
            _ if fault.carries(setting.load) => (BTreeSet::new(), targets),
            _ => {
                let Strain { takes_targets, stops_until, disturbs_all } = injected.strain(impact, setting);
                all.extend(stops_until.map(|until| until.max(begins + 1)).map(|until| Impairment {
                    begins,
                    healed: until,
                    ends: until,
                    impaired: everyone.clone(),
                    is_delay: fault.delay.is_some(),
                    ..Impairment::default()
                }));
                let impaired = if takes_targets { targets.clone() } else { BTreeSet::new() };
                (impaired, if disturbs_all { everyone.clone() } else { targets })
            }
        };
        all.push(Impairment {
            begins,
            healed,
            ends: injected.ends(setting).max(healed),
            impaired,
            disturbed,
            removes: fault.effects.removes_member,
            is_erratic: fault.is_command || impact != Impact::None && !takes_away(fault),
            is_delay: fault.delay.is_some(),
            harmless_delay: fault.delay.filter(|_| impact == Impact::None).unwrap_or_default(),
            joins: injected.joins(),
        });
    }
    Availability::new(nodes, &members, tolerance, &all)
}

/// What a fault does that neither ends its nodes nor cuts them off from a majority.
struct Strain {
    takes_targets: bool,
    /// Until when the store need not serve at all.
    stops_until: Option<Nanos>,
    disturbs_all: bool,
}

impl<'a> InjectedFault<'a> {
    /// When its effect begins; `None` without targets. It may take nodes down one by one before it counts as injected, and so may a fault
    /// that fails halfway. A node whose data is being copied serves until the copy is restored.
    fn begins(self) -> Option<Nanos> {
        let from = match self.fault.effects.data {
            Data::Restored => self.window.healing?,
            _ => self.window.injecting,
        };
        (!self.window.targets.is_empty()).then_some(from)
    }

    /// When its effect ends. A node that lost part of its log does not count until its index shows that a leader has restored it. Without
    /// an index, it may lack something until it has served a newer write.
    fn ends(self, Setting { samples, has_one_log, first_served, assumptions, .. }: Setting<'_>) -> Nanos {
        let healed = self.window.healed.unwrap_or(Nanos::MAX);
        let restored = |node: &String| match lag::committed(samples, Nanos::MAX).filter(|_| has_one_log) {
            Some(_) => {
                let served = first_served(None, healed)?;
                lag::caught_up(samples, node, served, lag::committed(samples, served).unwrap_or(0))
            }
            None if assumptions.grant(Unknown::Lag, || named(self.window)) => {
                first_served(Some(node), healed)
            }
            None => Some(healed),
        };
        let is_altered = self.fault.effects.data != Data::Kept;
        let altered = self.window.targets.iter().filter(|_| is_altered);
        altered.fold(healed, |ends, node| restored(node).unwrap_or(Nanos::MAX).max(ends))
    }

    /// The record shows that such a fault keeps a store from serving only if it lets no request through in time, and has hit the only leader.
    fn strain(self, impact: Impact, setting: Setting<'_>) -> Strain {
        let InjectedFault { window, fault, .. } = self;
        let may = || {
            let unknown = if fault.is_command { Unknown::Command } else { Unknown::Strain };
            setting.assumptions.grant(unknown, || named(window))
        };
        let healed = window.healed.unwrap_or(Nanos::MAX);
        if impact == Impact::Cluster {
            // A command may have taken away nodes that the run does not know, until the store has served again.
            let is_blind = window.lacks_heal && setting.may_have_more_nodes;
            let served =
                || (setting.first_served)(None, healed.saturating_add(SAMPLE_AGE_MAX)).unwrap_or(Nanos::MAX);
            let stops_until = may().then(|| if is_blind { served() } else { healed });
            return Strain { takes_targets: false, stops_until, disturbs_all: true };
        }
        let blocks = fault.skew.is_none()
            && fault.delay.is_none_or(|delay| 2 * delay >= setting.tolerance.timeout)
            && fault.throughput.is_none_or(|limit| limit < setting.load);
        // Any node may lead a shard that the samples do not show.
        let leaders = if setting.tolerance.shard_failures.is_some() {
            Vec::new()
        } else {
            leaders(window, setting.samples)
        };
        let (hit, others): (Vec<_>, Vec<_>) =
            leaders.into_iter().partition(|one| window.targets.contains(&one.node));
        let last = hit.into_iter().max_by_key(|one| one.time);
        let disturbs_all = others.is_empty() || last.is_some();
        let shown = last.filter(|_| blocks).map(|last| {
            let successors = others.iter().filter(|other| other.term >= last.term).map(|other| other.time);
            successors.fold(healed.min(last.time + SAMPLE_AGE_MAX / 2), Nanos::min)
        });
        Strain {
            takes_targets: impact == Impact::TargetsOrLeader && (blocks || may()),
            stops_until: if disturbs_all && shown != Some(healed) && may() { Some(healed) } else { shown },
            disturbs_all,
        }
    }

    /// The nodes that it adds to the cluster.
    fn joins(self) -> &'a [String] {
        if self.fault.effects.adds_member { &self.window.targets } else { &[] }
    }

    /// The smaller side of a cut between two sides. The other nodes are connected without it.
    fn smaller_side(self) -> Option<BTreeSet<&'a str>> {
        let first = self.first_side.filter(|_| takes_away(self.fault))?;
        let (one, other) = self.window.targets.split_at_checked(first)?;
        let side = if one.len() <= other.len() { one } else { other };
        Some(side.iter().map(String::as_str).collect())
    }

    /// The smaller half of a bridge, whose first node connects the halves. The other nodes are connected without it.
    fn smaller_half(self) -> Option<BTreeSet<&'a str>> {
        let is_bridge = self.fault.cut == Some(Cut::Bridge);
        let order = &self.window.targets;
        let half = order.get(order.len() / 2 + 1..)?;
        // A cut between two nodes is recorded as a bridge too.
        let half = (is_bridge && !half.is_empty()).then_some(half)?;
        Some(half.iter().map(String::as_str).collect())
    }
}

/// The impact of a fault while harmless ones already add this delay. Only the failover time tells what is slow for a store, and only
/// their timeout what is slow for its clients.
fn impact(tolerance: Tolerance, fault: Conduct, delayed: Duration) -> Impact {
    let fits = |delay| (delayed + delay) * DELAYS_PER_CONNECTION <= tolerance.timeout;
    let impact = match fault.impact {
        _ if fault.is_of_clients && fault.delay.is_some_and(fits) => return Impact::None,
        _ if tolerance.settle_time.is_some() && fault.request == Some(Act::Transfer) => Impact::Cluster,
        Impact::Targets if !tolerance.is_reference && !takes_away(fault) => Impact::TargetsOrLeader,
        impact => impact,
    };
    let Some(failover_time) = tolerance.failover_time else {
        return impact;
    };
    let harmless = failover_time / DELAYS_PER_FAILOVER;
    let harmless = if tolerance.survives_delays { harmless } else { harmless.min(HARMLESS_DELAY_MAX) };
    let keeps_up = tolerance.survives_slow_disks || !fault.is_of_disk;
    match (fault.delay, impact) {
        (Some(delay), _) if keeps_up && delayed + delay <= harmless => Impact::None,
        (Some(_), Impact::None | Impact::Targets) => Impact::TargetsOrLeader,
        (_, impact) => impact,
    }
}

/// Whether a fault ends, suspends or cuts off its nodes, instead of making them slow or unreliable.
fn takes_away(fault: Conduct) -> bool {
    fault.cut.is_some() || fault.effects.is_outage()
}

/// The samples of the nodes that led when a fault began, or while it was in force.
fn leaders<'a>(window: &FaultWindow, samples: &'a [NodeSample]) -> Vec<&'a NodeSample> {
    let (from, until) = (window.injecting, window.healed.unwrap_or(Nanos::MAX));
    let (before, later) = samples.split_at(samples.partition_point(|sample| sample.time < from));
    // Only the last sample of each node counts.
    let mut known = BTreeSet::new();
    let recent = before.iter().rev().take_while(|sample| sample.time + SAMPLE_AGE_MAX >= from);
    let last = recent.filter(|sample| known.insert(sample.node.as_str()));
    let meanwhile = later.iter().take_while(|sample| sample.time <= until);
    last.chain(meanwhile).filter(|sample| sample.role == Role::Leader).collect()
}
