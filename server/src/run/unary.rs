//! Fast path for calls with one key: one message in, one message out.
//!
//! A request that arrived as one whole, uncompressed message needs no task, timer or channel of its own, and none of the
//! layers for streams. It gets the same response as on the regular path.

use std::collections::HashMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::Duration;

use bytes::Bytes;
use h2::server::SendResponse;
use proto::raft::{CompareAndSwapRequest, DeleteRequest, GetRequest, PutRequest};
use tokio::sync::mpsc;
use tokio::time::{Instant, Sleep, sleep};
use tonic::Status;
use tonic::codegen::http::{HeaderMap, HeaderValue, Response, header};

use super::methods::KEY_VALUES;
use crate::grpc::framing::{self, PREFIX_BYTES};
use crate::grpc::memory::{Backlog, Outgoing, Share};
use crate::grpc::{KeyValueHandler, PendingCall, REQUEST_BYTES_MAX, UnaryRequest};
use crate::node::{Answer, ClientRequest, Failure, Responder, ResultValue};

/// A call that its client has cancelled is dropped within this time.
const CANCELLATION_DELAY: Duration = Duration::from_millis(50);

type NodeResult = Result<Answer<ResultValue>, Failure>;

/// The calls that have a fast path.
#[derive(Debug, Clone, Copy)]
pub(super) enum Call {
    Put,
    Get,
    Delete,
    CompareAndSwap,
}

impl Call {
    /// The call of a path, if it has a fast path.
    pub(super) fn of(path: &str) -> Option<Call> {
        Some(match path.strip_prefix(KEY_VALUES)? {
            "Put" => Call::Put,
            "Get" => Call::Get,
            "Delete" => Call::Delete,
            "CompareAndSwap" => Call::CompareAndSwap,
            _ => return None,
        })
    }
}

/// A call that waits for the node.
struct Waiting {
    call: PendingCall,
    /// [`respond`] for this call's type of request.
    respond: fn(&KeyValueHandler, PendingCall, NodeResult) -> Result<Bytes, Status>,
    reply: SendResponse<Outgoing>,
    deadline: Option<Instant>,
    /// The node drops a read once this is gone.
    _interest: Arc<()>,
    /// Its share of the budget for requests, unless it is small.
    share: Option<Share>,
}

impl Waiting {
    fn respond(self, service: &KeyValueHandler, result: NodeResult, backlog: &Arc<Backlog>) {
        let response = (self.respond)(service, self.call, result);
        send(self.reply, response.map(|message| backlog.track(message)));
    }

    /// Keeps the result until the backlog has room for it.
    async fn respond_later(
        mut self,
        service: Arc<KeyValueHandler>,
        result: NodeResult,
        backlog: Arc<Backlog>,
    ) {
        self.share = None;
        let result = tokio::select! {
            biased;
            _ = poll_fn(|cx| self.reply.poll_reset(cx)) => return,
            result = backlog.pace(result, self.deadline) => result,
        };
        self.respond(&service, result, &backlog);
    }
}

/// The calls of one connection that take the fast path.
pub(super) struct UnaryCalls {
    service: Arc<KeyValueHandler>,
    backlog: Arc<Backlog>,
    waiting: HashMap<u64, Waiting, foldhash::fast::RandomState>,
    next_id: u64,
    /// Requests not yet submitted. They have the highest IDs.
    batch: Vec<ClientRequest>,
    results_in: mpsc::UnboundedSender<(u64, NodeResult)>,
    results: mpsc::UnboundedReceiver<(u64, NodeResult)>,
    /// Buffer for results, kept for its memory.
    taken: Vec<(u64, NodeResult)>,
    /// Fires no later than the earliest deadline. Not polled while no call waits.
    timer: Pin<Box<Sleep>>,
}

impl UnaryCalls {
    pub(super) fn new(service: Arc<KeyValueHandler>, backlog: Arc<Backlog>) -> UnaryCalls {
        let (results_in, results) = mpsc::unbounded_channel();
        UnaryCalls {
            service,
            backlog,
            waiting: HashMap::default(),
            next_id: 0,
            batch: Vec::new(),
            results_in,
            results,
            taken: Vec::new(),
            timer: Box::pin(sleep(CANCELLATION_DELAY)),
        }
    }

    /// Adds a call to the next batch, or refuses it.
    pub(super) fn begin(
        &mut self,
        call: Call,
        deadline: Option<Instant>,
        message: Bytes,
        reply: SendResponse<Outgoing>,
    ) {
        match call {
            Call::Put => self.begin_as::<PutRequest>(message, deadline, reply),
            Call::Get => self.begin_as::<GetRequest>(message, deadline, reply),
            Call::Delete => self.begin_as::<DeleteRequest>(message, deadline, reply),
            Call::CompareAndSwap => self.begin_as::<CompareAndSwapRequest>(message, deadline, reply),
        }
    }

