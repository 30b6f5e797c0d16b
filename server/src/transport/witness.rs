//! Asks the peer that has recognised this node as an older copy which leader it follows.

use std::sync::Arc;
use std::time::Duration;

use proto::raft::GetClusterStatusRequest;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::members::Members;
use crate::raft::{NodeId, Term};
use crate::tls;

/// Delay between two queries.
const INTERVAL: Duration = Duration::from_millis(50);

/// The leader that a peer follows, and its term, kept up to date for `duration`. `None` while the peer knows no leader, or
/// has lost data itself.
pub(crate) fn leader_of(
    members: Arc<Members>,
    peer: NodeId,
    duration: Duration,
) -> watch::Receiver<Option<(NodeId, Term)>> {
    let (found, leader) = watch::channel(None);
    tokio::spawn(timeout(duration, async move {
        while found.send(ask(&members, peer).await).is_ok() {
            sleep(INTERVAL).await;
        }
    }));
    leader
}

async fn ask(members: &Members, peer: NodeId) -> Option<(NodeId, Term)> {
    let endpoint = tls::endpoint(&members.address_of(peer)?, members.tls.as_ref()).ok()?;
    let mut client = KeyValueServiceClient::new(endpoint.connect().await.ok()?);
    let status = client.get_cluster_status(GetClusterStatusRequest {}).await.ok()?.into_inner();
    let header = status.header?;
    let counts =
        NodeId::of(&header.node_id) == peer && status.suspect_index == 0 && !status.leader_id.is_empty();
    counts.then(|| (NodeId::of(&status.leader_id), header.term))
}
