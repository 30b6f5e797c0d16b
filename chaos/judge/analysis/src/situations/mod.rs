//! The situations that a run has reached: those in which replicated stores are known to go wrong.
//!
//! A pass says little if no read ever met a deposed leader. Situations are counted from what every store gives: the history, the periods
//! of the faults, and who led. They never decide the verdict of a run. A situation counts once for each fault or leader at which it arose,
//! however many operations were involved.

mod cells;
#[cfg(test)]
mod tests;
mod timeline;

use std::collections::BTreeMap;

use record::{Cells, Event, FaultWindow, Nanos, NodeSample};

use self::timeline::{Request, RunTimeline};

/// A crash this soon after an acknowledgement finds the write in the buffers of a store that does not sync before it responds.
const SOON_AFTER_ACKNOWLEDGEMENT: Nanos = 10_000_000;

/// What was observed in a run.
#[derive(Debug, Clone, Copy)]
pub struct Observed<'a> {
    /// The nodes that the cluster began with.
    pub nodes: &'a [String],
    /// The history.
    pub events: &'a [Event],
    /// The faults that took effect.
    pub faults: &'a [NodeFault<'a>],
    /// The samples of all nodes, in order of time.
    pub samples: &'a [NodeSample],
    /// T, the time that the store takes to fail over.
    pub failover_time: Nanos,
}

/// What one fault did to one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeFault<'a> {
    pub node: &'a str,
    /// What happened to the node.
    pub effect: Effect,
    /// Start of the injection.
    pub from: Nanos,
    /// Start of the healing; [`Nanos::MAX`] if the run ended first.
    pub until: Nanos,
}

/// The effects of faults that situations consist of.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// The process ended without warning.
    Crash,
    /// The process was asked to exit.
    Stop,
    /// The process was suspended.
    Pause,
    /// The node could not exchange messages with a majority. Clients still reached it.
    Cut,
    /// The node's disk stalled or was slow.
    SlowDisk,
    /// The node was removed from the cluster.
    Removal,
}

/// Effects that keep a node from taking part.
const OUTAGES: &[Effect] = &[Effect::Crash, Effect::Stop, Effect::Pause, Effect::Cut];
/// Effects after which a node restarts.
const ENDS: &[Effect] = &[Effect::Crash, Effect::Stop];
/// Effects that a leader survives without learning of its successor.
const ISOLATIONS: &[Effect] = &[Effect::Cut, Effect::Pause];

/// A situation, and what a run needs to reach it.
#[derive(Debug)]
pub struct Situation {
    /// The situation's name in records. Programs rely on it: never change one.
    pub name: &'static str,
    /// What happened, as a sentence without a full stop.
    pub about: &'static str,
    /// Whether the situation can be detected only if the leader is known.
    pub needs_leader: bool,
    /// Whether all nodes have to be down at once, which not every store survives.
    pub needs_total_outage: bool,
    /// The smallest cluster in which the situation can arise.
    pub nodes_min: u32,
    /// The faults that the situation requires: one effect of each list.
    pub needs: &'static [&'static [Effect]],
    count: fn(&RunTimeline<'_>) -> usize,
}

