//! Limits a verdict to a level of evidence.

use checker::Options;
use checker::history::History;
use record::{Anomaly, Check, CheckName, CheckStatus, EvidenceLevel, Found};

/// Removes the indexes from a history, unless the level includes them: `linearizable` and `lost_writes` would use them too. Returns
/// the check that is left out then.
pub fn limit_history(history: &mut History, options: &Options, level: EvidenceLevel) -> Option<Check> {
    let had_indexes = level < EvidenceLevel::All && history.forget_indexes();
    (had_indexes && options.index_order).then(|| left_out(CheckName::IndexOrder.as_str()))
}

/// Replaces the results of the checks that need more than this level. A check that is left out finds no anomaly.
pub(crate) fn limit_checks(checks: &mut [Check], anomalies: &mut Vec<Anomaly>, level: EvidenceLevel) {
    let is_judged = |check: &String| EvidenceLevel::of_check(check) <= level;
    anomalies.retain(|anomaly| anomaly.checks.is_empty() || anomaly.checks.iter().any(is_judged));
    for check in checks {
        if is_judged(&check.name) {
            continue;
        }
        *check = if check.name == CheckName::Online {
            // The remaining checks have not seen the whole run.
            let detail = format!("the run was stopped early by what `--evidence {level}` leaves out");
            let whole = format!("{detail}: {}", check.detail);
            CheckName::Online.check(CheckStatus::Inconclusive, whole).with(Found::new(detail))
        } else if shows_dead_node(check) {
            check.clone().in_doubt(&format!("`--evidence {level}` does not judge that"))
        } else {
            left_out(&check.name)
        };
    }
}

/// Whether a check shows a node that crashed or does not serve. Its data was not read, so the run cannot pass at any level.
fn shows_dead_node(check: &Check) -> bool {
    (check.name == CheckName::NoCrashes || check.name == CheckName::ServesAgain)
        && matches!(check.status, CheckStatus::Liveness | CheckStatus::Inconclusive)
}

fn left_out(name: &str) -> Check {
    let detail = format!("left out: it needs `--evidence {}`", EvidenceLevel::of_check(name));
    Check::new(name, CheckStatus::Skipped, detail)
}

#[cfg(test)]
mod tests {
    use record::Outcome;

    use super::*;

    #[test]
    fn a_failed_check_decides_from_its_level_on_and_is_named_below_it() {
        let (pass, undecided) = (Outcome::Pass, Outcome::Inconclusive);
        let (liveness, violation) = (Outcome::Liveness, Outcome::Violation);
        for (name, status, expected) in [
            (CheckName::LostWrites, CheckStatus::Violation, [violation; 3]),
            (CheckName::NoCrashes, CheckStatus::Liveness, [undecided, liveness, liveness]),
            (CheckName::SameState, CheckStatus::Violation, [pass, pass, violation]),
            (CheckName::Online, CheckStatus::Violation, [undecided, undecided, violation]),
        ] {
            for (level, expected) in EvidenceLevel::LEVELS.into_iter().zip(expected) {
                let mut checks = vec![
                    CheckName::Linearizable.check(CheckStatus::Pass, String::new()),
                    name.check(status, String::new()),
                ];
                limit_checks(&mut checks, &mut Vec::new(), level);
                let verdict = checker::verdict(checks);
                assert_eq!(verdict.outcome, expected, "{name} at {level}");
                assert!(verdict.reason.contains(name.as_str()), "{}", verdict.reason);
            }
        }
    }
}
