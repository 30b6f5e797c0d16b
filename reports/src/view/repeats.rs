//! Lines that repeat: equal ones, and those that differ only in times, durations, counts and ids.
//!
//! Lines with different terms, percentiles or node names such as `n2` are no repeats.

use std::collections::{HashMap, HashSet};
use std::hash::Hash;

/// The units that belong to the number before them, so that `900 ms` is like `1.2 s`.
const UNITS: [&str; 5] = ["ns", "µs", "ms", "s", "min"];
/// The words after which a number distinguishes lines.
const TERMS: [&str; 2] = ["term", "epoch"];

/// Up to this many variants of a log line are all shown: they may be about different nodes, which a store names by id or address.
const VARIANTS_SHOWN_MAX: usize = 4;

/// A word of a line, or what stands between two words.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Token<'a> {
    pub(crate) text: &'a str,
    /// Whether a repeat may have another text here.
    is_variable: bool,
}

/// The items by their keys, in the order of their first appearance. No group is empty.
pub(crate) fn grouped<T, K: Eq + Hash>(
    items: impl IntoIterator<Item = T>,
    key: impl Fn(&T) -> K,
) -> Vec<Vec<T>> {
    let (mut groups, mut places) = (Vec::<Vec<T>>::new(), HashMap::new());
    for item in items {
        let place = *places.entry(key(&item)).or_insert(groups.len());
        match groups.get_mut(place) {
            Some(group) => group.push(item),
            None => groups.push(vec![item]),
        }
    }
    groups
}

/// The lines of a log, each with its repeats.
pub(crate) fn of_lines<T>(lines: Vec<T>, text: impl Fn(&T) -> &str) -> Vec<Vec<T>> {
    let mut groups = Vec::new();
    for similar in grouped(lines, |line| pattern(text(line))) {
        if HashSet::<&str>::from_iter(similar.iter().map(&text)).len() > VARIANTS_SHOWN_MAX {
            groups.push(similar);
        } else {
            groups.extend(grouped(similar, |line| text(line).to_owned()));
        }
    }
    groups
}

/// What a line has in common with its repeats. They all have the same number of [`tokens`].
pub(crate) fn pattern(line: &str) -> String {
    let tokens = tokens(line).into_iter();
    tokens.map(|token| if token.is_variable { "0" } else { token.text }).collect()
}

/// Splits a line, and loses nothing of it.
pub(crate) fn tokens(line: &str) -> Vec<Token<'_>> {
    let (mut tokens, mut rest, mut previous) = (Vec::new(), line, "");
    while !rest.is_empty() {
        let word = first_word(rest);
        let is_variable = word.contains(|one: char| one.is_ascii_digit())
            && !is_name(word)
            && !TERMS.iter().any(|term| term.eq_ignore_ascii_case(previous));
        let length = if word.is_empty() {
            rest.find(char::is_alphanumeric).unwrap_or(rest.len())
        } else {
            previous = word;
            let next = rest[word.len()..].strip_prefix(' ').filter(|_| is_variable).map(first_word);
            word.len() + next.filter(|next| UNITS.contains(next)).map_or(0, |unit| 1 + unit.len())
        };
        let (text, after) = rest.split_at(length);
        tokens.push(Token { text, is_variable });
        rest = after;
    }
    tokens
}

/// The letters and digits with which a text begins, with the points and commas inside a number.
fn first_word(text: &str) -> &str {
    let is_digit = |at: usize| text.as_bytes().get(at).is_some_and(u8::is_ascii_digit);
    let belongs = |at: usize, one: char| {
        one.is_alphanumeric() || (matches!(one, '.' | ',') && at > 0 && is_digit(at - 1) && is_digit(at + 1))
    };
    let end = text.char_indices().find(|&(at, one)| !belongs(at, one));
    end.map_or(text, |(at, _)| &text[..at])
}

/// Whether a word names a node or a percentile: `n2`, `p99.9`.
fn is_name(word: &str) -> bool {
    word.strip_prefix(['n', 'p']).is_some_and(|number| number.parse::<f64>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_variants_of_a_log_line_stay_apart() {
        let votes = ["8e9e", "b71f", "8e9e"].map(|id| format!("voted for {id} at term 3"));
        let lines = votes.into_iter().chain((1..=5).map(|time| format!("took {time} ms")));
        let groups = of_lines(lines.collect(), String::as_str);
        assert_eq!(Vec::from_iter(groups.iter().map(Vec::len)), [2, 1, 5]);
    }

    #[test]
    fn repeats_differ_only_in_numbers_and_ids() {
        for (one, other, repeats) in [
            (
                r#"{"ts":"2027-01-02T05:00:09.1Z","took":"1.5s"}"#,
                r#"{"ts":"2027-01-02T05:00:10Z","took":"98.25µs"}"#,
                true,
            ),
            ("trace[8e9e05c5] of key k1", "trace[b71f7532] of key k200", true),
            ("1,200 waited 1.2 s.", "7 waited 900 ms.", true),
            ("é", "é", true),
            ("", "", true),
            ("leader at term 2", "leader at term 3", false),
            (r#"{"Epoch":2}"#, r#"{"Epoch":3}"#, false),
            ("n1 is down", "n2 is down", false),
            ("p99 is missing", "p99.9 is missing", false),
            ("5 sent", "5 lost", false),
        ] {
            assert_eq!(pattern(one) == pattern(other), repeats, "{one}");
            assert_eq!(String::from_iter(tokens(one).iter().map(|token| token.text)), one);
            assert!(!repeats || tokens(one).len() == tokens(other).len(), "{one}");
        }
    }
}
