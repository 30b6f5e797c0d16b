//! How the nodes of a store file start, and that a node is all its processes.

use std::fs;

use record::{Check, CheckStatus};

use super::Variant;
use crate::runs::{Scratch, faults, without_deadlines};

/// Each start notes its kind. The store runs behind a shell, and becomes a daemon. The set-up succeeds at its second attempt.
const NODE: &str = r#"
node:
  env: { STEPS: '{here}/steps' }
  files:
    data/id: '{id}'
    bin/start: |
      #!/bin/sh
      echo "$1 $(cat '{data}/id')" >> "${STEPS}"
      python3 '{here}/store.py' --id={id} --api={api} --peer={peer} --others={others} '--data={data}' --bugs=daemon
  prepare: [sh, -c, 'echo prepare {id} >> "$STEPS"']
  first: ['{folder}/bin/start', first]
  join: ['{folder}/bin/start', join]
  command: ['{folder}/bin/start', again]
  ready: { http: { request: GET /status }, command: [test, -d, data] }
setup: [sh, -c, 'echo setup {id} >> "$STEPS"; test -e tried || { touch tried; exit 1; }']"#;

const FAULTS: &str = "name: processes
duration: 4s
workload: { rate: 100/s, clients: 4, fresh_keys: 50% }
faults:
  - kill: { target: n2, at: 1s, for: 200ms }
  - pause: { target: n3, at: 2s, for: 200ms }
  - stop: { target: n1, at: 2500ms, for: 200ms }
";

#[test]
fn nodes_start_in_turn_and_faults_reach_their_daemons() {
    let scratch = Scratch::new();
    let file = Variant::tiny().without("node").and(NODE).write(scratch.folder.path());
    let scenario = scratch.write(&without_deadlines(FAULTS));
    let output = scratch.run(&scenario, &["--target", &file]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let steps = fs::read_to_string(scratch.path("store/steps")).unwrap();
    assert_eq!(
        steps.lines().collect::<Vec<_>>().join(", "),
        "prepare n1, prepare n2, prepare n3, first n1, join n2, join n3, setup n1, setup n1, again n2, again n1"
    );
    let evidence: Vec<_> = faults(&scratch).into_iter().flat_map(|fault| fault.evidence).collect();
    let is_graceful = evidence.iter().any(|one| one.what.contains("stopped gracefully"));
    assert!(is_graceful && evidence.iter().all(|one| one.effective), "{evidence:#?}");
    scratch.wait_until_gone();
}

/// Restarts n2 while n3 is down. Each start appends a line to a file named like its node.
fn restart_while_another_node_is_down(fault: &str, is_ready: &str) -> Scratch {
    let node = r#"
node:
  starts_within: 8s
  env: { STARTS: '{here}' }
  command: [sh, -c, 'echo >> "$STARTS/{id}"; exec python3 "$@"', sh,
    '{here}/store.py', '--id={id}', '--api={api}', '--peer={peer}', '--others={others}', '--data={data}']
  ready: { after_restart: true, http: { request: GET /status }, command: [sh, -c, 'cd "$STARTS"; IS_READY'] }"#;
    let scenario = "name: two-down
duration: 4s
workload: { rate: 50/s, clients: 4, value_size: 2000 }
faults:
  - kill: { target: n3, at: 1s, for: 2s }
  - FAULT target: n2, at: 1100ms, for: 200ms }
"
    .replace("FAULT", fault);
    let scratch = Scratch::new();
    let variant = Variant::tiny().without("node").and(&node.replace("IS_READY", is_ready));
    let file = variant.write(scratch.folder.path());
    let output = scratch.run(&scratch.write(&without_deadlines(&scenario)), &["--target", &file]);
    scratch.wait_until_gone();
    let mut evidence = faults(&scratch).into_iter().flat_map(|fault| fault.evidence);
    assert!(evidence.any(|one| one.what.ends_with("that time began again")), "{output:?}");
    scratch
}

const KILL: &str = "kill: {";
const DAMAGE: &str = "disk: { effect: bit-flip,";
const LATE_START: &str = "node n2 was not ready within 8s";
const IS_NO_RESTART_OF_N2: &str = "test {id} != n2 || test $(wc -l < n2) = 1";

#[test]
#[ignore = "needs time"]
fn slow_a_node_may_need_its_peers_to_become_ready() {
    let is_ready = format!("{IS_NO_RESTART_OF_N2} || test $(wc -l < n3) = 2");
    for fault in [KILL, DAMAGE] {
        let Check { status, detail, .. } =
            restart_while_another_node_is_down(fault, &is_ready).check("no_crashes");
        assert_eq!(status, CheckStatus::Pass, "{fault} {detail}");
        assert_eq!(detail.contains("after damage"), fault == DAMAGE, "{detail}");
    }
}

#[test]
#[ignore = "needs time"]
fn slow_a_node_that_is_not_ready_after_all_faults_has_failed() {
    for fault in [KILL, DAMAGE] {
        let scratch = restart_while_another_node_is_down(fault, IS_NO_RESTART_OF_N2);
        let Check { status, detail, .. } = super::check_without_stalls(&scratch, "no_crashes");
        assert_eq!(status, CheckStatus::Liveness, "{fault} {detail}");
        assert!(detail.starts_with(LATE_START), "{fault} {detail}");
    }
}

#[test]
#[ignore = "needs time"]
fn slow_a_stall_of_the_machine_excuses_a_late_start() {
    // The command runs under a supervisor, whose parent is the run.
    let stall = "read _ _ _ run _ < /proc/$PPID/stat; kill -STOP $run; sleep 1; kill -CONT $run";
    let is_ready = format!("{IS_NO_RESTART_OF_N2} || ({stall}; false)");
    let Check { status, detail, .. } =
        restart_while_another_node_is_down(KILL, &is_ready).check("no_crashes");
    assert_eq!(status, CheckStatus::Inconclusive, "{detail}");
    assert!(detail.starts_with(LATE_START) && detail.contains("stalled for"), "{detail}");
}

#[test]
#[ignore = "needs time"]
fn slow_a_start_that_fails_says_what_is_missing() {
    let idle = "command: [sh, -c, 'echo started; sleep 60', '{api}'], starts_within: 500ms";
    for (lines, expected) in [
        (format!("node: {{ {idle} }}"), "which is `{api.port}` (tiny.yaml:5); they listen on no port"),
        (format!("node: {{ {idle}, ready: {{ log: ^up$ }} }}"), "no line that matches `^up$`"),
        (
            format!(
                "node: {{ {}, ready: {{ log: ^started$ }} }}\nsetup: [sh, -c, 'exit 3']",
                idle.replace("500ms", "3s")
            ),
            "`setup` has not succeeded within 3s",
        ),
        (
            "node: { command: [a-missing-program, '{api}'] }".to_owned(),
            "install Python 3.10 or later (named in tiny.yaml:",
        ),
        (
            "node: { command: [sh, '{api}'], prepare: [sh, -c, 'echo no disk; exit 3'] }".to_owned(),
            "ended with exit code 3, and printed: no disk",
        ),
    ] {
        let scratch = Scratch::new();
        let file = Variant::tiny().without("node").and(&lines).write(scratch.folder.path());
        let printed =
            scratch.ends(FAULTS, &["--target", &file], 5).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(printed.contains(expected), "{printed}");
    }
}
