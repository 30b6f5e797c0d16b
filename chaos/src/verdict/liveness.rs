//! The check `recovers_within`: writes must make progress whenever a quorum is available and a client waits for a
//! write.

use std::time::Duration;

use analysis::seconds;
use analysis::writes::Writes;
use record::format::count;
use record::{Check, CheckName, CheckStatus, FaultWindow, Nanos, Recovery};

use super::availability::Availability;
use crate::testbed::{Stall, stalled};

/// After each fault, as soon as a quorum is available, a new write is acknowledged within `within`. While there is a
/// quorum, the time between acknowledgements never exceeds `within` either, with or without a fault. `end` is the end
/// of the load.
pub(super) fn check(
    availability: &Availability,
    windows: &[FaultWindow],
    writes: &Writes,
    within: Duration,
    end: Nanos,
    stalls: &[Stall],
) -> Check {
    let limit = within.as_nanos() as Nanos;
    let mut slowest: Option<(Nanos, &FaultWindow)> = None;
    let mut slowest_from = 0;
    let mut unmeasured = Vec::new();
    for window in windows {
        let Some(from) = availability.must_serve_from(window, writes, limit) else {
            continue;
        };
        let pending_since = writes
            .first_pending_from(from)
            .filter(|pending_since| *pending_since < end);
        let took = match (pending_since, writes.first_ack_from(from)) {
            (Some(pending_since), Some(at)) => at.saturating_sub(pending_since),
            (Some(pending_since), None) if pending_since.saturating_add(limit) <= end => end - pending_since,
            // The load ended before the limit, or no write was attempted, so there is no result.
            _ => {
                unmeasured.push(window.label.as_str());
                continue;
            }
        };
        if slowest.is_none_or(|(slowest, _)| took > slowest) {
            (slowest, slowest_from) = (Some((took, window)), from);
        }
    }
    let (status, detail) = match slowest {
        Some((took, window)) if took > limit => unless_host_stalled(
            stalls,
            (slowest_from, took),
            format!(
                "no new write was acknowledged for {} after {} at {} (limit {})",
                seconds(took),
                window.label,
                seconds(window.injecting),
                seconds(limit)
            ),
        ),
        _ => match first_outage(availability, writes, limit, end) {
            Some((from, length)) => unless_host_stalled(
                stalls,
                (from, length),
                format!(
                    "no write was acknowledged for {} from {} on, although a quorum was available (limit {})",
                    seconds(length),
                    seconds(from),
                    seconds(limit)
                ),
            ),
            None => recovered(
                windows,
                slowest,
                &unmeasured,
                limit,
                availability.time_without_quorum(end),
            ),
        },
    };
    CheckName::RecoversWithin.check(status, detail)
}

/// A liveness violation, or inconclusive if the test machine itself stalled during that time.
fn unless_host_stalled(
    stalls: &[Stall],
    (from, length): (Nanos, Nanos),
    what: String,
) -> (CheckStatus, String) {
    match stalled(stalls, from, from.saturating_add(length)) {
        0 => (CheckStatus::Liveness, what),
        stalled => (
            CheckStatus::Inconclusive,
            format!(
                "{what}; but the test machine or one with nodes stalled for {} of that time (disk, CPU or network)",
                seconds(stalled)
            ),
        ),
    }
}

/// Start and length of the first period of more than `limit` in which a quorum was available and a client waited for
/// a write, but none was acknowledged.
fn first_outage(
    availability: &Availability,
    writes: &Writes,
    limit: Nanos,
    end: Nanos,
) -> Option<(Nanos, Nanos)> {
    for (silent_from, until) in writes.gaps_longer_than(limit, end) {
        let mut from = silent_from;
        while let Some(quorum_at) = writes
            .first_pending_from(from)
            .and_then(|from| availability.quorum_from(from))
        {
            let quorum_lost_at = availability.quorum_lost_from(quorum_at).unwrap_or(Nanos::MAX);
            let length = quorum_lost_at.min(until).saturating_sub(quorum_at);
            if length > limit {
                return Some((quorum_at, length));
            }
            if quorum_lost_at >= until {
                break;
            }
            from = quorum_lost_at;
        }
    }
    None
}

fn recovered(
    windows: &[FaultWindow],
    slowest: Option<(Nanos, &FaultWindow)>,
    unmeasured: &[&str],
    limit: Nanos,
    without_quorum: Nanos,
) -> (CheckStatus, String) {
    if !unmeasured.is_empty() {
        let detail = format!(
            "too few writes after {} to measure recovery; raise `duration` or `workload.rate`",
            unmeasured.join(", ")
        );
        return (CheckStatus::Inconclusive, detail);
    }
    let Some((took, window)) = slowest else {
        return (CheckStatus::Pass, "no fault required a recovery".to_owned());
    };
    let detail = format!(
        "{}; slowest recovery {} (limit {}), after {}; no quorum was available for {} in total; {}",
        count(windows.len(), "fault"),
        seconds(took),
        seconds(limit),
        window.label,
        seconds(without_quorum),
        fault_costs(windows)
    );
    (CheckStatus::Pass, detail)
}

