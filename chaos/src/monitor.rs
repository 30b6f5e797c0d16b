//! The monitor polls the state of every node directly and keeps the samples.
//!
//! It reaches nodes that clients cannot, so it also knows a leader behind a partition. Its samples prove nothing about the time between
//! two polls. A poll costs a node one response from memory. From time to time it costs a second one for the state digest at a common
//! index, so that states can be compared while they change.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use loadgen::RunClock;
use reports::record::{Nanos, NodeSample, Role};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, sleep, timeout};

use crate::cluster::{Cluster, NodeNames, SharedPid};
use crate::store::Observer;
use crate::syntax::{Condition, Quantity};

#[doc(hidden)]
pub use crate::compat::monitor::*;

/// Time between two polls of a node.
pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
/// Upper bound for two polls of a node, with or without a response.
const TWO_POLLS_TIMEOUT: Duration = Duration::from_secs(10);
/// How often the index at which the states of all nodes are compared changes.
const COMPARISON_INTERVAL: Duration = Duration::from_millis(200);

/// Called for every sample, in order for each node. It holds a lock, so it must return quickly.
pub type OnSample = Box<dyn FnMut(&NodeSample) + Send>;

/// All samples so far. Clones share them.
#[derive(Clone)]
pub struct Monitor {
    shared: Arc<Mutex<Observations>>,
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
    /// New observers for nodes that have moved, to use from the next poll on.
    new_observers: Vec<Option<Box<dyn Observer>>>,
    /// The index at which states are compared now, and when it was chosen.
    comparison_index: (u64, Nanos),
    on_sample: OnSample,
}

/// Stops the monitor when dropped.
pub struct MonitorGuard {
    _tasks: JoinSet<()>,
}

impl Monitor {
    /// Starts to poll the nodes of a cluster. Samples have the time of `clock`.
    pub fn start(cluster: &Cluster, clock: RunClock, on_sample: OnSample) -> (Monitor, MonitorGuard) {
        let nodes = cluster.nodes();
        let monitor = Monitor::of(nodes.len(), on_sample);
        let mut tasks = JoinSet::new();
        for (number, (node, observer)) in nodes.iter().zip(cluster.observers()).enumerate() {
            let poller = NodePoller {
                number,
                name: node.name().to_owned(),
                process: node.shared_pid(),
                observer,
                limit: cluster.sample_timeout(),
                names: cluster.names().clone(),
            };
            tasks.spawn(poller.run(monitor.clone(), clock));
        }
        (monitor, MonitorGuard { _tasks: tasks })
    }

    /// Creates an observer without samples.
    pub(crate) fn of(nodes: usize, on_sample: OnSample) -> Monitor {
        let observed = Observations {
            samples: Vec::new(),
            latest: vec![None; nodes],
            last_response: vec![None; nodes],
            down: vec![false; nodes],
            polls: vec![0; nodes],
            new_observers: (0..nodes).map(|_| None).collect(),
            comparison_index: (0, 0),
            on_sample,
        };
        Monitor {
            shared: Arc::new(Mutex::new(observed)),
        }
    }

    /// Records that the process of a node has ended or started. Samples from before its end no longer count.
    pub fn set_down(&self, node: usize, down: bool) {
        let mut observed = self.lock();
        observed.down[node] = down;
        if down {
            observed.latest[node] = None;
        }
    }

    /// Replaces the observer of a node that has moved to another address.
    pub(crate) fn follow(&self, node: usize, observer: Option<Box<dyn Observer>>) {
        self.lock().new_observers[node] = observer;
    }

    /// The data of a node was restored from a backup. From now on it must have only the log that `sample` shows.
    pub(crate) fn note_restored_data(&self, sample: NodeSample) {
        let mut observed = self.lock();
        (observed.on_sample)(&sample);
        observed.samples.push(sample);
    }

    /// The last sample in which a node responded.
    pub(crate) fn last_sample(&self, node: usize) -> Option<NodeSample> {
        self.lock().last_response[node].clone()
    }

