//! The load generator's calls as requests to a simulated node, and the node's replies as answers.

use std::mem::{Discriminant, discriminant};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use proto::raft::{Consistency, WatchRequest};
use proto::storage::command::Kind;
use proto::storage::{Command, CompareAndSwap, Delete, Put, Stamp};
use record::OutcomeKind;
use server::kv::{Applied, Reply as KvReply, Versioned};
use server::replica::Refusal;
use server::simulation::{Failure, Found, Query, Read, failure_status};
use stores::call::Call;
use stores::outcome::{Answer, Disposition};
use stores::raft::client::Raft;
use stores::target::Target;
use stores::wire::RpcStatus;
use tonic::metadata::KeyAndValueRef;

use super::Reply;

/// A request to a node.
#[derive(Debug, Clone)]
pub(crate) enum Request {
    Write(Bytes),
    /// Served under the leader's lease, if nodes have leases.
    Read(Arc<str>),
    /// Served from the local state of any node, which may be stale.
    StaleRead(Arc<str>),
    /// Any other read.
    Query(Box<Query>, Consistency),
    Watch(WatchRequest),
}

impl Request {
    /// The request for a call. Only reads may be stale.
    pub(super) fn of(call: &Call, stamp: Option<Stamp>, may_be_stale: bool) -> Request {
        let kind = match call {
            Call::Get { key } if may_be_stale => return Request::StaleRead(Arc::clone(key)),
            Call::Get { key } => return Request::Read(Arc::clone(key)),
            Call::Put { key, value } => Kind::Put(Put {
                key: String::from(&**key),
                value: value.clone().into(),
            }),
            Call::Cas { key, expected, value } => Kind::CompareAndSwap(CompareAndSwap {
                key: String::from(&**key),
                expected: expected.clone().map(Bytes::from),
                value: value.clone().into(),
            }),
            Call::Delete { key } => Kind::Delete(Delete {
                key: String::from(&**key),
            }),
            Call::Scan { .. } => unreachable!("the load has no scans"),
        };
        Request::write(kind, stamp)
    }

    pub(super) fn write(kind: Kind, stamp: Option<Stamp>) -> Request {
        let command = Command {
            kind: Some(kind),
            stamp,
            ..Command::default()
        };
        Request::Write(command.encode_to_vec().into())
    }
}

/// The answer in a reply, or how a client reacts to the error.
pub(super) fn answer(reply: Reply) -> Result<Answer, Disposition> {
    let text = |value: Option<Bytes>| {
        let value = value?;
        Some(
            str::from_utf8(&value)
                .map_or_else(|_| String::from_utf8_lossy(&value).into_owned(), str::to_owned),
        )
    };
    match reply {
        Reply::Found(Found {
            read: Read::Key(Versioned { value, index }),
            ..
        }) => Ok(Answer::Read {
            value: text(value),
            index,
        }),
        Reply::Applied(Applied { index, reply }) => Ok(match reply {
            KvReply::Delete { existed } => Answer::Deleted { index, existed },
            KvReply::Swapped => Answer::Swapped { index },
            KvReply::NotSwapped(Versioned { value, index }) => Answer::Mismatch {
                current: text(value),
                index,
            },
            _ => Answer::Written { index },
        }),
        Reply::Refused(Refusal::NotLeader(_)) | Reply::Replaced(_) => Err(Disposition::Redirect),
        Reply::Refused(_) => Err(Disposition::Again),
        Reply::Unknown => Err(Disposition::Ambiguous(OutcomeKind::Unsure)),
        Reply::Found(_) | Reply::Watching | Reply::Changes(_) => {
            unreachable!("the load neither scans nor watches")
        }
    }
}

/// The [`disposition`] for each failed reply so far, since making and reading an error is slow.
#[derive(Default)]
pub(crate) struct Dispositions(Vec<(Option<Refusal>, Discriminant<Reply>, Disposition)>);

impl Dispositions {
    /// The disposition for a reply, if it stands for a `failure`. The term and the name of the leader in the error make no difference.
    pub(crate) fn of(
        &mut self,
        reply: &Reply,
        failure: impl FnOnce() -> Option<Failure>,
    ) -> Option<Disposition> {
        let refusal = match reply {
            Reply::Refused(refusal) => Some(*refusal),
            _ => None,
        };
        let kind = discriminant(reply);
        if let Some((.., known)) = self.0.iter().find(|known| (known.0, known.1) == (refusal, kind)) {
            return Some(*known);
        }
        let found = disposition(failure()?);
        self.0.push((refusal, kind, found));
        Some(found)
    }
}

/// How the client of real runs reacts to the error that the server makes of a failure.
fn disposition(failure: Failure) -> Disposition {
    let status = failure_status(failure);
    let fields = status.metadata().iter().filter_map(|field| match field {
        KeyAndValueRef::Ascii(name, value) => {
            Some((name.as_str().to_owned(), value.to_str().ok()?.to_owned()))
        }
        KeyAndValueRef::Binary(..) => None,
    });
    Raft.disposition(&RpcStatus {
        code: status.code() as u32,
        message: String::new(),
        metadata: fields.collect(),
    })
}
