//! One toxic on one direction of one connection, without I/O.
//!
//! A stage moves items from its inbox to its outbox when they are due. Time is an argument and randomness is seeded, so
//! tests can check a stage to the millisecond and repeat it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use tokio::time::Instant;

use super::budget::Budget;
use super::seed::ConnectionSeed;
use super::{Toxic, ToxicKind};

/// Chunks a latency stage holds before it stops reading; Toxiproxy's value.
pub(super) const LATENCY_CHUNKS_MAX: usize = 1024;

/// The other stages hold one chunk at a time, so that back-pressure reaches the sender.
const OTHER_CHUNKS_MAX: usize = 1;

/// Longest pause between two parts of a chunk at a low rate, so that a big chunk trickles through instead of arriving
/// all at once.
const BANDWIDTH_SLICE_MS: u64 = 100;

/// A toxic installed on a proxy.
#[derive(Debug)]
pub(super) struct InstalledToxic {
    pub(super) toxic: Toxic,
    /// The ID of the toxic, unique on the proxy. An update keeps it; removing and adding the toxic again does not.
    pub(super) id: u64,
    /// The revision of the toxic, unique on the proxy; changes with every update.
    pub(super) revision: u64,
    /// The budget that the toxic names.
    pub(super) budget: Option<Budget>,
}

/// How one direction of a connection ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StreamEnd {
    /// The sender has closed its side; the other direction stays open.
    Eof,
    /// The sender's connection broke; the whole connection is closed.
    SocketFailed,
    /// A toxic closes the whole connection.
    Close,
    /// A toxic resets the whole connection.
    Reset,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Payload {
    Data(Vec<u8>),
    End(StreamEnd),
}

/// A chunk or an end on its way through the stages.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Item {
    /// When the item arrived, at the proxy or from the last stage that delayed it.
    pub(super) arrived_at: Instant,
    pub(super) payload: Payload,
}

impl Item {
    pub(super) fn len(&self) -> usize {
        match &self.payload {
            Payload::Data(bytes) => bytes.len(),
            Payload::End(_) => 0,
        }
    }
}

/// The state of a stage, by toxic type.
#[derive(Debug)]
enum StageState {
    /// The toxicity draw spared this connection.
    Pass,
    Latency {
        /// When the chunk at the head is due; drawn when the chunk reaches the head.
        due: Option<Instant>,
    },
    Bandwidth {
        budget: Budget,
        /// When the next part of the head is due, once it has its share of the budget.
        due: Option<Instant>,
        /// How long after its time the last part was sent.
        late: Duration,
    },
    SlowClose {
        due: Option<Instant>,
    },
    Timeout,
    ResetPeer {
        /// Set when the first bytes arrive.
        due: Option<Instant>,
    },
    Slicer {
        /// Lengths of the remaining pieces of the head.
        pieces: VecDeque<usize>,
        not_before: Instant,
    },
    LimitData {
        passed_bytes: u64,
    },
}

#[derive(Debug)]
pub(super) struct Stage {
    pub(super) installed: Arc<InstalledToxic>,
    state: StageState,
    rng: ChaCha8Rng,
    /// When the toxic became active on this connection.
    attached_at: Instant,
    /// The stage has closed the stream itself, and drops all further input.
    ended: bool,
}

/// The queues around a stage, the time and the counters.
pub(super) struct StepContext<'a> {
    pub(super) now: Instant,
    pub(super) inbox: &'a mut VecDeque<Item>,
    pub(super) outbox: &'a mut VecDeque<Item>,
    pub(super) outbox_max: usize,
    pub(super) dropped_bytes: &'a mut u64,
    pub(super) waited_byte_us: &'a mut u64,
    /// Set when the end of the stream is held back on purpose.
    pub(super) closes_late: &'a mut bool,
}

