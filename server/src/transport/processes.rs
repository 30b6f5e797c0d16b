//! Distinguishes a restarted node from a second process with its name.
//!
//! A link can outlive its process: if a machine or a network fails, nobody closes the connection, and the keep-alive
//! takes seconds to notice. So before a link keeps another process out, the linked one has to answer. Without an answer,
//! it may be dead or busy: the other process has to retry until there is one, or until the link ends.

use std::error::Error;
use std::io;
use std::time::Duration;

use proto::raft::GetClusterStatusRequest;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use tokio::time::timeout;

use super::members::{Members, MembersError, PeerIdentity, Process};
use crate::raft::NodeId;
use crate::tls;

/// Timeout of the linked process's answer, well below the timeout of a handshake.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Identifies a peer by its handshake. See [`Members::identify`].
pub(super) async fn identify(
    members: &Members,
    peer: PeerIdentity<'_>,
) -> Result<Option<NodeId>, MembersError> {
    let identified = members.identify(peer);
    // Another store of the first release is refused in any case.
    if let Err(MembersError::TwoProcesses { .. } | MembersError::OtherStore { .. }) = &identified
        && peer.remembers.is_some()
        && let Some(first) = members.other_process(peer)
    {
        match still_runs(members, &first).await {
            Some(true) => {}
            Some(false) => {
                members.unlinked(NodeId::of(peer.name), &first);
                return members.identify(peer);
            }
            None => {
                let name = peer.name.to_owned();
                return Err(MembersError::NoAnswer { name });
            }
        }
    }
    identified
}

/// Whether a process still runs. It does not if nothing listens at its address, or another process answers there. `None`
/// if that is unknown.
async fn still_runs(members: &Members, process: &Process) -> Option<bool> {
    let answer = async {
        let endpoint = tls::endpoint(&process.address, members.tls.as_ref()).ok()?;
        let channel = match endpoint.connect().await {
            Ok(channel) => channel,
            Err(error) => return is_refused(&error).then_some(false),
        };
        let mut client = KeyValueServiceClient::new(channel);
        let status = client.get_cluster_status(GetClusterStatusRequest {}).await;
        Some(status.ok()?.into_inner().incarnation == process.incarnation)
    };
    timeout(ANSWER_TIMEOUT, answer).await.ok().flatten()
}

/// Whether a connection failed because nothing listens at the address.
fn is_refused(error: &(dyn Error + 'static)) -> bool {
    let cause = error.downcast_ref::<io::Error>();
    cause.is_some_and(|cause| cause.kind() == io::ErrorKind::ConnectionRefused)
        || error.source().is_some_and(is_refused)
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, TcpListener};
    use std::path::Path;
    use std::sync::Arc;

    use tokio::net::TcpSocket;

    use super::*;
    use crate::disk::OsDisk;
    use crate::identity::Identity;
    use crate::transport::DataDir;

    /// A node with a link to a process of `node2` at this address.
    fn node1(dir: &Path, address: SocketAddr) -> (Members, Process) {
        let home = DataDir { disk: Arc::new(OsDisk), dir: dir.to_owned() };
        let peers = ["node2=localhost:2".parse().unwrap()];
        let members = Members::open("node1", Identity::default(), &peers, false, None, home).unwrap();
        let first = Process { address: address.to_string(), incarnation: 1 << 32 };
        let peer = PeerIdentity { store_id: 2, incarnation: first.incarnation, ..emptied() };
        members.identify(peer).unwrap();
        members.linked(NodeId::of("node2"), first.clone());
        (members, first)
    }

    /// The next process of `node2`, without its data.
    fn emptied() -> PeerIdentity<'static> {
        PeerIdentity {
            name: "node2",
            store_id: 3,
            incarnation: 2 << 32,
            remembers: Some(0),
            ..PeerIdentity::default()
        }
    }

    /// The next process of `node2`, with its data.
    fn restarted() -> PeerIdentity<'static> {
        PeerIdentity { store_id: 2, remembers: Some(1 << 32), ..emptied() }
    }

    #[tokio::test]
    async fn a_dead_link_does_not_lock_out_a_restarted_node_whether_it_has_its_data_or_not() {
        let dir = tempfile::tempdir().unwrap();
        // Nothing listens here, and nobody else gets the port.
        let ended = TcpSocket::new_v4().unwrap();
        ended.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let (members, first) = node1(dir.path(), ended.local_addr().unwrap());
        let error = members.identify(emptied()).unwrap_err();
        assert!(matches!(error, MembersError::OtherStore { .. }), "{error}");
        let error = identify(&members, emptied()).await.unwrap_err();
        assert!(matches!(error, MembersError::LostData { .. }), "{error}");

        members.linked(NodeId::of("node2"), first);
        let error = members.identify(restarted()).unwrap_err();
        assert!(matches!(error, MembersError::TwoProcesses { .. }), "{error}");
        assert!(identify(&members, restarted()).await.unwrap().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_process_that_does_not_answer_keeps_its_place_until_its_link_ends() {
        let dir = tempfile::tempdir().unwrap();
        // This listener accepts connections and never responds.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let (members, first) = node1(dir.path(), silent.local_addr().unwrap());
        for second in [emptied(), restarted()] {
            let error = identify(&members, second).await.unwrap_err();
            assert!(matches!(error, MembersError::NoAnswer { .. }), "{error}");
        }
        members.unlinked(NodeId::of("node2"), &first);
        assert!(identify(&members, restarted()).await.unwrap().is_some());
    }
}
