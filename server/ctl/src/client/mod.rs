//! Finds the nodes of the cluster and its leader.

mod backup;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::future::Future;
use std::time::Duration;

use futures_util::future::join_all;
use proto::metadata;
use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use proto::raft::state_service_client::StateServiceClient;
use proto::raft::{
    DumpStateRequest, DumpStateResponse, GetClusterStatusRequest, GetClusterStatusResponse,
    TakeSnapshotRequest, TakeSnapshotResponse,
};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use super::health::{self, NodeProblems, NodeStatuses};
use crate::problems::{self, Problem};
use crate::support::{AttachToken, MakeEndpoint};
pub(super) use backup::BackupArgs;

/// Timeout for a single node.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Time for nodes to agree on the leader, in case it is just changing.
const LEADER_CHANGE_TIMEOUT: Duration = Duration::from_secs(1);

/// Time for a node to close a connection for which it has no room.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);
/// The hint for a node that does so.
const FULL: &str = "; the node closes new connections at once, as it does at the limit of --max-connections (its log says so): \
                    close idle clients, or ask another node";

/// Why a command failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum CtlError {
    #[error("{0}")]
    Usage(String),
    #[error("{}{}{hint}", status.message(), unknown(status, *purpose))]
    Refused { status: Box<Status>, hint: &'static str, purpose: Purpose },
    /// A node does not respond at its intended new address.
    #[error("nothing was changed: {0}")]
    WrongAddress(String),
    #[error("none of the nodes can be reached: {0}")]
    Unreachable(String),
    /// A backup was not received completely.
    #[error("{0}")]
    Incomplete(String),
    /// A backup could not be written.
    #[error("{0}")]
    File(String),
}

/// The purpose of a call. After an error, only changes of the cluster have an unknown outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Read,
    /// A snapshot on one node, which is safe to repeat.
    Snapshot,
    Change,
    Transfer,
}

/// The note for a change with an unknown outcome.
fn unknown(status: &Status, purpose: Purpose) -> &'static str {
    match (outcome(status), purpose) {
        (Some(metadata::NOT_EXECUTED), _) | (_, Purpose::Read | Purpose::Snapshot) => "",
        (_, Purpose::Change) => " (it may have happened all the same: check with `server ctl member list`)",
        (_, Purpose::Transfer) => " (it may have happened all the same: check with `server ctl status`)",
    }
}

/// Joins the errors of several nodes.
fn reasons<A: Display>(errors: impl IntoIterator<Item = (A, String)>) -> String {
    let reasons = errors.into_iter().map(|(address, why)| format!("{address}: {why}"));
    reasons.collect::<Vec<_>>().join("; ")
}

fn outcome(status: &Status) -> Option<&str> {
    status.metadata().get(metadata::OUTCOME)?.to_str().ok()
}

impl CtlError {
    pub(super) fn exit_code(&self) -> u8 {
        match self {
            CtlError::Usage(_) => 2,
            CtlError::Refused { .. } | CtlError::WrongAddress(_) | CtlError::Incomplete(_) => 1,
            CtlError::Unreachable(_) | CtlError::File(_) => 5,
        }
    }

    /// A keyword for JSON output.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            CtlError::Usage(_) => "usage",
            CtlError::Refused { .. } | CtlError::WrongAddress(_) => "refused",
            CtlError::Unreachable(_) => "unreachable",
            CtlError::Incomplete(_) => "incomplete",
            CtlError::File(_) => "file",
        }
    }
}

/// A client for a cluster of which some nodes are known.
pub(super) struct Client {
    endpoints: Vec<String>,
    token: Option<AttachToken>,
    make_endpoint: MakeEndpoint,
    has_tls: bool,
    timeout: Duration,
}

impl Client {
    pub(super) fn new(
        endpoints: Vec<String>,
        token: Option<AttachToken>,
        make_endpoint: MakeEndpoint,
        has_tls: bool,
        timeout: Duration,
    ) -> Client {
        Client { endpoints, token, make_endpoint, has_tls, timeout }
    }

