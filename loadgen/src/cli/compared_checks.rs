//! What the checks of recorded `chaos` runs found on the new side of a comparison. A violation matters more than any number.

use record::format::printable;
use reports::cli::Sides;
use reports::compare::{CheckComparison, checks, found_in_new};

/// The results of all checks, and descriptions of the checks that did not pass on the new side (empty if all passed).
pub(super) struct ComparedChecks {
    pub(super) all: Vec<CheckComparison>,
    pub(super) violations: String,
    pub(super) inconclusive: String,
}

impl ComparedChecks {
    pub(super) fn of(sides: &Sides) -> ComparedChecks {
        let (base, new) = (sides.base.iter(), sides.new.iter());
        let all = checks(base.map(|run| &run.run), new.map(|run| &run.run));
        ComparedChecks {
            violations: found_in_new(&reports::deciding_checks_of(sides), |tally| tally.broken),
            inconclusive: found_in_new(&all, |tally| tally.undecided),
            all,
        }
    }

    /// The first line of the result; `None` if all checks passed, or if there are none.
    pub(super) fn sentence(&self) -> Option<String> {
        let line = match (self.violations.as_str(), self.inconclusive.as_str()) {
            ("", "") => return None,
            ("", checks) => format!("INCONCLUSIVE: some checks of the new runs are inconclusive: {checks}"),
            (checks, _) => format!("BROKEN: the new runs have violations: {checks}"),
        };
        Some(printable(&line))
    }
}
