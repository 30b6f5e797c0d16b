//! A connection to the system under test: running nodes, or a local cluster that is started for the command.

use std::collections::BTreeSet;
use std::error::Error;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use engine::ProbeError;
use engine::client::{Client, ClientOptions};
use engine::sampling::Watched;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use record::with_causes;
use stores::endpoints::Endpoints;
use stores::target::{
    ClusterView, Installed, LocalCluster, LocalOptions, NodeConnection, NodeStatus, Target,
};
use stores::wire::{CallError, ConnectRefusal, Options, Security, speaks_tls};
use thiserror::Error;
use tokio::net::lookup_host;
use tokio::time::sleep;
use tonic::Code;

use crate::affinity::Cores;

/// Time limit for a node to report its status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a server may still count the closed connections of an earlier load against its limit, and how often it is asked meanwhile.
const RELEASE_TIME: Duration = Duration::from_secs(2);
const RELEASE_POLL: Duration = Duration::from_millis(250);

/// File descriptors reserved for other purposes than connections: the record, the runtime, and the sampling of nodes.
const RESERVED_FILES: u64 = 64;

/// What to connect to, and how.
#[derive(Debug, Clone)]
pub(crate) struct SessionOptions {
    pub(crate) endpoints: Endpoints,
    pub(crate) client: ClientOptions,
    /// The size of a local cluster, if not the usual one.
    pub(crate) nodes: Option<usize>,
    /// Whether the generator and a local cluster get different cores.
    pub(crate) has_dedicated_cores: bool,
    /// Extra arguments for the nodes of a local cluster.
    pub(crate) node_arguments: Vec<String>,
    /// Start even if some nodes do not answer, as long as one does.
    pub(crate) allow_unreachable: bool,
}

/// Why no session could be opened.
#[derive(Debug, Error)]
pub(crate) enum SessionError {
    /// The options are invalid.
    #[error("{0}")]
    Usage(String),
    /// The environment failed; the same options may work later or elsewhere.
    #[error("{0}")]
    Environment(String),
    /// A node has as many connections as it allows.
    #[error("{0}")]
    Full(String),
}

impl SessionError {
    fn usage(error: impl Into<Box<dyn Error>>) -> SessionError {
        SessionError::Usage(with_causes(error.into().as_ref()))
    }

    fn environment(error: impl Into<Box<dyn Error>>) -> SessionError {
        SessionError::Environment(with_causes(error.into().as_ref()))
    }
}

/// A client, and the local cluster that was started for it, if any.
pub(crate) struct Session {
    pub(crate) client: Client,
    pub(crate) endpoints: Endpoints,
    /// Number of endpoints that did not answer before the start.
    pub(crate) unreachable: usize,
    cluster: Option<LocalCluster>,
    dials_hints: bool,
    uses_tls: bool,
}

impl Session {
    /// Data directory of the local cluster.
    pub(crate) fn data_dir(&self) -> Option<&Path> {
        self.cluster.as_ref().map(LocalCluster::folder)
    }

    /// Starts a local cluster if one is wanted, connects, and checks that nodes answer.
    pub(crate) async fn open(options: SessionOptions) -> Result<Session, SessionError> {
        let connections = u64::try_from(options.client.connections.max(1)).unwrap_or(u64::MAX);
        raise_file_limit(connections, node_count(&options.endpoints))?;
        let deadline = Instant::now() + RELEASE_TIME;
        loop {
            match Session::open_once(options.clone()).await {
                Err(SessionError::Full(_)) if Instant::now() < deadline => sleep(RELEASE_POLL).await,
                opened => return opened,
            }
        }
    }

    async fn open_once(options: SessionOptions) -> Result<Session, SessionError> {
        let allow_unreachable = options.allow_unreachable;
        let mut session = Session::connect(options).await?;
        if session.cluster.is_none() && !session.endpoints.addresses().is_empty() {
            let checked = session.check_nodes(allow_unreachable).await;
            match checked {
                Ok(unreachable) => session.unreachable = unreachable,
                Err(error) => {
                    session.close().await?;
                    return Err(error);
                }
            }
        }
        if let Some(cluster) = &session.cluster {
            edges::say!("started {}", cluster.description());
        }
        Ok(session)
    }

