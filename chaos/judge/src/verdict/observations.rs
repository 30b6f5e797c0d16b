//! How many answers the checks of watches, scans and sessions need. A run waits for them, and is inconclusive without them.

use std::collections::BTreeSet;

use record::{Check, CheckName, CheckStatus, Observation};
use scenario::Scenario;

use super::RunRecord;

/// With fewer answered scans, the check is inconclusive.
const SCANS_MIN: usize = 10;

/// Whether no check would be inconclusive for lack of these observations.
pub fn has_enough_observations(scenario: &Scenario, observations: &[Observation]) -> bool {
    // The checker says so itself if `exactly_once` has no two responses to compare.
    let mut writes = BTreeSet::new();
    let has_retry = observations.iter().any(|observation| {
        matches!(observation, Observation::Stamped(answer) if !writes.insert((answer.session, answer.sequence)))
    });
    (has_retry || writes.is_empty()) && shortfalls(scenario, observations).is_empty()
}

/// Inconclusive checks for watches, scans and sessions that got no responses, or too few.
pub(super) fn unobserved(scenario: &Scenario, record: &RunRecord) -> Vec<Check> {
    if record.halt.is_some() || record.interrupted {
        return Vec::new();
    }
    shortfalls(scenario, &record.observations)
}

fn shortfalls(scenario: &Scenario, observations: &[Observation]) -> Vec<Check> {
    let (mut watches, mut sessions, mut scans) = (BTreeSet::new(), BTreeSet::new(), 0);
    for observation in observations {
        match observation {
            Observation::Watch(message) => drop(watches.insert(message.watch)),
            Observation::Scan(_) => scans += 1,
            // Each session has its own key.
            Observation::Stamped(answer) => drop(sessions.insert(answer.key.as_str())),
        }
    }
    let workload = &scenario.workload;
    let scans_expected = match workload.scans.value {
        0 => 0,
        _ => SCANS_MIN,
    };
    let expectations = [
        (CheckName::Watches, workload.watches.value as usize, watches.len(), "watches received events"),
        (CheckName::Scans, scans_expected, scans, "required scans were answered"),
        (
            CheckName::ExactlyOnce,
            workload.sessions.value as usize,
            sessions.len(),
            "sessions had an acknowledged write",
        ),
    ];
    let insufficient = expectations.into_iter().filter(|(_, expected, actual, _)| actual < expected);
    insufficient
        .map(|(name, expected, actual, what)| {
            name.check(CheckStatus::Inconclusive, format!("only {actual} of {expected} {what}"))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use record::{StampReply, StampedAnswer};

    use super::*;
    use crate::verdict::tests::scans;

    fn scenario(workload: &str) -> Scenario {
        let text = format!("name: test\nduration: 30s\nworkload: {{ {workload} }}");
        Scenario::parse("test.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn checks_without_observations_are_inconclusive() {
        let names = |observations, interrupted| {
            let record = RunRecord { observations, interrupted, ..RunRecord::default() };
            let checks = unobserved(&scenario("watches: 2, scans: 1, sessions: 1"), &record);
            assert!(checks.iter().all(|check| check.status == CheckStatus::Inconclusive));
            Vec::from_iter(checks.into_iter().map(|check| check.name))
        };
        assert_eq!(names(scans(SCANS_MIN - 1), false), ["watches", "scans", "exactly_once"]);
        assert_eq!(names(scans(SCANS_MIN), false), ["watches", "exactly_once"]);
        assert_eq!(names(Vec::new(), true), [""; 0]);
    }

    #[test]
    fn a_run_needs_its_scans_and_a_write_with_two_responses() {
        let suffices = |scan_count, sequences: [u64; 2]| {
            let mut observations = scans(scan_count);
            observations.extend(sequences.map(|sequence| {
                Observation::Stamped(StampedAnswer {
                    session: 1,
                    sequence,
                    key: "k".to_owned(),
                    time: 1,
                    node: "n1".to_owned(),
                    reply: StampReply::Done(sequence),
                })
            }));
            has_enough_observations(&scenario("watches: 0, scans: 1, sessions: 1"), &observations)
        };
        assert!(suffices(SCANS_MIN, [1, 1]));
        assert!(!suffices(SCANS_MIN, [1, 2]) && !suffices(SCANS_MIN - 1, [1, 1]));
        assert!(has_enough_observations(&scenario("watches: 0, scans: 0, sessions: 0"), &[]));
    }
}
