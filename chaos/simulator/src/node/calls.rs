//! The calls in progress at a simulated node. This takes the place of gRPC and its timers. The server's own services validate each request,
//! pass it to the replica, and make its response.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use engine::auxiliary::{self, is_not_executed};
use engine::operator;
use foldhash::fast::FixedState;
use prost::Message as _;
use proto::raft::{BatchResponse, Consistency, Operation, ResponseHeader};
use record::{Nanos, place_of_member};
use server::raft::Index;
use server::simulation::batch_operation::{self, OperationKind};
use server::simulation::{
    Admin, AdminDone, Answer, ClientRequest, Deadline, Failure, NodeRequest, Responder, ResultValue,
    UnaryRequest, failure_status, header, late,
};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tonic::Status;

use super::{Actions, Node, Ticket};

/// The timers of tokio fire at whole milliseconds.
const TIMER_RESOLUTION: Nanos = 1_000_000;

/// A request to a node.
#[derive(Debug, Clone)]
pub enum Request {
    /// A call of `raft.KeyValueService`.
    Client(auxiliary::Request),
    /// A message with this one operation on a batch stream.
    Batch(Operation),
    /// A call of the operator.
    Operator(operator::Request),
}

/// The response to a [`Request`], or a message of its stream.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "as in `Request`")]
pub enum Response {
    Client(auxiliary::Response),
    Batch(BatchResponse),
    Operator(operator::Response),
}

/// What a client gets from a node.
pub(crate) type Reply = Result<Box<Response>, Status>;

/// A request as it arrives at a process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Arrival {
    pub(crate) ticket: Ticket,
    /// Its `grpc-timeout`.
    pub(crate) timeout: Duration,
    /// The last entry that any node had committed when it arrived at the machine.
    pub(crate) committed: Index,
}

type Outcome = (Ticket, Result<Answer<ResultValue>, Failure>);
/// Makes the response from the header, the key and the result.
type Respond = fn(Option<ResponseHeader>, String, ResultValue) -> Result<Response, Status>;
/// Makes the response from the result and the name of the node.
type RespondToAdmin = fn(AdminDone, &str) -> Result<operator::Response, Status>;

/// A request of the operator that waits for its result.
struct AdminCall {
    ticket: Ticket,
    answer: oneshot::Receiver<Result<AdminDone, Failure>>,
    respond: RespondToAdmin,
}

/// The calls that wait for their results.
pub(super) struct Calls {
    /// Stands for the time 0 of the simulation.
    pub(super) epoch: Instant,
    pending: HashMap<Ticket, Pending, FixedState>,
    sender: mpsc::UnboundedSender<Outcome>,
    outcomes: mpsc::UnboundedReceiver<Outcome>,
    admin: Vec<AdminCall>,
    /// When the node gives up on each call. Calls that have ended stay until they reach the top.
    deadlines: BinaryHeap<Reverse<(Nanos, Ticket)>>,
}

/// A read or a write without a result.
struct Pending {
    form: Form,
    is_write: bool,
    /// A read has to see this entry.
    committed: Index,
    /// The replica drops a read once this is gone.
    _interest: Option<Arc<()>>,
}

enum Form {
    Unary(String, Respond),
    Batch(u64, OperationKind),
}

impl Default for Calls {
    fn default() -> Calls {
        let (sender, outcomes) = mpsc::unbounded_channel();
        Calls {
            epoch: Instant::now(),
            pending: HashMap::default(),
            sender,
            outcomes,
            admin: Vec::new(),
            deadlines: BinaryHeap::new(),
        }
    }
}

impl Calls {
    /// The earliest deadline of a call in progress.
    fn next_deadline(&mut self) -> Option<Nanos> {
        while let Some(&Reverse((time, ticket))) = self.deadlines.peek() {
            if self.pending.contains_key(&ticket) || self.admin.iter().any(|call| call.ticket == ticket) {
                return Some(time);
            }
            self.deadlines.pop();
        }
        None
    }
}

/// Translates a unary call, whose response is the variant `$kind` of `$response`.
macro_rules! unary {
    ($request:expr, $type:ident, $wrap:path, $kind:path) => {{
        let respond: Respond = |header, key, value| {
            proto::raft::$type::respond(header, key, value).map(|response| $wrap($kind(response)))
        };
        $request.into_node_request().map(|(request, key)| (request, Form::Unary(key, respond)))
    }};
}

