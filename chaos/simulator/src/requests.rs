//! Requests and responses between clients and nodes.

use proxy::Stream;
use record::{CheckName, EventKind, Nanos, OutcomeKind};
use server::raft::Term;
use stores::outcome::Disposition;

use super::clients::{BACKOFF, ClientAction, Request};
use super::network::Delivery;
use super::node::{Reply, Ticket};
use super::oracle::Violation;
use super::world::{MESSAGE_OVERHEAD_BYTES, SimEvent, World};

/// How often the final reads and writes check for progress.
const POLL_INTERVAL: Nanos = 5_000_000;

impl World {
    pub(super) fn handle_client_event(&mut self, event: SimEvent) {
        let time = self.load_time();
        let action = match event {
            SimEvent::Arrival => {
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
            } => return self.deliver_request(ticket, node, request),
            SimEvent::Response {
                ticket,
                node,
                term,
                reply,
            } => {
                let leader = match &reply {
                    Reply::NotLeader(Some(leader)) => self.machine_of(*leader),
                    _ => None,
                };
                let action = self.clients.answered(ticket, (node, term), reply, leader, time);
                if let Some(expired) = self.clients.expired.take() {
                    self.report_violation((CheckName::ExactlyOnce, expired));
                }
                action
            }
            SimEvent::Refused { ticket } => self.clients.failed(ticket, Disposition::NotSent, time),
            SimEvent::ConnectionLost { ticket } => {
                let lost = Disposition::Ambiguous(OutcomeKind::Transport);
                self.clients.failed(ticket, lost, time)
            }
            SimEvent::Retry { ticket } => self.clients.retry(ticket),
            SimEvent::Deadline => {
                self.deadline_scheduled = false;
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
                ClientAction::Backoff(ticket) => self
                    .queue
                    .schedule(self.now + BACKOFF, SimEvent::Retry { ticket }),
                ClientAction::Done => {}
            }
        }
        self.client_actions = client_actions;
        if !self.deadline_scheduled
            && let Some(deadline) = self.clients.next_deadline()
        {
            self.deadline_scheduled = true;
            self.queue
                .schedule(self.load_start + deadline, SimEvent::Deadline);
        }
        self.check_history();
    }

    /// Checks the new events of the history.
    fn check_history(&mut self) {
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

    fn send_request(&mut self, ticket: Ticket, node: usize, request: Request) {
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
        };
        self.transmit(ticket, (wire, Stream::Upstream), bytes, arrival);
    }

    fn deliver_request(&mut self, ticket: Ticket, node: usize, request: Request) {
        if self.machines[node].node.is_none() {
            let at = self.now + self.network.profile.delay;
            return self.queue.schedule(at, SimEvent::ConnectionLost { ticket });
        }
        let committed = self.oracle.last_committed();
        if let Request::Write(payload) = &request {
            self.oracle.responses.requested(ticket, payload);
        }
        self.with(node, |node, actions| match request {
            Request::Write(payload) => node.write(ticket, payload, actions),
            Request::Read(key) => node.read((ticket, &key), committed, actions),
            Request::StaleRead(key) => node.read_stale(ticket, &key, actions),
        });
    }

    pub(super) fn send_response(&mut self, node: usize, (ticket, term, reply): (Ticket, Term, Reply)) {
        let wire = self.network.find(None, node);
        let arrival = SimEvent::Response {
            ticket,
            node,
            term,
            reply,
        };
        let bytes = 2 * MESSAGE_OVERHEAD_BYTES;
        self.transmit(ticket, (wire, Stream::Downstream), bytes, arrival);
    }

    /// Sends a request or its response over the link of the clients.
    fn transmit(&mut self, ticket: Ticket, (wire, stream): (usize, Stream), bytes: usize, arrival: SimEvent) {
        let (now, rng) = (self.now, &mut self.rng);
        match self.network.send(wire, stream, (bytes, 0), now, rng) {
            Delivery::Arrives(at, _) => self.queue.schedule(at, arrival),
            Delivery::Held => self.held_messages.push((wire, arrival)),
            Delivery::Cut => {
                let at = self.now + self.network.profile.delay;
                self.queue.schedule(at, SimEvent::ConnectionLost { ticket });
            }
            Delivery::Lost => {}
        }
    }

    /// Reads every key until each read has succeeded, or `timeout` is over.
    pub(super) fn read_every_key(&mut self, timeout: Nanos) {
        let until = self.now + timeout;
        for key in 0..self.clients.key_count() {
            let mut is_read = false;
            while !is_read && self.now < until && self.violation.is_none() {
                let action = self.clients.read_key(key, self.load_time());
                self.run_client_actions(vec![action]);
                while !self.clients.is_idle() && self.violation.is_none() {
                    self.run_until(self.now + POLL_INTERVAL);
                }
                is_read = self
                    .clients
                    .events
                    .last()
                    .is_some_and(|event| event.kind == EventKind::Ok);
            }
        }
    }

    /// Whether a write succeeds within `timeout`.
    pub(super) fn final_write(&mut self, timeout: Nanos) -> bool {
        let (until, before) = (self.now + timeout, self.clients.probes);
        while self.clients.probes == before && self.now < until && self.violation.is_none() {
            let action = self.clients.probe(self.load_time());
            self.run_client_actions(vec![action]);
            while !self.clients.is_idle() && self.violation.is_none() {
                self.run_until(self.now + POLL_INTERVAL);
            }
        }
        self.clients.probes > before
    }
}
