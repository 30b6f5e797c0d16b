//! The toxics on one direction of one connection, in order, without I/O.
//!
//! A chain takes in the bytes that were read, holds them for as long as its toxics require, and returns them for
//! writing. It never reorders bytes, and loses them only where a toxic drops them. Removing a toxic releases the bytes
//! it held.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::time::Instant;

use super::seed::ConnectionSeed;
use super::stage::{InstalledToxic, Item, Payload, Stage, StepContext, StreamEnd};

/// Chunks that may wait for a receiver that does not read.
const OUT_CHUNKS_MAX: usize = 16;

pub(super) struct Chain {
    seed: ConnectionSeed,
    stages: Vec<Stage>,
    /// `queues[i]` feeds stage `i`; the last queue is ready to be written. So there is always one queue more than
    /// stages.
    queues: Vec<VecDeque<Item>>,
    /// How much of the first ready chunk has been written.
    front_written_bytes: usize,
    held_bytes: u64,
    dropped_bytes: u64,
    waited_byte_us: u64,
    closes_late: bool,
}

/// The next output of a chain.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Ready<'a> {
    Bytes(&'a [u8]),
    End(StreamEnd),
}

impl Chain {
    pub(super) fn new(seed: ConnectionSeed) -> Self {
        Self {
            seed,
            stages: Vec::new(),
            queues: vec![VecDeque::new()],
            front_written_bytes: 0,
            held_bytes: 0,
            dropped_bytes: 0,
            waited_byte_us: 0,
            closes_late: false,
        }
    }

    /// Whether bytes may bypass the chain: no toxic is active and nothing is queued.
    pub(super) fn is_plain(&self) -> bool {
        self.stages.iter().all(Stage::is_pass) && self.queues.iter().all(VecDeque::is_empty)
    }

    /// Whether nothing passes until a toxic is removed.
    pub(super) fn drops_all(&self) -> bool {
        self.stages.iter().any(Stage::drops_all)
    }

    /// Whether the chain accepts more input.
    pub(super) fn has_room(&self) -> bool {
        self.queues[0].len() < self.queue_max(0)
    }

    /// Bytes received and not yet written or dropped.
    pub(super) fn held_bytes(&self) -> u64 {
        self.held_bytes
    }

    /// Bytes dropped so far.
    pub(super) fn dropped_bytes(&self) -> u64 {
        self.dropped_bytes
    }

    /// Delay added by toxics, in microseconds, summed over all bytes.
    pub(super) fn waited_byte_us(&self) -> u64 {
        self.waited_byte_us
    }

    /// Whether `slow_close` has held back the end of the stream.
    pub(super) fn closes_late(&self) -> bool {
        self.closes_late
    }

    pub(super) fn push(&mut self, payload: Payload, now: Instant) {
        let item = Item { arrived_at: now, payload };
        self.held_bytes += item.len() as u64;
        self.queues[0].push_back(item);
    }

    /// Moves all items that are due. Returns when the next one is due, if nothing else happens first.
    pub(super) fn step(&mut self, now: Instant) -> Option<Instant> {
        let dropped_before = self.dropped_bytes;
        loop {
            let mut moved = false;
            // Last stage first, so that each stage can use the room the next one has just made.
            for index in (0..self.stages.len()).rev() {
                let outbox_max = self.queue_max(index + 1);
                let (inboxes, outboxes) = self.queues.split_at_mut(index + 1);
                moved |= self.stages[index].step(StepContext {
                    now,
                    inbox: &mut inboxes[index],
                    outbox: &mut outboxes[0],
                    outbox_max,
                    dropped_bytes: &mut self.dropped_bytes,
                    waited_byte_us: &mut self.waited_byte_us,
                    closes_late: &mut self.closes_late,
                });
            }
            if !moved {
                break;
            }
        }
        self.held_bytes -= self.dropped_bytes - dropped_before;
        // A deadline in the past belongs to a stage that waits for room, not for the clock.
        let due_times =
            self.stages.iter().zip(&self.queues).filter_map(|(stage, inbox)| stage.wake_at(inbox));
        due_times.filter(|due| *due > now).min()
    }

    /// Adds, updates and removes stages to match the proxy's current toxics.
    pub(super) fn apply<'a>(&mut self, toxics: impl Iterator<Item = &'a Arc<InstalledToxic>>, now: Instant) {
        let toxics: Vec<_> = toxics.collect();
        for index in (0..self.stages.len()).rev() {
            if !toxics.iter().any(|installed| installed.id == self.stages[index].installed.id) {
                self.remove(index, now);
            }
        }
        for installed in toxics {
            match self.stages.iter().position(|stage| stage.installed.id == installed.id) {
                Some(index) if self.stages[index].installed.revision != installed.revision => {
                    self.update(index, installed, now);
                }
                Some(_) => {}
                None => {
                    self.stages.push(Stage::new(Arc::clone(installed), &self.seed, now));
                    // Insert the queue before the ready bytes: they have passed all earlier toxics, and predate this
                    // one.
                    self.queues.insert(self.queues.len() - 1, VecDeque::new());
                }
            }
        }
        debug_assert_eq!(self.queues.len(), self.stages.len() + 1);
    }

    /// The next output, if any is ready.
    pub(super) fn ready(&self) -> Option<Ready<'_>> {
        let out = &self.queues[self.stages.len()];
        Some(match &out.front()?.payload {
            Payload::Data(bytes) => Ready::Bytes(&bytes[self.front_written_bytes..]),
            Payload::End(end) => Ready::End(*end),
        })
    }

    /// Marks `len` ready bytes as written.
    pub(super) fn consume(&mut self, len: usize) {
        let out = &mut self.queues[self.stages.len()];
        self.front_written_bytes += len;
        self.held_bytes -= len as u64;
        if out.front().is_some_and(|item| item.len() == self.front_written_bytes) {
            out.pop_front();
            self.front_written_bytes = 0;
        }
    }

    fn queue_max(&self, index: usize) -> usize {
        self.stages.get(index).map_or(OUT_CHUNKS_MAX, Stage::inbox_max)
    }

    /// Removes a stage, and passes its held items to the next stage at once, even beyond its limit: when a jam ends, its backlog arrives in
    /// a burst.
    fn remove(&mut self, index: usize, now: Instant) {
        let stage = self.stages.remove(index);
        let held = self.queues.remove(index);
        let next = &mut self.queues[index];
        next.extend(held);
        if let Some(end) = stage.end_on_removal() {
            next.push_back(Item { arrived_at: now, payload: Payload::End(end) });
        }
    }

    fn update(&mut self, index: usize, installed: &Arc<InstalledToxic>, now: Instant) {
        let (inboxes, outboxes) = self.queues.split_at_mut(index + 1);
        let mut context = StepContext {
            now,
            inbox: &mut inboxes[index],
            outbox: &mut outboxes[0],
            outbox_max: usize::MAX,
            dropped_bytes: &mut self.dropped_bytes,
            waited_byte_us: &mut self.waited_byte_us,
            closes_late: &mut self.closes_late,
        };
        self.stages[index].update(Arc::clone(installed), &self.seed, &mut context);
    }
}
