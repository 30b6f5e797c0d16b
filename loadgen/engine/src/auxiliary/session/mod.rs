//! A client that writes in a session: it resends each write with the same sequence number until it gets a response.
//!
//! No other client writes to its key. So it knows the expected value for a compare-and-swap, and its reads reveal a write that was
//! applied twice or late. With varied arguments, it also expects wrong values, deletes an absent key, gives up on writes, resends
//! writes whose reply it has acknowledged, writes in a session that it has closed, opens sessions that it never uses, and reads with
//! each consistency.

mod extras;
mod write;

use std::collections::VecDeque;
use std::time::Duration;

use proto::metadata;
use proto::raft::{CloseSessionRequest, Consistency, OpenSessionRequest, ResponseHeader, Stamp};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::answers::{Answer, Refused, SessionAnswer, SessionReply};
use record::{Event, EventKind, Function, MISMATCH, Nanos, Observation, StampReply, StampedAnswer, Value};
use tonic::{Code, Status};

use self::extras::Extra;
pub use self::extras::report_opening;
pub(super) use self::write::name_of;
use self::write::{Stamped, Write, padded};
use super::nodes::Nodes;
use super::refusal::{self, has_reason, is_not_executed};
use super::{Arguments, Report, Request, Response, Step, StepResult, draw, session_key};
use crate::groups::ShapeControl;

/// Pause between two operations.
const OPERATION_INTERVAL: Duration = Duration::from_millis(40);
/// How many of the latest writes can be resent. The store must keep their responses.
const RECENT_WRITES_MAX: usize = 8;
/// The same with varied arguments. With the last, a new write is as far ahead of the acknowledged ones as the API allows.
const VARIED_RECENT_WRITES: [usize; 5] = [1, 2, 8, 64, 255];
/// How often a completed write is resent.
const RESEND_PROBABILITY: f64 = 0.3;
/// With varied arguments: how often the session is closed instead of an operation.
const CLOSE_PROBABILITY: f64 = 0.003;
/// With varied arguments, one of the first this many values is empty. Only one is, so that each value shows which write it is from.
const VALUES_BEFORE_EMPTY_MAX: u64 = 300;
/// Process numbers for each session. After an operation with an unknown outcome, the session uses the next one.
const PROCESSES_PER_SESSION: u64 = 1 << 20;

pub(super) struct Session {
    key: String,
    process: u64,
    nodes: Nodes,
    rng: ChaCha8Rng,
    arguments: Arguments,
    pub(super) shape: ShapeControl,
    phase: Phase,
    state: State,
    /// The session id from the store; `None` before a session is open.
    id: Option<u64>,
    /// The sequence number of the last write.
    sequence: u64,
    /// The writes after the last acknowledged one, at most `recent_max`.
    recent: VecDeque<Stamped>,
    recent_max: usize,
    /// The last write whose reply the client has acknowledged.
    acknowledged: Option<Stamped>,
    /// Whether the outcome of the last write is unknown. The next is not given up, so that the store's session does not fall behind.
    has_given_up: bool,
    /// The value of the key; `None` after a write with an unknown outcome.
    known_value: Option<Option<String>>,
    values_written: u64,
    /// The number of the value that is empty.
    empty_value: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Phase {
    Writing,
    Stopped,
    FinalRead,
}

/// The operation in progress.
enum State {
    Idle,
    Opening,
    Reading,
    Writing(OpenWrite),
    /// A write that has ended in the history.
    Resending(Stamped),
    Closing,
    /// A write in the session with this id, which is closed.
    WritingAfterClose(u64),
    Extra(Extra),
}

/// The write with the last sequence number.
struct OpenWrite {
    stamped: Stamped,
    /// `None`: until there is a response.
    attempts_left: Option<u32>,
    /// Whether a failed attempt may take effect.
    is_in_doubt: bool,
}

struct WriteResponse {
    header: ResponseHeader,
    reply: StampReply,
    /// The current value, if a compare-and-swap failed.
    current: Option<String>,
    /// Whether a delete has found a value.
    existed: Option<bool>,
}

impl Session {
    pub(super) fn new(number: u32, prefix: &str, nodes: Nodes, seed: u64, arguments: Arguments) -> Session {
        let mut rng = ChaCha8Rng::seed_from_u64(seed.rotate_left(16) ^ u64::from(number));
        Session {
            key: session_key(prefix, number),
            process: record::FIRST_AUXILIARY_PROCESS + u64::from(number) * PROCESSES_PER_SESSION,
            nodes,
            empty_value: (arguments != Arguments::Fixed)
                .then(|| rng.random_range(1..=VALUES_BEFORE_EMPTY_MAX)),
            rng,
            arguments,
            shape: ShapeControl::default(),
            phase: Phase::Writing,
            state: State::Idle,
            id: None,
            sequence: 0,
            recent: VecDeque::new(),
            recent_max: RECENT_WRITES_MAX,
            acknowledged: None,
            has_given_up: false,
            known_value: Some(None),
            values_written: 0,
        }
    }

