//! Iteration over a plan, in order and in constant memory.

use std::io::{self, Write};
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use rand_distr::{Distribution, Exp1};
use record::Nanos;

use super::curve::Curve;
use super::replay::ARRIVALS_MAX;

/// Random stream for arrivals; workloads use stream 0.
const ARRIVAL_STREAM: u64 = 1;

/// A time after the end of every plan.
const NEVER: Nanos = Nanos::MAX;

/// A cursor over a plan. A clone continues independently from the same position.
#[derive(Debug, Clone)]
pub struct Schedule {
    generator: Generator,
    end: Nanos,
    next_number: u64,
    next_at: Nanos,
    /// Distance between consecutive arrivals of this cursor, in operation numbers.
    stride: u64,
    taken: u64,
}

/// One planned operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Arrival {
    /// Number of the operation, from zero.
    pub number: u64,
    /// Nanoseconds since the start of the plan.
    pub at: Nanos,
}

#[derive(Debug, Clone)]
enum Generator {
    Equal { curve: Curve, piece: usize },
    Poisson(Box<Poisson>),
    Burst { size: u64, every: Nanos },
    Replay { offsets: Arc<[Nanos]> },
}

#[derive(Debug, Clone)]
struct Poisson {
    curve: Curve,
    piece: usize,
    /// Position in the current piece, in operations: the running sum of gaps.
    position: f64,
    /// Number of operations in the current piece; zero after the last one.
    piece_operations: f64,
    rng: ChaCha8Rng,
}

impl Schedule {
    /// The next arrival, without removing it.
    #[inline]
    pub fn peek(&self) -> Option<Arrival> {
        (self.next_at < self.end).then_some(Arrival { number: self.next_number, at: self.next_at })
    }

    /// Number of arrivals taken from this cursor.
    pub fn taken(&self) -> u64 {
        self.taken
    }

    /// Takes the next arrival if it is due at `elapsed`.
    pub fn pop_due(&mut self, elapsed: Nanos) -> Option<Arrival> {
        if self.next_at <= elapsed { self.next() } else { None }
    }

    /// Shortens the plan: arrivals at `at` or later are dropped.
    pub fn cut(&mut self, at: Nanos) {
        self.end = self.end.min(at);
    }

    /// A cursor over every `of`-th remaining arrival, starting with the one at position `index`. Numbers and times stay
    /// those of the whole plan, and the `of` parts together are exactly the remaining plan.
    ///
    /// Panics if `index` is not below `of`.
    pub fn split(&self, index: u64, of: u64) -> Schedule {
        assert!(index < of, "part {index} of {of}: parts are numbered from zero");
        let mut part = self.clone();
        part.taken = 0;
        part.advance(self.stride.saturating_mul(index));
        part.stride = self.stride.saturating_mul(of);
        part
    }

    /// Writes the remaining plan in the format of [`Replay`](super::Replay), one offset in nanoseconds per line,
    /// without moving the cursor. Returns the number of arrivals. Fails with `InvalidInput` after [`ARRIVALS_MAX`]
    /// arrivals, because a longer file could not be read back.
    pub fn write_to(&self, output: &mut impl Write) -> io::Result<u64> {
        let mut written = 0;
        for arrival in self.clone() {
            if written == ARRIVALS_MAX {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    format!("the plan has more than {ARRIVALS_MAX} arrivals; export a shorter one"),
                ));
            }
            writeln!(output, "{}", arrival.at)?;
            written += 1;
        }
        Ok(written)
    }

    pub(super) fn equal(curve: Curve, end: Nanos) -> Schedule {
        Schedule::start(Generator::Equal { curve, piece: 0 }, end)
    }

    pub(super) fn poisson(curve: Curve, end: Nanos, seed: u64) -> Schedule {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(ARRIVAL_STREAM);
        let generator = Poisson {
            piece_operations: curve.piece(0).map_or(0.0, |piece| piece.operations()),
            curve,
            piece: 0,
            position: 0.0,
            rng,
        };
        Schedule::start(Generator::Poisson(Box::new(generator)), end)
    }

    pub(super) fn burst(size: u64, every: Nanos, end: Nanos) -> Schedule {
        Schedule::start(Generator::Burst { size, every }, end)
    }

    pub(super) fn replay(offsets: Arc<[Nanos]>, end: Nanos) -> Schedule {
        Schedule::start(Generator::Replay { offsets }, end)
    }

    fn start(mut generator: Generator, end: Nanos) -> Schedule {
        let next_at = match &mut generator {
            Generator::Poisson(poisson) => poisson.draw(1),
            other => other.time_of(0),
        };
        Schedule { generator, end, next_number: 0, next_at, stride: 1, taken: 0 }
    }

    /// Advances by `steps` operation numbers.
    #[inline]
    fn advance(&mut self, steps: u64) {
        if steps == 0 || self.next_at == NEVER {
            return;
        }
        self.next_number = self.next_number.saturating_add(steps);
        let at = match &mut self.generator {
            Generator::Poisson(poisson) => poisson.draw(steps),
            other => other.time_of(self.next_number),
        };
        // Rounding must not change the order of arrivals.
        self.next_at = at.max(self.next_at);
    }
}

impl Iterator for Schedule {
    type Item = Arrival;

    #[inline]
    fn next(&mut self) -> Option<Arrival> {
        let arrival = self.peek()?;
        self.taken += 1;
        self.advance(self.stride);
        Some(arrival)
    }
}

impl Generator {
    /// The start of operation `number`, for plans in which it does not depend on earlier ones. Numbers must not
    /// decrease.
    #[inline]
    fn time_of(&mut self, number: u64) -> Nanos {
        match self {
            Generator::Equal { curve, piece } => curve.time_of(number, piece).unwrap_or(NEVER),
            Generator::Burst { size, every } if *size > 0 && *every > 0 => {
                (number / *size).checked_mul(*every).unwrap_or(NEVER)
            }
            Generator::Replay { offsets } => {
                usize::try_from(number).ok().and_then(|number| offsets.get(number).copied()).unwrap_or(NEVER)
            }
            Generator::Burst { .. } | Generator::Poisson(_) => NEVER,
        }
    }
}

impl Poisson {
    /// Draws `gaps` gaps and returns the time of the last one.
    #[inline]
    fn draw(&mut self, gaps: u64) -> Nanos {
        for _ in 0..gaps {
            let gap: f64 = Exp1.sample(&mut self.rng);
            self.position += gap;
            while self.position >= self.piece_operations {
                if !self.next_piece() {
                    return NEVER;
                }
            }
        }
        self.curve.piece(self.piece).map_or(NEVER, |piece| piece.time_after(self.position))
    }

    #[cold]
    fn next_piece(&mut self) -> bool {
        let Some(next) = self.curve.piece(self.piece + 1) else {
            return false;
        };
        self.position -= self.piece_operations;
        self.piece_operations = next.operations();
        self.piece += 1;
        true
    }
}
