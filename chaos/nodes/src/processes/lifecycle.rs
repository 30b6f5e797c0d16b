//! The start and the end of the nodes of a run.

use std::time::Duration;

use engine::clock::RunClock;
use judge::facts::{RunErrors, Stall};
use record::NodeInfo;
use scenario::monitor::OnSample;
use scenario::store::Surveyed;
use scenario::testbed::{ClusterError, Freeze, Result, Service};
use stores::room::RoomAlarm;
use tokio::sync::watch;

use super::{HostMonitor, Processes, wait_for_interrupt};
use crate::cluster::{Cluster, ClusterConfig, OnPrepared, still_open};
use crate::proxy::FaultProxy;

/// The methods are in the order in which a run calls them.
impl Processes {
    /// Starts all nodes, and waits until they respond. Returns `None` if `interrupt` turned true before. Then, and after an error,
    /// nothing is left running. `proxy` is for the links between the nodes and to clients, if faults use it.
    pub async fn start(
        spec: &ClusterConfig,
        proxy: FaultProxy,
        interrupt: &mut watch::Receiver<bool>,
        on_prepared: OnPrepared<'_>,
    ) -> Result<Option<Processes>> {
        let is_on_server = spec.hosts.is_none() && !matches!(proxy, FaultProxy::Embedded(_));
        let mut start = Box::pin(Cluster::start_watched(spec, proxy, on_prepared));
        let started = tokio::select! {
            cluster = &mut start => Some(cluster?),
            () = wait_for_interrupt(interrupt) => None,
        };
        // Dropping the future ends embedded proxies, and agents end theirs. Proxies on a toxiproxy-server have to be deleted.
        if started.is_none()
            && is_on_server
            && let Ok(mut cluster) = start.await
        {
            cluster.shutdown().await;
        }
        Ok(started.map(|cluster| Processes::new(cluster, interrupt.clone())))
    }

    /// A testbed for the cluster at a URL.
    pub fn at_url(
        spec: &ClusterConfig,
        surveyed: &Surveyed,
        interrupt: watch::Receiver<bool>,
    ) -> Result<Processes> {
        Ok(Processes::new(Cluster::at_url(spec, surveyed)?, interrupt))
    }

