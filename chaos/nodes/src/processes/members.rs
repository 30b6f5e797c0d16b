//! Precautions with external nodes, which only the command of their owner restarts.

use scenario::testbed::Result;

use super::Processes;
use crate::cluster::NodeProcess;

impl Processes {
    /// Before a member is ended: waits until those that were restarted have joined the cluster, unless a fault may keep them from that.
    pub(super) async fn confirm_restarts(&mut self) -> Result {
        let is_undisturbed = self.links.is_empty() && self.cluster.nodes().iter().all(NodeProcess::runs);
        if is_undisturbed && !self.restarted.is_empty() {
            self.cluster.wait_until_joined(&self.restarted).await?;
            self.restarted.clear();
        }
        Ok(())
    }

    /// After members were started: checks that their identities are unchanged.
    pub(super) async fn check_restarts(&mut self, nodes: &[usize]) -> Result {
        if !self.cluster.is_external() {
            return Ok(());
        }
        self.restarted.extend(nodes);
        let running = self.cluster.nodes().iter().filter(|node| node.runs()).count();
        // Without a quorum, the members would not respond, and the next fault would be healed late.
        if 2 * running > self.cluster.nodes().len() {
            for &node in nodes {
                self.cluster.check_identity(node).await?;
            }
        }
        Ok(())
    }

    /// Stops and starts one member after the other, each only while all are in the cluster.
    pub(super) async fn restart_in_turn(&mut self) -> Result {
        let all: Vec<usize> = (0..self.cluster.nodes().len()).collect();
        self.cluster.wait_until_joined(&all).await?;
        for &node in &all {
            let member = self.cluster.node_mut(node);
            member.stop().await?;
            member.start().await?;
            member.ready().await?;
            self.cluster.check_identity(node).await?;
            self.cluster.wait_until_joined(&all).await?;
        }
        Ok(())
    }
}
