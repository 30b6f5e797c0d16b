//! One endpoint: its connections, the identity of its node, and whether it is healthy enough for an operation.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::{Duration, Instant};

use record::EndpointLoad;
use stores::target::{NodeConnection, NodeStatus, Shard, Target};
use stores::wire::{CallError, ConnectRefusal, Options};
use tokio::sync::Mutex;
use tonic::codegen::http::Uri;

use super::occupancy::{Lease, Occupancy};
use super::{ClientError, ClientOptions};
use crate::clock::nanos;

/// Longest wait for the status of a suspect endpoint.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// Shortest time between two probes of a suspect endpoint.
const PROBE_PAUSE: Duration = Duration::from_millis(50);
/// Time limit for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Most calls that may queue on one connection for a free stream.
const QUEUED_CALLS_MAX: usize = 100_000;
/// Connections to a node that speaks gRPC, unless the options name a number.
const MULTIPLEXED_CONNECTIONS: usize = 2;
/// Default connections to a node that answers the requests of a connection in order (head-of-line blocking). Connections that are not
/// needed are never opened. ZooKeeper accepts at most 60 from one address by default.
const ORDERED_CONNECTIONS: usize = 48;

#[derive(Debug)]
pub(super) struct Endpoint {
    pub(super) address: String,
    /// Name of the node in results, overriding the one that it reports.
    given_name: Option<Arc<str>>,
    connections: Vec<NodeConnection>,
    /// The request counts of the connections, if the protocol has head-of-line blocking.
    occupancy: Option<Arc<Occupancy>>,
    next_connection: AtomicUsize,
    /// The connection for keys of slots that are being migrated to this node.
    importing: Option<NodeConnection>,
    node_id: RwLock<Option<Arc<str>>>,
    /// Whether a connection was lost or a deadline passed, with no answer since.
    suspect: AtomicBool,
    /// Time of the last answer in nanoseconds since `origin`, or zero; tells a slow endpoint from an unresponsive one.
    last_answer: AtomicU64,
    origin: Instant,
    /// Locked while a suspect endpoint is being probed; holds the time of the last probe.
    probe: Mutex<Option<Instant>>,
    /// Why the last probe has failed, if it has.
    probe_error: RwLock<Option<CallError>>,
    counts: Counts,
}

/// Counts operations only, not status probes.
#[derive(Debug, Default)]
struct Counts {
    attempts: AtomicU64,
    ok: AtomicU64,
    redirects: AtomicU64,
    retries: AtomicU64,
    redirected_away: AtomicU64,
}

/// Why an attempt is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AttemptReason {
    First,
    Redirect,
    Retry,
}

impl Endpoint {
    /// Creates the connections without opening them.
    pub(super) fn new(
        address: &str,
        name: Option<&str>,
        target: &Arc<dyn Target>,
        options: &ClientOptions,
    ) -> Result<Endpoint, ClientError> {
        check_address(address)?;
        let wire = Options {
            connect_timeout: CONNECT_TIMEOUT,
            // A connection without any traffic is dropped once every operation on it must have timed out.
            keep_alive: options.timeout,
            waiting_max: QUEUED_CALLS_MAX,
        };
        let is_ordered = target.codec(None).is_some();
        let count = match options.connections {
            0 if is_ordered => ORDERED_CONNECTIONS,
            0 => MULTIPLEXED_CONNECTIONS,
            limit => limit,
        };
        let security =
            hosts::security::client::with_token(&options.security, &|token| target.credential(token));
        let connect =
            |target: &Arc<dyn Target>| NodeConnection::new(target, address, wire.clone(), security.clone());
        Ok(Endpoint {
            address: address.to_owned(),
            given_name: name.map(Into::into),
            connections: (0..count).map(|_| connect(target)).collect(),
            importing: target.sharding().map(|sharding| connect(&sharding.importing())),
            occupancy: is_ordered.then(|| Occupancy::new(count)),
            next_connection: AtomicUsize::new(0),
            node_id: RwLock::new(None),
            suspect: AtomicBool::new(false),
            last_answer: AtomicU64::new(0),
            origin: Instant::now(),
            probe: Mutex::new(None),
            probe_error: RwLock::new(None),
            counts: Counts::default(),
        })
    }

    /// The connection for the next request. With head-of-line blocking, the least busy connection is chosen, and the request counts until
    /// the lease is dropped. Otherwise connections are used round-robin.
    pub(super) fn connection(&self) -> (&NodeConnection, Option<Lease>) {
        if let Some(occupancy) = &self.occupancy {
            let lease = occupancy.lease(|number| self.connections[number].is_idle());
            return (&self.connections[lease.number], Some(lease));
        }
        let next_connection = self.next_connection.fetch_add(1, Ordering::Relaxed);
        (&self.connections[next_connection % self.connections.len()], None)
    }

