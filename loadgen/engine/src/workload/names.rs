//! Names of keys: a prefix and the number of the key. The names of records are cached up to a limit; the names of inserted keys are not.

use std::sync::Arc;

use super::text::decimal;

/// The memory for cached names, however many keys there are, and however long.
const CACHE_BYTES: usize = 8 << 20;
/// What a cached name takes beside its prefix and the zeros before its number.
const NAME_BYTES: usize = 64;

/// The names of the keys of a load.
#[derive(Debug)]
pub struct KeyNames {
    prefix: String,
    /// Minimum number of digits; shorter numbers get leading zeros.
    digits: usize,
    cached: Vec<Arc<str>>,
}

impl KeyNames {
    /// Names that start with `prefix`. A `key_size` must leave room for at least one digit. The first `records` are cached.
    pub fn new(prefix: &str, key_size: Option<usize>, records: u64) -> KeyNames {
        let mut names = KeyNames {
            prefix: prefix.to_owned(),
            digits: key_size.map_or(1, |size| size.saturating_sub(prefix.len())),
            cached: Vec::new(),
        };
        let cached_max = CACHE_BYTES / (NAME_BYTES + prefix.len() + names.digits);
        names.cached = (0..records.min(cached_max as u64)).map(|number| names.format_name(number)).collect();
        names
    }

    /// The key with this number.
    pub fn name(&self, number: u64) -> Arc<str> {
        let cached = usize::try_from(number).ok().and_then(|at| self.cached.get(at));
        cached.map_or_else(|| self.format_name(number), Arc::clone)
    }

    pub(super) fn write(&self, buffer: &mut String, number: u64) {
        let mut digits = [0; 20];
        let digits = decimal(number, &mut digits);
        buffer.clear();
        buffer.push_str(&self.prefix);
        buffer.extend(std::iter::repeat_n('0', self.digits.saturating_sub(digits.len())));
        buffer.push_str(digits);
    }

    fn format_name(&self, number: u64) -> Arc<str> {
        let mut buffer = String::with_capacity(self.prefix.len() + self.digits.max(20));
        self.write(&mut buffer, number);
        buffer.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_padded_to_the_key_size() {
        let plain = KeyNames::new("k", None, 3);
        assert_eq!((&*plain.name(0), &*plain.name(2), &*plain.name(1234)), ("k0", "k2", "k1234"));
        let padded = KeyNames::new("k", Some(8), 3);
        assert_eq!((&*padded.name(2), &*padded.name(9_999_999)), ("k0000002", "k9999999"));
        // The name of an inserted key is never truncated.
        assert_eq!(&*padded.name(10_000_000), "k10000000");
        let mut buffer = String::from("something else");
        padded.write(&mut buffer, 70);
        assert_eq!(buffer, "k0000070");
        padded.write(&mut buffer, u64::MAX);
        assert_eq!(buffer, format!("k{}", u64::MAX));
    }

    #[test]
    fn uncached_names_have_the_same_form() {
        let names = KeyNames::new("n-", None, u64::MAX);
        let cached = names.cached.len() as u64;
        assert!(KeyNames::new("n-", Some(4096), u64::MAX).cached.len() * 4096 <= CACHE_BYTES);
        for number in [cached - 1, cached, cached + 9] {
            assert_eq!(*names.name(number), *format!("n-{number}"));
        }
    }
}
