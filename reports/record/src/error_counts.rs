//! Counts errors by their text, for records, summaries and pages alike.
//!
//! Texts that differ only in numbers, keys, addresses or identifiers are counted together, under one of them. That text is marked if it
//! stands for others, so no text is ever made up.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::format;

/// Maximum number of distinct texts; further ones share one count.
const TEXTS_MAX: usize = 50;
/// Maximum number of distinct texts with the same beginning, so that an error that quotes random data leaves room for others.
const VARIANTS_MAX: usize = 5;
/// Words of a reason that belong to the beginning of its text.
const BEGINNING_WORDS: usize = 4;
/// Maximum number of lines of [`ErrorCounts::lines`].
const LINES_MAX: usize = 3;
/// The text of the errors beyond [`TEXTS_MAX`].
const OTHERS: &str = "other errors";
/// Ends a text that stands for others too.
const SIMILAR: &str = " (and similar)";
/// Separates the outcome of an operation from the reason for it.
const BEFORE_REASON: &str = ": ";

/// Errors, and how often each has occurred.
#[derive(Debug, Clone, Default)]
pub struct ErrorCounts {
    /// The groups of similar errors, by [`shape`].
    groups: BTreeMap<String, Group>,
    others: u64,
}

#[derive(Debug, Clone)]
struct Group {
    /// The group's first text in sort order, so that the order of errors and of agents does not matter.
    text: String,
    varies: bool,
    count: u64,
}

impl ErrorCounts {
    /// Counts an error, which may be a text of [`ErrorCounts::texts`].
    pub fn add(&mut self, text: &str, times: u64) {
        let (text, varies) = text.strip_suffix(SIMILAR).map_or((text, false), |text| (text, true));
        let Some(shape) = self.place_of(text) else {
            self.others = self.others.saturating_add(times);
            return;
        };
        let group =
            self.groups.entry(shape).or_insert_with(|| Group { text: text.to_owned(), varies, count: 0 });
        group.varies |= varies || group.text != text;
        if text < group.text.as_str() {
            text.clone_into(&mut group.text);
        }
        group.count = group.count.saturating_add(times);
    }

    /// The shape under which a text is counted; `None` if there is no room for it.
    fn place_of(&self, text: &str) -> Option<String> {
        let shape = shape(text);
        if self.groups.contains_key(&shape) {
            return Some(shape);
        }
        let own = beginning(&shape);
        let variants: Vec<&String> = self.groups.keys().filter(|known| beginning(known) == own).collect();
        let has_room = self.groups.len() < TEXTS_MAX && text != OTHERS;
        if has_room && variants.len() < VARIANTS_MAX {
            return Some(shape);
        }
        let common = |known: &&String| known.bytes().zip(shape.bytes()).take_while(|(a, b)| a == b).count();
        variants.into_iter().max_by_key(common).cloned()
    }

    /// The counts by text, as a record has them.
    pub fn texts(&self) -> BTreeMap<String, u64> {
        let others = (self.others > 0).then(|| (OTHERS.to_owned(), self.others));
        self.by_frequency().into_iter().chain(others).collect()
    }

    /// The most frequent error and its count.
    pub fn most_frequent(&self) -> Option<(String, u64)> {
        self.by_frequency().into_iter().next()
    }

    /// For a summary: the most frequent error, and the next ones that have a reason. A timeout has none, and does not displace the message
    /// of a store.
    pub fn lines(&self) -> Vec<String> {
        let counts = self.groups.values().map(|group| group.count);
        let total = format::grouped(counts.fold(self.others, u64::saturating_add));
        let ranked = self.by_frequency().into_iter().enumerate();
        let shown = ranked.filter(|(rank, (text, _))| *rank == 0 || text.contains(BEFORE_REASON));
        let line = |(rank, (text, count)): (usize, (String, u64))| {
            let name = if rank == 0 { "most frequent" } else { "further" };
            let (count, text) = (format::grouped(count), format::printable(&text));
            format!("{name} error ({count} of {total}): {text}")
        };
        shown.take(LINES_MAX).map(line).collect()
    }

    fn by_frequency(&self) -> Vec<(String, u64)> {
        let entry = |group: &Group| {
            let mark = if group.varies { SIMILAR } else { "" };
            (format!("{}{mark}", group.text), group.count)
        };
        let mut entries: Vec<_> = self.groups.values().map(entry).collect();
        entries.sort_by_key(|(_, count)| Reverse(*count));
        entries
    }
}

impl<'a> Extend<(&'a String, &'a u64)> for ErrorCounts {
    fn extend<T: IntoIterator<Item = (&'a String, &'a u64)>>(&mut self, counts: T) {
        for (text, times) in counts {
            self.add(text, *times);
        }
    }
}

