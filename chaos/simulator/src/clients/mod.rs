//! The clients of a simulated run, and the history that they record.
//!
//! They follow the rules of the load generator: when operations arrive ([`Schedule`]), what they are ([`KnownKeys::call`]), whether a
//! failed attempt may have been executed ([`Disposition`]), and what the history says about them ([`EventTemplate`]). An operation is
//! retried until its deadline if it was not executed, or if repeating it is harmless.
//!
//! Clients of a single load go beyond real ones: each finds the leader by itself, and in some runs they stray to other nodes or write in
//! sessions. Clients in [`groups`] do exactly what real ones do.

mod calls;
mod final_reads;
mod groups;
mod in_flight;

use std::collections::{BTreeSet, VecDeque};

use engine::groups::{Group, Groups};
use engine::history::{EventTemplate, Processes};
use engine::run::LoadConfig;
use engine::schedule::{Arrival, Schedule};
use engine::workload::Workload;
use engine::{KnownKeys, auxiliary};
use proto::metadata;
use proto::raft::{Consistency, OpenSessionRequest, PutRequest, Stamp};
use record::percentiles::Latencies;
use record::{Counts, Event, FOLLOWER_REFUSAL, Nanos, OutcomeKind};
use stores::call::Call;
use stores::outcome::{Disposition, Failure, Outcome};
use stores::raft::client::Raft;
use stores::target::Target as _;
use stores::wire::RpcStatus;

use self::final_reads::FinalReads;
pub(super) use self::in_flight::Route;
use self::in_flight::{InFlight, Pending, Recorded};
use super::node::{Reply, Request, Ticket};
use super::node_selector::NodeSelector;
use super::sessions::Sessions;

/// Pause before the next attempt.
const BACKOFF: Nanos = 20_000_000;
/// Room for the history of a long run, which is not copied as it grows. Pages that stay unused cost nothing.
const EVENTS_EXPECTED: usize = 1 << 17;
/// The key of writes that are not in the history.
const PROBE_KEY: &str = "whitewater-probe";

/// The next step of an operation.
#[derive(Debug)]
pub(super) enum ClientAction {
    /// Send the request to this node. Its operation ends at this time.
    Send(Ticket, usize, Request, Nanos),
    /// Retry after this pause.
    Backoff(Ticket, Nanos),
    /// The operation has ended.
    Done,
}

/// All clients, and the history of what they did.
pub(super) struct Clients {
    workload: Workload,
    schedule: Option<Schedule>,
    /// The groups of clients, if any, which replace the schedule and the closed loop.
    groups: Option<Groups>,
    /// Whether the load is over.
    has_ended: bool,
    final_reads: Option<FinalReads>,
    timeout: Nanos,
    max_in_flight: usize,
    in_flight: InFlight,
    attempts: u32,
    /// Operations that wait for a free client.
    backlog: VecDeque<Arrival>,
    /// The next operation of a closed loop.
    next_number: u64,
    /// The load reads the local state of any node, which may be stale.
    stale_reads: bool,
    /// Reads ask for the lease of the leader.
    pub(super) has_leases: bool,
    /// The operations of the history go in batch streams.
    pub(super) uses_batches: bool,
    processes: Processes,
    known_keys: KnownKeys,
    /// The numbers of the keys to which a write was sent.
    pub(super) written: BTreeSet<u64>,
    pub(super) selector: NodeSelector,
    pub(super) nodes: usize,
    node_names: Vec<String>,
    pub(super) events: Vec<Event>,
    pub(super) counts: Counts,
    /// The response times of the load's successful operations.
    pub(super) response_times: Latencies,
    pub(super) planned: u64,
    pub(super) corrupt_values: u64,
    /// Acknowledged writes that are not in the history.
    pub(super) probes: u64,
    /// The log index of the last probe.
    pub(super) probe_index: u64,
    sessions: Sessions,
    /// How the store refused an open session, which is a violation.
    pub(super) expired: Option<String>,
}

impl Clients {
    pub(super) fn new(
        config: &LoadConfig,
        groups: &[Group],
        node_names: Vec<String>,
        stale_reads: bool,
    ) -> Clients {
        let workload = Workload::new(config.workload.clone(), config.seed);
        let workload = workload.expect("a scenario whose workload makes no sense was refused");
        Clients {
            schedule: config.arrivals.schedule(config.duration, config.seed),
            groups: (!groups.is_empty())
                .then(|| Groups::new(groups, &workload, node_names.len(), config.seed, 0)),
            has_ended: false,
            final_reads: None,
            timeout: config.timeout.as_nanos() as Nanos,
            max_in_flight: config.max_in_flight,
            in_flight: InFlight::default(),
            attempts: 0,
            backlog: VecDeque::new(),
            next_number: 0,
            stale_reads,
            has_leases: false,
            uses_batches: false,
            processes: Processes::starting_at(0),
            known_keys: KnownKeys::new(&workload),
            written: BTreeSet::new(),
            selector: NodeSelector::default(),
            nodes: node_names.len(),
            node_names,
            events: Vec::with_capacity(EVENTS_EXPECTED),
            counts: Counts::default(),
            response_times: Latencies::default(),
            planned: 0,
            corrupt_values: 0,
            probes: 0,
            probe_index: 0,
            sessions: Sessions::default(),
            expired: None,
            workload,
        }
    }

