//! The mark at the end of an error in a history, which says on whose word the operation has failed or is unknown.

use std::fmt;

/// The most characters of an error that are kept.
const WORDS_MAX: usize = 300;
/// The most characters that are kept of a broken client's error, which ends with its last lines of output.
const LAST_LINES_MAX: usize = 1200;

/// What is claimed about an operation without an answer. A rule is named by its place, as in `my-store.yaml:12`; for a program, that is
/// the place of its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Claim<'a> {
    /// By this rule, the operation was not executed and never will be.
    Fail(&'a str),
    /// By this rule, the outcome is unknown.
    Unknown(&'a str),
    /// No rule covers the response, so its outcome is unknown.
    NoRule,
    /// The client program crashed, hung or printed nonsense. The outcome is unknown, and says nothing about the store.
    BrokenClient,
}

impl<'a> Claim<'a> {
    /// The text of an error with this claim. `words` are the store's message, or what happened to the client, with its last lines.
    pub fn error(self, words: &str) -> String {
        let limit = match self {
            Claim::BrokenClient => LAST_LINES_MAX,
            _ => WORDS_MAX,
        };
        let words = edges::secrets::mask_known(words);
        let words = words.trim().chars().take(limit);
        let words: String = words.map(|one| if one.is_control() { ' ' } else { one }).collect();
        format!("{words} [{self}]")
    }

    /// The claim at the end of an error, also of an error in a history, and the text before it.
    pub fn of(error: &'a str) -> Option<(Claim<'a>, &'a str)> {
        let marked = error.strip_suffix(']')?;
        let mut marks = marked.rmatch_indices(" [");
        marks.find_map(|(at, _)| {
            let claim = match &marked[at + 2..] {
                "no rule" => Claim::NoRule,
                "broken client" => Claim::BrokenClient,
                mark => match mark.split_once(" by ")? {
                    ("fail", rule) => Claim::Fail(rule),
                    ("unknown", rule) => Claim::Unknown(rule),
                    _ => return None,
                },
            };
            Some((claim, &marked[..at]))
        })
    }
}

/// Writes the claim as it appears in a history. This text is a part of the history format: [`Claim::of`] reads it.
impl fmt::Display for Claim<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Claim::Fail(rule) => write!(f, "fail by {rule}"),
            Claim::Unknown(rule) => write!(f, "unknown by {rule}"),
            Claim::NoRule => f.write_str("no rule"),
            Claim::BrokenClient => f.write_str("broken client"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_loses_a_known_secret_before_it_is_shortened() {
        edges::secrets::remember("word-of-a-login");
        let words = "x".repeat(WORDS_MAX - 8) + "word-of-a-login";
        assert!(Claim::NoRule.error(&words).ends_with("x*** [no rule]"));
    }
}
