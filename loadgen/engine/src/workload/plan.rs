//! The workload: operations, keys, sizes and values by number.
//!
//! The same arguments always give the same result. Only functions that return text allocate.

use std::sync::Arc;

use record::Operation;

use super::config::{WorkloadConfig, WorkloadError};
use super::mix::MixTable;
use super::names::KeyNames;
use super::random::{Random, Stream, below};
use super::sampler::Sampler;
use super::sizes::SizeTable;
use super::text::ValueFormat;

/// Marks preloaded values, between tag and number in their names.
const RECORD: &str = "p";

/// One operation of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Planned {
    /// The operation's number, from zero.
    pub number: u64,
    /// Kind of operation.
    pub operation: Operation,
    /// Position of the operation's key among the keys known to exist: for records, the number of the key; for inserted keys, see
    /// [`Inserts::key_at`](super::Inserts::key_at). `None` for an insert, which gets a new key from
    /// [`Inserts::start`](super::Inserts::start).
    pub key: Option<u64>,
}

/// Result of verifying a value that was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Inspected {
    /// The value is intact and belongs to the key. The text is its short name, which identifies its write in the
    /// history.
    Intact(String),
    /// The value was never written to this key.
    Corrupt,
}

/// A workload that returns operations and values by number.
#[derive(Debug)]
pub struct Workload {
    config: WorkloadConfig,
    random: Random,
    mix: MixTable,
    sampler: Sampler,
    sizes: SizeTable,
    value_format: ValueFormat,
    names: KeyNames,
}

impl Workload {
    /// Validates the configuration and prepares the keys.
    pub fn new(config: WorkloadConfig, seed: u64) -> Result<Workload, WorkloadError> {
        let smallest = config.check()?;
        let random = Random::new(seed);
        Ok(Workload {
            mix: MixTable::new(&config.mix),
            sampler: Sampler::new(&config.key_choice, config.keys),
            sizes: SizeTable::new(&config.value_size, smallest),
            value_format: ValueFormat::new(&config.tag, config.entropy, &random),
            names: KeyNames::new(&config.key_prefix, config.key_size, config.keys),
            random,
            config,
        })
    }

    /// The configuration.
    pub fn config(&self) -> &WorkloadConfig {
        &self.config
    }

    /// The kind of operation `number`, which depends only on the seed.
    #[inline]
    pub fn kind(&self, number: u64) -> Operation {
        self.mix.pick(self.random.word(Stream::Operation, number))
    }

    /// Operation `number`. `known` is the number of keys known to exist ([`Inserts::known`](super::Inserts::known)), at least the number of
    /// records; only distributions that prefer new keys use it. Apart from that, the result depends only on the seed.
    #[inline]
    pub fn operation(&self, number: u64, known: u64) -> Planned {
        let operation = self.kind(number);
        let key = match operation {
            Operation::Insert => None,
            _ => Some(self.sampler.key(number, self.random.word(Stream::Key, number), known)),
        };
        Planned { number, operation, key }
    }

    /// The number of keys that operation `number` reads if it is a scan.
    pub fn scan_length(&self, number: u64) -> u32 {
        let word = self.random.word(Stream::Scan, number);
        1 + below(word, u64::from(self.config.scan_length_max)) as u32
    }

    /// Number of the key that insert `ordinal`, counted from zero, creates.
    pub fn insert_key(&self, ordinal: u64) -> u64 {
        self.config.keys.saturating_add(ordinal)
    }

    /// Number of records, the keys that exist without inserts.
    pub fn key_count(&self) -> u64 {
        self.config.keys
    }

    /// Name of a key; cached for the first records.
    pub fn key(&self, number: u64) -> Arc<str> {
        self.names.name(number)
    }

    /// Names of all records, by number.
    pub fn keys(&self) -> impl Iterator<Item = Arc<str>> {
        (0..self.config.keys).map(|number| self.key(number))
    }

    /// Replaces the contents of `buffer` with the name of a key.
    pub fn key_name(&self, number: u64, buffer: &mut String) {
        self.names.write(buffer, number);
    }

