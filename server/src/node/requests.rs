//! Requests of clients to a node, and their results.

use std::sync::Weak;

use proto::raft::Consistency;
use proto::storage::Command;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::admin::Reply;
use crate::kv::{Applied, Events, Scanned, Store, TooOld, Versioned};
use crate::raft::{Index, NodeId, Term};
use crate::replica::{PendingRequest, Refusal, RequestIds};

#[expect(missing_docs, reason = "the parts of a `NodeRequest` and of `ClientRequest::new`")]
pub enum ClientRequest {
    Write {
        command: Command,
        deadline: Option<Instant>,
        reply: Responder,
    },
    Read(ReadRequest),
    /// Requests that arrived together.
    Several(Vec<ClientRequest>),
    Events(EventsRequest),
}

/// A read of a watch: see [`Store::events`].
pub struct EventsRequest {
    /// What the keys begin with.
    pub prefix: String,
    /// The first index.
    pub from: Index,
    /// Most bytes of changes.
    pub bytes_max: usize,
    /// Receives the changes, and the term of the node.
    pub reply: oneshot::Sender<(Term, Result<Events, TooOld>)>,
}

impl ClientRequest {
    /// A request on which the node gives up at the `deadline`.
    pub fn new(request: NodeRequest, deadline: Option<Instant>, reply: Responder) -> ClientRequest {
        match request {
            NodeRequest::Write(command) => ClientRequest::Write { command, deadline, reply },
            NodeRequest::Read(query, consistency) => {
                ClientRequest::Read(ReadRequest { query, consistency, deadline, reply })
            }
        }
    }
}

/// The content of a request, without a responder.
pub enum NodeRequest {
    /// A command for the log.
    Write(Command),
    /// A read with this consistency.
    Read(Query, Consistency),
}

impl NodeRequest {
    pub(crate) fn is_write(&self) -> bool {
        matches!(self, NodeRequest::Write(_))
    }
}

/// A read waiting for its result.
pub struct ReadRequest {
    pub(crate) query: Query,
    pub(crate) consistency: Consistency,
    pub(crate) deadline: Option<Instant>,
    pub(crate) reply: Responder,
}

/// The types of the pending requests in the replica.
pub struct Clients;

impl RequestIds for Clients {
    type Write = Responder;
    type Read = ReadRequest;
    type Admin = Reply;
}

impl PendingRequest for ReadRequest {
    fn is_cancelled(&self) -> bool {
        self.reply.is_closed()
    }
}

/// What to read.
#[derive(Debug, Clone)]
pub enum Query {
    /// One key.
    Key(String),
    /// A page of a range of keys.
    Range {
        /// The first key.
        start: String,
        /// The key after the last one.
        end: Option<String>,
        /// Most keys in the page.
        keys_max: usize,
        /// Most bytes in the page.
        bytes_max: usize,
    },
}

impl Query {
    /// Reads from this state.
    pub fn run(&self, store: &Store) -> Read {
        match self {
            Query::Key(key) => Read::Key(store.get(key)),
            Query::Range { start, end, keys_max, bytes_max } => {
                Read::Range(store.scan(start, end.as_deref(), *keys_max, *bytes_max))
            }
        }
    }

    /// Like [`Query::run`], but `None` for a scan, which waits for its turn.
    pub(super) fn run_unless_scan(&self, store: &Store) -> Option<Read> {
        matches!(self, Query::Key(_)).then(|| self.run(store))
    }
}

/// Delivers the result of a request.
pub enum Responder {
    /// For a caller that waits for one result.
    One(oneshot::Sender<Result<Answer<ResultValue>, Failure>>),
    /// For a caller that waits for many results.
    Batch {
        /// Identifies the request.
        id: u64,
        /// Receives the result with the `id`.
        results: mpsc::UnboundedSender<(u64, Result<Answer<ResultValue>, Failure>)>,
        /// Set if the caller can cancel a single request, which it does by dropping the `Arc`.
        interest: Option<Weak<()>>,
    },
}

impl Responder {
    pub(crate) fn one() -> (Responder, oneshot::Receiver<Result<Answer<ResultValue>, Failure>>) {
        let (reply, answer) = oneshot::channel();
        (Responder::One(reply), answer)
    }

