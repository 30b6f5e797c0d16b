//! Check results on both sides. A violation matters more than any performance number.

use record::{CheckStatus, Run, format};
use serde::Serialize;

/// Results of one check in all runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CheckComparison {
    pub name: String,
    /// Results of the baseline runs.
    pub base: Tally,
    /// Results of the new runs.
    pub new: Tally,
}

/// Number of runs per result of a check.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// The check passed.
    pub passed: u64,
    /// A safety or liveness violation was found, or an allowed anomaly.
    pub broken: u64,
    /// The check was inconclusive.
    pub undecided: u64,
    /// The check did not run.
    pub skipped: u64,
}

impl Tally {
    /// Number of runs that include the check.
    pub fn runs(&self) -> u64 {
        self.passed + self.broken + self.undecided + self.skipped
    }

    fn add(&mut self, status: CheckStatus) {
        let count = match status {
            CheckStatus::Pass => &mut self.passed,
            CheckStatus::Violation | CheckStatus::Liveness | CheckStatus::NotPromised => &mut self.broken,
            CheckStatus::Inconclusive => &mut self.undecided,
            CheckStatus::Skipped => &mut self.skipped,
        };
        *count += 1;
    }
}

/// The checks with a given result in the new runs, with counts for both sides, in one line. Empty if there are none.
pub fn found_in_new(checks: &[CheckComparison], count: fn(&Tally) -> u64) -> String {
    let found = checks.iter().filter(|check| count(&check.new) > 0);
    let texts = found.map(|check| {
        let before = match (check.base.runs(), count(&check.base)) {
            (0, _) => "not checked in the base".into(),
            (_, 0) => "never in the base".into(),
            (runs, count) => format!("{count} of {runs} in the base"),
        };
        let now = format!("{} of {}", count(&check.new), format::plural(check.new.runs(), "run"));
        format!("{} in {now} ({before})", check.name)
    });
    texts.collect::<Vec<_>>().join(", ")
}

/// The [`checks`] without those in which both sides have an anomaly that the manual allows, and the new side has nothing worse.
pub(crate) fn deciding_checks(base: &[&Run], new: &[&Run]) -> Vec<CheckComparison> {
    let has = |runs: &[&Run], name: &str, status| {
        let mut checks = runs.iter().flat_map(|run| &run.verdict).flat_map(|verdict| &verdict.checks);
        checks.any(|check| check.name == name && check.status == status)
    };
    let is_shared = |name: &str| {
        let is_worse =
            [CheckStatus::Violation, CheckStatus::Liveness].into_iter().any(|status| has(new, name, status));
        [base, new].iter().all(|runs| has(runs, name, CheckStatus::NotPromised)) && !is_worse
    };
    let mut all = checks(base.iter().copied(), new.iter().copied());
    all.retain(|check| !is_shared(&check.name));
    all
}

/// Compares all checks that appear in any run, in order of appearance.
pub fn checks<'a>(
    base: impl IntoIterator<Item = &'a Run>,
    new: impl IntoIterator<Item = &'a Run>,
) -> Vec<CheckComparison> {
    let mut all: Vec<CheckComparison> = Vec::new();
    let base = base.into_iter().map(|run| (run, false));
    for (run, is_new) in base.chain(new.into_iter().map(|run| (run, true))) {
        for check in run.verdict.iter().flat_map(|verdict| &verdict.checks) {
            let index = all.iter().position(|known| known.name == check.name);
            let index = index.unwrap_or_else(|| {
                all.push(CheckComparison {
                    name: check.name.clone(),
                    base: Tally::default(),
                    new: Tally::default(),
                });
                all.len() - 1
            });
            let side = if is_new { &mut all[index].new } else { &mut all[index].base };
            side.add(check.status);
        }
    }
    all
}
