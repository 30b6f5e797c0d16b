//! Batch streams: many operations on one stream. The operations of one message go to the node as one request, and all
//! results that are ready leave in one message.

use std::collections::HashMap;
use std::sync::Arc;

use prost::Message as _;
use proto::metadata;
use proto::raft::{BatchRequest, BatchResponse, Operation, OperationResult, ResponseHeader, operation};
use proto::storage::{Command, CompareAndSwap, Delete, Put, command::Kind};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

use super::key_value::{found_key, stamp_reused, stamp_to_storage};
use super::refusal::{
    check_key, check_session, check_value, failure_status, not_executed, operation_error, with_metadata,
};
use crate::counters::{self, Counters};
use crate::kv::Reply;
use crate::node::{
    Answer, ClientRequest, Failure, Handle, Query, ReadRequest, Responder, ResultValue, header,
};
use crate::raft::Term;

/// Most operations in flight on one stream. Above it, the stream is not read.
const IN_FLIGHT_MAX: usize = 4096;
/// Most operations in one message. The transport refuses more, before they are decoded.
pub(crate) const OPERATIONS_MAX: usize = 1024;
/// Target size of a response message, which may exceed it by one result: by default, clients refuse messages beyond 4
/// MiB.
const MESSAGE_BYTES: usize = 1 << 20;
/// Response messages queued for a slow client.
const RESPONSES_MAX: usize = 16;

type Outcome = (u64, Result<Answer<ResultValue>, Failure>);

/// Serves one stream until the client has closed its side and has all results, or has disconnected.
pub(super) fn serve(
    node: Handle,
    node_id: Arc<str>,
    counters: Arc<Counters>,
    requests: Streaming<BatchRequest>,
) -> ReceiverStream<Result<BatchResponse, Status>> {
    let (responses, answers) = mpsc::channel(RESPONSES_MAX);
    let (results, done) = mpsc::unbounded_channel();
    let stream = Stream {
        node,
        node_id,
        results,
        in_flight: HashMap::new(),
        counters,
        term: None,
    };
    tokio::spawn(stream.run(requests, done, responses));
    ReceiverStream::new(answers)
}

struct Stream {
    node: Handle,
    node_id: Arc<str>,
    results: mpsc::UnboundedSender<Outcome>,
    /// Operations without a result, by ID.
    in_flight: HashMap<u64, OperationKind>,
    counters: Arc<Counters>,
    /// The term last reported to the client.
    term: Option<Term>,
}

impl Stream {
    async fn run(
        mut self,
        mut requests: Streaming<BatchRequest>,
        mut done: mpsc::UnboundedReceiver<Outcome>,
        responses: mpsc::Sender<Result<BatchResponse, Status>>,
    ) {
        let (mut end, mut outcomes) = (None, Vec::new());
        while end.is_none() || !self.in_flight.is_empty() {
            let room = end.is_none() && self.in_flight.len() + OPERATIONS_MAX <= IN_FLIGHT_MAX;
            let found = tokio::select! {
                count = done.recv_many(&mut outcomes, IN_FLIGHT_MAX), if !self.in_flight.is_empty() => {
                    debug_assert!(count > 0, "this stream holds a sender");
                    self.collect(outcomes.drain(..))
                }
                request = requests.message(), if room => match request {
                    Ok(Some(request)) => pack(self.submit(request.operations)),
                    Ok(None) => {
                        end = Some(Ok(()));
                        continue;
                    }
                    // An invalid message, or a disconnected client.
                    Err(status) => {
                        end = Some(Err(with_metadata(status, metadata::OUTCOME, metadata::NOT_EXECUTED)));
                        continue;
                    }
                },
                () = responses.closed() => return,
                // A client that keeps its side open must not delay the node's shutdown.
                () = self.node.stopped(), if end.is_none() => {
                    end = Some(Err(failure_status(Failure::Stopping)));
                    continue;
                }
            };
            for response in found {
                if responses.send(Ok(response)).await.is_err() {
                    return;
                }
            }
        }
        // Everything that was submitted has its result by now, so an operation without one was not executed.
        if let Some(Err(status)) = end {
            // A disconnected client does not receive the status.
            let _ = responses.send(Err(status)).await;
        }
    }

    /// Submits the operations of one message to the node. Returns the results of those that were rejected at once.
    fn submit(&mut self, operations: Vec<Operation>) -> Vec<OperationResult> {
        let (mut begun, mut refused) = (Vec::with_capacity(operations.len()), Vec::new());
        let mut numbers = Vec::with_capacity(operations.len());
        for operation in operations {
            let (id, operation_kind) = (operation.id, OperationKind::of(&operation));
            match self.request(operation) {
                Ok(request) => {
                    self.in_flight.insert(id, operation_kind);
                    numbers.push(id);
                    begun.push(request);
                }
                Err(status) => refused.push(self.refused(id, operation_kind, &status)),
            }
        }
        if let Err(failure) = self.node.batch(begun) {
            let status = failure_status(failure);
            for id in numbers {
                if let Some(operation_kind) = self.in_flight.remove(&id) {
                    refused.push(self.refused(id, operation_kind, &status));
                }
            }
        }
        refused
    }

