//! A node with empty data takes the place of a removed member: its name in the run, its links and its address for clients.
//!
//! The reference store does not take the name of a removed member again, so the new node has another one there, which it announces with
//! a new address. The node of a store file keeps its name and its ports.

use record::member_name;
use scenario::testbed::ClusterError;

use super::Cluster;
use crate::node::Replacement;

impl Cluster {
    /// What a node calls itself in its cluster.
    pub(crate) fn own_name(&self, node: usize) -> String {
        member_name(self.nodes[node].name(), self.nodes[node].renamings)
    }

    /// Kills the process of a removed member, and assigns the name and the address under which its replacement is added.
    pub(crate) async fn vacate(&mut self, node: usize) -> Result<(), ClusterError> {
        self.nodes[node].kill_if_running().await?;
        if self.kind.is_reference_store() {
            self.nodes[node].renamings += 1;
            self.relocate(node).await?;
        }
        Ok(())
    }

    /// Starts the new member on empty data, in a cluster without the `absent` nodes.
    pub(crate) async fn start_replacement(
        &mut self,
        node: usize,
        absent: Vec<usize>,
    ) -> Result<(), ClusterError> {
        let names = (0..self.nodes.len()).map(|node| self.own_name(node)).collect();
        // Other nodes may have got new names and addresses since this one was vacated, and each name has to go with its address.
        let mut plan = self.plan_for_node(node, &self.plan);
        plan.seats[node] = self.nodes[node].node_spec().clone();
        let process = &mut self.nodes[node];
        // Another fault may have restarted the node on its old data.
        process.kill_if_running().await?;
        if self.kind.is_reference_store() {
            process.apply_plan(&plan, node)?;
        }
        process.as_node().replace(Replacement { names, absent }).await?;
        if self.kind.startup().is_some() {
            process.as_node().prepare_data().await?.map_err(ClusterError::Data)?;
        }
        process.start().await
    }
}