    /// Time of the next arrival; nothing in a closed loop.
    pub(super) fn next_arrival(&self) -> Option<Nanos> {
        self.schedule.as_ref()?.peek().map(|arrival| arrival.at)
    }

    /// Adds due operations to the backlog, and starts those with a free client.
    pub(super) fn arrive(&mut self, now: Nanos, actions: &mut Vec<ClientAction>) {
        while let Some(arrival) = self.schedule.as_mut().and_then(|schedule| schedule.pop_due(now)) {
            self.planned += 1;
            self.backlog.push_back(arrival);
        }
        self.start_operations(now, actions);
    }

    /// Starts operations until all clients are busy.
    pub(super) fn start_operations(&mut self, now: Nanos, actions: &mut Vec<ClientAction>) {
        if self.has_groups() {
            self.start_in_groups(now, actions);
            return self.start_final_reads(now, actions);
        }
        self.start_final_reads(now, actions);
        while !self.has_ended && self.in_flight.len() < self.max_in_flight {
            let (number, planned) = match (&self.schedule, self.backlog.pop_front()) {
                (_, Some(arrival)) => (arrival.number, arrival.at),
                (Some(_), None) => return,
                (None, None) => {
                    self.next_number += 1;
                    self.planned += 1;
                    (self.next_number - 1, now)
                }
            };
            let (operation, key) = self.known_keys.operation(&self.workload, number);
            let call = self.known_keys.call(&self.workload, operation, number, key);
            actions.push(self.execute(key, call, Route::Leader, Some(planned), now));
        }
    }