    /// The cluster, with its nodes and links.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Mutable access to the cluster, to ask for the exits of nodes. Faults go through the testbed.
    pub fn cluster_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }

    /// How clients reach the nodes, and what the nodes report.
    pub fn service(&self) -> Service {
        let nodes = self.cluster.nodes().iter().zip(self.cluster.client_endpoints());
        let nodes =
            nodes.map(|(node, endpoint)| NodeInfo { id: node.name().to_owned(), endpoint: endpoint.clone() });
        let for_clients = nodes.clone().enumerate().filter(|(node, _)| self.cluster.takes_clients(*node));
        Service {
            for_clients: for_clients.map(|(_, node)| node).collect(),
            nodes: nodes.collect(),
            own_names: self.cluster.names().clone(),
            target: self.cluster.target(),
            security: self.cluster.security().clone(),
            connections: self.cluster.connections(),
            serves_anywhere: self.cluster.serves_anywhere(),
            room_alarm: if self.cluster.is_external() { self.room_alarm() } else { RoomAlarm::default() },
            unsupported_checks: self
                .cluster
                .unsupported_checks()
                .iter()
                .map(|&(check, reason)| (check.to_owned(), reason.to_owned()))
                .collect(),
        }
    }

    fn room_alarm(&self) -> RoomAlarm {
        let abort = self.errors.abort.clone();
        RoomAlarm::new(move |words| {
            abort.request(format!(
                "the cluster has no room, so it may refuse its other users too; make room, or lower the duration or the rate. It said: {}",
                record::format::printable(words)
            ));
        })
    }

    /// Redirects the connections between the nodes of an external cluster through the proxies. Until then, nothing has been done to them.
    pub async fn intercept_links(&mut self) -> Result {
        self.cluster.intercept_links().await
    }

    /// Stops and starts each external node once, one at a time, to find out whether that works.
    pub async fn try_restarts(&mut self) -> Result {
        self.restart_in_turn().await
    }

    /// Waits until all nodes agree on who leads, and follow. Returns false after `limit`.
    pub async fn wait_until_settled(&self, limit: Duration) -> bool {
        self.cluster.wait_until_settled(limit).await
    }

    /// The callback that suspends all nodes at the first safety violation.
    pub fn freezer(&self) -> Freeze {
        let freezer = self.cluster.freezer();
        Box::new(move || freezer.freeze())
    }

    /// The load begins. From now on, the monitor observes the nodes, with the time of `clock`, and passes every sample to
    /// `on_sample`.
    pub fn observe(&mut self, clock: RunClock, on_sample: OnSample) {
        let (monitor, guard) = crate::cluster::start_monitor(&self.cluster, clock, on_sample);
        (self.clock, self.monitor, self._guard) = (clock, monitor, Some(guard));
        self.errors.origin = Some(clock.origin());
        self.errors.start_limit = self.cluster.kind().start_timeout();
        let hosts = self.cluster.hosts();
        self.host_monitor = hosts.map(|hosts| HostMonitor::start(hosts, clock));
    }

    /// Periods since the start of the load in which other machines with nodes, or the connections to them, have stalled. The
    /// test machine is observed elsewhere.
    pub async fn stalls(&self) -> Vec<Stall> {
        match &self.host_monitor {
            Some(monitor) => monitor.stalls().await,
            None => Vec::new(),
        }
    }

    /// Removes what faults may have left on links, after the last one was healed.
    pub async fn reset_links(&mut self) {
        for link in self.cluster.links() {
            if let Err(error) = self.cluster.proxy().reset(&link.name).await {
                self.errors.add(&ClusterError::from(error), "the links could not be reset");
                break;
            }
        }
        self.check_for_crashes();
    }

    /// Waits until all nodes are suspended, after the call of [`freezer`](Processes::freezer). They must not run again.
    pub async fn pause_all(&mut self) -> Result {
        self.is_held = true;
        self.cluster.pause_all().await
    }

    /// Heals an external cluster, which keeps running after the run. Clients still reach it.
    pub async fn release_nodes(&mut self) {
        self.check_for_crashes();
        for (error, repair) in self.cluster.release_nodes().await {
            if repair.is_some() {
                self.errors.abort_after("a member could not be healed", &error);
            }
            self.errors.add_tool_error(&error, "");
            self.errors.repairs.extend(repair);
        }
    }

    /// The errors of the run, as far as they are known before the shutdown.
    pub fn errors_so_far(&mut self) -> RunErrors {
        self.note_down_nodes();
        self.errors.clone()
    }

    /// Ends everything that the testbed has started. Returns the errors of the whole run that are not the effect of a fault.
    pub async fn shut_down(mut self) -> RunErrors {
        // Stop all polling.
        (self._guard, self.host_monitor, self.burst_watch) = (None, None, None);
        self.joining_nodes.clear();
        self.removals.clear();
        self.damaged.clear();
        self.links.clear();
        self.check_for_crashes();
        if !self.traced.has_ended_nodes {
            self.note_down_nodes();
        }
        if self.is_held {
            self.cluster.kill_all().await;
        }
        let ports = self.cluster.proxy_ports();
        for error in self.cluster.shutdown().await {
            self.errors.add_tool_error(&error, "");
        }
        for node in self.cluster.nodes() {
            for failure in node.excuse.take_all_failures() {
                let failed = failure.of_node(node.name(), self.errors.now());
                self.errors.failed_nodes.push(failed);
            }
        }
        let open = still_open(&ports);
        if !open.is_empty() {
            let what = format!("internal error: ports {open:?} are still open");
            self.errors.tool_errors.push(what);
        }
        self.errors
    }

    pub(super) fn note_down_nodes(&mut self) {
        let nodes = self.cluster.nodes().iter();
        let down = nodes.filter(|node| node.pid().is_none() && !self.is_held && !self.cluster.is_at_url());
        self.errors.down_at_end = down.map(|node| node.name().to_owned()).collect();
    }
}
