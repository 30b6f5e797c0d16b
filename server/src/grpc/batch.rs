//! Batch streams: many operations on one stream. The operations of one message go to the node as one request, and all
//! results that are ready leave in one message.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use prost::Message as _;
use proto::metadata;
use proto::raft::{BatchRequest, BatchResponse, Operation, OperationResult};
use tokio::sync::mpsc;
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tonic::codegen::BoxStream;
use tonic::{Code, Status};

use super::batch_operation::{OperationKind, failed, node_request, result};
use super::framing::{self, Incoming};
use super::key_value::KeyValueHandler;
use super::memory::{Backlog, Contents, Hold, Memory, Outgoing, SMALL_BYTES_MAX, Share, exhausted};
use super::refusal::{failure_status, not_executed, with_metadata};
use crate::counters::Counters;
use crate::node::{Answer, ClientRequest, Failure, Handle, Responder, ResultValue, header};
use crate::raft::Term;

/// Most operations on one stream whose results are not encoded yet. Above it, the stream is not read.
const IN_FLIGHT_MAX: usize = 4096;
/// Most operations in one message. The transport refuses more, before they are decoded.
pub(crate) const OPERATIONS_MAX: usize = 1024;
/// Target size of a response message, which may exceed it by one result: by default, clients refuse messages beyond 4
/// MiB.
const MESSAGE_BYTES: usize = 1 << 20;
/// Operations with small results that a stream may have even if other clients have used up the node's budget for results.
const OWN_OPERATIONS_MAX: usize = 16;

type Outcome = (u64, Result<Answer<ResultValue>, Failure>);

/// Serves one stream until the client has closed its side and has all results, or has disconnected.
pub(super) fn serve(
    handler: &KeyValueHandler,
    requests: BoxStream<Incoming>,
    backlog: Arc<Backlog>,
) -> BoxStream<Outgoing> {
    let (responses, answers) = mpsc::channel(1);
    let (results, done) = mpsc::unbounded_channel();
    let stream = Stream {
        node: handler.node.clone(),
        node_id: Arc::clone(&handler.node_id),
        counters: Arc::clone(&handler.counters),
        memory: Arc::clone(&handler.memory),
        backlog,
        results,
        in_flight: HashMap::new(),
        ready: VecDeque::new(),
        term: None,
        reported_term: None,
    };
    tokio::spawn(stream.run(requests, done, responses));
    Box::pin(ReceiverStream::new(answers))
}

struct Stream {
    node: Handle,
    node_id: Arc<str>,
    counters: Arc<Counters>,
    memory: Arc<Memory>,
    backlog: Arc<Backlog>,
    results: mpsc::UnboundedSender<Outcome>,
    /// Operations without a result, by ID.
    in_flight: HashMap<u64, InFlight>,
    /// Results that are not encoded yet.
    ready: VecDeque<Ready>,
    /// The term of the latest result, and the term last reported to the client.
    term: Option<Term>,
    reported_term: Option<Term>,
}

/// An operation without a result. Those of one message have their parts of the budgets in common.
struct InFlight {
    kind: OperationKind,
    request: Option<Arc<Share>>,
    operations: Option<Arc<Hold>>,
}

/// A result that waits to be encoded.
struct Ready {
    result: OperationResult,
    _operations: Option<Arc<Hold>>,
    _value: Option<Hold>,
}

impl Stream {
    async fn run(
        mut self,
        mut requests: BoxStream<Incoming>,
        mut done: mpsc::UnboundedReceiver<Outcome>,
        responses: mpsc::Sender<Result<Outgoing, Status>>,
    ) {
        let (mut end, mut is_reading) = (None, false);
        while end.is_none() || self.unanswered() > 0 {
            // A message that may have begun is read to its end, because it has a share of the node's budget.
            is_reading = end.is_none() && (is_reading || self.has_room());
            let mut outcomes = Vec::new();
            let may_respond = async {
                let permit = responses.reserve().await;
                if self.ready.front().is_some_and(|next| next.result.encoded_len() > SMALL_BYTES_MAX) {
                    self.backlog.until_room().await;
                }
                permit
            };
            tokio::select! {
                biased;
                () = responses.closed() => return,
                Ok(permit) = may_respond, if !self.ready.is_empty() => permit.send(Ok(self.next_response())),
                count = done.recv_many(&mut outcomes, IN_FLIGHT_MAX), if !self.in_flight.is_empty() => {
                    debug_assert!(count > 0, "this stream holds a sender");
                    outcomes.into_iter().for_each(|outcome| self.complete(outcome));
                }
                // A client that keeps its side open must not delay the node's shutdown.
                () = self.node.stopped(), if end.is_none() => end = Some(Err(failure_status(Failure::Stopping))),
                request = requests.next(), if is_reading => match request.map(|message| self.submit(message?)) {
                    Some(Ok(())) => is_reading = false,
                    None => end = Some(Ok(())),
                    // An invalid or refused message, or a disconnected client.
                    Some(Err(status)) => end = Some(Err(with_metadata(status, metadata::OUTCOME, metadata::NOT_EXECUTED))),
                },
            }
        }
        // Everything that was submitted has its result by now, so an operation without one was not executed.
        if let Some(Err(status)) = end {
            // A disconnected client does not receive the status.
            let _ = responses.send(Err(status)).await;
        }
    }

