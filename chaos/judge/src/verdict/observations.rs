//! How many answers the checks of watches, scans and sessions need. A run waits for them, and is inconclusive without them.

use std::collections::BTreeSet;

use record::{Check, CheckName, CheckStatus, Observation};

use super::RunRecord;
use crate::brief::Brief;

/// With fewer answered scans, the check is inconclusive.
const SCANS_MIN: usize = 10;

/// Whether no check would be inconclusive for lack of these observations.
pub fn has_enough_observations(brief: &Brief, observations: &[Observation]) -> bool {
    // The checker says so itself if `exactly_once` has no two responses to compare.
    let mut writes = BTreeSet::new();
    let has_retry = observations.iter().any(|observation| {
        matches!(observation, Observation::Stamped(answer) if !writes.insert((answer.session, answer.sequence)))
    });
    (has_retry || writes.is_empty()) && shortfalls(brief, observations).is_empty()
}

/// Inconclusive checks for watches, scans and sessions that got no responses, or too few.
pub(super) fn unobserved(brief: &Brief, record: &RunRecord) -> Vec<Check> {
    if record.halt.is_some() || record.interrupted {
        return Vec::new();
    }
    shortfalls(brief, &record.observations)
}

fn shortfalls(brief: &Brief, observations: &[Observation]) -> Vec<Check> {
    let (mut watches, mut sessions, mut scans) = (BTreeSet::new(), BTreeSet::new(), 0);
    for observation in observations {
        match observation {
            Observation::Watch(message) => drop(watches.insert(message.watch)),
            Observation::Scan(_) => scans += 1,
            // Each session has its own key.
            Observation::Stamped(answer) => drop(sessions.insert(answer.key.as_str())),
        }
    }
    let load = &brief.load;
    let scans_expected = match load.scans {
        0 => 0,
        _ => SCANS_MIN,
    };
    let expectations = [
        (CheckName::Watches, load.watches as usize, watches.len(), "watches received events"),
        (CheckName::Scans, scans_expected, scans, "required scans were answered"),
        (
            CheckName::ExactlyOnce,
            load.sessions as usize,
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
    use crate::brief::Load;
    use crate::verdict::tests::{brief, scans};

    fn asking(watches: u32, scans: u32, sessions: u32) -> Brief {
        Brief { load: Load { watches, scans, sessions, ..Load::default() }, ..brief() }
    }

    #[test]
    fn checks_without_observations_are_inconclusive() {
        let names = |observations, interrupted| {
            let record = RunRecord { observations, interrupted, ..RunRecord::default() };
            let checks = unobserved(&asking(2, 1, 1), &record);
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
            has_enough_observations(&asking(0, 1, 1), &observations)
        };
        assert!(suffices(SCANS_MIN, [1, 1]));
        assert!(!suffices(SCANS_MIN, [1, 2]) && !suffices(SCANS_MIN - 1, [1, 1]));
        assert!(has_enough_observations(&asking(0, 0, 0), &[]));
    }
}
