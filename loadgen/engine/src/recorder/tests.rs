use super::*;

const MS: Nanos = 1_000_000;
const S: Nanos = 1_000 * MS;

/// A put.
pub(crate) fn ended(planned: Nanos, first: Nanos, done: Nanos, outcome: OutcomeKind) -> Ended {
    let class = match outcome {
        OutcomeKind::Ok => Class::Ok,
        OutcomeKind::Unavailable => Class::Failed,
        OutcomeKind::TimeoutClient => Class::Unknown,
        other => panic!("{other:?} is not used here"),
    };
    Ended {
        operation: Operation::Put,
        planned,
        first,
        done,
        class,
        outcome,
        error: (class != Class::Ok).then(|| "no answer".into()),
        acknowledged_write: class == Class::Ok,
        term: Some(3),
        redirects: 0,
        retries: 0,
        answered_after: (class == Class::Ok).then(|| done - first),
        refused: Vec::new(),
        parts: None,
    }
}

#[test]
fn every_planned_operation_is_in_exactly_one_count_one_outcome_and_one_interval() {
    let mut recorder = Recorder::new(true, S, S);
    let outcomes = [OutcomeKind::Ok, OutcomeKind::Ok, OutcomeKind::Unavailable, OutcomeKind::TimeoutClient];
    for n in 0..4000_u64 {
        let at = S + n * MS;
        recorder.planned(at, 0);
        if n % 100 == 99 {
            recorder.unsent(Operation::Put, at, 5 * S);
        } else {
            recorder.ended(&ended(at, at, at + 30 * MS, outcomes[n as usize % 4]));
        }
    }
    let totals = recorder.finish(5 * S, 5 * S + 20 * MS);
    assert_eq!(totals.planned, 4000);
    assert_eq!(totals.counts.total(), 4000);
    assert_eq!(totals.counts.unsent, 40);
    let put = &totals.summary.operations[&Operation::Put];
    assert_eq!(put.counts, totals.counts);
    assert_eq!(put.errors["no answer"], 1960);
    let outcomes: Vec<_> = put.outcomes.iter().map(|(kind, load)| (*kind, load.count)).collect();
    assert_eq!(
        outcomes,
        [
            (OutcomeKind::Ok, 2000),
            (OutcomeKind::TimeoutClient, 960),
            (OutcomeKind::Unavailable, 1000),
            (OutcomeKind::Shed, 40)
        ]
    );
    assert_eq!(totals.summary.total.outcomes, put.outcomes);
    let sum = totals.intervals.iter().fold((0, 0), |(planned, ended), interval| {
        (planned + interval.planned, ended + interval.counts.total())
    });
    assert_eq!(sum, (4000, 4000));
    assert_eq!(totals.intervals.len(), 4, "the 20 ms tail joins the last second");
    assert_eq!(totals.intervals[0].start, S);
    assert_eq!(totals.intervals[3].end, 5 * S + 20 * MS);
    assert!(totals.intervals.windows(2).all(|pair| pair[0].end == pair[1].start));
}

#[test]
fn a_stall_shows_in_the_response_time_and_not_in_the_service_time() {
    let mut recorder = Recorder::new(true, 0, S);
    // 1,000 operations a second for 10 s, a client that sends one at a time, and a store that stalls from 5.0 to 6.5 s.
    let mut free = 0;
    for n in 0..10_000_u64 {
        let at = n * MS;
        recorder.planned(at, 0);
        let first = free.max(at);
        let stalled = (5 * S..6 * S + 500 * MS).contains(&first);
        free = if stalled { 6 * S + 500 * MS } else { first + MS / 5 };
        recorder.ended(&ended(at, first, free, OutcomeKind::Ok));
    }
    let totals = recorder.finish(10 * S, 10 * S);
    let write = &totals.summary.operations[&Operation::Put];
    let (response, service) = (write.response.clone().unwrap(), write.service.clone().unwrap());
    assert!(service.p99.unwrap() <= MS, "{service:?}");
    assert!(response.p99.unwrap() >= 1_300 * MS, "{response:?}");
    assert_eq!(write.scheduled.as_ref().unwrap().p99, response.p99);
    assert_eq!(totals.longest_write_gap, (1_500 * MS, 5 * S));
    assert!(totals.lag.total.p99.unwrap() >= 1_300 * MS);
}

