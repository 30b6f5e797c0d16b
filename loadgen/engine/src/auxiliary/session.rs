//! A client that writes in a session: it resends each write with the same sequence number until it gets a response.
//!
//! No other client writes to its key. So it always knows the expected value for a compare-and-swap, and its reads reveal a write
//! that was applied twice or late.

use std::collections::VecDeque;
use std::time::Duration;

use proto::metadata;
use proto::raft::{
    CompareAndSwapRequest, DeleteRequest, GetRequest, OpenSessionRequest, PutRequest, ResponseHeader, Stamp,
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::{Event, EventKind, Function, MISMATCH, Nanos, Observation, StampReply, StampedAnswer, Value};
use tonic::Status;

use super::nodes::{Nodes, has_reason};
use super::{Report, Request, Response, Step, StepResult, session_key};

/// Pause between two operations.
const OPERATION_INTERVAL: Duration = Duration::from_millis(40);
/// How many of the latest completed writes can be resent. The store must keep their responses.
const RECENT_WRITES_MAX: usize = 8;
/// How often a completed write is resent.
const RESEND_PROBABILITY: f64 = 0.3;
/// Process numbers of sessions start here, above the process numbers of any load.
const FIRST_PROCESS: u64 = 1 << 40;
/// Process numbers for each session. After an operation with an unknown outcome, the session uses the next one.
const PROCESSES_PER_SESSION: u64 = 1 << 20;

pub(super) struct Session {
    key: String,
    process: u64,
    nodes: Nodes,
    rng: ChaCha8Rng,
    phase: Phase,
    state: State,
    /// The session id from the store; `None` before a session is open.
    id: Option<u64>,
    /// The sequence number of the last write.
    sequence: u64,
    recent: VecDeque<(u64, Write)>,
    /// The value of the key; `None` after a write with an unknown outcome.
    known_value: Option<Option<String>>,
    values_written: u64,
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
    /// The write with the last sequence number.
    Writing(Write),
    /// A completed write with this sequence number.
    Resending(u64),
}

#[derive(Debug, Clone)]
enum Write {
    Put(String),
    CompareAndSwap(Option<String>, String),
    Delete,
}

impl Write {
    /// The value of the key after this write.
    fn new_value(&self) -> Option<String> {
        match self {
            Write::Put(value) | Write::CompareAndSwap(_, value) => Some(value.clone()),
            Write::Delete => None,
        }
    }
}

/// The response to a write.
struct WriteResponse {
    header: ResponseHeader,
    reply: StampReply,
    /// The current value, if a compare-and-swap failed.
    current: Option<String>,
}

impl Session {
    pub(super) fn new(number: u32, prefix: &str, nodes: Nodes, seed: u64) -> Session {
        Session {
            key: session_key(prefix, number),
            process: FIRST_PROCESS + u64::from(number) * PROCESSES_PER_SESSION,
            nodes,
            rng: ChaCha8Rng::seed_from_u64(seed.rotate_left(16) ^ u64::from(number)),
            phase: Phase::Writing,
            state: State::Idle,
            id: None,
            sequence: 0,
            recent: VecDeque::new(),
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
        match (std::mem::replace(&mut self.state, State::Idle), result) {
            (State::Writing(write), None) => self.attempt(write),
            (State::Idle, _) | (_, None) => self.begin(reports),
            (State::Opening, Some(result)) => self.opened(result),
            (State::Reading, Some(result)) => self.was_read(result, reports),
            (State::Writing(write), Some(result)) => {
                match self.observe(self.sequence, result, now, reports) {
                    Ok(answer) => self.written(write, answer, reports),
                    // A write is retried until there is a response, or until the session has expired.
                    Err(error) => {
                        let pause = self.nodes.switch_after_error(&error);
                        if pause.is_zero() {
                            return self.attempt(write);
                        }
                        self.state = State::Writing(write);
                        Step::Sleep(pause)
                    }
                }
            }
            (State::Resending(sequence), Some(result)) => {
                // An error proves nothing, and the next operation handles it.
                let _ = self.observe(sequence, result, now, reports);
                self.sleep_or_finish(Duration::ZERO)
            }
        }
    }

    fn is_done(&self) -> bool {
        match self.phase {
            Phase::Writing => false,
            Phase::Stopped => true,
            Phase::FinalRead => self.known_value.is_some(),
        }
    }

    /// Waits before the next operation: `pause` longer than usual.
    fn sleep_or_finish(&self, pause: Duration) -> Step {
        if self.is_done() {
            Step::Done
        } else {
            Step::Sleep(pause + OPERATION_INTERVAL)
        }
    }

    /// Begins the next operation.
    fn begin(&mut self, reports: &mut Vec<Report>) -> Step {
        if self.is_done() {
            return Step::Done;
        }
        if self.id.is_none() && self.phase == Phase::Writing {
            self.state = State::Opening;
            return self.nodes.call(Request::OpenSession(OpenSessionRequest {}));
        }
        let Some(known_value) = self.known_value.clone().filter(|_| self.rng.random_bool(0.8)) else {
            reports.push(Report::Event(self.event(
                EventKind::Invoke,
                Function::Read,
                Value::Absent,
            )));
            self.state = State::Reading;
            return self.nodes.call(Request::Get(GetRequest {
                key: self.key.clone(),
                ..GetRequest::default()
            }));
        };
        self.values_written += 1;
        let value = format!("{}.{}", self.key, self.values_written);
        let write = match self.rng.random_range(0..10) {
            0 if known_value.is_some() => Write::Delete,
            1..5 => Write::CompareAndSwap(known_value, value),
            _ => Write::Put(value),
        };
        reports.push(Report::Event(self.write_event(EventKind::Invoke, &write)));
        self.sequence += 1;
        self.attempt(write)
    }

    fn opened(&mut self, result: Result<Response, Status>) -> Step {
        let pause = match result {
            Ok(Response::OpenSession(opened)) => {
                (self.id, self.sequence) = (Some(opened.session_id), 0);
                self.recent.clear();
                Duration::ZERO
            }
            Ok(other) => unreachable!("{other:?} opens no session"),
            Err(error) => self.nodes.switch_after_error(&error),
        };
        self.sleep_or_finish(pause)
    }

    fn was_read(&mut self, result: Result<Response, Status>, reports: &mut Vec<Report>) -> Step {
        let (event, pause) = match result {
            Ok(Response::Get(answer)) => {
                let value = answer.found.then_some(answer.value);
                let seen = value.clone().map_or(Value::Absent, Value::One);
                self.known_value = Some(value);
                let header = answer.header.unwrap_or_default();
                let event = Event {
                    index: Some(answer.index),
                    node: Some(header.node_id),
                    term: Some(header.term),
                    ..self.event(EventKind::Ok, Function::Read, seen)
                };
                (event, Duration::ZERO)
            }
            Ok(other) => unreachable!("{other:?} answers no read"),
            Err(error) => {
                let event = Event {
                    error: Some(error.message().to_owned()),
                    ..self.event(EventKind::Fail, Function::Read, Value::Absent)
                };
                (event, self.nodes.switch_after_error(&error))
            }
        };
        reports.push(Report::Event(event));
        self.sleep_or_finish(pause)
    }

    /// Sends the current write once more.
    fn attempt(&mut self, write: Write) -> Step {
        self.state = State::Writing(write.clone());
        self.send(self.sequence, write)
    }

    fn send(&self, sequence: u64, write: Write) -> Step {
        let oldest = self.recent.front().map_or(sequence, |(oldest, _)| *oldest);
        let session = Some(Stamp {
            session_id: self.id.unwrap_or_default(),
            sequence,
            acknowledged: oldest.min(sequence) - 1,
        });
        let key = self.key.clone();
        self.nodes.call(match write {
            Write::Put(value) => Request::Put(PutRequest { key, value, session }),
            Write::Delete => Request::Delete(DeleteRequest { key, session }),
            Write::CompareAndSwap(expected, value) => Request::CompareAndSwap(CompareAndSwapRequest {
                key,
                expected,
                value,
                session,
            }),
        })
    }

    /// Records the response to a write, if there is one.
    fn observe(
        &self,
        sequence: u64,
        result: Result<Response, Status>,
        now: Nanos,
        reports: &mut Vec<Report>,
    ) -> Result<WriteResponse, Status> {
        let (header, reply, current) = match result {
            Ok(Response::Put(answer)) => (answer.header, StampReply::Done(answer.index), None),
            Ok(Response::Delete(answer)) => (answer.header, StampReply::Done(answer.index), None),
            Ok(Response::CompareAndSwap(answer)) if answer.swapped => {
                (answer.header, StampReply::Done(answer.index), None)
            }
            Ok(Response::CompareAndSwap(answer)) => {
                (answer.header, StampReply::Mismatch(answer.index), answer.current)
            }
            Ok(other) => unreachable!("{other:?} answers no write"),
            Err(error) if has_reason(&error, metadata::SESSION_EXPIRED) => {
                let node_id = self.nodes.name().to_owned();
                (
                    Some(ResponseHeader { node_id, term: 0 }),
                    StampReply::Expired,
                    None,
                )
            }
            Err(error) => return Err(error),
        };
        let header = header.unwrap_or_default();
        reports.push(Report::Observation(Observation::Stamped(StampedAnswer {
            session: self.id.unwrap_or_default(),
            sequence,
            key: self.key.clone(),
            time: now,
            node: header.node_id.clone(),
            reply,
        })));
        Ok(WriteResponse {
            header,
            reply,
            current,
        })
    }

    /// Ends the current write.
    fn written(&mut self, write: Write, answer: WriteResponse, reports: &mut Vec<Report>) -> Step {
        let mut event = self.write_event(EventKind::Ok, &write);
        event.node = Some(answer.header.node_id);
        event.term = Some(answer.header.term);
        match answer.reply {
            StampReply::Done(index) => {
                event.index = Some(index);
                self.known_value = Some(write.new_value());
            }
            StampReply::Mismatch(index) => {
                (event.kind, event.index) = (EventKind::Fail, Some(index));
                event.error = Some(MISMATCH.into());
                event.value = Value::Pair(answer.current.clone(), write.new_value());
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
            self.recent.clear();
            return self.sleep_or_finish(Duration::ZERO);
        }
        self.recent.push_back((self.sequence, write));
        if self.recent.len() > RECENT_WRITES_MAX {
            self.recent.pop_front();
        }
        if self.is_done() || !self.rng.random_bool(RESEND_PROBABILITY) {
            return self.sleep_or_finish(Duration::ZERO);
        }
        // A completed write must not be applied again, and the response must be the same as before.
        let which = self.rng.random_range(0..self.recent.len());
        let (sequence, write) = self.recent[which].clone();
        self.state = State::Resending(sequence);
        self.send(sequence, write)
    }

    fn write_event(&self, kind: EventKind, write: &Write) -> Event {
        match write.clone() {
            Write::Put(value) => self.event(kind, Function::Write, Value::One(value)),
            Write::CompareAndSwap(expected, value) => {
                self.event(kind, Function::Cas, Value::Pair(expected, Some(value)))
            }
            Write::Delete => self.event(kind, Function::Delete, Value::Absent),
        }
    }

    fn event(&self, kind: EventKind, f: Function, value: Value) -> Event {
        Event::bare(self.process, kind, f, self.key.clone(), value, 0)
    }
}
