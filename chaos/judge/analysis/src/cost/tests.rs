use std::ops::Range;

use record::Recovery;
use record::effects::{Closes, OnData, OnProcess};

use super::*;

const MS: Nanos = 1_000_000;
const END: u64 = 20_000;

/// What a store does with the write that begins in this millisecond.
#[derive(Clone, Copy, PartialEq)]
enum Fate {
    ReadBack,
    Overwritten,
    Lost,
    Refused,
    Mismatched,
    TimedOut,
}

/// The costs of faults in these milliseconds, with a write every `step` milliseconds.
fn costs(faults: &[Range<u64>], step: usize, fate: impl Fn(u64) -> Fate) -> Vec<FaultCost> {
    let (mut events, mut reads, mut losses) = (Vec::new(), Vec::new(), Vec::new());
    for at in (0..END).step_by(step) {
        let event = |kind, f, time| Event::bare(at, kind, f, format!("k{at}"), Value::One("v".into()), time);
        let write = AckedWrite { started: at * MS, acked: (at + 1) * MS };
        let (outcome, error) = match fate(at) {
            Fate::Refused => (EventKind::Fail, Some("unavailable".into())),
            Fate::Mismatched => (EventKind::Fail, Some(record::MISMATCH.into())),
            Fate::TimedOut => (EventKind::Info, Some("timeout".into())),
            _ => (EventKind::Ok, None),
        };
        events.push(event(EventKind::Invoke, Function::Write, write.started));
        events.push(Event { error, ..event(outcome, Function::Write, write.acked) });
        reads.extend((fate(at) == Fate::ReadBack).then(|| event(EventKind::Ok, Function::Read, END * MS)));
        losses.extend((fate(at) == Fate::Lost).then_some(Loss { process: at, write, allowed_at: None }));
    }
    observe(faults, &[events, reads].concat(), &losses, false)
}

fn window(fault: &Range<u64>) -> FaultWindow {
    FaultWindow {
        kind: "kill".into(),
        label: "kill n1".into(),
        targets: Vec::new(),
        injecting: fault.start * MS,
        injected: Some(fault.start * MS),
        healing: Some(fault.end * MS),
        healed: Some(fault.end * MS),
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: Recovery::default(),
    }
}

fn observe(faults: &[Range<u64>], events: &[Event], losses: &[Loss], has_groups: bool) -> Vec<FaultCost> {
    let observed = Observed {
        faults: &Vec::from_iter(faults.iter().map(window)),
        effects: &[],
        events,
        losses: Some(losses),
        final_reads_from: Some(END * MS),
        shard_outages: &[],
        latencies: None,
        has_groups,
        end: END * MS,
    };
    observed.costs()
}

/// Milliseconds without a write, and lost writes.
fn two_numbers(costs: &[FaultCost]) -> Vec<(Option<u64>, Option<u64>)> {
    let numbers = |cost: &FaultCost| (cost.time_without_write.map(|time| time / MS), cost.lost_writes);
    costs.iter().map(numbers).collect()
}

const FAULTS: [Range<u64>; 2] = [3000..5000, 12_000..14_000];

#[test]
fn every_outage_until_the_next_fault_counts_and_so_does_the_return() {
    let is_down = |at| [3000..4000, 6000..10_000, 19_000..END].iter().any(|down| down.contains(&at));
    let costs = costs(&FAULTS, 10, |at| if is_down(at) { Fate::Refused } else { Fate::ReadBack });
    assert_eq!(two_numbers(&costs), [(Some(5002), Some(0)), (Some(1000), Some(0))]);
    assert_eq!(costs[0].time_without_write_at_return, Some(4001 * MS));
    assert_eq!((costs[0].is_lower_bound, costs[1].is_lower_bound), (false, true));
    assert_eq!(costs[0].time_without_read, None, "nobody has read");
}

#[test]
fn a_write_that_is_lost_later_was_no_service_and_neither_were_the_overwritten_ones_beside_it() {
    let fate = |at| match at {
        3000..=5000 if at % 20 == 0 => Fate::Lost,
        _ if at % 20 == 0 => Fate::ReadBack,
        _ => Fate::Overwritten,
    };
    assert_eq!(two_numbers(&costs(&FAULTS, 10, fate)), [(Some(2011), Some(101)), (Some(0), Some(0))]);
}

#[test]
fn single_losses_among_writes_that_last_are_no_outage() {
    let fate = |at| {
        if (3000..5000).contains(&at) && at % 50 == 0 { Fate::Lost } else { Fate::ReadBack }
    };
    assert_eq!(two_numbers(&costs(&FAULTS, 10, fate))[0], (Some(0), Some(40)));
}

#[test]
fn writes_from_before_a_fault_count_for_the_fault_that_loses_them() {
    let fate = |at| {
        if (11_000..12_000).contains(&at) { Fate::Lost } else { Fate::ReadBack }
    };
    assert_eq!(two_numbers(&costs(&FAULTS, 10, fate)), [(Some(0), Some(0)), (Some(1001), Some(100))]);
}

