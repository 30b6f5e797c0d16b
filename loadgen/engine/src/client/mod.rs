//! A client for a whole cluster. It finds and follows the leader, and never repeats an operation that may have been
//! executed.
//!
//! - Every operation has a deadline, enforced here and sent to the node.
//! - An operation is retried only after an error that guarantees that it was not executed ([`Target::disposition`]).
//!   Any other error ends it: a write as unknown, a read as failed.
//! - A node that lost a connection or did not answer is probed before it gets another operation.
//! - In a cluster with shards, the leader is the primary of the key, and the nodes that it announces become endpoints.
//! - Redirects and retries are counted in the result.

mod attempt;
mod backoff;
mod direct;
pub(crate) mod endpoint;
mod key_cache;
mod occupancy;
#[cfg(test)]
mod refusals;
mod retry_loop;
mod shards;

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, Weak};
use std::time::{Duration, Instant};

use record::{EndpointLoad, OutcomeKind};
use serde::{Deserialize, Serialize};
use stores::outcome::{Disposition, Failure, OperationResult, Outcome};
use stores::raft::client::Raft;
use stores::room::RoomAlarm;
use stores::target::{NodeStatus, Target, encode};
use stores::wire::CallError;
use thiserror::Error;

use crate::workload::mix_bits;
use attempt::AttemptError;
use backoff::Backoff;
use endpoint::{Endpoint, ProbeError};
use retry_loop::RetryLoop;
use shards::SlotMap;

pub(crate) use direct::{AttemptOutcome, AttemptSpec, FailedAttempt, FirstAttempt};
pub use hosts::security::client::{Security, SecurityFiles};
pub(crate) use retry_loop::{OnRefusal, is_rejected_swap};
pub use stores::call::{Call, Reads};

/// Default backoff range of the first retry.
const PAUSE_FIRST: Duration = Duration::from_millis(10);
/// Default limit of the backoff range.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// Most endpoints added by leader hints.
const HINTED_ENDPOINTS_MAX: usize = 16;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ClientOptions {
    /// Most connections per endpoint, opened on first use. 0: two for gRPC, and up to 48 for other protocols.
    pub connections: usize,
    /// Usual time limit of an operation; also determines how long an unresponsive connection is kept.
    pub timeout: Duration,
    /// Endpoint of the first attempt.
    pub route: Route,
    /// Endpoint of the first attempt of a read, if different: a store may let every node serve reads.
    pub read_route: Option<Route>,
    /// Consistency of reads.
    pub reads: Reads,
    /// Names of the nodes in results, in the order of the endpoints. A node without one keeps the name that it reports.
    pub names: Vec<String>,
    /// Most retries, redirects not included; `None`: retry until the deadline.
    pub retries: Option<u32>,
    /// Backoff range of the first retry; it doubles with each further one.
    pub pause_first: Duration,
    /// Limit of the backoff range.
    pub pause_max: Duration,
    /// Follow a redirect to the leader at once. If off, try the next endpoint after a pause.
    pub follow_redirects: bool,
    /// Follow leader hints to addresses outside the endpoints. Off by default: in fault tests each client has its own
    /// proxied route to a node, and a direct connection would bypass the faults.
    pub dial_hints: bool,
    /// TLS and authentication.
    pub security: Security,
    /// Hears the error of every attempt.
    #[serde(skip)]
    pub room_alarm: RoomAlarm,
}

impl Default for ClientOptions {
    fn default() -> Self {
        ClientOptions {
            connections: 0,
            timeout: Duration::from_secs(2),
            route: Route::Leader,
            read_route: None,
            reads: Reads::default(),
            names: Vec::new(),
            retries: None,
            pause_first: PAUSE_FIRST,
            pause_max: PAUSE_MAX,
            follow_redirects: true,
            dial_hints: false,
            security: Security::default(),
            room_alarm: RoomAlarm::default(),
        }
    }
}

/// Which endpoint gets the first attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// The endpoint that answered last, or that a later hint named.
    Leader,
    /// All endpoints in turn; followers redirect. This keeps contacting a deposed leader.
    RoundRobin,
    /// A fixed endpoint, numbered from zero in the order given.
    Endpoint(usize),
}

