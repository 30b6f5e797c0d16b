//! Power cuts for nodes that cannot discard their unsynced writes by themselves: the power of their disks is cut.

use super::process;
use crate::cluster::Cluster;
use crate::cluster::disks::{Disk, cut_power};
use crate::monitor::Monitor;
use crate::testbed::{Injection, PowerCut, Result};

/// Cuts the power of all nodes at the same moment. Their disks have power again at the end, so that the nodes can be restarted.
pub(super) async fn cut(cluster: &mut Cluster, monitor: &Monitor, injection: &mut Injection<'_>) -> Result {
    let (nodes, leader) = (injection.nodes, monitor.leader());
    // Suspend the nodes first: a machine without power does not respond, not even with an error of its disk.
    let (_, paused) = process::pause(cluster, nodes).await;
    if let Err(error) = paused {
        // Kill the nodes: nobody would resume the suspended ones.
        let _ = kill(cluster, nodes, leader, monitor).await;
        return Err(error);
    }
    let disks: Vec<Disk> = nodes.iter().map(|node| cluster.disks()[*node].clone()).collect();
    let outage = cut_power(disks).await;
    // Kill the nodes even if the power cut has failed: nobody would resume them.
    let killed = kill(cluster, nodes, leader, monitor).await;
    let (losses, killed) = (outage?.end().await?, killed?);
    let mut cut = PowerCut::default();
    for (who, loss) in killed.iter().zip(losses) {
        injection.evidence.push(cut.record_loss(who, loss));
    }
    injection.evidence.extend(cut.without_data_loss());
    Ok(())
}

/// Kills all nodes, and returns a description of each process.
async fn kill(
    cluster: &mut Cluster,
    nodes: &[usize],
    leader: Option<usize>,
    monitor: &Monitor,
) -> Result<Vec<String>> {
    let mut killed = Vec::new();
    for &node in nodes {
        let result = cluster.node_mut(node).kill().await;
        monitor.set_down(node, true);
        killed.push(result.map(|pid| process::describe(cluster, node, pid, leader)));
    }
    killed.into_iter().collect()
}
