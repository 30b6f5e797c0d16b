//! The fault `command`, on the reference store.

use std::fs;

use record::CheckStatus;

use crate::runs::{Scratch, chaos, printed, without_deadlines};

fn run(scratch: &Scratch, code: i32, fields: &str) -> String {
    let scenario = format!(
        "name: command\nduration: 5s\nworkload: {{ rate: 100/s }}\nfaults:\n  - command: {{ at: 1s, {fields} }}\n"
    );
    scratch.ends(&without_deadlines(&scenario), &[], code)
}

/// A command that sends a signal to the process of the leader.
fn signal(scratch: &Scratch, name: &str) -> String {
    format!("[pkill, -{name}, -f, '{}/nodes/{{leader.id}}/']", scratch.out().display())
}

#[test]
fn a_command_that_pauses_the_leader_is_proven_and_healed() {
    let scratch = Scratch::new();
    let (pause, resume) = (signal(&scratch, "STOP"), signal(&scratch, "CONT"));
    run(&scratch, 0, &format!("run: {pause}, heal: {resume}, for: 1s"));
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs time"]
fn slow_a_command_without_heal_is_not_called_healed() {
    let scratch = Scratch::new();
    let (pause, resume) = ("pkill -STOP -f \"^$0\"", "pkill -CONT -f \"^$0\"");
    let node = format!("[^ ]* node .*{}/nodes/{{leader.id}}/", scratch.out().display());
    let said =
        run(&scratch, 0, &format!("run: [sh, -c, '{pause}; sleep 3; {resume}', '{node}'], for: 500ms"));
    assert!(said.contains("ended without `heal`: command sh") && !said.contains("healed"), "{said}");
    let verdict = serde_json::to_string(&scratch.verdict()).unwrap();
    assert!(verdict.contains("had no heal for command sh") && !verdict.contains("healed"), "{verdict}");
    assert!(!scratch.out().join("leftovers.json").exists());
}

#[test]
fn a_command_that_fails_is_an_error_and_only_its_scenario_has_its_arguments() {
    let scratch = Scratch::new();
    let said = run(&scratch, 5, "run: [sh, -c, 'echo $((6 * 7)) >&2; false', zebra-9]");
    assert!(said.contains("`sh` ended with exit code 1") && !said.contains("zebra"), "{said}");
    assert_eq!(scratch.read("commands.log"), "`sh` ended with exit code 1:\n42\n");
    for name in ["scenario.yaml", "manifest.json", "facts.json", "timeline.json", "report.html"] {
        assert_eq!(scratch.read(name).contains("zebra"), name == "scenario.yaml", "{name}");
    }
}

#[test]
fn arguments_stay_arguments_and_a_recorded_command_runs_only_with_consent() {
    let scratch = Scratch::new();
    let file = scratch.path("a b; $(c)");
    run(&scratch, 5, &format!("run: [touch, '{}', /proc/none]", file.display()));
    fs::remove_file(&file).unwrap();
    for (command, argument) in [("replay", scratch.out()), ("run", scratch.out().join("scenario.yaml"))] {
        let again = chaos(&[command]).arg(argument).current_dir(scratch.folder.path()).output();
        assert!(printed(&again.unwrap(), 2).contains("touch"));
        assert!(!file.exists());
    }
}

#[test]
fn the_value_of_a_variable_is_neither_shown_nor_recorded() {
    let scratch = Scratch::new();
    let scenario = scratch
        .write("name: command\nduration: 5s\nfaults:\n  - command: { at: 1s, run: [ls, '{env.WORD}'] }\n");
    let output = chaos(&["run", &scenario, "--out"]).arg(scratch.out()).env("WORD", "zebra-9").output();
    let all = printed(&output.unwrap(), 5) + &scratch.read("report.html") + &scratch.read("commands.log");
    assert!(all.contains("{env.WORD}") && !all.contains("zebra-9"), "{all}");
}
