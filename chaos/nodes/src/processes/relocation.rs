//! Restarts nodes at another address, on their existing data.

use std::time::Duration;

use record::Evidence;
use scenario::monitor::Monitor;
use scenario::testbed::{Injection, Result, evidence_of};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::process;
use crate::cluster::Cluster;

/// A connection to a closed port is refused at once.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts the target nodes that are not running, each at a new address that the other nodes do not know.
pub(super) async fn restart_elsewhere(
    cluster: &mut Cluster,
    monitor: &Monitor,
    injection: &mut Injection<'_>,
) -> Result {
    let down = injection.nodes.iter().copied();
    let down: Vec<usize> = down.filter(|node| cluster.nodes()[*node].pid().is_none()).collect();
    for &node in &down {
        cluster.relocate(node).await?;
        monitor.follow(node, cluster.observer_of(node));
    }
    process::restart(cluster, &down, monitor, &mut injection.evidence).await?;
    for &node in &down {
        injection.evidence.push(check_moved(cluster, node).await);
    }
    Ok(())
}

/// Checks that nothing listens at the old addresses. The restart has already waited for the new one.
async fn check_moved(cluster: &Cluster, node: usize) -> Evidence {
    let (name, address) = (cluster.nodes()[node].name(), cluster.nodes()[node].address());
    for left in cluster.former_addresses(node) {
        let asked = timeout(REFUSAL_TIMEOUT, TcpStream::connect(left)).await;
        if !matches!(asked, Ok(Err(_))) {
            return evidence_of(false, format!("something still listens at {left}, where {name} was"));
        }
    }
    evidence_of(true, format!("{name} listens at {address} now, and nothing listens at its old addresses"))
}
