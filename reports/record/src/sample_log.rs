//! The samples of the nodes of a run so far, from real polls or simulated ones.

use std::borrow::Cow;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use crate::requests::Requests;
use crate::{Nanos, NodeSample, Role};

/// Time between two polls of a node.
pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// How often the index at which the states of all nodes are compared changes.
const COMPARISON_INTERVAL: Duration = Duration::from_millis(200);

/// Called for every sample, in order for each node. The callback runs under a lock, so it must return quickly.
pub type OnSample = Box<dyn FnMut(&NodeSample) + Send>;

/// All samples so far. Clones share them.
#[derive(Clone)]
pub struct SampleLog {
    shared: Arc<Mutex<Observations>>,
    requests: Requests,
}

struct Observations {
    samples: Vec<NodeSample>,
    /// The last sample of each node, unless it is down.
    latest: Vec<Option<NodeSample>>,
    /// The last sample of each node in which it responded.
    last_response: Vec<Option<NodeSample>>,
    /// Nodes without a process, as far as the runner knows.
    down: Vec<bool>,
    /// Number of polls of each node.
    polls: Vec<u64>,
    /// The index at which states are compared now, and when it was chosen.
    comparison_index: (u64, Nanos),
    on_sample: OnSample,
}

impl SampleLog {
    /// A log for this many nodes, without samples.
    pub fn new(nodes: usize, on_sample: OnSample) -> SampleLog {
        let observed = Observations {
            samples: Vec::new(),
            latest: vec![None; nodes],
            last_response: vec![None; nodes],
            down: vec![false; nodes],
            polls: vec![0; nodes],
            comparison_index: (0, 0),
            on_sample,
        };
        SampleLog { shared: Arc::new(Mutex::new(observed)), requests: Requests::default() }
    }

    /// What an operator has asked of these nodes.
    pub fn requests(&self) -> &Requests {
        &self.requests
    }

    /// Records that the process of a node has ended or started. Samples from before its end no longer count.
    pub fn set_down(&self, node: usize, down: bool) {
        let mut observed = self.lock();
        observed.down[node] = down;
        if down {
            observed.latest[node] = None;
        }
    }

    /// The data of a node was restored from a backup. From now on it must have only the log that `sample` shows.
    pub fn note_restored_data(&self, sample: NodeSample) {
        let mut observed = self.lock();
        (observed.on_sample)(&sample);
        observed.samples.push(sample);
    }

    /// The last sample in which a node responded.
    pub fn last_sample(&self, node: usize) -> Option<NodeSample> {
        self.lock().last_response[node].clone()
    }

    /// The leader of the latest term, according to the last samples.
    pub fn leader(&self) -> Option<usize> {
        let observed = self.lock();
        let leaders = observed.latest.iter().enumerate().filter_map(|(node, sample)| {
            sample.as_ref().filter(|sample| sample.role == Role::Leader).map(|sample| (sample.term, node))
        });
        leaders.max().map(|(_, node)| node)
    }

    /// All nodes that lead, according to the last samples.
    pub fn leaders(&self) -> Vec<usize> {
        let latest = &self.lock().latest;
        let leads = |node: &usize| latest[*node].as_ref().is_some_and(|sample| sample.role == Role::Leader);
        (0..latest.len()).filter(leads).collect()
    }

    /// The name of the leader according to all nodes. It may be a node that is not observed.
    pub fn leader_name(&self) -> Option<String> {
        let observed = self.lock();
        let samples = observed.latest.iter().flatten();
        let with_leader = samples.filter(|sample| sample.leader.is_some());
        with_leader.max_by_key(|sample| sample.term)?.leader.clone()
    }

    /// Term and index of the last log entry of a node in its last response, in the order in which Raft compares logs (§5.4.1 of the
    /// paper). A deposed leader may have the longest log, but not the most up-to-date one.
    pub fn up_to_date(&self, node: usize) -> (u64, u64) {
        let observed = self.lock();
        let sample = observed.last_response[node].as_ref();
        sample.map_or((0, 0), |sample| {
            let last = last_index(sample);
            let term = sample.log.as_ref().and_then(|log| log.term_at(last));
            (term.unwrap_or(0), last)
        })
    }

    /// All samples by time.
    pub fn samples(&self) -> Vec<NodeSample> {
        self.lock().samples_by_time().into_owned()
    }

    /// Passes all samples by time to `look`, under the lock. Unlike [`samples`](Self::samples), this seldom copies them.
    pub fn with_samples<T>(&self, look: impl FnOnce(&[NodeSample]) -> T) -> T {
        look(&self.lock().samples_by_time())
    }

