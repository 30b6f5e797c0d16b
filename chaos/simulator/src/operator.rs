//! Runs the [operator of real runs](engine::operator) in simulated time. Its tasks are futures, which are polled whenever one of their calls
//! has a result or one of their timers is due.
//!
//! Between faults it adds, moves and removes learners named `spare-N`, which are never started. So every fault meets a membership change,
//! although the voters stay the same. A leader that seems to be cut off may be asked to add a node named `doomed-N`, which its successor
//! has to undo.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use engine::auxiliary::timed_out;
use engine::operator::{self, Connections, Member, Operator};
use record::Nanos;
use record::requests::Requests;
use stores::target::BoxFuture;
use tonic::Status;

use super::node::{Reply, Request, Response, Ticket};
use super::observer::ObservedEvent;
use super::world::{SimEvent, World};

/// Marks the tickets of the operator.
const OPERATOR: Ticket = 1 << 30;
/// Short enough that a request often reaches a new leader before that has committed an entry.
const RETRY_PAUSE: Duration = Duration::from_millis(4);

/// The operator, and its tasks in progress.
pub(super) struct Operations {
    pub(super) operator: Operator,
    desk: Desk,
    tasks: Vec<Pin<Box<dyn Future<Output = ()>>>>,
}

/// The result of a task, once it has ended. Dropping this ends the task.
#[derive(Debug)]
pub(super) struct Task<T>(Rc<RefCell<Option<T>>>);

/// What the tasks and the world exchange.
#[derive(Clone, Default)]
pub(super) struct Desk(Arc<Mutex<DeskState>>);

#[derive(Default)]
struct DeskState {
    /// The time since the load began.
    now: Nanos,
    nodes: usize,
    calls_made: u64,
    unsent: Vec<(Ticket, usize, operator::Request, Duration)>,
    /// The node of each call that a task waits for, and its result.
    calls: BTreeMap<Ticket, (usize, Option<Result<operator::Response, Status>>)>,
    /// The timers that the world does not know yet.
    timers: Vec<Nanos>,
    /// The nodes whose change of membership the observer does not know yet.
    changed: Vec<usize>,
}

/// A call that a task waits for.
struct OpenCall(Desk, Ticket);

impl Drop for OpenCall {
    fn drop(&mut self) {
        self.0.state().calls.remove(&self.1);
    }
}

impl Desk {
    fn state(&self) -> MutexGuard<'_, DeskState> {
        self.0.lock().expect("no panic while the lock is held")
    }

    /// A change of the membership of this node is committed.
    pub(super) fn note_change(&self, node: usize) {
        self.state().changed.push(node);
    }

    fn set_timer(&self, time: Duration) -> Nanos {
        let mut state = self.state();
        let at = state.now + time.as_nanos() as Nanos;
        state.timers.push(at);
        at
    }
}

impl Connections for Desk {
    fn now(&self) -> Nanos {
        self.state().now
    }

    fn nodes(&self) -> usize {
        self.state().nodes
    }

    fn call(
        &self,
        node: usize,
        request: operator::Request,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<operator::Response, Status>> {
        let deadline = self.set_timer(timeout);
        let mut state = self.state();
        state.calls_made += 1;
        let call = OpenCall(self.clone(), state.calls_made << 32 | OPERATOR);
        state.calls.insert(call.1, (node, None));
        state.unsent.push((call.1, node, request, timeout));
        Box::pin(poll_fn(move |_| {
            let OpenCall(desk, ticket) = &call;
            let mut state = desk.state();
            let result = state.calls.get_mut(ticket).and_then(|(_, result)| result.take());
            let result = result.or_else(|| (state.now >= deadline).then(|| Err(timed_out())));
            result.map_or(Poll::Pending, Poll::Ready)
        }))
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        let (desk, end) = (self.clone(), self.set_timer(time));
        Box::pin(poll_fn(move |_| if desk.now() >= end { Poll::Ready(()) } else { Poll::Pending }))
    }

    fn retry_pause(&self) -> Duration {
        RETRY_PAUSE
    }
}

impl<T> Task<T> {
    pub(super) fn has_ended(&self) -> bool {
        self.0.borrow().is_some()
    }

    /// The result, once.
    pub(super) fn take(&self) -> Option<T> {
        self.0.borrow_mut().take()
    }
}

impl Operations {
    pub(super) fn new(requests: Requests, seed: u64) -> Operations {
        let desk = Desk::default();
        Operations {
            operator: Operator::new(Arc::new(desk.clone()), requests, seed),
            desk,
            tasks: Vec::new(),
        }
    }

    /// Whether a ticket belongs to the operator.
    pub(super) fn owns(ticket: Ticket) -> bool {
        ticket & OPERATOR != 0
    }

    /// The calls at this node.
    pub(super) fn waiting_for(&self, node: usize) -> Vec<Ticket> {
        let state = self.desk.state();
        let calls = state.calls.iter().filter(|(_, (at, _))| *at == node);
        calls.map(|(ticket, _)| *ticket).collect()
    }
}

impl World {
    /// Begins a task of the operator.
    pub(super) fn operate<T: 'static>(
        &mut self,
        work: impl AsyncFnOnce(Operator, Desk) -> T + 'static,
    ) -> Task<T> {
        let task = Task(Rc::default());
        let result = Rc::downgrade(&task.0);
        let mut work = Box::pin(work(self.operations.operator.clone(), self.operations.desk.clone()));
        self.operations.tasks.push(Box::pin(poll_fn(move |context| {
            let Some(result) = result.upgrade() else {
                return Poll::Ready(());
            };
            work.as_mut().poll(context).map(|done| *result.borrow_mut() = Some(done))
        })));
        self.poll_operator();
        task
    }

    /// A node, as the operator is to know it.
    pub(super) fn member(&self, node: usize) -> Member {
        let machine = &self.machines[node];
        Member { node, name: machine.name.clone(), own_name: machine.config.name.to_string() }
    }

    /// The result of a call has reached the operator.
    pub(super) fn deliver_to_operator(&mut self, ticket: Ticket, reply: Reply) {
        if let Some((_, result)) = self.operations.desk.state().calls.get_mut(&ticket) {
            result.get_or_insert(reply.map(|response| match *response {
                Response::Operator(response) => response,
                other => unreachable!("{other:?} answers no call of the operator"),
            }));
        }
        self.poll_operator();
    }

    /// Lets all tasks go on, and carries out what they ask for.
    pub(super) fn poll_operator(&mut self) {
        let (now, nodes) = (self.load_time(), self.machines.len());
        let Operations { desk, tasks, .. } = &mut self.operations;
        let mut state = desk.state();
        (state.now, state.nodes) = (now, nodes);
        drop(state);
        let context = &mut Context::from_waker(Waker::noop());
        tasks.retain_mut(|task| task.as_mut().poll(context).is_pending());
        let mut state = desk.state();
        for at in state.timers.drain(..) {
            self.queue.schedule(self.load_start + at, SimEvent::OperatorTimer);
        }
        let (unsent, changed) = (std::mem::take(&mut state.unsent), std::mem::take(&mut state.changed));
        drop(state);
        for (ticket, node, request, timeout) in unsent {
            self.send_request(ticket, node, Request::Operator(request), timeout);
        }
        for node in changed {
            self.coverage.members_changed += 1;
            self.notify(ObservedEvent::Membership(node));
        }
    }
}
