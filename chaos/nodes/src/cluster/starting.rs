//! The first start of the nodes of a cluster, here or on other hosts.

use std::time::Duration;

use scenario::testbed::ClusterError;
use stores::target::{BoxFuture, Log, StartOrder, StartingNodes};
use tokio::time::sleep;

use super::{Cluster, NodeProcess};
use crate::node::Node;

/// How often the other nodes are checked for crashes while one is awaited.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Cluster {
    /// Starts the nodes, whose files have been written, and waits until they are ready and set up.
    pub(super) async fn start_nodes(&mut self) -> Result<(), ClusterError> {
        let (nodes, startup) = (self.nodes.len(), self.kind.startup());
        let order = startup.map_or_else(|| StartOrder::at_once(nodes), |startup| startup.order(nodes));
        order.apply(&mut Starting(&mut self.nodes)).await
    }

    /// Until a managed cluster of a store file serves: fails if a node has ended, or says that it has ignored a setting.
    pub async fn check_start(&self) -> Result<(), ClusterError> {
        let Some(startup) = self.kind.startup().filter(|_| !self.is_external()) else {
            return Ok(());
        };
        for node in &self.nodes {
            node.shared().poll_exit().await?;
            startup.check_log(&log_of(node).await).map_err(|what| {
                let node = node.name().to_owned();
                ClusterError::Process { node, what }
            })?;
        }
        Ok(())
    }

    /// The errors in the logs of the nodes, for a cluster that does not serve.
    pub async fn logged_errors(&self) -> Option<String> {
        let mut logs = Vec::new();
        for node in &self.nodes {
            logs.push((node.name(), log_of(node).await));
        }
        Log::worst(logs)
    }
}

/// The log of a node; empty if it cannot be read.
async fn log_of(node: &NodeProcess) -> Log {
    Log::new(&node.shared().read_log().await.unwrap_or_default())
}

struct Starting<'a>(&'a mut [NodeProcess]);

impl Starting<'_> {
    /// Fails if a node has ended. That explains better why another one waits in vain.
    fn check_running(&mut self) -> Result<(), ClusterError> {
        let ended = self.0.iter_mut().find_map(NodeProcess::ended_by_itself);
        ended.transpose().map(drop)
    }
}

/// Waits until one of these nodes has crashed.
async fn first_crash(nodes: &mut [NodeProcess]) -> (usize, ClusterError) {
    loop {
        sleep(POLL_INTERVAL).await;
        for (number, node) in nodes.iter_mut().enumerate() {
            if let Some(Err(crash)) = node.ended_by_itself() {
                return (number, crash);
            }
        }
    }
}

impl StartingNodes for Starting<'_> {
    type Error = ClusterError;

    fn prepare(&mut self, node: usize) -> BoxFuture<'_, Result<(), ClusterError>> {
        Box::pin(async move { self.0[node].as_node().prepare_data().await?.map_err(ClusterError::Data) })
    }

    fn start(&mut self, node: usize) -> BoxFuture<'_, Result<(), ClusterError>> {
        Box::pin(self.0[node].start())
    }

    fn ready(&mut self, node: usize) -> BoxFuture<'_, Result<(), ClusterError>> {
        Box::pin(async move {
            let (earlier, rest) = self.0.split_at_mut(node);
            let (awaited, later) = rest.split_at_mut(1);
            let ready = tokio::select! {
                biased;
                ready = awaited[0].ready() => ready,
                (_, crash) = first_crash(earlier) => return Err(crash),
                // That node has never been ready, so report the error that waiting for it gives.
                (other, crash) = first_crash(later) => return later[other].ready().await.and(Err(crash)),
            };
            if ready.is_err() && self.0[node].pid().is_some() {
                self.check_running()?;
            }
            ready
        })
    }

    fn set_up(
        &mut self,
        node: usize,
        part: usize,
    ) -> BoxFuture<'_, Result<Result<(), String>, ClusterError>> {
        Box::pin(async move {
            let tried = self.0[node].as_node().set_up(part).await?;
            self.check_running().map(|()| tried)
        })
    }

    fn setup_error(&self, node: usize, what: String) -> ClusterError {
        let node = self.0[node].name().to_owned();
        ClusterError::Process { node, what }
    }
}