#[cfg(feature = "runs")]
impl ErrorCounts {
    /// The errors of these operations together.
    pub fn of<'a>(operations: impl IntoIterator<Item = &'a crate::OperationLoad>) -> ErrorCounts {
        let mut counts = ErrorCounts::default();
        counts.extend(operations.into_iter().flat_map(|operation| &operation.errors));
        counts
    }
}

/// The text with `#` for each word that may vary from one operation to the next: it has a digit, as every key of a load does, or is
/// hexadecimal. Points and hyphens belong to a word, so an address or a UUID is one.
fn shape(text: &str) -> String {
    let is_of_word = |c: char| c.is_alphanumeric() || matches!(c, '.' | '-' | '_');
    let mut shape = String::with_capacity(text.len());
    for piece in text.split_inclusive(|c| !is_of_word(c)) {
        let word = piece.trim_end_matches(|c| !is_of_word(c));
        let is_hexadecimal = word.len() >= 4 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        let varies = is_hexadecimal || word.bytes().any(|byte| byte.is_ascii_digit());
        shape.push_str(if varies { "#" } else { word });
        shape.push_str(&piece[word.len()..]);
    }
    shape
}

/// The outcome, and the first words of the reason.
fn beginning(shape: &str) -> &str {
    let reason = shape.find(BEFORE_REASON).map_or(0, |at| at + BEFORE_REASON.len());
    let end = shape[reason..].match_indices(' ').nth(BEGINNING_WORDS - 1);
    end.map_or(shape, |(at, _)| &shape[..reason + at])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counted(texts: impl IntoIterator<Item = String>) -> ErrorCounts {
        let mut counts = ErrorCounts::default();
        texts.into_iter().for_each(|text| counts.add(&text, 1));
        counts
    }

    /// A word without digits for each number.
    fn word(number: usize) -> String {
        let letter = |digit: u8| char::from(digit - b'0' + b'k');
        number.to_string().bytes().map(letter).collect()
    }

    #[test]
    fn texts_that_differ_in_numbers_keys_or_identifiers_are_one() {
        let cases: [fn(usize) -> String; 5] = [
            |n| format!("rejected: MOVED {n} 10.0.0.{}:6379", n % 3),
            |n| format!("rejected: NOPERM no permission for the key 'kmzx-{n}'"),
            |n| format!("rejected: {{\"error\":\"full\",\"request\":\"{:04x}\"}}", 0xff00 + n),
            |n| format!("rejected: too slow: {}ms", n as f64 / 4.0),
            |n| format!("rejected: Schlüssel „k{n}“ ist gesperrt"),
        ];
        for text in cases {
            let counts = counted((0..200).map(text));
            let least = (0..200).map(text).min().unwrap_or_default() + SIMILAR;
            assert_eq!(counts.texts(), [(least.clone(), 200)].into());
            // As with the records of several agents.
            let mut twice = counted([text(7)]);
            twice.extend(&counts.texts());
            assert_eq!(twice.texts(), [(least, 201)].into());
        }
    }

    #[test]
    fn other_words_are_another_error() {
        let texts = ["{\"error\":\"full\",\"id\":1}", "{\"error\":\"busy\",\"id\":1}"];
        let counts = counted(texts.map(str::to_owned));
        assert_eq!(counts.texts(), texts.map(|text| (text.to_owned(), 1)).into());
    }

    #[test]
    fn random_words_leave_room_for_a_later_error() {
        let mut counts = counted((0..1000).map(|n| format!("rejected: a row violates a check: {}", word(n))));
        counts.add("rejected: the disk is full", 1);
        assert_eq!(counts.texts().len(), VARIANTS_MAX + 1);
        assert_eq!(counts.texts()["rejected: the disk is full"], 1);
    }

    #[test]
    fn the_errors_beyond_the_limit_are_counted_but_never_lead() {
        let counts = counted((0..1000).chain([7]).map(word));
        let mut read = ErrorCounts::default();
        read.extend(&counts.texts());
        assert_eq!(read.texts().len(), TEXTS_MAX + 1);
        assert_eq!(read.lines(), ["most frequent error (2 of 1,001): r"]);
    }

    #[test]
    fn timeouts_do_not_displace_a_reason() {
        let mut counts = ErrorCounts::default();
        for (text, times) in [("no answer", 90), ("run ended", 5), ("lost", 4), ("rejected: full", 1)] {
            counts.add(text, times);
        }
        let expected =
            ["most frequent error (90 of 100): no answer", "further error (1 of 100): rejected: full"];
        assert_eq!(counts.lines(), expected);
    }
}