    /// Sends the result. It is dropped if the client no longer waits.
    pub(crate) fn send(self, answer: Result<Answer<ResultValue>, Failure>) {
        match self {
            Responder::One(reply) => drop(reply.send(answer)),
            Responder::Batch { id, results, .. } => drop(results.send((id, answer))),
        }
    }

    /// Whether the client no longer waits.
    fn is_closed(&self) -> bool {
        match self {
            Responder::One(reply) => reply.is_closed(),
            Responder::Batch { results, interest, .. } => {
                results.is_closed() || interest.as_ref().is_some_and(|caller| caller.strong_count() == 0)
            }
        }
    }
}

/// A result, and the term of the node at that time.
#[derive(Debug, Clone)]
pub struct Answer<T> {
    pub term: Term,
    /// The result.
    pub value: T,
}

/// The result of a write or a read.
#[derive(Debug, Clone)]
pub enum ResultValue {
    /// The result of a write.
    Applied(Applied),
    /// The result of a read.
    Found(Found),
}

impl<T> Answer<T> {
    pub(super) fn map<U>(self, change: impl FnOnce(T) -> U) -> Answer<U> {
        Answer { term: self.term, value: change(self.value) }
    }
}

impl ResultValue {
    /// The result of a write.
    pub(crate) fn into_applied(self) -> Applied {
        match self {
            ResultValue::Applied(applied) => applied,
            ResultValue::Found(_) => panic!("a write got the result of a read"),
        }
    }

    /// The result of a read.
    pub(crate) fn into_found(self) -> Found {
        match self {
            ResultValue::Found(found) => found,
            ResultValue::Applied(_) => panic!("a read got the result of a write"),
        }
    }
}

/// The result of a read.
#[derive(Debug, Clone)]
pub struct Found {
    /// What was read.
    pub read: Read,
    /// The consistency that the read actually had.
    pub consistency: Consistency,
    /// The last applied index at that time.
    pub applied: Index,
}

/// What a [`Query`] has found.
#[derive(Debug, Clone)]
pub enum Read {
    /// The value of one key.
    Key(Versioned),
    /// A page of a range.
    Range(Scanned),
}

/// Why a request failed, and whether it may have been executed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// Not executed: this node is not the leader.
    NotLeader {
        /// The term of this node.
        term: Term,
        /// Name and address of the leader, if it is known.
        leader: Option<(String, String)>,
    },
    /// Not executed: too many requests are queued.
    Overloaded,
    /// Not executed: a leadership transfer is in progress.
    Transferring,
    /// Not executed: the disk is full.
    DiskFull,
    /// Not executed: the node is stopping.
    Stopping,
    /// Not executed: another leader's entry replaced the write in the log.
    Replaced {
        /// The term of this node.
        term: Term,
    },
    /// Unknown: leadership was lost, or the node stopped, with the write in the log.
    LeadershipLost {
        /// The term of this node.
        term: Term,
    },
    /// Unknown: the node stopped before it reported the outcome, or had no memory for the result.
    Interrupted,
    /// The deadline has passed. The outcome is unknown if execution had begun.
    DeadlineExceeded {
        /// Whether execution had begun.
        begun: bool,
    },
    /// Not executed: the state of the cluster does not allow it.
    NotAllowed(String),
    /// Not executed: the attempt failed. A retry may succeed.
    Failed(String),
}

impl Failure {
    /// The failure of a submitted request that has no result at its deadline.
    pub(crate) fn late(is_write: bool) -> Failure {
        Failure::DeadlineExceeded { begun: is_write }
    }

    /// The failure of a submitted request if the node stops without a result.
    pub(crate) fn dropped(is_write: bool) -> Failure {
        if is_write { Failure::Interrupted } else { Failure::Stopping }
    }

    /// The failure of a request that a node has refused in `term`. `locate` gives the name and the address of the leader.
    pub fn refused(refusal: Refusal, term: Term, locate: impl FnOnce(NodeId) -> (String, String)) -> Failure {
        match refusal {
            Refusal::NotLeader(leader) => Failure::NotLeader { term, leader: leader.map(locate) },
            Refusal::Overloaded => Failure::Overloaded,
            Refusal::Transferring => Failure::Transferring,
            Refusal::DiskFull => Failure::DiskFull,
            Refusal::Stopping => Failure::Stopping,
            Refusal::DeadlineExceeded => Failure::DeadlineExceeded { begun: false },
        }
    }
}
