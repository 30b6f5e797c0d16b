//! The monitor polls the state of every node directly and keeps the samples.
//!
//! It reaches nodes that clients cannot, so it also knows a leader behind a partition. Its samples prove nothing about the time between
//! two polls. A poll costs a node one response from memory. From time to time it costs a second one for the state digest at a common
//! index, so that states can be compared while they change.

mod signs;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use engine::clock::RunClock;
use engine::groups::ShapeControl;
use record::nanos::to_nanos;
use record::sample_log::SampleLog;
use record::{Nanos, NodeSample};
use tokio::time::{Instant, sleep};

use crate::store::Observer;
use crate::syntax::{Condition, Occurrence, Quantity};

pub(crate) use analysis::events::ClusterEvent;
pub use analysis::events::{Awaited, ClusterEvents};
pub use record::sample_log::{OnSample, SAMPLE_INTERVAL};
pub use signs::Disturbance;
pub(crate) use signs::Signs;

/// Upper bound for two polls of a node, with or without a response.
const TWO_POLLS_TIMEOUT: Duration = Duration::from_secs(10);
const POLLS_PER_FAILOVER: u32 = 10;
const FAILOVERS_PER_COMPARISON: u32 = 2;
const SLOW_INTERVAL_MAX: Duration = Duration::from_millis(500);

/// The time between two polls of a node that suffices for a store with this failover time.
fn slow_interval(failover_time: Duration) -> Duration {
    (failover_time / POLLS_PER_FAILOVER).clamp(SAMPLE_INTERVAL, SLOW_INTERVAL_MAX)
}

type Observers = Vec<Option<Box<dyn Observer>>>;

/// All samples so far. Clones share them.
#[derive(Clone)]
pub struct Monitor {
    log: SampleLog,
    events: ClusterEvents,
    signs: Signs,
    /// The nodes whose kind stores no keys.
    keyless: Arc<[usize]>,
    load_shape: ShapeControl,
    /// The clock that timestamps the samples; `None` where time is virtual.
    clock: Option<RunClock>,
    /// New observers for nodes that have moved, to use from the next poll on.
    new_observers: Arc<Mutex<Observers>>,
    /// How many polls are left out after each one that is made.
    skipped_polls: Arc<AtomicU64>,
    /// The states of the nodes are compared at most once in each period of this length, unless it is 0.
    comparison_period: Arc<AtomicU64>,
}

/// Keeps the polls, or the comparisons of states, slow until it is dropped.
pub struct SlowPolling(Arc<AtomicU64>);

impl Drop for SlowPolling {
    fn drop(&mut self) {
        self.0.store(0, Ordering::Relaxed);
    }
}

impl Monitor {
    /// The monitor of real nodes, of which some may be `keyless`. Samples have the time of `clock`.
    pub fn of_processes(
        nodes: usize,
        keyless: Arc<[usize]>,
        events: ClusterEvents,
        clock: RunClock,
        on_sample: OnSample,
    ) -> Monitor {
        Monitor { clock: Some(clock), keyless, ..Monitor::with_events(nodes, events, on_sample) }
    }

    pub fn stores_keys(&self, node: usize) -> bool {
        !self.keyless.contains(&node)
    }

    /// Creates a monitor without samples.
    pub fn of(nodes: usize, on_sample: OnSample) -> Monitor {
        Monitor::with_events(nodes, ClusterEvents::of(nodes), on_sample)
    }

    fn with_events(nodes: usize, events: ClusterEvents, mut on_sample: OnSample) -> Monitor {
        let signs = Signs::new((0..nodes).map(stores::target::node_name).collect());
        let followers = (events.clone(), signs.clone());
        let on_sample = move |sample: &NodeSample| {
            on_sample(sample);
            followers.0.sampled(sample);
            followers.1.sampled(sample, followers.0.has_shards());
        };
        Monitor {
            log: SampleLog::new(nodes, Box::new(on_sample)),
            events,
            signs,
            load_shape: ShapeControl::default(),
            clock: None,
            keyless: Arc::default(),
            skipped_polls: Arc::default(),
            comparison_period: Arc::default(),
            new_observers: Arc::new(Mutex::new((0..nodes).map(|_| None).collect())),
        }
    }

    /// Polls real nodes by the pace of their store: some stores spend more on polls than on their clients.
    pub(crate) fn poll_slowly(&self, failover_time: Duration) -> SlowPolling {
        let intervals = slow_interval(failover_time).div_duration_f64(SAMPLE_INTERVAL).round() as u64;
        self.skipped_polls.store(intervals - 1, Ordering::Relaxed);
        SlowPolling(Arc::clone(&self.skipped_polls))
    }

    /// Compares the states of real nodes by the pace of their store: for one digest, etcd reads all its data.
    pub fn compare_slowly(&self, failover_time: Duration) -> SlowPolling {
        let period = to_nanos(failover_time * FAILOVERS_PER_COMPARISON);
        self.comparison_period.store(period, Ordering::Relaxed);
        SlowPolling(Arc::clone(&self.comparison_period))
    }

    pub fn skipped_polls(&self) -> u64 {
        self.skipped_polls.load(Ordering::Relaxed)
    }

    /// The index at which the states are compared `now`.
    pub fn comparison(&self, now: Nanos) -> u64 {
        let period = self.comparison_period.load(Ordering::Relaxed).max(1);
        self.log.comparison(now - now % period)
    }

