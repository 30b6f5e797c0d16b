//! Watches, scans and sessions: takes the steps of the [clients of real runs](engine::auxiliary) in simulated time.

use std::collections::VecDeque;
use std::time::Duration;

use engine::auxiliary::{
    self, AuxiliaryClient, AuxiliaryConfig, Report, Response, Step, StepResult, timed_out,
};
use engine::groups::ShapeControl;
use prost::Message as _;
use proxy::Stream;
use record::answers::{Answer, Refusal};
use record::{Nanos, Observation};
use server::raft::Index;
use tonic::Status;

use super::node::{self, Reply, Request, Ticket};
use super::timer::Timer;
use super::world::{MESSAGE_OVERHEAD_BYTES, SimEvent, World};

/// Marks the tickets of these clients. The bits below it are the number of the client.
const AUXILIARY: Ticket = 1 << 31;

/// All auxiliary clients, and what they have observed.
#[derive(Default)]
pub(super) struct Auxiliary {
    clients: Vec<Client>,
    calls: u32,
    /// The place in `clients` of the last single call.
    single: Option<usize>,
    /// The streams that their clients have given up on, until their nodes send something or end.
    silent: Vec<(Call, Refusal)>,
    /// Buffer, kept for its memory.
    reports: Vec<Report>,
    pub(super) observations: Vec<Observation>,
    pub(super) answers: Vec<Answer>,
}

struct Client {
    rules: AuxiliaryClient,
    state: State,
    /// The deadline of the client's current step.
    deadline: Nanos,
    timer: Timer,
    /// The client's current call or stream.
    call: Option<Call>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum State {
    Calling,
    /// The client waits for a message, or for the end of a pause.
    Waiting,
    /// The client does not read its stream.
    Holding,
    Done,
    /// A session that did not finish in time.
    Abandoned,
}

struct Call {
    ticket: Ticket,
    node: usize,
    /// The responses that the node has sent. They arrive in this order, as on a connection.
    in_transit: VecDeque<Result<Response, Status>>,
    /// How many of these have arrived, but were not read yet.
    unread: usize,
    /// A response was lost, so nothing after it arrives.
    is_broken: bool,
}

impl Auxiliary {
    pub(super) fn new(config: &AuxiliaryConfig, names: &[String], shape: &ShapeControl) -> Auxiliary {
        let clients = AuxiliaryClient::all(config, "", names).into_iter();
        Auxiliary {
            clients: clients.map(|rules| Client::new(rules.shaped_by(shape))).collect(),
            ..Auxiliary::default()
        }
    }

    /// Whether a ticket belongs to an auxiliary client.
    pub(super) fn owns(ticket: Ticket) -> bool {
        ticket & AUXILIARY != 0
    }

    /// The calls and streams at this node.
    pub(super) fn waiting_for(&self, node: usize) -> Vec<Ticket> {
        let calls = self.clients.iter().filter_map(|client| client.call.as_ref());
        calls.filter(|call| call.node == node).map(|call| call.ticket).collect()
    }

    /// Whether a client still waits for this call.
    pub(super) fn is_awaited(&mut self, ticket: Ticket) -> bool {
        self.call(ticket).is_some()
    }

    fn call(&mut self, ticket: Ticket) -> Option<&mut Call> {
        let call = self.clients[client_of(ticket)].call.as_mut();
        call.filter(|call| call.ticket == ticket)
    }

    fn sessions(&mut self) -> impl Iterator<Item = &mut Client> {
        self.clients.iter_mut().filter(|client| client.rules.is_session())
    }

    fn has_active_session(&self) -> bool {
        let is_active = |client: &Client| matches!(client.state, State::Calling | State::Waiting);
        self.clients.iter().any(|client| client.rules.is_session() && is_active(client))
    }
}

impl Client {
    fn new(rules: AuxiliaryClient) -> Client {
        Client { rules, state: State::Waiting, deadline: 0, timer: Timer::default(), call: None }
    }