    async fn connect(options: SessionOptions) -> Result<Session, SessionError> {
        let SessionOptions { endpoints, client, nodes, has_dedicated_cores, node_arguments, .. } = options;
        let target = endpoints.target();
        let (dials_hints, uses_tls) = (client.dial_hints, client.security.uses_tls());
        let (addresses, cluster) = if endpoints.wants_local_cluster() {
            let local = LocalOptions { nodes, node_arguments, ..LocalOptions::default() };
            if let Some(problem) = local.settings_error(target.as_ref()) {
                return Err(SessionError::usage(problem));
            }
            let use_only = |cores: Cores| {
                let confined = if has_dedicated_cores { cores.use_only() } else { Ok(()) };
                confined.map_err(|error| {
                    SessionError::Environment(format!(
                        "cannot choose the cores for --dedicated-cores: {error}"
                    ))
                })
            };
            use_only(Cores::OfNodes)?;
            let cluster =
                LocalCluster::start(Arc::clone(target), &local).await.map_err(SessionError::environment)?;
            use_only(Cores::OfGenerator)?;
            (cluster.endpoints(), Some(cluster))
        } else {
            (endpoints.addresses().to_vec(), None)
        };
        let target = match &cluster {
            Some(cluster) => Arc::clone(cluster.target()),
            None => for_endpoints(target, &addresses),
        };
        let timeout = client.timeout;
        let client = Client::of(target, &addresses, client).map_err(SessionError::usage)?;
        let started = client.target().start_client(timeout).await;
        started.map_err(SessionError::Environment)?;
        if cluster.is_some() {
            // Finds the leader. The nodes are known to answer, so errors do not matter.
            let _ = client.presence_of_all(STATUS_TIMEOUT).await;
        }
        Ok(Session { client, endpoints, unreachable: 0, cluster, dials_hints, uses_tls })
    }

    /// The target as described in the record.
    pub(crate) fn description(&self) -> String {
        match &self.cluster {
            Some(cluster) => format!("{}://: {}", self.endpoints.target().scheme(), cluster.description()),
            None => self.endpoints.to_string(),
        }
    }

    /// What the label of a run is made from. `arguments` are those that the user has added for each node.
    pub(crate) fn label(&self, arguments: &[String]) -> serde_json::Value {
        let Some(cluster) = &self.cluster else {
            // The URL has the settings.
            return serde_json::json!({ "name": self.endpoints.to_string(), "settings": [] });
        };
        let mut settings = self.endpoints.non_default_settings();
        settings.extend((!arguments.is_empty()).then(|| edges::secrets::mask_options(arguments).join(" ")));
        // As in `chaos`, a store has the name of its target: `galera 10.11.19`, and not that of its program.
        let mut words = cluster.description().software.split_whitespace().skip(1);
        let version =
            words.find(|word| word.trim_start_matches('v').starts_with(|first: char| first.is_ascii_digit()));
        let name = Vec::from_iter([self.endpoints.target().scheme()].into_iter().chain(version)).join(" ");
        serde_json::json!({ "name": name, "settings": settings, "nodes": cluster.description().nodes })
    }

    /// The processes to sample: the generator and every server. The function that finds them resolves host names, which may
    /// block.
    pub(crate) fn sampled_processes(&self) -> impl FnOnce() -> Vec<Watched> + Send + use<> {
        let servers: Vec<(String, String, Option<u32>)> = match &self.cluster {
            Some(cluster) => {
                let nodes = cluster.nodes().iter();
                nodes.map(|node| (node.name.clone(), node.address.clone(), Some(node.pid))).collect()
            }
            None => {
                let server = |(address, id): (String, Option<Arc<str>>)| {
                    let name = id.map_or_else(|| address.clone(), |id| id.to_string());
                    (name, address, None)
                };
                self.client.endpoints().into_iter().map(server).collect()
            }
        };
        let clients = Watched::clients(&**self.client.target());
        move || {
            let servers = servers
                .into_iter()
                .map(|(name, address, pid)| Watched { pid, ..Watched::server(name, &address) });
            clients.into_iter().chain(servers).collect()
        }
    }