impl Node {
    /// Takes a request.
    pub(crate) fn call(&mut self, arrival: Arrival, request: Request, actions: &mut Actions) {
        use auxiliary::{Request as Call, Response as To};
        let translated = match request {
            Request::Client(Call::Watch(watch)) => return self.watch(arrival.ticket, watch, actions),
            Request::Client(Call::Get(get)) => unary!(get, GetRequest, Response::Client, To::Get),
            Request::Client(Call::Put(put)) => unary!(put, PutRequest, Response::Client, To::Put),
            Request::Client(Call::Delete(delete)) => {
                unary!(delete, DeleteRequest, Response::Client, To::Delete)
            }
            Request::Client(Call::CompareAndSwap(swap)) => {
                unary!(swap, CompareAndSwapRequest, Response::Client, To::CompareAndSwap)
            }
            Request::Client(Call::Scan(scan)) => unary!(scan, ScanRequest, Response::Client, To::Scan),
            Request::Client(Call::OpenSession(open)) => {
                unary!(open, OpenSessionRequest, Response::Client, To::OpenSession)
            }
            Request::Client(Call::CloseSession(close)) => {
                unary!(close, CloseSessionRequest, Response::Client, To::CloseSession)
            }
            Request::Operator(operator::Request::Get(get)) => {
                unary!(get, GetRequest, Response::Operator, operator::Response::Get)
            }
            Request::Operator(request) => return self.call_admin(arrival, request, actions),
            Request::Batch(operation) => {
                let form = Form::Batch(operation.id, OperationKind::of(&operation));
                batch_operation::node_request(operation).map(|request| (request, form))
            }
        };
        match translated {
            Ok((request, form)) => self.submit(arrival, request, form, actions),
            Err(invalid) => actions.replies.push((arrival.ticket, Err(invalid))),
        }
    }

    fn submit(&mut self, arrival: Arrival, request: NodeRequest, form: Form, actions: &mut Actions) {
        let (is_write, committed) = match &request {
            NodeRequest::Write(command) => {
                actions.writes.push((arrival.ticket, command.encode_to_vec().into()));
                (true, 0)
            }
            NodeRequest::Read(_, Consistency::Stale) => (false, 0),
            NodeRequest::Read(..) => (false, arrival.committed),
        };
        // The operations of a batch have no deadline. Their client closes its stream when it gives up.
        let deadline = self.set_deadline(arrival).filter(|_| matches!(form, Form::Unary(..)));
        let interest = (!is_write).then(Arc::default);
        let reply = Responder::Batch {
            id: arrival.ticket,
            results: self.calls.sender.clone(),
            interest: interest.as_ref().map(Arc::downgrade),
        };
        let pending = Pending { form, is_write, committed, _interest: interest };
        self.calls.pending.insert(arrival.ticket, pending);
        self.pass_to_service(ClientRequest::new(request, deadline, reply));
        self.send_results(actions);
        self.after_input(actions);
    }

    pub(super) fn pass_to_service(&mut self, request: ClientRequest) {
        let (epoch, clock_ms) = (self.calls.epoch, self.now.clock_ms);
        self.service().on_request(request, epoch, &|| clock_ms);
    }

    fn call_admin(&mut self, arrival: Arrival, request: operator::Request, actions: &mut Actions) {
        use operator::{Request as Call, Response as To};
        let changed: RespondToAdmin = |done, name| done.changed(name).map(To::Changed);
        let (admin, respond): (Result<Admin, Status>, RespondToAdmin) = match request {
            Call::AddMember(add) => (add.try_into(), changed),
            Call::PromoteMember(promote) => (promote.try_into(), changed),
            Call::RemoveMember(remove) => (remove.try_into(), changed),
            Call::UpdateMember(update) => (update.try_into(), changed),
            Call::TransferLeadership(transfer) => {
                (transfer.try_into(), |done, name| done.transferred(name).map(To::Transferred))
            }
            Call::TakeSnapshot(take) => (take.try_into(), |done, name| done.snapshot(name).map(To::Snapshot)),
            Call::GetMembership(_) | Call::Get(_) => {
                let list = self.service().membership().map_err(failure_status);
                let reply = list.map(|list| Box::new(Response::Operator(To::Membership(list))));
                return actions.replies.push((arrival.ticket, reply));
            }
        };
        let admin = match admin {
            Ok(admin) => admin,
            Err(invalid) => return actions.replies.push((arrival.ticket, Err(invalid))),
        };
        // A leader may begin a change only if no other is pending and it has committed an entry of its own term.
        let core = self.core();
        let may_change = core.configuration_is_settled() && core.term_at(core.commit()) == Some(core.term());
        let (before, (reply, answer)) = (core.last(), oneshot::channel());
        self.set_deadline(arrival);
        self.calls.admin.push(AdminCall { ticket: arrival.ticket, answer, respond });
        self.service().on_admin(admin, reply);
        actions.changed_too_early |= !may_change && self.core().last() != before;
        self.send_results(actions);
        self.after_input(actions);
    }

