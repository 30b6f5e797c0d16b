//! What the client of a store has to implement, and local clusters.
//!
//! A target defines a protocol: how requests and answers are encoded, how errors are classified, and how to find the
//! leader. It has no connection and no clock. Connections, retries, deadlines and counters are the same for all targets.
//!
//! Every target must classify an error as *not executed* only if the store certainly did not execute the operation. In
//! doubt, the error is ambiguous.

mod calls;
mod cluster_view;
mod connection;
pub(crate) mod crc16;
mod leader_service;
mod local;
mod locks;
pub(crate) mod protobuf;
mod ranges;
mod sharding;
pub(crate) mod sql;
pub(crate) mod transactions;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use hosts::security::client::Security;
use record::{Nanos, Operation, OutcomeKind};
use thiserror::Error;

use crate::call::Call;
use crate::outcome::{Answer, Disposition, Obstacle};
use crate::wire::{Carrier, Codec, CodecError, Interpreter, Login, Method, RpcStatus};

pub use cluster_view::{ClientBreak, ClusterView, NodeView};
pub(crate) use connection::turns_away;
pub use connection::{NodeConnection, encode};
pub use leader_service::{LeaderService, Remarks};
pub use local::{
    Addressing, Attempts, BoxFuture, ClusterState, Description, Exit, Installed, Launch, Learnt,
    LocalCluster, LocalError, LocalNode, LocalOptions, Log, NodeSpec, Package, PlainFolder, Plan, Ports,
    StartOrder, Started, StartingNodes, Startup, StepOutput, TemporaryFolder, node_name, stop_all, subnet,
};
pub(crate) use local::{FileLaunch, printed_version, run_to_end};
pub(crate) use local::{aliases_of, create_private_folder, has_plain_characters, other_user, plain_here};
pub use locks::{Acquisition, LockClient, LockError, LockOptions};
pub use ranges::{RangeClient, RangeOptions, WatchStream};
pub(crate) use sharding::shard_probes;
pub use sharding::{Shard, ShardNode, Sharding, SlotRedirect, shard_probe_count};
pub use transactions::{Lists, TransactionClient, TransactionError, TransactionOptions};