    pub(super) fn stop_writing(&mut self) {
        if self.phase == Phase::Writing {
            self.phase = Phase::Stopped;
        }
    }

    pub(super) fn begin_final_read(&mut self) {
        (self.phase, self.known_value) = (Phase::FinalRead, None);
    }

    pub(super) fn step(&mut self, result: StepResult, now: Nanos, reports: &mut Vec<Report>) -> Step {
        if let Some(Err(error)) = &result {
            reports.extend(refusal::report(error, self.request(), &self.key, self.nodes.name(), now));
        }
        match (std::mem::replace(&mut self.state, State::Idle), result) {
            (State::Writing(open), None) => self.attempt(open),
            (State::Idle, _) | (_, None) => self.begin(now, reports),
            (State::Opening, Some(result)) => self.opened(result, now, reports),
            (State::Reading, Some(result)) => self.was_read(result, reports),
            (State::Writing(open), Some(result)) => match self.observe(&open.stamped, result, now, reports) {
                Ok(answer) => self.written(open.stamped, answer, reports),
                Err(error) => self.failed(open, &error, reports),
            },
            (State::Resending(stamped), Some(result)) => {
                // The next operation finds another node if this one has failed.
                let _ = self.observe(&stamped, result, now, reports);
                self.sleep_or_finish(Duration::ZERO)
            }
            (State::Extra(extra), Some(result)) => self.end_extra(extra, result, now, reports),
            (State::Closing, Some(result)) => self.closed(result, now, reports),
            (State::WritingAfterClose(id), Some(result)) => {
                reports.extend(result.ok().map(|_| self.answer(id, SessionReply::AcceptedAfterClose, now)));
                self.sleep_or_finish(Duration::ZERO)
            }
        }
    }

    /// The request in progress, for the record of its error.
    fn request(&self) -> Refused {
        match &self.state {
            State::Writing(OpenWrite { stamped, .. }) | State::Resending(stamped) => {
                Refused::Write { sequence: stamped.sequence, acknowledged: self.acknowledged_up_to() }
            }
            _ => Refused::Session,
        }
    }

    fn acknowledged_up_to(&self) -> u64 {
        self.acknowledged.as_ref().map_or(0, |stamped| stamped.sequence)
    }

    /// True with this probability, and never with fixed arguments.
    fn varies(&mut self, probability: f64) -> bool {
        self.arguments != Arguments::Fixed && self.rng.random_bool(probability)
    }

    fn is_done(&self) -> bool {
        match self.phase {
            Phase::Writing => false,
            Phase::Stopped => true,
            Phase::FinalRead => self.known_value.is_some(),
        }
    }

    /// Waits before the next operation: `pause` longer than usual.
    fn sleep_or_finish(&mut self, pause: Duration) -> Step {
        if self.is_done() {
            Step::Done
        } else if self.varies(0.3) {
            Step::Sleep(pause + draw::duration(&mut self.rng, Duration::ZERO, 4 * OPERATION_INTERVAL))
        } else {
            Step::Sleep(pause + OPERATION_INTERVAL)
        }
    }