/// Why a client cannot be created.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The list of endpoints is empty.
    #[error("no endpoint given: name at least one node as host:port")]
    NoEndpoints,
    /// The route names an endpoint that does not exist.
    #[error("no endpoint {number}: there are {given}, numbered from zero")]
    NoSuchEndpoint {
        /// The number in the route.
        number: usize,
        /// Number of endpoints.
        given: usize,
    },
    /// An endpoint is not `host:port`.
    #[error("`{endpoint}` is not a valid endpoint: {reason}")]
    InvalidEndpoint {
        /// The endpoint as given.
        endpoint: String,
        /// What is wrong.
        reason: String,
    },
}

/// A client for a whole cluster. Clones share connections and state.
#[derive(Debug, Clone)]
pub struct Client {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    /// A weak reference to this value, for background tasks.
    this: Weak<Shared>,
    options: ClientOptions,
    endpoints: RwLock<Vec<Arc<Endpoint>>>,
    given: usize,
    slots: SlotMap,
    /// Set for a store file with shards, if the route leaves the choice to the client.
    keys: Option<key_cache::KeyCache>,
    /// Endpoint of the first attempt with [`Route::Leader`].
    preferred: AtomicUsize,
    round_robin: AtomicUsize,
    jitter: AtomicU64,
    target: Arc<dyn Target>,
    backoff: Backoff,
    /// Buffer for requests to an in-process target.
    scratch: Mutex<Vec<u8>>,
}

impl Client {
    /// A client for the reference store; see [`Client::of`].
    pub fn connect<E: AsRef<str>>(endpoints: &[E], options: ClientOptions) -> Result<Client, ClientError> {
        Client::of(Arc::new(Raft), endpoints, options)
    }

    /// A client for a `target` at `endpoints` (host:port). Connections are opened on first use. Must be called within a
    /// tokio runtime.
    pub fn of<E: AsRef<str>>(
        target: Arc<dyn Target>,
        endpoints: &[E],
        options: ClientOptions,
    ) -> Result<Client, ClientError> {
        let endpoints: Vec<_> = endpoints
            .iter()
            .enumerate()
            .map(|(number, address)| {
                let name = options.names.get(number).map(String::as_str);
                Endpoint::new(address.as_ref(), name, &target, &options).map(Arc::new)
            })
            .collect::<Result<_, _>>()?;
        if endpoints.is_empty() && !target.is_in_process() {
            return Err(ClientError::NoEndpoints);
        }
        for route in [Some(options.route), options.read_route] {
            if let Some(Route::Endpoint(number)) = route
                && number >= endpoints.len()
            {
                let given = endpoints.len();
                return Err(ClientError::NoSuchEndpoint { number, given });
            }
        }
        Ok(Client {
            shared: Arc::new_cyclic(|this| Shared {
                this: Weak::clone(this),
                slots: SlotMap::default(),
                keys: (target.has_shards() && options.route == Route::Leader).then(key_cache::KeyCache::new),
                options,
                given: endpoints.len(),
                endpoints: RwLock::new(endpoints),
                preferred: AtomicUsize::new(0),
                round_robin: AtomicUsize::new(0),
                jitter: AtomicU64::new(0),
                target,
                backoff: Backoff::default(),
                scratch: Mutex::default(),
            }),
        })
    }

    /// Sets a key.
    pub async fn put(&self, key: &str, value: &str, deadline: Instant) -> OperationResult {
        let (key, value) = (key.into(), value.to_owned());
        self.execute(&Call::Put { key, value }, deadline).await
    }

    /// Reads a key.
    pub async fn get(&self, key: &str, deadline: Instant) -> OperationResult {
        self.execute(&Call::Get { key: key.into() }, deadline).await
    }

    /// Sets a key if it holds `expected`, or if it is absent and `expected` is `None`.
    pub async fn cas(
        &self,
        key: &str,
        expected: Option<&str>,
        value: &str,
        deadline: Instant,
    ) -> OperationResult {
        let call =
            Call::Cas { key: key.into(), expected: expected.map(str::to_owned), value: value.to_owned() };
        self.execute(&call, deadline).await
    }

    /// Removes a key.
    pub async fn delete(&self, key: &str, deadline: Instant) -> OperationResult {
        self.execute(&Call::Delete { key: key.into() }, deadline).await
    }

