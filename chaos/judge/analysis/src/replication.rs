//! Who led when, and how far the followers had copied that leader, according to the samples.
//!
//! An index means something only within one history. Where a failover or a restart may roll data back, each leader has a history of its
//! own. So indexes are only compared between a follower and the single node that leads at that time.

use std::collections::BTreeMap;

use record::{Nanos, NodeSample, Role};

use super::Period;

/// A period in which a node was seen to lead, or could not be reached after that.
pub(crate) struct Leadership<'a> {
    /// The leader.
    pub node: &'a str,
    /// The time of the node's first sample as the leader.
    pub from: Nanos,
    /// A time before which the node did not lead yet. A sample is from some time after the one before it.
    pub began_after: Nanos,
    /// A time until which the node has certainly led: that of its last sample but one as the leader.
    pub(crate) certain_until: Nanos,
    /// The time of the node's last sample as the leader.
    pub(crate) last_seen: Nanos,
    /// The time of the node's restart or first sample in another role; `Nanos::MAX` without either.
    pub until: Nanos,
    /// The time and the index of each sample.
    indexes: Vec<(Nanos, u64)>,
}

/// A sample in which the index of a follower had changed.
struct Step<'a> {
    node: &'a str,
    time: Nanos,
    before: u64,
    applied: u64,
}

/// The leaderships of a run, and the progress of its followers.
pub struct Replication<'a> {
    /// The leaderships, ordered by start time.
    pub(crate) leaderships: Vec<Leadership<'a>>,
    /// The changes of the followers' indexes, in order of time.
    steps: Vec<Step<'a>>,
}

impl Leadership<'_> {
    fn contains(&self, time: Nanos) -> bool {
        (self.from..self.until).contains(&time)
    }

    /// The last time at which this leader had no more than `applied`.
    fn last_at_most(&self, applied: u64) -> Option<Nanos> {
        let known = self.indexes.partition_point(|(_, index)| *index <= applied);
        self.indexes[..known].last().map(|(time, _)| *time)
    }

    /// Whether a follower can have got this step from this leader.
    fn explains(&self, step: &Step<'_>) -> bool {
        let next = self.indexes.partition_point(|(time, _)| *time < step.time);
        self.indexes.get(next).is_some_and(|(_, index)| step.applied <= *index)
    }
}

