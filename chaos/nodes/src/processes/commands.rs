//! Sends fault commands to nodes, and collects their replies.

use std::time::Duration;

use scenario::testbed::ClusterError;
use server::faults::{Answer, Command};

use crate::cluster::Cluster;
use crate::node::TimedAnswer;

#[derive(Clone)]
pub(super) struct NodeReply {
    pub(super) node: usize,
    /// The process that replied.
    pub(super) pid: Option<i32>,
    pub(super) answer: Answer,
    /// When the command was sent and when the reply had arrived, on the clock of the machine on which the
    /// node runs.
    pub(super) asked_at: Duration,
    pub(super) answered_at: Duration,
}

impl NodeReply {
    /// Whether both replies come from the same process. A new process has none of the earlier faults.
    pub(super) fn is_same_process(&self, other: &NodeReply) -> bool {
        (self.node, self.pid) == (other.node, other.pid)
    }
}

/// Sends commands to several nodes at once, and returns their replies. No iterator: its closure would keep the future
/// from being `Send`.
pub(super) async fn send_commands(
    cluster: &mut Cluster,
    commands: Vec<(usize, Command)>,
) -> Result<Vec<NodeReply>, ClusterError> {
    let mut nodes = Vec::new();
    for (node, command) in commands {
        cluster.node_mut(node).send_command(command).await?;
        nodes.push(node);
    }
    let mut replies = Vec::new();
    for node in nodes {
        let process = cluster.node_mut(node);
        let TimedAnswer { answer, asked_at, answered_at } = process.as_node().answer().await?;
        replies.push(NodeReply { node, pid: process.pid(), answer, asked_at, answered_at });
    }
    Ok(replies)
}