    /// The kind of store.
    pub fn target(&self) -> &Arc<dyn Target> {
        &self.shared.target
    }

    /// [`ClientOptions::timeout`].
    pub fn timeout(&self) -> Duration {
        self.shared.options.timeout
    }

    /// Asks all endpoints for their status concurrently. This also finds the leader and the identifiers of the nodes.
    pub async fn presence_of_all(&self, limit: Duration) -> Vec<Result<NodeStatus, CallError>> {
        let answers = self.probe_all(limit).await.into_iter();
        answers.map(|answer| answer.map_err(|failed| failed.error)).collect()
    }

    /// The error of a single read at endpoint number `number`, if there is one within `limit`. The read is not counted.
    pub async fn read_error(&self, number: usize, limit: Duration) -> Option<CallError> {
        let (endpoint, read) = (self.shared.endpoint(number), Call::Get { key: "k".into() });
        let (connection, _lease) = endpoint.connection();
        let answer = tokio::time::timeout(limit, connection.call(&read, false, limit)).await;
        answer.ok()?.err()
    }

    /// Like [`Client::presence_of_all`], with the reasons of nodes that refuse this client.
    pub async fn probe_all(&self, limit: Duration) -> Vec<Result<NodeStatus, ProbeError>> {
        let (shared, known) = (&self.shared, self.shared.members());
        let mut answers = shared.survey((0..known).collect(), limit).await;
        answers.extend(shared.survey((known..shared.members()).collect(), limit).await);
        for (number, answer) in answers.iter_mut().enumerate() {
            match answer {
                Ok(presence) if presence.node == presence.leader && !presence.node.is_empty() => {
                    shared.prefer(number)
                }
                Err(failed) if number >= shared.given => shards::explain_announced(failed),
                _ => {}
            }
        }
        answers
    }

    /// Attempt counters of each endpoint since the client was created, in the order given. Status probes are not
    /// counted.
    pub fn endpoint_loads(&self) -> Vec<EndpointLoad> {
        let endpoints = self.shared.endpoints.read().unwrap_or_else(PoisonError::into_inner);
        endpoints.iter().map(|endpoint| endpoint.load()).collect()
    }

    /// The client's share of an outage: time between two instants in which operations were in backoff and no attempt
    /// was in flight.
    pub fn own_backoff(&self, from: Instant, to: Instant) -> Duration {
        self.shared.backoff.within(from, to)
    }

    /// The endpoints given, in order, and then those that a cluster with shards has announced. Each has the identifier of its node, once
    /// known.
    pub fn endpoints(&self) -> Vec<(String, Option<Arc<str>>)> {
        let members = self.shared.members();
        let endpoints = self.shared.endpoints.read().unwrap_or_else(PoisonError::into_inner);
        let members = endpoints.iter().take(members);
        members.map(|endpoint| (endpoint.address.clone(), endpoint.node_id())).collect()
    }

    /// Number of the endpoint that gets the next first attempt with [`Route::Leader`].
    pub fn preferred(&self) -> usize {
        self.shared.preferred.load(Ordering::Relaxed)
    }

    /// Executes the call on an in-process target; `None` for any other target.
    pub(crate) fn execute_in_process(&self, call: &Call) -> Option<OperationResult> {
        let target = &self.shared.target;
        if !target.is_in_process() {
            return None;
        }
        let mut body = self.shared.scratch.lock().unwrap_or_else(PoisonError::into_inner);
        body.clear();
        // Encode the request anyway, because encoding is part of the generator's cost.
        let serializable = self.shared.options.reads == Reads::Serializable;
        encode(&**target, call, serializable, &mut body);
        let outcome = match target.answer(call, &[]) {
            Ok(reply) => Outcome::Ok(reply.answer),
            Err(malformed) => {
                call.without_answer(Failure::new(OutcomeKind::Unlabelled, malformed.to_string()))
            }
        };
        Some(OperationResult {
            answered_after: Some(Duration::ZERO),
            ..OperationResult::without_answer(outcome, Instant::now())
        })
    }

