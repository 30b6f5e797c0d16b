//! Groups of clients on real processes.

use std::collections::BTreeSet;

use record::{CheckStatus, EventKind, Function};

use crate::runs::{Scratch, printed, without_deadlines};

const HOT_KEYS: &str = "{ mix: { get: 1 } }, { mix: { put: 1 } }";

fn write(scratch: &Scratch, groups: &str, duration: &str, fault: &str) -> String {
    let text = format!(
        "name: groups\nduration: {duration}\nworkload: {{ groups: [{groups}] }}\nfaults: [{fault}]\n"
    );
    scratch.write(&without_deadlines(&text))
}

#[test]
fn refusals_are_not_counted_and_every_key_is_read_at_every_node() {
    let scratch = Scratch::new();
    let groups = format!("{HOT_KEYS}, {{ at: leader, mix: {{ put: 1 }}, keys: fresh, retries: 0 }}");
    let pause = "pause: { target: follower, at: 1500ms, for: 500ms }";
    printed(&scratch.run(&write(&scratch, &groups, "4s", pause), &[]), 0);
    let folder = scratch.record();
    let history = folder.read_history().unwrap().unwrap().events;
    let load = folder.read_load().unwrap().unwrap();
    assert_eq!(load.planned, load.counts.total());
    let failures = history.iter().filter(|event| event.kind == EventKind::Fail);
    let failures = failures.filter(|event| event.f == Function::Write && event.node.is_some());
    assert!(failures.count() as u64 > load.counts.failed, "followers refuse writes");
    let fresh = history.iter().rfind(|event| {
        let number = event.key.strip_prefix('k').and_then(|number| number.parse::<u64>().ok());
        (event.kind, event.f) == (EventKind::Ok, Function::Write) && number >= Some(2)
    });
    let reads = history.iter().filter(|event| (event.kind, event.f) == (EventKind::Ok, Function::Read));
    let reads = reads.filter(|event| event.key == fresh.unwrap().key);
    let nodes: BTreeSet<_> = reads.map(|event| event.node.as_deref().unwrap()).collect();
    assert_eq!(nodes, BTreeSet::from(["n1", "n2", "n3"]));
}

/// The run ends at the first stale read.
#[test]
#[ignore = "needs time"]
fn slow_a_reader_that_stays_with_a_deposed_leader_sees_its_stale_reads() {
    let scratch = Scratch::new();
    let cuts = "partition: { shape: isolate, mode: drop, target: leader, at: 500ms, for: 700ms, every: 1s, times: 58 }";
    let file = write(&scratch, HOT_KEYS, "60s", cuts);
    printed(&scratch.run(&file, &["--node-arg=--mutant=M37"]), 1);
    assert_eq!(scratch.status_of("linearizable"), CheckStatus::Violation);
}
