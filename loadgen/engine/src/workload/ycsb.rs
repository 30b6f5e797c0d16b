//! YCSB's `ScrambledZipfianGenerator`, including its flaws, for results that can be compared with YCSB's.
//!
//! The generator samples a rank from ten billion items by the method of Gray et al. (*Quickly Generating Billion-Record Synthetic
//! Databases*, SIGMOD 1994) with a precomputed sum, hashes the rank with FNV-1a, and takes the remainder by the actual number of keys. With
//! few keys, the distribution is therefore much flatter than its `theta` of 0.99 suggests (YCSB issue 1495), and several ranks share a key
//! while other keys have none.
//!
//! The same random fraction gives the same key as in YCSB's class. YCSB's `CoreWorkload` also adds the number of
//! expected inserts, and one more, to the number of keys; that is not reproduced here.

use super::random::unit;

/// The class has `ITEM_COUNT` items counted from 0 *inclusive*, hence one more.
const ITEMS: f64 = 10_000_000_001.0;
/// `ZETAN` in the class: the sum of `k^-0.99` over all items.
const ZETA: f64 = 26.469_028_201_783_02;
const THETA: f64 = 0.99;
const FNV_OFFSET_BASIS: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x0000_0100_0000_01b3;

/// The generator for a given number of keys.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct ScrambledZipfian {
    keys: u64,
    alpha: f64,
    eta: f64,
    /// Upper end of the second rank, before division by the sum.
    second: f64,
}

impl ScrambledZipfian {
    /// A generator for `keys`, which must be at least one.
    pub(super) fn over(keys: u64) -> ScrambledZipfian {
        let second = 1.0 + 0.5_f64.powf(THETA);
        ScrambledZipfian {
            keys,
            alpha: 1.0 / (1.0 - THETA),
            eta: (1.0 - (2.0 / ITEMS).powf(1.0 - THETA)) / (1.0 - second / ZETA),
            second,
        }
    }

    /// The key for a random word, whose upper 53 bits correspond to the result of Java's `nextDouble`.
    #[inline]
    pub(super) fn key(&self, word: u64) -> u64 {
        hash(self.rank(unit(word))) % self.keys
    }

    fn rank(&self, fraction: f64) -> u64 {
        let point = fraction * ZETA;
        if point < 1.0 {
            0
        } else if point < self.second {
            1
        } else {
            (ITEMS * (self.eta * fraction - self.eta + 1.0).powf(self.alpha)) as u64
        }
    }
}

/// YCSB's `Utils.fnvhash64`: the absolute value of FNV-1a over the eight bytes in little-endian order, as a signed
/// number. (For one hash in 2^64, Java's absolute value is negative; here it is not.)
fn hash(number: u64) -> u64 {
    let mut hash = FNV_OFFSET_BASIS;
    for byte in number.to_le_bytes() {
        hash = (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
    }
    (hash as i64).unsigned_abs()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::random::{Random, Stream};

    #[test]
    fn hashes_are_those_in_the_names_of_ycsbs_first_records() {
        // YCSB's record names are `user` and this hash of 0, 1, 2.
        assert_eq!(hash(0), 6_284_781_860_667_377_211);
        assert_eq!(hash(1), 8_517_097_267_634_966_620);
        assert_eq!(hash(2), 1_820_151_046_732_198_393);
    }

    /// A literal transcription of the published Java code, with the same types and order and without precomputed
    /// values.
    fn as_published(u: f64, item_count: i64) -> i64 {
        let pow = f64::powf;
        let (min, max) = (0_i64, 10_000_000_000_i64);
        let items = max - min + 1;
        let theta = 0.99;
        let zeta2theta = 1.0 / pow(1.0, theta) + 1.0 / pow(2.0, theta);
        let zetan = 26.46902820178302;
        let alpha = 1.0 / (1.0 - theta);
        let eta = (1.0 - pow(2.0 / items as f64, 1.0 - theta)) / (1.0 - zeta2theta / zetan);
        let uz = u * zetan;
        let drawn: i64 = if uz < 1.0 {
            0
        } else if uz < 1.0 + pow(0.5, theta) {
            1
        } else {
            (items as f64 * pow(eta * u - eta + 1.0, alpha)) as i64
        };
        let mut hashval = 0xCBF2_9CE4_8422_2325_u64 as i64;
        let mut val = drawn;
        for _ in 0..8 {
            let octet = val & 0xff;
            val >>= 8;
            hashval ^= octet;
            hashval = hashval.wrapping_mul(1_099_511_628_211);
        }
        hashval.wrapping_abs() % item_count
    }

    #[test]
    fn keys_are_those_of_the_published_algorithm() {
        let random = Random::new(1);
        for keys in [1, 7, 1000, 1_000_000] {
            let generator = ScrambledZipfian::over(keys);
            for number in 0..20_000 {
                let word = random.word(Stream::Key, number);
                let expected = as_published((word >> 11) as f64 / 9_007_199_254_740_992.0, keys as i64);
                assert_eq!(generator.key(word) as i64, expected, "{number} of {keys}");
            }
        }
    }

    #[test]
    fn the_first_ranks_are_as_frequent_as_their_sum_says() {
        // 1 / 26.469 is 3.778 %, while the exact distribution over a thousand keys gives 12.9 %: the flatness described
        // above.
        let generator = ScrambledZipfian::over(1000);
        assert_eq!(generator.rank(0.0377), 0);
        assert_eq!(generator.rank(0.0379), 1);
        assert_eq!(generator.rank(0.0567), 1);
        assert_eq!(generator.rank(0.0569), 2);
        // Rounding may give one extra rank at the end, as in YCSB; it is hashed like any other.
        assert!(generator.rank(1.0 - f64::EPSILON) <= 10_000_000_001);
    }
}