impl StepContext<'_> {
    fn has_room(&self) -> bool {
        self.outbox.len() < self.outbox_max
    }

    /// The next item, if there is one and the outbox has room for it.
    fn next(&self) -> Option<&Item> {
        if self.has_room() { self.inbox.front() } else { None }
    }

    fn forward(&mut self) {
        if let Some(mut item) = self.inbox.pop_front() {
            self.record_wait(item.arrived_at, item.len());
            item.arrived_at = self.now;
            self.outbox.push_back(item);
        }
    }

    fn record_wait(&mut self, arrived_at: Instant, bytes: usize) {
        let waited = self.now.saturating_duration_since(arrived_at).as_micros() as u64;
        *self.waited_byte_us = self.waited_byte_us.wrapping_add(waited.wrapping_mul(bytes as u64));
    }

    fn drop_all(&mut self) -> bool {
        let any = !self.inbox.is_empty();
        for item in self.inbox.drain(..) {
            *self.dropped_bytes += item.len() as u64;
        }
        any
    }

    /// Forwards the first `len` bytes of the head.
    fn forward_part(&mut self, len: usize) {
        let Some(item) = self.inbox.front_mut() else {
            return;
        };
        let arrived_at = item.arrived_at;
        let Payload::Data(bytes) = &mut item.payload else {
            return;
        };
        let rest = bytes.split_off(len.min(bytes.len()));
        let part = std::mem::replace(bytes, rest);
        if bytes.is_empty() {
            self.inbox.pop_front();
        }
        self.record_wait(arrived_at, part.len());
        self.outbox.push_back(Item { arrived_at: self.now, payload: Payload::Data(part) });
    }

    fn end(&mut self, end: StreamEnd) {
        self.outbox.push_back(Item { arrived_at: self.now, payload: Payload::End(end) });
    }
}

impl Stage {
    pub(super) fn new(installed: Arc<InstalledToxic>, seed: &ConnectionSeed, now: Instant) -> Self {
        let mut rng = seed.rng(&installed);
        let is_affected = rng.random::<f32>() < installed.toxic.toxicity;
        let state = if is_affected { initial_state(&installed, now) } else { StageState::Pass };
        Self { installed, state, rng, attached_at: now, ended: false }
    }

    pub(super) fn is_pass(&self) -> bool {
        matches!(self.state, StageState::Pass) && !self.ended
    }

    pub(super) fn drops_all(&self) -> bool {
        matches!(self.state, StageState::Timeout) && self.deadline().is_none()
    }

    pub(super) fn inbox_max(&self) -> usize {
        match self.state {
            StageState::Latency { .. } => LATENCY_CHUNKS_MAX,
            _ => OTHER_CHUNKS_MAX,
        }
    }

    /// Moves all items that are due. Returns whether anything moved.
    pub(super) fn step(&mut self, mut context: StepContext<'_>) -> bool {
        if self.ended {
            return context.drop_all();
        }
        let context = &mut context;
        match self.installed.toxic.kind {
            _ if matches!(self.state, StageState::Pass) => step_pass(context),
            ToxicKind::Latency { latency_ms, jitter_ms } => self.step_latency(context, latency_ms, jitter_ms),
            ToxicKind::Bandwidth { rate_kb_per_s } => self.step_bandwidth(context, rate_kb_per_s),
            ToxicKind::SlowClose { delay_ms } => self.step_slow_close(context, delay_ms),
            ToxicKind::Timeout { timeout_ms } => self.step_timeout(context, timeout_ms),
            ToxicKind::ResetPeer { timeout_ms } => self.step_reset_peer(context, timeout_ms),
            ToxicKind::Slicer { average_size_bytes, size_variation_bytes, delay_us } => {
                self.step_slicer(context, average_size_bytes, size_variation_bytes, delay_us)
            }
            ToxicKind::LimitData { bytes } => self.step_limit_data(context, bytes),
        }
    }

    /// When the stage must run next if nothing arrives first.
    pub(super) fn wake_at(&self, inbox: &VecDeque<Item>) -> Option<Instant> {
        if self.ended {
            return None;
        }
        match &self.state {
            StageState::Pass | StageState::LimitData { .. } => None,
            StageState::Latency { due }
            | StageState::Bandwidth { due, .. }
            | StageState::SlowClose { due }
            | StageState::ResetPeer { due } => *due,
            StageState::Timeout => self.deadline(),
            StageState::Slicer { not_before, .. } => (!inbox.is_empty()).then_some(*not_before),
        }
    }

    /// Applies new attributes. An item that is already being delayed is forwarded at once; later items get the new
    /// attributes.
    pub(super) fn update(
        &mut self,
        installed: Arc<InstalledToxic>,
        seed: &ConnectionSeed,
        context: &mut StepContext<'_>,
    ) {
        let in_progress = match &self.state {
            StageState::Latency { due } | StageState::Bandwidth { due, .. } => due.is_some(),
            StageState::Slicer { pieces, .. } => !pieces.is_empty(),
            _ => false,
        };
        if in_progress {
            context.forward();
        }
        let passed = match self.state {
            StageState::LimitData { passed_bytes } => Some(passed_bytes),
            _ => None,
        };
        *self = Self { ended: self.ended, ..Self::new(installed, seed, context.now) };
        if let (StageState::LimitData { passed_bytes }, Some(passed)) = (&mut self.state, passed) {
            *passed_bytes = passed;
        }
    }