    /// Begins the next operation.
    fn begin(&mut self, now: Nanos, reports: &mut Vec<Report>) -> Step {
        if self.is_done() {
            return Step::Done;
        }
        if self.phase == Phase::Writing {
            if self.shape.stops_writes() {
                return Step::Sleep(OPERATION_INTERVAL);
            }
            let Some(session_id) = self.id else {
                self.state = State::Opening;
                return self.nodes.call(Request::OpenSession(OpenSessionRequest {}));
            };
            if self.varies(CLOSE_PROBABILITY) {
                self.state = State::Closing;
                return self.nodes.call(Request::CloseSession(CloseSessionRequest { session_id }));
            }
            if let Some(step) = self.begin_extra(now) {
                return step;
            }
        }
        let Some(known_value) = self.known_value.clone().filter(|_| self.rng.random_bool(0.8)) else {
            reports.push(Report::Event(self.event(EventKind::Invoke, (Function::Read, Value::Absent))));
            self.state = State::Reading;
            let has_lease = self.phase == Phase::Writing && self.varies(0.3);
            return self.get(if has_lease { Consistency::Lease } else { Consistency::Linearizable });
        };
        let write = self.draw_write(known_value);
        reports.push(Report::Event(self.event(EventKind::Invoke, write.in_history())));
        self.sequence += 1;
        // A delete that may take effect at any later time would excuse every absence of the key.
        let may_give_up = !self.has_given_up && !matches!(write, Write::Delete) && self.varies(0.3);
        let attempts_left = may_give_up.then(|| self.rng.random_range(1..=4));
        self.attempt(OpenWrite {
            stamped: Stamped { sequence: self.sequence, begun: now, write },
            attempts_left,
            is_in_doubt: false,
        })
    }

    fn draw_write(&mut self, known_value: Option<String>) -> Write {
        self.values_written += 1;
        let mut value = format!("{}.{}", self.key, self.values_written);
        if self.empty_value == Some(self.values_written) {
            return Write::Put(String::new());
        }
        if let Arguments::Varied { value_bytes_max } = self.arguments
            && self.rng.random_bool(0.125)
        {
            value = padded(value, draw::magnitude(&mut self.rng, 1, value_bytes_max.into()) as usize);
        }
        if self.varies(0.2) {
            // An absent key is not an empty value, and a value is not its beginning.
            let shortened = known_value.as_deref().and_then(|known| known.get(..1));
            return match self.rng.random_range(0..4) {
                0 => Write::Delete,
                1 => Write::CompareAndSwap(None, value),
                2 => Write::CompareAndSwap(Some(String::new()), value),
                _ => Write::CompareAndSwap(shortened.map(str::to_owned), value),
            };
        }
        match self.rng.random_range(0..10) {
            0 if known_value.is_some() => Write::Delete,
            1..5 => Write::CompareAndSwap(known_value, value),
            _ => Write::Put(value),
        }
    }

    fn opened(&mut self, result: Result<Response, Status>, now: Nanos, reports: &mut Vec<Report>) -> Step {
        reports.extend(report_opening(&result, &self.key, self.nodes.name(), now));
        let pause = match result {
            Ok(Response::OpenSession(opened)) => {
                (self.id, self.sequence, self.acknowledged) = (Some(opened.session_id), 0, None);
                self.recent.clear();
                if self.arguments != Arguments::Fixed {
                    self.recent_max = draw::one_of(&mut self.rng, &VARIED_RECENT_WRITES);
                }
                Duration::ZERO
            }
            Ok(other) => unreachable!("{other:?} opens no session"),
            Err(error) => self.nodes.switch_after_error(&error),
        };
        self.sleep_or_finish(pause)
    }

    /// After the session was closed, sends its last write again. A session that may be closed is not used again.
    fn closed(&mut self, result: Result<Response, Status>, now: Nanos, reports: &mut Vec<Report>) -> Step {
        let id = self.id.unwrap_or_default();
        let existed = match result {
            Ok(Response::CloseSession(closed)) => closed.existed,
            Ok(other) => unreachable!("{other:?} closes no session"),
            Err(error) => {
                self.id = self.id.filter(|_| is_not_executed(&error));
                let pause = self.nodes.switch_after_error(&error);
                return self.sleep_or_finish(pause);
            }
        };
        reports.push(self.answer(id, SessionReply::Closed { existed }, now));
        let last = self.recent.pop_back().map(|last| self.send(last));
        self.id = None;
        match last {
            Some(step) => {
                self.state = State::WritingAfterClose(id);
                step
            }
            None => self.sleep_or_finish(Duration::ZERO),
        }
    }

