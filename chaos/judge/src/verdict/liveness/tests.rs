//! Records with a cluster of three nodes and a deadline of two seconds.

use std::time::Duration;

use analysis::writes::AckedWrite;
use notation::units::{Span, Within};
use record::requests::{Act, Request};
use record::{Event, EventKind, FaultWindow, Function, NodeSample, Role, Value};

use super::*;
use crate::brief::WrittenDeadlines;
use crate::fault::{Conduct, Cut, Data, Impact, NodeEffects, Process, RecordedFault};
use crate::verdict::tests::{fault, window};
use crate::verdict::{Judgement, fault_costs, with_timeline};

pub(super) const SECOND: Nanos = 1_000_000_000;

pub(super) fn kill(targets: &[&str], at: Nanos, healed: Nanos) -> (FaultWindow, RecordedFault) {
    (window(targets, at, healed), fault(Process::Ends, Data::Kept))
}

fn writes(acked: &[f64]) -> Vec<AckedWrite> {
    let nanos = |seconds: f64| (seconds * SECOND as f64) as Nanos;
    acked.iter().map(|at| AckedWrite { started: nanos(at - 0.01), acked: nanos(*at) }).collect()
}

/// Writes are acknowledged at the given times; after several, one more each second until the end.
fn judge(faults: &[(FaultWindow, RecordedFault)], acked: &[f64], end: Nanos) -> CheckStatus {
    let mut acked = acked.to_vec();
    while acked.len() > 1 && acked[acked.len() - 1] + 1.0 < end as f64 / SECOND as f64 {
        acked.push(acked[acked.len() - 1] + 1.0);
    }
    judge_writes(faults, &writes(&acked), end)
}

/// A client waits for a write all the time.
fn judge_writes(faults: &[(FaultWindow, RecordedFault)], acked: &[AckedWrite], end: Nanos) -> CheckStatus {
    let writes = Writes { acked: acked.to_vec(), started: vec![0], ended: Vec::new() };
    judge_all(faults, &writes, end)
}

fn judge_all(faults: &[(FaultWindow, RecordedFault)], writes: &Writes, end: Nanos) -> CheckStatus {
    let mut record = record(faults, end);
    for write in &writes.acked {
        record.events.extend(operation(Function::Write, "n1", write.started, write.acked, EventKind::Ok));
    }
    if writes.started.len() > writes.ended.len() {
        let tenths = (0..end).step_by(SECOND as usize / 10);
        let failed =
            tenths.flat_map(|at| operation(Function::Write, "n1", at, at + SECOND / 10, EventKind::Fail));
        record.events.extend(failed);
    }
    with_timeline(&brief(), &mut record, |run| {
        let facts = Facts::new(run).expect("it has a deadline");
        writes::check(&Facts { writes, ..facts }).check.status
    })
}

pub(super) fn nodes() -> [String; 3] {
    ["n1", "n2", "n3"].map(str::to_owned)
}

pub(super) fn brief() -> Brief {
    let (mut brief, within) = (crate::verdict::tests::brief(), Within::By(Span(Duration::from_secs(2))));
    brief.checks.deadlines = WrittenDeadlines { recovers_within: within, converges: within };
    brief
}

fn record(faults: &[(FaultWindow, RecordedFault)], end: Nanos) -> RunRecord {
    let mut record = RunRecord::default();
    (record.windows, record.plan) = faults.iter().cloned().unzip();
    (record.nodes, record.load.ended) = (nodes().into(), end);
    record
}

pub(super) fn operation(f: Function, node: &str, from: Nanos, until: Nanos, end: EventKind) -> [Event; 2] {
    [(EventKind::Invoke, from), (end, until)].map(|(kind, time)| Event {
        node: Some(node.to_owned()),
        ..Event::bare(0, kind, f, "k".to_owned(), Value::Absent, time)
    })
}

/// A run of 20 s with ten reads, writes and samples per second at each node. `end` gives the outcome at a node in a second.
pub(super) fn busy(
    faults: &[(FaultWindow, RecordedFault)],
    end: impl Fn(Function, &str, u64) -> EventKind,
) -> RunRecord {
    let mut record = record(faults, 20 * SECOND);
    for tenth in 0..200 {
        let at = tenth * SECOND / 10;
        for node in &nodes() {
            for f in [Function::Read, Function::Write] {
                record.events.extend(operation(f, node, at, at + 1, end(f, node, tenth / 10)));
            }
            let role = if node == "n1" { Role::Leader } else { Role::Follower };
            record.samples.push(NodeSample {
                term: 1,
                commit: tenth,
                applied: tenth,
                ..NodeSample::bare(node, at, role)
            });
        }
    }
    record
}