#[test]
fn with_groups_the_refusals_of_a_follower_are_no_outage_and_those_of_the_next_leader_are() {
    // The follower is asked every 10 ms, and the leader every 200 ms. That refuses the writes at 3 s and 3.2 s.
    let requests = (0..END).step_by(10).map(|at| (at, "n1", false));
    let requests =
        requests.chain((0..END).step_by(200).map(|at| (at + 5, "n2", !(3000..3400).contains(&at))));
    let events = requests.flat_map(|(at, node, is_served)| {
        let event = |kind, time| {
            Event::bare(at, kind, Function::Write, "k".into(), Value::One("v".into()), time * MS)
        };
        let end = Event {
            node: Some(node.into()),
            error: (!is_served).then(|| "not the leader".into()),
            ..event(if is_served { EventKind::Ok } else { EventKind::Fail }, at + 1)
        };
        [event(EventKind::Invoke, at), end]
    });
    let costs = observe(&FAULTS, &Vec::from_iter(events), &[], true);
    assert_eq!(two_numbers(&costs), [(Some(406), Some(0)), (Some(0), Some(0))]);
}

#[test]
fn an_outage_in_which_the_only_client_waits_for_a_read_has_no_write_either() {
    let requests =
        [(Function::Write, 2900, 2901), (Function::Read, 3000, 5000), (Function::Write, 5001, 5002)];
    let events = requests.into_iter().flat_map(|(f, from, until)| {
        let event = |kind, time| Event::bare(0, kind, f, "k".into(), Value::One("v".into()), time * MS);
        [event(EventKind::Invoke, from), event(EventKind::Ok, until)]
    });
    let costs = observe(&FAULTS[..1], &Vec::from_iter(events), &[], false);
    assert_eq!(two_numbers(&costs), [(Some(2000), Some(0))]);
}

#[test]
fn writes_that_are_lost_after_a_return_count_for_that_fault_if_later_ones_have_survived() {
    let fate = |at| {
        if (6000..7000).contains(&at) { Fate::Lost } else { Fate::ReadBack }
    };
    assert_eq!(two_numbers(&costs(&FAULTS, 10, fate)), [(Some(1001), Some(100)), (Some(0), Some(0))]);
}

#[test]
fn writes_that_fail_among_others_cost_their_share_of_the_time() {
    for (fate, period, millis, failed) in [
        (Fate::Refused, 3000..11_000, 4000, 400),
        (Fate::TimedOut, 3000..11_000, 4000, 400),
        (Fate::Mismatched, 3000..11_000, 0, 0),
        (Fate::Refused, 3000..3060, 0, 3),
        (Fate::Refused, 0..3000, 0, 0),
    ] {
        let fate = |at| if period.contains(&at) && at % 20 == 0 { fate } else { Fate::ReadBack };
        let costs = costs(&FAULTS, 10, fate);
        assert_eq!(two_numbers(&costs), [(Some(millis), Some(0)), (Some(0), Some(0))]);
        assert_eq!([costs[0].failed_writes, costs[1].failed_writes], [Some(failed), Some(0)]);
    }
}

#[test]
fn a_refusal_is_no_failed_write_if_its_retry_succeeds() {
    for (second, end, failed) in
        [("vr1-7", EventKind::Ok, 0), ("vr1-7", EventKind::Info, 1), ("v8", EventKind::Info, 2)]
    {
        let attempts = [(4000, "v7", EventKind::Fail), (4002, second, end)];
        let events = attempts.into_iter().flat_map(|(at, value, end)| {
            let event = |kind, at| {
                Event::bare(0, kind, Function::Write, "k".into(), Value::One(value.into()), at * MS)
            };
            [
                event(EventKind::Invoke, at),
                Event { error: (end != EventKind::Ok).then(|| "no".into()), ..event(end, at + 1) },
            ]
        });
        assert_eq!(observe(&FAULTS, &Vec::from_iter(events), &[], false)[0].failed_writes, Some(failed));
    }
}

#[test]
fn a_fault_that_the_next_one_cuts_short_is_not_measured() {
    let fate = |at| if (3050..4000).contains(&at) { Fate::Refused } else { Fate::ReadBack };
    let costs = costs(&[3000..5000, 3050..5000], 10, fate);
    assert_eq!(two_numbers(&costs), [(None, Some(0)), (Some(951), Some(0))]);
}

#[test]
fn an_outage_is_charged_once_and_whole_to_the_fault_with_which_it_began() {
    for (second, own) in [(8000, None), (2001, None), (8000, Some(501))] {
        let is_down = |at| (2000..9400).contains(&at) || (own.is_some() && (12_000..12_500).contains(&at));
        let fate = |at| if is_down(at) { Fate::Refused } else { Fate::ReadBack };
        let costs = costs(&[2000..4000, second..12_000], 10, fate);
        assert_eq!(two_numbers(&costs), [(Some(7401), Some(0)), (own, Some(0))]);
        assert_eq!((costs[0].is_lower_bound, costs[0].failed_writes), (false, Some(740)));
        assert_eq!((costs[0].is_within_outage, costs[1].is_within_outage), (false, true));
    }
}