    fn was_read(&mut self, result: Result<Response, Status>, reports: &mut Vec<Report>) -> Step {
        let (event, pause) = match result {
            Ok(Response::Get(answer)) => {
                let value = answer.found.then_some(answer.value);
                let seen = value.as_deref().map(name_of).map_or(Value::Absent, Value::One);
                self.known_value = Some(value);
                let header = answer.header.unwrap_or_default();
                let event = Event {
                    index: Some(answer.index),
                    node: Some(header.node_id),
                    term: Some(header.term),
                    ..self.event(EventKind::Ok, (Function::Read, seen))
                };
                (event, Duration::ZERO)
            }
            Ok(other) => unreachable!("{other:?} answers no read"),
            Err(error) => {
                let event = Event {
                    error: Some(error.message().to_owned()),
                    ..self.event(EventKind::Fail, (Function::Read, Value::Absent))
                };
                (event, self.nodes.switch_after_error(&error))
            }
        };
        reports.push(Report::Event(event));
        self.sleep_or_finish(pause)
    }

    /// Sends the current write once more.
    fn attempt(&mut self, open: OpenWrite) -> Step {
        let step = self.send(open.stamped.clone());
        self.state = State::Writing(open);
        step
    }

    fn send(&self, stamped: Stamped) -> Step {
        let stamp = Stamp {
            session_id: self.id.unwrap_or_default(),
            sequence: stamped.sequence,
            acknowledged: self.acknowledged_up_to(),
        };
        self.nodes.call(stamped.write.into_request(self.key.clone(), stamp))
    }

    /// An attempt of the current write has failed. It is retried until there is a response, or until no attempts are left.
    fn failed(&mut self, mut open: OpenWrite, error: &Status, reports: &mut Vec<Report>) -> Step {
        let pause = self.nodes.switch_after_error(error);
        // The unacknowledged replies may be too large.
        if error.code() == Code::ResourceExhausted && self.arguments != Arguments::Fixed {
            self.acknowledge_all_but(0);
        }
        open.is_in_doubt |= !is_not_executed(error);
        open.attempts_left = open.attempts_left.map(|left| left - 1);
        if open.attempts_left == Some(0) {
            self.give_up(open, error, reports);
            return self.sleep_or_finish(pause);
        }
        if pause.is_zero() {
            return self.attempt(open);
        }
        self.state = State::Writing(open);
        Step::Sleep(pause)
    }

    /// Ends the current write without a response. If it was certainly not executed, the next one gets its sequence number.
    fn give_up(&mut self, open: OpenWrite, error: &Status, reports: &mut Vec<Report>) {
        let kind = if open.is_in_doubt { EventKind::Info } else { EventKind::Fail };
        reports.push(Report::Event(Event {
            error: Some(error.message().to_owned()),
            ..self.event(kind, open.stamped.write.in_history())
        }));
        if open.is_in_doubt {
            (self.known_value, self.has_given_up) = (None, true);
            self.process += 1;
            self.recent.push_back(open.stamped);
            self.acknowledge_all_but(self.recent_max);
        } else {
            self.sequence -= 1;
        }
    }

    fn acknowledge_all_but(&mut self, kept: usize) {
        while self.recent.len() > kept {
            self.acknowledged = self.recent.pop_front();
        }
    }

