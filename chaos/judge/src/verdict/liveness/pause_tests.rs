//! Records of loads that pause, and of probes that have missed their deadline. The deadline is two seconds.

use record::answers::{Answer, Cause, Refusal, Refused};
use record::{EventKind, Function, Observation, StampReply, StampedAnswer, WatchMessage};

use super::tests::{NONE, SECOND, brief, busy, fails_if, kill, nodes, operation, violated};
use super::*;
use crate::facts::{Miss, NodeService};
use crate::verdict::with_timeline;

/// n3 is down from 5 s to 6 s, and all operations fail meanwhile. No write begins within `pause`.
fn pausing(pause: std::ops::Range<u64>, fails_until: u64) -> RunRecord {
    let mut record = busy(&[kill(&["n3"], 5 * SECOND, 6 * SECOND)], |f, _, at| {
        fails_if((5..6).contains(&at) || (f == Function::Write && (5..fails_until).contains(&at)))
    });
    record.events.retain(|event| event.f == Function::Read || !pause.contains(&(event.time / SECOND)));
    record
}

#[test]
fn the_time_in_which_nobody_writes_is_no_outage() {
    assert_eq!(violated(&brief(), pausing(6..15, 6)), NONE);
    assert_eq!(violated(&brief(), pausing(6..15, 16)), NONE);
    assert_eq!(violated(&brief(), pausing(6..20, 6)), NONE);
    assert_eq!(violated(&brief(), pausing(6..15, 19)), ["recovers_within", "nodes_serve"]);
    assert_eq!(violated(&brief(), pausing(9..15, 9)), ["recovers_within", "nodes_serve"]);
}

#[test]
fn a_single_write_that_hangs_counts_unless_a_fault_may_have_lost_it() {
    let hangs = |from| {
        let mut record = pausing(6..15, 6);
        record.events.extend(operation(Function::Write, "n1", from, 14 * SECOND, EventKind::Info));
        violated(&brief(), record)
    };
    assert_eq!(hangs(11 * SECOND / 2), NONE);
    assert_eq!(hangs(8 * SECOND), ["recovers_within", "nodes_serve"]);
}

#[test]
fn a_session_that_pauses_is_owed_nothing() {
    let silent = |keeps_trying: bool| {
        let mut record = busy(&[], |_, _, _| EventKind::Ok);
        record.observations.push(Observation::Stamped(StampedAnswer {
            session: 1,
            sequence: 1,
            key: "session-0".to_owned(),
            time: SECOND,
            node: "n1".to_owned(),
            reply: StampReply::Done(1),
        }));
        let [mut unanswered, _] = operation(Function::Write, "n1", 2 * SECOND, 0, EventKind::Ok);
        (unanswered.process, unanswered.key) = (1, "session-0".to_owned());
        record.events.extend(keeps_trying.then_some(unanswered));
        violated(&brief(), record)
    };
    assert_eq!(silent(false), NONE);
    assert_eq!(silent(true), ["serves_clients"]);
}

#[test]
fn a_watch_is_not_owed_the_changes_that_it_was_told_are_compacted() {
    let violated = |resumed_from| {
        let mut record = pausing(8..18, 6);
        let message = |time, from, index| {
            Observation::Watch(WatchMessage {
                watch: 0,
                prefix: String::new(),
                time,
                node: "n1".to_owned(),
                from,
                index,
                changes: Vec::new(),
            })
        };
        record.observations.extend((1..=7).map(|at| message(at * SECOND, at, at)));
        record.observations.push(message(19 * SECOND, resumed_from, 20));
        record.answers.push(Answer::Refusal(Refusal {
            time: 9 * SECOND,
            node: "n1".to_owned(),
            key: String::new(),
            request: Refused::Watch { start_index: 8 },
            cause: Cause::Compacted(12),
            message: String::new(),
        }));
        violated(&brief(), record)
    };
    assert_eq!(violated(12), NONE);
    assert_eq!(violated(8), ["serves_clients"], "another node had the changes");
}

#[test]
fn a_miss_of_the_probes_accuses_the_store_unless_something_explains_it() {
    let status = |change: fn(&mut RunRecord)| {
        let mut record = busy(&[kill(&["n3"], 5 * SECOND, 6 * SECOND)], |_, _, _| EventKind::Ok);
        let (from, until) = (21 * SECOND, 24 * SECOND);
        record.probes.miss = Some(Miss {
            service: NodeService::Scan,
            node: Some("n2".to_owned()),
            period: Period { from, until },
            limit: 2 * SECOND,
            why: "no response in time".to_owned(),
            is_wrong: false,
        });
        change(&mut record);
        let check = with_timeline(&brief(), &mut record, services::check).expect("there is a miss");
        assert!(check.detail.contains("n2"), "{check:?}");
        check.status
    };
    assert_eq!(status(|_| {}), CheckStatus::Liveness);
    assert_eq!(
        status(|record| record.probes.miss.iter_mut().for_each(|miss| miss.is_wrong = true)),
        CheckStatus::Violation
    );
    assert_eq!(status(|record| record.windows[0].healed = None), CheckStatus::Inconclusive);
    assert_eq!(status(|record| record.errors.damage.begin("n1", SECOND)), CheckStatus::Inconclusive);
    assert_eq!(
        status(|record| record.stalls.push(Stall { from: 22 * SECOND, to: 23 * SECOND })),
        CheckStatus::Inconclusive
    );
}

#[test]
fn an_interrupted_run_has_missed_only_the_deadlines_that_ran_out_before_the_interrupt() {
    let is_late = |second| {
        let mut record = busy(&[], |f, _, at| fails_if(f == Function::Write && at >= 5));
        (record.interrupted, record.interrupted_at) = (true, Some(second * SECOND));
        let verdict = crate::verdict::tests::verdict(&brief(), &nodes(), &mut record).verdict;
        verdict
            .checks
            .iter()
            .any(|check| check.name == CheckName::RecoversWithin && check.status == CheckStatus::Liveness)
    };
    assert!(!is_late(6) && is_late(8));
}