    /// Counts the operations in the backlog as unsent, and ends the load.
    pub(super) fn drop_backlog(&mut self) {
        self.counts.unsent += self.backlog.len() as u64;
        self.backlog.clear();
        self.schedule = None;
        self.has_ended = true;
    }

    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.len() == 0
    }

    /// Whether the load may have written any number of keys.
    pub(super) fn adds_keys(&self) -> bool {
        self.has_groups() || self.known_keys.inserted() > 0
    }

    /// Reads a key after the run.
    pub(super) fn read_key(&mut self, key: u64, route: Route, now: Nanos) -> ClientAction {
        let name = self.workload.key(key);
        self.execute(key, Call::Get { key: name }, route, None, now)
    }

    /// Writes a key that is not in the history.
    pub(super) fn probe(&mut self, now: Nanos) -> ClientAction {
        let put = PutRequest { key: PROBE_KEY.into(), ..PutRequest::default() };
        self.write_unrecorded(auxiliary::Request::Put(put), now)
    }

    /// Opens a session for later writes.
    pub(super) fn open_session(&mut self, now: Nanos) -> ClientAction {
        self.write_unrecorded(auxiliary::Request::OpenSession(OpenSessionRequest {}), now)
    }

    fn write_unrecorded(&mut self, request: auxiliary::Request, now: Nanos) -> ClientAction {
        let process = self.processes.take();
        self.submit(process, Route::Leader, None, Request::Client(request), None, now)
    }

    /// Starts an operation of the history. Operations of the load have a time for which they were `planned`.
    fn execute(
        &mut self,
        key: u64,
        call: Call,
        route: Route,
        planned: Option<Nanos>,
        now: Nanos,
    ) -> ClientAction {
        let process = self.processes.take();
        let template = EventTemplate::of(process, &call, &self.workload).expect("the load has no scans");
        self.record(template.invocation(), now);
        self.written.extend(call.is_write().then_some(key));
        let stamp = call.is_write().then(|| self.sessions.stamp()).flatten();
        let consistency = match planned {
            Some(_) if self.stale_reads => Consistency::Stale,
            _ if self.has_leases => Consistency::Lease,
            _ => Consistency::Linearizable,
        };
        let request = if self.uses_batches {
            calls::batched(process + 1, &call, stamp, consistency)
        } else {
            calls::unary(&call, stamp, consistency)
        };
        let recorded = Recorded { key, call, template, planned };
        self.submit(process, route, Some(recorded), request, stamp, now)
    }

    fn submit(
        &mut self,
        process: u64,
        route: Route,
        recorded: Option<Recorded>,
        request: Request,
        stamp: Option<Stamp>,
        now: Nanos,
    ) -> ClientAction {
        let is_read_of_load = |recorded: &Recorded| recorded.planned.is_some() && !recorded.call.is_write();
        let ticket = self.in_flight.insert(Pending {
            process,
            is_stale_read: self.stale_reads && recorded.as_ref().is_some_and(is_read_of_load),
            recorded,
            request,
            route,
            stamp,
            deadline: match route {
                Route::Group(started) => started.deadline,
                Route::Leader | Route::Node(_) => now + self.timeout,
            },
            ticket: 0,
            node: 0,
            is_pending: false,
            maybe_executed: false,
            was_redirected: false,
        });
        self.retry(ticket).expect("it is in flight")
    }

    /// Starts the next attempt, under a new ticket.
    pub(super) fn retry(&mut self, ticket: Ticket) -> Option<ClientAction> {
        let op = self.in_flight.get_mut(ticket)?;
        op.node = match op.route {
            Route::Leader => self.selector.choose(op.process, op.is_stale_read, self.attempts, self.nodes),
            Route::Node(node) => node,
            Route::Group(started) => started.node,
        };
        op.is_pending = true;
        let (node, request, deadline) = (op.node, op.request.clone(), op.deadline);
        Some(ClientAction::Send(self.renew_ticket(ticket)?, node, request, deadline))
    }

    fn renew_ticket(&mut self, ticket: Ticket) -> Option<Ticket> {
        let op = self.in_flight.get_mut(ticket)?;
        self.attempts = self.attempts.wrapping_add(1);
        op.ticket = u64::from(self.attempts) << 32 | u64::from(ticket as u32);
        Some(op.ticket)
    }

    /// The next deadline of an operation in flight.
    pub(super) fn next_deadline(&mut self) -> Option<Nanos> {
        self.in_flight.next_deadline()
    }

    /// Gives up an operation whose deadline has passed, if any.
    pub(super) fn expire(&mut self, now: Nanos) -> Option<ClientAction> {
        let ticket = self.in_flight.pop_overdue(now)?;
        let op = self.in_flight.get_mut(ticket)?;
        if let Route::Group(_) = op.route {
            return self.failed(ticket, Disposition::Ambiguous(OutcomeKind::TimeoutClient), now);
        }
        self.selector.forget_leader(op.process, op.node);
        self.give_up(ticket, OutcomeKind::TimeoutClient, now)
    }

    /// Attempts that wait for a response from this node.
    pub(super) fn waiting_for(&self, node: usize) -> Vec<Ticket> {
        let is_pausing = |op: &Pending| !op.is_pending && matches!(op.route, Route::Group(_));
        let waiting = self.in_flight.iter().filter(|op| op.node == node && !is_pausing(op));
        waiting.map(|op| op.ticket).collect()
    }

    /// Handles the reply of a node.
    pub(super) fn answered(
        &mut self,
        ticket: Ticket,
        node: usize,
        reply: Reply,
        now: Nanos,
    ) -> Option<ClientAction> {
        let op = self.in_flight.get_mut(ticket)?;
        let (answer, term) = match calls::answer(&op.request, reply) {
            Ok(answered) => answered,
            Err(error) => return self.refused(ticket, node, &error, now),
        };
        if let Route::Leader = op.route {
            self.selector.set_leader(op.process, Some(node));
        }
        if let Request::Client(auxiliary::Request::OpenSession(_)) = op.request {
            self.sessions.add(answer.index());
        }
        Some(self.end(ticket, Outcome::Ok(answer), Some(term), now))
    }

    fn refused(
        &mut self,
        ticket: Ticket,
        node: usize,
        error: &RpcStatus,
        now: Nanos,
    ) -> Option<ClientAction> {
        if matches!(
            error.field(metadata::REASON),
            Some(metadata::SESSION_EXPIRED | metadata::REPLY_FORGOTTEN)
        ) {
            self.expired = Some(format!("a write in an open session was refused: {}", error.message));
        }
        let disposition = Raft.disposition(error);
        // A node that has joined has no name here, but the next number.
        let number = Raft
            .leader_hint(error)
            .0
            .and_then(|name| name.strip_prefix('n')?.parse::<usize>().ok()?.checked_sub(1));
        let leader = number.filter(|_| disposition == Disposition::Redirect);
        let op = self.in_flight.get_mut(ticket)?;
        if let Route::Group(_) = op.route {
            return self.failed_in_group(ticket, disposition, leader, now);
        }
        let leader = leader.filter(|leader| *leader != node && matches!(op.route, Route::Leader));
        // Two nodes may redirect to each other, so the second redirect in a row waits.
        op.was_redirected = leader.is_some() && !op.was_redirected;
        if let Disposition::Redirect | Disposition::Elsewhere = disposition {
            self.selector.set_leader(op.process, leader);
        }
        if op.was_redirected { self.retry(ticket) } else { self.failed(ticket, disposition, now) }
    }

    /// An attempt has failed. Retries the operation after a pause, unless it could be executed twice.
    pub(super) fn failed(&mut self, ticket: Ticket, error: Disposition, now: Nanos) -> Option<ClientAction> {
        let op = self.in_flight.get_mut(ticket)?;
        if let Route::Group(_) = op.route {
            return self.failed_in_group(ticket, error, None, now);
        }
        if let Disposition::NotSent | Disposition::Rejected | Disposition::Ambiguous(_) = error {
            // The node may no longer be the leader.
            self.selector.forget_leader(op.process, op.node);
        }
        match error {
            Disposition::Ambiguous(kind) => {
                op.maybe_executed = true;
                if op.is_write() && op.stamp.is_none() {
                    return self.give_up(ticket, kind, now);
                }
            }
            _ => op.is_pending = false,
        }
        Some(ClientAction::Backoff(ticket, BACKOFF))
    }

    /// Ends an operation without an answer.
    fn give_up(&mut self, ticket: Ticket, kind: OutcomeKind, now: Nanos) -> Option<ClientAction> {
        let op = self.in_flight.get_mut(ticket)?;
        let (place, detail) = (String::new(), String::new());
        let failure = Failure { kind, place, detail };
        let outcome = if op.is_write() && (op.is_pending || op.maybe_executed) {
            Outcome::Unknown(failure)
        } else {
            Outcome::Failed(failure)
        };
        Some(self.end(ticket, outcome, None, now))
    }

    /// Ends an operation. An answer comes from the node of the last attempt, in `term`.
    fn end(&mut self, ticket: Ticket, outcome: Outcome, term: Option<u64>, now: Nanos) -> ClientAction {
        let op = self.in_flight.take(ticket).expect("it is in flight");
        if let Some(stamp) = &op.stamp {
            self.sessions.release(stamp);
        }
        let Some(recorded) = op.recorded else {
            // Without an answer, the process is not used again.
            if let Outcome::Ok(answer) = &outcome {
                self.probes += 1;
                self.probe_index = answer.index();
                self.processes.give_back(op.process, &outcome);
            }
            return ClientAction::Done;
        };
        self.processes.give_back(op.process, &outcome);
        let names_node = term.is_some() || !matches!(op.route, Route::Leader);
        let node = names_node.then(|| self.node_name(op.node));
        let (mut event, is_intact) = recorded.template.completion_of(&outcome, (node, term), &self.workload);
        // In a group, only an expected refusal is no part of the load.
        if matches!(op.route, Route::Group(_)) && recorded.planned.is_none() {
            event.error = Some(FOLLOWER_REFUSAL.to_owned());
        }
        self.record(event, now);
        self.corrupt_values += u64::from(!is_intact);
        if let Some(reads) = self.final_reads.as_mut().filter(|_| !matches!(op.route, Route::Group(_))) {
            reads.ended(recorded.key, matches!(outcome, Outcome::Ok(_)).then_some(op.node), now);
        }
        let count = match outcome {
            Outcome::Ok(answer) => {
                match (&mut self.groups, op.route) {
                    (Some(groups), Route::Group(started)) => {
                        groups.answered(started, recorded.call, answer, now)
                    }
                    (Some(_), _) => {}
                    (None, _) => self.known_keys.update(recorded.key, recorded.call, answer),
                }
                if let Some(planned) = recorded.planned {
                    self.response_times.record(now.saturating_sub(planned));
                }
                &mut self.counts.ok
            }
            Outcome::Failed(_) => &mut self.counts.failed,
            Outcome::Unknown(_) => &mut self.counts.unknown,
        };
        *count += u64::from(recorded.planned.is_some());
        ClientAction::Done
    }

    /// The name of a node in the history.
    pub(super) fn node_name(&self, node: usize) -> String {
        let name = self.node_names.get(node).cloned();
        name.unwrap_or_else(|| format!("n{}", node + 1))
    }

    /// Appends an event to the history.
    pub(super) fn record(&mut self, mut event: Event, now: Nanos) {
        // Times are unique, so that the order of events is always known.
        let last = self.events.last().map_or(0, |event| event.time);
        event.time = now.max(last + 1);
        self.events.push(event);
    }
}
