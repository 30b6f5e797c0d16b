//! Decides which unsynced changes survive a power cut.

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

/// What survives a power cut. By default nothing does.
#[derive(Default)]
pub struct Survival<'a> {
    /// With torn writes: the probability that a sector survives, and the random number generator.
    torn: Option<(f64, &'a mut ChaCha8Rng)>,
}

impl<'a> Survival<'a> {
    /// Each unsynced sector survives with this probability. If it is 0, nothing else survives either.
    pub fn of_sectors(probability: f64, rng: &'a mut ChaCha8Rng) -> Survival<'a> {
        Survival { torn: (probability > 0.0).then_some((probability, rng)) }
    }

    /// Whether the next sector survives.
    pub(super) fn sector(&mut self) -> bool {
        let torn = self.torn.as_mut();
        torn.is_some_and(|(probability, rng)| rng.random_bool(*probability))
    }

    /// Whether the new length of a file survives. It is metadata, which the file system writes separately.
    pub(super) fn length(&mut self) -> bool {
        self.torn.as_mut().is_some_and(|(_, rng)| !rng.random_bool(0.5))
    }

    /// How many changes of names survive. They are the oldest ones, as in a journaling file system.
    pub(super) fn names(&mut self, changes: usize) -> usize {
        let torn = self.torn.as_mut();
        torn.map_or(0, |(_, rng)| rng.random_range(0..=changes))
    }
}