/// The names of the checks that find a violation.
pub(super) fn violated(brief: &Brief, mut record: RunRecord) -> Vec<String> {
    let checks = with_timeline(brief, &mut record, checks).into_iter();
    let violated = checks.filter(|check| check.status == CheckStatus::Liveness);
    violated.map(|check| check.name).collect()
}

pub(super) fn fails_if(fails: bool) -> EventKind {
    if fails { EventKind::Fail } else { EventKind::Ok }
}

#[test]
fn progress_is_required_with_one_of_three_nodes_down() {
    let fault = [kill(&["n1"], 5 * SECOND, 9 * SECOND)];
    assert_eq!(judge(&fault, &[4.9, 6.0], 20 * SECOND), CheckStatus::Pass);
    assert_eq!(judge(&fault, &[4.9, 9.5], 20 * SECOND), CheckStatus::Liveness);
    assert_eq!(judge(&fault, &[4.9], 20 * SECOND), CheckStatus::Liveness, "no write after the fault");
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
    let late = [AckedWrite { started: 4 * SECOND, acked: 6 * SECOND }];
    assert_eq!(judge_writes(&fault, &late, 20 * SECOND), CheckStatus::Liveness);
}

#[test]
fn a_load_that_ends_too_soon_is_inconclusive() {
    let fault = [kill(&["n1"], 5 * SECOND, 9 * SECOND)];
    assert_eq!(judge(&fault, &[4.9], 6 * SECOND), CheckStatus::Inconclusive);
}

#[test]
fn a_fault_during_a_larger_one_requires_no_progress() {
    let faults = [kill(&["n1", "n2", "n3"], 4 * SECOND, 9 * SECOND), kill(&["n1"], 5 * SECOND, 6 * SECOND)];
    assert_eq!(judge(&faults, &[3.9, 10.0], 20 * SECOND), CheckStatus::Pass);
}

#[test]
fn overlapping_faults_can_remove_the_quorum_together() {
    let faults = [kill(&["n1"], 4 * SECOND, 9 * SECOND), kill(&["n2"], 5 * SECOND, 10 * SECOND)];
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
    assert_eq!(judge(&faults, &[3.9, 4.5, 12.0], 20 * SECOND), CheckStatus::Liveness);
}

#[test]
fn a_joining_node_may_vote_and_be_in_the_minority() {
    let (window, mut fault) = kill(&["n1", "n2"], 5 * SECOND, 9 * SECOND);
    fault.kind = Conduct { cut: Some(Cut::Apart), impact: Impact::Minority, ..Conduct::default() };
    let split = (window, fault);
    let silent = [4.9, 9.5];
    assert_eq!(
        judge(std::slice::from_ref(&split), &silent, 20 * SECOND),
        CheckStatus::Liveness,
        "two of three nodes are connected"
    );
    let (window, mut fault) = kill(&["n4"], 4 * SECOND, 15 * SECOND);
    let effects = NodeEffects { adds_member: true, ..NodeEffects::default() };
    fault.kind = Conduct { effects, impact: Impact::None, ..Conduct::default() };
    let joined = [(window, fault), split];
    assert_eq!(judge(&joined, &silent, 20 * SECOND), CheckStatus::Pass, "two of four nodes are no majority");
}

#[test]
fn a_restored_node_counts_until_the_restore_and_again_after_it_caught_up() {
    let (mut window, fault) =
        (window(&["n1"], 2 * SECOND, 10 * SECOND), fault(Process::Runs, Data::Restored));
    (window.injected, window.healing) = (Some(9 * SECOND), Some(9 * SECOND));
    let restored = (window, fault);
    let away = |from, until| [restored.clone(), kill(&["n2"], from * SECOND, until * SECOND)];
    assert_eq!(judge(&away(4, 8), &[3.9, 9.5], 20 * SECOND), CheckStatus::Liveness, "n1 and n3 had all data");
    assert_eq!(judge(&away(8, 15), &[7.9, 15.5], 20 * SECOND), CheckStatus::Pass, "only n3 has all data");
}

#[test]
fn an_outage_is_not_blamed_on_a_delay_that_came_with_its_cause() {
    let (at, healed) = (5 * SECOND, 6 * SECOND);
    let delay = |at| {
        let (mut window, mut fault) = kill(&["n2"], at, healed);
        window.label = "latency n2".to_owned();
        fault.kind = Conduct { delay: Some(Duration::from_millis(1)), ..Conduct::default() };
        (window, fault)
    };
    let all = |at| kill(&["n1", "n2", "n3"], at, healed);
    for (faults, blamed) in [
        ([delay(at), all(at + SECOND / 10)], "after kill n1 n2 n3 at 5.10 s (limit"),
        ([all(at), delay(at + SECOND / 10)], "after kill n1 n2 n3 at 5.00 s (limit"),
        (
            [kill(&["n1"], at, healed), all(at + SECOND / 10)],
            "after kill n1 at 5.00 s, followed by kill n1 n2 n3 at 5.10 s (limit",
        ),
    ] {
        let mut record = busy(&faults, |_, _, second| fails_if(second >= 5));
        let detail = with_timeline(&brief(), &mut record, |run| {
            writes::check(&Facts::new(run).expect("it has a deadline")).check.detail
        });
        assert!(detail.contains(blamed), "{detail}");
    }
}

