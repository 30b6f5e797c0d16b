//! Testbeds of real nodes, on which whole scenarios run in real time.

use std::sync::Arc;
use std::time::Duration;

use loadgen::RunClock;
use loadgen::client::Security;
use loadgen::target::Target;
use reports::record::NodeInfo;
use tokio::sync::watch;

use super::{Result, RunErrors, Stall, Testbed};
use crate::cluster::{ClusterSpec, NodeNames};
use crate::monitor::OnSample;
use crate::proxy::FaultProxy;
use crate::store::{QuotaGauge, Settings};

/// A testbed of real nodes. It starts, observes and stops them, and says how clients reach them. The runner does the rest: the load, the
/// faults, the checks and the record are the same everywhere. The methods are in the order of a run.
pub(crate) trait LiveTestbed: Testbed + Sized {
    /// Starts all nodes, and waits until they respond. Returns `None` if `interrupt` turned true before. Then, and after an error,
    /// nothing is left running. `proxy` is for the links between the nodes and to clients, if faults use it.
    async fn start(
        spec: &ClusterSpec,
        proxy: FaultProxy,
        interrupt: &mut watch::Receiver<bool>,
    ) -> Result<Option<Self>>;

    /// How clients reach the nodes, and what the nodes report.
    fn service(&self) -> Service;

    /// If somebody else has started the nodes, and they have a quota: a gauge for each, with its name and host.
    fn quota_gauges(&self) -> Vec<(String, Box<dyn QuotaGauge>)> {
        Vec::new()
    }

    /// Leads the connections between such nodes through the proxies. Until then, nothing has been done to them.
    async fn intercept_links(&mut self) -> Result {
        Ok(())
    }

    /// Stops and starts each of them once, one at a time, to find out whether that works.
    async fn try_restarts(&mut self) -> Result {
        Ok(())
    }

    /// Waits until all nodes agree on who leads, and follow. Returns false after `limit`. Only needed if nodes respond before.
    async fn wait_until_settled(&self, _limit: Duration) -> bool {
        true
    }

    /// The settings that decide what the store promises, as far as a node tells them.
    async fn settings_in_force(&self) -> Option<Settings> {
        None
    }

    /// Syncs what the nodes have written so far, as the system does after a while. Only needed if their power can be cut.
    async fn sync_disks(&self) -> Result {
        Ok(())
    }

    /// What to call at the first safety violation. By default the nodes continue, so their data does not stay as it was.
    fn freezer(&self) -> Freeze {
        Box::new(|| {})
    }

    /// The load begins. From now on, [`Testbed::monitor`] observes the nodes, with the time of `clock`, and passes every sample to
    /// `on_sample`.
    fn observe(&mut self, clock: RunClock, on_sample: OnSample);

    /// Periods since then in which other machines with nodes, or the connections to them, have stalled. The
    /// test machine is observed elsewhere.
    async fn stalls(&self) -> Vec<Stall> {
        Vec::new()
    }

    /// Removes what faults may have left on links, after the last one was healed.
    async fn reset_links(&mut self) {}

    /// Waits until all nodes are suspended, after the call of [`freezer`](LiveTestbed::freezer). They must not run again.
    async fn pause_all(&mut self) -> Result {
        Ok(())
    }

    /// Heals nodes that somebody else has started, which go on after the run. Clients still reach them.
    async fn release_nodes(&mut self) {}

    /// Ends everything that it has started. Returns the errors of the whole run that are not the effect of a fault.
    async fn shut_down(self) -> RunErrors;
}

/// Suspends all nodes at once, from any thread and without waiting.
pub(crate) type Freeze = Box<dyn Fn() + Send>;

/// How clients reach the nodes of a cluster, and what the nodes report.
pub(crate) struct Service {
    /// The initial nodes, with their addresses for clients.
    pub(crate) nodes: Vec<NodeInfo>,
    /// What they call themselves.
    pub(crate) own_names: NodeNames,
    /// The protocol of the clients.
    pub(crate) target: Arc<dyn Target>,
    /// What clients need for their connections.
    pub(crate) security: Security,
    /// Whether every node accepts every operation, so that clients should use all of them.
    pub(crate) serves_anywhere: bool,
    /// Checks that need more information than the nodes provide, each with the reason.
    pub(crate) unsupported_checks: &'static [(&'static str, &'static str)],
}

impl Service {
    /// The names of the initial nodes.
    pub(crate) fn names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.id.clone()).collect()
    }
}
