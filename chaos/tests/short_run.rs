//! The one run of `cargo test` on real processes. It asserts nothing that depends on the speed of the machine.

use crate::runs::{Scratch, assert_has, evidence, faults, without_deadlines};

#[test]
fn no_acknowledged_write_is_lost_with_the_leader() {
    let scratch = Scratch::new();
    let scenario = "name: short\nduration: 7s\nworkload: { rate: 100/s, clients: 16 }\nfaults: [kill: { target: leader, at: 2s, for: 500ms }]";
    scratch.ends(&without_deadlines(scenario), &[], 0);
    scratch.assert_pass(&[
        "linearizable",
        "lost_writes",
        "one_leader_per_term",
        "converges",
        "faults_effective",
    ]);
    assert_has(&evidence(&faults(&scratch)[0]), &["which led"]);
    assert!(scratch.out().join("report.html").is_file());
}
