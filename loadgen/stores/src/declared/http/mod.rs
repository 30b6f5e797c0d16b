//! The client of a store file with `client.http`: requests from templates, and rules that say what their responses mean.
//!
//! A socket carries one request at a time. No request is repeated and no redirect is followed. Whatever no rule covers is unknown, and so
//! is a request whose response does not arrive in full.

mod conversation;
mod request;
mod response;
mod rules;
mod send;
mod session;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use record::Operation;
use storefile::model::Http;
use storefile::{NodeValues, Placeholders, StoreFile};

use super::answer;
use crate::call::Call;
use crate::outcome::Disposition;
use crate::store::Settings;
use crate::target::{ClusterView, Malformed, NodeStatus, NodeView, Reply, Target};
use crate::wire::{Codec, RpcStatus};
use session::{Reuse, Session};

pub use conversation::{Answered, Interpretation};
pub use request::Values;
pub(super) use rules::extract;
pub use send::{SendError, Sent, Step, send, send_call};
pub use storefile::model::Purpose;

/// The error for an operation that the store does not have.
const NO_REQUEST: &str = "the store file has no request for this operation";

/// The client that `client.http` of the file declares.
///
/// # Panics
/// If the file has another kind of client.
pub fn client(file: &'static StoreFile, settings: &Settings) -> Arc<dyn Target> {
    let http = file.client.http.as_ref();
    Arc::new(Client(Arc::new(Shared {
        http: http.expect("the caller has looked at the kind of client"),
        placeholders: Placeholders::without_nodes(file, settings),
        nodes: Vec::new(),
        reuse: Arc::default(),
    })))
}

#[derive(Debug)]
struct Client(Arc<Shared>);

/// The state that all connections of a client share.
#[derive(Debug)]
struct Shared {
    http: &'static Http,
    placeholders: Placeholders,
    /// Empty until the cluster is known.
    nodes: Vec<NodeView>,
    reuse: Arc<Reuse>,
}

impl Shared {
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
            Operation::Cas => self.0.http.cas.is_some() || self.0.http.create.is_some(),
            Operation::Delete => self.0.http.delete.is_some(),
            _ => true,
        }
    }

    fn codec(&self, credential: Option<&str>) -> Option<Box<dyn Codec>> {
        Some(Box::new(Session::new(Arc::clone(&self.0), credential)))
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
            http: self.0.http,
            placeholders: Placeholders {
                nodes: cluster.nodes.iter().map(values).collect(),
                ..self.0.placeholders.clone()
            },
            nodes: cluster.nodes.clone(),
            reuse: Arc::clone(&self.0.reuse),
        }))))
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        answer::decode(call, body)
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        answer::disposition(status)
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        answer::probed(body)
    }
}
