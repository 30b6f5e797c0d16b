//! A client that makes one short watch after the other, each with a prefix and a start of its own.

use std::time::Duration;

use proto::raft::{WatchRequest, WatchResponse};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::Nanos;
use record::answers::{Answer, Refused, WatchOpened};

use super::draw::{self, SeenKeys};
use super::nodes::Nodes;
use super::watch::to_message;
use super::{Report, Request, Response, Step, StepResult, refusal};

/// The shortest and the longest time on one stream.
const STREAM_DURATIONS: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(1500)];
/// Some streams last until a node that has no change for them reports its position.
const PATIENT_STREAM: Duration = Duration::from_secs(6);
const PATIENT_SHARE: f64 = 0.05;
/// The most streams of a watch. Each resumes on the next node.
const STREAMS_MAX: u32 = 3;
/// A watch ends once it has received this many changes, which limits the size of the record.
const CHANGES_MAX: usize = 200;
/// The shortest and the longest pause between two watches.
const PAUSES: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(500)];
/// How far beyond the last known index a watch may start.
const INDEXES_AHEAD_MAX: u64 = 200;

pub(super) struct ShortWatches {
    /// The id of the current watch, or of the last one.
    watch: u32,
    /// The distance between two ids of this client.
    id_step: u32,
    /// What all prefixes begin with.
    prefix: String,
    nodes: Nodes,
    rng: ChaCha8Rng,
    current: Option<Current>,
    seen: SeenKeys,
    /// The highest index in any message.
    latest: u64,
    /// The first index that a node still had when it last refused a watch.
    first_available: u64,
}

/// The watch in progress.
struct Current {
    prefix: String,
    /// The first index that has not been received; 0 until the first message of a watch from now on.
    next_index: u64,
    is_opened: bool,
    streams_left: u32,
    changes: usize,
    /// While a stream is open: when it ends.
    leave_at: Option<Nanos>,
    /// Whether the client has paused reading the stream.
    is_holding: bool,
}

impl ShortWatches {
    /// Client `number` of `clients`. The ids below `clients` belong to the watches of all keys.
    pub(super) fn new(number: u32, clients: u32, prefix: &str, nodes: Nodes, seed: u64) -> ShortWatches {
        ShortWatches {
            watch: number,
            id_step: clients,
            prefix: prefix.to_owned(),
            nodes,
            rng: ChaCha8Rng::seed_from_u64(seed.rotate_left(40) ^ u64::from(number)),
            current: None,
            seen: SeenKeys::default(),
            latest: 0,
            first_available: 1,
        }
    }

    pub(super) fn step(&mut self, result: StepResult, now: Nanos, reports: &mut Vec<Report>) -> Step {
        let mut current = self.current.take().unwrap_or_else(|| self.draw_watch());
        let step = match result {
            None if current.leave_at.is_none() => Some(self.nodes.call(Request::Watch(WatchRequest {
                prefix: current.prefix.clone(),
                start_index: current.next_index,
            }))),
            None if std::mem::take(&mut current.is_holding) => self.receive(&current, now),
            None => None,
            Some(Ok(Response::Changes(message))) => {
                self.record(&mut current, message, now, reports);
                self.receive(&current, now)
            }
            Some(Ok(_)) => self.opened(&mut current, now, reports),
            Some(Err(error)) => {
                let request = Refused::Watch { start_index: current.next_index };
                reports.extend(refusal::report(&error, request, &current.prefix, self.nodes.name(), now));
                self.first_available = refusal::first_index(&error).unwrap_or(self.first_available);
                None
            }
        };
        match step {
            Some(step) => {
                self.current = Some(current);
                step
            }
            None => self.leave_stream(current),
        }
    }

    fn draw_watch(&mut self) -> Current {
        let rng = &mut self.rng;
        self.watch += self.id_step;
        let prefix = match rng.random_range(0..3) {
            0 => self.prefix.clone(),
            _ => self.seen.near_key(rng, &self.prefix),
        };
        let next_index = match rng.random_range(0..24) {
            0 => 1,
            1 => self.first_available,
            2 => self.first_available.saturating_sub(1),
            3..7 if self.latest > 0 => self.latest.saturating_add(draw::magnitude(rng, 1, INDEXES_AHEAD_MAX)),
            7..16 => self.seen.index(rng).unwrap_or(0),
            _ => 0,
        };
        Current {
            prefix,
            next_index,
            is_opened: false,
            streams_left: rng.random_range(1..=STREAMS_MAX),
            changes: 0,
            leave_at: None,
            is_holding: false,
        }
    }

    /// A node has accepted a stream. Some streams are not read for half of their time.
    fn opened(&mut self, current: &mut Current, now: Nanos, reports: &mut Vec<Report>) -> Option<Step> {
        if !std::mem::replace(&mut current.is_opened, true) {
            reports.push(Report::Answer(Answer::WatchOpened(WatchOpened {
                watch: self.watch,
                start_index: current.next_index,
                time: now,
            })));
        }
        let length = if self.rng.random_bool(PATIENT_SHARE) {
            PATIENT_STREAM
        } else {
            draw::duration(&mut self.rng, STREAM_DURATIONS[0], STREAM_DURATIONS[1])
        };
        current.leave_at = Some(now + length.as_nanos() as Nanos);
        current.is_holding = self.rng.random_bool(0.25);
        if current.is_holding {
            return Some(Step::Hold(length / 2));
        }
        self.receive(current, now)
    }

    fn receive(&self, current: &Current, now: Nanos) -> Option<Step> {
        let left = current.leave_at?.saturating_sub(now);
        (left > 0 && current.changes < CHANGES_MAX).then(|| Step::Receive(Duration::from_nanos(left)))
    }

    fn record(
        &mut self,
        current: &mut Current,
        message: WatchResponse,
        now: Nanos,
        reports: &mut Vec<Report>,
    ) {
        let after = message.index.saturating_add(1);
        let from = match current.next_index {
            0 => message.events.first().map_or(after, |event| event.index),
            next => next,
        };
        current.next_index = from.max(after);
        current.changes += message.events.len();
        for event in &message.events {
            self.latest = self.latest.max(event.index);
            self.seen.add(&mut self.rng, &event.key, event.index);
        }
        let message = to_message(message, self.watch, &current.prefix, from, self.nodes.name(), now);
        reports.push(Report::Answer(Answer::Changes(message)));
    }

    /// Resumes the watch on the next node, or ends it. A watch from now on can only resume after a message.
    fn leave_stream(&mut self, mut current: Current) -> Step {
        self.nodes.use_next();
        (current.leave_at, current.is_holding) = (None, false);
        current.streams_left -= 1;
        if current.streams_left > 0 && current.next_index > 0 && current.changes < CHANGES_MAX {
            self.current = Some(current);
            return Step::Sleep(Duration::from_millis(1));
        }
        Step::Sleep(draw::duration(&mut self.rng, PAUSES[0], PAUSES[1]))
    }
}