/// All situations.
pub const SITUATIONS: &[Situation] = &[
    Situation {
        name: "read_at_deposed_leader",
        about: "a read was sent to a leader that was still isolated after its successor's first write",
        needs_leader: true,
        needs_total_outage: false,
        nodes_min: 2,
        needs: &[ISOLATIONS],
        count: reads_at_deposed_leaders,
    },
    Situation {
        name: "read_at_paused_leader",
        about: "a read waited at a paused leader until it was resumed",
        needs_leader: true,
        needs_total_outage: false,
        nodes_min: 1,
        needs: &[&[Effect::Pause]],
        count: reads_at_paused_leaders,
    },
    Situation {
        name: "write_at_isolated_leader",
        about: "a write was sent to a leader that was cut off",
        needs_leader: true,
        needs_total_outage: false,
        nodes_min: 2,
        needs: &[&[Effect::Cut]],
        count: writes_at_isolated_leaders,
    },
    Situation {
        name: "short_leadership",
        about: "a leader lasted less than T",
        needs_leader: true,
        needs_total_outage: false,
        nodes_min: 2,
        needs: &[OUTAGES],
        count: short_leaderships,
    },
    Situation {
        name: "restart_during_election",
        about: "a node restarted during an election",
        needs_leader: true,
        needs_total_outage: false,
        nodes_min: 2,
        needs: &[ENDS],
        count: restarts_during_elections,
    },
    Situation {
        name: "crash_after_acknowledgement",
        about: "a crash came within 10 ms of an acknowledgement",
        needs_leader: false,
        needs_total_outage: false,
        nodes_min: 1,
        needs: &[&[Effect::Crash]],
        count: crashes_after_acknowledgements,
    },
    Situation {
        name: "all_down_with_writes_in_flight",
        about: "all nodes were down at once, with writes in flight",
        needs_leader: false,
        needs_total_outage: true,
        nodes_min: 1,
        needs: &[&[Effect::Crash]],
        count: total_outages,
    },
    Situation {
        name: "crash_with_slow_disk",
        about: "a node crashed while its disk was slow or stalled",
        needs_leader: false,
        needs_total_outage: false,
        nodes_min: 1,
        needs: &[&[Effect::Crash], &[Effect::SlowDisk]],
        count: crashes_with_slow_disks,
    },
    Situation {
        name: "lagging_node_needed",
        about: "a majority needed a node that had lagged",
        needs_leader: false,
        needs_total_outage: false,
        nodes_min: 3,
        needs: &[OUTAGES],
        count: lagging_nodes_needed,
    },
    Situation {
        name: "crash_during_catch_up",
        about: "a node that had lagged crashed within T of its return",
        needs_leader: false,
        needs_total_outage: false,
        nodes_min: 2,
        needs: &[&[Effect::Crash]],
        count: crashes_during_catch_up,
    },
    Situation {
        name: "removal_while_cut_off",
        about: "a member was removed while it was cut off",
        needs_leader: false,
        needs_total_outage: false,
        nodes_min: 3,
        needs: &[&[Effect::Removal], &[Effect::Cut]],
        count: removals_while_cut_off,
    },
];

/// How often each situation arose, by its name. Those that did not are absent.
pub type Reached = BTreeMap<&'static str, u64>;

/// Counts the situations of a run.
pub fn reached(observed: Observed<'_>) -> Reached {
    let timeline = RunTimeline::of(observed);
    let counts = SITUATIONS.iter().map(|one| (one.name, (one.count)(&timeline) as u64));
    counts.filter(|(_, count)| *count > 0).collect()
}

/// Counts the cells of these faults, which took effect in this order.
pub fn cells(observed: Observed<'_>, faults: &[&FaultWindow]) -> Cells {
    // Roles follow from the samples alone.
    let timeline = RunTimeline::of(Observed { events: &[], ..observed });
    Cells(cells::count(&timeline, faults))
}

/// The situations among `reached` that say nothing of leaders.
pub fn without_leaders(reached: Reached) -> Reached {
    let needs_leader = |name: &str| SITUATIONS.iter().any(|one| one.name == name && one.needs_leader);
    reached.into_iter().filter(|(name, _)| !needs_leader(name)).collect()
}

impl NodeFault<'_> {
    fn is_in_force(&self, time: Nanos) -> bool {
        (self.from..self.until).contains(&time)
    }
}

fn reads_at_deposed_leaders(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |fault: &&NodeFault<'_>| {
        timeline.first_write_of_successor(fault).is_some_and(|written| {
            let mut requests = timeline.requests_to(fault.node, written, fault.until);
            requests.any(|request| request.is_read)
        })
    };
    timeline.faults_of_leaders(ISOLATIONS).filter(is_reached).count()
}

fn reads_at_paused_leaders(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |pause: &&NodeFault<'_>| {
        let mut requests = timeline.requests_to(pause.node, pause.from, pause.until);
        requests.any(|request| request.is_read && request.ended >= pause.until)
    };
    timeline.faults_of_leaders(&[Effect::Pause]).filter(is_reached).count()
}