#[test]
fn an_outage_without_an_end_leaves_later_faults_unmeasured() {
    let costs = costs(&FAULTS, 10, |at| if at >= 3000 { Fate::Refused } else { Fate::ReadBack });
    assert_eq!(two_numbers(&costs), [(Some(17_000), Some(0)), (None, Some(0))]);
    assert_eq!((costs[0].is_lower_bound, costs[1].is_lower_bound), (true, false));
}

#[test]
fn a_delay_is_no_outage_and_a_stall_is() {
    let events = (0..END).step_by(200).flat_map(|at| {
        let latency = match at {
            3000..5000 => 125,
            12_000 => 300,
            12_200 => 100,
            _ => 1,
        };
        let event = |kind, time| {
            Event::bare(at, kind, Function::Write, "k".into(), Value::One("v".into()), time * MS)
        };
        [event(EventKind::Invoke, at), event(EventKind::Ok, at + latency)]
    });
    let costs = observe(&FAULTS, &Vec::from_iter(events), &[], false);
    assert_eq!(two_numbers(&costs), [(Some(0), Some(0)), (Some(300), Some(0))]);
}

#[test]
fn a_slow_load_is_no_outage() {
    assert_eq!(two_numbers(&costs(&FAULTS, 700, |_| Fate::ReadBack)), [(Some(0), Some(0)); 2]);
}

/// The losses of each fault and their cause, if the writes that are acknowledged at `lost` are first missed at `missed`.
fn blamed(faults: &[(&str, Range<u64>)], lost: &[u64], missed: u64) -> (Vec<u64>, Option<String>) {
    let effect = |(label, _): &(&str, Range<u64>)| match *label {
        "slow" => FaultEffect { closes: Closes::Never, ..FaultEffect::default() },
        "kill" => FaultEffect::on_node(OnProcess::Killed, OnData::Kept),
        _ => FaultEffect::on_node(OnProcess::Killed, OnData::UnsyncedDropped),
    };
    let windows = faults.iter().map(|(label, time)| FaultWindow {
        label: (*label).to_owned(),
        healed: Some((time.end + 500) * MS),
        ..window(time)
    });
    let (mut events, mut losses) = (Vec::new(), Vec::new());
    for &at in lost {
        let event = |kind, f, value, time| Event::bare(at, kind, f, format!("k{at}"), value, time);
        let write = AckedWrite { started: (at - 1) * MS, acked: at * MS };
        events.extend([
            event(EventKind::Invoke, Function::Write, Value::One("v".into()), write.started),
            event(EventKind::Ok, Function::Write, Value::One("v".into()), write.acked),
            // A concurrent read misses nothing.
            Event {
                process: at + 1,
                ..event(EventKind::Invoke, Function::Read, Value::Absent, write.started)
            },
            Event {
                process: at + 1,
                ..event(EventKind::Ok, Function::Read, Value::Absent, write.acked + MS)
            },
            event(EventKind::Invoke, Function::Read, Value::Absent, (missed - 1) * MS),
            event(EventKind::Ok, Function::Read, Value::Absent, missed * MS),
        ]);
        losses.push(Loss { process: at, write, allowed_at: None });
    }
    let observed = Observed {
        faults: &Vec::from_iter(windows),
        effects: &Vec::from_iter(faults.iter().map(effect)),
        events: &events,
        losses: Some(&losses[..]),
        final_reads_from: Some(END * MS),
        end: END * MS,
        ..Observed::default()
    };
    (observed.costs().iter().filter_map(|cost| cost.lost_writes).collect(), observed.cause_of_losses())
}

#[test]
fn each_loss_counts_for_its_power_cut_and_not_for_a_slow_disk_or_a_kill_before_it() {
    let faults = [
        ("slow", 1000..3000),
        ("power-loss", 1100..2000),
        ("slow", 7000..9000),
        ("kill", 7100..8000),
        ("power-loss", 8100..9000),
    ];
    let cause = "power-loss at 1.10 s (2 writes); power-loss at 8.10 s (1 write)";
    assert_eq!(blamed(&faults, &[900, 1050, 7050], END), (vec![0, 2, 0, 0, 1], Some(cause.to_owned())));
}

#[test]
fn a_power_cut_has_not_lost_what_was_missed_before_it() {
    let faults = [("kill", 1000..2000), ("power-loss", 5000..6000)];
    assert_eq!(blamed(&faults, &[900], 3000), (vec![1, 0], Some("kill at 1.00 s".to_owned())));
}

#[test]
fn a_write_after_a_restart_counts_for_the_next_fault() {
    let faults = [("kill", 1000..2000), ("kill", 3000..4000)];
    assert_eq!(blamed(&faults, &[2100], END), (vec![0, 1], Some("kill at 3.00 s".to_owned())));
}

#[test]
fn the_nearest_fault_is_charged_but_is_no_cause() {
    assert_eq!(blamed(&[("slow", 1000..3000)], &[2000], END), (vec![1], None));
    assert_eq!(blamed(&[("kill", 1000..2000), ("slow", 5000..7000)], &[6000], END), (vec![1, 0], None));
}
