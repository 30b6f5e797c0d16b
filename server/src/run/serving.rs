//! Serves all services on one port until the node stops or its log fails. All streams end with the node, so the transport has to cut
//! only the streams of clients that do not read.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use proto::peer::peer_service_server::PeerServiceServer;
use proto::raft::admin_service_server::AdminServiceServer;
use proto::raft::maintenance_service_server::MaintenanceServiceServer;
use proto::raft::membership_service_server::MembershipServiceServer;
use proto::raft::state_service_server::StateServiceServer;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tonic::service::Routes;

use super::dispatch::Dispatch;
use super::{NodeError, connections, direct, health};
use crate::grpc::{AdminHandler, KeyValueHandler, MaintenanceHandler, StateHandler};
use crate::node::{Driver, Handle};
use crate::tls::ServerTls;
use crate::transport::PeerEndpoint;
use crate::wal::WalHandle;

/// Connections still open this long after the node has stopped are cut.
const CONNECTIONS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a stopping node waits for the disk to take the rest of its log. None of that was acknowledged.
const LOG_TIMEOUT: Duration = Duration::from_secs(5);

/// The parts that a node needs to serve.
pub(super) struct Serving {
    pub(super) tls: Option<ServerTls>,
    pub(super) listener: TcpListener,
    pub(super) connections_max: usize,
    pub(super) service: KeyValueHandler,
    pub(super) admins: AdminHandler,
    pub(super) maintenance: MaintenanceHandler,
    pub(super) states: StateHandler,
    pub(super) peers: PeerEndpoint,
    pub(super) leader_known: watch::Receiver<bool>,
    pub(super) node: Handle,
    pub(super) driver: Driver,
}

impl Serving {
    /// Serves until `stop` completes or the log fails.
    pub(super) async fn until(self, stop: impl Future<Output = ()>) -> Result<(), NodeError> {
        let (close, closed) = watch::channel(false);
        let (health_publisher, health) = health::service();
        let publishing = tokio::spawn(health_publisher.clone().publish(self.leader_known));
        let service = Dispatch {
            handler: Arc::new(self.service),
            others: others(self.admins, self.states, self.peers)
                .add_service(MaintenanceServiceServer::new(self.maintenance))
                .add_service(health)
                .prepare(),
        };
        let incoming = connections::incoming(self.listener, self.connections_max);
        let stopped = wait_until(closed);
        let mut serving = tokio::spawn(direct::serve(service, self.tls, incoming, stopped));

        let mut running = tokio::spawn(self.driver.run());
        let (mut ended, mut served) = (None, false);
        tokio::select! {
            result = &mut running => ended = Some(result),
            _ = &mut serving => served = true,
            () = stop => {}
        }
        publishing.abort();
        let _ = publishing.await;
        // Clients that watch the health service send nothing more to this node from here on.
        health_publisher.stop().await;
        self.node.stop().await;
        let _ = close.send(true);
        // Pending requests are answered while the node shuts down. The streams of peers end with it.
        let ended = match ended {
            Some(ended) => ended,
            None => running.await,
        };
        let closing = ended.map(|result| result.map(|log| tokio::spawn(close_log(log))));
        health_publisher.end_watches().await;
        if !served {
            let _ = tokio::time::timeout(CONNECTIONS_TIMEOUT, &mut serving).await;
        }
        serving.abort();
        let closed = match closing {
            Ok(closing) => closing?.await,
            Err(panic) => Err(panic),
        };
        // A panic in a task is a broken invariant, already printed: let it end the process.
        closed.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
    }
}

/// Waits until everything submitted is on disk, at most [`LOG_TIMEOUT`].
async fn close_log(log: WalHandle) -> Result<(), NodeError> {
    let closing = tokio::task::spawn_blocking(move || log.shutdown());
    match tokio::time::timeout(LOG_TIMEOUT, closing).await {
        Ok(closed) => closed.map_err(|panic| std::panic::resume_unwind(panic.into_panic())),
        Err(_) => Err(NodeError::DiskStalled(LOG_TIMEOUT)),
    }
}

/// All services except those for keys, maintenance and health.
fn others(admins: AdminHandler, states: StateHandler, peers: PeerEndpoint) -> Routes {
    let peers = PeerServiceServer::new(peers).max_decoding_message_size(crate::FRAME_BYTES_MAX);
    let admins = Arc::new(admins);
    Routes::new(AdminServiceServer::from_arc(Arc::clone(&admins)))
        .add_service(MembershipServiceServer::from_arc(admins))
        .add_service(StateServiceServer::new(states))
        .add_service(peers)
        .add_service(reflection_v1())
        .add_service(reflection_v1alpha())
}

async fn wait_until(mut flag: watch::Receiver<bool>) {
    let _ = flag.wait_for(|set| *set).await;
}

/// The descriptors that both versions of the reflection service offer: every `.proto` of this project, and health.
fn reflection() -> tonic_reflection::server::Builder<'static> {
    tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(proto::DESCRIPTORS)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
}

fn reflection_v1()
-> tonic_reflection::server::v1::ServerReflectionServer<impl tonic_reflection::server::v1::ServerReflection> {
    reflection().build_v1().expect("the descriptors were made by this build")
}

fn reflection_v1alpha() -> tonic_reflection::server::v1alpha::ServerReflectionServer<
    impl tonic_reflection::server::v1alpha::ServerReflection,
> {
    reflection().build_v1alpha().expect("the descriptors were made by this build")
}