fn writes_at_isolated_leaders(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |cut: &&NodeFault<'_>| {
        let mut requests = timeline.requests_to(cut.node, cut.from, cut.until);
        requests.any(|request| !request.is_read)
    };
    timeline.faults_of_leaders(&[Effect::Cut]).filter(is_reached).count()
}

/// The first leader was elected before the first sample, so its age is unknown.
fn short_leaderships(timeline: &RunTimeline<'_>) -> usize {
    let later = timeline.leaderships.iter().skip(1);
    later
        .filter(|one| one.until != Nanos::MAX && one.until - one.from < timeline.observed.failover_time)
        .count()
}

/// An election lasts from the end of one leadership to the next, and takes a majority: without one, the restart only makes it possible.
fn restarts_during_elections(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |end: &&NodeFault<'_>| {
        let is_within =
            |pair: &[timeline::Leadership<'_>]| pair[0].until <= end.until && end.until < pair[1].from;
        timeline.leaderships.windows(2).any(is_within)
            && timeline.taking_part(end.until.saturating_sub(1)) >= timeline.majority()
    };
    timeline.faults(ENDS).filter(is_reached).count()
}

fn crashes_after_acknowledgements(timeline: &RunTimeline<'_>) -> usize {
    let is_reached =
        |at: &Nanos| timeline.writes.count_acked(at.saturating_sub(SOON_AFTER_ACKNOWLEDGEMENT), *at) > 0;
    timeline.crash_times().into_iter().filter(is_reached).count()
}

/// A write counts if it was sent while a majority still ran: no store can have accepted a later one.
fn total_outages(timeline: &RunTimeline<'_>) -> usize {
    let down = |at: Nanos| timeline.nodes_with(ENDS, at);
    let all = timeline.observed.nodes.len();
    let is_reached = |last: &Nanos| {
        let crashes = timeline.faults(ENDS).filter(|end| end.is_in_force(*last));
        let without_majority = crashes.map(|end| end.from).filter(|at| all - down(*at) < timeline.majority());
        let is_in_flight = |at: Nanos| {
            let is_pending = |request: &Request<'_>| !request.is_read && request.ended >= at;
            timeline.requests_between(0, at).iter().rev().any(is_pending)
        };
        down(*last) == all && without_majority.min().is_some_and(is_in_flight)
    };
    timeline.crash_times().into_iter().filter(is_reached).count()
}

fn crashes_with_slow_disks(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |crash: &&NodeFault<'_>| {
        let mut disks = timeline.faults(&[Effect::SlowDisk]);
        // A disk that is healed in the instant of the crash has synced nothing more.
        disks.any(|disk| disk.node == crash.node && disk.from < crash.from && crash.from <= disk.until)
    };
    timeline.faults(&[Effect::Crash]).filter(is_reached).count()
}

/// Counts the outages of a lagging node that was part of the only possible majority within T of its return.
fn lagging_nodes_needed(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |outage: &&NodeFault<'_>| {
        let soon = outage.until..=outage.until.saturating_add(timeline.observed.failover_time);
        let later = timeline.faults(OUTAGES).map(|other| other.from);
        let mut moments = later.filter(|at| soon.contains(at)).chain([outage.until]);
        moments.any(|at| !timeline.is_out(outage.node, at) && timeline.taking_part(at) == timeline.majority())
    };
    let can_spare_one = timeline.observed.nodes.len() > timeline.majority();
    timeline.outages_with_lag().filter(is_reached).count() * usize::from(can_spare_one)
}

fn crashes_during_catch_up(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |outage: &&NodeFault<'_>| {
        let soon = outage.until + 1..outage.until.saturating_add(timeline.observed.failover_time);
        let mut crashes = timeline.faults(&[Effect::Crash]);
        crashes.any(|crash| crash.node == outage.node && soon.contains(&crash.from))
    };
    timeline.outages_with_lag().filter(is_reached).count()
}

fn removals_while_cut_off(timeline: &RunTimeline<'_>) -> usize {
    let is_reached = |removal: &&NodeFault<'_>| {
        let mut cuts = timeline.faults(&[Effect::Cut]);
        cuts.any(|cut| cut.node == removal.node && cut.is_in_force(removal.from))
    };
    timeline.faults(&[Effect::Removal]).filter(is_reached).count()
}
