//! Declared HTTP on a real store: the example `etcd-http`.

use std::fs;

use record::{EventKind, Function};

use crate::runs::{Scratch, printed, without_deadlines};

const STORE: &str = include_str!("../../../examples/stores/etcd-http/etcd-http.yaml");
const ANOMALY: &str = include_str!("../../../examples/stores/etcd-http/anomaly.yaml");
const CURE: &str = include_str!("../../../examples/stores/etcd-http/cure.yaml");

/// Runs a scenario of the example, without its deadlines, and asserts exit code 0. Returns what was printed.
fn run(scratch: &Scratch, scenario: &str) -> String {
    fs::write(scratch.path("etcd-http.yaml"), STORE).unwrap();
    let output = scratch.run(&scratch.write(&without_deadlines(scenario)), &[]);
    scratch.wait_until_gone();
    printed(&output, 0)
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn every_node_serves_every_operation_and_the_history_is_linearizable() {
    let scratch = Scratch::new();
    run(&scratch, CURE);
    scratch.assert_pass(&["linearizable", "one_leader_per_term", "faults_effective"]);
    let history = scratch.record().read_history().unwrap().unwrap();
    let executed = || history.events.iter().filter(|event| event.kind == EventKind::Ok);
    for function in [Function::Read, Function::Write, Function::Cas, Function::Delete] {
        assert!(executed().any(|event| event.f == function), "{function:?}");
    }
    for node in ["n1", "n2", "n3"] {
        assert!(executed().any(|event| event.node.as_deref() == Some(node)), "{node}");
    }
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn serializable_reads_are_stale_as_the_file_allows() {
    let allowed = run(&Scratch::new(), ANOMALY);
    assert!(allowed.contains("https://etcd.io/docs/"), "{allowed}");
}
