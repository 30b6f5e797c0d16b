//! The signature of a failure, to recognize it in other runs.
//!
//! No two runs of a scenario are identical. They show the same failure if a check that failed in one also failed in the other, with the
//! same status. Further failed checks do not matter.

use std::fmt;
use std::ops::AddAssign;

use checker::findings::follows;
use record::statistics::{Interval, share_interval};
use record::{CheckName, CheckStatus, Outcome, Verdict};
use serde::Serialize;

/// The outcome of a run and the checks that caused it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Symptom {
    /// The outcome of the run.
    pub outcome: Outcome,
    /// The checks that caused the outcome, the one that leads the verdict first; empty if all passed or none ran.
    pub checks: Vec<String>,
}

impl Symptom {
    /// Whether a crash state has failed, which is no matter of an episode.
    pub fn is_of_crash_state(&self) -> bool {
        self.checks.first().is_some_and(|check| *check == record::CheckName::CrashStates)
    }

    /// The signature of a verdict.
    pub fn of(verdict: &Verdict) -> Symptom {
        let mut checks: Vec<String> = match status(verdict.outcome) {
            None => Vec::new(),
            Some(status) => {
                let mut checks = Vec::from_iter(verdict.checks.iter().filter(|check| check.status == status));
                if let Some(cause) = checks.iter().position(|check| follows(check).is_none()) {
                    checks[..=cause].rotate_right(1);
                }
                checks.iter().map(|check| check.name.clone()).collect()
            }
        };
        if checks.len() > 1 {
            // The check `online` only reports that another check has stopped the run.
            checks.retain(|name| *name != CheckName::Online);
        }
        Symptom { outcome: verdict.outcome, checks }
    }

    /// Whether the store violated safety or liveness.
    pub fn is_violation(&self) -> bool {
        matches!(self.outcome, Outcome::Violation | Outcome::Liveness)
    }

    /// Whether a verdict shows the same failure.
    pub fn shows_in(&self, verdict: &Verdict) -> bool {
        if self.checks.is_empty() {
            return verdict.outcome == self.outcome;
        }
        let mut checks = verdict.checks.iter();
        checks.any(|check| Some(check.status) == status(self.outcome) && self.checks.contains(&check.name))
    }
}

/// The status of the checks that cause this outcome.
fn status(outcome: Outcome) -> Option<CheckStatus> {
    match outcome {
        Outcome::Violation => Some(CheckStatus::Violation),
        Outcome::Liveness => Some(CheckStatus::Liveness),
        Outcome::Inconclusive => Some(CheckStatus::Inconclusive),
        Outcome::Pass | Outcome::Interrupted | Outcome::Error => None,
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.outcome.name())?;
        if self.checks.is_empty() { Ok(()) } else { write!(f, " ({})", self.checks.join(", ")) }
    }
}

/// How many runs reproduced a failure.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rate {
    /// Runs that reproduced the failure.
    pub shown: u32,
    /// All runs with a verdict about the store.
    pub runs: u32,
}

impl Rate {
    /// Counts a run, and returns whether it reproduced the failure. Runs that were interrupted or failed for other reasons do not
    /// count.
    pub fn add(&mut self, symptom: &Symptom, verdict: &Verdict) -> bool {
        if symptom.is_violation() && matches!(verdict.outcome, Outcome::Interrupted | Outcome::Error) {
            return false;
        }
        let shown = symptom.shows_in(verdict);
        self.runs += 1;
        self.shown += u32::from(shown);
        shown
    }

    /// The 95 % confidence interval of the rate; none without runs.
    pub fn interval(self) -> Option<Interval> {
        share_interval(self.shown.into(), self.runs.into())
    }
}

impl AddAssign for Rate {
    fn add_assign(&mut self, other: Rate) {
        self.shown += other.shown;
        self.runs += other.runs;
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.shown, record::format::count(self.runs, "run"))?;
        match self.interval() {
            Some(Interval { low, high }) if self.runs > 1 => {
                write!(f, " (95 % interval {:.0} % to {:.0} %)", low * 100.0, high * 100.0)
            }
            _ => Ok(()),
        }
    }
}

impl Serialize for Rate {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeStruct;
        let mut rate = serializer.serialize_struct("Rate", 3)?;
        rate.serialize_field("shown", &self.shown)?;
        rate.serialize_field("runs", &self.runs)?;
        rate.serialize_field("interval", &self.interval())?;
        rate.end()
    }
}

#[cfg(test)]
mod tests {
    use record::Check;

    use super::*;

    fn verdict(outcome: Outcome, checks: &[(&str, CheckStatus)]) -> Verdict {
        let check = |(name, status): &(&str, CheckStatus)| Check::new(name, *status, String::new());
        Verdict { outcome, reason: String::new(), checks: checks.iter().map(check).collect() }
    }

    use CheckStatus::{Inconclusive, Liveness, Pass, Violation};

    #[test]
    fn failures_match_if_a_check_failed_with_the_same_status() {
        let found = verdict(
            Outcome::Violation,
            &[
                ("online", Violation),
                ("lost_writes", Violation),
                ("watches", Pass),
                ("traffic", Inconclusive),
            ],
        );
        let symptom = Symptom::of(&found);
        assert_eq!(symptom.to_string(), "violation (lost_writes)");
        for (outcome, checks, same) in [
            (Outcome::Violation, vec![("lost_writes", Violation), ("linearizable", Violation)], true),
            // Another check stopped the run.
            (Outcome::Violation, vec![("online", Violation), ("log_matching", Violation)], false),
            (Outcome::Inconclusive, vec![("lost_writes", Inconclusive)], false),
            (Outcome::Pass, vec![("lost_writes", Pass)], false),
            (Outcome::Error, vec![], false),
        ] {
            assert_eq!(symptom.shows_in(&verdict(outcome, &checks)), same, "{checks:?}");
        }
    }

    #[test]
    fn without_checks_the_outcome_decides() {
        let pass = Symptom::of(&verdict(Outcome::Pass, &[("lost_writes", Pass)]));
        assert!(pass.shows_in(&verdict(Outcome::Pass, &[])));
        assert!(!pass.shows_in(&verdict(Outcome::Liveness, &[("no_crashes", Liveness)])));
        let only = Symptom::of(&verdict(Outcome::Violation, &[("online", Violation)]));
        assert_eq!(only.checks, ["online"]);
    }

    #[test]
    fn runs_that_failed_for_other_reasons_do_not_count() {
        let symptom = Symptom::of(&verdict(Outcome::Liveness, &[("no_crashes", Liveness)]));
        let mut rate = Rate::default();
        assert_eq!(rate.to_string(), "0 of 0 runs");
        rate.add(&symptom, &verdict(Outcome::Error, &[]));
        rate.add(&symptom, &verdict(Outcome::Liveness, &[("no_crashes", Liveness)]));
        assert_eq!(rate.to_string(), "1 of 1 run");
        rate.add(&symptom, &verdict(Outcome::Pass, &[]));
        assert_eq!(rate.to_string(), "1 of 2 runs (95 % interval 9 % to 91 %)");
    }
}
