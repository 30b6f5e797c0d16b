//! Schedules the operations of one pool: Poisson arrivals while a client is free, with backoff after refusals.

use record::{Nanos, Operation};

use super::{At, Group, Shape, Started};
use crate::clock::nanos;
use crate::workload::{below, mix_bits};

/// A pinned pool without a free client still starts this many reads within one timeout.
pub(super) const EXTRA_READS: u64 = 16;
/// The smallest write window: this many clients of a pool keep writing, however many writes have timed out.
const WINDOW_MIN: usize = 4;
/// A node whose reads have timed out for this many further timeouts may be lagging in a saturated store.
const LAGGING_TIMEOUTS: u64 = 2;
/// The lowest rate, per second, to which a writing pool is throttled so that a lagging node can catch up.
const THROTTLED_RATE_MIN: f64 = 10.0;
/// The shortest pause after an arrival that started no operation. At a high rate, such arrivals would take all of the caller's time.
const SKIP_PAUSE: Nanos = 1_000_000;
/// Pauses are fractions of the timeout, which reflects the speed of the store. For this, the timeout is clamped to these limits.
const TIME_SCALE: (Nanos, Nanos) = (200_000_000, 2_000_000_000);
/// The first pause after a failure is the timeout divided by this.
const PAUSE_FIRST_DIVISOR: u64 = 100;
/// The longest pause at a follower is the timeout divided by this.
const PAUSE_MAX_DIVISOR: u64 = 4;
/// If no write is acknowledged for the timeout divided by this, any node may be about to become the leader.
const SILENCE_DIVISOR: u64 = 20;

#[derive(Debug)]
pub(super) struct Pool {
    /// The number of the pool's group.
    pub(super) number: usize,
    pub(super) group: Group,
    /// The node that the pool is pinned to, or else the node that it currently uses.
    pub(super) node: usize,
    /// Whether the pool's node is gone.
    pub(super) is_retired: bool,
    busy: usize,
    /// The refusals since the last answer, in a store with shards.
    refusals: usize,
    /// The number of busy clients that are writing.
    writing: usize,
    /// The write window: a write starts only while fewer clients than this are writing.
    window: usize,
    /// When the window was last halved.
    halved: Nanos,
    /// Since when all reads of the pool have timed out.
    silent_since: Option<Nanos>,
    next_arrival: Nanos,
    last_read: Nanos,
    /// The backoff of reads and of writes, since a replica may serve reads and refuse writes. `None` for a kind that the mix lacks.
    backoffs: [Option<Backoff>; 2],
    random: u64,
}

/// The failures since the last answer.
#[derive(Debug, Clone, Copy, Default)]
struct Backoff {
    failures: u32,
    /// The last failure, or the start of the last operation after it.
    since: Nanos,
    /// Whether the node has said that it is not the leader.
    is_follower: bool,
}

impl Pool {
    pub(super) fn new(number: usize, group: Group, node: usize, seed: u64, now: Nanos) -> Pool {
        let backoffs = [group.mix.has(Operation::Get), group.mix.writes()];
        let mut pool = Pool {
            number,
            node,
            is_retired: false,
            busy: 0,
            refusals: 0,
            writing: 0,
            window: group.clients,
            halved: now,
            silent_since: None,
            group,
            next_arrival: now,
            last_read: now,
            backoffs: backoffs.map(|is_in_mix| is_in_mix.then(Backoff::default)),
            random: seed,
        };
        pool.draw_arrival(now, 0, 1.0);
        pool
    }

    pub(super) fn is_pinned(&self) -> bool {
        matches!(self.group.at, At::EachNode | At::Node(_))
    }

    /// When the pool may start an operation. `acknowledged` is the time of the last acknowledged write in the cluster.
    pub(super) fn due(&self, acknowledged: Nanos) -> Option<Nanos> {
        let due = [false, true].map(|is_write| self.due_of(is_write, acknowledged));
        due.into_iter().flatten().min()
    }

    /// A lower bound of [`Self::due`] that is much cheaper to compute.
    pub(super) fn earliest(&self) -> Nanos {
        self.next_arrival
    }

    fn due_of(&self, is_write: bool, acknowledged: Nanos) -> Option<Nanos> {
        let backoff = self.backoffs[usize::from(is_write)].filter(|_| !self.is_retired)?;
        let due = self.next_arrival.max(self.end_of(backoff, acknowledged));
        if self.busy < self.group.clients && !(is_write && self.writing >= self.window) {
            return Some(due);
        }
        let extra = self.last_read + nanos(self.group.timeout) / EXTRA_READS;
        (self.is_pinned() && !is_write).then_some(due.max(extra))
    }

    /// The end of a backoff. A follower is asked less and less often while another node acknowledges writes, and often again as soon as
    /// none does.
    fn end_of(&self, backoff: Backoff, acknowledged: Nanos) -> Nanos {
        if backoff.failures == 0 {
            return 0;
        }
        let soonest = backoff.since + self.fraction(PAUSE_FIRST_DIVISOR);
        if backoff.is_follower && self.is_pinned() {
            let latest = backoff.since + self.pause(backoff.failures - 1, PAUSE_MAX_DIVISOR);
            latest.min(soonest.max(acknowledged + self.fraction(SILENCE_DIVISOR)))
        } else {
            backoff.since + self.pause(backoff.failures - 1, SILENCE_DIVISOR)
        }
    }

    fn fraction(&self, divisor: u64) -> Nanos {
        nanos(self.group.timeout).clamp(TIME_SCALE.0, TIME_SCALE.1) / divisor
    }

    /// A pause that doubles with each round, up to the fraction with this divisor.
    fn pause(&self, round: u32, divisor: u64) -> Nanos {
        (self.fraction(PAUSE_FIRST_DIVISOR) << round.min(16)).min(self.fraction(divisor))
    }

