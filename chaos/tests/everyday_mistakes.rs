//! What people write in their first hour is understood, or gets advice that works.

use std::fs;

use crate::runs::{Scratch, chaos, printed};

const STORE: &str = "\
name: a
ports: [api]
node:
  command: [sleep, '{api.port}']
client:
  http:
    write: { request: 'PUT /{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /{key}', answers: [{ status: 200, is: ok }, { status: 404, is: absent }] }
";

/// Runs a command in a directory in which `file` has this text, and expects a word.
#[track_caller]
fn answers(file: &str, text: &str, line: &str, code: i32, word: &str) -> String {
    let scratch = Scratch::new();
    fs::write(scratch.folder.path().join(file), text).unwrap();
    let mut command = chaos(&Vec::from_iter(line.split(' ')));
    let printed = printed(&command.current_dir(&scratch.folder).output().unwrap(), code);
    assert!(printed.contains(word), "{text}\n{printed}");
    printed
}

#[test]
fn mistakes_in_a_scenario_are_named() {
    for (text, word) in [
        ("", "the file is empty"),
        ("# name: a\n\n", "only comments"),
        ("name: a\nduration: 9s\nfaults:\n  power-loss: { at: 2s }\n", "as in `- power-loss:`"),
    ] {
        answers("a.yaml", text, "validate a.yaml", 2, word);
    }
}

#[test]
fn a_store_file_is_understood_or_gets_advice_that_works() {
    let command = "[sleep, '{api.port}']";
    let validate = |old: &str, new: &str, code, word: &str| {
        answers("a.yaml", &STORE.replace(old, new), "validate alone --target a.yaml", code, word)
    };
    validate("status: 200", "status: '200'", 0, "alone");
    validate(command, "sleep {api.port}", 2, &format!("write {command}"));
    validate(command, "[sleep, '{api.port}', '${data}']", 0, "write `{data}`");
    validate(command, "[sleep, '{api.port}', $HOME]", 0, "write `{env.HOME}`");
    let with_shell = validate(command, "[sh, -c, 'data=1; sleep {api.port} ${data}']", 0, "alone");
    assert!(!with_shell.contains("no shell"), "{with_shell}");
}

#[test]
fn histories_of_other_tools_are_read() {
    let event = |kind: &str| {
        format!("\n  \"process\" : 0,\n  \"type\" : \"{kind}\",\n  \"f\" : \"read\",\n  \"value\" : null\n")
    };
    let of_jackson = format!("[ {{{}}}, {{{}}} ]\n", event("invoke"), event("ok"));
    answers("a.json", &of_jackson, "check a.json", 0, "linearizable");
    let from_zero =
        "0 :invoke :read nil\n0 :ok :read 0\n1 :invoke :write 0\n1 :ok :write 0\n".replace(' ', "\t");
    answers("a.txt", &from_zero, "check a.txt", 1, "use --initial 0");
    answers("a.txt", &from_zero, "check a.txt --initial 0", 0, "linearizable");
}

#[test]
fn the_words_of_the_other_programs_are_understood() {
    answers("a", "", "validate alone --target raft:// -d 90s", 0, "alone");
    answers("a", "", "hunt --duration 0s", 2, "--for");
}
