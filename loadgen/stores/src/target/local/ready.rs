//! Waits until a cluster is ready: every node answers the target's probe, and all know the same leader.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::supervisor::Supervisor;
use super::{Attempts, Launch, LocalError, Log, Plan, Startup};
use crate::call::Call;
use crate::target::{NodeConnection, NodeStatus, NodeView, Target, shard_probes};
use crate::wire::{Options, Security};

/// The key of the write that shows that a cluster is ready.
const READY_KEY: &str = "whitewater-ready";
/// Time limit for the answer to a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Probes the nodes of a cluster.
pub(super) struct ReadinessProbe<'a> {
    launch: &'a dyn Launch,
    plan: &'a Plan,
    nodes: &'a [NodeView],
    has_shards: bool,
    connections: Vec<NodeConnection>,
}

impl<'a> ReadinessProbe<'a> {
    pub(super) fn new(
        target: &'a Arc<dyn Target>,
        launch: &'a dyn Launch,
        plan: &'a Plan,
        nodes: &'a [NodeView],
    ) -> ReadinessProbe<'a> {
        let options =
            Options { connect_timeout: PROBE_TIMEOUT, keep_alive: launch.ready_timeout(), waiting_max: 1 };
        let connections = nodes
            .iter()
            .map(|node| NodeConnection::new(target, &node.endpoint, options.clone(), Security::default()));
        ReadinessProbe {
            launch,
            plan,
            nodes,
            has_shards: target.has_shards(),
            connections: connections.collect(),
        }
    }

    /// Waits until the cluster is ready, or until a node exits or has ignored a setting. Returns the status of the first node.
    pub(super) async fn wait(
        &self,
        supervisor: &Supervisor,
        startup: Option<&dyn Startup>,
    ) -> Result<NodeStatus, LocalError> {
        let waited = self.launch.ready_timeout();
        let attempts = Attempts::within(waited);
        loop {
            supervisor.check().await?;
            let probed = self.probe_all().await;
            startup.map_or(Ok(()), |startup| self.check_logs(startup))?;
            let missing = match probed {
                Ok(status) => return Ok(status),
                Err(missing) => missing,
            };
            if !attempts.pause().await {
                let missing: Vec<String> = [missing].into_iter().chain(Log::worst(self.logs())).collect();
                let missing = missing.join("; ");
                return Err(LocalError::NotReady { waited, missing });
            }
        }
    }

    fn logs(&self) -> impl Iterator<Item = (&str, Log)> {
        let nodes = self.plan.seats.iter();
        nodes.map(|node_spec| (node_spec.name.as_str(), Log::read(&node_spec.log, 0)))
    }

    fn check_logs(&self, startup: &dyn Startup) -> Result<(), LocalError> {
        self.logs().try_for_each(|(node, log)| {
            startup
                .check_log(&log)
                .map_err(|what| LocalError::Spawn { node: node.to_owned(), source: io::Error::other(what) })
        })
    }

    /// Returns the status of the first node if the cluster is ready, or what is missing.
    async fn probe_all(&self) -> Result<NodeStatus, String> {
        let mut first: Option<NodeStatus> = None;
        for (node, connection) in self.nodes.iter().zip(&self.connections) {
            let status = connection
                .status(PROBE_TIMEOUT)
                .await
                .map_err(|why| format!("{} at {} does not answer: {why}", node.name, node.endpoint))?;
            if self.launch.has_leader() {
                if status.leader.is_empty() {
                    return Err(format!("{} knows no leader", node.name));
                }
                if let Some(first) = &first
                    && first.leader != status.leader
                {
                    return Err(format!("{} and {} know different leaders", self.nodes[0].name, node.name));
                }
            }
            first.get_or_insert(status);
        }
        let is_settled = self.launch.is_settled(self.plan, PROBE_TIMEOUT).await;
        is_settled.ok_or("some nodes have not joined the others")?;
        if self.launch.awaits_write() {
            self.write(READY_KEY).await?;
            for key in shard_probes(READY_KEY, self.nodes.len()).filter(|_| self.has_shards) {
                self.write(&key).await?;
            }
        }
        first.ok_or_else(|| "it has no nodes".to_owned())
    }

    /// Offers a write to each node, until one acknowledges it.
    async fn write(&self, key: &str) -> Result<(), String> {
        let call = Call::Put { key: key.into(), value: "1".to_owned() };
        let mut refusals = Vec::new();
        for (node, connection) in self.nodes.iter().zip(&self.connections) {
            let refusal = match timeout(PROBE_TIMEOUT, connection.call(&call, false, PROBE_TIMEOUT)).await {
                Ok(Ok(_)) => return Ok(()),
                Ok(Err(error)) => error.to_string(),
                Err(_) => format!("no answer within {PROBE_TIMEOUT:?}"),
            };
            refusals.push(format!("{}: {refusal}", node.name));
        }
        Err(format!("no node acknowledges a write; {}", refusals.join("; ")))
    }
}