#[test]
fn the_finding_and_the_cost_have_one_figure_and_one_fault() {
    let (mut window, mut fault) = kill(&["n2"], 2 * SECOND, 4 * SECOND);
    window.label = "latency n2".to_owned();
    fault.kind = Conduct { delay: Some(Duration::from_millis(1)), ..Conduct::default() };
    let power_cut = kill(&["n1", "n2", "n3"], 2 * SECOND + 35_000_000, 4 * SECOND);
    let kills = [kill(&["n1"], 2 * SECOND, 4 * SECOND), kill(&["n2", "n3"], 8 * SECOND, 9 * SECOND)];
    for (faults, told, millis) in [
        (kills, "for 8.00 s after kill n1 at 2.00 s (limit", [Some(8000), None]),
        ([(window, fault), power_cut], "for 7.97 s after kill n1 n2 n3 at 2.0", [None, Some(7965)]),
    ] {
        let mut record = busy(&faults, |_, _, second| fails_if((2..10).contains(&second)));
        let check = with_timeline(&brief(), &mut record, |run| {
            writes::check(&Facts::new(run).expect("it has a deadline")).check
        });
        assert!(check.detail.contains(told), "{check:?}");
        let judgement = Judgement::new(vec![check], Vec::new(), None);
        let costs = fault_costs(&brief(), &mut record, &judgement);
        assert_eq!(
            Vec::from_iter(costs.iter().map(|cost| Some(cost.time_without_write? / 1_000_000))),
            millis
        );
    }
}

#[test]
fn the_finding_begins_with_its_outage_and_has_the_nodes_of_its_cause() {
    let fault = [kill(&["n1", "n2"], 2 * SECOND, 4 * SECOND)];
    let mut record = busy(&fault, |_, _, second| fails_if(second >= 2));
    let timed = with_timeline(&brief(), &mut record, |run| {
        writes::check(&Facts::new(run).expect("it has a deadline"))
    });
    let found = timed.check.found.expect("the deadline was missed");
    assert_eq!(found.time, timed.period.map(|outage| outage.from));
    assert_eq!([found.time, found.due_from].map(|time| time.map(|time| time / SECOND)), [Some(2), Some(4)]);
    assert_eq!(found.nodes, ["n1", "n2"]);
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
    assert_eq!(judge_all(&fault, &no_pending_writes, 20 * SECOND), CheckStatus::Inconclusive);
}

pub(super) const NONE: [&str; 0] = [];

/// Some majority was available all the time, which used to be enough to demand progress.
#[test]
fn no_progress_is_required_while_the_majority_changes() {
    let storm = |victims: [&str; 2]| -> Vec<_> {
        let one = |n: u64| kill(&[victims[n as usize % 2]], (5 + n) * SECOND, (6 + n) * SECOND);
        (0..8).map(one).collect()
    };
    assert_eq!(judge(&storm(["n1", "n2"]), &[4.9, 13.5], 20 * SECOND), CheckStatus::Pass);
    assert_eq!(judge(&storm(["n1", "n1"]), &[4.9, 13.5], 20 * SECOND), CheckStatus::Liveness);
}

#[test]
fn reads_must_not_hang_while_writes_work() {
    let fault = [kill(&["n3"], 5 * SECOND, 6 * SECOND)];
    let hang = |until| busy(&fault, |f, _, at| fails_if(f == Function::Read && (5..until).contains(&at)));
    assert_eq!(violated(&brief(), hang(6)), NONE);
    assert_eq!(violated(&brief(), hang(9)), ["serves_clients", "nodes_serve"]);
}

#[test]
fn a_node_has_to_serve_again_what_all_nodes_served_before() {
    let fault = [kill(&["n3"], 5 * SECOND, 9 * SECOND)];
    let silent = |until| busy(&fault, |_, node, at| fails_if(node == "n3" && (5..until).contains(&at)));
    assert_eq!(violated(&brief(), silent(10)), NONE);
    assert_eq!(violated(&brief(), silent(12)), ["nodes_serve"]);
}