    /// Executes an operation, following the leader, until it ends or the deadline passes.
    pub async fn execute(&self, call: &Call, deadline: Instant) -> OperationResult {
        if let Some(result) = self.execute_in_process(call) {
            return result;
        }
        // Boxed, because the future is large and would be part of every caller's future.
        Box::pin(RetryLoop::new(&self.shared, call, deadline).run()).await
    }
}

impl Shared {
    fn endpoint(&self, number: usize) -> Arc<Endpoint> {
        let endpoints = self.endpoints.read().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(&endpoints[number])
    }

    /// The route for reads, if `call` is a read and there is a separate route.
    fn read_route(&self, call: &Call) -> Option<Route> {
        self.options.read_route.filter(|_| !call.is_write())
    }

    fn first_endpoint(&self, call: &Call) -> usize {
        if let Some(number) = self.endpoint_of_key(call) {
            return number;
        }
        match self.read_route(call).unwrap_or(self.options.route) {
            Route::Leader => {
                let known = self.keys.as_ref().and_then(|keys| keys.endpoint(call.key()));
                known
                    .or_else(|| self.named_leader())
                    .unwrap_or_else(|| self.preferred.load(Ordering::Relaxed))
            }
            Route::RoundRobin => self.round_robin.fetch_add(1, Ordering::Relaxed) % self.given.max(1),
            Route::Endpoint(number) => number,
        }
    }

    /// The number of the endpoint of [`Target::named_leader`].
    fn named_leader(&self) -> Option<usize> {
        let address = self.target.named_leader()?;
        let endpoints = self.endpoints.read().unwrap_or_else(PoisonError::into_inner);
        endpoints.iter().position(|endpoint| endpoint.address == address)
    }

    /// Updates the preferred endpoint after an answer.
    fn update_preferred(&self, number: usize, call: &Call) {
        // With a separate read route, the node that serves reads need not be the leader.
        if self.read_route(call).is_none() {
            self.prefer(number);
        }
        self.route_key(number, call);
    }

    /// With shards: sends the next operation on the key of `call` to this endpoint.
    fn route_key(&self, number: usize, call: &Call) {
        if let Some(keys) = self.keys.as_ref().filter(|_| self.read_route(call).is_none()) {
            keys.set(call.key(), number);
        }
    }

    fn prefer(&self, number: usize) {
        self.preferred.store(number, Ordering::Relaxed);
    }

    /// Moves the preference from a failed endpoint to the next one, unless another operation has already done so.
    /// Returns the next one.
    fn fail_over(&self, from: usize) -> usize {
        let next = (from + 1) % self.members();
        let _ = self.preferred.compare_exchange(from, next, Ordering::Relaxed, Ordering::Relaxed);
        next
    }

    /// How to react to an error.
    fn disposition(&self, error: &AttemptError) -> Disposition {
        match error {
            AttemptError::Deadline => Disposition::Ambiguous(OutcomeKind::TimeoutClient),
            AttemptError::NotSent | AttemptError::Wire(CallError::NotSent { .. }) => Disposition::NotSent,
            AttemptError::Wire(CallError::Lost { .. }) => Disposition::Ambiguous(OutcomeKind::Transport),
            AttemptError::Wire(CallError::Protocol { .. }) | AttemptError::Malformed(_) => {
                Disposition::Ambiguous(OutcomeKind::Unlabelled)
            }
            AttemptError::Wire(CallError::Status(status)) => self.target.disposition(status),
        }
    }

    /// How to react to an error of `endpoint`, and what to report of it.
    fn classify(&self, error: &AttemptError, endpoint: &Endpoint) -> (Disposition, Failure) {
        if let AttemptError::Wire(CallError::Status(status)) = error {
            self.options.room_alarm.hear(status);
        }
        let (disposition, reason) = (self.disposition(error), error.to_string());
        let failure = match error {
            AttemptError::Wire(CallError::Status(status)) if disposition == Disposition::Again => {
                self.target.obstacle(status).failure(&reason)
            }
            _ => Failure::new(disposition.kind(), reason),
        };
        (disposition, failure.at(&endpoint.address))
    }

