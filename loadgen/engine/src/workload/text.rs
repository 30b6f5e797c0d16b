//! The text of values: `name:key:checksum:padding`.
//!
//! The name is the run's tag and the number of the operation that wrote the value; for preloaded records, it is the
//! tag, `p` and the number of the key. The checksum is CRC-32C, which processors compute in hardware, in eight
//! hexadecimal digits. It covers everything else, including the colons before it. Each value has random padding of its own, so
//! values do not compress together any better than alone.
//!
//! This detects a value under the wrong key, and any burst of up to 32 damaged bits. It does not protect against
//! deliberate changes. Writing into a large enough buffer does not allocate.

use record::values::{CHECKSUM_DIGITS, hex};

use super::random::{Random, Stream, mix_bits};

/// Length of a cell with both random and repetitive text: long enough for a compressor to exploit, short enough for
/// small values to contain both.
const CELL_BYTES: usize = 64;
/// The repetitive text.
const FILLER: u8 = b'.';

/// Generates values.
#[derive(Debug)]
pub(super) struct ValueFormat {
    tag: String,
    entropy: f64,
    random: Random,
}

impl ValueFormat {
    /// `entropy` is the share of random bytes in the padding, from zero to one.
    pub(super) fn new(tag: &str, entropy: f64, random: &Random) -> ValueFormat {
        ValueFormat { tag: tag.to_owned(), entropy, random: random.clone() }
    }

    /// Writes the value of operation `number` for `key`, with `size` bytes or as many as its header needs. Returns the
    /// length of its name, with which it starts. `kind` is written between tag and number.
    #[inline]
    pub(super) fn write(
        &self,
        buffer: &mut String,
        kind: &str,
        number: u64,
        key: &str,
        size: usize,
    ) -> usize {
        let mut digits = [0; 20];
        buffer.clear();
        buffer.reserve(size);
        buffer.push_str(&self.tag);
        buffer.push_str(kind);
        buffer.push_str(decimal(number, &mut digits));
        let name = buffer.len();
        buffer.push(':');
        buffer.push_str(key);
        buffer.push(':');
        let of_head = crc32c::crc32c(buffer.as_bytes());
        let checksum_at = buffer.len();
        let padding_at = checksum_at + CHECKSUM_DIGITS + 1;
        let mut bytes = std::mem::take(buffer).into_bytes();
        bytes.resize(size.max(padding_at), b':');
        // Values of different kinds may have the same number, but not the same head.
        let seed = mix_bits(self.random.word(Stream::Padding, number) ^ u64::from(of_head));
        self.pad(&mut bytes[padding_at..], seed);
        let checksum = crc32c::crc32c_append(of_head, &bytes[padding_at..]);
        bytes[checksum_at..][..CHECKSUM_DIGITS].copy_from_slice(&hex(checksum));
        *buffer = String::from_utf8(bytes).expect("only ASCII was added to a text");
        name
    }

    /// Fills `padding` with the text of this seed.
    #[inline]
    fn pad(&self, padding: &mut [u8], mut seed: u64) {
        let (words, rest) = padding.as_chunks_mut();
        words.fill_with(|| next_bytes(&mut seed));
        rest.copy_from_slice(&next_bytes(&mut seed)[..rest.len()]);
        padding.iter_mut().for_each(|byte| *byte = letter(*byte));
        if self.entropy < 1.0 {
            // Rounded from the start of the padding, so that the total is exact.
            let random_before = |at: usize| (at as f64 * self.entropy) as usize;
            for (cell, at) in padding.chunks_mut(CELL_BYTES).zip((0..).step_by(CELL_BYTES)) {
                let random = random_before(at + cell.len()) - random_before(at);
                cell.iter_mut().skip(random).for_each(|byte| *byte = FILLER);
            }
        }
    }
}

/// The generator wyrand, which takes one multiplication for eight bytes. With large values, it is most of the work of a load.
#[inline]
fn next_bytes(state: &mut u64) -> [u8; 8] {
    *state = state.wrapping_add(0xa076_1d64_78bd_642f);
    let product = u128::from(*state) * u128::from(*state ^ 0xe703_7ed1_a0b4_28db);
    ((product >> 64) as u64 ^ product as u64).to_le_bytes()
}

/// One of `-0-9A-Z_a-z` from the low six bits of a byte, because values are text. Without a table, the compiler computes many at once.
#[inline]
fn letter(byte: u8) -> u8 {
    let rank = byte & 63;
    // The gaps in ASCII before these ranks.
    let gap = |from: u8, width: u8| if rank >= from { width } else { 0 };
    b'-' + rank + gap(1, 2) + gap(11, 7) + gap(37, 4) + gap(38, 1)
}

/// Formats a number in decimal, at the end of `digits`.
#[inline]
pub(super) fn decimal(mut number: u64, digits: &mut [u8; 20]) -> &str {
    let mut at = digits.len();
    loop {
        at -= 1;
        digits[at] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            break;
        }
    }
    std::str::from_utf8(&digits[at..]).expect("decimal digits are ASCII")
}

#[cfg(test)]
mod tests {
    use record::values::name_of;

    use super::*;

    fn value_format(entropy: f64) -> ValueFormat {
        ValueFormat::new("t-", entropy, &Random::new(1))
    }

    #[test]
    fn numbers_are_formatted_like_the_standard_library() {
        for number in [0, 1, 9, 10, 99, 100, 1_234_567_890, u64::MAX - 1, u64::MAX] {
            assert_eq!(decimal(number, &mut [0; 20]), number.to_string());
            assert_eq!(hex(number as u32), format!("{:08x}", number as u32).as_bytes());
        }
    }

