//! Draws the arguments of clients with [`Arguments::Varied`](super::Arguments::Varied).

use std::time::Duration;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::KEY_BYTES_MAX;

/// How many keys a client remembers.
const SEEN_MAX: usize = 64;

/// A number from `low` to `high`. Each power of two is as likely as the next, and both ends are likelier than their neighbours.
pub(super) fn magnitude(rng: &mut ChaCha8Rng, low: u64, high: u64) -> u64 {
    let high = high.max(low).max(1);
    let bits = rng.random_range(low.max(1).ilog2()..=high.ilog2());
    rng.random_range(1_u64 << bits..2 << bits).clamp(low, high)
}

/// A duration from `low` to `high`, drawn like a [`magnitude`].
pub(super) fn duration(rng: &mut ChaCha8Rng, low: Duration, high: Duration) -> Duration {
    Duration::from_micros(magnitude(rng, low.as_micros() as u64, high.as_micros() as u64))
}

pub(super) fn one_of<T: Copy>(rng: &mut ChaCha8Rng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())]
}

/// A sample of the keys that a client has seen, each with the index of a change. Recent ones are likelier.
#[derive(Default)]
pub(super) struct SeenKeys(Vec<(String, u64)>);

impl SeenKeys {
    pub(super) fn add(&mut self, rng: &mut ChaCha8Rng, key: &str, index: u64) {
        let seen = (key.to_owned(), index);
        if self.0.len() < SEEN_MAX {
            self.0.push(seen);
        } else {
            self.0[rng.random_range(0..SEEN_MAX)] = seen;
        }
    }

    /// The index of one of the changes.
    pub(super) fn index(&self, rng: &mut ChaCha8Rng) -> Option<u64> {
        self.any(rng).map(|(_, index)| *index)
    }

    /// A text that begins with `prefix`, at or next to a key: the key, a part of it, its successor, or the longest text after it.
    pub(super) fn near_key(&self, rng: &mut ChaCha8Rng, prefix: &str) -> String {
        let key = self.any(rng).map(|(key, _)| key.as_str());
        let mut text = key.filter(|key| key.starts_with(prefix)).unwrap_or(prefix).to_owned();
        let room = KEY_BYTES_MAX.saturating_sub(text.len());
        match rng.random_range(0..16) {
            0 => text.push_str(&"~".repeat(room)),
            1 | 2 => text.push_str(&"\0".repeat(room.min(1))),
            3..9 => {}
            _ => {
                for _ in 0..rng.random_range(1..=3) {
                    if text.len() > prefix.len() {
                        text.pop();
                    }
                }
            }
        }
        text
    }

    fn any(&self, rng: &mut ChaCha8Rng) -> Option<&(String, u64)> {
        self.0.get(rng.random_range(0..self.0.len().max(1)))
    }
}
