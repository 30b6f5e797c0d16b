//! Requests and responses between clients and nodes.

use proto::raft::Consistency;
use proxy::Stream;
use record::{CheckName, Nanos, OutcomeKind};
use server::raft::{Index, Term};
use server::replica::Refusal;
use server::simulation::{Failure, Query};
use stores::outcome::Disposition;

use super::auxiliary::Auxiliary;
use super::clients::{ClientAction, Request};
use super::network::Delivery;
use super::node::{Reply, Ticket};
use super::oracle::Violation;
use super::world::{MESSAGE_OVERHEAD_BYTES, SimEvent, World};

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
            SimEvent::Request {
                ticket,
                node,
                request,
                committed,
            } => return self.deliver_request(ticket, node, request, committed),
            SimEvent::Response {
                ticket,
                node,
                term,
                reply,
            } => self.deliver_response(ticket, node, term, reply, time),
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
                ClientAction::Send(ticket, node, request) => self.send_request(ticket, node, request),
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

    pub(super) fn send_request(&mut self, ticket: Ticket, node: usize, request: Request) {
        let wire = self.network.find(None, node);
        let bytes = match &request {
            Request::Write(payload) => payload.len() + MESSAGE_OVERHEAD_BYTES,
            _ => MESSAGE_OVERHEAD_BYTES,
        };
        if self.machines[node].node.is_none() || !self.network.is_open(wire) {
            let at = self.now + 2 * self.network.profile.delay;
            return self.queue.schedule(at, SimEvent::Refused { ticket });
        }
        let arrival = SimEvent::Request {
            ticket,
            node,
            request,
            committed: None,
        };
        self.transmit(ticket, wire, Stream::Upstream, bytes, arrival);
    }

    /// `committed` is what was committed when the request arrived at the machine, if its process has not read it at once.
    fn deliver_request(&mut self, ticket: Ticket, node: usize, request: Request, committed: Option<Index>) {
        if self.machines[node].node.is_none() {
            let at = self.now + self.network.profile.delay;
            return self.queue.schedule(at, SimEvent::ConnectionLost { ticket });
        }
        let committed = committed.unwrap_or_else(|| self.oracle.last_committed());
        match &request {
            Request::Write(payload) => self.oracle.responses.requested(ticket, payload),
            // The client has closed the stream already.
            Request::Watch(_) if !self.auxiliary.is_awaited(ticket) => return,
            _ => {}
        }
        self.with(node, |node, actions| {
            let (query, consistency) = match request {
                Request::Write(payload) => return node.write(ticket, payload, actions),
                Request::Watch(watch) => return node.watch(ticket, watch, actions),
                Request::Read(key) => (Query::Key(String::from(&*key)), Consistency::Lease),
                Request::StaleRead(key) => (Query::Key(String::from(&*key)), Consistency::Stale),
                Request::Query(query, consistency) => (*query, consistency),
            };
            node.read(ticket, query, consistency, committed, actions);
        });
    }

    fn deliver_response(
        &mut self,
        ticket: Ticket,
        node: usize,
        term: Term,
        reply: Reply,
        time: Nanos,
    ) -> Option<ClientAction> {
        let leader = match &reply {
            Reply::Refused(Refusal::NotLeader(Some(leader))) | Reply::Replaced(Some(leader)) => {
                self.machine_of(*leader)
            }
            _ => None,
        };
        if self.clients.is_of_group(ticket)
            && let Some(error) = self.disposition_of(&reply, term)
        {
            let leader = leader.filter(|_| error == Disposition::Redirect);
            return self.clients.failed_in_group(ticket, error, leader, time);
        }
        let action = self.clients.answered(ticket, node, term, reply, leader, time);
        if let Some(expired) = self.clients.expired.take() {
            self.report_violation(CheckName::ExactlyOnce, expired);
        }
        action
    }

    fn disposition_of(&mut self, reply: &Reply, term: Term) -> Option<Disposition> {
        let mut known = std::mem::take(&mut self.dispositions);
        let disposition = known.of(reply, || self.failure_of(reply, term));
        self.dispositions = known;
        disposition
    }

    /// The failure that the server reports for a reply in this term, if any.
    pub(super) fn failure_of(&self, reply: &Reply, term: Term) -> Option<Failure> {
        match reply {
            Reply::Refused(refusal) => Some(Failure::refused(*refusal, term, |leader| {
                let name = self.machine_of(leader).map(|node| self.clients.node_name(node));
                (name.unwrap_or_else(|| leader.to_string()), String::new())
            })),
            Reply::Replaced(_) => Some(Failure::Replaced { term }),
            Reply::Unknown => Some(Failure::LeadershipLost { term }),
            Reply::Applied(_) | Reply::Found(_) | Reply::Watching | Reply::Changes(_) => None,
        }
    }

    pub(super) fn send_response(&mut self, node: usize, ticket: Ticket, term: Term, reply: Reply) {
        if Auxiliary::owns(ticket) {
            return self.send_to_auxiliary(node, ticket, term, reply);
        }
        let wire = self.network.find(None, node);
        let arrival = SimEvent::Response {
            ticket,
            node,
            term,
            reply,
        };
        let bytes = 2 * MESSAGE_OVERHEAD_BYTES;
        self.transmit(ticket, wire, Stream::Downstream, bytes, arrival);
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