    /// How removing the stage ends the stream: a connection that has lost bytes must be closed.
    pub(super) fn end_on_removal(&self) -> Option<StreamEnd> {
        match self.state {
            _ if self.ended => None,
            StageState::Timeout => Some(StreamEnd::Close),
            StageState::ResetPeer { due: Some(_) } => Some(StreamEnd::Reset),
            _ => None,
        }
    }

    fn deadline(&self) -> Option<Instant> {
        match self.installed.toxic.kind {
            ToxicKind::Timeout { timeout_ms } if timeout_ms > 0 => {
                add_delay(self.attached_at, millis(timeout_ms))
            }
            _ => None,
        }
    }

    fn step_latency(&mut self, context: &mut StepContext<'_>, latency_ms: u64, jitter_ms: u64) -> bool {
        let StageState::Latency { due } = &mut self.state else {
            return false;
        };
        let mut moved = false;
        while let Some(item) = context.next() {
            let at = match *due {
                Some(at) => at,
                None => {
                    let delay = jittered(&mut self.rng, latency_ms, jitter_ms);
                    *due.insert(add_delay(item.arrived_at, delay).unwrap_or(context.now + FOREVER))
                }
            };
            if at > context.now {
                break;
            }
            context.forward();
            *due = None;
            moved = true;
        }
        moved
    }

    fn step_bandwidth(&mut self, context: &mut StepContext<'_>, rate_kb_per_s: u64) -> bool {
        let StageState::Bandwidth { budget, due, late } = &mut self.state else {
            return false;
        };
        let mut moved = false;
        while let Some(item) = context.next() {
            if matches!(item.payload, Payload::End(_)) {
                context.forward();
                moved = true;
                continue;
            }
            if rate_kb_per_s == 0 {
                break;
            }
            // A kilobyte a second is a byte a millisecond.
            let len = (item.len() as u64).min(rate_kb_per_s.saturating_mul(BANDWIDTH_SLICE_MS));
            let time = Duration::from_nanos(len * 1_000_000 / rate_kb_per_s);
            // Wake-ups are never exact: credit the lateness to the next bytes.
            let at = *due.get_or_insert_with(|| budget.reserve(context.now - *late, time));
            if at > context.now {
                break;
            }
            (*due, *late) = (None, context.now - at);
            context.forward_part(len as usize);
            moved = true;
        }
        moved
    }

    fn step_slow_close(&mut self, context: &mut StepContext<'_>, delay_ms: u64) -> bool {
        let StageState::SlowClose { due } = &mut self.state else {
            return false;
        };
        let mut moved = false;
        while let Some(item) = context.next() {
            if matches!(item.payload, Payload::End(_)) {
                let at = *due
                    .get_or_insert(add_delay(context.now, millis(delay_ms)).unwrap_or(context.now + FOREVER));
                if at > context.now {
                    *context.closes_late = true;
                    break;
                }
                *due = None;
            }
            context.forward();
            moved = true;
        }
        moved
    }

    /// Drops an end of stream like everything else, so the receiver cannot tell that the sender is gone.
    fn step_timeout(&mut self, context: &mut StepContext<'_>, timeout_ms: u64) -> bool {
        let moved = context.drop_all();
        let expired = timeout_ms > 0 && self.deadline().is_some_and(|at| at <= context.now);
        if expired && context.has_room() {
            context.end(StreamEnd::Close);
            self.ended = true;
            return true;
        }
        moved
    }

    fn step_reset_peer(&mut self, context: &mut StepContext<'_>, timeout_ms: u64) -> bool {
        let StageState::ResetPeer { due } = &mut self.state else {
            return false;
        };
        let moved = context.drop_all();
        if moved && due.is_none() {
            *due = add_delay(context.now, millis(timeout_ms));
        }
        if due.is_some_and(|at| at <= context.now) && context.has_room() {
            context.end(StreamEnd::Reset);
            self.ended = true;
            return true;
        }
        moved
    }

