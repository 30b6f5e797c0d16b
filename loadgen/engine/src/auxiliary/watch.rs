//! A client that watches all keys, or the keys of its run.

use std::collections::BTreeSet;
use std::time::Duration;

use proto::raft::{WatchRequest, WatchResponse};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::answers::{Answer, Cause, Refusal, Refused, WatchOpened};
use record::{Change, Nanos, Observation, WatchMessage};
use tonic::{Code, Status};

use super::nodes::Nodes;
use super::{Arguments, Report, Request, Response, Step, StepResult, draw, name, refusal};

/// With fixed arguments, changes the node at least this often, because resuming on another node is part of the test.
const STREAM_DURATION_MAX: Duration = Duration::from_secs(4);
/// A stream without messages for this long may be cut off, because other clients keep writing.
const SILENCE_TIMEOUT: Duration = Duration::from_millis(1500);
/// Pause between two streams.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);
/// Above the ids of all other watches.
const FIRST_SILENT_WATCH: u32 = 1_000_000_000;

pub(super) struct Watch {
    number: u32,
    /// The prefix of all watched keys.
    prefix: String,
    nodes: Nodes,
    rng: ChaCha8Rng,
    arguments: Arguments,
    /// While a stream is open: when it is time to change the node.
    leave_at: Option<Nanos>,
    /// When the stream was opened, or has sent its last message.
    heard_at: Nanos,
    /// The first index that has not been received.
    next_index: u64,
    /// The lowest index that any of the refusing nodes still has.
    earliest_available: Option<u64>,
    /// The nodes that have compacted `next_index` away, since the last message.
    refused_by: BTreeSet<usize>,
}

impl Watch {
    pub(super) fn new(number: u32, prefix: &str, nodes: Nodes, seed: u64, arguments: Arguments) -> Watch {
        Watch {
            number,
            prefix: prefix.to_owned(),
            nodes,
            arguments,
            leave_at: None,
            heard_at: 0,
            rng: ChaCha8Rng::seed_from_u64(seed ^ u64::from(number)),
            next_index: 1,
            earliest_available: None,
            refused_by: BTreeSet::new(),
        }
    }

    /// The last index that was received.
    pub(super) fn received(&self) -> u64 {
        self.next_index - 1
    }

    /// The silence of the open stream, which has no end yet.
    pub(super) fn silence(&self) -> Option<Refusal> {
        self.leave_at.map(|_| Refusal {
            time: Nanos::MAX,
            node: self.nodes.name().to_owned(),
            key: self.prefix.clone(),
            request: Refused::Watch { start_index: self.next_index },
            cause: Cause::SilentSince(self.heard_at),
            message: String::new(),
        })
    }

    /// Reads a stream until it ends or is silent for too long, or until it is time to change the node.
    pub(super) fn step(&mut self, result: StepResult, now: Nanos, reports: &mut Vec<Report>) -> Step {
        match result {
            None if self.leave_at.is_none() => {
                return self.nodes.call(Request::Watch(WatchRequest {
                    prefix: self.prefix.clone(),
                    start_index: self.next_index,
                }));
            }
            None => {}
            Some(Err(error)) => self.handle_error(&error, now, reports),
            Some(Ok(response)) => {
                self.heard_at = now;
                if let Response::Changes(message) = response {
                    self.clear_refusals();
                    self.record(message, now, reports);
                }
                let leave_at =
                    self.leave_at.unwrap_or_else(|| now + self.stream_duration().as_nanos() as Nanos);
                self.leave_at = Some(leave_at);
                if now < leave_at {
                    return Step::Receive(SILENCE_TIMEOUT);
                }
            }
        }
        self.leave_at = None;
        self.nodes.use_next();
        Step::Sleep(RECONNECT_PAUSE)
    }

    fn record(&mut self, message: WatchResponse, now: Nanos, reports: &mut Vec<Report>) {
        // A node that lags behind sends messages without changes now and then. They claim nothing new.
        if message.index < self.next_index && message.events.is_empty() {
            return;
        }
        let message = to_message(message, self.number, &self.prefix, self.next_index, self.nodes.name(), now);
        self.next_index = self.next_index.max(message.index.saturating_add(1));
        reports.push(Report::Observation(Observation::Watch(message)));
    }

    /// How long the client stays with a stream that has just begun.
    fn stream_duration(&mut self) -> Duration {
        match self.arguments {
            Arguments::Fixed => STREAM_DURATION_MAX.mul_f64(self.rng.random_range(0.25..1.0)),
            Arguments::Varied { .. } => {
                draw::duration(&mut self.rng, STREAM_DURATION_MAX / 16, STREAM_DURATION_MAX * 8)
            }
        }
    }

    /// A node may have compacted the next changes away. If all nodes have, the client skips them, which the record shows.
    fn handle_error(&mut self, error: &Status, now: Nanos, reports: &mut Vec<Report>) {
        let request = Refused::Watch { start_index: self.next_index };
        reports.extend(refusal::report(error, request, &self.prefix, self.nodes.name(), now));
        if error.code() != Code::OutOfRange {
            return;
        }
        let first = refusal::first_index(error);
        self.earliest_available = self.earliest_available.into_iter().chain(first).min();
        self.refused_by.insert(self.nodes.current());
        if self.refused_by.len() == self.nodes.count() {
            self.next_index = self.next_index.max(self.earliest_available.unwrap_or(self.next_index));
            self.clear_refusals();
        }
    }

    fn clear_refusals(&mut self) {
        self.refused_by.clear();
        self.earliest_available = None;
    }
}

/// The message that has ended the silence with this number, as a short watch: an application that had waited would have got it.
pub fn after_silence(silence: &Refusal, number: u32, message: WatchResponse) -> Option<[Answer; 2]> {
    let (Refused::Watch { start_index }, Cause::SilentSince(time)) = (&silence.request, &silence.cause)
    else {
        return None;
    };
    let (watch, start_index, time) = (FIRST_SILENT_WATCH + number, *start_index, *time);
    let message = to_message(message, watch, &silence.key, start_index, &silence.node, silence.time);
    (message.index >= start_index || !message.changes.is_empty())
        .then_some([Answer::WatchOpened(WatchOpened { watch, start_index, time }), Answer::Changes(message)])
}

/// The record of a message from a node, to a watch that has received everything before the index `from`.
pub(super) fn to_message(
    message: WatchResponse,
    watch: u32,
    prefix: &str,
    from: u64,
    node: &str,
    time: Nanos,
) -> WatchMessage {
    let changes = message.events.into_iter().map(|event| Change {
        value: name(&event.key, event.value, event.value_bytes),
        key: event.key,
        index: event.index,
    });
    WatchMessage {
        watch,
        prefix: prefix.to_owned(),
        time,
        node: message.header.map_or_else(|| node.to_owned(), |header| header.node_id),
        from,
        index: message.index,
        changes: changes.collect(),
    }
}