#[test]
fn each_operation_has_its_own_effective_sample_size() {
    let mut recorder = Recorder::new(true, 0, S);
    // Reads are fast. The latency of writes changes every second.
    for n in 0..20_000_u64 {
        let at = n * MS;
        let slow = 2 * MS + at / S * 7 % 20 * MS;
        let (operation, took) = match n % 2 {
            0 => (Operation::Get, MS),
            _ => (Operation::Put, slow),
        };
        recorder.planned(at, 0);
        recorder.ended(&Ended { operation, ..ended(at, at, at + took, OutcomeKind::Ok) });
    }
    let totals = recorder.finish(20 * S, 20 * S + 30 * MS);
    let effective = |load: &record::OperationLoad| {
        let confidence = load.response.as_ref().unwrap().confidence.as_ref().unwrap();
        confidence.effective_counts.unwrap().p50
    };
    let summary = &totals.summary;
    assert!(effective(&summary.total) > 10_000.0);
    assert!(effective(&summary.operations[&Operation::Put]) < 200.0);
    assert!(effective(&summary.operations[&Operation::Get]) > 5000.0);
}

#[test]
fn an_interval_is_kept_open_until_its_last_operation_ended() {
    let mut recorder = Recorder::new(true, 0, S);
    recorder.planned(0, 0);
    recorder.planned(S / 2, 0);
    recorder.ended(&ended(0, 0, MS, OutcomeKind::Ok));
    assert!(recorder.close_intervals(3 * S).is_empty());
    recorder.ended(&ended(S / 2, S / 2, 2 * S, OutcomeKind::Ok));
    let closed = recorder.close_intervals(3 * S);
    assert_eq!(closed.len(), 1);
    assert_eq!(closed[0].all.len(), 2);
    let tags: Vec<String> = closed[0].tagged.iter().map(|(tag, _)| tag.to_string()).collect();
    assert_eq!(tags, ["put.ok.response", "put.ok.service", "put.ok.attempt", "put.ok.lag"]);
    let totals = recorder.finish(3 * S, 3 * S);
    assert_eq!(totals.intervals[0].counts.ok, 1);
    assert_eq!(totals.intervals[2].counts.ok, 1, "counted where it ended");
    assert_eq!(totals.intervals[0].latency.count, 2, "measured where it was planned");
    assert!(totals.histograms.is_empty());
    assert_eq!(totals.all.count, 2);
}

#[test]
fn a_closed_loop_has_no_response_time() {
    let mut recorder = Recorder::new(false, 0, S);
    recorder.planned(5, 0);
    recorder.ended(&ended(5, 5, 10, OutcomeKind::Ok));
    let totals = recorder.finish(S, S);
    let write = &totals.summary.operations[&Operation::Put];
    assert!(write.response.is_none() && write.scheduled.is_none() && write.service.is_some());
    assert_eq!(write.outcomes[&OutcomeKind::Ok].count, 1);
}

#[test]
fn without_any_acknowledged_write_the_gap_is_the_whole_load() {
    let mut recorder = Recorder::new(true, S, S);
    recorder.planned(S, 0);
    recorder.ended(&ended(S, S, 2 * S, OutcomeKind::TimeoutClient));
    let totals = recorder.finish(4 * S, 5 * S);
    assert_eq!(totals.longest_write_gap, (3 * S, S));
}

#[test]
fn writes_of_the_warm_up_that_end_during_the_load_are_throughput_and_end_gaps() {
    for open_loop in [false, true] {
        // Each write takes 900 ms, and one is acknowledged every 10 ms.
        let mut recorder = Recorder::new(open_loop, S, S);
        for done in (900 * MS..=3 * S).step_by(10 * MS as usize) {
            let write = ended(done - 900 * MS, done - 900 * MS, done, OutcomeKind::Ok);
            if write.planned < S {
                recorder.ended_from_warmup(&write);
            } else {
                recorder.ended(&write);
            }
            if (S..=2100 * MS).contains(&done) {
                recorder.planned(done, 0);
            }
        }
        let totals = recorder.finish(3 * S, 3 * S);
        assert_eq!(totals.longest_write_gap, (10 * MS, S));
        assert_eq!(totals.longest_stall, (10 * MS, S));
        assert_eq!((totals.planned, totals.counts.ok), (111, 111));
        assert_eq!(totals.ok_in_time, 201, "100 a second");
    }
}