/// A kind of store and its protocol.
pub trait Target: fmt::Debug + Send + Sync + 'static {
    /// Scheme of the store's URLs, such as `raft`.
    fn scheme(&self) -> &'static str;

    /// The same store with these settings, by name, as in `redis://?wait=1`.
    ///
    /// # Errors
    /// If there is no such setting, or its value is invalid.
    fn with_settings(&self, _settings: &BTreeMap<String, String>) -> Result<Arc<dyn Target>, String> {
        Err(format!("{}:// has no settings; nothing may follow the port", self.scheme()))
    }

    /// The settings that belong to clients. All others belong to the servers of a local cluster.
    fn client_settings(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether the store supports an operation. A mix with an unsupported one is refused before the run. By default, this is
    /// everything but scans: most stores do not list keys in order.
    fn supports(&self, operation: Operation) -> bool {
        operation != Operation::Scan
    }

    /// Whether a compare-and-swap may expect no value.
    fn can_create(&self) -> bool {
        true
    }

    /// Whether a compare-and-swap may expect a value.
    fn can_swap(&self) -> bool {
        true
    }

    /// Whether a store file says that a node which refuses one key may serve another.
    fn has_shards(&self) -> bool {
        false
    }

    /// The protocol of a new connection, for a store that does not speak gRPC. Requests are then encoded by the codec,
    /// and the methods below that encode gRPC requests are not called. `credential` is the value of
    /// [`Target::credential`].
    ///
    /// If the server refuses a connection, and another credential or other TLS settings may help, the error of the codec must
    /// be [`CodecError::Settings`], or a text that names the options, such as `--token-file` or `--tls-ca`: the node is reachable then.
    fn codec(&self, _credential: Option<&str>) -> Option<Box<dyn Codec>> {
        None
    }

    /// The client for a store that only speaks this protocol, if it asks less of that.
    fn for_other_store(&self) -> Option<Arc<dyn Target>> {
        None
    }

    /// The client for one cluster, if it needs to know more than an endpoint. Starts nothing.
    fn for_cluster(&self, _cluster: &ClusterView) -> Option<Arc<dyn Target>> {
        None
    }

    /// Starts what the client needs before a load whose operations have this timeout. An error says what failed, and what to do.
    fn start_client(&self, _timeout: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Replaces the processes of the client with new ones. Returns whether it has any, and they have started.
    fn restart_client(&self) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(false))
    }

    /// When the client itself has crashed, hung or printed nonsense, the earliest first.
    fn client_breaks(&self) -> Vec<ClientBreak> {
        Vec::new()
    }

    /// The PIDs of the client program that sends the load, once it has been started. Their descendants belong to them.
    fn client_processes(&self) -> Vec<u32> {
        Vec::new()
    }

    /// The CPU time of that client program so far, with that of its processes that have ended.
    fn client_cpu(&self) -> Nanos {
        0
    }

    /// What takes requests to the node at `address`, if that is not a socket of this process.
    fn carrier(&self, _address: &str) -> Option<Arc<dyn Carrier>> {
        None
    }

    /// What makes the calls, if a store file declares them. The methods below that encode gRPC requests are then not called.
    fn interpreter(&self) -> Option<Arc<dyn Interpreter>> {
        None
    }

    /// A client for the locks of the node at `address`, if the protocol has locks. It connects on first use.
    fn locks(&self, _address: &str, _options: &LockOptions) -> Option<Box<dyn LockClient>> {
        None
    }

    /// A client for watches and scans at the node at `address`, if the protocol has them and is not that of the reference store. It
    /// connects on first use.
    fn ranges(&self, _address: &str, _options: &RangeOptions) -> Option<Box<dyn RangeClient>> {
        None
    }

    /// A client for transactions at the node at `address`, if the protocol has them. It connects on first use.
    fn transactions(
        &self,
        _address: &str,
        _options: &TransactionOptions,
    ) -> Option<Box<dyn TransactionClient>> {
        None
    }

    /// Whether connections begin without TLS, and ask for it in the protocol of the store.
    fn asks_for_tls(&self) -> bool {
        false
    }

    /// The RPC method for `call`.
    fn method(&self, _call: &Call) -> Method {
        Method::NONE
    }

    /// Appends the encoded request for `call`.
    fn encode(&self, _call: &Call, _body: &mut Vec<u8>) {}

    /// Appends to the request of a read the option that lets a node answer from its local state: see
    /// [`Reads::Serializable`](crate::call::Reads). Does nothing for a store without such reads.
    fn encode_serializable(&self, _call: &Call, _body: &mut Vec<u8>) {}

    /// Decodes the response to `call`.
    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed>;

    /// Classifies an error that the server returned. By default, the operation may have been executed, which is never
    /// wrong. If a write is classified as not executed but was executed, the history is wrong.
    fn disposition(&self, _status: &RpcStatus) -> Disposition {
        Disposition::Ambiguous(OutcomeKind::Unlabelled)
    }

    /// The cause of an error whose disposition is [`Disposition::Again`].
    fn obstacle(&self, _status: &RpcStatus) -> Obstacle {
        Obstacle::Overload
    }

    /// The size of the largest value, if no setting of the store can change it.
    fn value_bytes_max(&self) -> Option<usize> {
        None
    }

    /// Identifier and address of the leader, if the error names them.
    fn leader_hint<'a>(&self, _status: &'a RpcStatus) -> (Option<&'a str>, Option<&'a str>) {
        (None, None)
    }

    /// The endpoint that a service beside the nodes names as the leader, if the client asks one. It gets the first attempt of an operation.
    fn named_leader(&self) -> Option<&str> {
        None
    }

    /// Looks for such a service beside the running nodes at these addresses. Fails if the settings demand one that cannot be asked.
    fn find_leader_service<'a>(
        &'a self,
        _addresses: &'a [String],
        _security: &'a Security,
    ) -> BoxFuture<'a, Result<LeaderService, String>> {
        Box::pin(std::future::ready(Ok(LeaderService::default())))
    }

    /// Whether the errors of followers name the address of the leader: see [`Target::leader_hint`].
    fn gives_leader_hints(&self) -> bool {
        false
    }

    /// How keys are divided among nodes, if a cluster of this store may have several shards.
    fn sharding(&self) -> Option<&dyn Sharding> {
        None
    }

    /// A method without side effects that every healthy node answers.
    fn probe(&self) -> Method {
        Method::NONE
    }

    /// Appends the encoded request of the probe.
    fn encode_probe(&self, _body: &mut Vec<u8>) {}

    /// Decodes the response to the probe.
    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed>;

    /// What names the node's process in such a response, if that is not its identifier.
    fn incarnation(&self, _body: &[u8]) -> Option<String> {
        None
    }

    /// Name and value of the metadata field that carries an authentication token.
    fn credential(&self, token: &str) -> (&'static str, String) {
        ("authorization", format!("Bearer {token}"))
    }

    /// How a gRPC store issues a token for `user:password`, if it does.
    fn login(&self) -> Option<&'static Login> {
        None
    }

    /// The messages with which nodes refuse a wrong or missing token, for a store that may answer the probe without one. If
    /// there are any, one read before a run shows whether the token is accepted.
    fn credential_errors(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether followers refuse writes instead of forwarding them.
    fn only_leaders_write(&self) -> bool {
        false
    }

    /// Whether a server goes on counting a connection that was closed, until the request on it has ended.
    fn overlooks_closes(&self) -> bool {
        false
    }

    /// Whether the target runs inside this process, without connections: [`Target::answer`] is then called with an
    /// empty body.
    fn is_in_process(&self) -> bool {
        false
    }

    /// How to start a local cluster; `None` if that is not supported or not needed.
    fn launch(&self) -> Option<Box<dyn Launch>> {
        None
    }
}

/// A decoded response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reply<'a> {
    pub answer: Answer,
    /// Identifier of the node that answered; empty if unknown.
    pub node: &'a str,
    /// Term of the answer.
    pub term: Option<u64>,
}

/// Status of a node, as reported by itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeStatus {
    /// The node's identifier; empty if unknown.
    pub node: String,
    /// Identifier of the leader that the node follows; empty if there is none.
    pub leader: String,
    /// Name and version of the node's software, such as `etcd 3.5.16`; empty if unknown.
    pub software: String,
}

/// A response that cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("cannot decode the response: {0}")]
pub struct Malformed(pub String);

impl From<Malformed> for CodecError {
    fn from(malformed: Malformed) -> CodecError {
        CodecError::Protocol(malformed.0)
    }
}

/// A value that was read. Bytes that are not UTF-8 are replaced, so that it counts as corrupt. For valid text, this is several times as
/// fast as [`String::from_utf8_lossy`].
pub(crate) fn value_text(value: impl Into<Vec<u8>>) -> String {
    String::from_utf8(value.into())
        .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}
