//! The fault `command`, on the reference store.

use std::fs;

use reports::record::CheckStatus;

use crate::runs::{Scratch, chaos, printed, without_deadlines};

fn run(scratch: &Scratch, code: i32, fields: &str) -> String {
    let scenario = format!(
        "name: command\nduration: 5s\nworkload: {{ rate: 100/s }}\nfaults:\n  - command: {{ at: 1s, {fields} }}\n"
    );
    printed(
        &scratch.run(&scratch.write(&without_deadlines(&scenario)), &[]),
        code,
    )
}

/// A command that sends a signal to the process of the leader.
fn signal(scratch: &Scratch, name: &str) -> String {
    format!(
        "[pkill, -{name}, -f, '{}/nodes/{{leader.id}}/']",
        scratch.out().display()
    )
}

#[test]
fn a_command_that_pauses_the_leader_is_proven_and_healed() {
    let scratch = Scratch::new();
    let (pause, resume) = (signal(&scratch, "STOP"), signal(&scratch, "CONT"));
    run(&scratch, 0, &format!("run: {pause}, heal: {resume}, for: 1s"));
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
}

#[test]
fn a_command_that_fails_is_an_error_with_its_own_words_and_without_its_secret() {
    let scratch = Scratch::new();
    let printed = run(
        &scratch,
        5,
        "run: [sh, -c, 'echo $((6 * 7)) $1 >&2; false', --password, hunter-2]",
    );
    assert!(
        printed.contains("printed: 42 ***") && !printed.contains("hunter-2"),
        "{printed}"
    );
}

#[test]
fn arguments_stay_arguments_and_a_recorded_command_runs_only_with_consent() {
    let scratch = Scratch::new();
    let file = scratch.folder.path().join("a b; $(c)");
    run(
        &scratch,
        5,
        &format!("run: [touch, '{}', /proc/none]", file.display()),
    );
    fs::remove_file(&file).unwrap();
    for (command, argument) in [
        ("replay", scratch.out()),
        ("run", scratch.out().join("scenario.yaml")),
    ] {
        let again = chaos(&[command])
            .arg(argument)
            .current_dir(scratch.folder.path())
            .output();
        assert!(printed(&again.unwrap(), 2).contains("touch"));
        assert!(!file.exists());
    }
}

#[test]
fn the_value_of_a_variable_is_neither_shown_nor_recorded() {
    let scratch = Scratch::new();
    let scenario = scratch
        .write("name: command\nduration: 5s\nfaults:\n  - command: { at: 1s, run: [ls, '{env.WORD}'] }\n");
    let output = chaos(&["run", &scenario, "--out"])
        .arg(scratch.out())
        .env("WORD", "zebra-9")
        .output();
    let all = printed(&output.unwrap(), 5) + &fs::read_to_string(scratch.out().join("report.html")).unwrap();
    assert!(all.contains("{env.WORD}") && !all.contains("zebra-9"), "{all}");
}
