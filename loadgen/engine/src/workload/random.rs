//! Stateless random numbers: each word is a function of seed, stream and number, and can be computed in any order.
//!
//! Each [`Stream`] uses the generator by Steele, Lea and Flood (*Fast Splittable Pseudorandom Number
//! Generators*, OOPSLA 2014), with its own start and odd step (*gamma*) drawn from the seed. Word `n` is the finaliser
//! of `start + n * gamma`, so any `n` is as cheap as the next one. The finaliser is Stafford's variant 13 of
//! MurmurHash3's, as in SplitMix64. Results are the same on every platform. Not for cryptography.

/// The purpose of a random word. Streams are statistically independent. Their order determines the words of a seed, so
/// new ones must be added at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stream {
    /// Kind of operation.
    Operation,
    /// Choice of the key.
    Key,
    /// Size of the value.
    Size,
    /// Second word for value sizes that need two.
    SizeSecond,
    /// Length of a scan.
    Scan,
    /// Padding text.
    Padding,
    /// Size of a preloaded record.
    Record,
    /// Second word for record sizes that need two.
    RecordSecond,
}

const STREAMS: usize = Stream::RecordSecond as usize + 1;

/// 2^64 divided by the golden ratio, the step of SplitMix64.
const GOLDEN_GAMMA: u64 = 0x9e37_79b9_7f4a_7c15;

/// The random streams of a seed.
#[derive(Debug, Clone)]
pub(super) struct Random {
    streams: [(u64, u64); STREAMS],
}

impl Random {
    /// The streams of `seed`.
    pub(super) fn new(seed: u64) -> Random {
        let mut state = mix_bits(seed);
        let mut next = || {
            state = state.wrapping_add(GOLDEN_GAMMA);
            finalise(state)
        };
        Random { streams: std::array::from_fn(|_| (next(), odd_gamma(next()))) }
    }

    /// Word `number` of a stream.
    #[inline]
    pub(super) fn word(&self, stream: Stream, number: u64) -> u64 {
        let (start, gamma) = self.streams[stream as usize];
        finalise(start.wrapping_add(number.wrapping_mul(gamma)))
    }
}

/// Derives an odd step with enough bit transitions (section 5 of the paper).
fn odd_gamma(word: u64) -> u64 {
    let gamma = word | 1;
    if (gamma ^ (gamma >> 1)).count_ones() < 24 { gamma ^ 0xaaaa_aaaa_aaaa_aaaa } else { gamma }
}

