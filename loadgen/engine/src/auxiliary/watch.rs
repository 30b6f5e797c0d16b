//! A client that watches all keys, or the keys of its run.

use std::collections::BTreeSet;
use std::time::Duration;

use proto::metadata;
use proto::raft::{WatchRequest, WatchResponse};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::{Change, Nanos, Observation, WatchMessage};
use tonic::{Code, Status};

use super::nodes::Nodes;
use super::{Report, Request, Response, Step, StepResult, name};

/// Changes the node at least this often, because resuming on another node is part of the test.
const STREAM_DURATION_MAX: Duration = Duration::from_secs(4);
/// A stream without messages for this long may be cut off, because other clients keep writing.
const SILENCE_TIMEOUT: Duration = Duration::from_millis(1500);
/// Pause between two streams.
const RECONNECT_PAUSE: Duration = Duration::from_millis(50);

pub(super) struct Watch {
    number: u32,
    /// The prefix of all watched keys.
    prefix: String,
    nodes: Nodes,
    rng: ChaCha8Rng,
    /// While a stream is open: when it is time to change the node.
    leave_at: Option<Nanos>,
    /// The first index that has not been received.
    next_index: u64,
    /// The lowest index that any of the refusing nodes still has.
    earliest_available: Option<u64>,
    /// The nodes that have compacted `next_index` away, since the last message.
    refused_by: BTreeSet<usize>,
}

impl Watch {
    pub(super) fn new(number: u32, prefix: &str, nodes: Nodes, seed: u64) -> Watch {
        Watch {
            number,
            prefix: prefix.to_owned(),
            nodes,
            leave_at: None,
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
            Some(Err(error)) => self.handle_error(&error),
            Some(Ok(response)) => {
                if let Response::Changes(message) = response {
                    self.clear_refusals();
                    self.record(message, now, reports);
                }
                let leave_at = self.leave_at.get_or_insert_with(|| {
                    now + STREAM_DURATION_MAX
                        .mul_f64(self.rng.random_range(0.25..1.0))
                        .as_nanos() as Nanos
                });
                if now < *leave_at {
                    return Step::Receive(SILENCE_TIMEOUT);
                }
            }
        }
        self.leave_at = None;
        self.nodes.use_next();
        Step::Sleep(RECONNECT_PAUSE)
    }

    fn record(&mut self, message: WatchResponse, now: Nanos, reports: &mut Vec<Report>) {
        let changes: Vec<Change> = message
            .events
            .into_iter()
            .map(|event| Change {
                value: name(&event.key, event.value, event.value_bytes),
                key: event.key,
                index: event.index,
            })
            .collect();
        // A node that lags behind sends messages without changes now and then.
        if message.index < self.next_index && changes.is_empty() {
            return;
        }
        let message = WatchMessage {
            watch: self.number,
            prefix: self.prefix.clone(),
            time: now,
            node: message
                .header
                .map_or_else(|| self.nodes.name().to_owned(), |header| header.node_id),
            from: self.next_index,
            index: message.index,
            changes,
        };
        self.next_index = self.next_index.max(message.index + 1);
        reports.push(Report::Observation(Observation::Watch(message)));
    }

    /// A node may have compacted the next changes away. If all nodes have, the client skips them, which the record shows.
    fn handle_error(&mut self, error: &Status) {
        if error.code() != Code::OutOfRange {
            return;
        }
        let first = error.metadata().get(metadata::FIRST_INDEX);
        let first = first.and_then(|first| first.to_str().ok()?.parse::<u64>().ok());
        self.earliest_available = self.earliest_available.into_iter().chain(first).min();
        self.refused_by.insert(self.nodes.current());
        if self.refused_by.len() == self.nodes.count() {
            self.next_index = self
                .next_index
                .max(self.earliest_available.unwrap_or(self.next_index));
            self.clear_refusals();
        }
    }

    fn clear_refusals(&mut self) {
        self.refused_by.clear();
        self.earliest_available = None;
    }
}
