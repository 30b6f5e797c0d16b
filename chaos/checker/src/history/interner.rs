//! A string interner.

use std::hash::BuildHasher as _;
use std::sync::OnceLock;

use hashbrown::{DefaultHashBuilder, HashTable};

/// Stores each distinct string once. Strings are numbered in order of first appearance.
#[derive(Debug, Default)]
pub(crate) struct Interner {
    text: String,
    ends: Vec<u64>,
    /// Pairs of hash and number. The hash is stored so that growing the table does not have to read the strings. The table is
    /// built when it is first needed.
    numbers: OnceLock<HashTable<(u32, u32)>>,
    hasher: DefaultHashBuilder,
}

impl Interner {
    /// Numbers strings that are known to be distinct. That is much faster than to look each one up.
    pub(super) fn of_distinct(texts: impl ExactSizeIterator<Item = impl AsRef<str>>) -> Interner {
        let mut all = Interner::default();
        all.ends.reserve_exact(texts.len());
        for text in texts {
            all.text.push_str(text.as_ref());
            all.ends.push(all.text.len() as u64);
        }
        all
    }

    /// The number of a string. Adds it if it is new.
    ///
    /// # Panics
    ///
    /// With more than 2³² distinct strings.
    pub(crate) fn number(&mut self, text: &str) -> u32 {
        let hash = self.hasher.hash_one(text) as u32;
        let (all, ends, numbers) = self.parts();
        let same = |(other, number): &(u32, u32)| *other == hash && at(all, ends, *number) == text;
        if let Some((_, number)) = numbers.find(spread(hash), same) {
            return *number;
        }
        let number = u32::try_from(ends.len()).expect("a history has fewer than 2³² distinct strings");
        all.push_str(text);
        ends.push(all.len() as u64);
        numbers.insert_unique(spread(hash), (hash, number), |(hash, _)| spread(*hash));
        number
    }

    /// The number of a string, if it is there.
    pub(super) fn find(&self, text: &str) -> Option<u32> {
        let hash = self.hasher.hash_one(text) as u32;
        let same = |(other, number): &(u32, u32)| *other == hash && self.get(*number) == text;
        self.numbers().find(spread(hash), same).map(|(_, number)| *number)
    }

    /// Whether any string has this character.
    pub(super) fn contains(&self, character: char) -> bool {
        self.text.contains(character)
    }

    /// Reserves memory: `missing` returns the expected number of additional elements for a current number. Failures are ignored.
    pub(crate) fn reserve(&mut self, missing: impl Fn(usize) -> usize) {
        let (all, ends, numbers) = self.parts();
        let _ = all.try_reserve_exact(missing(all.len()));
        let _ = ends.try_reserve_exact(missing(ends.len()));
        let _ = numbers.try_reserve(missing(numbers.len()), |(hash, _)| spread(*hash));
    }

    pub(crate) fn get(&self, number: u32) -> &str {
        at(&self.text, &self.ends, number)
    }

    pub(crate) fn len(&self) -> usize {
        self.ends.len()
    }

    #[inline]
    fn numbers(&self) -> &HashTable<(u32, u32)> {
        self.numbers.get_or_init(|| {
            let mut numbers = HashTable::with_capacity(self.len());
            for number in 0..self.len() as u32 {
                let hash = self.hasher.hash_one(self.get(number)) as u32;
                numbers.insert_unique(spread(hash), (hash, number), |(hash, _)| spread(*hash));
            }
            numbers
        })
    }

    #[inline]
    fn parts(&mut self) -> (&mut String, &mut Vec<u64>, &mut HashTable<(u32, u32)>) {
        self.numbers();
        let numbers = self.numbers.get_mut().expect("the table has been built");
        (&mut self.text, &mut self.ends, numbers)
    }
}

#[inline]
fn at<'a>(all: &'a str, ends: &[u64], number: u32) -> &'a str {
    let number = number as usize;
    let start = if number == 0 { 0 } else { ends[number - 1] };
    &all[start as usize..ends[number] as usize]
}

/// Expands the hash to 64 bits, since the table uses the highest and the lowest ones.
fn spread(hash: u32) -> u64 {
    u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_and_numbers_correspond() {
        let mut texts = Interner::default();
        let some: Vec<String> = (0..5000).map(|n| format!("v{}", n % 3000)).collect();
        let numbers: Vec<u32> = some.iter().map(|text| texts.number(text)).collect();
        assert_eq!(texts.len(), 3000);
        for (text, number) in some.iter().zip(numbers) {
            assert_eq!(texts.get(number), text);
        }
        assert_eq!(texts.number(""), 3000);
        assert_eq!(texts.get(3000), "");
    }

    #[test]
    fn distinct_strings_are_found_later() {
        let distinct = || Interner::of_distinct(["a", "", "bc"].into_iter());
        assert_eq!(["bc", "", "b"].map(|text| distinct().find(text)), [Some(2), Some(1), None]);
        let mut texts = distinct();
        assert_eq!(["b", "a", "b"].map(|text| texts.number(text)), [3, 0, 3]);
    }
}