#[inline]
fn finalise(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// SplitMix64: spreads consecutive numbers over all bits. Also derives another word when a sample is rejected.
#[inline]
pub(crate) fn mix_bits(number: u64) -> u64 {
    finalise(number.wrapping_add(GOLDEN_GAMMA))
}

/// Maps a word to a number below `limit`, with a negligible bias of at most `limit / 2^64`.
#[inline]
pub(crate) fn below(word: u64, limit: u64) -> u64 {
    ((u128::from(word) * u128::from(limit)) >> 64) as u64
}

/// Maps a word to a fraction in [0, 1) with 53 bits.
#[inline]
pub(super) fn unit(word: u64) -> f64 {
    const STEP: f64 = 1.0 / (1_u64 << 53) as f64;
    (word >> 11) as f64 * STEP
}

/// Maps two words to a sample of the standard normal distribution (Box and Muller 1958).
pub(super) fn normal(one: u64, two: u64) -> f64 {
    let radius = (-2.0 * (1.0 - unit(one)).ln()).sqrt();
    radius * (std::f64::consts::TAU * unit(two)).cos()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::statistics::{chi_square_z, z_of_share};

    const ALL: [Stream; STREAMS] = [
        Stream::Operation,
        Stream::Key,
        Stream::Size,
        Stream::SizeSecond,
        Stream::Scan,
        Stream::Padding,
        Stream::Record,
        Stream::RecordSecond,
    ];

    #[test]
    fn splitmix_matches_its_reference_implementation() {
        // The first outputs for seed 1234567, as listed with the reference implementation.
        let mut state = 1_234_567_u64;
        let words: Vec<u64> = (0..3)
            .map(|_| {
                let word = mix_bits(state);
                state = state.wrapping_add(GOLDEN_GAMMA);
                word
            })
            .collect();
        assert_eq!(words, [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423]);
    }

    #[test]
    fn every_byte_of_every_stream_is_uniform_for_small_seeds() {
        for seed in [0, 1, 2, 3, u64::MAX] {
            let random = Random::new(seed);
            for stream in ALL {
                let mut counts = vec![[0_u64; 256]; 8];
                for number in 0..20_000 {
                    for (place, byte) in random.word(stream, number).to_le_bytes().into_iter().enumerate() {
                        counts[place][usize::from(byte)] += 1;
                    }
                }
                for (place, counts) in counts.iter().enumerate() {
                    let z = chi_square_z(counts, |_| 1.0 / 256.0);
                    assert!(z.abs() < 5.0, "seed {seed} {stream:?} byte {place}: z = {z}");
                }
            }
        }
    }

    /// Checks that each bit of one word equals the same bit of the other half of the time.
    fn assert_unrelated(what: &str, pairs: impl Iterator<Item = (u64, u64)>) {
        let mut agree = [0_u64; 64];
        let mut total = 0;
        for (one, two) in pairs {
            total += 1;
            for (bit, agree) in agree.iter_mut().enumerate() {
                *agree += (!(one ^ two) >> bit) & 1;
            }
        }
        for (bit, agree) in agree.into_iter().enumerate() {
            let z = z_of_share(agree, total, 0.5);
            assert!(z.abs() < 5.0, "{what}, bit {bit}: z = {z}");
        }
    }

    #[test]
    fn neighbours_in_number_stream_and_seed_are_unrelated() {
        let (random, next_seed) = (Random::new(7), Random::new(8));
        for lag in [1, 2, 3, 64, 1 << 32] {
            assert_unrelated(
                "numbers",
                (0..20_000).map(|n| (random.word(Stream::Key, n), random.word(Stream::Key, n + lag))),
            );
        }
        for (at, one) in ALL.into_iter().enumerate() {
            assert_unrelated("seeds", (0..20_000).map(|n| (random.word(one, n), next_seed.word(one, n))));
            for two in ALL.into_iter().skip(at + 1) {
                assert_unrelated("streams", (0..20_000).map(|n| (random.word(one, n), random.word(two, n))));
            }
        }
        let mut seeds = Vec::new();
        for seed in 0..20_000 {
            let one = Random::new(seed).word(Stream::Key, 0);
            seeds.push((one, Random::new(seed + 1).word(Stream::Key, 0)));
        }
        assert_unrelated("first words of seeds", seeds.into_iter());
        assert_unrelated(
            "draw and redraw",
            (0..20_000).map(|n| {
                let word = random.word(Stream::Key, n);
                (word, mix_bits(word))
            }),
        );
    }

    #[test]
    fn the_independence_test_detects_a_weak_generator() {
        let related = std::panic::catch_unwind(|| {
            // A multiplicative generator without a finaliser: its low bits alternate.
            assert_unrelated("weak", (0..20_000_u64).map(|n| (n * 5, (n + 1) * 5)));
        });
        assert!(related.is_err());
    }

    #[test]
    fn fractions_stay_below_one_and_normal_draws_have_their_moments() {
        assert_eq!(unit(0), 0.0);
        assert!(unit(u64::MAX) < 1.0);
        assert_eq!((below(u64::MAX, 10), below(0, 10), below(u64::MAX, 1)), (9, 0, 0));
        let random = Random::new(3);
        let total = 200_000_u32;
        let (mut sum, mut squares) = (0.0, 0.0);
        for n in 0..u64::from(total) {
            let draw = normal(random.word(Stream::Size, n), random.word(Stream::SizeSecond, n));
            sum += draw;
            squares += draw * draw;
        }
        // Standard errors: 1 / sqrt(n) = 0.0022 for the mean, sqrt(2 / n) = 0.0032 for the variance.
        let mean = sum / f64::from(total);
        assert!(mean.abs() < 0.0112, "{mean}");
        let variance = squares / f64::from(total);
        assert!((variance - 1.0).abs() < 0.016, "{variance}");
        assert!(normal(u64::MAX, 0).is_finite() && normal(0, u64::MAX).is_finite());
    }
}
