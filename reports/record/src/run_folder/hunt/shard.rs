//! The parts of a hunt that runs on several machines.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::{Nanos, Outcome};

/// The distance between the first seeds of two shards. A drawn seed has 32 bits, and no hunt has a thousandth of this many runs, so
/// shards that each draw their own seed stay apart too.
const SEEDS_PER_SHARD: u64 = 1_000_000_000_000;
// Programs that read the numbers of JSON as doubles keep 53 bits.
const _: () = assert!(SEEDS_PER_SHARD * Shard::COUNT_MAX as u64 <= 1 << 53);

/// One of several parts of a hunt, written as `2/4`.
///
/// Shards are counted from 1, and 0 is another name for the last. So systems that count their jobs from 0 also run each shard once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Unchecked")]
pub struct Shard {
    /// At most `count`.
    index: u32,
    count: u32,
}

#[derive(Deserialize)]
struct Unchecked {
    index: u32,
    count: u32,
}

impl Shard {
    /// The most shards of a hunt.
    pub const COUNT_MAX: u32 = 1024;

    /// The index as it was given.
    pub fn index(self) -> u32 {
        self.index
    }

    /// The number of shards.
    pub fn count(self) -> u32 {
        self.count
    }

    /// The index from 1 to [`Shard::count`].
    pub fn number(self) -> u32 {
        if self.index == 0 { self.count } else { self.index }
    }

    /// All shards of the same hunt.
    pub fn all(self) -> impl Iterator<Item = Shard> {
        (1..=self.count).map(move |index| Shard { index, ..self })
    }

    /// The seed of the first run. A shard has consecutive seeds, because the generator deals its sizes and patterns over those.
    pub fn first_seed(self, seed_of_hunt: u64) -> u64 {
        seed_of_hunt.wrapping_add(u64::from(self.number() - 1) * SEEDS_PER_SHARD)
    }
}

impl TryFrom<Unchecked> for Shard {
    type Error = String;

    fn try_from(Unchecked { index, count }: Unchecked) -> Result<Shard, String> {
        if !(1..=Shard::COUNT_MAX).contains(&count) {
            return Err(format!("a hunt has 1 to {} shards", Shard::COUNT_MAX));
        }
        if index > count {
            return Err(format!("there is no shard {index} of {count}; the index comes first"));
        }
        Ok(Shard { index, count })
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let numbers = text.split_once('/');
        match numbers.map(|(index, count)| (index.parse(), count.parse())) {
            Some((Ok(index), Ok(count))) => Unchecked { index, count }.try_into(),
            _ => Err("expected the index of the shard and the number of shards, such as 2/4".to_owned()),
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

/// A shard in the record of a merged hunt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergedShard {
    /// Absent if its record is unreadable, or of a hunt without shards.
    pub shard: Option<Shard>,
    /// The directory from which it was read.
    pub source: Option<String>,
    /// What became of it.
    pub state: ShardState,
    /// The least severe outcome that the merged hunt can have because of that.
    pub outcome: Outcome,
    /// Why it is not [`ShardState::Finished`], where the state alone does not say that.
    pub reason: Option<String>,
    /// The seed of its first run.
    pub seed: Option<u64>,
    /// The number of its runs.
    pub runs: u64,
    /// The time that it took.
    pub duration: Nanos,
}

/// What became of a shard. The runs and finds of the first four count for the merged hunt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShardState {
    /// It came to its end.
    Finished,
    /// It came to its end, but its runs say too little about the store.
    Undecided,
    /// It is still running, or was stopped.
    Unfinished,
    /// It ended with an error.
    Failed,
    /// There is no record of it.
    Missing,
    /// Another record has its index.
    Duplicate,
    /// It is of another hunt than most records.
    Mismatched,
    /// Its record cannot be read.
    Unreadable,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn indexes_from_0_and_from_1_both_give_each_range_of_seeds_once() {
        for indexes in [[0, 1, 2], [1, 2, 3]] {
            let shards = indexes.map(|index| format!("{index}/3").parse::<Shard>().unwrap());
            let mut seeds = shards.map(|shard| shard.first_seed(7));
            seeds.sort_unstable();
            assert_eq!(seeds, [7, 1_000_000_000_007, 2_000_000_000_007]);
        }
    }

    #[test]
    fn a_shard_that_does_not_exist_is_refused_in_flags_and_in_records() {
        for text in ["", "2", "3/2", "0/0", "-1/2", "1/1025", "/4", "1/2/3", "$(INDEX)/4"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
        assert!(serde_json::from_str::<Shard>(r#"{"index": 0, "count": 0}"#).is_err());
    }
}