    fn begin_as<C: UnaryRequest>(
        &mut self,
        message: Bytes,
        deadline: Option<Instant>,
        reply: SendResponse<Outgoing>,
    ) {
        let refuse = |error| self.service.refuse_undecoded(Some(C::OPERATION), error, REQUEST_BYTES_MAX);
        let share = match self.service.memory.admit_request(message.len()) {
            Ok(share) => share,
            Err(error) => return send(reply, Err(refuse(error))),
        };
        let decoded = framing::decode::<C>(message).map_err(refuse);
        let (request, call) = match decoded.and_then(|request| self.service.begin(request)) {
            Ok(begun) => begun,
            Err(refused) => return send(reply, Err(refused)),
        };
        let (id, interest) = (self.next_id, Arc::new(()));
        self.next_id += 1;
        let responder = Responder::Batch {
            id,
            results: self.results_in.clone(),
            interest: Some(Arc::downgrade(&interest)),
        };
        self.batch.push(ClientRequest::new(request, deadline, responder));
        if let Some(deadline) = deadline.filter(|deadline| *deadline < self.timer.deadline()) {
            self.timer.as_mut().reset(deadline);
        }
        let waiting = Waiting { call, respond: respond::<C>, reply, deadline, _interest: interest, share };
        self.waiting.insert(id, waiting);
    }

    /// Passes the batch to the node.
    pub(super) fn submit(&mut self) {
        if self.batch.is_empty() {
            return;
        }
        let ids = self.next_id - self.batch.len() as u64..self.next_id;
        let next = Vec::with_capacity(self.batch.len());
        if let Err(failure) = self.service.node.batch(std::mem::replace(&mut self.batch, next)) {
            ids.for_each(|id| self.finish(id, |_| Err(failure.clone())));
        }
    }

    /// Responds to all calls whose results have arrived.
    pub(super) fn send_results(&mut self, cx: &mut Context<'_>) {
        let mut taken = std::mem::take(&mut self.taken);
        while self.results.poll_recv_many(cx, &mut taken, usize::MAX).is_ready() {
            for (id, result) in taken.drain(..) {
                self.finish(id, |_| result);
            }
        }
        self.taken = taken;
    }

    /// Drops cancelled calls, and ends those whose deadline has passed or whose node has stopped without a result.
    pub(super) fn expire(&mut self, cx: &mut Context<'_>) {
        while !self.waiting.is_empty() && self.timer.as_mut().poll(cx).is_ready() {
            self.waiting.retain(|_, waiting| waiting.reply.poll_reset(cx).is_pending());
            let has_stopped = self.service.node.has_stopped();
            // A result that has arrived is worth more than an error.
            while let Ok((id, result)) = self.results.try_recv() {
                self.finish(id, |_| result);
            }
            let now = Instant::now();
            let mut next = now + CANCELLATION_DELAY;
            let mut ended = Vec::new();
            for (id, waiting) in &self.waiting {
                match waiting.deadline {
                    deadline if has_stopped || deadline.is_some_and(|deadline| deadline <= now) => {
                        ended.push(*id)
                    }
                    deadline => next = deadline.map_or(next, |deadline| deadline.min(next)),
                }
            }
            let failure = if has_stopped { Failure::dropped } else { Failure::late };
            for id in ended {
                self.finish(id, |call| Err(failure(call.is_write())));
            }
            self.timer.as_mut().reset(next);
        }
    }

    /// Responds to a call, unless it has ended already.
    fn finish(&mut self, id: u64, result: impl FnOnce(&PendingCall) -> NodeResult) {
        let Some(waiting) = self.waiting.remove(&id) else {
            return;
        };
        let result = result(&waiting.call);
        if self.backlog.takes(&result) {
            waiting.respond(&self.service, result, &self.backlog);
        } else {
            tokio::spawn(waiting.respond_later(Arc::clone(&self.service), result, self.backlog.clone()));
        }
    }
}

/// The response to a call, with its prefix.
fn respond<C: UnaryRequest>(
    service: &KeyValueHandler,
    call: PendingCall,
    result: NodeResult,
) -> Result<Bytes, Status> {
    Ok(framing::encode(&service.finish::<C>(call, result)?))
}

/// Queues a response. That fails only if the client has cancelled the call.
fn send(mut reply: SendResponse<Outgoing>, response: Result<Outgoing, Status>) {
    let message = match response {
        Ok(message) => message,
        Err(refused) => return drop(reply.send_response(refused.into_http(), true)),
    };
    let mut head = Response::new(());
    let grpc = HeaderValue::from_static("application/grpc");
    head.headers_mut().insert(header::CONTENT_TYPE, grpc);
    let mut trailers = HeaderMap::with_capacity(1);
    trailers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"));
    let _ = reply.send_response(head, false).and_then(|mut stream| {
        stream.send_data(message, false)?;
        stream.send_trailers(trailers)
    });
}

/// The message in the data of a request, if there is exactly one and it is not compressed.
pub(super) fn only_message(data: &Bytes) -> Option<Bytes> {
    let (prefix, message) = data.split_first_chunk::<PREFIX_BYTES>()?;
    let [0, length @ ..] = *prefix else { return None };
    let fits = message.len() <= REQUEST_BYTES_MAX && message.len() == u32::from_be_bytes(length) as usize;
    fits.then(|| data.slice(PREFIX_BYTES..))
}