    /// Decodes the answer to an attempt that `began` and ended `at` these times. Updates the state of its endpoint.
    fn decode(
        &self,
        endpoint: &Endpoint,
        call: &Call,
        body: &[u8],
        began: Instant,
        at: Instant,
    ) -> Result<OperationResult, AttemptError> {
        let reply = self.target.answer(call, body).map_err(AttemptError::Malformed)?;
        endpoint.answered(reply.node, at);
        endpoint.count_ok();
        Ok(OperationResult {
            node: endpoint.name(),
            term: reply.term,
            answered_after: Some(at.saturating_duration_since(began)),
            ..OperationResult::without_answer(Outcome::Ok(reply.answer), at)
        })
    }

    /// The endpoint that an error of endpoint `from` names as the leader, if it is known or may be added.
    fn hinted_endpoint(&self, from: usize, error: &AttemptError) -> Option<usize> {
        if let Some(redirect) = self.slot_redirect(error) {
            return self.follow_slot(from, redirect);
        }
        let AttemptError::Wire(CallError::Status(status)) = error else {
            return None;
        };
        let (id, address) = self.target.leader_hint(status);
        let endpoints = self.endpoints.read().unwrap_or_else(PoisonError::into_inner);
        let known = endpoints.iter().position(|endpoint| match id {
            Some(id) => endpoint.leads_to(id),
            None => address == Some(&*endpoint.address),
        });
        let (None, true, Some(address)) = (known, self.options.dial_hints, address) else {
            return known;
        };
        if let Some(known) = endpoints.iter().position(|endpoint| endpoint.address == address) {
            return Some(known);
        }
        drop(endpoints);
        let added = Endpoint::new(address, None, &self.target, &self.options).ok()?;
        let mut endpoints = self.endpoints.write().unwrap_or_else(PoisonError::into_inner);
        if endpoints.len() >= self.given + HINTED_ENDPOINTS_MAX {
            return None;
        }
        endpoints.push(Arc::new(added));
        Some(endpoints.len() - 1)
    }

    /// Advice about the leader that an error of endpoint `index` names, if that leader is certainly not among the endpoints. Errors are
    /// grouped by this text, so only the leader may vary in the text.
    fn unnamed_leader(&self, index: usize, error: &AttemptError) -> Option<String> {
        let AttemptError::Wire(CallError::Status(status)) = error else {
            return None;
        };
        let (Some(id), Some(address)) = self.target.leader_hint(status) else {
            return None;
        };
        if self.options.dial_hints || !self.options.follow_redirects {
            return None;
        }
        let endpoints = self.endpoints.read().unwrap_or_else(PoisonError::into_inner);
        // An endpoint that has not said which node it is may be the leader at another address.
        let is_another = |(number, endpoint): (usize, &Arc<Endpoint>)| {
            let node = endpoint.node_id();
            node.map_or(number == index, |node| *node != *id)
        };
        endpoints.iter().enumerate().all(is_another).then(|| {
            format!("{id} leads at {address}, which --endpoints does not name; name it, or use --dial-hints")
        })
    }

    /// A random pause from a range that doubles each round ("full jitter"), to avoid a thundering herd.
    fn pause(&self, round: u32) -> Duration {
        let options = &self.options;
        let range = options.pause_first.saturating_mul(1 << round.min(16)).min(options.pause_max);
        let random = mix_bits(self.jitter.fetch_add(1, Ordering::Relaxed));
        range.mul_f64((random >> 11) as f64 / (1_u64 << 53) as f64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn pauses_double_up_to_their_limit_and_are_spread_out() {
        let client = Client::connect(&["127.0.0.1:1"], ClientOptions::default()).unwrap();
        for (round, limit_ms) in [(0, 10), (1, 20), (2, 40), (4, 160), (5, 200), (40, 200)] {
            let limit = Duration::from_millis(limit_ms);
            let drawn: Vec<_> = (0..200).map(|_| client.shared.pause(round)).collect();
            assert!(drawn.iter().all(|pause| *pause <= limit));
            assert!(drawn.iter().any(|pause| *pause > limit / 2));
            assert!(drawn.iter().any(|pause| *pause < limit / 2));
        }
    }

    #[tokio::test]
    async fn no_endpoint_is_an_error() {
        let none: [&str; 0] = [];
        assert!(matches!(Client::connect(&none, ClientOptions::default()), Err(ClientError::NoEndpoints)));
    }
}
