//! Whether nodes keep up with each other, according to their samples.

use record::{Nanos, NodeSample};

use super::Period;

/// The applied index of one node over time, and the periods in which it had to keep up.
pub struct Applied<'a> {
    /// The name of the node.
    pub node: &'a str,
    /// The time of each poll, with the index if the node has answered.
    polls: Vec<(Nanos, Option<u64>)>,
    answers: Vec<(Nanos, u64)>,
    /// The periods in which the node had to keep up, ordered by their starts and by their ends.
    stretches: Vec<Period>,
}

/// A node that has not applied in time what another one had.
#[derive(Debug, PartialEq, Eq)]
pub struct Lag<'a> {
    /// The node that is behind.
    pub node: &'a str,
    /// The last applied index of `node`; absent if it did not answer in `period`.
    pub applied: Option<u64>,
    /// The node that is ahead.
    pub ahead: &'a str,
    /// The applied index of `ahead` at the start of `period`.
    pub wanted: u64,
    /// The period in which `node` was seen to stay below `wanted`.
    pub period: Period,
}

impl<'a> Applied<'a> {
    /// Extracts the applied indexes of `node` from the samples of all nodes, in order of time.
    pub fn of(node: &'a str, samples: &[NodeSample], stretches: Vec<Period>) -> Applied<'a> {
        let own = samples.iter().filter(|sample| sample.node == node);
        let polls: Vec<_> =
            own.map(|sample| (sample.time, sample.is_answer().then_some(sample.applied))).collect();
        let answers = polls.iter().filter_map(|(time, applied)| Some((*time, (*applied)?)));
        Applied { node, answers: answers.collect(), polls, stretches }
    }

    /// The stretch that contains `period`.
    fn stretch_around(&self, period: Period) -> Option<Period> {
        let ended = self.stretches.partition_point(|stretch| stretch.until < period.until);
        let stretch = self.stretches.get(ended)?;
        (stretch.from <= period.from).then_some(*stretch)
    }

    /// The last applied index that the node reported within `from..=until`.
    fn last_answer(&self, from: Nanos, until: Nanos) -> Option<u64> {
        let known = self.answers.partition_point(|(time, _)| *time <= until);
        let (time, applied) = self.answers[..known].last()?;
        (*time >= from).then_some(*applied)
    }

    /// The index that the node had at the start of `period` and still had at its end, if it had to keep up all that time.
    fn kept(&self, period: Period) -> Option<u64> {
        let stretch = self.stretch_around(period)?;
        let before = self.last_answer(stretch.from, period.from)?;
        Some(before.min(self.last_answer(period.from, period.until)?))
    }

    /// The first time that this node lacked for `limit` what one of `all` had applied, while both had to keep up.
    pub fn first_lag(&self, all: &[Applied<'a>], limit: Nanos) -> Option<Lag<'a>> {
        self.polls.iter().find_map(|&(until, _)| {
            let from = until.checked_sub(limit)?;
            let period = Period { from, until };
            self.stretch_around(period)?;
            let others = all.iter().filter(|other| other.node != self.node);
            let kept = others.filter_map(|other| Some((other.kept(period)?, other.node)));
            let (wanted, ahead) = kept.max()?;
            let applied = self.last_answer(from, until);
            (applied.unwrap_or(0) < wanted).then_some(Lag { node: self.node, applied, ahead, wanted, period })
        })
    }
}

/// The highest index that any node had committed at `time`; `None` if the store has no index. `samples` are in order of time.
pub fn committed(samples: &[NodeSample], time: Nanos) -> Option<u64> {
    let before = samples.iter().take_while(|sample| sample.time <= time);
    let committed = before.map(|sample| sample.commit.max(sample.applied)).max();
    committed.filter(|index| *index > 0)
}

/// When a node had first applied more than was `committed` at `from`, and had no backlog. `None` if it never had.
pub fn caught_up(samples: &[NodeSample], node: &str, from: Nanos, committed: u64) -> Option<Nanos> {
    let later = samples.iter().enumerate().skip_while(|(_, sample)| sample.time <= from);
    let mut ahead = later.filter(|(_, sample)| sample.node == node && sample.applied > committed);
    ahead.find(|(at, _)| !has_backlog(samples, *at)).map(|(_, sample)| sample.time)
}

/// Whether the node of this sample is still being sent committed entries: it has no others, and a longer log is seen before its next
/// sample or since its last. A node that does not know how much it has lost must not vote yet.
fn has_backlog(samples: &[NodeSample], at: usize) -> bool {
    let own = &samples[at];
    let Some(log) = own.log.as_ref().filter(|log| log.last <= own.commit) else {
        return false;
    };
    let is_other = |sample: &&NodeSample| sample.node != own.node;
    let earlier = samples[..at].iter().rev().take_while(is_other);
    let around = earlier.chain(samples[at + 1..].iter().take_while(is_other));
    // A deposed leader may have entries that nobody will get.
    around
        .filter(|other| other.term >= own.term)
        .filter_map(|other| other.log.as_ref())
        .any(|other| other.last > log.last)
}

#[cfg(test)]
mod tests {
    use record::{NodeLog, Role};

    use super::*;

    /// n1 applies one entry per unit of time until 100.
    fn first_lag(n2: impl Fn(Nanos) -> Option<u64>, from: Nanos) -> Option<(Nanos, Option<u64>)> {
        let sample = |node, time, applied: Option<u64>| NodeSample {
            applied: applied.unwrap_or(0),
            ..NodeSample::bare(node, time, applied.map_or(Role::Unreachable, |_| Role::Follower))
        };
        let both = |time| [sample("n1", time, Some(time)), sample("n2", time, n2(time))];
        let samples: Vec<NodeSample> = (0..100).flat_map(both).collect();
        let applied = |node, from| Applied::of(node, &samples, vec![Period { from, until: 100 }]);
        let all = [applied("n1", 0), applied("n2", from)];
        assert_eq!(all[0].first_lag(&all, 10), None);
        let lag = all[1].first_lag(&all, 10)?;
        Some((lag.period.until, lag.applied))
    }

    #[test]
    fn a_node_may_lag_by_the_deadline_while_it_has_to_keep_up() {
        assert_eq!(first_lag(|time| Some(time.saturating_sub(10)), 0), None);
        assert_eq!(first_lag(|time| Some(time / 2), 0), Some((21, Some(10))), "too slow");
        assert_eq!(first_lag(|time| Some(time.min(5)), 50), Some((60, Some(5))), "stuck");
        assert_eq!(first_lag(|time| (time >= 59).then_some(time), 50), None);
        assert_eq!(first_lag(|time| (time >= 61).then_some(time), 50), Some((60, None)));
    }

    #[test]
    fn a_restored_node_has_not_caught_up_while_it_is_sent_committed_entries() {
        let sample = |node, time, [commit, last]: [u64; 2]| NodeSample {
            commit,
            applied: commit,
            log: Some(NodeLog { voted_for: None, start: (0, 0), runs: vec![(1, 1)], last, durable: last }),
            ..NodeSample::bare(node, time, Role::Follower)
        };
        let caught_up_with = |restored, other| {
            let rounds = (0..).zip([([10, 10], [50, 52]), ([55, 55], [60, 62]), (restored, other)]);
            let samples =
                rounds.flat_map(|(time, (n1, n2))| [sample("n1", time, n1), sample("n2", time, n2)]);
            caught_up(&Vec::from_iter(samples), "n1", 0, 50)
        };
        assert_eq!(caught_up_with([65, 65], [70, 72]), None);
        assert_eq!(caught_up_with([65, 66], [70, 72]), Some(2), "under load");
        assert_eq!(caught_up_with([72, 72], [72, 72]), Some(2), "idle");
    }
}