#[test]
fn a_follower_may_refuse_for_ever_but_not_hang() {
    let fault = [kill(&["n3"], 5 * SECOND, 9 * SECOND)];
    let answers = |later| {
        busy(&fault, |_, node, at| match node {
            "n3" if at >= 5 => later,
            _ => fails_if(node != "n1"),
        })
    };
    assert_eq!(violated(&brief(), answers(EventKind::Fail)), NONE);
    assert_eq!(violated(&brief(), answers(EventKind::Info)), ["nodes_serve"]);
}

#[test]
fn a_node_has_to_catch_up_under_load() {
    let behind = |healed| {
        let mut record = busy(&[kill(&["n3"], 5 * SECOND, healed)], |_, _, _| EventKind::Ok);
        for sample in record.samples.iter_mut().filter(|sample| sample.node == "n3") {
            sample.applied = sample.applied.min(50);
        }
        violated(&brief(), record)
    };
    assert_eq!(behind(19 * SECOND), NONE);
    assert_eq!(behind(9 * SECOND), ["catches_up"]);
}

#[test]
fn a_node_that_is_restarted_in_no_time_may_apply_its_log_again() {
    let at = 10 * SECOND;
    let (mut window, planned) = kill(&["n3"], at, at + SECOND);
    (window.injecting, window.injected) = (at, Some(at));
    (window.healing, window.healed) = (Some(at), Some(at));
    let mut record = busy(&[(window, planned)], |_, _, _| EventKind::Ok);
    for sample in record.samples.iter_mut().filter(|sample| sample.node == "n3") {
        if (at + 1..at + SECOND / 2).contains(&sample.time) {
            sample.applied = 1;
        }
    }
    assert_eq!(violated(&brief(), record), NONE);
}

#[test]
fn a_request_has_to_finish_while_its_node_and_a_majority_are_there() {
    let unfinished = |act, away: &[&str]| {
        let mut record = busy(&[kill(away, 5 * SECOND, 9 * SECOND)], |_, _, _| EventKind::Ok);
        record.requests.push(Request {
            act,
            node: "n2".to_owned(),
            asked: 5 * SECOND,
            ended: Some(10 * SECOND),
            is_done: false,
        });
        violated(&brief(), record)
    };
    assert_eq!(unfinished(Act::Transfer, &["n3"]), ["requests_finish"]);
    assert_eq!(unfinished(Act::Transfer, &["n2"]), NONE);
    assert_eq!(unfinished(Act::Replacement, &["n2"]), NONE);
    assert_eq!(unfinished(Act::Removal, &["n2"]), ["requests_finish"]);
    assert_eq!(unfinished(Act::Removal, &["n1", "n3"]), NONE);
}

#[test]
fn elections_have_to_end_although_writes_get_through() {
    let elects_every = |period: Nanos| {
        let mut record = busy(&[kill(&["n3"], 5 * SECOND, 6 * SECOND)], |_, _, _| EventKind::Ok);
        for sample in &mut record.samples {
            sample.term = 1 + sample.time / period;
        }
        violated(&brief(), record)
    };
    assert_eq!(elects_every(3 * SECOND), NONE);
    assert_eq!(elects_every(SECOND / 4), ["elections_end"]);
}

#[test]
fn a_trickle_of_writes_is_no_service() {
    let mut record = busy(&[], |f, _, _| match f {
        Function::Read => EventKind::Ok,
        _ => EventKind::Info,
    });
    record.load.ended = 8 * SECOND;
    for at in (1..8).map(|second| second * SECOND) {
        record.events.extend(operation(Function::Write, "n1", at, at + 1, EventKind::Ok));
    }
    assert_eq!(violated(&brief(), record), ["recovers_within"]);
}

#[test]
fn a_stall_of_the_machine_excuses_only_an_outage_that_it_divides() {
    let with_stall_at = |second: u64| {
        let mut record = busy(&[], |f, _, at| fails_if(f == Function::Write && (5..9).contains(&at)));
        record.stalls.push(Stall { from: second * SECOND - SECOND / 2, to: second * SECOND + SECOND / 2 });
        violated(&brief(), record)
    };
    assert_eq!(with_stall_at(7), NONE);
    assert_eq!(with_stall_at(5), ["recovers_within", "nodes_serve"]);
}

#[test]
fn damage_excuses_a_node_only_from_then_on() {
    for (damaged_at, expected) in [(5, &[][..]), (12, &["nodes_serve"])] {
        let fault = [kill(&["n2"], 4 * SECOND, 5 * SECOND)];
        let mut record = busy(&fault, |_, node, second| fails_if(node == "n2" && (4..12).contains(&second)));
        record.errors.damage.begin("n2", damaged_at * SECOND);
        assert_eq!(violated(&brief(), record), expected);
    }
}