    /// Size of the value that operation `number` writes, unless its header needs more.
    #[inline]
    pub fn value_size(&self, number: u64) -> usize {
        let random = &self.random;
        let one = random.word(Stream::Size, number);
        self.sizes.draw(one, || random.word(Stream::SizeSecond, number))
    }

    /// Replaces the contents of `buffer` with the value that operation `number` writes to `key`. Returns its short name
    /// for the history, with which the value starts.
    #[inline]
    pub fn value_into<'a>(&self, buffer: &'a mut String, number: u64, key: &str) -> &'a str {
        let name = self.value_format.write(buffer, "", number, key, self.value_size(number));
        &buffer[..name]
    }

    /// The value that operation `number` writes to `key`, and its short name for the history.
    pub fn value(&self, number: u64, key: &str) -> (String, String) {
        let mut value = String::new();
        let name = self.value_into(&mut value, number, key).to_owned();
        (value, name)
    }

    /// The value that operation `number` writes to `key` after this many `refusals`. It differs from all other values.
    pub(crate) fn value_after(&self, refusals: u32, number: u64, key: &str) -> String {
        let (mut value, kind) = (String::new(), format!("r{refusals}-"));
        self.value_format.write(&mut value, &kind, number, key, self.value_size(number));
        value
    }

    /// Replaces the contents of `buffer` with the preloaded value of record `number`. Returns its short name, which no
    /// operation's value has.
    pub fn record_into<'a>(&self, buffer: &'a mut String, number: u64) -> &'a str {
        let random = &self.random;
        let one = random.word(Stream::Record, number);
        let size = self.sizes.draw(one, || random.word(Stream::RecordSecond, number));
        let name = self.value_format.write(buffer, RECORD, number, &self.key(number), size);
        &buffer[..name]
    }

    /// The value of operation `number` for `key`, but of this size, or as large as its header.
    pub(crate) fn value_of_size(&self, number: u64, key: &str, size: usize) -> String {
        let mut value = String::new();
        self.value_format.write(&mut value, "", number, key, size);
        value
    }

    /// Key and value of every record, by number, for preloading a store.
    pub fn records(&self) -> impl Iterator<Item = (Arc<str>, String)> {
        (0..self.config.keys).map(|number| {
            let mut value = String::new();
            self.record_into(&mut value, number);
            (self.key(number), value)
        })
    }

    /// Verifies a value that was read from `key`. A value from another run is intact too, under its own name.
    pub fn inspect(&self, key: &str, value: &str) -> Inspected {
        let name = Workload::name_of(key, value);
        name.map_or(Inspected::Corrupt, |name| Inspected::Intact(name.to_owned()))
    }

    /// Like [`Workload::inspect`], without allocating: the short name of an intact value.
    #[inline]
    pub fn name_of<'a>(key: &str, value: &'a str) -> Option<&'a str> {
        record::values::name_of(key, value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::ValueSize;
    use crate::workload::statistics::chi_square_z;

    #[test]
    fn operation_key_size_and_scan_length_are_independent() {
        let config = WorkloadConfig {
            keys: 8,
            value_size: ValueSize::Range(64, 71),
            scan_length_max: 8,
            ..WorkloadConfig::default()
        };
        let workload = Workload::new(config, 3).unwrap();
        let properties = |number: u64| {
            let planned = workload.operation(number, 8);
            [
                usize::from(planned.operation == Operation::Put) * 4 + number as usize % 4,
                planned.key.unwrap() as usize,
                workload.value_size(number) - 64,
                workload.scan_length(number) as usize - 1,
            ]
        };
        for one in 0..4 {
            for two in one + 1..4 {
                let mut counts = [0_u64; 64];
                for number in 0..100_000 {
                    let properties = properties(number);
                    counts[properties[one] * 8 + properties[two]] += 1;
                }
                let z = chi_square_z(&counts, |_| 1.0 / 64.0);
                assert!(z.abs() < 5.0, "properties {one} and {two}: z = {z}");
            }
        }
    }
}
