//! A client that writes in a session: it resends each write with the same sequence number until it gets a response.
//!
//! No other client writes to its key. So it always knows the expected value for a compare-and-swap, and its reads reveal a write
//! that was applied twice or late.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use loadgen::RunClock;
use proto::metadata;
use proto::raft::{
    CompareAndSwapRequest, DeleteRequest, GetRequest, OpenSessionRequest, PutRequest, ResponseHeader, Stamp,
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use reports::record::{Event, EventKind, Function, MISMATCH, Observation, StampReply, StampedAnswer, Value};
use tokio::sync::watch::Receiver;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;

use super::EventSink;
use super::nodes::{Nodes, has_reason};

/// Pause between two operations.
const OPERATION_INTERVAL: Duration = Duration::from_millis(40);
/// How many completed writes can be resent. Until then, the store must keep their responses.
const RECENT_WRITES_MAX: usize = 8;
/// How often a completed write is resent.
const RESEND_PROBABILITY: f64 = 0.3;
/// Process numbers of sessions start here, above those of any load.
const FIRST_PROCESS: u64 = 1 << 40;
/// Process numbers for each session. After an operation with an unknown outcome, the session uses the next one.
const PROCESSES_PER_SESSION: u64 = 1 << 20;

pub(super) struct Session {
    key: String,
    process: u64,
    nodes: Nodes,
    clock: RunClock,
    rng: ChaCha8Rng,
    sink: Arc<dyn EventSink>,
    /// The session id from the store; `None` before a session is open.
    id: Option<u64>,
    /// The sequence number of the last write.
    sequence: u64,
    recent: VecDeque<(u64, Write)>,
    /// The value of the key; `None` after a write with an unknown outcome.
    known_value: Option<Option<String>>,
    values_written: u64,
}

#[derive(Debug, Clone)]
enum Write {
    Put(String),
    CompareAndSwap(Option<String>, String),
    Delete,
}

/// The response to a write.
struct WriteResponse {
    header: ResponseHeader,
    reply: StampReply,
    /// The current value, if a compare-and-swap failed.
    current: Option<String>,
}

impl Session {
    /// No other client writes to `key`.
    pub(super) fn new(
        (number, key): (u32, String),
        nodes: Nodes,
        clock: RunClock,
        seed: u64,
        sink: Arc<dyn EventSink>,
    ) -> Session {
        Session {
            key,
            process: FIRST_PROCESS + u64::from(number) * PROCESSES_PER_SESSION,
            nodes,
            clock,
            rng: ChaCha8Rng::seed_from_u64(seed.rotate_left(16) ^ u64::from(number)),
            sink,
            id: None,
            sequence: 0,
            recent: VecDeque::new(),
            known_value: Some(None),
            values_written: 0,
        }
    }

    /// Reads and writes until `stopping` is true.
    pub(super) async fn run(mut self, stopping: Receiver<bool>) -> Session {
        while !*stopping.borrow() {
            if self.step().await.is_break() {
                break;
            }
            sleep(OPERATION_INTERVAL).await;
        }
        self
    }

    async fn step(&mut self) -> ControlFlow<()> {
        if self.id.is_none() {
            self.open().await;
            return ControlFlow::Continue(());
        }
        let Some(known_value) = self.known_value.clone().filter(|_| self.rng.random_bool(0.8)) else {
            return self.read().await;
        };
        self.values_written += 1;
        let value = format!("{}.{}", self.key, self.values_written);
        let write = match self.rng.random_range(0..10) {
            0 if known_value.is_some() => Write::Delete,
            1..5 => Write::CompareAndSwap(known_value, value),
            _ => Write::Put(value),
        };
        self.write(write).await?;
        if self.rng.random_bool(RESEND_PROBABILITY) {
            self.resend_recent().await;
        }
        ControlFlow::Continue(())
    }

    async fn open(&mut self) {
        let request = OpenSessionRequest {};
        let opened = self
            .nodes
            .call(request, async |node, request| node.open_session(request).await);
        match opened.await {
            Ok(opened) => {
                (self.id, self.sequence) = (Some(opened.session_id), 0);
                self.recent.clear();
            }
            Err(error) => self.nodes.switch_after_error(&error).await,
        }
    }

    /// Performs a write: retries until there is a response, or until the session has expired.
    async fn write(&mut self, write: Write) -> ControlFlow<()> {
        let (f, value, new_value) = match &write {
            Write::Put(value) => (Function::Write, Value::One(value.clone()), Some(value.clone())),
            Write::CompareAndSwap(expected, value) => {
                let pair = Value::Pair(expected.clone(), Some(value.clone()));
                (Function::Cas, pair, Some(value.clone()))
            }
            Write::Delete => (Function::Delete, Value::Absent, None),
        };
        self.sink.event(self.event(EventKind::Invoke, f, value.clone()))?;
        self.sequence += 1;
        let sequence = self.sequence;
        let answer = loop {
            match self.send(sequence, &write).await {
                Ok(answer) => break answer,
                Err(error) => self.nodes.switch_after_error(&error).await,
            }
        };
        let mut event = self.event(EventKind::Ok, f, value);
        event.node = Some(answer.header.node_id);
        event.term = Some(answer.header.term);
        match answer.reply {
            StampReply::Done(index) => {
                event.index = Some(index);
                self.known_value = Some(new_value);
            }
            StampReply::Mismatch(index) => {
                (event.kind, event.index) = (EventKind::Fail, Some(index));
                event.error = Some(MISMATCH.into());
                event.value = Value::Pair(answer.current.clone(), new_value);
                self.known_value = Some(answer.current);
            }
            StampReply::Expired => {
                event.kind = EventKind::Info;
                event.error = Some("the session had expired".into());
                (self.id, self.known_value) = (None, None);
            }
        }
        let retired = event.kind == EventKind::Info;
        self.sink.event(event)?;
        if retired {
            self.process += 1;
            self.recent.clear();
            return ControlFlow::Continue(());
        }
        self.recent.push_back((sequence, write));
        if self.recent.len() > RECENT_WRITES_MAX {
            self.recent.pop_front();
        }
        ControlFlow::Continue(())
    }

    /// Resends a completed write. It must not be applied again, and the response must be the same as before.
    async fn resend_recent(&mut self) {
        let which = self.rng.random_range(0..self.recent.len().max(1));
        if let Some((sequence, write)) = self.recent.get(which).cloned() {
            // An error proves nothing, and the next operation handles it.
            let _ = self.send(sequence, &write).await;
        }
    }

    /// Sends a write once, and records the response.
    async fn send(&mut self, sequence: u64, write: &Write) -> Result<WriteResponse, Status> {
        let session_id = self.id.unwrap_or_default();
        let oldest = self.recent.front().map_or(sequence, |(oldest, _)| *oldest);
        let session = Some(Stamp {
            session_id,
            sequence,
            acknowledged: oldest.min(sequence) - 1,
        });
        let sent = self.send_request(session, write).await;
        let answer = match sent {
            Err(error) if has_reason(&error, metadata::SESSION_EXPIRED) => WriteResponse {
                header: ResponseHeader {
                    node_id: self.nodes.name().to_owned(),
                    term: 0,
                },
                reply: StampReply::Expired,
                current: None,
            },
            sent => sent?,
        };
        self.sink.observe(Observation::Stamped(StampedAnswer {
            session: session_id,
            sequence,
            key: self.key.clone(),
            time: self.clock.now(),
            node: answer.header.node_id.clone(),
            reply: answer.reply,
        }));
        Ok(answer)
    }

    async fn send_request(&mut self, session: Option<Stamp>, write: &Write) -> Result<WriteResponse, Status> {
        let key = self.key.clone();
        let (header, reply, current) = match write.clone() {
            Write::Put(value) => {
                let request = PutRequest { key, value, session };
                let answer = self
                    .nodes
                    .call(request, async |node, request| node.put(request).await);
                let answer = answer.await?;
                (answer.header, StampReply::Done(answer.index), None)
            }
            Write::Delete => {
                let request = DeleteRequest { key, session };
                let answer = self
                    .nodes
                    .call(request, async |node, request| node.delete(request).await);
                let answer = answer.await?;
                (answer.header, StampReply::Done(answer.index), None)
            }
            Write::CompareAndSwap(expected, value) => {
                let request = CompareAndSwapRequest {
                    key,
                    expected,
                    value,
                    session,
                };
                let swap =
                    async |node: &mut super::nodes::Client, request| node.compare_and_swap(request).await;
                let answer = self.nodes.call(request, swap).await?;
                let reply = if answer.swapped {
                    StampReply::Done(answer.index)
                } else {
                    StampReply::Mismatch(answer.index)
                };
                (answer.header, reply, answer.current)
            }
        };
        Ok(WriteResponse {
            header: header.unwrap_or_default(),
            reply,
            current,
        })
    }

    /// Reads its key from any node.
    async fn read(&mut self) -> ControlFlow<()> {
        self.sink
            .event(self.event(EventKind::Invoke, Function::Read, Value::Absent))?;
        let request = GetRequest {
            key: self.key.clone(),
            ..GetRequest::default()
        };
        let answer = self
            .nodes
            .call(request, async |node, request| node.get(request).await);
        let event = match answer.await {
            Ok(answer) => {
                let value = answer.found.then_some(answer.value);
                let seen = value.clone().map_or(Value::Absent, Value::One);
                self.known_value = Some(value);
                let header = answer.header.unwrap_or_default();
                Event {
                    index: Some(answer.index),
                    node: Some(header.node_id),
                    term: Some(header.term),
                    ..self.event(EventKind::Ok, Function::Read, seen)
                }
            }
            Err(error) => {
                self.nodes.switch_after_error(&error).await;
                Event {
                    error: Some(error.message().to_owned()),
                    ..self.event(EventKind::Fail, Function::Read, Value::Absent)
                }
            }
        };
        self.sink.event(event)
    }

    /// Reads its key until there is a response, or until `deadline`.
    pub(super) async fn final_read(&mut self, deadline: Instant) {
        self.known_value = None;
        while self.known_value.is_none() {
            match timeout_at(deadline, self.read()).await {
                Ok(ControlFlow::Continue(())) => {}
                _ => return,
            }
        }
    }

    fn event(&self, kind: EventKind, f: Function, value: Value) -> Event {
        Event::bare(self.process, kind, f, self.key.clone(), value, 0)
    }
}
