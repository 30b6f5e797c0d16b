//! Whole runs with client programs.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use record::CheckStatus;

use super::HERE;
use crate::own_store::Variant;
use crate::runs::{Scratch, chaos, faults, printed, without_deadlines};

const KILL: &str = "name: short\nduration: 3s\nworkload: { rate: 100/s, mix: { put: 50, get: 50 } }\nfaults:\n  - kill: { target: \
                    leader, at: 1s, for: 500ms }\n";

/// Writes the file of the test store with `plain.py` as its client, and returns its path.
fn store(scratch: &Scratch, mistake: &str) -> String {
    let client = format!(
        "client: {{ command: [python3, '{{here}}/plain.py', '{mistake}'], operations: [read, write, status] }}"
    );
    let file = Variant::tiny().without("client").and(&client).write(scratch.folder.path());
    fs::copy(Path::new(HERE).join("plain.py"), Path::new(&file).with_file_name("plain.py")).unwrap();
    file
}

#[test]
#[ignore = "needs time"]
fn slow_a_client_that_crashes_is_named_and_the_store_is_not_accused() {
    let scratch = Scratch::new();
    let scenario = scratch.write(&without_deadlines(KILL));
    let printed = printed(&scratch.run(&scenario, &["--target", &store(&scratch, "crashes")]), 0);
    assert!(printed.contains("out of luck"), "{printed}");
    assert_eq!(scratch.status_of("linearizable"), CheckStatus::Pass, "{printed}");
    assert_eq!(scratch.status_of("one_leader_per_term"), CheckStatus::Pass, "{printed}");
    scratch.wait_until_gone();
}

#[test]
fn episodes_run_on_the_roles_and_acknowledgements_of_a_client_program() {
    let scratch = Scratch::new();
    let scenario = "name: own\nfailover_time: 500ms\nduration: 60s\nworkload: { rate: 100/s, clients: 4, mix: { put: 1, get: 1 } }\n\
         checks: { min_acknowledged: 10 }\nepisodes:\n- name: own\n  roles: { old: leader, a: follower }\n  steps:\n  \
         - kill: { id: crash, target: old, on: acknowledgement, for: 2T }\n  - pause: { target: a, after: crash, for: 1T }\n";
    scratch.ends(scenario, &["--target", &store(&scratch, "none")], 0);
    let faults = faults(&scratch);
    assert!(faults.len() == 2 && faults.iter().all(|fault| fault.doubt().is_none()), "{faults:?}");
}

#[test]
fn no_process_of_a_client_outlives_a_killed_run() {
    let scratch = Scratch::new();
    let (scenario, file) = (scratch.write("name: long\nduration: 5m\n"), store(&scratch, "forks"));
    let out = scratch.out().display().to_string();
    let mut run = chaos(&["run", &scenario, "--target", &file, "--out", &out]);
    let mut run = run.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    testkit::eventually("a client to start a process in a session of its own", || {
        let processes = scratch.processes();
        let has_forked = processes.iter().any(|line| line.contains("sleep 600"));
        has_forked.then_some(()).ok_or(processes)
    });
    run.kill().unwrap();
    run.wait().unwrap();
    scratch.wait_until_gone();
}

/// Runs a scenario of the example `tarantool`, which has to end with this exit code. Returns what was printed.
fn run_tarantool(scratch: &Scratch, scenario: &str, flags: &[&str], code: i32) -> String {
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/stores/tarantool");
    for file in ["tarantool.yaml", "client.py", "whitewater.py"] {
        fs::copy(example.join(file), scratch.path(file)).unwrap();
    }
    let scenario = fs::read_to_string(example.join(scenario)).unwrap();
    let output = scratch.run(&scratch.write(&scenario), flags);
    scratch.wait_until_gone();
    printed(&output, code)
}

#[test]
#[ignore = "needs Tarantool (Debian: tarantool), and its connector for python3 (PyPI: tarantool)"]
fn tarantool_diverges_with_several_masters_and_is_linearizable_with_one() {
    let (several, one) = (Scratch::new(), Scratch::new());
    let printed = run_tarantool(&several, "anomaly.yaml", &[], 0);
    assert!(printed.contains("https://www.tarantool.io/"), "{printed}");
    assert_eq!(several.status_of("converges"), CheckStatus::NotPromised, "{printed}");
    run_tarantool(&one, "cure.yaml", &[], 0);
    one.assert_pass(&["linearizable", "faults_effective"]);
}

#[test]
#[ignore = "needs Tarantool (Debian: tarantool), and its connector for python3 (PyPI: tarantool)"]
fn a_power_loss_undoes_a_read_of_tarantool_unless_it_waits_for_the_log() {
    for (reads, code, status) in
        [("reads=memory", 1, CheckStatus::Violation), ("reads=log", 0, CheckStatus::Pass)]
    {
        let scratch = Scratch::new();
        let printed = run_tarantool(&scratch, "dirty-reads.yaml", &["--with", reads], code);
        assert_eq!(scratch.status_of("linearizable"), status, "{printed}");
    }
}

#[test]
#[ignore = "needs time"]
fn slow_the_cpu_time_of_a_client_program_is_that_of_the_load_generator() {
    let scratch = Scratch::new();
    let scenario =
        scratch.write("name: short\nduration: 2s\nworkload: { rate: 30/s }\ncluster: { nodes: 1 }\n");
    let output = scratch.run(&scenario, &["--target", &store(&scratch, "is-slow")]);
    let load = scratch.record().read_load();
    let load = load.unwrap().unwrap_or_else(|| panic!("{output:?}"));
    // The program takes 10 ms for each operation, and the kernel counts in steps as large.
    let each = load.client_cpu.unwrap() / load.counts.ok;
    assert!(each > 8_000_000, "{each} ns");
}
