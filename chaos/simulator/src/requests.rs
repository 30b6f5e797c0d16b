//! Requests and responses between clients and nodes.

use std::time::Duration;

use engine::{auxiliary, operator};
use prost::Message as _;
use proxy::Stream;
use record::{CheckName, Nanos, OutcomeKind};
use stores::outcome::Disposition;
use tonic::Status;

use super::auxiliary::Auxiliary;
use super::clients::ClientAction;
use super::network::Delivery;
use super::node::{Actions, Arrival, Reply, Request, Ticket, consume};
use super::observer::Traffic;
use super::operator::Operations;
use super::oracle::Violation;
use super::world::{MESSAGE_OVERHEAD_BYTES, ProcessEvent, SimEvent, World};

impl World {
    pub(super) fn handle_client_event(&mut self, event: SimEvent) {
        let time = self.load_time();
        let action = match event {
            SimEvent::Arrival => {
                self.arrival_timer.fired(self.now);
                let mut client_actions = std::mem::take(&mut self.client_actions);
                self.clients.arrive(time, &mut client_actions);
                if let Some(next) = self.clients.next_arrival() {
                    self.queue.schedule(self.load_start + next, SimEvent::Arrival);
                }
                return self.run_client_actions(client_actions);
            }
            SimEvent::Request { ticket, node, request, timeout, committed } => {
                let committed = committed.unwrap_or_else(|| self.oracle.last_committed());
                return self.deliver_request(node, Arrival { ticket, timeout, committed }, *request);
            }
            SimEvent::Response { ticket, reply, .. } if Operations::owns(ticket) => {
                return self.deliver_to_operator(ticket, reply);
            }
            SimEvent::Response { ticket, node, reply } => self.deliver_response(ticket, node, reply, time),
            SimEvent::Refused { ticket } if Operations::owns(ticket) => {
                return self.deliver_to_operator(ticket, Err(operator::not_sent("connection refused")));
            }
            SimEvent::ConnectionLost { ticket } if Operations::owns(ticket) => {
                return self.deliver_to_operator(ticket, Err(Status::unavailable("connection lost")));
            }
            SimEvent::AuxiliaryTimer(client) => return self.wake_auxiliary(client),
            SimEvent::AuxiliaryResponse { ticket, .. } => return self.deliver_to_auxiliary(ticket),
            SimEvent::Refused { ticket } | SimEvent::ConnectionLost { ticket } if Auxiliary::owns(ticket) => {
                return self.auxiliary_disconnected(ticket);
            }
            SimEvent::Refused { ticket } => self.clients.failed(ticket, Disposition::NotSent, time),
            SimEvent::ConnectionLost { ticket } => {
                let lost = Disposition::Ambiguous(OutcomeKind::Transport);
                self.clients.failed(ticket, lost, time)
            }
            SimEvent::Retry { ticket } => self.clients.retry(ticket),
            SimEvent::Deadline => {
                self.deadline_timer.fired(self.now);
                let mut client_actions = std::mem::take(&mut self.client_actions);
                client_actions.extend(std::iter::from_fn(|| self.clients.expire(time)));
                self.clients.start_operations(time, &mut client_actions);
                return self.run_client_actions(client_actions);
            }
            _ => None,
        };
        let Some(action) = action else { return };
        let mut client_actions = std::mem::take(&mut self.client_actions);
        if matches!(action, ClientAction::Done) {
            self.clients.start_operations(time, &mut client_actions);
        }
        client_actions.push(action);
        self.run_client_actions(client_actions);
    }

    pub(super) fn run_client_actions(&mut self, mut client_actions: Vec<ClientAction>) {
        for action in client_actions.drain(..) {
            match action {
                ClientAction::Send(ticket, node, request, deadline) => {
                    let timeout = Duration::from_nanos(deadline.saturating_sub(self.load_time()));
                    self.send_request(ticket, node, request, timeout);
                }
                ClientAction::Backoff(ticket, pause) => {
                    self.queue.schedule(self.now + pause, SimEvent::Retry { ticket })
                }
                ClientAction::Done => {}
            }
        }
        self.client_actions = client_actions;
        let at = |time: Nanos| (self.load_start + time).max(self.now);
        if let Some(deadline) = self.clients.next_deadline().map(at)
            && self.deadline_timer.set(deadline)
        {
            self.queue.schedule(deadline, SimEvent::Deadline);
        }
        if let Some(due) = self.clients.next_due().map(at)
            && self.arrival_timer.set(due)
        {
            self.queue.schedule(due, SimEvent::Arrival);
        }
        self.check_history();
    }

    /// Checks the new events of the history.
    pub(super) fn check_history(&mut self) {
        let Some(order) = &mut self.index_order else {
            return;
        };
        for event in &self.clients.events[self.events_checked..] {
            if let Err(fault) = order.follow(event) {
                self.violation.get_or_insert(Violation {
                    at: event.time,
                    check: None,
                    sentence: format!("{} ({})", fault.sentence, event.key),
                });
                break;
            }
        }
        self.events_checked = self.clients.events.len();
    }