    /// Stops the local cluster, if there is one.
    pub(crate) async fn close(self) -> Result<(), SessionError> {
        drop(self.client);
        match self.cluster {
            Some(cluster) => cluster.stop().await.map_err(SessionError::environment),
            None => Ok(()),
        }
    }

    /// Asks every node for its status before the clock starts. Returns the number of nodes that do not answer.
    async fn check_nodes(&self, allow_unreachable: bool) -> Result<usize, SessionError> {
        let client = &self.client;
        let answers = client.probe_all(STATUS_TIMEOUT).await;
        let some_answer = answers.iter().any(Result::is_ok);
        for ((endpoint, _), answer) in client.endpoints().iter().zip(&answers) {
            let Err(failed) = answer else {
                warn_of_unused_addresses(endpoint).await;
                continue;
            };

            let reason = &failed.error;
            if let Some(refusal) = self.refusal(endpoint, failed).await {
                return Err(match failed.refusal {
                    Some(ConnectRefusal::Full) => SessionError::Full(refusal),
                    _ => SessionError::environment(refusal),
                });
            }
            if !(allow_unreachable && some_answer) {
                let alternative =
                    if some_answer { ", or pass --allow-unreachable to start without it" } else { "" };
                return Err(SessionError::environment(format!(
                    "endpoint {endpoint} does not answer ({reason}); start the node, or correct its address or the store in --target{alternative}"
                )));
            }
            edges::say!("warning: endpoint {endpoint} does not answer ({reason}); starting without it");
        }

        if let Some(answering) = answers.iter().position(Result::is_ok) {
            self.check_credential(answering).await?;
        }
        let statuses: Vec<&NodeStatus> = answers.iter().flatten().collect();
        if let Some(warning) = missing_leader(&**self.endpoints.target(), &statuses, self.dials_hints) {
            edges::say!("warning: {warning}");
        }
        Ok(answers.len() - statuses.len())
    }

    /// Reads a key at an endpoint, if the status of a node does not show that the token is accepted. Other errors are left to the run.
    async fn check_credential(&self, number: usize) -> Result<(), SessionError> {
        if self.endpoints.target().credential_errors().is_empty() {
            return Ok(());
        }
        let error = self.client.read_error(number, STATUS_TIMEOUT).await;
        let refusal =
            error.and_then(|error| self.credential_refusal(&self.client.endpoints()[number].0, &error));
        refusal.map_or(Ok(()), |refusal| Err(SessionError::environment(refusal)))
    }

    /// What to do if `error` is about a wrong or missing token.
    fn credential_refusal(&self, endpoint: &str, error: &CallError) -> Option<String> {
        let CallError::Status(status) = error else {
            return None;
        };
        let mut known = self.endpoints.target().credential_errors().iter();
        known.any(|known| status.message.contains(known)).then(|| {
            let login = self.endpoints.target().login().map_or("", |_| ", or user:password there or in the URL");
            format!("endpoint {endpoint} requires a valid token ({error}); pass a new one with --token-file{login}")
        })
    }

    /// The error if a node can be reached, but refuses a client with these settings. `None` if it is unreachable.
    async fn refusal(&self, endpoint: &str, failed: &ProbeError) -> Option<String> {
        let reason = &failed.error;
        match reason {
            CallError::Status(status) => match status.grpc_code() {
                Code::Unimplemented => Some(format!(
                    "endpoint {endpoint} is no {}:// node ({:?}); choose the store with --target",
                    self.endpoints.target().scheme(),
                    status.grpc_code()
                )),
                _ => self
                    .credential_refusal(endpoint, reason)
                    .or_else(|| Some(format!("endpoint {endpoint} answers with an error: {reason}"))),
            },
            CallError::Lost { reason } | CallError::NotSent { reason }
                if matches!(failed.refusal, Some(ConnectRefusal::Settings | ConnectRefusal::Full)) =>
            {
                Some(format!("endpoint {endpoint} answers, but cannot be used with these settings: {reason}"))
            }
            CallError::Lost { reason } | CallError::NotSent { reason } => {
                self.tls_mismatch(endpoint, reason, failed.refusal).await
            }
            CallError::Protocol { .. } => None,
        }
    }