    /// Changes the shape of the run's load.
    pub fn load_shape(&self) -> &ShapeControl {
        &self.load_shape
    }

    /// Where the samples are kept.
    pub fn log(&self) -> &SampleLog {
        &self.log
    }

    /// The cluster's events, derived from the samples or reported directly.
    pub fn events(&self) -> &ClusterEvents {
        &self.events
    }

    /// What shows a fault that the suite has not made itself.
    pub fn signs(&self) -> &Signs {
        &self.signs
    }

    /// Records an event of this moment in a cluster of real nodes.
    pub fn note_now(&self, kind: Occurrence, node: usize) {
        self.events.note(kind, node, self.now());
    }

    /// The time of the run.
    pub fn now(&self) -> Nanos {
        self.clock.map_or(0, |clock| clock.now())
    }

    /// Records that the process of a node has ended or started. Samples from before its end no longer count.
    pub fn set_down(&self, node: usize, down: bool) {
        self.log.set_down(node, down);
        if down {
            self.events.ended(node);
        } else {
            self.events.started(node, self.now());
        }
    }

    /// Replaces the observer of a node that has moved to another address.
    pub fn follow(&self, node: usize, observer: Option<Box<dyn Observer>>) {
        self.new_observers()[node] = observer;
    }

    /// The leader of the latest term, according to the last samples. With shards, a leader of keys under load.
    pub fn leader(&self) -> Option<usize> {
        if self.events.has_shards() {
            return self.events.leader_under_load(&self.log.leaders());
        }
        self.log.leader()
    }

    /// The name of the leader according to all nodes. It may be a node that is not observed.
    pub fn leader_name(&self) -> Option<String> {
        self.log.leader_name()
    }

    /// Term and index of the last log entry of a node in its last response, in the order in which Raft compares logs (§5.4.1 of the
    /// paper). A deposed leader may have the longest log, but not the most up-to-date one.
    pub fn up_to_date(&self, node: usize) -> (u64, u64) {
        self.log.up_to_date(node)
    }

    /// Whether a condition holds, according to the last response of each node.
    pub fn holds(&self, condition: Condition) -> bool {
        let (quantity, comparison, value) = match condition {
            Condition::Leader { is, node } => {
                let wanted = node.map(|number| usize::from(number) - 1);
                return (self.leader() == wanted) == is;
            }
            Condition::Number { quantity, comparison, value } => (quantity, comparison, value),
        };
        let number = match quantity {
            Quantity::Term => self.log.term(),
            Quantity::Commit => self.log.commit(),
            Quantity::FollowerLag => self.log.follower_lag(),
        };
        comparison.holds(number, value)
    }

    /// All samples by time.
    pub fn samples(&self) -> Vec<NodeSample> {
        self.log.samples()
    }

    /// All samples after the first `known` ones, in the order of the responses.
    pub fn since(&self, known: usize) -> Vec<NodeSample> {
        self.log.since(known)
    }

    /// Waits for a complete new poll of every node, with or without a response.
    pub async fn sample_now(&self) {
        let nodes: Vec<usize> = (0..self.log.polls().len()).collect();
        self.wait_for_samples_of(&nodes).await;
    }

    /// Waits for a complete new poll of these nodes.
    pub async fn wait_for_samples_of(&self, nodes: &[usize]) {
        let before = self.log.polls();
        // The current poll may have begun before this call, but the next one has not.
        let is_polled = |polls: &[u64]| nodes.iter().all(|node| polls[*node] >= before[*node] + 2);
        let deadline = Instant::now() + TWO_POLLS_TIMEOUT;
        while !is_polled(&self.log.polls()) {
            if Instant::now() > deadline {
                // A polling task has ended, so no more samples will come.
                return tracing::error!("a node was not polled within {TWO_POLLS_TIMEOUT:?}");
            }
            sleep(SAMPLE_INTERVAL / 2).await;
        }
    }

    pub fn new_observers(&self) -> MutexGuard<'_, Observers> {
        self.new_observers.lock().expect("no thread panics while it holds the lock")
    }
}

#[cfg(test)]
mod tests {
    use record::Role;
    use tokio::time::timeout;

    use super::*;

    /// A run must end even if a polling task has ended before.
    #[tokio::test(start_paused = true)]
    async fn samples_of_a_node_that_nobody_polls_are_not_awaited_forever() {
        let monitor = Monitor::of(1, Box::new(|_| {}));
        assert!(timeout(2 * TWO_POLLS_TIMEOUT, monitor.sample_now()).await.is_ok());
    }

    #[test]
    fn states_are_compared_once_in_two_failover_times_until_the_guard_is_dropped() {
        let monitor = Monitor::of(1, Box::new(|_| {}));
        // The node applies one entry a second.
        let compared = |second| {
            let now = to_nanos(Duration::from_secs(second));
            let sample = NodeSample { applied: second, ..NodeSample::bare("n1", now, Role::Leader) };
            monitor.log.note(0, sample);
            monitor.comparison(now)
        };
        let slow = monitor.compare_slowly(Duration::from_secs(2));
        assert_eq!([4, 5, 7, 8, 9].map(compared), [4, 4, 4, 8, 8]);
        drop(slow);
        assert_eq!([10, 11].map(compared), [10, 11]);
    }
}