    /// Records the response to a write, if there is one.
    fn observe(
        &self,
        stamped: &Stamped,
        result: Result<Response, Status>,
        now: Nanos,
        reports: &mut Vec<Report>,
    ) -> Result<WriteResponse, Status> {
        let response = self.write_response(result)?;
        let (session, sequence) = (self.id.unwrap_or_default(), stamped.sequence);
        reports.push(Report::Observation(Observation::Stamped(StampedAnswer {
            session,
            sequence,
            key: self.key.clone(),
            time: now,
            node: response.header.node_id.clone(),
            reply: response.reply,
        })));
        let says = match (response.existed, response.reply) {
            (Some(existed), _) => Some(SessionReply::Deleted { sequence, begun: stamped.begun, existed }),
            (_, StampReply::Mismatch(_)) => {
                Some(SessionReply::Mismatch { sequence, current: response.current.as_deref().map(name_of) })
            }
            _ => None,
        };
        reports.extend(says.map(|says| self.answer(session, says, now)));
        Ok(response)
    }

    fn write_response(&self, result: Result<Response, Status>) -> Result<WriteResponse, Status> {
        let (header, reply, current, existed) = match result {
            Ok(Response::Put(answer)) => (answer.header, StampReply::Done(answer.index), None, None),
            Ok(Response::Delete(answer)) => {
                (answer.header, StampReply::Done(answer.index), None, Some(answer.existed))
            }
            Ok(Response::CompareAndSwap(answer)) if answer.swapped => {
                (answer.header, StampReply::Done(answer.index), None, None)
            }
            Ok(Response::CompareAndSwap(answer)) => {
                (answer.header, StampReply::Mismatch(answer.index), answer.current, None)
            }
            Ok(other) => unreachable!("{other:?} answers no write"),
            Err(error) if has_reason(&error, metadata::SESSION_EXPIRED) => {
                let node_id = self.nodes.name().to_owned();
                (Some(ResponseHeader { node_id, term: 0 }), StampReply::Expired, None, None)
            }
            Err(error) => return Err(error),
        };
        Ok(WriteResponse { header: header.unwrap_or_default(), reply, current, existed })
    }

    /// Ends the current write.
    fn written(&mut self, stamped: Stamped, answer: WriteResponse, reports: &mut Vec<Report>) -> Step {
        let mut event = self.event(EventKind::Ok, stamped.write.in_history());
        event.node = Some(answer.header.node_id);
        event.term = Some(answer.header.term);
        self.has_given_up = false;
        match answer.reply {
            StampReply::Done(index) => {
                // As in the load: the delete of an absent key may be no change.
                event.index = (answer.existed != Some(false)).then_some(index);
                self.known_value = Some(stamped.write.new_value());
            }
            StampReply::Mismatch(index) => {
                (event.kind, event.index) = (EventKind::Fail, Some(index));
                event.error = Some(MISMATCH.into());
                if let Value::Pair(found, _) = &mut event.value {
                    *found = answer.current.as_deref().map(name_of);
                }
                self.known_value = Some(answer.current);
            }
            StampReply::Expired => {
                event.kind = EventKind::Info;
                event.error = Some("the session had expired".into());
                (self.id, self.known_value) = (None, None);
            }
        }
        let retired = event.kind == EventKind::Info;
        reports.push(Report::Event(event));
        if retired {
            self.process += 1;
            return self.sleep_or_finish(Duration::ZERO);
        }
        self.recent.push_back(stamped);
        self.acknowledge_all_but(self.recent_max);
        if self.is_done() || !self.rng.random_bool(RESEND_PROBABILITY) {
            return self.sleep_or_finish(Duration::ZERO);
        }
        self.resend()
    }

    /// Sends an earlier write again. It must not be applied twice, and a response must be the same as before.
    fn resend(&mut self) -> Step {
        let which = self.rng.random_range(0..self.recent.len());
        let forgotten = self.varies(0.2).then(|| self.acknowledged.clone()).flatten();
        let stamped = forgotten.unwrap_or_else(|| self.recent[which].clone());
        self.state = State::Resending(stamped.clone());
        self.send(stamped)
    }

    fn answer(&self, session: u64, says: SessionReply, time: Nanos) -> Report {
        Report::Answer(Answer::Session(SessionAnswer {
            session,
            key: self.key.clone(),
            time,
            node: self.nodes.name().to_owned(),
            says,
        }))
    }

    fn event(&self, kind: EventKind, (f, value): (Function, Value)) -> Event {
        Event::bare(self.process, kind, f, self.key.clone(), value, 0)
    }
}
