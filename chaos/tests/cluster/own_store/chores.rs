//! Chores, and the assertions of a store.

use record::{CheckStatus, Chores};

use super::Variant;
use crate::runs::{Scratch, without_deadlines};

const SCENARIO: &str = "name: chores\nduration: 4s\nfailover_time: 500ms\n\
                        workload: { rate: 60/s, keys: 2, fresh_keys: 50%, chores: 0.2T }\n\
                        faults: [kill: { target: n2, at: 1s, for: 500ms }]";

#[test]
fn chores_of_each_form_are_counted_and_one_that_never_succeeds_is_named() {
    let scratch = Scratch::new();
    let chores = r#"chores:
  leader: { http: { request: GET /status } }
  touch: { command: [touch, '{here}/touched-{id}'] }
  text: { tcp: { send: "GET /status HTTP/1.1\r\n\r\n", expect: '"role"' } }
  wrong: { command: [sh, -c, 'echo no such table; exit 1'] }"#;
    let file = Variant::tiny().with_operators().and(chores).write(scratch.folder.path());
    let shown = scratch.ends(&without_deadlines(SCENARIO), &["--target", &file], 0);
    assert!(
        shown.contains("the chore `wrong` never succeeded") && shown.contains("no such table"),
        "{shown}"
    );
    let facts: serde_json::Value = serde_json::from_str(&scratch.read("facts.json")).unwrap();
    let Chores(counts) = serde_json::from_value(facts["observed"]["chores"].clone()).unwrap();
    let done = Vec::from_iter(counts.iter().filter(|(_, count)| count.succeeded > 0).map(|(name, _)| name));
    assert_eq!(done, ["leader", "snapshot", "text", "touch"]);
    assert!(scratch.path("store/touched-n1").exists());
}

#[test]
fn a_store_without_chores_refuses_a_scenario_that_sends_them() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let shown = scratch.ends(SCENARIO, &["--target", &file], 2);
    assert!(shown.contains("tiny has no chores"), "{shown}");
}

#[test]
fn a_failed_assertion_of_a_process_that_was_killed_since_fails_the_run() {
    let scratch = Scratch::new();
    let start = r#"  command: [sh, -c, 'test -e "$0" || { touch "$0"; cat "$1" > "$ANTITHESIS_SDK_LOCAL_OUTPUT"; }; shift; exec "$@"',
    '{folder}/started', '{here}/{id}.json', python3,"#;
    let file = Variant::tiny().replace("  command: [python3,", start).write(scratch.folder.path());
    for (node, condition) in [("n1", true), ("n2", false), ("n3", true)] {
        let assertion = serde_json::json!({ "hit": true, "condition": condition, "assert_type": "always", "message": "terms rise" });
        let line = serde_json::json!({ "antithesis_assert": assertion });
        std::fs::write(scratch.path(format!("store/{node}.json")), line.to_string()).unwrap();
    }
    let scenario = without_deadlines(&SCENARIO.replace(", chores: 0.2T", ""));
    let shown = scratch.ends(&scenario, &["--target", &file], 3);
    assert!(shown.contains("n2 has reported a failed assertion: `terms rise`"), "{shown}");
    assert_eq!(scratch.status_of("no_crashes"), CheckStatus::Liveness);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Pass);
}

#[test]
fn a_file_of_assertions_is_no_data_that_a_power_cut_could_miss() {
    let scratch = Scratch::new();
    let start = r#"  command: [sh, -c, 'echo >> "$ANTITHESIS_SDK_LOCAL_OUTPUT"; exec "$@"', sh, python3,"#;
    let file = Variant::tiny().replace("  command: [python3,", start).write(scratch.folder.path());
    let scenario = "name: cut\nduration: 4s\nworkload: { rate: 100/s }\nfaults: [power-loss: { target: n2, at: 1s, for: 200ms }]\n";
    scratch.ends(&without_deadlines(scenario), &["--target", &file], 0);
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
}