    fn request(&self, operation: Operation) -> Result<ClientRequest, Status> {
        let Operation { id, kind, session } = operation;
        if self.in_flight.contains_key(&id) {
            let text = format!("operation {id} of this stream is still in flight; use another id");
            return Err(not_executed(Code::InvalidArgument, &text));
        }
        let reply = Responder::Batch {
            id,
            results: self.results.clone(),
            interest: None,
        };
        let kind = kind.ok_or_else(|| not_executed(Code::InvalidArgument, "the operation has no kind"))?;
        let command = match kind {
            operation::Kind::Get(get) => {
                check_key(&get.key)?;
                return Ok(ClientRequest::Read(ReadRequest {
                    consistency: get.consistency(),
                    query: Query::Key(get.key),
                    deadline: None,
                    reply,
                }));
            }
            operation::Kind::Put(put) => {
                check_key(&put.key)?;
                check_value(&put.value)?;
                Kind::Put(Put {
                    key: put.key,
                    value: put.value,
                })
            }
            operation::Kind::Delete(delete) => {
                check_key(&delete.key)?;
                Kind::Delete(Delete { key: delete.key })
            }
            operation::Kind::CompareAndSwap(swap) => {
                check_key(&swap.key)?;
                check_value(&swap.value)?;
                Kind::CompareAndSwap(CompareAndSwap {
                    key: swap.key,
                    expected: swap.expected,
                    value: swap.value,
                })
            }
        };
        Ok(ClientRequest::Write {
            command: Command {
                kind: Some(command),
                stamp: session.map(stamp_to_storage),
                ..Command::default()
            },
            deadline: None,
            reply,
        })
    }

    fn collect(&mut self, outcomes: impl Iterator<Item = Outcome>) -> Vec<BatchResponse> {
        let mut term = None;
        let results = outcomes.map(|(id, outcome)| {
            let operation_kind = self
                .in_flight
                .remove(&id)
                .expect("each operation in flight gets one result");
            let found = outcome.map_err(failure_status).and_then(|answer| {
                term = Some(answer.term);
                result(id, operation_kind, answer.value)
            });
            self.counters.count_result(operation_kind.operation(), &found);
            found.unwrap_or_else(|status| failed(id, &status))
        });
        let mut responses = pack(results.collect());
        if term.is_some() && term != self.term {
            self.term = term;
            if let Some(first) = responses.first_mut() {
                first.header = self.header();
            }
        }
        responses
    }

    /// Counts and builds the result of an operation that was not submitted.
    fn refused(&self, id: u64, operation_kind: OperationKind, status: &Status) -> OperationResult {
        self.counters.count_error(operation_kind.operation(), status);
        failed(id, status)
    }

    fn header(&self) -> Option<ResponseHeader> {
        header(&self.node_id, self.term?)
    }
}

impl Drop for Stream {
    /// The remaining operations have an unknown outcome for the disconnected client.
    fn drop(&mut self) {
        for operation_kind in self.in_flight.values() {
            self.counters.count_disconnect(operation_kind.operation());
        }
    }
}

/// Packs results into as few messages as possible.
fn pack(results: Vec<OperationResult>) -> Vec<BatchResponse> {
    let mut messages: Vec<BatchResponse> = Vec::new();
    let mut room = 0;
    for result in results {
        let bytes = result.encoded_len();
        match messages.last_mut().filter(|_| bytes <= room) {
            Some(message) => {
                room -= bytes;
                message.results.push(result);
            }
            None => {
                room = MESSAGE_BYTES.saturating_sub(bytes);
                messages.push(BatchResponse {
                    header: None,
                    results: vec![result],
                });
            }
        }
    }
    messages
}

fn failed(id: u64, status: &Status) -> OperationResult {
    OperationResult {
        id,
        error: Some(operation_error(status)),
        ..OperationResult::default()
    }
}

/// The kind of an operation, to check that a reply belongs to it.
#[derive(Debug, Clone, Copy)]
enum OperationKind {
    Get,
    Put,
    Delete,
    Swap,
}

impl OperationKind {
    /// An operation without a kind counts as a write.
    fn of(operation: &Operation) -> OperationKind {
        match operation.kind {
            Some(operation::Kind::Get(_)) => OperationKind::Get,
            Some(operation::Kind::Delete(_)) => OperationKind::Delete,
            Some(operation::Kind::CompareAndSwap(_)) => OperationKind::Swap,
            Some(operation::Kind::Put(_)) | None => OperationKind::Put,
        }
    }

    fn operation(self) -> counters::Operation {
        match self {
            OperationKind::Get => counters::Operation::Read,
            _ => counters::Operation::Write,
        }
    }

    /// Whether a reply belongs to this kind of operation. It does not if the stamp was used for another one.
    fn fits(self, reply: &Reply) -> bool {
        match self {
            OperationKind::Get => false,
            OperationKind::Put => matches!(reply, Reply::Put),
            OperationKind::Delete => matches!(reply, Reply::Delete { .. }),
            OperationKind::Swap => matches!(reply, Reply::Swapped | Reply::NotSwapped(_)),
        }
    }
}

fn result(id: u64, operation_kind: OperationKind, answered: ResultValue) -> Result<OperationResult, Status> {
    let (index, done, value) = match answered {
        ResultValue::Found(found) => {
            let version = found_key(found.read)?;
            (version.index, version.value.is_some(), version.value)
        }
        ResultValue::Applied(applied) => {
            check_session(&applied.reply)?;
            if !operation_kind.fits(&applied.reply) {
                return Err(stamp_reused(&applied));
            }
            match applied.reply {
                Reply::Delete { existed } => (applied.index, existed, None),
                Reply::NotSwapped(version) => (version.index, false, version.value),
                _ => (applied.index, true, None),
            }
        }
    };
    Ok(OperationResult {
        id,
        index,
        done,
        value,
        error: None,
    })
}