    fn unanswered(&self) -> usize {
        self.in_flight.len() + self.ready.len()
    }

    /// Whether to read another message. A refusal would end the stream, so it waits for its own large messages while memory is scarce.
    fn has_room(&self) -> bool {
        let has_to_wait = self.memory.requests.is_scarce()
            && self.in_flight.values().any(|operation| operation.request.is_some());
        self.unanswered() + OPERATIONS_MAX <= IN_FLIGHT_MAX && !has_to_wait
    }

    /// Submits the operations of one message to the node. After an error, none was submitted.
    fn submit(&mut self, message: Incoming) -> Result<(), Status> {
        let (BatchRequest { operations }, share) = message.decode()?;
        let (count, share) = (operations.len(), share.map(Arc::new));
        let hold = self.backlog.hold_operations(count).map(Arc::new);
        if hold.is_none() && self.unanswered() + count > OWN_OPERATIONS_MAX {
            return Err(exhausted("too many results wait for the clients of this node"));
        }
        let (mut begun, mut ids) = (Vec::with_capacity(count), Vec::with_capacity(count));
        for operation in operations {
            let id = operation.id;
            let in_flight = InFlight {
                kind: OperationKind::of(&operation),
                request: share.clone(),
                operations: hold.clone(),
            };
            match self.request(operation) {
                Ok(request) => {
                    self.in_flight.insert(id, in_flight);
                    ids.push(id);
                    begun.push(request);
                }
                Err(status) => self.queue(id, in_flight, Err(status), None),
            }
        }
        if let Err(failure) = self.node.batch(begun) {
            ids.into_iter().for_each(|id| self.complete((id, Err(failure.clone()))));
        }
        Ok(())
    }

    fn request(&self, operation: Operation) -> Result<ClientRequest, Status> {
        let id = operation.id;
        if self.in_flight.contains_key(&id) {
            let text = format!("operation {id} of this stream is still in flight; use another id");
            return Err(not_executed(Code::InvalidArgument, &text));
        }
        let reply = Responder::Batch { id, results: self.results.clone(), interest: None };
        Ok(ClientRequest::new(node_request(operation)?, None, reply))
    }

    /// Queues the result of an operation in flight, or a refusal if the node has no room for the value that it has read.
    fn complete(&mut self, (id, outcome): Outcome) {
        let operation = self.in_flight.remove(&id).expect("each operation in flight gets one result");
        let mut hold = None;
        let found = outcome.map_err(failure_status).and_then(|answer| {
            self.term = Some(answer.term);
            let contents = Contents::of_result(&answer.value);
            let is_free = contents.is_empty() || contents.is_small() && self.ready.len() < OWN_OPERATIONS_MAX;
            let leaves_at_once = self.ready.is_empty() && self.backlog.is_empty() && self.backlog.has_room();
            if !is_free && !leaves_at_once {
                hold = Some(self.backlog.hold_result(&answer.value).map_err(failure_status)?);
            }
            result(id, operation.kind, answer.value)
        });
        self.queue(id, operation, found, hold);
    }

    fn queue(
        &mut self,
        id: u64,
        operation: InFlight,
        found: Result<OperationResult, Status>,
        value: Option<Hold>,
    ) {
        self.counters.count_result(operation.kind.operation(), &found);
        self.ready.push_back(Ready {
            result: found.unwrap_or_else(|status| failed(id, &status)),
            _operations: operation.operations,
            _value: value,
        });
    }

    /// Encodes as many results as fit into a message, and at least one.
    fn next_response(&mut self) -> Outgoing {
        let bytes_max = if self.backlog.has_room() { MESSAGE_BYTES } else { SMALL_BYTES_MAX };
        let mut bytes = 0;
        let fitting = self.ready.iter().take_while(|ready| {
            bytes += ready.result.encoded_len();
            bytes <= bytes_max
        });
        let count = fitting.count().max(1);
        let new_term = self.term.filter(|_| self.term != self.reported_term);
        self.reported_term = self.term;
        let response = BatchResponse {
            header: new_term.and_then(|term| header(&self.node_id, term)),
            results: self.ready.drain(..count).map(|ready| ready.result).collect(),
        };
        // The tables of a stream shrink with its load, because only operations are counted.
        let kept = 4 * self.unanswered().max(OWN_OPERATIONS_MAX);
        self.ready.shrink_to(kept);
        self.in_flight.shrink_to(kept);
        self.backlog.track(framing::encode(&response))
    }
}

impl Drop for Stream {
    /// The remaining operations have an unknown outcome for the disconnected client.
    fn drop(&mut self) {
        for operation in self.in_flight.values() {
            self.counters.count_disconnect(operation.kind.operation());
        }
    }
}