    /// Like [`Endpoint::connection`]. A request that follows a temporary redirect has a connection of its own.
    pub(super) fn connection_for(&self, is_import: bool) -> (&NodeConnection, Option<Lease>) {
        match &self.importing {
            Some(importing) if is_import => (importing, None),
            _ => self.connection(),
        }
    }

    /// Counts the start of an attempt.
    pub(super) fn count_attempt(&self, reason: AttemptReason) {
        self.counts.attempts.fetch_add(1, Ordering::Relaxed);
        match reason {
            AttemptReason::First => 0,
            AttemptReason::Redirect => self.counts.redirects.fetch_add(1, Ordering::Relaxed),
            AttemptReason::Retry => self.counts.retries.fetch_add(1, Ordering::Relaxed),
        };
    }

    /// Counts an answered attempt.
    pub(super) fn count_ok(&self) {
        self.counts.ok.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts an attempt that was redirected to another node.
    pub(super) fn count_redirected_away(&self) {
        self.counts.redirected_away.fetch_add(1, Ordering::Relaxed);
    }

    /// The counters so far.
    pub(super) fn load(&self) -> EndpointLoad {
        let read = |count: &AtomicU64| count.load(Ordering::Relaxed);
        EndpointLoad {
            endpoint: self.address.clone(),
            node: self.name().map(|name| name.to_string()),
            attempts: read(&self.counts.attempts),
            ok: read(&self.counts.ok),
            redirects: read(&self.counts.redirects),
            retries: read(&self.counts.retries),
            redirected_away: read(&self.counts.redirected_away),
        }
    }

    /// Name of the node in results: the configured one, or the one that it reports, once known.
    pub(super) fn name(&self) -> Option<Arc<str>> {
        self.given_name.clone().or_else(|| self.node_id())
    }

    /// Identifier that the node reports, once known.
    pub(super) fn node_id(&self) -> Option<Arc<str>> {
        let known = self.node_id.read().unwrap_or_else(PoisonError::into_inner);
        known.clone()
    }

    fn is_node(&self, id: &str) -> bool {
        let known = self.node_id.read().unwrap_or_else(PoisonError::into_inner);
        known.as_deref() == Some(id)
    }

    /// Whether this endpoint leads to node `id`, which may have replaced the member that answered last.
    pub(super) fn leads_to(&self, id: &str) -> bool {
        let has_its_place = |place| self.given_name.as_deref() == Some(place);
        self.is_node(id) || record::place_of_member(id).is_some_and(has_its_place)
    }

    /// Records any answer, errors included, at time `at`. `node_id` may be empty.
    pub(super) fn answered(&self, node_id: &str, at: Instant) {
        self.suspect.store(false, Ordering::Relaxed);
        let since = nanos(at.saturating_duration_since(self.origin)).max(1);
        self.last_answer.fetch_max(since, Ordering::Relaxed);
        if !node_id.is_empty() && !self.is_node(node_id) {
            *self.node_id.write().unwrap_or_else(PoisonError::into_inner) = Some(node_id.into());
        }
    }

    /// Records a lost connection.
    pub(super) fn connection_lost(&self) {
        self.suspect.store(true, Ordering::Relaxed);
    }

    /// Records a timeout of an attempt begun at `since`. If other calls were answered meanwhile, the node is slow but
    /// not down, and the endpoint stays trusted.
    pub(super) fn attempt_timed_out(&self, since: Instant) {
        let last = self.last_answer.load(Ordering::Relaxed);
        if last == 0 || last < nanos(since.saturating_duration_since(self.origin)) {
            self.suspect.store(true, Ordering::Relaxed);
        }
    }

    pub(super) fn is_suspect(&self) -> bool {
        self.suspect.load(Ordering::Relaxed)
    }

    /// Whether an operation may be sent here. A suspect endpoint is probed first, by one caller at a time. A probe has
    /// no effect, so a dead node causes failed probes, not writes of unknown outcome.
    pub(super) async fn is_usable(&self, deadline: Instant) -> bool {
        if !self.is_suspect() {
            return true;
        }
        let Ok(mut last) = self.probe.try_lock() else {
            return false;
        };
        if last.is_some_and(|last| last.elapsed() < PROBE_PAUSE) {
            return false;
        }
        let remaining = deadline.saturating_duration_since(Instant::now());
        let answer = self.probe(PROBE_TIMEOUT.min(remaining)).await;
        *last = Some(Instant::now());
        answer.is_ok()
    }

    /// Why the last probe has failed, if it has. A node may have refused the connection, and said why.
    pub(super) fn probe_error(&self) -> Option<CallError> {
        let error = self.probe_error.read().unwrap_or_else(PoisonError::into_inner);
        error.clone()
    }

    /// Asks the node for its status, and for the shards of its cluster.
    pub(super) async fn probe(&self, limit: Duration) -> Result<(NodeStatus, Vec<Shard>), ProbeError> {
        let (connection, _lease) = self.connection();
        let presence = connection.survey(limit).await;
        *self.probe_error.write().unwrap_or_else(PoisonError::into_inner) = presence.as_ref().err().cloned();
        match &presence {
            Ok((presence, _)) => self.answered(&presence.node, Instant::now()),
            Err(_) => self.connection_lost(),
        }
        presence.map_err(|error| ProbeError { error, refusal: connection.refusal() })
    }
}

/// Why a node has not reported its status.
#[derive(Debug)]
pub struct ProbeError {
    /// The error of the call.
    pub error: CallError,
    /// Why the node refuses this client, if it does.
    pub refusal: Option<ConnectRefusal>,
}

/// Checks that an address is `host:port` and nothing else.
fn check_address(address: &str) -> Result<(), ClientError> {
    let invalid = |reason: String| ClientError::InvalidEndpoint { endpoint: address.to_owned(), reason };
    let uri: Uri = format!("http://{address}")
        .parse()
        .map_err(|error: tonic::codegen::http::uri::InvalidUri| invalid(error.to_string()))?;
    let bare = uri.authority().is_some_and(|authority| authority.as_str() == address);
    if !bare || uri.port_u16().is_none_or(|port| port == 0) || uri.host().is_none_or(str::is_empty) {
        return Err(invalid("expected host:port".into()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use stores::raft::client::Raft;
    use stores::redis::client::Redis;

    fn endpoint(address: &str) -> Result<Endpoint, ClientError> {
        let target: Arc<dyn Target> = Arc::new(Raft);
        Endpoint::new(address, None, &target, &ClientOptions::default())
    }

    #[tokio::test]
    async fn requests_that_would_wait_for_each_other_have_a_connection_each() {
        let target: Arc<dyn Target> = Arc::new(Redis::REDIS);
        let options = ClientOptions::default();
        let endpoint = Endpoint::new("127.0.0.1:1", None, &target, &options).unwrap();
        let (first, lease) = endpoint.connection();
        let (second, _lease) = endpoint.connection();
        assert!(lease.is_some() && !std::ptr::eq(first, second));
        drop(lease);
        let (third, _lease) = endpoint.connection();
        assert!(std::ptr::eq(first, third));
    }

    #[tokio::test]
    async fn a_number_of_connections_is_the_limit_for_every_store() {
        let options = ClientOptions { connections: 3, ..ClientOptions::default() };
        for target in stores::targets() {
            let endpoint = Endpoint::new("127.0.0.1:1", None, &target, &options).unwrap();
            let taken: Vec<_> = (0..10).map(|_| endpoint.connection()).collect();
            let distinct = taken.iter().map(|(connection, _)| std::ptr::from_ref(*connection));
            let distinct: std::collections::BTreeSet<_> = distinct.collect();
            assert_eq!(distinct.len(), 3, "{}", target.scheme());
        }
    }

    #[tokio::test]
    async fn only_host_and_port_make_an_endpoint() {
        for good in ["127.0.0.1:50051", "localhost:1", "[::1]:50051"] {
            assert_eq!(endpoint(good).unwrap().address, good);
        }
        for bad in
            ["", "localhost", "127.0.0.1:0", "a:b", ":50051", "http://a:1", "a:1/path", "a b:1", "u@a:1/"]
        {
            assert!(endpoint(bad).is_err(), "{bad:?}");
        }
    }

    #[tokio::test]
    async fn an_endpoint_leads_to_the_member_that_has_taken_the_place_of_its_node() {
        let mut endpoint = endpoint("127.0.0.1:1").unwrap();
        endpoint.answered("n2", Instant::now());
        assert!(endpoint.leads_to("n2") && !endpoint.leads_to("n2-2"));
        endpoint.given_name = Some("n2".into());
        assert!(endpoint.leads_to("n2-2") && !endpoint.leads_to("n3-2"));
    }

    #[tokio::test]
    async fn a_slow_endpoint_is_not_suspect() {
        let endpoint = endpoint("127.0.0.1:1").unwrap();
        let began = Instant::now();
        endpoint.answered("n1", began + Duration::from_millis(1));
        endpoint.attempt_timed_out(began);
        assert!(!endpoint.is_suspect());
        endpoint.attempt_timed_out(began + Duration::from_secs(1));
        assert!(endpoint.is_suspect());
        endpoint.answered("", Instant::now());
        assert!(!endpoint.is_suspect());
        assert_eq!(endpoint.node_id().as_deref(), Some("n1"));
    }
}
