//! The client of a store file with `client.http` or `client.grpc`: requests from templates, and rules that say what their responses mean.
//!
//! No request is repeated. Whatever no rule covers is unknown, and so is a request whose response does not arrive in full.

mod conversation;
pub mod grpc;
mod request;
mod response;
mod rules;
mod send;
mod session;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use record::{Operation, OutcomeKind};
use storefile::model::{self, Requests};
use storefile::{NodeValues, Placeholders, StoreFile};
use tonic::Code;

use super::answer::{self, LEADER, NodeReport};
use super::observe::named_node;
use crate::call::Call;
use crate::outcome::Disposition;
use crate::store::Settings;
use crate::target::{BoxFuture, ClusterView, Malformed, NodeStatus, NodeView, Reply, Target};
use crate::wire::{Codec, Interpreter, Request, RpcStatus};
use conversation::{Conversation, exchange_of, value_in_call};
use session::{Reuse, Session};

pub use conversation::{Answered, Interpretation};
pub use request::Values;
pub(super) use rules::extract;
pub use send::{SendError, Sent, Step, send, send_call};
pub use storefile::model::Purpose;

/// The error for an operation that the store does not have.
const NO_REQUEST: &str = "the store file has no request for this operation";
/// The key that is read to see whether a node responds, where `status` cannot be sent.
const PROBE_KEY: &str = "whitewater-probe";

/// The client that `client.http` or `client.grpc` of the file declares.
///
/// # Panics
/// If the file has another kind of client.
pub fn client(file: &'static StoreFile, settings: &Settings) -> Arc<dyn Target> {
    Arc::new(Client(Arc::new(Shared {
        requests: file.client.requests().expect("the caller has looked at the kind of client"),
        placeholders: Placeholders::without_nodes(file, settings),
        calls: grpc::Calls::default(),
        nodes: Vec::new(),
        reuse: Arc::default(),
    })))
}

#[derive(Debug)]
struct Client(Arc<Shared>);

/// The state that all connections of a client share.
#[derive(Debug)]
struct Shared {
    requests: &'static Requests,
    placeholders: Placeholders,
    /// Empty until the cluster is known.
    nodes: Vec<NodeView>,
    /// For HTTP.
    reuse: Arc<Reuse>,
    /// For gRPC.
    calls: grpc::Calls,
}

/// What a conversation is about.
#[derive(Debug)]
enum Subject {
    Call(Call),
    /// The status of the node with this number.
    Status(usize),
    /// A read, to which any response will do.
    Probe,
}

impl Shared {
    fn is_grpc(&self) -> bool {
        self.placeholders.file.client.grpc.is_some()
    }

    /// The conversation for a request to the node at `address`, if the file has one.
    fn begin(&self, request: Request, address: &str) -> Option<(Subject, Conversation)> {
        let (file, requests) = (self.placeholders.file, self.requests);
        let ((operation, exchange), subject) = match request {
            Request::Call { call, .. } => (exchange_of(requests, &call)?, Subject::Call(call)),
            Request::Status => {
                let status = requests.status.as_deref().zip(self.locate(address));
                let status = status.filter(|(status, (_, port))| {
                    status.port.as_ref().map_or(Some(0), |name| file.port_number(name)) == Some(*port)
                });
                match status {
                    Some((status, (node, _))) => ((model::Operation::Status, status), Subject::Status(node)),
                    None => ((model::Operation::Read, &requests.read.value), Subject::Probe),
                }
            }
        };
        Some((subject, Conversation::new(file, Purpose::Operation(operation), exchange)))
    }

    fn value(&self, subject: &Subject, name: &str) -> Option<String> {
        let placeholders = &self.placeholders;
        match subject {
            Subject::Call(call) => value_in_call(call, name).or_else(|| placeholders.value(0, name)),
            Subject::Status(node) => placeholders.value(*node, name),
            Subject::Probe if name == "key" => Some(PROBE_KEY.to_owned()),
            Subject::Probe => placeholders.value(0, name),
        }
    }