    /// What to change if the connection failed because client and node have different TLS settings.
    async fn tls_mismatch(
        &self,
        endpoint: &str,
        reason: &str,
        refusal: Option<ConnectRefusal>,
    ) -> Option<String> {
        if self.endpoints.target().asks_for_tls() {
            // Such a store does not understand the TLS probe below.
            return (refusal == Some(ConnectRefusal::Tls)).then(|| tls_failed(endpoint, reason));
        }
        let speaks_tls = match speaks_tls(endpoint, STATUS_TIMEOUT).await {
            None if self.uses_tls && self.answers_without_tls(endpoint).await => false,
            answer => answer?,
        };
        match (self.uses_tls, speaks_tls) {
            (false, true) => Some(format!(
                "endpoint {endpoint} requires TLS ({reason}); pass the CA certificate with --tls-ca, or `--tls-ca system`"
            )),
            (true, true) => Some(tls_failed(endpoint, reason)),
            (true, false) => Some(format!(
                "endpoint {endpoint} does not speak TLS ({reason}); leave out --tls-ca and TLS in the URL, or enable TLS on the node"
            )),
            (false, false) => None,
        }
    }

    /// Whether the node answers a plaintext status request, sent without the credential. Redis takes a TLS handshake for the beginning of a
    /// command, and waits for the rest.
    async fn answers_without_tls(&self, endpoint: &str) -> bool {
        let options = Options { connect_timeout: STATUS_TIMEOUT, keep_alive: STATUS_TIMEOUT, waiting_max: 1 };
        let connection = NodeConnection::new(self.client.target(), endpoint, options, Security::default());
        let answer = connection.status(STATUS_TIMEOUT).await;
        matches!(answer, Ok(_) | Err(CallError::Status(_))) || connection.refusal().is_some()
    }
}

/// The client for nodes that are running.
fn for_endpoints(target: &Arc<dyn Target>, addresses: &[String]) -> Arc<dyn Target> {
    // Only a client program needs the executable, and reports if it is missing.
    let executable = std::env::current_exe().unwrap_or_default();
    let cluster = ClusterView::of_endpoints(addresses, Installed::new(executable, None));
    target.for_cluster(&cluster).unwrap_or_else(|| Arc::clone(target))
}

/// Number of nodes that will be connected.
fn node_count(endpoints: &Endpoints) -> usize {
    let local = endpoints.target().launch().map(|launch| launch.nodes().0);
    if endpoints.wants_local_cluster() { local.unwrap_or(1) } else { endpoints.addresses().len() }
}

async fn warn_of_unused_addresses(endpoint: &str) {
    let addresses = lookup_host(endpoint).await.into_iter().flatten();
    if let Some(warning) = unused_addresses(endpoint, addresses) {
        edges::say!("warning: {warning}");
    }
}

/// The warning if a name may stand for several nodes, because a connection uses only one of them. `localhost` may have an
/// address of each family, but is one node.
fn unused_addresses(endpoint: &str, addresses: impl Iterator<Item = SocketAddr>) -> Option<String> {
    let addresses: BTreeSet<SocketAddr> = addresses.collect();
    let ipv4 = addresses.iter().filter(|address| address.is_ipv4()).count();
    let count = ipv4.max(addresses.len() - ipv4);
    (count > 1).then(|| {
        format!(
            "endpoint {endpoint} has {count} addresses, and each connection uses the first one that answers: if they belong \
             to several nodes, list these addresses instead of the name"
        )
    })
}