    #[test]
    fn the_checksum_is_crc32c() {
        // The check value of the CRC-32C catalogue entry.
        assert_eq!(crc32c::crc32c(b"123456789"), 0xe306_9283);
        let mut buffer = String::new();
        let name = value_format(1.0).write(&mut buffer, "", 12, "k1", 0);
        assert_eq!(&buffer[..name], "t-12");
        let expected = crc32c::crc32c(b"t-12:k1:");
        assert_eq!(buffer, format!("t-12:k1:{expected:08x}:"));
    }

    #[test]
    fn values_have_their_size_and_are_never_truncated() {
        let value_format = value_format(1.0);
        let mut buffer = String::from("left over");
        for number in [0, 7, 12_345_678_901] {
            for size in [0, 18, 64, 255, 256, 1000, 65_537, 200_000, 1 << 20] {
                let name = value_format.write(&mut buffer, "p", number, "key-1", size);
                let head = name + ":key-1:".len() + CHECKSUM_DIGITS + 1;
                assert_eq!(buffer.len(), size.max(head));
                assert_eq!(name_of("key-1", &buffer), Some(format!("t-p{number}").as_str()));
            }
        }
    }

    #[test]
    fn any_damage_is_detected() {
        let mut buffer = String::new();
        value_format(0.5).write(&mut buffer, "", 41, "k3", 256);
        assert_eq!(name_of("k3", &buffer), Some("t-41"));
        for key in ["", "k", "k33", "k4", "k3:"] {
            assert_eq!(name_of(key, &buffer), None, "{key}");
        }
        for value in
            ["", ":", "::", "bar", "a:k3:", "a:k3:0000000", "a:k3:00000000", "a:k3:00000000:", "ä:k3:ö:"]
        {
            assert_eq!(name_of("k3", value), None, "{value}");
        }
        for end in 0..buffer.len() {
            assert_eq!(name_of("k3", &buffer[..end]), None, "cut at {end}");
        }
        for at in 0..buffer.len() {
            for bit in 0..7 {
                let mut bytes = buffer.clone().into_bytes();
                bytes[at] ^= 1 << bit;
                let damaged = String::from_utf8_lossy(&bytes);
                assert_eq!(name_of("k3", &damaged), None, "byte {at}, bit {bit}");
            }
        }
        assert_eq!(name_of("k3", &buffer.replace("t-41", "t-42")), None);
        assert_eq!(name_of("k3", &format!("{buffer}.")), None);
    }

    /// Order-0 entropy in bits per byte, and the share of bytes in runs of at least four.
    fn compressibility(text: &str) -> (f64, f64) {
        let mut counts = [0_u64; 256];
        for byte in text.bytes() {
            counts[usize::from(byte)] += 1;
        }
        let total = text.len() as f64;
        let bits = counts.iter().filter(|count| **count > 0).map(|count| {
            let share = *count as f64 / total;
            -share * share.log2()
        });
        let runs = text.as_bytes().chunk_by(|one, two| one == two);
        let in_runs: usize = runs.map(<[u8]>::len).filter(|length| *length >= 4).sum();
        (bits.sum(), in_runs as f64 / total)
    }

    #[test]
    fn padding_has_the_configured_entropy() {
        for entropy in [0.0, 0.1, 0.25, 0.5, 0.75, 1.0_f64] {
            let value_format = value_format(entropy);
            let mut all = String::new();
            let mut buffer = String::new();
            for number in 0..500 {
                let name = value_format.write(&mut buffer, "", number, "k1", 1000);
                all.push_str(&buffer[name + 13..]);
            }
            let (bits, in_runs) = compressibility(&all);
            let h = |share: f64| if share > 0.0 { -share * share.log2() } else { 0.0 };
            // Six bits for each random byte, plus the entropy of the choice between both kinds.
            let expected = 6.0 * entropy + h(entropy) + h(1.0 - entropy);
            assert!((bits - expected).abs() < 0.05, "{entropy}: {bits} bits, not {expected}");
            assert!((in_runs - (1.0 - entropy)).abs() < 0.02, "{entropy}: {in_runs} in runs");
        }
    }

    #[test]
    fn small_values_have_the_configured_entropy() {
        let value_format = value_format(0.5);
        let mut buffer = String::new();
        for number in 0..1000 {
            let name = value_format.write(&mut buffer, "", number, "k1", 256);
            let padding = &buffer[name + 13..];
            let letters = padding.bytes().filter(|byte| *byte != FILLER).count() as f64;
            let share = letters / padding.len() as f64;
            assert!((share - 0.5).abs() < 0.1, "{number}: {share}");
        }
    }

    #[test]
    fn each_six_bits_have_a_letter_of_their_own() {
        let all = Vec::from_iter((0xc0..=0xff).map(letter));
        assert_eq!(all, b"-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz");
    }

    /// A compressor with a long window finds text that is repeated anywhere, as in a snapshot or a backup.
    #[test]
    fn no_padding_is_repeated_within_a_value_or_between_values() {
        let (value_format, mut buffer) = (value_format(1.0), String::new());
        let mut seen = std::collections::HashSet::new();
        let small = (0..100).flat_map(|number| [("", number, 500), ("p", number, 500)]);
        for (kind, number, size) in small.chain([("", 100, 100_000)]) {
            let name = value_format.write(&mut buffer, kind, number, "k1", size);
            for piece in buffer.as_bytes()[name + 13..].windows(10) {
                assert!(seen.insert(piece.to_vec()), "{kind}{number}");
            }
        }
    }
}
