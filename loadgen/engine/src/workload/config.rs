//! The configuration of a workload, and its validation. A valid configuration never causes errors later.

use record::values::CHECKSUM_DIGITS;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::keys::KeyChoice;
use super::mix::Mix;
use super::sizes::ValueSize;

/// Longest key that the generator makes. A store may have a lower limit.
pub const KEY_BYTES_MAX: usize = 4096;
/// Largest value that the generator makes: each operation in flight has its own copy. A store may have a lower limit.
pub(super) const VALUE_BYTES_MAX: usize = 64 << 20;
/// Most records: beyond this, floating-point numbers cannot represent every key number.
const KEYS_MAX: u64 = 1 << 53;
/// Most keys per scan.
const SCAN_LENGTH_MAX: u32 = 10_000;
/// Digits reserved for the operation number in the smallest value.
const NUMBER_DIGITS: usize = 10;

/// Configuration of a workload.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct WorkloadConfig {
    /// Weights of the operations.
    pub mix: Mix,
    /// Number of records, the keys that exist from the start. Inserts add further keys.
    pub keys: u64,
    /// How operations choose their keys.
    pub key_choice: KeyChoice,
    /// Prefix of every key, followed by the key's number. Each run on the same store needs its own prefix, because a
    /// history cannot be checked if keys already had values.
    pub key_prefix: String,
    /// Length of each key in bytes: numbers are padded with leading zeros. By default they are not padded. Inserted
    /// keys are longer if their number does not fit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_size: Option<usize>,
    /// Size of each value in bytes. A value is longer if its header does not fit, which can happen late in a run.
    pub value_size: ValueSize,
    /// Share of random bytes in the padding of values, from 0 to 1; the rest is repetitive. Random bytes are letters
    /// with six bits of entropy, so even at 1 a value can be compressed to three quarters.
    pub entropy: f64,
    /// Most keys per scan; all lengths from 1 up to this are equally likely.
    pub scan_length_max: u32,
    /// Prefix of every value, followed by the number of the operation that wrote it. Each run on the same store needs
    /// its own tag, so that values of different runs are not confused.
    pub tag: String,
}

impl Default for WorkloadConfig {
    fn default() -> Self {
        WorkloadConfig {
            mix: Mix::default(),
            keys: 1000,
            key_choice: KeyChoice::default(),
            key_prefix: "k".into(),
            key_size: None,
            value_size: ValueSize::default(),
            entropy: 1.0,
            scan_length_max: 100,
            tag: "v".into(),
        }
    }
}

impl WorkloadConfig {
    /// Validates the configuration. Returns the size of the smallest value that has room for a header with checksum.
    pub(super) fn check(&self) -> Result<usize, WorkloadError> {
        check_text("key prefix", &self.key_prefix, "")?;
        // A colon ends the name of a value.
        check_text("tag", &self.tag, ":")?;
        let longest = self.longest_key()?;
        self.key_choice.check()?;
        if !(0.0..=1.0).contains(&self.entropy) {
            return Err(WorkloadError::BadSetting {
                what: "entropy",
                text: self.entropy.to_string(),
                problem: "must be from 0 (repetitive) to 1 (random)".into(),
            });
        }
        if !(1..=SCAN_LENGTH_MAX).contains(&self.scan_length_max) {
            return Err(WorkloadError::BadSetting {
                what: "longest scan",
                text: self.scan_length_max.to_string(),
                problem: format!("must be from 1 to {SCAN_LENGTH_MAX} keys"),
            });
        }
        let needed = self.tag.len() + NUMBER_DIGITS + longest + CHECKSUM_DIGITS + 3;
        self.value_size.check(needed)?;
        Ok(needed)
    }

    /// Length of the longest record key in bytes.
    fn longest_key(&self) -> Result<usize, WorkloadError> {
        let Some(last_key) = self.keys.checked_sub(1) else {
            return Err(WorkloadError::NoKeys);
        };
        if self.keys > KEYS_MAX {
            return Err(WorkloadError::TooManyKeys { asked: self.keys });
        }
        let needed = self.key_prefix.len() + last_key.to_string().len();
        let longest = self.key_size.unwrap_or(needed);
        if longest > KEY_BYTES_MAX {
            return Err(WorkloadError::KeyTooLong { longest });
        }
        if longest < needed {
            return Err(WorkloadError::KeyTooSmall { asked: longest, needed });
        }
        Ok(longest)
    }
}

