//! Runs a node: from checked flags to a serving node, and back to an orderly shutdown.

mod batch_limit;
mod connections;
mod cork;
mod direct;
mod dispatch;
mod health;
mod http2;
mod keep_alive;
mod methods;
mod missing_data;
mod opening;
mod read_quota;
mod request_body;
mod request_limits;
mod serving;
pub(crate) mod startup;
mod streams;
mod unary;

use std::future::Future;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};

use opening::{Opened, open_members, open_state};
pub use opening::{core_config, min_election_timeout_ms, snapshot_limits};
use serving::Serving;

use crate::clock::{Clock, OsClock};
use crate::config::Args;
use crate::counters::Counters;
use crate::disk::{Disk, OsDisk};
use crate::evidence::CommitWriter;
use crate::grpc::{AdminAccess, AdminHandler, KeyValueHandler, MaintenanceHandler, StateHandler};
use crate::metrics::{self, Sources};
use crate::node::{
    CONTROL_MAX, Driver, Evidence, Handle, Inbox, Parts, REQUESTS_MAX, Roles, SnapshotManager,
};
use crate::raft::Index;
use crate::replica::Replica;
use crate::snapshot::SnapshotError;
use crate::tls::{CertificateReporter, Renewal};
use crate::token::Token;
use crate::transport::{DataDir, LinkEvent, Members, PeerEndpoint, dial_members, host};
use crate::wal::{WalError, WalThread};

/// Link events queued for the node. Senders wait while the queue is full.
const LINK_EVENTS_MAX: usize = 4096;

/// Why a node did not start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The flags contradict each other or the data directory.
    #[error("{0}")]
    Usage(String),
    /// The port is in use.
    #[error("port {} on {} is in use; stop that process or choose another {flag}", address.port(), address.ip())]
    PortInUse {
        /// The address and port.
        address: SocketAddr,
        /// The flag that sets the port.
        flag: &'static str,
    },
    /// The address cannot be listened on for another reason.
    #[error("cannot listen on {address}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The system's error.
        source: io::Error,
    },
    /// The log cannot be opened, or has failed.
    #[error(transparent)]
    Log(#[from] WalError),
    /// Another version wrote the log.
    #[error(
        "entry {index} of the log in {} holds a command that this program does not know; start the version that wrote it. \
         Nothing was changed",
        path.display()
    )]
    UnknownCommand {
        /// The directory of the log.
        path: PathBuf,
        /// The first such entry.
        index: Index,
    },
    /// The snapshots cannot be read or written.
    #[error("{0}")]
    Snapshots(#[from] SnapshotError),
    /// The identity of the node or the names of its peers cannot be read or written.
    #[error("{0}")]
    Members(String),
    /// The server's transport failed.
    #[error("cannot serve")]
    Serve(#[from] tonic::transport::Error),
    /// The node was asked to stop, and its log could not be closed in time.
    #[error(
        "the node stopped without the rest of its log, which the disk did not take within {0:?}; nothing that was acknowledged \
         is lost. Check the disk"
    )]
    DiskStalled(Duration),
}

impl NodeError {
    /// Exit code for this error.
    pub fn exit_code(&self) -> u8 {
        match self {
            NodeError::Usage(_) | NodeError::Log(WalError::WrongNode { .. }) => 2,
            NodeError::Log(WalError::Corrupt(_)) => 6,
            _ => 5,
        }
    }
}

/// The disk and the clock that a node runs on.
#[derive(Clone)]
pub struct Machine {
    /// Holds the log, the snapshots and the identity.
    pub disk: Arc<dyn Disk>,
    /// Measures time for the protocol only.
    pub clock: Arc<dyn Clock>,
}

impl Default for Machine {
    fn default() -> Machine {
        Machine { disk: Arc::new(OsDisk), clock: Arc::new(OsClock) }
    }
}

