//! Operator faults and disk faults, on a store that knows nothing of this suite.

use record::FaultWindow;

use super::Variant;
use crate::runs::{Scratch, faults};

/// Runs these steps as one episode, which has to pass. Returns the evidence of each fault.
fn evidence(steps: &[&str]) -> Vec<String> {
    let scratch = Scratch::new();
    let scenario = format!(
        "name: own\nfailover_time: 500ms\nduration: 60s\nworkload: {{ rate: 200/s, keys: 2, fresh_keys: 50% }}\n\
         checks: {{ recovers_within: 20s, min_acknowledged: 10 }}\n\
         episodes:\n- name: own\n  roles: {{ old: leader, a: follower }}\n  steps: [{}]\n",
        steps.join(", ")
    );
    let file = Variant::tiny().with_operators().write(scratch.folder.path());
    scratch.ends(&scenario, &["--target", &file], 0);
    let sentences = |fault: &FaultWindow| {
        assert!(fault.doubt().is_none() && fault.healed.is_some(), "{fault:?}");
        crate::runs::evidence(fault)
    };
    faults(&scratch).iter().map(sentences).collect()
}

#[test]
fn a_leader_is_removed_and_replaced_and_a_damaged_node_is_repaired() {
    let evidence = evidence(&[
        "snapshot: { id: saved, target: a }",
        "disk: { id: damage, effect: misdirected-write, target: a, after: saved, offset: 1T, for: 100ms }",
        "remove: { target: old, after: damage, for: 1T }",
    ]);
    let expected = ["wrote the snapshot", "changed, from byte", "a node with empty data has taken the place"];
    for (evidence, expected) in evidence.iter().zip(expected) {
        assert!(evidence.contains(expected), "{evidence}");
    }
}

#[test]
#[ignore = "needs time"]
fn slow_a_node_whose_syncs_are_held_can_be_killed() {
    let evidence = evidence(&[
        "disk: { id: slow, effect: slow, delay: 20ms, target: old, for: 2T }",
        "disk: { id: stall, effect: stall, target: a, after: slow, for: 4T }",
        "kill: { target: a, during: stall, offset: 2T, for: 1T }",
    ]);
    for (evidence, expected) in evidence.iter().zip(["delayed by", "1 sync held", "was killed"]) {
        assert!(evidence.contains(expected), "{evidence}");
    }
}
