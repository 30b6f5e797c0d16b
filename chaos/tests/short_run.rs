//! The one run of `cargo test` on real processes. It asserts nothing that depends on the speed of the machine.

use record::CheckStatus;

use crate::runs::{Scratch, faults, printed, without_deadlines};

#[test]
fn no_acknowledged_write_is_lost_with_the_leader() {
    let scratch = Scratch::new();
    let scenario = "name: short\nduration: 7s\nworkload: { rate: 100/s, clients: 16 }\nfaults: [kill: { target: leader, at: 2s, for: 500ms }]";
    let output = scratch.run(&scratch.write(&without_deadlines(scenario)), &[]);
    let printed = printed(&output, 0);
    for check in ["linearizable", "lost_writes", "one_leader_per_term", "converges", "faults_effective"] {
        assert_eq!(scratch.status_of(check), CheckStatus::Pass, "{check}: {printed}");
    }
    let killed = &faults(&scratch)[0];
    assert!(killed.evidence.iter().any(|seen| seen.what.contains("which led")), "{killed:#?}");
    assert!(scratch.out().join("report.html").is_file());
    scratch.wait_until_gone();
}
