//! A node behind an agent on another host.

use std::sync::Arc;

use nix::unistd::Pid;
use scenario::testbed::{ClusterError, Excuse};
use stores::target::Exit;
use tokio::task::JoinSet;

use super::Agent;
use super::request_queue::RequestQueue;
use crate::node::tracer::NodeTracer;
use crate::node::{FolderCopy, KeptCopy, Node, NodeConfig, NodeRequest, NodeResponse, SharedPid};

/// A status of `wait`.
const EXIT_CODE_1: i32 = 1 << 8;

/// Forwards every operation to the agent, which has the child node or the external node.
pub(crate) struct RemoteNode {
    queue: Arc<RequestQueue>,
    /// The agent reports every failure of the node as a crash.
    pub(crate) excuse: Excuse,
    /// Polls for an exit.
    _monitor: JoinSet<()>,
}

impl RemoteNode {
    /// Prepares node number `node` of a cluster without starting it.
    pub(crate) async fn prepare(
        agent: Agent,
        config: NodeConfig,
        node: usize,
    ) -> Result<RemoteNode, ClusterError> {
        let queue = Arc::new(RequestQueue::new(agent, node, config.nodes[node].name.clone()));
        queue.prepare(config).await?;
        let mut monitor = JoinSet::new();
        monitor.spawn(Arc::clone(&queue).monitor());
        Ok(RemoteNode { queue, excuse: Excuse::default(), _monitor: monitor })
    }

    pub(crate) fn tracer(&self) -> Arc<dyn NodeTracer> {
        self.queue.clone()
    }

    /// Always the PID in the agent's last report.
    pub(crate) fn shared_pid(&self) -> SharedPid {
        self.queue.pid().clone()
    }
}

#[tonic::async_trait]
impl Node for RemoteNode {
    fn name(&self) -> &str {
        self.queue.name()
    }

    fn pid(&self) -> Option<i32> {
        self.queue.pid().get().map(Pid::as_raw)
    }

    fn is_paused(&self) -> bool {
        self.queue.pid().is_stopped()
    }

    async fn has_process(&self) -> bool {
        self.queue.refresh().await;
        self.pid().is_some()
    }

    fn free_bytes(&self) -> Option<u64> {
        self.queue.free_bytes()
    }

    fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>> {
        // The status is only in the text of a crash.
        let excused = |crash| self.excuse.judge(crash).map(|()| Exit::from_raw(EXIT_CODE_1));
        Some(self.queue.take_exit()?.or_else(excused))
    }

    fn take_copy(&mut self, number: u32) -> Result<Box<dyn KeptCopy>, ClusterError> {
        let queue = Arc::clone(&self.queue);
        Ok(Box::new(RemoteCopy { queue, number }))
    }

    async fn forward(&mut self, request: NodeRequest) -> Result<NodeResponse, ClusterError> {
        let pid = self.pid().unwrap_or_default();
        let if_excused = match request {
            NodeRequest::start { .. } => {
                self.take_exit().transpose()?;
                self.excuse.note_start();
                None
            }
            NodeRequest::ready { .. } => Some(NodeResponse::ready(())),
            NodeRequest::kill { .. } => Some(NodeResponse::kill(pid)),
            NodeRequest::stop { .. } => Some(NodeResponse::stop(pid)),
            NodeRequest::discard { .. } => Some(NodeResponse::discard(())),
            NodeRequest::end { .. } => Some(NodeResponse::end(())),
            _ => None,
        };
        match (self.queue.execute(request).await, if_excused) {
            (Err(error), Some(response)) => self.excuse.judge(error).map(|()| response),
            (result, _) => result,
        }
    }

    fn notify(&mut self, request: NodeRequest) {
        self.queue.send(request);
    }
}

/// A copy of a node's data that its agent keeps under a number.
#[derive(Debug)]
struct RemoteCopy {
    queue: Arc<RequestQueue>,
    number: u32,
}

#[tonic::async_trait]
impl KeptCopy for RemoteCopy {
    async fn put_back(self: Box<Self>) -> Result<(), ClusterError> {
        let request = NodeRequest::restore_copy { number: self.number };
        self.queue.execute(request).await.map(drop)
    }

    fn into_local(self: Box<Self>) -> Option<FolderCopy> {
        None
    }
}

impl Drop for RemoteCopy {
    /// The agent ignores this if the copy was restored.
    fn drop(&mut self) {
        self.queue.send(NodeRequest::remove_copy { number: self.number });
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use serde_json::json;

    use super::*;
    use crate::agent::{NodeFailure, NodeReport, Request};
    use crate::cluster::fake_host::fake_host;

    /// Otherwise, the store would be blamed for a missing log message.
    #[tokio::test]
    async fn a_log_that_cannot_be_read_is_not_empty() {
        let host = fake_host("db1", |request| {
            let report = NodeReport {
                pid: None,
                is_paused: false,
                free_bytes: None,
                result: Err(NodeFailure::Other("node n1: its log cannot be read".to_owned())),
            };
            ready(match request {
                Request::Node { .. } => json!(report),
                _ => json!(0),
            })
        });
        let host = host.await;
        let agent = Agent::start(&host.name, host.command).await.unwrap();
        let mut node = RemoteNode {
            queue: Arc::new(RequestQueue::new(agent, 0, "n1".to_owned())),
            excuse: Excuse::default(),
            _monitor: JoinSet::new(),
        };
        let error = node.read_log().await;
        let error = error.unwrap_err().to_string();
        assert_eq!(error, "on db1: node n1: its log cannot be read");
    }
}