    /// The pause before an operation's next retry. It is random, so that clients do not all retry at once.
    pub(super) fn retry_pause(&mut self, retries: u32) -> Nanos {
        let longest = self.pause(retries, SILENCE_DIVISOR);
        longest / 2 + self.below(longest / 2)
    }

    /// Draws the operation to start when the pool is due. After `None`, the pool is no longer due. A pool that writes halves its rate
    /// `halvings` times.
    pub(super) fn arrive(
        &mut self,
        now: Nanos,
        acknowledged: Nanos,
        halvings: u32,
        shape: &Shape,
    ) -> Option<Operation> {
        let total = self.group.mix.weights().values().copied().map(u64::from).sum();
        let (point, mut sum) = (self.below(total), 0);
        let (&operation, _) = self.group.mix.weights().iter().find(|(_, weight)| {
            sum += u64::from(**weight);
            point < sum
        })?;
        let due = self.due_of(operation.is_write(), acknowledged);
        self.draw_arrival(now, halvings, shape.arrivals());
        let share = shape.share_of(operation);
        if due.is_none_or(|due| due > now) || (share < 1.0 && self.uniform() > share) {
            self.skip(now);
            return None;
        }
        Some(operation)
    }

    /// Delays the next arrival after an arrival that started no operation.
    pub(super) fn skip(&mut self, now: Nanos) {
        self.next_arrival = self.next_arrival.max(now + SKIP_PAUSE);
    }

    /// Draws the next arrival of a Poisson process, at `factor` times the group's rate.
    fn draw_arrival(&mut self, now: Nanos, halvings: u32, factor: f64) {
        let uniform = self.uniform();
        let mut rate = self.group.rate * factor;
        if halvings > 0 && self.group.mix.writes() {
            rate = rate.min((rate / f64::from(halvings).exp2()).max(THROTTLED_RATE_MIN));
        }
        let gap = (-uniform.ln() / rate * 1e9) as Nanos;
        self.next_arrival = now.saturating_add(gap.clamp(1, Nanos::MAX / 4));
    }

    /// A random number above zero, up to one.
    fn uniform(&mut self) -> f64 {
        const STEPS: u64 = 1 << 53;
        (self.below(STEPS) + 1) as f64 / STEPS as f64
    }

    /// A random number below `limit`, or zero.
    pub(super) fn below(&mut self, limit: u64) -> u64 {
        self.random = self.random.wrapping_add(1);
        below(mix_bits(self.random), limit)
    }

    /// Takes a client for an operation. Returns whether the operation is an extra read, which takes no client.
    pub(super) fn occupy(&mut self, operation: Operation, now: Nanos) -> bool {
        if let Some(backoff) = self.backoff(operation) {
            backoff.since = now;
        }
        if !operation.is_write() {
            self.last_read = now;
        }
        let is_extra = self.busy >= self.group.clients;
        self.busy += usize::from(!is_extra);
        self.writing += usize::from(operation.is_write());
        is_extra
    }

    pub(super) fn release(&mut self, started: &Started) {
        self.busy -= usize::from(!started.is_extra);
        self.writing -= usize::from(started.operation.is_write());
    }

    fn backoff(&mut self, operation: Operation) -> Option<&mut Backoff> {
        self.backoffs[usize::from(operation.is_write())].as_mut()
    }

    /// An operation of this kind has failed.
    pub(super) fn back_off(&mut self, operation: Operation, is_follower: bool, now: Nanos) {
        self.silent_since.take_if(|_| !operation.is_write());
        if let Some(backoff) = self.backoff(operation) {
            *backoff = Backoff { failures: backoff.failures.saturating_add(1), since: now, is_follower };
        }
    }

    /// An operation has timed out. A store may still be working on such writes, and would never catch up if as many new ones followed. So
    /// the window is halved once for each timeout, and grows by one with each answer, like TCP's congestion window.
    pub(super) fn timed_out(&mut self, started: &Started, now: Nanos) {
        if !started.operation.is_write() {
            self.silent_since.get_or_insert(now);
        } else if started.deadline >= self.halved + nanos(self.group.timeout) {
            self.window = (self.window / 2).max(WINDOW_MIN).min(self.group.clients);
            self.halved = now;
        }
    }

    /// Counts a refusal. Returns the number since the last answer.
    pub(super) fn count_refusal(&mut self) -> usize {
        self.silent_since = None;
        self.refusals += 1;
        self.refusals
    }

    /// An operation of this kind was answered.
    pub(super) fn served(&mut self, operation: Operation) {
        self.refusals = 0;
        if operation.is_write() {
            self.window = self.group.clients.min(self.window + 1);
        } else {
            self.silent_since = None;
        }
        if let Some(backoff) = self.backoff(operation) {
            backoff.failures = 0;
        }
    }

    /// How many times writers must halve their rate so that this pool's node can catch up. `read_timeout` is the longest timeout of a read.
    /// In a saturated store, a lagging follower would otherwise never catch up, and would look stuck.
    pub(super) fn rate_halvings(&self, now: Nanos, read_timeout: Nanos) -> u32 {
        let since = self.silent_since.filter(|_| self.is_pinned() && !self.is_retired);
        let timeouts = since.map_or(0, |since| now.saturating_sub(since) / read_timeout.max(1));
        timeouts.saturating_sub(LAGGING_TIMEOUTS - 1).min(u64::from(u32::BITS)) as u32
    }

    /// Ends the backoff for a follower, because the pool's node has acknowledged a write.
    pub(super) fn wake(&mut self) {
        let backoffs = self.backoffs.iter_mut().flatten();
        for backoff in backoffs.filter(|backoff| backoff.is_follower) {
            backoff.failures = 0;
        }
    }
}
