//! The results of the commands that test this suite itself. They say whether all went as expected, and accuse no store.

use record::{Ending, Outcome};
use reports::document::{Document, Headline, Tone};

/// A document with the ending that has the exit code of this outcome.
pub(super) fn document(title: &str, outcome: Outcome, reason: &str) -> Document {
    let headline = match outcome {
        Outcome::Pass => Headline::new(Tone::Good, "As expected", reason),
        Outcome::Violation => Headline::new(Tone::Bad, "Not as expected", reason),
        _ => Headline::from(&Ending::of_outcome(outcome, false, reason)),
    };
    Document::new(title, headline)
}