impl<'a> Replication<'a> {
    /// From the samples of all nodes, in order of time. `restarts` has times and nodes: no sample need show that a node was down.
    pub fn new(samples: &'a [NodeSample], mut restarts: Vec<(Nanos, &'a str)>) -> Replication<'a> {
        restarts.sort_unstable();
        let mut restarts = restarts.into_iter().peekable();
        let (mut leaderships, mut steps) = (Vec::<Leadership<'_>>::new(), Vec::new());
        let (mut open, mut last_index) = (BTreeMap::<&str, usize>::new(), BTreeMap::new());
        let mut last_times = BTreeMap::<&str, [Nanos; 2]>::new();
        for sample in samples.iter().filter(|sample| sample.role != Role::Unreachable) {
            let (node, time, applied) = (sample.node.as_str(), sample.time, sample.applied);
            let times = last_times.entry(node).or_default();
            let [last_but_one, last] = *times;
            *times = [last, time];
            while let Some((at, restarted)) = restarts.next_if(|(at, _)| *at <= time) {
                last_index.remove(restarted);
                if let Some(number) = open.remove(restarted) {
                    leaderships[number].until = at;
                }
            }
            if sample.role == Role::Leader {
                let number = *open.entry(node).or_insert(leaderships.len());
                if number == leaderships.len() {
                    leaderships.push(Leadership {
                        node,
                        from: time,
                        began_after: last_but_one,
                        certain_until: time,
                        last_seen: time,
                        until: Nanos::MAX,
                        indexes: Vec::new(),
                    });
                }
                let leadership = &mut leaderships[number];
                leadership.certain_until = std::mem::replace(&mut leadership.last_seen, time);
                leadership.indexes.push((time, applied));
            } else if let Some(number) = open.remove(node) {
                leaderships[number].until = time;
            }
            // The first index after a restart or a demotion is the node's own.
            if sample.role != Role::Follower {
                last_index.remove(node);
            } else if let Some(before) = last_index.insert(node, applied).filter(|before| *before != applied)
            {
                steps.push(Step { node, time, before, applied });
            }
        }
        Replication { leaderships, steps }
    }

    /// Whether the followers report an index that was seen to follow a leader's index.
    pub(crate) fn has_indexes(&self) -> bool {
        self.steps.iter().any(|step| self.source_of(step).is_some())
    }

    /// The periods between two changes of leadership, each with the nodes that led.
    pub fn periods(&self) -> Vec<(Period, Vec<&'a str>)> {
        let mut edges: Vec<Nanos> = self.leaderships.iter().flat_map(|one| [one.from, one.until]).collect();
        edges.sort_unstable();
        edges.dedup();
        let periods = edges.windows(2).map(|pair| {
            let leaders = self.leaders_at(pair[0]).map(|leader| leader.node);
            (Period { from: pair[0], until: pair[1] }, leaders.collect())
        });
        periods.collect()
    }

    fn leaders_at(&self, time: Nanos) -> impl Iterator<Item = &Leadership<'a>> {
        self.leaderships.iter().filter(move |one| one.contains(time))
    }

    fn sole_leader_at(&self, time: Nanos) -> Option<&Leadership<'a>> {
        let mut leaders = self.leaders_at(time);
        leaders.next().filter(|_| leaders.next().is_none())
    }

    fn steps_in(&self, from: Nanos, until: Nanos) -> &[Step<'a>] {
        let later = &self.steps[self.steps.partition_point(|step| step.time < from)..];
        &later[..later.partition_point(|step| step.time <= until)]
    }

    /// The leader from which a follower has got this step, if that is certain.
    fn source_of(&self, step: &Step<'_>) -> Option<&Leadership<'a>> {
        self.sole_leader_at(step.time).filter(|leader| leader.explains(step))
    }

    /// When a follower was first seen to have all that its leader had at `since` or later.
    pub fn caught_up(&self, node: &str, since: Nanos) -> Option<Nanos> {
        let has_all = |step: &&Step<'_>| {
            let copied = || self.source_of(step)?.last_at_most(step.applied);
            step.node == node && copied().is_some_and(|until| until >= since)
        };
        self.steps_in(since, Nanos::MAX).iter().find(has_all).map(|step| step.time)
    }

    /// When a node was first seen to be the only leader, at `since` or later.
    pub(crate) fn leads_alone(&self, node: &str, since: Nanos) -> Option<Nanos> {
        let own = self.leaderships.iter().filter(|one| one.node == node && one.last_seen >= since);
        let mut times = own.flat_map(|one| &one.indexes).map(|(time, _)| *time);
        times.find(|time| *time >= since && self.sole_leader_at(*time).is_some())
    }

    /// Up to when the `new` leader had copied the `old` one, and still had those writes at its promotion.
    pub(crate) fn copied_until(&self, old: &Leadership<'_>, new: &Leadership<'_>) -> Option<Nanos> {
        let mut steps = self.steps_in(old.from, old.last_seen.min(new.from)).iter();
        let last = steps.rfind(|step| step.node == new.node && self.source_of(step).is_some())?;
        let (_, at_promotion) = new.indexes.first()?;
        Some(old.last_at_most(last.applied.min(*at_promotion))?.min(last.time))
    }

    /// Whether a leader's data may have become the cluster's data. Not so if another node has taken over, and no follower had copied
    /// it until then.
    pub(crate) fn prevails(&self, leader: &Leadership<'_>) -> bool {
        let successor = self.leaderships.iter().find(|other| other.until > leader.until);
        let Some(successor) = successor.filter(|successor| successor.node != leader.node) else {
            return true;
        };
        if !self.has_indexes() {
            return successor.from > leader.from;
        }
        let mut steps = self.steps_in(leader.from, leader.until.max(successor.from)).iter();
        steps.any(|step| {
            step.applied < step.before
                || self.source_of(step).is_some_and(|source| source.node == leader.node)
        })
    }
}
