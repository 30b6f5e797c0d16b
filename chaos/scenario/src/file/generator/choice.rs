//! YAML with choices, and the random numbers that decide them.
//!
//! | written | stands for |
//! |---|---|
//! | `drop\|jam`, also as a key | one of the words; `-` leaves the field out |
//! | `0.1T..4T` | a number in that range, log-uniform and with two significant digits |
//! | `one-of: [x, y]` | one of the values; `~` leaves the item out |

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_yaml::{Mapping, Value};

const ONE_OF: &str = "one-of";
const LEFT_OUT: &str = "-";

/// What random numbers are for. Each has streams of its own, so that no choice shifts another. The workloads have 9, 14, and the
/// numbers from 100 on.
#[derive(Debug, Clone, Copy)]
pub(super) enum Topic {
    /// The number of nodes.
    Size = 1,
    /// The settings of the store.
    Settings,
    /// The clients.
    Load,
    /// The faults around all episodes.
    Background,
    /// Whether the run removes members.
    Removal,
    /// The patterns that the run has.
    Patterns,
    /// The faults that the run's free steps draw from.
    Faults,
    /// One episode.
    Episode,
    /// Whether the run restores a node from a backup.
    Restore = 10,
    /// The permutation of the roles of one episode.
    Roles,
    /// The shape of the load in one episode.
    Shape,
    /// Whether nodes show their services before restarts.
    Services,
    /// Whether one episode follows up on the one before, and how.
    FollowUp = 15,
    /// The node that one episode may damage.
    Damaged,
    /// What a hunt adds to a run.
    Extras,
}

impl Topic {
    /// The topic's random stream with this number.
    pub(super) fn rng(self, seed: u64, number: u64) -> ChaCha8Rng {
        rng(self as u64, seed, number)
    }

    /// See [`deal`].
    pub(super) fn deal<T: Clone>(self, items: &[T], hand: usize, seed: u64, number: u64) -> Vec<T> {
        deal(self as u64, items, hand, seed, number)
    }
}

fn rng(topic: u64, seed: u64, number: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(topic << 32 | number);
    rng
}

/// All items, in the order in which a run that takes `hand` of them should try them. Consecutive seeds take consecutive items of a sequence
/// that has each item once in each round, and another order in each. So a few runs have every item, and in many combinations.
pub(super) fn deal<T: Clone>(topic: u64, items: &[T], hand: usize, seed: u64, number: u64) -> Vec<T> {
    if items.is_empty() {
        return Vec::new();
    }
    let (first, length) = (u128::from(seed.wrapping_sub(1)) * hand as u128, items.len() as u128);
    let round = |later: u64| {
        let mut order = items.to_vec();
        order.shuffle(&mut rng(topic, ((first / length) as u64).wrapping_add(later), number + (1 << 31)));
        order
    };
    let order = round(0).into_iter().skip((first % length) as usize);
    order.chain(round(1)).collect()
}

/// A map with choices, and how often it is drawn in relation to the others in its list.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct Weighted {
    #[serde(default = "one")]
    pub(super) weight: u32,
    #[serde(flatten)]
    fields: Value,
}

fn one() -> u32 {
    1
}

impl Weighted {
    /// Each entry, as often as its weight says.
    pub(super) fn copies(list: &[Weighted]) -> Vec<&Weighted> {
        let copies = |entry| std::iter::repeat_n(entry, Weighted::count(entry));
        list.iter().flat_map(copies).collect()
    }

    fn count(&self) -> usize {
        self.weight as usize
    }

    /// The entry's fields, with all choices made.
    pub(super) fn decide(&self, rng: &mut ChaCha8Rng) -> Value {
        decide(&self.fields, rng)
    }
}

/// Reads a value whose choices are made. Such a value has the syntax of scenarios.
pub(super) trait Read {
    fn read<T: DeserializeOwned>(&self) -> Result<T, String>;

    /// For what is drawn from a checked library. To pass over a mistake would leave a run without faults, and nobody would know.
    fn drawn<T: DeserializeOwned>(&self) -> T {
        self.read().unwrap_or_else(|error| panic!("the generator cannot read what it has drawn: {error}"))
    }
}

