//! Ranges of the versions of a store.

use std::fmt;
use std::str::FromStr;

/// A range: `3.4.23`, `3.4`, `2.10..`, `..2.9` or `3.4.20..3.4.41`. Both ends are inclusive, and match as prefixes.
#[derive(Debug, Clone, PartialEq)]
pub struct Versions {
    first: Vec<u32>,
    last: Vec<u32>,
}

impl Versions {
    /// No range contains a version that does not begin with a number. What follows its numbers, such as `-rc1`, does not count.
    pub(crate) fn contains(&self, version: &str) -> bool {
        let version = version
            .split(|letter: char| !letter.is_ascii_digit() && letter != '.')
            .next()
            .unwrap_or_default();
        let mut numbers: Vec<u32> = version.split('.').map_while(|number| number.parse().ok()).collect();
        if numbers.is_empty() {
            return false;
        }
        numbers.resize(self.first.len().max(self.last.len()), 0);
        numbers >= self.first && numbers[..self.last.len()] <= self.last[..]
    }

    /// An error message if the installed version is outside the range.
    pub(crate) fn obstacle(&self, installed: &str) -> Option<String> {
        (!self.contains(installed)).then(|| format!("needs version {self}, and {installed} is installed: put the folder of such a version first in PATH"))
    }
}

impl FromStr for Versions {
    type Err = String;

    fn from_str(text: &str) -> Result<Versions, String> {
        let numbers = |end: &str| {
            end.split_terminator('.').map(|number| number.parse().ok()).collect::<Option<Vec<u32>>>()
        };
        let (first, last) = text.split_once("..").unwrap_or((text, text));
        let range = numbers(first).zip(numbers(last)).map(|(first, last)| Versions { first, last });
        range.filter(|range| range.contains(first) || range.contains(last)).ok_or_else(|| {
            format!("`{text}` is no range of versions; write one like `3.4`, `2.10..` or `3.4.20..3.4.41`")
        })
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, last] =
            [&self.first, &self.last].map(|end| end.iter().map(u32::to_string).collect::<Vec<_>>().join("."));
        match (first.as_str(), last.as_str()) {
            (_, "") => write!(f, "{first} or later"),
            ("", _) => write!(f, "{last} or earlier"),
            _ if first == last => f.write_str(&first),
            _ => write!(f, "{first} to {last}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_contains_its_ends_and_compares_numbers() {
        for (range, inside, outside) in [
            ("3.4", "3.4 3.4.0 3.4.23", "3.40.1 3.5.0 3.3.9"),
            ("2.10.0..", "2.10 2.15.3 3.0.0", "2.9.10"),
            ("..2.9", "1.0 2.9.10", "2.10.0 unknown"),
            ("3.4.20..3.4.41", "3.4.20 3.4.41 3.4.20-rc.1", "3.4.19 3.4.42 3.4.42+dirty"),
        ] {
            let range: Versions = range.parse().unwrap();
            assert!(inside.split(' ').all(|version| range.contains(version)), "{range}");
            assert!(!outside.split(' ').any(|version| range.contains(version)), "{range}");
        }
        for wrong in ["", "..", "v3", "3.5..3.4", "1..2..3"] {
            assert!(wrong.parse::<Versions>().is_err(), "{wrong}");
        }
    }
}
