//! The data types whose histories can be checked. Each has a file and a line in `data_types`.
//!
//! Each file has an `Op`, a call of the data type; `check`, which searches for a linearization; and `op`, which converts a recorded
//! call to an `Op`.

mod pieces;
mod prefixes;

#[cfg(test)]
mod differential;

use super::general::{Call, SearchResult};
use crate::history::Interner;

/// Declares the modules, and selects one by name.
macro_rules! data_types {
    ($($name:literal: $module:ident,)*) => {
        $(pub(crate) mod $module;)*

        /// Names that [`check`] knows.
        pub(crate) const NAMES: &[&str] = &[$($name),*];

        /// Searches for a linearization of the calls on one object of this type, in at most `budget` configurations.
        pub(crate) fn check(name: &str, calls: &[Call<RecordedCall<'_>>], budget: usize) -> Result<SearchResult, UnsupportedOperation> {
            match name {
                $($name => Ok($module::check(&parsed(calls, $module::op)?, budget)),)*
                _ => Err(UnsupportedOperation(format!("unknown data type {name}; expected one of {}", NAMES.join(", ")))),
            }
        }
    };
}

data_types! {
    "register": register,
    "list": list,
    "text": text,
    "set": set,
    "counter": counter,
    "mutex": mutex,
}

/// Whether these calls are decided without a search.
pub(crate) fn is_exact(name: &str, calls: &[Call<RecordedCall<'_>>]) -> bool {
    texts(name, calls).is_some_and(|calls| pieces::are_unique(&calls))
}

/// The calls on a text with unique pieces that contradict each other once the one at `stuck_at` has completed.
pub(crate) fn conflict(name: &str, calls: &[Call<RecordedCall<'_>>], stuck_at: usize) -> Option<Vec<usize>> {
    pieces::conflict(&texts(name, calls)?, stuck_at)
}

fn texts<'a>(name: &str, calls: &[Call<RecordedCall<'a>>]) -> Option<Vec<Call<text::Op<'a>>>> {
    (name == "text").then(|| parsed(calls, text::op).ok()).flatten()
}

/// A call as recorded in a history. `None` stands for an absent value.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecordedCall<'a> {
    pub(crate) function: &'a str,
    /// The arguments: the value to write, both values of a compare-and-swap, or the element to append.
    pub(crate) arguments: &'a [Option<&'a str>],
    /// The result of a read: one value, or all elements. Unused for other calls and if the outcome is unknown.
    pub(crate) results: &'a [Option<&'a str>],
}

impl RecordedCall<'_> {
    /// All elements in the result of a read.
    fn elements(&self, texts: &mut Interner) -> Vec<u32> {
        let elements = self.results.iter().flatten();
        elements.map(|element| texts.number(element)).collect()
    }

    fn unsupported(&self) -> UnsupportedOperation {
        let arguments: Vec<&str> = self.arguments.iter().map(|one| one.unwrap_or("nothing")).collect();
        UnsupportedOperation(format!("{} of {}", self.function, arguments.join(", ")))
    }
}

/// The data type does not support a call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("this data type does not support {0}")]
pub(crate) struct UnsupportedOperation(String);

fn parsed<'a, O>(
    calls: &[Call<RecordedCall<'a>>],
    op: impl Fn(&RecordedCall<'a>, &mut Interner) -> Result<O, UnsupportedOperation>,
) -> Result<Vec<Call<O>>, UnsupportedOperation> {
    let mut texts = Interner::default();
    let parsed = calls.iter().map(|call| {
        let op = op(&call.op, &mut texts)?;
        Ok(Call { start: call.start, end: call.end, op })
    });
    parsed.collect()
}

/// Checks all calls except the `unobserved` ones. The result refers to positions in `calls`.
fn check_observed<O: Clone>(
    calls: &[Call<O>],
    unobserved: &[bool],
    check: impl Fn(&[Call<O>]) -> SearchResult,
) -> SearchResult {
    if !unobserved.contains(&true) {
        return check(calls);
    }
    let kept: Vec<usize> = (0..calls.len()).filter(|number| !unobserved[*number]).collect();
    match check(&kept.iter().map(|number| calls[*number].clone()).collect::<Vec<_>>()) {
        SearchResult::NotLinearizable { stuck_at } => {
            SearchResult::NotLinearizable { stuck_at: kept[stuck_at] }
        }
        found => found,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Function, input and output of some calls.
    type Words<'a> = &'a [(&'a str, &'a [Option<&'a str>], &'a [Option<&'a str>])];

    /// Checks sequential calls.
    fn check_words(name: &str, words: Words<'_>) -> Result<SearchResult, UnsupportedOperation> {
        let calls = words.iter().zip(0..).map(|(&(function, arguments, results), time)| Call {
            start: 10 * time,
            end: 10 * time + 5,
            op: RecordedCall { function, arguments, results },
        });
        check(name, &calls.collect::<Vec<_>>(), 1000)
    }

    #[test]
    fn every_data_type_supports_its_functions() {
        let (a, b, ab) = (&[Some("a")], &[Some("b")], &[Some("a"), Some("b")]);
        let whole = &[Some("ab")];
        // Without its first call, each history is stuck at the call with this number.
        let histories: [(&str, Words<'_>, usize); 6] = [
            (
                "register",
                &[
                    ("write", a, &[]),
                    ("cas", ab, &[]),
                    ("read", &[], b),
                    ("delete", &[], &[]),
                    ("read", &[], &[None]),
                ],
                0,
            ),
            ("list", &[("append", a, &[]), ("append", b, &[]), ("read", &[], ab)], 1),
            ("text", &[("write", a, &[]), ("append", b, &[]), ("read", &[], whole)], 1),
            (
                "set",
                &[("add", b, &[]), ("add", a, &[]), ("read", &[], ab), ("delete", a, &[]), ("read", &[], b)],
                1,
            ),
            (
                "counter",
                &[("add", &[Some("3")], &[]), ("add", &[Some("-1")], &[]), ("read", &[], &[Some("2")])],
                1,
            ),
            ("mutex", &[("acquire", a, &[]), ("release", a, &[]), ("acquire", b, &[])], 0),
        ];
        assert_eq!(histories.map(|(name, ..)| name), NAMES);
        for (name, words, stuck_at) in histories {
            assert_eq!(check_words(name, words), Ok(SearchResult::Linearizable), "{name}");
            assert_eq!(
                check_words(name, &words[1..]),
                Ok(SearchResult::NotLinearizable { stuck_at }),
                "{name}"
            );
            assert!(check_words(name, &[("jump", &[], &[])]).is_err(), "{name}");
        }
        assert!(check_words("queue", &[]).is_err());
    }
}
