//! What the clocks of a node show. Each is a function of the machine's monotonic clock, in nanoseconds.

use nix::libc::{
    CLOCK_BOOTTIME, CLOCK_BOOTTIME_ALARM, CLOCK_MONOTONIC, CLOCK_MONOTONIC_COARSE, CLOCK_MONOTONIC_RAW,
    CLOCK_REALTIME, CLOCK_REALTIME_ALARM, CLOCK_REALTIME_COARSE, CLOCK_TAI,
};
use nix::time::ClockId;

pub(super) const SECOND: i64 = 1_000_000_000;
/// The IDs of clocks are below this.
pub(super) const CLOCKS: usize = 12;
/// A bit for each clock that jumps.
pub(super) const WALL_CLOCKS: u32 =
    1 << CLOCK_REALTIME | 1 << CLOCK_REALTIME_COARSE | 1 << CLOCK_REALTIME_ALARM | 1 << CLOCK_TAI;
/// A bit for each clock that drifts. The others measure processor time.
pub(super) const SKEWED_CLOCKS: u32 = WALL_CLOCKS
    | 1 << CLOCK_MONOTONIC
    | 1 << CLOCK_MONOTONIC_COARSE
    | 1 << CLOCK_MONOTONIC_RAW
    | 1 << CLOCK_BOOTTIME
    | 1 << CLOCK_BOOTTIME_ALARM;
/// The rate of the machine's clocks, in the fixed-point format of [`NodeTime::drift`].
const ONE: i128 = 1 << 32;
/// Centuries, and far from an overflow.
const SPAN_MAX: i128 = 1 << 62;

/// One of the [`SKEWED_CLOCKS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Clock(pub(super) i32);

impl Clock {
    pub(super) const WALL: Clock = Clock(CLOCK_REALTIME);
    pub(super) const MONOTONIC: Clock = Clock(CLOCK_MONOTONIC);

    pub(super) fn of(id: i32) -> Option<Clock> {
        ((0..CLOCKS as i32).contains(&id) && SKEWED_CLOCKS >> id & 1 == 1).then_some(Clock(id))
    }

    pub(super) fn all() -> impl Iterator<Item = Clock> {
        (0..CLOCKS as i32).filter_map(Clock::of)
    }

    pub(super) fn is_wall(self) -> bool {
        WALL_CLOCKS >> self.0 & 1 == 1
    }

    /// The machine's time. A coarse clock is read as its precise one, and that of an alarm as the one that it shows.
    pub(super) fn real(self) -> i64 {
        let id = match self.0 {
            CLOCK_REALTIME_COARSE | CLOCK_REALTIME_ALARM => CLOCK_REALTIME,
            CLOCK_BOOTTIME_ALARM => CLOCK_BOOTTIME,
            CLOCK_MONOTONIC_COARSE => CLOCK_MONOTONIC,
            id => id,
        };
        ClockId::from_raw(id).now().map_or(0, |time| time.tv_sec() * SECOND + time.tv_nsec())
    }

    /// How far the machine's clock is ahead of its monotonic clock. A preemption between two readings only makes that larger.
    fn lead(self) -> i64 {
        let leads = (0..5).map(|_| -Clock::MONOTONIC.real() + self.real());
        leads.min().filter(|_| self != Clock::MONOTONIC).unwrap_or(0)
    }
}

/// At the real time `t`, a clock shows `t + gain + (t - since) × drift + offsets[clock]`. The stub computes the same.
#[derive(Clone, Copy)]
pub(super) struct NodeTime {
    since: i64,
    gain: i64,
    /// The rate less one, with 32 bits after the point.
    drift: i64,
    offsets: [i64; CLOCKS],
}

impl NodeTime {
    pub(super) fn of_machine() -> NodeTime {
        let offsets = std::array::from_fn(|id| Clock::of(id as i32).map_or(0, Clock::lead));
        NodeTime { since: 0, gain: 0, drift: 0, offsets }
    }

    /// The fields, as the stub reads them.
    pub(super) fn to_bytes(self) -> Vec<u8> {
        [self.since, self.gain, self.drift]
            .into_iter()
            .chain(self.offsets)
            .flat_map(i64::to_le_bytes)
            .collect()
    }

    fn gain_at(&self, real: i64) -> i64 {
        self.gain + ((i128::from(real - self.since) * i128::from(self.drift)) >> 32) as i64
    }

    pub(super) fn now(&self, clock: Clock) -> i64 {
        let real = Clock::MONOTONIC.real();
        real + self.gain_at(real) + self.offsets[clock.0 as usize]
    }

    /// How far the wall clock is ahead of the machine's.
    pub(super) fn ahead(&self) -> i64 {
        self.gain_at(Clock::MONOTONIC.real()) + self.offsets[Clock::WALL.0 as usize] - Clock::WALL.lead()
    }

    pub(super) fn drifts(&self) -> bool {
        self.drift != 0
    }

    pub(super) fn jump(&mut self, by: i64) {
        for clock in Clock::all().filter(|clock| clock.is_wall()) {
            self.offsets[clock.0 as usize] += by;
        }
    }

    /// The clocks go on from what they show.
    pub(super) fn set_rate(&mut self, rate: f64) {
        let real = Clock::MONOTONIC.real();
        (self.since, self.gain) = (real, self.gain_at(real));
        self.drift = ((rate.max(1e-6) - 1.0) * ONE as f64) as i64;
    }

    /// The real time in which the node's clocks advance by at least `span`.
    pub(super) fn real_span(&self, span: i64) -> i64 {
        let rate = ONE + i128::from(self.drift);
        ((i128::from(span.max(0)) * ONE + rate - 1) / rate).min(SPAN_MAX) as i64
    }
}
