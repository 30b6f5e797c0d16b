//! The recorder of a load and the cost of a fault find the same time without a write.

use analysis::cost::Observed;
use engine::recorder::{Class, Ended, Recorder};
use record::{
    Event, EventKind, FaultWindow, Function, MISMATCH, Nanos, Operation, OutcomeKind, Recovery, Value,
};

const MS: Nanos = 1_000_000;
const END: Nanos = 20_000 * MS;

#[test]
fn a_load_and_a_fault_have_the_same_outages() {
    let (mut recorder, mut events) = (Recorder::new(true, 0, END), Vec::new());
    // A swap every 400 ms, with a planned pause.
    for at in (0..20_000_u64).step_by(400).filter(|at| !(1000..3000).contains(at)) {
        let (latency, error) = match at {
            4000 => (300, None),
            6000 => (1, Some(MISMATCH)),
            8000..8800 => (1, Some("unavailable")),
            12_000..16_000 => (150, None),
            _ => (1, None),
        };
        let (first, done, is_served) = (at * MS, (at + latency) * MS, error != Some("unavailable"));
        recorder.planned(first, 0);
        recorder.ended(&Ended {
            operation: Operation::Cas,
            planned: first,
            first,
            done,
            class: if is_served { Class::Ok } else { Class::Failed },
            outcome: if is_served { OutcomeKind::Ok } else { OutcomeKind::Unavailable },
            error: None,
            acknowledged_write: error.is_none(),
            term: None,
            redirects: 0,
            retries: 0,
            answered_after: is_served.then_some(done - first),
            refused: Vec::new(),
            parts: None,
        });
        let event = |kind, time| Event::bare(at, kind, Function::Cas, "k".into(), Value::Absent, time);
        let end = event(if error.is_none() { EventKind::Ok } else { EventKind::Fail }, done);
        events.extend([event(EventKind::Invoke, first), Event { error: error.map(Into::into), ..end }]);
    }
    let gaps = recorder.finish(END, END).write_gaps;
    assert_eq!(gaps, [(4000 * MS, 300 * MS), (8000 * MS, 801 * MS)]);

    let fault = FaultWindow {
        kind: "kill".into(),
        label: "kill n1".into(),
        targets: Vec::new(),
        injecting: 0,
        injected: Some(0),
        healing: None,
        healed: None,
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: Recovery::default(),
    };
    let observed = Observed {
        faults: &[fault],
        effects: &[],
        events: &events,
        losses: None,
        final_reads_from: None,
        shard_outages: &[],
        latencies: None,
        has_groups: false,
        end: END,
    };
    assert_eq!(
        observed.costs()[0].time_without_write,
        Some(gaps.iter().map(|(_, length)| length).sum::<Nanos>())
    );
}