    /// Sends a request with this `grpc-timeout`. Those of the operator bypass the link of the clients.
    pub(super) fn send_request(&mut self, ticket: Ticket, node: usize, request: Request, timeout: Duration) {
        self.observer.show(Traffic::Request(&request));
        let (wire, is_direct) = (self.network.find(None, node), Operations::owns(ticket));
        if self.machines[node].node.is_none() || !(is_direct || self.network.is_open(wire)) {
            let at = self.now + 2 * self.network.profile.delay;
            return self.queue.schedule(at, SimEvent::Refused { ticket });
        }
        let bytes = match &request {
            Request::Client(auxiliary::Request::Put(put)) => put.encoded_len(),
            Request::Client(auxiliary::Request::CompareAndSwap(swap)) => swap.encoded_len(),
            Request::Batch(operation) => operation.encoded_len(),
            _ => 0,
        };
        let arrival =
            SimEvent::Request { ticket, node, request: Box::new(request), timeout, committed: None };
        self.transmit(ticket, wire, Stream::Upstream, bytes + MESSAGE_OVERHEAD_BYTES, arrival);
    }

    fn deliver_request(&mut self, node: usize, arrival: Arrival, request: Request) {
        let ticket = arrival.ticket;
        if self.machines[node].node.is_none() {
            let at = self.now + self.network.profile.delay;
            return self.queue.schedule(at, SimEvent::ConnectionLost { ticket });
        }
        // The client may have closed the stream already.
        if !matches!(request, Request::Client(auxiliary::Request::Watch(_)))
            || self.auxiliary.is_awaited(ticket)
        {
            self.with(node, |node, actions| node.call(arrival, request, actions));
        }
    }

    fn deliver_response(
        &mut self,
        ticket: Ticket,
        node: usize,
        reply: Reply,
        time: Nanos,
    ) -> Option<ClientAction> {
        let action = self.clients.answered(ticket, node, reply, time);
        if let Some(expired) = self.clients.expired.take() {
            self.report_violation(CheckName::ExactlyOnce, expired);
        }
        action
    }

    /// Checks and sends what a node has answered in a step, and sets the timer of its calls.
    pub(super) fn perform_for_clients(&mut self, node: usize, actions: &mut Actions) {
        if let Some(committed) = actions.stale.take() {
            let sentence = format!(
                "stale read: n{} answered from a state before entry {committed}, which was committed before the request",
                node + 1
            );
            self.report_violation(CheckName::FreshReads, sentence);
        }
        if std::mem::take(&mut actions.changed_too_early) {
            let sentence =
                format!("n{} begins a membership change before the previous one is safe", node + 1);
            self.report_violation(CheckName::Membership, sentence);
        }
        consume(&mut actions.ended_writes, |(ticket, is_refused)| {
            if let Err(sentence) = self.oracle.responses.answered(ticket, is_refused) {
                self.report_violation(CheckName::TrueAnswers, sentence);
            }
        });
        consume(&mut actions.replies, |(ticket, reply)| self.send_response(node, ticket, reply));
        if let Some(time) = actions.deadline.take().map(|time| time.max(self.now))
            && self.machines[node].call_timer.set(time)
        {
            self.schedule_for(node, time, ProcessEvent::Deadline);
        }
    }

    fn send_response(&mut self, node: usize, ticket: Ticket, reply: Reply) {
        self.observer.show(Traffic::Reply(reply.as_deref()));
        if Auxiliary::owns(ticket) {
            return self.send_to_auxiliary(node, ticket, reply);
        }
        let (wire, arrival) = (self.network.find(None, node), SimEvent::Response { ticket, node, reply });
        self.transmit(ticket, wire, Stream::Downstream, 2 * MESSAGE_OVERHEAD_BYTES, arrival);
    }

    /// Sends a request or its response over the link of the clients. Returns whether it is going to arrive.
    pub(super) fn transmit(
        &mut self,
        ticket: Ticket,
        wire: usize,
        stream: Stream,
        bytes: usize,
        arrival: SimEvent,
    ) -> bool {
        if Operations::owns(ticket) {
            self.queue.schedule(self.now + self.network.profile.delay, arrival);
            return true;
        }
        let (now, rng) = (self.now, &mut self.rng);
        let delivery = self.network.send(wire, stream, bytes, 0, now, rng);
        match delivery {
            Delivery::Arrives(at, _) => self.queue.schedule(at, arrival),
            Delivery::Held => self.held_messages.push((wire, arrival)),
            Delivery::Cut => {
                let at = self.now + self.network.profile.delay;
                self.queue.schedule(at, SimEvent::ConnectionLost { ticket });
            }
            Delivery::Lost => {}
        }
        matches!(delivery, Delivery::Arrives(..) | Delivery::Held)
    }
}