/// The measured costs of those faults during which progress was required.
fn fault_costs(windows: &[FaultWindow]) -> String {
    let required: Vec<&Recovery> = windows
        .iter()
        .map(|window| &window.recovery)
        .filter(|recovery| recovery.progress_required == Some(true))
        .collect();
    let mut text = format!("progress was required during {} of them", required.len());
    if required.is_empty() {
        return text;
    }
    if let Some(longest) = required.iter().filter_map(|recovery| recovery.new_leader).max() {
        text += &format!(", new leader within {}", seconds(longest));
    }
    let measured = || {
        required
            .iter()
            .filter(|recovery| recovery.throughput_before.is_some())
    };
    if measured().count() == 0 {
        return text + ", too little traffic to measure their cost in throughput";
    }
    if let Some(longest) = measured().filter_map(|recovery| recovery.throughput_back).max() {
        text += &format!(", 90 % of throughput restored within {}", seconds(longest));
    }
    let never = measured().filter(|recovery| recovery.throughput_back.is_none());
    match never.count() {
        0 => {}
        never => {
            let times = count(never, "time");
            text += &format!(" ({times} not before the next fault or the end of the load)");
        }
    }
    let lost: u64 = measured().filter_map(|recovery| recovery.lost_operations).sum();
    text + &format!(", {} lost", count(lost, "operation"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::{Fault, PlannedFault};
    use crate::scenario::{ScenarioSpec, Target};
    use crate::verdict::tests::window;
    use analysis::writes::AckedWrite;

    const SECOND: Nanos = 1_000_000_000;

    /// Parses a fault of a scenario, without its times.
    fn action(fault: &str) -> Fault {
        let text = format!("name: test\nduration: 30s\nfaults:\n- {fault}, at: 3s, for: 4s }}\n");
        let text = text.replace("{, ", "{ ");
        let scenario = ScenarioSpec::parse("test.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
        scenario.faults[0].value.clone()
    }

    fn kill(targets: &[&str], at: Nanos, healed: Nanos) -> (FaultWindow, PlannedFault) {
        let planned = PlannedFault {
            at: Duration::from_nanos(at),
            when: None,
            until: None,
            length: Duration::from_nanos(healed - at),
            action: action("kill: { target: n1"),
            target: Target::Leader,
            fault: 0,
            repetition: 0,
        };
        (window(targets, at, healed), planned)
    }

    fn writes(acked: &[f64]) -> Vec<AckedWrite> {
        let nanos = |seconds: f64| (seconds * SECOND as f64) as Nanos;
        acked
            .iter()
            .map(|at| AckedWrite {
                started: nanos(at - 0.01),
                acked: nanos(*at),
            })
            .collect()
    }

    /// Writes are acknowledged at the given times; after several, one more each second until the end.
    fn judge(faults: &[(FaultWindow, PlannedFault)], acked: &[f64], end: Nanos) -> CheckStatus {
        let mut acked = acked.to_vec();
        while acked.len() > 1 && acked[acked.len() - 1] + 1.0 < end as f64 / SECOND as f64 {
            acked.push(acked[acked.len() - 1] + 1.0);
        }
        judge_writes(faults, &writes(&acked), end)
    }

    /// A client waits for a write all the time.
    fn judge_writes(faults: &[(FaultWindow, PlannedFault)], acked: &[AckedWrite], end: Nanos) -> CheckStatus {
        let writes = Writes {
            acked: acked.to_vec(),
            started: vec![0],
            ended: Vec::new(),
        };
        judge_all(faults, &writes, end)
    }

    fn judge_all(faults: &[(FaultWindow, PlannedFault)], writes: &Writes, end: Nanos) -> CheckStatus {
        let (windows, plan): (Vec<_>, Vec<_>) = faults.iter().cloned().unzip();
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let availability = Availability::new((&nodes, true), &windows, &plan, &[], writes);
        check(&availability, &windows, writes, Duration::from_secs(2), end, &[]).status
    }

    #[test]
    fn progress_is_required_with_one_of_three_nodes_down() {
        let fault = [kill(&["n1"], 5 * SECOND, 9 * SECOND)];
        assert_eq!(judge(&fault, &[4.9, 6.0], 20 * SECOND), CheckStatus::Pass);
        assert_eq!(judge(&fault, &[4.9, 9.5], 20 * SECOND), CheckStatus::Liveness);
        assert_eq!(
            judge(&fault, &[4.9], 20 * SECOND),
            CheckStatus::Liveness,
            "no write after the fault"
        );
    }

    #[test]
    fn no_progress_is_required_until_a_majority_is_back() {
        let fault = [kill(&["n1", "n2"], 5 * SECOND, 9 * SECOND)];
        assert_eq!(judge(&fault, &[4.9, 10.0], 20 * SECOND), CheckStatus::Pass);
        assert_eq!(judge(&fault, &[4.9, 12.0], 20 * SECOND), CheckStatus::Liveness);
    }

    #[test]
    fn a_write_that_began_before_the_fault_does_not_count_as_recovery() {
        let fault = [kill(&["n1"], 5 * SECOND, 9 * SECOND)];
        let late = [AckedWrite {
            started: 4 * SECOND,
            acked: 6 * SECOND,
        }];
        assert_eq!(judge_writes(&fault, &late, 20 * SECOND), CheckStatus::Liveness);
    }

    #[test]
    fn a_load_that_ends_too_soon_is_inconclusive() {
        let fault = [kill(&["n1"], 5 * SECOND, 9 * SECOND)];
        assert_eq!(judge(&fault, &[4.9], 6 * SECOND), CheckStatus::Inconclusive);
    }

    #[test]
    fn a_fault_during_a_larger_one_requires_no_progress() {
        let faults = [
            kill(&["n1", "n2", "n3"], 4 * SECOND, 9 * SECOND),
            kill(&["n1"], 5 * SECOND, 6 * SECOND),
        ];
        assert_eq!(judge(&faults, &[3.9, 10.0], 20 * SECOND), CheckStatus::Pass);
    }

    #[test]
    fn overlapping_faults_can_remove_the_quorum_together() {
        let faults = [
            kill(&["n1"], 4 * SECOND, 9 * SECOND),
            kill(&["n2"], 5 * SECOND, 10 * SECOND),
        ];
        assert_eq!(
            judge(&faults, &[3.9, 4.5, 9.5], 20 * SECOND),
            CheckStatus::Pass,
            "served again when n1 was back"
        );
        assert_eq!(
            judge(&faults, &[3.9, 9.5], 20 * SECOND),
            CheckStatus::Pass,
            "n2 was killed before the cluster could recover from n1"
        );
        assert_eq!(
            judge(&faults, &[3.9, 4.5, 12.0], 20 * SECOND),
            CheckStatus::Liveness
        );
    }

    #[test]
    fn a_joining_node_may_vote_and_be_in_the_minority() {
        let (window, mut fault) = kill(&["n1", "n2"], 5 * SECOND, 9 * SECOND);
        fault.action = action("partition: { shape: split, target: minority");
        let split = (window, fault);
        let silent = [4.9, 9.5];
        assert_eq!(
            judge(std::slice::from_ref(&split), &silent, 20 * SECOND),
            CheckStatus::Liveness,
            "two of three nodes are connected"
        );
        let (window, mut fault) = kill(&["n4"], 4 * SECOND, 15 * SECOND);
        fault.action = action("membership: {");
        let joined = [(window, fault), split];
        assert_eq!(
            judge(&joined, &silent, 20 * SECOND),
            CheckStatus::Pass,
            "two of four nodes are no majority"
        );
    }

    #[test]
    fn a_restored_node_counts_until_the_restore_and_again_after_it_caught_up() {
        let (mut window, mut fault) = kill(&["n1"], 2 * SECOND, 10 * SECOND);
        fault.action = action("backup-restore: { target: n1");
        (window.injected, window.healing) = (Some(9 * SECOND), Some(9 * SECOND));
        let restored = (window, fault);
        let away = |from, until| [restored.clone(), kill(&["n2"], from * SECOND, until * SECOND)];
        assert_eq!(
            judge(&away(4, 8), &[3.9, 9.5], 20 * SECOND),
            CheckStatus::Liveness,
            "n1 and n3 had all data"
        );
        assert_eq!(
            judge(&away(8, 15), &[7.9, 15.5], 20 * SECOND),
            CheckStatus::Pass,
            "only n3 has all data"
        );
    }

    #[test]
    fn a_single_write_is_no_recovery() {
        let fault = [kill(&["n1"], 5 * SECOND, 9 * SECOND)];
        let once = writes(&[4.9, 5.5]);
        assert_eq!(judge_writes(&fault, &once, 20 * SECOND), CheckStatus::Liveness);
        let majority = [kill(&["n1", "n2"], 5 * SECOND, 19 * SECOND)];
        assert_eq!(
            judge_writes(&majority, &writes(&[4.9, 19.5]), 20 * SECOND),
            CheckStatus::Pass,
            "no progress is required of a minority"
        );
    }

    #[test]
    fn without_pending_writes_the_result_is_inconclusive() {
        let fault = [kill(&["n1"], 5 * SECOND, 9 * SECOND)];
        let acked = writes(&[4.9]);
        let no_pending_writes = Writes {
            started: acked.iter().map(|write| write.started).collect(),
            ended: acked.iter().map(|write| write.acked).collect(),
            acked,
        };
        assert_eq!(
            judge_all(&fault, &no_pending_writes, 20 * SECOND),
            CheckStatus::Inconclusive
        );
    }
}