/// Runs a node until `stop` completes, then shuts it down in order. `listening` receives one line for each port, as
/// soon as it is open.
pub async fn run(
    args: Args,
    machine: Machine,
    mut listening: impl FnMut(String),
    stop: impl Future<Output = ()>,
) -> Result<(), NodeError> {
    #[cfg(any(debug_assertions, feature = "mutants"))]
    plant_bugs(&args)?;
    args.check().map_err(NodeError::Usage)?;
    let token = args.admin_token_file.as_deref().map(Token::read).transpose();
    let token = token.map_err(NodeError::Usage)?;
    let renewal = Renewal::begin(&args.tls, own_subjects(&args)).map_err(NodeError::Usage)?;
    if let Some(warning) = args.exposure() {
        tracing::warn!("{warning}");
    }
    let (server_tls, client_tls) = renewal.as_ref().map(|tls| (tls.server(), tls.client())).unzip();
    let connections_max = connections::connections_max(args.max_connections);
    // Bind first, so that a busy port leaves no files behind.
    let ports = Ports::bind(&args).await?;
    let own_address =
        args.advertise.as_ref().map_or_else(|| own_address(ports.address), |own| own.address.clone());
    let home = DataDir { disk: machine.disk, dir: args.data_dir() };
    let mut opened = open_state(&args, &home, &own_address)?;
    let (snapshots, wal_stats) = (opened.storage.snapshots.clone(), opened.storage.wal.stats());
    let evidence = Evidence {
        disk: Arc::clone(&home.disk),
        data_dir: home.dir.clone(),
        commits: CommitWriter::start(&home.dir)
            .map_err(|error| NodeError::Members(format!("cannot start a thread: {error}")))?,
    };
    let members = open_members(&args, &mut opened, home, client_tls, token.clone())?;
    let Assembled { driver, node, link_events, leader_known, counters } =
        assemble(&args, opened, machine.clock, &members, &own_address, evidence);

    let problems = Arc::clone(&members.problems);
    let reporter = CertificateReporter::new(problems.clone(), counters.clone());
    let renewing = renewal.map(|renewal| tokio::spawn(renewal.run(reporter)));
    let dialling = tokio::spawn(dial_members(members.clone(), link_events.clone()));
    let name = args.node_id.0.as_str();
    listening(format!("listening on {}", ports.address));
    let metrics = ports.metrics.map(|(listener, at)| {
        listening(format!("metrics on http://{at}/metrics"));
        let sources = Sources {
            node: node.clone(),
            node_id: name.into(),
            counters: counters.clone(),
            wal: wal_stats,
            problems: problems.clone(),
        };
        tokio::spawn(metrics::serve(listener, sources))
    });
    let access = AdminAccess::new(token, args.listen.is_loopback());
    let serving = Serving {
        tls: server_tls,
        listener: ports.listener,
        connections_max,
        service: KeyValueHandler::new(node.clone(), name, counters, problems),
        admins: AdminHandler::new(node.clone(), name, access.clone()),
        maintenance: MaintenanceHandler::new(
            node.clone(),
            name,
            access,
            snapshots.clone(),
            args.snapshot_rate,
        ),
        states: StateHandler::new(node.clone(), members.clone()),
        peers: PeerEndpoint::new(members, link_events, snapshots),
        leader_known,
        node,
        driver,
    };
    let served = serving.until(stop).await;
    dialling.abort();
    let others = [renewing.map(|task| task.abort_handle()), metrics.map(|task| task.abort_handle())];
    others.iter().flatten().for_each(tokio::task::AbortHandle::abort);
    served
}

/// Plants the bugs that the arguments and the environment name.
#[cfg(any(debug_assertions, feature = "mutants"))]
fn plant_bugs(args: &Args) -> Result<(), NodeError> {
    let mut bugs = crate::mutants::of_environment().map_err(|name| {
        NodeError::Usage(format!(
            "WHITEWATER_MUTANT: there is no planted bug `{}`; chaos/mutants/cards.yaml lists them",
            name.escape_debug()
        ))
    })?;
    bugs.extend(&args.mutant);
    crate::mutants::plant(&bugs);
    Ok(())
}

/// The node's task and the channels to it.
struct Assembled {
    driver: Driver,
    node: Handle,
    link_events: mpsc::Sender<LinkEvent>,
    leader_known: watch::Receiver<bool>,
    counters: Arc<Counters>,
}