    fn step_slicer(
        &mut self,
        context: &mut StepContext<'_>,
        average: u64,
        variation: u64,
        delay_us: u64,
    ) -> bool {
        let StageState::Slicer { pieces, not_before } = &mut self.state else {
            return false;
        };
        let mut moved = false;
        while let Some(item) = context.next() {
            if *not_before > context.now {
                break;
            }
            let len = item.len();
            if matches!(item.payload, Payload::End(_)) {
                context.forward();
            } else {
                if pieces.is_empty() {
                    split_chunk(&mut self.rng, len, average.max(1), variation, pieces);
                }
                context.forward_part(pieces.pop_front().unwrap_or(len));
                if delay_us > 0 {
                    *not_before = add_delay(context.now, Duration::from_micros(delay_us))
                        .unwrap_or(context.now + FOREVER);
                }
            }
            moved = true;
        }
        moved
    }

    fn step_limit_data(&mut self, context: &mut StepContext<'_>, bytes_max: u64) -> bool {
        let StageState::LimitData { passed_bytes } = &mut self.state else {
            return false;
        };
        let mut moved = false;
        while let Some(item) = context.next() {
            moved = true;
            if matches!(item.payload, Payload::End(_)) {
                context.forward();
                continue;
            }
            let allowed = bytes_max.saturating_sub(*passed_bytes);
            let len = (item.len() as u64).min(allowed);
            if len > 0 {
                context.forward_part(len as usize);
                *passed_bytes += len;
            }
            if *passed_bytes >= bytes_max {
                context.drop_all();
                // This may exceed the outbox limit by one, which is harmless: nothing follows an end.
                context.end(StreamEnd::Close);
                self.ended = true;
                break;
            }
        }
        moved
    }
}

/// Longer than any run; stands in for delays that would overflow the clock.
const FOREVER: Duration = Duration::from_secs(30 * 365 * 24 * 3600);

fn initial_state(installed: &InstalledToxic, now: Instant) -> StageState {
    match installed.toxic.kind {
        ToxicKind::Latency { .. } => StageState::Latency { due: None },
        ToxicKind::Bandwidth { .. } => StageState::Bandwidth {
            budget: installed.budget.clone().unwrap_or_default(),
            due: None,
            late: Duration::ZERO,
        },
        ToxicKind::SlowClose { .. } => StageState::SlowClose { due: None },
        ToxicKind::Timeout { .. } => StageState::Timeout,
        ToxicKind::ResetPeer { .. } => StageState::ResetPeer { due: None },
        ToxicKind::Slicer { .. } => StageState::Slicer { pieces: VecDeque::new(), not_before: now },
        ToxicKind::LimitData { .. } => StageState::LimitData { passed_bytes: 0 },
    }
}

fn step_pass(context: &mut StepContext<'_>) -> bool {
    let mut moved = false;
    while context.next().is_some() {
        if let Some(item) = context.inbox.pop_front() {
            context.outbox.push_back(item);
        }
        moved = true;
    }
    moved
}

fn jittered(rng: &mut ChaCha8Rng, latency_ms: u64, jitter_ms: u64) -> Duration {
    if jitter_ms == 0 {
        return millis(latency_ms);
    }
    let low = latency_ms.saturating_sub(jitter_ms);
    let below = jitter_ms.saturating_sub(latency_ms);
    // Draw from the whole ± range and clamp at zero, so that a jitter above the latency keeps its distribution.
    let offset = rng.random_range(0..=jitter_ms.saturating_mul(2));
    millis(low.saturating_add(offset.saturating_sub(below)))
}

/// Halves the chunk recursively, each time a little off the middle, until the pieces are small enough.
fn split_chunk(rng: &mut ChaCha8Rng, len: usize, average: u64, variation: u64, pieces: &mut VecDeque<usize>) {
    if len as u64 <= average.saturating_add(variation) {
        pieces.push_back(len);
        return;
    }
    let spread = variation.min(len as u64) as i64;
    let offset = if spread > 0 { rng.random_range(-spread..=spread) } else { 0 };
    let first_len = (len as i64 / 2 + offset).clamp(1, len as i64 - 1) as usize;
    split_chunk(rng, first_len, average, variation, pieces);
    split_chunk(rng, len - first_len, average, variation, pieces);
}

fn add_delay(from: Instant, by: Duration) -> Option<Instant> {
    from.checked_add(by.min(FOREVER))
}

fn millis(ms: u64) -> Duration {
    Duration::from_millis(ms)
}
