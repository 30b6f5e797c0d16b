//! The command that explains a verdict. Every output of a verdict that is no pass shows it.

use std::fmt;

use record::{Check, CheckName, CheckStatus, Outcome, Verdict};

/// `chaos explain`, with the names of checks or of a verdict.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExplainCommand(Vec<&'static str>);

impl ExplainCommand {
    /// For a verdict that these checks have decided, by the first whose name this version knows. `None` for a pass.
    pub fn new<'a>(
        outcome: Outcome,
        is_allowed_anomaly: bool,
        checks: impl IntoIterator<Item = &'a str>,
    ) -> Option<ExplainCommand> {
        let (verdict, is_of_checks) = match outcome {
            Outcome::Pass if !is_allowed_anomaly => return None,
            Outcome::Pass => ("allowed-anomaly", false),
            Outcome::Violation => ("violation", true),
            Outcome::Liveness => ("liveness-violation", true),
            Outcome::Inconclusive => ("inconclusive", true),
            Outcome::Error => ("error", false),
            Outcome::Interrupted => ("interrupted", false),
        };
        let known = checks.into_iter().filter_map(CheckName::parse).filter(|_| is_of_checks);
        let known = Vec::from_iter(known);
        // A node that has crashed fails other checks of liveness too, and their advice is for a node that runs.
        let crash = known.iter().find(|check| **check == CheckName::NoCrashes);
        let check = crash.filter(|_| outcome == Outcome::Liveness).or(known.first());
        let mut topics = Vec::from_iter(check.map(|check| check.as_str()));
        // The section of a check says what its failure means, which is not what an inconclusive one has found.
        if topics.is_empty() || outcome == Outcome::Inconclusive {
            topics.insert(0, verdict);
        }
        Some(ExplainCommand(topics))
    }

    /// For one check; `None` if it has passed or was skipped.
    pub(crate) fn of_check(check: &Check) -> Option<ExplainCommand> {
        let is_allowed_anomaly = check.status == CheckStatus::NotPromised;
        ExplainCommand::new(outcome_of(check.status), is_allowed_anomaly, [check.name.as_str()])
    }

    /// For a verdict, by the check `leading`, or else by those that have its outcome.
    pub(crate) fn led_by(leading: Option<&str>, verdict: &Verdict) -> Option<ExplainCommand> {
        let deciding = verdict.checks.iter().filter(|check| outcome_of(check.status) == verdict.outcome);
        let names = leading.into_iter().chain(deciding.map(|check| check.name.as_str()));
        ExplainCommand::new(verdict.outcome, verdict.is_allowed_anomaly(), names)
    }
}

pub(crate) fn outcome_of(status: CheckStatus) -> Outcome {
    match status {
        CheckStatus::Violation => Outcome::Violation,
        CheckStatus::Liveness => Outcome::Liveness,
        CheckStatus::Inconclusive => Outcome::Inconclusive,
        CheckStatus::Pass | CheckStatus::Skipped | CheckStatus::NotPromised => Outcome::Pass,
    }
}

impl fmt::Display for ExplainCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "chaos explain {}", self.0.join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pass_has_no_command_and_no_name_from_a_file_gets_into_one() {
        for (outcome, is_allowed, checks, expected) in [
            (Outcome::Pass, false, &[][..], None),
            (Outcome::Pass, true, &["lost_writes"], Some("allowed-anomaly")),
            (Outcome::Violation, false, &["; reboot", "scans", "watches"], Some("scans")),
            (Outcome::Violation, false, &["of_a_later_version"], Some("violation")),
            (Outcome::Liveness, false, &[], Some("liveness-violation")),
            (Outcome::Liveness, false, &["converges", "no_crashes"], Some("no_crashes")),
            (Outcome::Violation, false, &["scans", "no_crashes"], Some("scans")),
            (Outcome::Inconclusive, false, &["traffic"], Some("inconclusive traffic")),
            (Outcome::Error, false, &["traffic"], Some("error")),
        ] {
            let command = ExplainCommand::new(outcome, is_allowed, checks.iter().copied());
            let expected = expected.map(|topics| format!("chaos explain {topics}"));
            assert_eq!(command.map(|command| command.to_string()), expected);
        }
    }
}
