//! The verdicts that a cell may give.

use std::collections::BTreeSet;
use std::fmt;

use record::Outcome;

use super::{Pattern, Signature};

/// What a table says about one cell.
#[derive(Debug, Default)]
pub struct Expectation<'a> {
    /// In a table of format 1, the verdicts of which the cell has to give one. Without any, it has to give exit code 0.
    pub(super) verdicts: Vec<Pattern>,
    pub(super) bugs: Vec<&'a KnownBug>,
    /// Why the cell is not run.
    pub refusal: Option<&'a str>,
    /// The reasons of the entries of format 1.
    pub reasons: Vec<&'a str>,
}

/// A bug of a store that a cell may show.
#[derive(Debug)]
pub(super) struct KnownBug {
    /// The name under which it is described.
    pub(super) finding: String,
    /// The accusations that it explains.
    pub(super) explains: BTreeSet<String>,
}

impl Expectation<'_> {
    /// Whether a verdict is no mismatch: it is the expected one, or shows a known bug.
    pub fn accepts(&self, seen: &Signature) -> bool {
        if self.verdicts.is_empty() {
            return seen.outcome() == Outcome::Pass || self.known_bug(seen).is_some();
        }
        self.verdicts.iter().any(|pattern| pattern.matches(seen))
    }

    /// The finding that explains all accusations of a verdict.
    pub(crate) fn known_bug(&self, seen: &Signature) -> Option<&str> {
        let accuses = matches!(seen.outcome(), Outcome::Violation | Outcome::Liveness);
        let explains_all = |bug: &&&KnownBug| seen.accusations().all(|term| bug.explains.contains(term));
        let bug = self.bugs.iter().find(explains_all).filter(|_| accuses)?;
        Some(&bug.finding)
    }
}

impl fmt::Display for Expectation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(why) = self.refusal {
            return write!(f, "refused  # {why}");
        }
        let mut verdicts: Vec<String> = self.verdicts.iter().map(Pattern::to_string).collect();
        if verdicts.is_empty() {
            verdicts.push("exit code 0".to_owned());
        }
        verdicts.extend(self.bugs.iter().map(|bug| format!("the known bug {}", bug.finding)));
        f.write_str(&verdicts.join(", or "))
    }
}