#[test]
fn refused_attempts_are_recorded_separately_from_the_answered_one() {
    let mut recorder = Recorder::new(true, 0, S);
    recorder.planned(0, 0);
    let mut operation = ended(0, MS, 10 * MS, OutcomeKind::Ok);
    operation.answered_after = Some(2 * MS);
    operation.refused = vec![(OutcomeKind::NotLeader, MS / 2), (OutcomeKind::Overloaded, MS)];
    (operation.redirects, operation.retries) = (1, 1);
    recorder.ended(&operation);
    let mut totals = recorder.finish(S, S);
    let closed = totals.histograms.remove(0);
    let counts: Vec<_> = closed.tagged.iter().map(|(tag, h)| (tag.to_string(), h.len())).collect();
    assert!(counts.contains(&("put.not_leader.attempt".into(), 1)), "{counts:?}");
    assert!(counts.contains(&("put.overloaded.attempt".into(), 1)), "{counts:?}");
    let put = &totals.summary.operations[&Operation::Put];
    assert_eq!(put.attempt.as_ref().unwrap().max, Some(2 * MS));
    assert_eq!(put.service.as_ref().unwrap().max, Some(9 * MS));
    assert_eq!(put.outcomes.len(), 1, "it ended once");
    assert_eq!((totals.terms[0].term, totals.terms[0].redirected), (3, 1));
}

#[test]
fn a_dropped_operation_has_an_age_but_no_service_time() {
    let mut recorder = Recorder::new(true, 0, S);
    for n in 0..20 {
        recorder.planned(n * MS, 0);
        recorder.unsent(Operation::Get, n * MS, S);
    }
    let totals = recorder.finish(S, S);
    let get = &totals.summary.operations[&Operation::Get];
    assert!(get.service.is_none());
    let shed = &get.outcomes[&OutcomeKind::Shed];
    assert_eq!((shed.count, shed.latency.max), (20, Some(S)));
    assert_eq!(get.scheduled.as_ref().unwrap().p50, None);
}

#[test]
fn terms_are_sorted() {
    let mut recorder = Recorder::new(true, 0, S);
    for (n, term) in [5, 4, 5, 6].into_iter().enumerate() {
        let at = n as u64 * MS;
        recorder.planned(at, 0);
        let mut operation = ended(at, at, at + MS, OutcomeKind::Ok);
        operation.term = Some(term);
        recorder.ended(&operation);
    }
    let terms: Vec<_> = recorder.finish(S, S).terms.iter().map(|t| (t.term, t.ok, t.first, t.last)).collect();
    assert_eq!(terms, [(4, 1, 2 * MS, 2 * MS), (5, 2, MS, 3 * MS), (6, 1, 4 * MS, 4 * MS)]);
}

#[test]
fn answers_after_the_load_count_but_not_as_in_time() {
    let mut recorder = Recorder::new(true, 0, S);
    for n in 0..10 {
        recorder.planned(n * S, 0);
    }
    recorder.ended(&ended(0, 0, S, OutcomeKind::Ok));
    recorder.load_ends_at(10 * S);
    // The operation ended just in time, and is processed after the end of the load.
    recorder.ended(&ended(S, S, 10 * S, OutcomeKind::Ok));
    for n in 2..10 {
        recorder.ended(&ended(n * S, n * S, 11 * S, OutcomeKind::Ok));
    }
    let totals = recorder.finish(10 * S, 11 * S);
    assert_eq!((totals.counts.ok, totals.ok_in_time), (10, 2));
    assert_eq!(totals.longest_stall, (9 * S, S));
}
