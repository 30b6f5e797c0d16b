//! The monitor polls the state of every node directly and keeps the samples.

use loadgen::RunClock;
use reports::record::NodeSample;

use crate::cluster::Cluster;
use crate::syntax::Condition;

pub use harness::monitor::{MonitorGuard, OnSample, SAMPLE_INTERVAL};

/// The samples of all nodes. Clones share them.
#[derive(Clone)]
pub struct Monitor(pub(crate) harness::monitor::Monitor);

impl Monitor {
    /// Starts to poll the nodes of a cluster. Samples have the time of `clock`.
    pub fn start(cluster: &Cluster, clock: RunClock, on_sample: OnSample) -> (Monitor, MonitorGuard) {
        let (monitor, guard) = harness::monitor::Monitor::start(&cluster.0, clock, on_sample);
        (Monitor(monitor), guard)
    }

    /// Records that the process of a node has ended or started. Samples from before its end no longer count.
    pub fn set_down(&self, node: usize, down: bool) {
        self.0.set_down(node, down);
    }

    /// The leader of the latest term, according to the last samples.
    pub fn leader(&self) -> Option<usize> {
        self.0.leader()
    }

    /// The name of the leader according to all nodes. It may be a node that is not observed.
    pub fn leader_name(&self) -> Option<String> {
        self.0.leader_name()
    }

    /// Term and index of the last log entry of a node in its last response, in the order in which Raft compares logs (§5.4.1 of the
    /// paper). A deposed leader may have the longest log, but not the most up-to-date one.
    pub fn up_to_date(&self, node: usize) -> (u64, u64) {
        self.0.up_to_date(node)
    }

    /// Whether a condition holds, according to the last response of each node.
    pub fn holds(&self, condition: Condition) -> bool {
        self.0.holds(condition)
    }

    /// All samples by time.
    pub fn samples(&self) -> Vec<NodeSample> {
        self.0.samples()
    }

    /// All samples after the first `known` ones, in the order of the responses.
    pub fn since(&self, known: usize) -> Vec<NodeSample> {
        self.0.since(known)
    }

    /// Waits for a complete new poll of every node, with or without a response.
    pub async fn sample_now(&self) {
        self.0.sample_now().await;
    }
}

#[doc(hidden)]
impl Monitor {
    #[deprecated(since = "0.2.0", note = "use `sample_now`")]
    pub async fn look_again(&self) {
        self.sample_now().await;
    }
}

#[deprecated(since = "0.2.0", note = "use `monitor::Monitor`")]
#[doc(hidden)]
pub type Watch = Monitor;

#[deprecated(since = "0.2.0", note = "use `monitor::MonitorGuard`")]
#[doc(hidden)]
pub type Watching = MonitorGuard;

#[deprecated(since = "0.2.0", note = "use `monitor::OnSample`")]
#[doc(hidden)]
pub type OnLook = OnSample;

#[deprecated(since = "0.2.0", note = "use `monitor::SAMPLE_INTERVAL`")]
#[doc(hidden)]
pub const LOOK_EVERY: std::time::Duration = SAMPLE_INTERVAL;
