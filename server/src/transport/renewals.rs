//! Renews this node's incarnation while it runs, and tells the connected peers. They then recognise an older copy of its
//! data directory even if the node was not restarted since that copy was made.
//!
//! The first report follows as soon as there is a link. It shows the peer that its process was accepted, too. Each report
//! opens a new connection, and so also tests whether the link could be opened again.

use std::sync::Arc;
use std::time::Duration;

use ctl::causes::causes;
use proto::peer::peer_service_client::PeerServiceClient;
use proto::peer::{Frame, Hello, StreamClass};
use tokio::time::{sleep, timeout};
use tonic::Request;

use super::dial::hello;
use super::link_problems::{LinkProblems, certificate_failure};
use super::members::Members;
use crate::raft::NodeId;
use crate::tls::{self, ClientTls};

/// Time between two renewals. Each rewrites one small file on this node and on every connected peer.
pub(super) const RENEWAL_INTERVAL: Duration = Duration::from_secs(60);

/// Timeout of a report. The next report repeats the information.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Delay after a failed report.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A single failure is normal when a peer stops.
const FAILURES_BEFORE_WARNING: u64 = 2;

/// Renews this node's incarnation regularly.
pub(super) async fn renew_regularly(members: Arc<Members>, interval: Duration) {
    loop {
        sleep(interval).await;
        let renewing = Arc::clone(&members);
        let renewed = tokio::task::spawn_blocking(move || renewing.renew_incarnation()).await;
        if let Err(error) = renewed.expect("renewing does not panic") {
            tracing::error!("cannot renew this node's incarnation: {error}{}", causes(&error));
        }
    }
}

/// Reports this node's latest incarnation to a connected peer: at once, after each renewal and each change of the
/// certificates, and after a failure until it succeeds.
pub(super) async fn report_renewals(peer: NodeId, problems: &LinkProblems<'_>, members: &Members) {
    let (mut renewals, mut tls, address) = (members.renewals(), members.tls.clone(), problems.address);
    let mut failures = 0_u64;
    loop {
        renewals.mark_unchanged();
        tls.iter_mut().for_each(ClientTls::mark_unchanged);
        let reported = timeout(REPORT_TIMEOUT, report(peer, address, members)).await;
        let failure =
            reported.unwrap_or_else(|_| Err(format!("no response within {REPORT_TIMEOUT:?}"))).err();
        let failure = failure.map(|why| certificate_failure(&why).unwrap_or(why));
        problems.new_connection(failure.as_deref());
        if let Some(why) = failure {
            failures += 1;
            if failures == FAILURES_BEFORE_WARNING {
                tracing::warn!(
                    address,
                    "the link to this peer is up, but new connections to it fail: {why}. The link would not come back after a \
                     restart, and the peer would not recognise an older copy of this node's data. Check the certificates of both \
                     nodes, the firewall and --max-connections"
                );
            }
            sleep(RETRY_DELAY).await;
            continue;
        }
        if std::mem::take(&mut failures) >= FAILURES_BEFORE_WARNING {
            tracing::info!(address, "new connections to this peer work again");
        }
        tokio::select! {
            changed = renewals.changed() => changed.expect("the members outlive their watchers"),
            Some(()) = async { tls.as_mut()?.changed().await } => {}
        }
    }
}

/// Reports the latest incarnation, by a handshake of no stream class, which opens no link. The error says why that failed.
async fn report(peer: NodeId, address: &str, members: &Members) -> Result<(), String> {
    let describe = |error: tonic::transport::Error| format!("{error}{}", causes(&error));
    let endpoint = tls::endpoint(address, members.tls.as_ref()).map_err(describe)?;
    let mut client = PeerServiceClient::new(endpoint.connect().await.map_err(describe)?);
    let name = members.name_and_address(peer).0;
    let hello = Hello {
        earlier_incarnation: *members.renewals().borrow(),
        // The peer already knows the address, and could mistake it for a new move.
        moved_to: String::new(),
        ..hello(members, Some(name), StreamClass::Unspecified)
    };
    let frame = Frame { hello: Some(hello), ..Default::default() };
    let request = members.authorised(Request::new(tokio_stream::once(frame)));
    let answer = client.exchange(request).await;
    answer.map(drop).map_err(|status| format!("{}{}", status.message(), causes(&status)))
}