    /// Like [`samples`](Self::samples), but removes them.
    pub fn take_samples(&self) -> Vec<NodeSample> {
        by_time(std::mem::take(&mut self.lock().samples))
    }

    /// All samples after the first `known` ones, in the order of the responses.
    pub fn since(&self, known: usize) -> Vec<NodeSample> {
        let observed = self.lock();
        observed.samples.get(known..).unwrap_or_default().to_vec()
    }

    /// The index at which to compare states now. All responding nodes have applied it.
    pub fn comparison(&self, now: Nanos) -> u64 {
        let mut observed = self.lock();
        let (index, chosen) = observed.comparison_index;
        if now.saturating_sub(chosen) < COMPARISON_INTERVAL.as_nanos() as Nanos {
            return index;
        }
        let responses = observed.latest.iter().flatten().filter(|sample| sample.is_answer());
        let applied = responses.map(|sample| sample.applied).min().unwrap_or(0);
        observed.comparison_index = (applied, now);
        applied
    }

    /// Records the result of a poll.
    pub fn note(&self, node: usize, mut sample: NodeSample) {
        let mut observed = self.lock();
        observed.polls[node] += 1;
        if sample.role == Role::Unreachable && observed.down[node] {
            sample.role = Role::Down;
        }
        (observed.on_sample)(&sample);
        if sample.is_answer() {
            observed.last_response[node] = Some(sample.clone());
        }
        // The response may arrive after the process has ended.
        observed.latest[node] = (!observed.down[node]).then(|| sample.clone());
        observed.samples.push(sample);
    }

    /// The number of polls of each node.
    pub fn polls(&self) -> Vec<u64> {
        self.lock().polls.clone()
    }

    /// The highest term in the last responses.
    pub fn term(&self) -> u64 {
        self.lock().responses().map(|sample| sample.term).max().unwrap_or(0)
    }

    /// The highest commit index in the last responses.
    pub fn commit(&self) -> u64 {
        self.lock().commit()
    }

    /// How many committed entries the shortest log lacks, according to the last responses.
    pub fn follower_lag(&self) -> u64 {
        let observed = self.lock();
        let commit = observed.commit();
        commit.saturating_sub(observed.responses().map(last_index).min().unwrap_or(commit))
    }

    fn lock(&self) -> MutexGuard<'_, Observations> {
        self.shared.lock().expect("no thread panics while it holds the lock")
    }
}

impl Observations {
    fn samples_by_time(&self) -> Cow<'_, [NodeSample]> {
        if self.samples.is_sorted_by_key(|sample| sample.time) {
            Cow::Borrowed(&self.samples)
        } else {
            Cow::Owned(by_time(self.samples.clone()))
        }
    }

    fn responses(&self) -> impl Iterator<Item = &NodeSample> {
        self.last_response.iter().flatten()
    }

    fn commit(&self) -> u64 {
        // Some stores report only the applied index.
        let committed = |sample: &NodeSample| {
            if sample.commit == 0 { sample.applied } else { sample.commit }
        };
        self.responses().map(committed).max().unwrap_or(0)
    }
}

fn by_time(mut samples: Vec<NodeSample>) -> Vec<NodeSample> {
    samples.sort_by_key(|sample| sample.time);
    samples
}

/// The last index in the log of a node, or the last applied one if it does not report its log.
fn last_index(sample: &NodeSample) -> u64 {
    sample.log.as_ref().map_or(sample.applied, |log| log.last)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_can_lag_in_a_store_without_a_commit_index() {
        let log = SampleLog::new(2, Box::new(|_| {}));
        for (node, role, applied) in [(0, Role::Leader, 90), (1, Role::Follower, 20)] {
            log.note(node, NodeSample { applied, ..NodeSample::bare("", 0, role) });
        }
        assert_eq!((log.commit(), log.follower_lag()), (90, 70));
    }

    #[test]
    fn a_node_that_is_down_is_not_the_leader() {
        let log = SampleLog::new(2, Box::new(|_| {}));
        let leads = || NodeSample { term: 3, ..NodeSample::bare("n1", 0, Role::Leader) };
        log.note(0, leads());
        log.note(1, NodeSample::bare("n2", 0, Role::Follower));
        assert_eq!(log.leader(), Some(0));
        log.set_down(0, true);
        assert_eq!(log.leader(), None);
        // A late response from before the process ended.
        log.note(0, leads());
        assert_eq!(log.leader(), None);
        log.set_down(0, false);
        log.note(0, leads());
        assert_eq!(log.leader(), Some(0));
    }
}
