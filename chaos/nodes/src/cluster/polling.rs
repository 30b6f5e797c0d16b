//! Polls every node of a cluster for its [`Monitor`].

use std::time::Duration;

use engine::clock::RunClock;
use record::{NodeSample, Role};
use scenario::monitor::{ClusterEvents, Monitor, OnSample, SAMPLE_INTERVAL};
use scenario::store::Observer;
use scenario::testbed::NodeNames;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, timeout};

use super::{Cluster, SharedPid};

/// Stops the monitor when dropped.
pub struct MonitorGuard {
    _tasks: JoinSet<()>,
}

/// Starts to poll the nodes of a cluster. Samples have the time of `clock`.
pub fn start_monitor(cluster: &Cluster, clock: RunClock, on_sample: OnSample) -> (Monitor, MonitorGuard) {
    let nodes = cluster.nodes();
    let names = nodes.iter().map(|node| node.name().to_owned()).collect();
    let events = ClusterEvents::new(names, cluster.serves_anywhere());
    if cluster.target().has_shards() {
        events.expect_shards();
    }
    let keyless = (0..nodes.len()).filter(|node| cluster.file().is_some_and(|file| !file.stores_keys(*node)));
    let monitor = Monitor::of_processes(nodes.len(), keyless.collect(), events, clock, on_sample);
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

/// The polling task of a node.
struct NodePoller {
    number: usize,
    name: String,
    process: SharedPid,
    observer: Box<dyn Observer>,
    /// Without a response within this time, the node is unreachable.
    limit: Duration,
    /// The names that the nodes use in their own cluster.
    names: NodeNames,
}

impl NodePoller {
    async fn run(mut self, monitor: Monitor, clock: RunClock) {
        let mut ticks = tokio::time::interval(SAMPLE_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut compared_at, mut skipped) = (0, u64::MAX);
        loop {
            ticks.tick().await;
            if skipped < monitor.skipped_polls() {
                skipped += 1;
                continue;
            }
            skipped = 0;
            if let Some(observer) = monitor.new_observers()[self.number].take() {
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
            monitor.log().note(self.number, sample);
        }
    }

    async fn poll(&mut self) -> NodeSample {
        let process = self.process.get();
        let response = timeout(self.limit, self.observer.sample()).await;
        let is_away = !self.observer.asks_node() && (process.is_none() || self.process.is_stopped());
        let Some(mut sample) = response.ok().flatten().filter(|_| !is_away) else {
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