#[cfg(test)]
mod tests {
    use proto::peer::peer_service_server::PeerServiceServer;
    use tempfile::TempDir;
    use tokio::net::TcpListener;
    use tokio::sync::mpsc;
    use tokio::time::Instant;
    use tonic::transport::Server;
    use tonic::transport::server::TcpIncoming;

    use super::*;
    use crate::disk::OsDisk;
    use crate::identity::Identity;
    use crate::snapshot::SnapshotDir;
    use crate::transport::members::PeerIdentity;
    use crate::transport::{AbortOnDrop, DataDir, PeerEndpoint, dial_members};

    /// The incarnation of both nodes at their start.
    const START: u64 = 1 << 32;

    /// No outcome should take so long, however busy the machine is.
    const WAIT_LIMIT: Duration = Duration::from_secs(40);

    /// `node1`, which dials `node2`.
    struct Pair {
        dialling: Arc<Members>,
        dialled: Arc<Members>,
        _tasks: [AbortOnDrop; 3],
        _dirs: [TempDir; 2],
    }

    impl Pair {
        async fn start() -> Pair {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
            let dialling = members("node1", &format!("node2={address}"), &dirs[0]);
            let dialled = members("node2", "node1=localhost:1", &dirs[1]);
            let snapshots = SnapshotDir::open(Arc::new(OsDisk), &dirs[1].path().join("snapshots"));
            let (events, mut links) = mpsc::channel(16);
            let endpoint = PeerEndpoint::new(dialled.clone(), events.clone(), snapshots.unwrap().0);
            let serving = Server::builder()
                .add_service(PeerServiceServer::new(endpoint))
                .serve_with_incoming(TcpIncoming::from(listener));
            // The link is open as long as its events are kept.
            let keeping = async move {
                let mut kept = Vec::new();
                while let Some(event) = links.recv().await {
                    kept.push(event);
                }
            };
            let tasks = [
                tokio::spawn(async { serving.await.unwrap() }),
                tokio::spawn(keeping),
                tokio::spawn(dial_members(dialling.clone(), events)),
            ];
            Pair { dialling, dialled, _tasks: tasks.map(AbortOnDrop), _dirs: dirs }
        }

        /// Waits until the dialled node knows a later incarnation of the other one than this.
        async fn later_than(&self, known: u64) -> u64 {
            let deadline = Instant::now() + WAIT_LIMIT;
            loop {
                let met = self.dialled.met(Some("node1"));
                if met > known {
                    return met;
                }
                assert!(Instant::now() < deadline, "no report after {known:x}");
                sleep(Duration::from_millis(5)).await;
            }
        }
    }

    fn members(name: &str, peer: &str, dir: &TempDir) -> Arc<Members> {
        let identity = Identity { store_id: 7, incarnations: vec![START], ..Identity::default() };
        let home = DataDir { disk: Arc::new(OsDisk), dir: dir.path().to_owned() };
        let members = Members::open(name, identity, &[peer.parse().unwrap()], false, None, home);
        Arc::new(members.unwrap())
    }

    #[tokio::test]
    async fn a_connected_peer_learns_of_each_renewal() {
        let pair = Pair::start().await;
        let renewing = renew_regularly(pair.dialling.clone(), Duration::from_millis(1));
        let _renewing = AbortOnDrop(tokio::spawn(renewing));
        let first = pair.later_than(START).await;
        pair.later_than(first).await;
    }

    #[tokio::test]
    async fn a_process_is_no_longer_refused_once_a_peer_has_a_link_to_it() {
        let pair = Pair::start().await;
        // On this single thread, nobody has dialled yet.
        pair.dialled.set_refused(true);
        timeout(WAIT_LIMIT, pair.dialled.not_refused()).await.unwrap();
    }

    #[tokio::test]
    async fn a_node_that_was_refilled_is_accepted_by_a_peer_that_it_cannot_dial() {
        let pair = Pair::start().await;
        let before = PeerIdentity {
            name: "node2",
            store_id: 1,
            incarnation: 5 * START,
            remembers: Some(0),
            ..PeerIdentity::default()
        };
        pair.dialling.identify(before).unwrap();
        pair.dialled.set_recovering(true);
        pair.dialled.set_recovering(false);
        // Only a link shows the dialled node that it was accepted.
        pair.dialled.set_refused(true);
        timeout(WAIT_LIMIT, pair.dialled.not_refused()).await.unwrap();
    }
}