    /// The leader of the latest term, according to the last samples.
    pub fn leader(&self) -> Option<usize> {
        let observed = self.lock();
        let leaders = observed.latest.iter().enumerate().filter_map(|(node, sample)| {
            sample
                .as_ref()
                .filter(|sample| sample.role == Role::Leader)
                .map(|sample| (sample.term, node))
        });
        leaders.max().map(|(_, node)| node)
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

    /// Whether a condition holds, according to the last response of each node.
    pub fn holds(&self, condition: Condition) -> bool {
        let (quantity, comparison, value) = match condition {
            Condition::Leader { is, node } => {
                let wanted = node.map(|number| usize::from(number) - 1);
                return (self.leader() == wanted) == is;
            }
            Condition::Number {
                quantity,
                comparison,
                value,
            } => (quantity, comparison, value),
        };
        let observed = self.lock();
        let samples = || observed.last_response.iter().flatten();
        let commit = samples().map(|sample| sample.commit).max().unwrap_or(0);
        let number = match quantity {
            Quantity::Term => samples().map(|sample| sample.term).max().unwrap_or(0),
            Quantity::Commit => commit,
            Quantity::FollowerLag => commit.saturating_sub(samples().map(last_index).min().unwrap_or(commit)),
        };
        comparison.holds(number, value)
    }

    /// All samples by time.
    pub fn samples(&self) -> Vec<NodeSample> {
        let mut samples = self.lock().samples.clone();
        samples.sort_by_key(|sample| sample.time);
        samples
    }

    /// All samples after the first `known` ones, in the order of the responses.
    pub fn since(&self, known: usize) -> Vec<NodeSample> {
        let observed = self.lock();
        observed.samples.get(known..).unwrap_or_default().to_vec()
    }

    /// Waits for a complete new poll of every node, with or without a response.
    pub async fn sample_now(&self) {
        let nodes: Vec<usize> = (0..self.lock().polls.len()).collect();
        self.wait_for_samples_of(&nodes).await;
    }

    /// Waits for a complete new poll of these nodes.
    pub(crate) async fn wait_for_samples_of(&self, nodes: &[usize]) {
        let before = self.lock().polls.clone();
        // The current poll may have begun before this call, but the next one has not.
        let is_polled = |observed: &Observations| {
            nodes
                .iter()
                .all(|node| observed.polls[*node] >= before[*node] + 2)
        };
        let deadline = Instant::now() + TWO_POLLS_TIMEOUT;
        while !is_polled(&self.lock()) {
            if Instant::now() > deadline {
                // A polling task has ended, so no more samples will come.
                return tracing::error!("a node was not polled within {TWO_POLLS_TIMEOUT:?}");
            }
            sleep(SAMPLE_INTERVAL / 2).await;
        }
    }

    /// The index at which to compare states now. All responding nodes have applied it.
    pub(crate) fn comparison(&self, now: Nanos) -> u64 {
        let mut observed = self.lock();
        let (index, chosen) = observed.comparison_index;
        if now.saturating_sub(chosen) < COMPARISON_INTERVAL.as_nanos() as Nanos {
            return index;
        }
        let responses = observed
            .latest
            .iter()
            .flatten()
            .filter(|sample| sample.is_answer());
        let applied = responses.map(|sample| sample.applied).min().unwrap_or(0);
        observed.comparison_index = (applied, now);
        applied
    }

    pub(crate) fn note(&self, node: usize, mut sample: NodeSample) {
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

    fn lock(&self) -> MutexGuard<'_, Observations> {
        self.shared
            .lock()
            .expect("no thread panics while it holds the lock")
    }
}

/// The last index in the log of a node, or the last applied one if it does not report its log.
fn last_index(sample: &NodeSample) -> u64 {
    sample.log.as_ref().map_or(sample.applied, |log| log.last)
}

/// The polling task of a node.
struct NodePoller {
    number: usize,
    name: String,
    process: SharedPid,
    observer: Box<dyn Observer>,
    /// Without a response within this time, the node is unreachable.
    limit: Duration,
    /// What all nodes call themselves.
    names: NodeNames,
}

impl NodePoller {
    async fn run(mut self, monitor: Monitor, clock: RunClock) {
        let mut ticks = tokio::time::interval(SAMPLE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut compared_at = 0;
        loop {
            ticks.tick().await;
            if let Some(observer) = monitor.lock().new_observers[self.number].take() {
                self.observer = observer;
            }
            let mut sample = self.poll().await;
            sample.time = clock.now();
            let comparison = monitor.comparison(sample.time);
            if sample.is_answer() && comparison != compared_at {
                let digest = timeout(self.limit, self.observer.digest_at(comparison)).await;
                sample.compared = digest.ok().flatten().map(|digest| (comparison, digest));
                if sample.compared.is_some() {
                    compared_at = comparison;
                }
            }
            monitor.note(self.number, sample);
        }
    }

    async fn poll(&mut self) -> NodeSample {
        let process = self.process.get();
        let response = timeout(self.limit, self.observer.sample()).await;
        let Ok(Some(mut sample)) = response else {
            return NodeSample::bare(&self.name, 0, Role::Unreachable);
        };
        sample.node.clone_from(&self.name);
        self.names.translate_sample(&mut sample);
        if sample.incarnation.is_none() && process == self.process.get() {
            // The node does not report its incarnation. The process id identifies it if it did not change during the poll.
            sample.incarnation = process.map(|process| format!("{:x}", process.as_raw()));
        }
        sample
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run must end even if a polling task has ended before.
    #[tokio::test(start_paused = true)]
    async fn samples_of_a_node_that_nobody_polls_are_not_awaited_forever() {
        let monitor = Monitor::of(1, Box::new(|_| {}));
        assert!(timeout(2 * TWO_POLLS_TIMEOUT, monitor.sample_now()).await.is_ok());
    }

    #[test]
    fn a_node_that_is_down_is_not_the_leader() {
        let monitor = Monitor::of(2, Box::new(|_| {}));
        let leads = || NodeSample {
            term: 3,
            ..NodeSample::bare("n1", 0, Role::Leader)
        };
        monitor.note(0, leads());
        monitor.note(1, NodeSample::bare("n2", 0, Role::Follower));
        assert_eq!(monitor.leader(), Some(0));
        monitor.set_down(0, true);
        assert_eq!(monitor.leader(), None);
        // A late response from before the process ended.
        monitor.note(0, leads());
        assert_eq!(monitor.leader(), None);
        monitor.set_down(0, false);
        monitor.note(0, leads());
        assert_eq!(monitor.leader(), Some(0));
    }
}