/// Why a workload configuration is invalid.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum WorkloadError {
    /// No operation has a weight above zero.
    #[error(
        "the mix is empty: give a weight above zero to at least one of get, put, insert, cas, delete, scan and rmw"
    )]
    EmptyMix,
    /// There is no key.
    #[error("a workload needs at least one key")]
    NoKeys,
    /// There are too many keys to number them.
    #[error("{asked} keys are too many: use at most {KEYS_MAX}")]
    TooManyKeys {
        /// Requested number of keys.
        asked: u64,
    },
    /// The longest key exceeds the generator's limit.
    #[error(
        "keys would be up to {longest} bytes long, but the limit of the load generator is {KEY_BYTES_MAX}: \
         shorten the key prefix or the key size"
    )]
    KeyTooLong {
        /// Length of the longest key in bytes.
        longest: usize,
    },
    /// Prefix and number do not fit into the key size.
    #[error(
        "a key of {} is too short for prefix and number, which need {needed}: shorten the key prefix",
        record::format::count(asked, "byte")
    )]
    KeyTooSmall {
        /// Requested key size.
        asked: usize,
        /// Smallest possible key size.
        needed: usize,
    },
    /// The prefix or the tag contains invalid characters.
    #[error(
        "the {what} `{text}` may contain only printable ASCII characters except quotes, backslash and space, and a tag no `:`"
    )]
    BadText {
        /// Name of the setting.
        what: &'static str,
        /// Value of the setting.
        text: String,
    },
    /// A setting is invalid.
    #[error("the {what} `{text}` {problem}")]
    BadSetting {
        /// Name of the setting.
        what: &'static str,
        /// Value of the setting.
        text: String,
        /// What is wrong.
        problem: String,
    },
    /// A value is too small for its header.
    #[error(
        "a value of {} is too small for its header: use at least {needed} \
         (tag, operation number, key and checksum)",
        record::format::count(asked, "byte")
    )]
    ValueTooSmall {
        /// Requested size.
        asked: usize,
        /// Smallest possible size.
        needed: usize,
    },
    /// A value exceeds the generator's limit.
    #[error("a value of {asked} bytes exceeds the limit of the load generator ({VALUE_BYTES_MAX} bytes)")]
    ValueTooLarge {
        /// Requested size.
        asked: usize,
    },
}

fn check_text(what: &'static str, text: &str, reserved: &str) -> Result<(), WorkloadError> {
    let allowed = |c: char| c.is_ascii_graphic() && !matches!(c, '"' | '\'' | '\\') && !reserved.contains(c);
    if text.chars().all(allowed) {
        Ok(())
    } else {
        Err(WorkloadError::BadText { what, text: text.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_value_holds_tag_number_key_and_checksum() {
        assert_eq!(WorkloadConfig::default().check(), Ok(26));
    }

    #[test]
    fn invalid_workloads_are_refused_with_a_reason() {
        type Change = fn(&mut WorkloadConfig);
        let cases: [(Change, &str); 15] = [
            (|c| c.value_size = 8.into(), "at least 26"),
            (|c| c.value_size = (65 << 20).into(), "exceeds the limit of the load generator"),
            (|c| c.value_size = ValueSize::Range(64, 32), "smaller size"),
            (|c| c.keys = 0, "at least one key"),
            (|c| c.keys = (1 << 53) + 1, "use at most"),
            (|c| c.tag = "a:b".into(), "tag `a:b`"),
            (|c| c.key_prefix = "a b".into(), "key prefix"),
            (|c| c.key_prefix = "ä".into(), "key prefix"),
            (|c| c.tag = "\"".into(), "the tag"),
            (|c| c.key_prefix = "p".repeat(5000), "shorten"),
            (|c| c.key_size = Some(3), "which need 4: shorten the key prefix"),
            (|c| c.key_size = Some(4097), "the load generator is 4096"),
            (|c| c.key_choice = KeyChoice::Zipfian { theta: 0.0 }, "skew above zero"),
            (|c| c.entropy = f64::NAN, "entropy `NaN` must be from 0"),
            (|c| c.scan_length_max = 0, "longest scan `0` must be from 1 to 10000"),
        ];
        for (change, reason) in cases {
            let mut config = WorkloadConfig::default();
            change(&mut config);
            let error = config.check().unwrap_err().to_string();
            assert!(error.contains(reason), "{reason}: {error}");
        }
    }
}