    /// The end of a conversation, in the form that the target decodes.
    fn result(
        &self,
        subject: &Subject,
        conversation: &Conversation,
        interpretation: Interpretation,
    ) -> Result<Vec<u8>, RpcStatus> {
        match interpretation.result {
            Ok(Answered::Report(report)) => Ok(report.encode()),
            // The node responds, but has no role.
            _ if !matches!(subject, Subject::Call(_)) => Ok(NodeReport::default().encode()),
            Ok(Answered::Executed(executed)) if conversation.may_be_truncated => {
                Ok(executed.encode_unframed())
            }
            Ok(Answered::Executed(executed)) => Ok(executed.encode()),
            Err(mut error) => {
                let leader = error.field(LEADER).and_then(|named| self.node_named(named));
                error.metadata =
                    Vec::from_iter(leader.map(|node| (LEADER.to_owned(), node.endpoint.clone())));
                Err(error)
            }
        }
    }

    /// The node that a store means by this text.
    fn node_named(&self, text: &str) -> Option<&NodeView> {
        let words = || text.split(|one: char| !one.is_ascii_alphanumeric() && !".:-[]".contains(one));
        let by_address = self.nodes.iter().find(|node| {
            let mut addresses = node.advertised.iter().chain(&node.addresses).chain([&node.endpoint]);
            addresses.any(|address| words().any(|word| word == address))
        });
        by_address.or_else(|| self.nodes.get(named_node(text, &self.placeholders.nodes)?))
    }

    /// The numbers of the node and of the port at this address.
    fn locate(&self, address: &str) -> Option<(usize, usize)> {
        self.nodes.iter().enumerate().find_map(|(number, node)| {
            let port = node.addresses.iter().position(|real| real == address);
            Some((number, port.or((node.endpoint == address).then_some(0))?))
        })
    }
}

impl Target for Client {
    fn scheme(&self) -> &'static str {
        &self.0.placeholders.file.name
    }

    fn supports(&self, operation: Operation) -> bool {
        match operation {
            Operation::Scan => false,
            Operation::Cas => self.0.requests.cas.is_some() || self.0.requests.create.is_some(),
            Operation::Delete => self.0.requests.delete.is_some(),
            _ => true,
        }
    }

    fn codec(&self, credential: Option<&str>) -> Option<Box<dyn Codec>> {
        (!self.0.is_grpc()).then(|| Box::new(Session::new(Arc::clone(&self.0), credential)) as _)
    }

    fn interpreter(&self) -> Option<Arc<dyn Interpreter>> {
        self.0.is_grpc().then(|| Arc::clone(&self.0) as _)
    }

    fn start_client(&self, _timeout: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { if self.0.is_grpc() { self.0.check_calls().await } else { Ok(()) } })
    }

    /// `status` may use the name and the ports of its node.
    fn for_cluster(&self, cluster: &ClusterView) -> Option<Arc<dyn Target>> {
        let port = |address: &String| address.rsplit(':').next()?.parse().ok();
        let values = |node: &NodeView| NodeValues {
            name: node.name.clone(),
            own_address: node
                .own_addresses
                .first()
                .and_then(|address| address.split(':').next()?.parse().ok()),
            ports: node.own_addresses.iter().map_while(port).collect(),
            ..NodeValues::default()
        };
        Some(Arc::new(Client(Arc::new(Shared {
            requests: self.0.requests,
            placeholders: Placeholders {
                nodes: cluster.nodes.iter().map(values).collect(),
                ..self.0.placeholders.clone()
            },
            nodes: cluster.nodes.clone(),
            reuse: Arc::clone(&self.0.reuse),
            calls: grpc::Calls::default(),
        }))))
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        answer::decode(call, body)
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        match status.grpc_code() {
            Code::DeadlineExceeded => Disposition::Ambiguous(OutcomeKind::TimeoutServer),
            Code::Cancelled => Disposition::Ambiguous(OutcomeKind::Cancelled),
            _ => answer::disposition(status),
        }
    }

    fn leader_hint<'a>(&self, status: &'a RpcStatus) -> (Option<&'a str>, Option<&'a str>) {
        (None, status.field(LEADER))
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        answer::probed(body)
    }
}
