//! Which nodes each fault keeps from serving, and for how long. The timeline is made from that.

use std::collections::BTreeSet;
use std::time::Duration;

use analysis::lag;
use analysis::timeline::{Availability, Impaired, Impairment, Tolerance};
use record::requests::Act;
use record::{FaultWindow, Nanos, NodeSample, Role};

use super::{Conduct, Cut, Data, Impact};

/// Every store must work with this much extra latency in each direction.
pub const HARMLESS_DELAY_MAX: Duration = Duration::from_millis(50);
/// Maximum age of a node's last sample before a fault: two samples that both took until their timeout.
const SAMPLE_AGE_MAX: Nanos = 2_000_000_000;
/// Delays are harmless while they add up to this part of the failover time. A write meets each of them up to four times.
const DELAYS_PER_FAILOVER: u32 = 4;
/// A request meets a delay of its client's link up to so many times: in one round trip for itself, and in three for a new connection.
const DELAYS_PER_CONNECTION: u32 = 8;

/// When a write that began after some time was first acknowledged by any node, or first acknowledged or returned by this one.
type FirstServed<'a> = &'a dyn Fn(Option<&str>, Nanos) -> Option<Nanos>;

/// A fault, and what it has hit.
#[derive(Clone, Copy)]
pub struct InjectedFault<'a> {
    pub window: &'a FaultWindow,
    pub fault: Conduct,
    /// If the fault has hit only the links between two sides: how many of its targets are on the first.
    pub first_side: Option<usize>,
}

/// When a store has to serve under these faults. The ordered `samples` tell who led during each. If there are members `without_data`
/// beside the `nodes`, a quorum has a majority of the `nodes` and one of all members.
pub fn availability(
    nodes: &[String],
    without_data: &[String],
    tolerance: Tolerance,
    faults: &[InjectedFault<'_>],
    samples: &[NodeSample],
    first_served: FirstServed<'_>,
) -> Availability {
    let joining = faults.iter().flat_map(|injected| injected.joins());
    let members = [nodes, without_data].concat();
    let all_nodes: Vec<String> = members.iter().chain(joining).cloned().collect();
    let mut timed = Vec::from_iter(faults.iter().filter_map(|one| Some((one.begins()?, *one))));
    timed.sort_by_key(|(begins, ..)| *begins);
    let mut all = Vec::<Impairment<'_>>::new();
    for (begins, injected) in timed {
        let InjectedFault { window, fault, .. } = injected;
        let in_force = all.iter().filter(|earlier| earlier.healed > begins);
        let impact = impact(tolerance, fault, in_force.map(|earlier| earlier.harmless_delay).sum());
        let half = || tolerance.failover_time.and(injected.smaller_half());
        let side = injected.smaller_side().or_else(half);
        let has_sides = side.is_some();
        let impaired = side.or_else(|| impaired(&members, &all_nodes, window, impact, tolerance, samples));
        all.push(Impairment {
            begins,
            // A simulated node may be killed and restarted at the same instant, and has been away all the same.
            healed: window.healed.unwrap_or(Nanos::MAX).max(begins + 1),
            ends: injected.ends(samples, first_served).max(begins + 1),
            disturbed: if has_sides || impact == Impact::Leader {
                window.targets.iter().map(String::as_str).collect()
            } else {
                impaired.clone().unwrap_or_default()
            },
            impaired,
            removes: fault.effects.removes_member,
            is_erratic: impact != Impact::None && !takes_away(fault),
            is_delay: fault.delay.is_some(),
            harmless_delay: fault.delay.filter(|_| impact == Impact::None).unwrap_or_default(),
            joins: injected.joins(),
        });
        all.extend(injected.silences(samples));
    }
    all.sort_by_key(|impairment| impairment.begins);
    Availability::new(nodes, &members, tolerance, &all)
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

    /// When its effect ends. A node that lost part of its log does not count until its index shows that a leader has restored it, or
    /// without an index, until it has served a newer write.
    fn ends(self, samples: &[NodeSample], first_served: FirstServed<'_>) -> Nanos {
        let healed = self.window.healed.unwrap_or(Nanos::MAX);
        let restored = |node: &String| {
            let served = first_served(None, healed)?;
            match lag::committed(samples, served) {
                Some(committed) => lag::caught_up(samples, node, served, committed),
                None => first_served(Some(node), healed),
            }
        };
        let is_altered = self.fault.effects.data != Data::Kept;
        let altered = self.window.targets.iter().filter(|_| is_altered);
        altered.fold(healed, |ends, node| restored(node).unwrap_or(Nanos::MAX).max(ends))
    }

    /// A command may take a node away for as long as it likes. So a node that has stopped answering while one was in force need not serve
    /// until it answers again. The cluster has to.
    fn silences(self, samples: &'a [NodeSample]) -> Vec<Impairment<'a>> {
        let (from, healed) = (self.window.injecting, self.window.healed.unwrap_or(Nanos::MAX));
        let targets = self.window.targets.iter().filter(|_| self.fault.is_command);
        let silence = |node: &'a String| {
            let later = &samples[samples.partition_point(|sample| sample.time < from)..];
            let own = later.iter().filter(|sample| sample.node == *node);
            let meanwhile =
                own.clone().take_while(|sample| sample.time <= healed.saturating_add(SAMPLE_AGE_MAX));
            let silent = meanwhile.filter(|sample| !sample.is_answer()).last()?.time;
            let mut answers = own.filter(|sample| sample.time > silent && sample.is_answer());
            let ends = answers.next().map_or(Nanos::MAX, |sample| sample.time);
            Some(Impairment {
                begins: from,
                healed: ends,
                ends,
                impaired: Some(BTreeSet::new()),
                disturbed: BTreeSet::from([node.as_str()]),
                removes: false,
                is_erratic: false,
                is_delay: false,
                harmless_delay: Duration::ZERO,
                joins: &[],
            })
        };
        targets.filter_map(silence).collect()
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

/// The nodes that a fault keeps from serving, among the permanent and the joining ones.
fn impaired<'a>(
    permanent: &[String],
    all_nodes: &'a [String],
    window: &FaultWindow,
    impact: Impact,
    tolerance: Tolerance,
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
        // Any node may lead a shard that the samples do not show.
        Impact::Leader | Impact::TargetsOrLeader if tolerance.shard_failures.is_some() => None,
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
    let recent = before.iter().rev().take_while(|sample| sample.time + SAMPLE_AGE_MAX >= from);
    let last = recent.filter(|sample| known.insert(sample.node.as_str()));
    let meanwhile = later.iter().take_while(|sample| sample.time <= until);
    let mut leaders = last.chain(meanwhile).filter(|sample| sample.role == Role::Leader).peekable();
    leaders.peek().is_none() || leaders.any(|leader| targets.contains(leader.node.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::tests::window;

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