    /// The status and the problems of all nodes that can be found, and the leader or the reason why there is none.
    pub(super) async fn health(
        &self,
    ) -> Result<((NodeStatuses, NodeProblems), Result<String, String>), CtlError> {
        let until = Instant::now() + self.timeout.min(LEADER_CHANGE_TIMEOUT);
        loop {
            let (answers, reported) = self.status_of_all().await?;
            let leader = health::leader(&self.endpoints, &answers);
            if leader.is_ok() || !health::is_changing(&answers) || Instant::now() >= until {
                return Ok(((health::deduplicated(&self.endpoints, answers), reported), leader));
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// The status or the error of every node, by address.
    async fn status_of_all(&self) -> Result<(NodeStatuses, NodeProblems), CtlError> {
        let (mut answers, mut reported) = (NodeStatuses::new(), NodeProblems::new());
        let mut to_ask: BTreeSet<String> = self.endpoints.iter().cloned().collect();
        while !to_ask.is_empty() {
            self.ask_all(Vec::from_iter(to_ask), &mut answers, &mut reported).await;
            let peers = answers.values().flatten().flat_map(|node| &node.peers);
            let addresses = peers.map(|peer| &peer.address);
            to_ask = addresses.filter(|address| !answers.contains_key(*address)).cloned().collect();
        }
        self.ask_all(health::overtaken_leaders(&answers), &mut answers, &mut reported).await;
        if answers.values().any(Result::is_ok) {
            Ok((answers, reported))
        } else {
            let silent = answers.into_iter();
            let why = silent.filter_map(|(address, answer)| Some((address, answer.err()?)));
            Err(CtlError::Unreachable(reasons(why)))
        }
    }

    /// Asks these nodes at once, and adds or replaces their answers.
    async fn ask_all(&self, addresses: Vec<String>, answers: &mut NodeStatuses, reported: &mut NodeProblems) {
        let asked = join_all(addresses.iter().map(|address| self.status(address))).await;
        for (address, answer) in addresses.into_iter().zip(asked) {
            let answer = answer.map(|(status, problems)| {
                reported.insert(address.clone(), problems);
                status
            });
            answers.insert(address, answer);
        }
    }

    /// The internal state of the first node.
    pub(super) async fn dump(&self, request: DumpStateRequest) -> Result<DumpStateResponse, CtlError> {
        let channel = self.first().await?;
        let mut request = Request::new(request);
        request.set_timeout(self.timeout);
        let answer = StateServiceClient::new(channel).dump_state(request).await;
        match answer {
            Ok(answer) => Ok(answer.into_inner()),
            Err(status) => Err(self.refused(&self.endpoints[0], status, Purpose::Read).await),
        }
    }

    /// Takes a snapshot on the first node.
    pub(super) async fn take_snapshot(
        &self,
        request: TakeSnapshotRequest,
    ) -> Result<TakeSnapshotResponse, CtlError> {
        let channel = self.first().await?;
        let mut request = self.authorised(request);
        request.set_timeout(self.timeout);
        let answer = AdminServiceClient::new(channel).take_snapshot(request).await;
        match answer {
            Ok(answer) => Ok(answer.into_inner()),
            Err(status) => Err(self.refused(&self.endpoints[0], status, Purpose::Snapshot).await),
        }
    }

    async fn first(&self) -> Result<Channel, CtlError> {
        let address = &self.endpoints[0];
        self.connect(address).await.map_err(|why| CtlError::Unreachable(format!("{address}: {why}")))
    }

    /// Runs a call on the leader: tries all nodes, follows their hints, and retries until the timeout while nothing was
    /// executed.
    pub(super) async fn on_leader<Q, A, F>(
        &self,
        purpose: Purpose,
        request: &Q,
        call: impl Fn(Channel, Request<Q>) -> F,
    ) -> Result<A, CtlError>
    where
        Q: Clone,
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let until = Instant::now() + self.timeout;
        let mut endpoints = self.endpoints.iter().cycle();
        let mut hint: Option<String> = None;
        let mut errors = BTreeMap::new();
        let mut refusal = None;
        while Instant::now() < until {
            let hinted = hint.is_some();
            let next = endpoints.next().expect("clap demands an endpoint");
            let address = hint.take().unwrap_or_else(|| next.clone());
            let channel = match self.connect(&address).await {
                Ok(channel) => channel,
                Err(why) => {
                    errors.insert(address, why);
                    sleep(RETRY_DELAY).await;
                    continue;
                }
            };
            let mut asked = self.authorised(request.clone());
            asked.set_timeout(until.saturating_duration_since(Instant::now()));
            let status = match call(channel, asked).await {
                Ok(answer) => return Ok(answer.into_inner()),
                Err(status) => status,
            };
            let leader = status.metadata().get(metadata::LEADER_ADDRESS);
            hint = leader.and_then(|leader| leader.to_str().ok()).map(str::to_owned);
            let nothing_happened = outcome(&status) == Some(metadata::NOT_EXECUTED);
            let passes = hint.is_some() || status.metadata().contains_key(metadata::LEADER_ID);
            if !nothing_happened || !(passes || status.code() == Code::Unavailable) {
                return Err(self.refused(&address, status, purpose).await);
            }
            refusal = Some((address, status));
            if hint.is_none() || hinted {
                sleep(RETRY_DELAY).await;
            }
        }
        match refusal {
            Some((address, status)) => Err(self.refused(&address, status, purpose).await),
            None => Err(CtlError::Unreachable(reasons(errors))),
        }
    }

    async fn connect(&self, address: &str) -> Result<Channel, String> {
        let describe_error = |error: tonic::transport::Error| {
            let causes = crate::causes::causes(&error);
            format!("{error}{causes}")
        };
        let endpoint = (self.make_endpoint)(address).map_err(describe_error)?;
        match endpoint.connect_timeout(self.answer_timeout()).connect().await {
            Ok(channel) => Ok(channel),
            Err(error) if closes_at_once(address).await => Err(describe_error(error) + FULL),
            Err(error) => Err(describe_error(error)),
        }
    }

    /// Timeout for a single node.
    fn answer_timeout(&self) -> Duration {
        self.timeout.min(CONNECT_TIMEOUT)
    }

    /// Whether a node responds at an address, or the error.
    pub(super) async fn answers(&self, address: &str) -> Result<(), String> {
        self.status(address).await.map(drop)
    }

    /// Checks that the node at an address is the one of this name.
    pub(super) async fn check_address(&self, name: &str, address: &str) -> Result<(), CtlError> {
        let found = self.status(address).await;
        let why = match found.map(|(status, _)| status.header.unwrap_or_default().node_id) {
            Ok(found) if found == name => return Ok(()),
            Ok(found) => format!("the node at {address} is {found}, not {name}"),
            Err(why) => format!(
                "{name} does not respond at {address} ({why}); if it is down, or the address does not work from here, add \
                 --no-check"
            ),
        };
        Err(CtlError::WrongAddress(why))
    }

    async fn status(&self, address: &str) -> Result<(GetClusterStatusResponse, Vec<Problem>), String> {
        let channel = self.connect(address).await?;
        let mut request = Request::new(GetClusterStatusRequest {});
        request.set_timeout(self.answer_timeout());
        let answer = KeyValueServiceClient::new(channel).get_cluster_status(request).await;
        let answer = match answer {
            Ok(answer) => answer,
            Err(status) => return Err(self.describe(address, &status).await),
        };
        let problems = problems::reported(answer.metadata());
        Ok((answer.into_inner(), problems))
    }

    /// The error message of a node, with a hint.
    async fn describe(&self, address: &str, status: &Status) -> String {
        format!("{}{}", status.message(), self.hint(address, status).await)
    }

    /// A hint for connections that break without a response.
    async fn hint(&self, address: &str, status: &Status) -> &'static str {
        let breaks =
            matches!(status.code(), Code::Unavailable | Code::Unknown | Code::Internal | Code::Cancelled);
        if !breaks || outcome(status).is_some() {
            ""
        } else if closes_at_once(address).await {
            FULL
        } else if !self.has_tls && status.code() != Code::Cancelled {
            "; if the node was started with --tls-cert, name its authority with --tls-ca"
        } else {
            ""
        }
    }

    async fn refused(&self, address: &str, status: Status, purpose: Purpose) -> CtlError {
        CtlError::Refused { hint: self.hint(address, &status).await, status: Box::new(status), purpose }
    }

    fn authorised<Q>(&self, request: Q) -> Request<Q> {
        let mut request = Request::new(request);
        if let Some(attach) = &self.token {
            attach(request.metadata_mut());
        }
        request
    }
}

/// Whether a new connection is closed before anything was said on it. A node with room waits for its client, with or without TLS.
async fn closes_at_once(address: &str) -> bool {
    let probe = async {
        let Ok(stream) = TcpStream::connect(address).await else {
            return false;
        };
        !matches!(stream.peek(&mut [0]).await, Ok(1..))
    };
    timeout(PROBE_TIMEOUT, probe).await.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe_error(status: Status, purpose: Purpose) -> String {
        let hint = "";
        let status = Box::new(status);
        CtlError::Refused { status, hint, purpose }.to_string()
    }

    #[test]
    fn only_changes_of_the_cluster_have_an_unknown_outcome() {
        let cut = || Status::cancelled("cut off");
        for purpose in [Purpose::Read, Purpose::Snapshot] {
            assert_eq!(describe_error(cut(), purpose), "cut off", "{purpose:?}");
        }
        for purpose in [Purpose::Change, Purpose::Transfer] {
            assert!(describe_error(cut(), purpose).contains("may have happened"), "{purpose:?}");
            let mut refused = Status::unavailable("no");
            let outcome = metadata::NOT_EXECUTED.parse().expect("plain ASCII");
            refused.metadata_mut().insert(metadata::OUTCOME, outcome);
            assert_eq!(describe_error(refused, purpose), "no", "{purpose:?}");
        }
    }
}