    fn next_unread(&mut self) -> StepResult {
        let call = self.call.as_mut().filter(|_| self.state != State::Holding)?;
        call.unread = call.unread.checked_sub(1)?;
        call.in_transit.pop_front()
    }
}

fn client_of(ticket: Ticket) -> usize {
    (ticket & (AUXILIARY - 1)) as usize
}

impl World {
    pub(super) fn start_auxiliary_clients(&mut self) {
        for number in 0..self.auxiliary.clients.len() {
            self.take_step(number, None);
        }
    }

    /// The timer of a client has fired.
    pub(super) fn wake_auxiliary(&mut self, number: usize) {
        let client = &mut self.auxiliary.clients[number];
        client.timer.fired(self.now);
        match client.state {
            State::Done | State::Abandoned => {}
            _ if self.now < client.deadline => self.set_timer(number),
            State::Calling => self.take_step(number, Some(Err(timed_out()))),
            State::Waiting | State::Holding => {
                if let Some(silence) = client.rules.silence() {
                    let call = client.call.take_if(|call| !call.is_broken && call.in_transit.is_empty());
                    self.auxiliary.silent.extend(call.map(|call| (call, silence)));
                }
                self.take_step(number, None);
            }
        }
    }

    /// Records and closes the silent streams whose ticket and node are meant.
    pub(super) fn end_silences(&mut self, is_meant: impl Fn(Ticket, usize) -> bool) {
        let ended = self.auxiliary.silent.extract_if(.., |(call, _)| is_meant(call.ticket, call.node));
        for (call, silence) in Vec::from_iter(ended) {
            let time = self.load_time();
            self.auxiliary.answers.push(Answer::Refusal(Refusal { time, ..silence }));
            if let Some(process) = &mut self.machines[call.node].node {
                process.close_watch(call.ticket);
            }
        }
    }

    /// The connection of a call was refused, or has ended.
    pub(super) fn auxiliary_disconnected(&mut self, ticket: Ticket) {
        if self.auxiliary.is_awaited(ticket) {
            self.take_step(client_of(ticket), Some(Err(Status::unavailable("no connection"))));
        }
    }

    /// Sends the reply of a node to an auxiliary client.
    pub(super) fn send_to_auxiliary(&mut self, node: usize, ticket: Ticket, reply: Reply) {
        if self.auxiliary.call(ticket).is_none_or(|call| call.is_broken) {
            return self.end_silences(|silent, _| silent == ticket);
        }
        let result = reply.map(|response| match *response {
            node::Response::Client(response) => response,
            other => unreachable!("{other:?} answers no auxiliary client"),
        });
        let bytes = match &result {
            Ok(Response::Changes(message)) => message.encoded_len(),
            Ok(Response::Scan(page)) => page.encoded_len(),
            _ => MESSAGE_OVERHEAD_BYTES,
        };
        let (wire, arrival) = (self.network.find(None, node), SimEvent::AuxiliaryResponse { ticket, node });
        let arrives =
            self.transmit(ticket, wire, Stream::Downstream, bytes + MESSAGE_OVERHEAD_BYTES, arrival);
        if let Some(call) = self.auxiliary.call(ticket) {
            call.is_broken = !arrives;
            call.in_transit.extend(arrives.then_some(result));
        }
    }

    /// The next response of a call has arrived.
    pub(super) fn deliver_to_auxiliary(&mut self, ticket: Ticket) {
        if let Some(call) = self.auxiliary.call(ticket) {
            call.unread += 1;
            self.read_arrived(client_of(ticket));
        }
    }

    /// Gives a client the result of its last step, and then what it has not read yet.
    fn take_step(&mut self, number: usize, result: StepResult) {
        self.advance(number, result);
        self.read_arrived(number);
    }

    fn read_arrived(&mut self, number: usize) {
        while let Some(result) = self.auxiliary.clients[number].next_unread() {
            self.advance(number, Some(result));
        }
    }