impl Read for Value {
    fn read<T: DeserializeOwned>(&self) -> Result<T, String> {
        // A fault is a map with one entry, where the library expects a tag.
        serde_yaml::with::singleton_map_recursive::deserialize(self)
            .map_err(|error| format!("{error} in {}", serde_json::to_string(self).unwrap_or_default()))
    }
}

/// The value with all its choices made. It is null if it is left out.
pub(super) fn decide(value: &Value, rng: &mut ChaCha8Rng) -> Value {
    match value {
        Value::String(text) => decide_text(text, rng),
        Value::Sequence(items) => {
            let items = items.iter().map(|item| decide(item, rng));
            Value::Sequence(items.filter(|item| *item != Value::Null).collect())
        }
        Value::Mapping(fields) => decide_map(fields, rng),
        _ => value.clone(),
    }
}

fn decide_map(fields: &Mapping, rng: &mut ChaCha8Rng) -> Value {
    if let Some(Value::Sequence(values)) = fields.get(ONE_OF) {
        let chosen = values.choose(rng);
        return chosen.map_or(Value::Null, |value| decide(value, rng));
    }
    let mut decided = Mapping::default();
    for (key, value) in fields {
        let (key, value) = (decide(key, rng), decide(value, rng));
        if value != Value::Null {
            decided.insert(key, value);
        }
    }
    Value::Mapping(decided)
}

fn decide_text(text: &str, rng: &mut ChaCha8Rng) -> Value {
    let words: Vec<&str> = text.split('|').collect();
    let word = words.choose(rng).copied().unwrap_or(text);
    let number = in_range(word, rng);
    let word = number.as_deref().unwrap_or(word);
    match (word.parse::<u64>(), word.parse::<bool>()) {
        (Ok(number), _) => number.into(),
        (_, Ok(switch)) => Value::Bool(switch),
        _ if word == LEFT_OUT => Value::Null,
        _ => word.into(),
    }
}

/// A number with its unit, if the word is a range. Without a unit, it is whole.
fn in_range(word: &str, rng: &mut ChaCha8Rng) -> Option<String> {
    let (from, to) = word.split_once("..")?;
    let unit = from.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.' || c == '-');
    let [from, to] = [from, to].map(|end| end.strip_suffix(unit)?.parse::<f64>().ok());
    let (from, to) = (from?, to?);
    let exact = from * (to / from).powf(rng.random());
    // The last bits of a power may differ between processors.
    let rounded: f64 = format!("{exact:.1e}").parse().ok()?;
    let number = rounded.clamp(from.min(to), from.max(to));
    Some(format!("{}{unit}", if unit.is_empty() { number.round() } else { number }))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn outcomes(text: &str) -> BTreeSet<String> {
        let (value, mut rng) = (serde_yaml::from_str(text).unwrap(), Topic::Load.rng(1, 0));
        let mut draw = || serde_json::to_string(&decide(&value, &mut rng)).unwrap();
        (0..300).map(|_| draw().replace('"', "")).collect()
    }

    #[test]
    fn every_choice_is_made_and_no_other() {
        for (text, expected) in [
            ("{ a|b: x }", &["{a:x}", "{b:x}"][..]),
            ("{ a: -|true }", &["{a:true}", "{}"]),
            ("[one-of: [~, x|y], z]", &["[x,z]", "[y,z]", "[z]"]),
            ("1..3", &["1", "2", "3"]),
            ("0.5T..0.52T", &["0.51T", "0.52T", "0.5T"]),
            ("-10%..-12%", &["-10%", "-11%", "-12%"]),
        ] {
            assert_eq!(Vec::from_iter(outcomes(text)), expected, "{text}");
        }
    }

    #[test]
    fn consecutive_seeds_get_every_item_before_any_gets_one_again() {
        let items: Vec<u32> = (0..12).collect();
        let hands = |seeds: std::ops::RangeInclusive<u64>| -> Vec<u32> {
            let hand = |seed| Topic::Patterns.deal(&items, 3, seed, 0).into_iter().take(3);
            seeds.flat_map(hand).collect()
        };
        let (first, second) = (hands(1..=4), hands(5..=8));
        assert_ne!(first, second);
        for round in [first, second] {
            assert_eq!(Vec::from_iter(BTreeSet::from_iter(round)), items);
        }
    }
}
