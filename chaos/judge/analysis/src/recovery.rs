//! How fast a cluster recovered from each fault, as seen by clients and in samples.

use std::collections::BTreeMap;

use record::outage::OUTAGE_MIN;
use record::{Event, FaultWindow, Nanos, NodeSample, Recovery, Role};

use super::Period;
use super::throughput::Throughput;
use super::timeline::Availability;
use super::writes::Writes;

/// Fills in the recovery of every fault. `end` is the end of the load. The cost in throughput is measured by `events`, if there are any.
/// With shards, a recovery lasts until the last of them takes writes.
pub fn measure(
    windows: &mut [FaultWindow],
    availability: &Availability,
    events: &[Event],
    writes: &Writes,
    shard_outages: &[Period],
    samples: &[NodeSample],
    end: Nanos,
) {
    let (leaders, progress) = (Leaders::from_samples(samples), NodeProgress::from_samples(samples));
    let mut throughput = Throughput::from_events(events, end);
    let spans: Vec<(Nanos, Nanos)> =
        windows.iter().map(|window| attribution_period(window, windows, end)).collect();
    for (window, (from, until)) in windows.iter_mut().zip(spans) {
        let loss = throughput.loss_after(window.injecting, from, window.healed, until);
        let leader = leaders.next(from).filter(|leader| leader.at <= until);
        window.recovery = Recovery {
            new_leader: leader.map(|leader| leader.at - from),
            first_write: writes.first_ack_from(from).map(|at| at - from),
            converged: window.healed.and_then(|healed| progress.converged(healed).map(|at| at - healed)),
            longest_write_gap: writes.longest_gap(from, until).filter(|_| until >= from + OUTAGE_MIN),
            progress_required: availability.requires_progress(window),
            throughput_before: loss.map(|loss| loss.before as u64),
            throughput_back: loss.and_then(|loss| loss.recovered_after),
            lost_operations: loss.map(|loss| loss.operations),
        };
        let recovery = &mut window.recovery;
        for outage in shard_outages.iter().filter(|outage| outage.until > from && outage.from < until) {
            recovery.first_write = recovery.first_write.map(|first| first.max(outage.until - from));
            let gap = outage.within(Period { from, until }).length();
            recovery.longest_write_gap = recovery.longest_write_gap.map(|longest| longest.max(gap));
        }
    }
}

/// The period whose events are attributed to a fault.
fn attribution_period(window: &FaultWindow, all: &[FaultWindow], end: Nanos) -> (Nanos, Nanos) {
    // From the confirmation: while processes are killed one by one, writes still succeed.
    let from = window.injected.unwrap_or(window.injecting);
    // Until the next fault begins, since later events belong to that one.
    let later = all.iter().map(|other| other.injecting).filter(|at| *at > from);
    (from, later.min().unwrap_or(end).min(end))
}

/// The observed leaders, each with a later term than the one before.
pub struct Leaders<'a>(Vec<Leader<'a>>);

/// A leader, as first observed.
#[derive(Debug, Clone, Copy)]
pub struct Leader<'a> {
    /// When the leader was first observed.
    pub at: Nanos,
    /// The name of the leader. It may be a joining node, which only other nodes have reported.
    pub node: &'a str,
    pub term: u64,
}

impl<'a> Leaders<'a> {
    /// Finds the leaders in `samples`, which are in order of time.
    pub fn from_samples(samples: &'a [NodeSample]) -> Leaders<'a> {
        let mut leaders: Vec<Leader<'_>> = Vec::new();
        for sample in samples {
            let node = match sample.role {
                Role::Leader => Some(&sample.node),
                _ => sample.leader.as_ref(),
            };
            let is_later = leaders.last().is_none_or(|last| sample.term > last.term);
            leaders.extend(node.filter(|_| is_later).map(|node| Leader {
                at: sample.time,
                node,
                term: sample.term,
            }));
        }
        Leaders(leaders)
    }

    /// The first leader with a later term than any at `from`; nothing if there had been no leader until then.
    pub fn next(&self, from: Nanos) -> Option<Leader<'a>> {
        let later = self.0.partition_point(|leader| leader.at <= from);
        (later > 0).then(|| self.0.get(later).copied()).flatten()
    }

    /// The last leader before `period`, unless another one follows within it.
    pub fn throughout(&self, period: Period) -> Option<&'a str> {
        let last = self.0[..self.0.partition_point(|leader| leader.at <= period.until)].last()?;
        (last.at <= period.from).then_some(last.node)
    }

    /// The longest part of `period` in which each leader was replaced within `tenure`, with the number of its leaders.
    pub fn longest_churn(&self, period: Period, tenure: Nanos) -> Option<(Period, usize)> {
        let later = &self.0[self.0.partition_point(|leader| leader.at < period.from)..];
        let within = &later[..later.partition_point(|leader| leader.at <= period.until)];
        let series = within.chunk_by(|one, next| next.at - one.at < tenure);
        let series = series.filter_map(|series| {
            let (from, until) = (series.first()?.at, series.last()?.at);
            Some((Period { from, until }, series.len()))
        });
        series.max_by_key(|(period, _)| period.length())
    }
}

/// Commit and apply progress of the nodes.
struct NodeProgress<'a> {
    /// Each new highest commit index, with the time it was observed.
    commits: Vec<(Nanos, u64)>,
    /// The applied index of each node, with the time of the sample.
    applied: BTreeMap<&'a str, Vec<(Nanos, u64)>>,
}

impl<'a> NodeProgress<'a> {
    fn from_samples(samples: &'a [NodeSample]) -> NodeProgress<'a> {
        let mut progress = NodeProgress { commits: Vec::new(), applied: BTreeMap::new() };
        for sample in samples {
            if progress.commits.last().is_none_or(|(_, most)| sample.commit > *most) {
                progress.commits.push((sample.time, sample.commit));
            }
            let applied = progress.applied.entry(&sample.node).or_default();
            applied.extend(sample.is_answer().then_some((sample.time, sample.applied)));
        }
        progress
    }

    /// When every node had answered after `healed` and applied everything committed by then.
    fn converged(&self, healed: Nanos) -> Option<Nanos> {
        let seen = self.commits.partition_point(|(at, _)| *at <= healed);
        // Without an index, a response does not show that a node has caught up.
        let (_, committed) = self.commits[..seen].last().filter(|(_, committed)| *committed > 0)?;
        let caught_up = |applied: &Vec<(Nanos, u64)>| {
            let later = applied.partition_point(|(at, _)| *at < healed);
            let mut later = applied[later..].iter();
            later.find(|(_, applied)| applied >= committed).map(|(at, _)| *at)
        };
        let caught_up: Option<Vec<Nanos>> = self.applied.values().map(caught_up).collect();
        caught_up?.into_iter().max()
    }
}