    /// Gives a client one result, records what it has seen, and begins its next step.
    fn advance(&mut self, number: usize, result: StepResult) {
        let (time, auxiliary) = (self.load_time(), &mut self.auxiliary);
        let step = auxiliary.clients[number].rules.step(result, time, &mut auxiliary.reports);
        for report in auxiliary.reports.drain(..) {
            match report {
                Report::Event(event) => self.clients.record(event, time),
                Report::Observation(observation) => auxiliary.observations.push(observation),
                Report::Answer(answer) => auxiliary.answers.push(answer),
            }
        }
        self.check_history();
        if !matches!(step, Step::Receive(_) | Step::Hold(_)) {
            self.close_call(number);
        }
        let (state, limit) = match step {
            Step::Call(node, request) => {
                let limit = self.auxiliary.clients[number].rules.draw_timeout();
                self.begin_call(number, node, request, limit);
                (State::Calling, limit.as_nanos() as Nanos)
            }
            Step::Receive(limit) | Step::Sleep(limit) => (State::Waiting, limit.as_nanos() as Nanos),
            Step::Hold(pause) => (State::Holding, pause.as_nanos() as Nanos),
            Step::Done => (State::Done, 0),
        };
        let client = &mut self.auxiliary.clients[number];
        (client.state, client.deadline) = (state, self.now + limit);
        self.set_timer(number);
    }

    fn set_timer(&mut self, number: usize) {
        let client = &mut self.auxiliary.clients[number];
        if client.timer.set(client.deadline) {
            self.queue.schedule(client.deadline, SimEvent::AuxiliaryTimer(number));
        }
    }

    /// Ends the call or the stream of a client.
    fn close_call(&mut self, number: usize) {
        if let Some(call) = self.auxiliary.clients[number].call.take()
            && let Some(process) = &mut self.machines[call.node].node
        {
            process.close_watch(call.ticket);
        }
    }

    fn begin_call(&mut self, number: usize, node: usize, request: auxiliary::Request, timeout: Duration) {
        self.auxiliary.calls = self.auxiliary.calls.wrapping_add(1);
        let ticket = Ticket::from(self.auxiliary.calls) << 32 | AUXILIARY | number as Ticket;
        self.auxiliary.clients[number].call =
            Some(Call { ticket, node, in_transit: VecDeque::new(), unread: 0, is_broken: false });
        self.send_request(ticket, node, Request::Client(request), timeout);
    }

    /// Lets the sessions complete their current operations within `timeout`, and stops them.
    pub(super) fn finish_sessions(&mut self, timeout: Nanos) {
        self.auxiliary.sessions().for_each(|session| session.rules.stop_writing());
        self.wait_for_sessions(timeout);
    }

    /// Reads the key of each session once more.
    pub(super) fn read_keys_of_sessions(&mut self, timeout: Nanos) {
        for number in 0..self.auxiliary.clients.len() {
            let client = &mut self.auxiliary.clients[number];
            if client.state == State::Done && client.rules.is_session() {
                client.rules.begin_final_read();
                self.take_step(number, None);
            }
        }
        self.wait_for_sessions(timeout);
    }

    fn wait_for_sessions(&mut self, timeout: Nanos) {
        self.run_while(timeout, |world| world.auxiliary.has_active_session());
        for session in self.auxiliary.sessions().filter(|session| session.state != State::Done) {
            (session.state, session.call) = (State::Abandoned, None);
        }
    }

    /// Runs a client that makes a single call until it is done.
    pub(super) fn run_single_call(&mut self, rules: AuxiliaryClient) -> StepResult {
        let clients = &mut self.auxiliary.clients;
        // Timers name their client by its place, so the place is kept.
        let number = *self.auxiliary.single.get_or_insert(clients.len());
        clients.truncate(number);
        clients.push(Client::new(rules));
        self.take_step(number, None);
        self.run_while(Nanos::MAX, |world| world.auxiliary.clients[number].state != State::Done);
        self.auxiliary.clients[number].rules.take_result()
    }

    /// Runs until every watch has received everything up to `index`, or `timeout` is over.
    pub(super) fn wait_for_watches(&mut self, index: Index, timeout: Nanos) {
        self.run_while(timeout, |world| {
            let mut received =
                world.auxiliary.clients.iter().filter_map(|client| client.rules.watched_up_to());
            received.any(|received| received < index)
        });
    }
}