/// Connects the parts of a node.
fn assemble(
    args: &Args,
    opened: Opened,
    clock: Arc<dyn Clock>,
    members: &Arc<Members>,
    own_address: &str,
    evidence: Evidence,
) -> Assembled {
    let (link_events, links) = mpsc::channel(LINK_EVENTS_MAX);
    let (requests_in, requests) = mpsc::channel(if mutant!(P5) { 1 << 24 } else { REQUESTS_MAX });
    let (control_in, control) = mpsc::channel(CONTROL_MAX);
    let (durable_in, durable) = mpsc::unbounded_channel();
    let (has_leader, leader_known) = watch::channel(false);
    let (applied, applied_known) = watch::channel(opened.storage.store.applied());
    let (roles, counters) = (Roles::new(), Arc::new(Counters::default()));
    let node = Handle::new(requests_in, control_in, applied_known, roles.reader());
    let limits = snapshot_limits(args);
    let newest = opened.storage.newest.as_ref().map(|newest| newest.meta.last);
    let mut replica =
        Replica::new(members.own_id, opened.core, opened.storage.store, newest.unwrap_or_default(), limits);
    // The thread of the log prepares a segment at once.
    let wal_stats = opened.storage.wal.stats();
    wal_stats.limit_segments(replica.set_log_space(wal_stats.space(), false));
    let wal = WalThread::start(opened.storage.wal, move |progress| {
        // The receiver is gone once the node has stopped.
        let _ = durable_in.send(progress);
    });
    let snapshots = SnapshotManager::new(
        opened.storage.snapshots,
        opened.storage.newest,
        args.snapshot_rate,
        link_events.clone(),
    );
    let parts = Parts {
        clock,
        wal,
        members: members.clone(),
        inbox: Inbox::new(durable, control, links, requests),
        has_leader,
        applied,
        roles,
        own_address: own_address.to_owned(),
        counters: counters.clone(),
        evidence,
    };
    let mut driver = Driver::new(parts, replica, snapshots);
    if let Some(why) = &opened.quarantine {
        driver.quarantine(why);
    }
    Assembled { driver, node, link_events, leader_known, counters }
}

/// The ports a node listens on.
struct Ports {
    listener: TcpListener,
    address: SocketAddr,
    metrics: Option<(TcpListener, SocketAddr)>,
}

impl Ports {
    async fn bind(args: &Args) -> Result<Ports, NodeError> {
        let (listener, address) = listen(SocketAddr::new(args.listen, args.port), "--port").await?;
        let metrics = match args.metrics_port {
            Some(port) => Some(listen(SocketAddr::new(args.listen, port), "--metrics-port").await?),
            None => None,
        };
        Ok(Ports { listener, address, metrics })
    }
}

async fn listen(address: SocketAddr, flag: &'static str) -> Result<(TcpListener, SocketAddr), NodeError> {
    let failed = |source: io::Error| match source.kind() {
        io::ErrorKind::AddrInUse => NodeError::PortInUse { address, flag },
        _ => NodeError::Listen { address, source },
    };
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    Ok((listener, address))
}

/// The names that this node's certificate may carry, as far as the node knows: its node ID, and the host at which
/// others reach it.
fn own_subjects(args: &Args) -> Vec<String> {
    let advertised = args.advertise.as_ref().and_then(|own| host(&own.address));
    let listening = || (!args.listen.is_unspecified()).then(|| args.listen.to_string());
    let host = advertised.or_else(listening);
    [args.node_id.0.clone()].into_iter().chain(host).collect()
}

/// The address at which clients reach this node. Empty if the node listens on all addresses, which without
/// `--advertise` only a single node may do.
fn own_address(listening: SocketAddr) -> String {
    match listening.ip() {
        ip if ip.is_unspecified() => String::new(),
        IpAddr::V4(Ipv4Addr::LOCALHOST) => format!("localhost:{}", listening.port()),
        _ => listening.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::opening::identity_unknown;
    use super::*;
    use crate::identity::IdentityError;
    use crate::wal::Corruption;
    use ctl::causes::causes;

    fn said(error: &NodeError) -> String {
        format!("{error}{}", causes(error))
    }

    #[test]
    fn each_cause_is_said_once() {
        let denied = || io::Error::other("permission denied");
        let corrupt = WalError::Corrupt(Box::new(Corruption {
            path: PathBuf::from("/d/wal/1"),
            offset_bytes: 5,
            frame: 1,
            index_first: 1,
            index_last: None,
            what: "permission denied".to_owned(),
        }));
        let errors = [
            NodeError::Log(corrupt),
            NodeError::Log(WalError::Io {
                action: "sync",
                path: PathBuf::from("/d/wal/1"),
                source: denied(),
            }),
            NodeError::Listen { address: SocketAddr::from(([127, 0, 0, 1], 1)), source: denied() },
            identity_unknown(IdentityError::Disk {
                action: "write",
                path: PathBuf::from("/d/identity"),
                source: denied(),
            }),
        ];
        for error in errors {
            let said = said(&error);
            assert_eq!(said.matches("permission denied").count(), 1, "{said}");
        }
    }
}