    /// The present as the services see it.
    pub(super) fn instant(&self) -> Instant {
        self.calls.epoch + self.now.monotonic
    }

    /// Sets the timer of a call, and returns when the node gives up on it.
    fn set_deadline(&mut self, Arrival { ticket, timeout, .. }: Arrival) -> Option<Instant> {
        let deadline = Deadline::after(self.instant(), timeout)?.answer_by();
        let time = (deadline - self.calls.epoch).as_nanos() as Nanos;
        self.calls.deadlines.push(Reverse((time.next_multiple_of(TIMER_RESOLUTION), ticket)));
        Some(deadline)
    }

    /// Gives up on the calls whose deadlines have passed.
    pub(crate) fn expire_calls(&mut self, actions: &mut Actions) {
        let now = self.now.monotonic.as_nanos() as Nanos;
        while self.calls.next_deadline().is_some_and(|time| time <= now)
            && let Some(Reverse((_, ticket))) = self.calls.deadlines.pop()
        {
            self.calls.admin.retain(|call| call.ticket != ticket);
            let pending = self.calls.pending.remove(&ticket);
            let is_write = pending.as_ref().map(|pending| pending.is_write);
            actions.ended_writes.extend((is_write == Some(true)).then_some((ticket, false)));
            if pending.is_none_or(|pending| matches!(pending.form, Form::Unary(..))) {
                actions.replies.push((ticket, Err(failure_status(late(is_write.unwrap_or(true))))));
            }
        }
        actions.deadline = self.calls.next_deadline();
    }

    /// Responds to the calls that have their results.
    pub(super) fn send_results(&mut self, actions: &mut Actions) {
        if self.calls.deadlines.is_empty() {
            return;
        }
        while let Ok((ticket, result)) = self.calls.outcomes.try_recv() {
            if let Some(pending) = self.calls.pending.remove(&ticket) {
                let reply = self.respond(ticket, pending, result, actions);
                actions.replies.push((ticket, reply));
            }
        }
        let name = &self.config.name;
        self.calls.admin.retain_mut(|AdminCall { ticket, answer, respond }| {
            let Ok(result) = answer.try_recv() else {
                return true;
            };
            let response = result.map_err(failure_status).and_then(|done| respond(done, name));
            actions.replies.push((*ticket, response.map(|response| Box::new(Response::Operator(response)))));
            false
        });
        actions.deadline = self.calls.next_deadline();
    }

    fn respond(
        &self,
        ticket: Ticket,
        pending: Pending,
        result: Result<Answer<ResultValue>, Failure>,
        actions: &mut Actions,
    ) -> Reply {
        if let Ok(Answer { value: ResultValue::Found(found), .. }) = &result
            && found.applied < pending.committed
        {
            actions.stale = Some(pending.committed);
        }
        let result = result.map_err(|failure| failure_status(as_clients_know(failure)));
        if pending.is_write {
            actions.ended_writes.push((ticket, result.as_ref().is_err_and(is_not_executed)));
        }
        let header = result.as_ref().ok().and_then(|answer| self.header(answer.term));
        let value = result.map(|answer| answer.value);
        Ok(Box::new(match pending.form {
            Form::Unary(key, respond) => respond(header, key, value?)?,
            Form::Batch(id, kind) => {
                let result = value.and_then(|value| batch_operation::result(id, kind, value));
                let results = vec![result.unwrap_or_else(|error| batch_operation::failed(id, &error))];
                Response::Batch(BatchResponse { header, results })
            }
        }))
    }

    /// The header of a response to a client, which knows a replaced member by the name of its machine.
    pub(super) fn header(&self, term: u64) -> Option<ResponseHeader> {
        let name = &self.config.name;
        header(place_of_member(name).unwrap_or(name), term)
    }
}

/// The failure with the leader under that name.
fn as_clients_know(mut failure: Failure) -> Failure {
    if let Failure::NotLeader { leader: Some((name, _)), .. } = &mut failure
        && let Some(place) = place_of_member(name)
    {
        *name = place.to_owned();
    }
    failure
}