/// What to do if the leader is not among the nodes that answered, in a store where only leaders accept writes.
fn missing_leader(target: &dyn Target, answers: &[&NodeStatus], dials_hints: bool) -> Option<String> {
    let leaders = answers.iter().map(|answer| answer.leader.as_str());
    let leader = leaders.filter(|leader| !leader.is_empty()).max()?;
    let is_named = answers.iter().any(|answer| answer.node == leader);
    if is_named || !target.only_leaders_write() {
        return None;
    }
    if target.gives_leader_hints() {
        (!dials_hints).then(|| {
            format!(
                "the leader {leader} is not among the endpoints, and the other nodes refuse writes: add it to the \
                 endpoints, or pass --dial-hints"
            )
        })
    } else {
        Some(
            "the primary is not among the endpoints, and its replicas refuse writes: add its address to --target"
                .to_owned(),
        )
    }
}

fn tls_failed(endpoint: &str, reason: &str) -> String {
    format!(
        "endpoint {endpoint} speaks TLS, but the connection failed ({reason}); check --tls-ca, and pass --tls-cert and \
         --tls-key if the node requires a client certificate. `?sslmode=verify-ca` accepts a certificate for another name"
    )
}

/// Raises the limit of open files to its maximum, and refuses to open more connections than it allows: they would fail
/// one by one and look like failures of the store.
fn raise_file_limit(connections: u64, nodes: usize) -> Result<(), SessionError> {
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).map_err(SessionError::environment)?;
    let limit = match setrlimit(Resource::RLIMIT_NOFILE, hard, hard) {
        Ok(()) => hard,
        Err(_) => soft,
    };
    let nodes = nodes as u64;
    let needed = connections.saturating_mul(nodes);
    if needed.saturating_add(RESERVED_FILES) <= limit {
        return Ok(());
    }
    let advice = match limit.saturating_sub(RESERVED_FILES) / nodes.max(1) {
        0 => format!("raise the limit to at least {} (`ulimit -Hn`)", RESERVED_FILES + nodes),
        most => format!("use at most --connections {most}, or raise the limit (`ulimit -Hn`)"),
    };
    Err(SessionError::usage(format!(
        "{needed} connections exceed the limit of {limit} open files, {RESERVED_FILES} of which are reserved: {advice}"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_addresses_that_are_not_used_is_reported() {
        let warning = |addresses: &[&str]| {
            let addresses = addresses.iter().map(|address| address.parse().unwrap());
            unused_addresses("nodes:1", addresses)
        };
        assert_eq!(warning(&["127.0.0.1:1"]), None);
        assert_eq!(warning(&["[::1]:1", "127.0.0.1:1", "127.0.0.1:1"]), None);
        let several = warning(&["10.0.0.1:1", "10.0.0.2:1", "[::1]:1"]).unwrap();
        assert!(several.starts_with("endpoint nodes:1 has 2 addresses"), "{several}");
    }

    #[test]
    fn the_advice_for_a_missing_leader_helps_with_the_store() {
        let node_status = |node: &str| NodeStatus {
            node: node.to_owned(),
            leader: "n1".to_owned(),
            software: String::new(),
        };
        let (leader, follower) = (node_status("n1"), node_status("n2"));
        let (hints, primary) = (Some("pass --dial-hints"), Some("add its address to --target"));
        for (url, advice, with_hints) in [
            ("raft://a:1", hints, None),
            ("redis://a:1", primary, primary),
            ("valkey://a:1", primary, primary),
            ("postgres://a:1", primary, primary),
            // Followers of these stores forward writes.
            ("etcd://a:1", None, None),
            ("zookeeper://a:1", None, None),
        ] {
            let endpoints: Endpoints = url.parse().unwrap();
            let target = &**endpoints.target();
            for (dials_hints, advice) in [(false, advice), (true, with_hints)] {
                let warning = missing_leader(target, &[&follower], dials_hints);
                assert_eq!(warning.is_some(), advice.is_some(), "{url}: {warning:?}");
                let warning = warning.unwrap_or_default();
                assert!(warning.ends_with(advice.unwrap_or_default()), "{url}: {warning}");
                assert_eq!(missing_leader(target, &[&follower, &leader], dials_hints), None);
            }
        }
    }
}
