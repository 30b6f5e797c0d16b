//! A password reaches the store, and is in no output and no file, wherever it was given.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command};

use nix::sys::signal::Signal;

use super::Variant;
use crate::runs::{Scratch, chaos, printed, signal, text};

const SECRET: &str = "made-up-word";
const TOKEN: &str = "made-up-token";

fn has_secret(text: &str) -> bool {
    text.contains(SECRET) || text.contains(TOKEN)
}

/// Its nodes start only with the password, which they log and have in a file.
/// Its client sends two secrets, and writes only to a path from the environment.
fn store() -> Variant {
    let guard = r#"  command: [sh, -c, 'test "$0" = made-up-$(echo word) && echo "got $0" && exec "$@"', '{with.password}', python3,"#;
    Variant::tiny()
        .replace("PUT /kv/", "PUT /{env.TINY_PATH}/")
        .replace("settings: {", "settings: { password: none,")
        .replace("  command: [python3,", guard)
        .replace("\nnode:\n", "\nnode:\n  files: { a.conf: 'login {with.password}' }\n")
        .replace(
            "  http:\n",
            "  http:\n    headers: { Authorization: '{with.password}', X-Token: '{env.TINY_TOKEN}' }\n",
        )
}

/// The store with a `prepare` that fails. It has two secrets among its arguments, and prints one.
fn unprepared_store() -> Variant {
    let prepare =
        r#"[sh, -c, 'echo "refused password=$0" >&2; exit 3', '{with.password}', '{env.TINY_TOKEN}']"#;
    store().replace("\nnode:\n", &format!("\nnode:\n  prepare: {prepare}\n"))
}

/// `chaos` with the words of a line, and with the variables of the store.
fn command(scratch: &Scratch, line: &str) -> Command {
    let mut command = chaos(&Vec::from_iter(line.split(' ')));
    command.current_dir(&scratch.folder).envs([("TINY_TOKEN", TOKEN), ("TINY_PATH", "kv")]);
    command
}

/// Runs `chaos` to its end, and asserts its exit code, and that it prints these words but no secret.
#[track_caller]
fn assert_says(scratch: &Scratch, line: &str, code: i32, words: &str) {
    let printed = printed(&command(scratch, line).output().unwrap(), code);
    assert!(printed.contains(words) && !has_secret(&printed), "{line}: {printed}");
}

/// A process that is killed at the end of the test. Its nodes end with it.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns the number of files.
fn assert_no_secret_below(path: &Path) -> usize {
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        return entries.map(|entry| assert_no_secret_below(&entry.unwrap().path())).sum();
    }
    assert!(!has_secret(&text(&fs::read(path).unwrap_or_default())), "{}", path.display());
    1
}

#[test]
#[ignore = "needs time"]
fn slow_a_password_is_in_no_output_and_no_file_and_a_replay_asks_for_it() {
    let (inputs, scratch) = (Scratch::new(), Scratch::new());
    let store = store().write(inputs.folder.path());
    let short = "name: short\nduration: 1s\nworkload: { rate: 50/s }\ncluster: { nodes: 1";
    let in_file = inputs.folder.path().join("in-file.yaml").display().to_string();
    fs::write(&in_file, format!("{short}, with: {{ password: {SECRET} }} }}\n")).unwrap();
    let plain = inputs.write(&format!("{short} }}\n"));
    let (target, with) = (format!("--target {store}"), format!("--with password={SECRET}"));
    let results = "--junit junit.xml --summary summary.md";
    for (line, code, word) in [
        (format!("validate {in_file} {target}"), 0, "short"),
        (format!("run {plain} {target} {with} --out given {results}"), 0, "password=***"),
        (format!("run {in_file} {target} --out written --json"), 0, "written"),
        ("replay given --trust".to_owned(), 2, "give it again with `--with password="),
        ("replay given --trust --with bugs=none".to_owned(), 2, "no password or token"),
        ("replay given --trust --with password=***".to_owned(), 2, "in its place"),
        (format!("doctor {store} {with} --nodes 1 --verbose --out doctor"), 0, "X-Token: ***"),
        (format!("replay given --trust {with} --out again"), 0, "again"),
        (format!("run {plain} {target} {with}-too --out refused"), 5, "chaos doctor"),
        (
            format!("hunt {target} {with} --for 1s --out hunt {results}"),
            // It is too short to reach its situations.
            4,
            "hunt",
        ),
    ] {
        let output = command(&scratch, &line).output().unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        let is_expected = output.status.code() == Some(code) && printed.contains(word);
        assert!(is_expected && !has_secret(&printed), "{line}: {output:?}");
    }
    assert!(assert_no_secret_below(scratch.folder.path()) > 20);
}

/// Only the right path takes writes, and only the right password starts a node. The name of its variable does not tell that it is a secret.
#[test]
fn defaults_from_the_environment_reach_the_nodes_and_the_load_but_not_the_record() {
    let (inputs, scratch) = (Scratch::new(), Scratch::new());
    let store = store()
        .replace("PUT /{env.TINY_PATH}/", "PUT /{with.path}/")
        .replace("password: none,", "password: '{env.TINY_WORD}', path: '{env.TINY_PATH}',")
        .write(inputs.folder.path());
    let scenario =
        inputs.write("name: short\nduration: 1s\nworkload: { rate: 50/s }\ncluster: { nodes: 1 }\n");
    for line in [
        format!("run {scenario} --target {store} --out run"),
        format!("doctor {store} --nodes 1 --verbose --out doctor"),
    ] {
        let output = command(&scratch, &line).env("TINY_WORD", SECRET).output();
        let printed = printed(&output.unwrap(), 0);
        assert!(!has_secret(&printed), "{printed}");
    }
    assert!(assert_no_secret_below(scratch.folder.path()) > 5);
}

#[test]
#[ignore = "needs time"]
fn slow_controls_show_and_keep_no_password_of_their_table() {
    let (inputs, scratch) = (Scratch::new(), Scratch::new());
    // A cell whose nodes start would take 18 s, and keep less than one that fails.
    unprepared_store().write(inputs.folder.path());
    let table = inputs.folder.path().join("table.yaml");
    let row = |setting: &str| format!("target: store/tiny.yaml, name: tiny, with: {{ {setting}: {SECRET} }}");
    let cell = "--scenario stopped-in-order --out kept";
    let url = format!("target: 'unknown://me:{SECRET}@127.0.0.1:0'");
    for (row, flags, code, words) in [
        (row("password"), "--list", 0, "stopped-in-order"),
        (row("password"), cell, 1, "1 mismatched"),
        (row("password"), cell, 1, ", kept]"),
        (row("token"), cell, 2, "no setting `token`"),
        (url, cell, 2, "`unknown://me:***@127.0.0.1:0` is not"),
    ] {
        fs::write(&table, format!("stores: [{{ {row} }}]\n")).unwrap();
        let line = format!("controls --table {} {flags}", table.display());
        assert_says(&scratch, &line, code, words);
    }
    let kept = scratch.path("kept/tiny/stopped-in-order");
    for (file, words) in [
        ("cell.json", r#""password": "***""#),
        ("1/manifest.json", "password=***"),
        ("1/verdict.json", "printed: refused password=***"),
    ] {
        let content = fs::read_to_string(kept.join(file)).unwrap();
        assert!(content.contains(words), "{file}: {content}");
    }
    assert!(assert_no_secret_below(scratch.folder.path()) > 3);
}

#[test]
fn a_cluster_that_is_up_shows_no_password() {
    let (inputs, scratch) = (Scratch::new(), Scratch::new());
    let store = store().write(inputs.folder.path());
    for (name, flag, words) in [("text", "", "generate load"), ("json", " --json", "endpoints")] {
        let line = format!("up --target {store} --with password={SECRET} --nodes 1 --out {name}{flag}");
        let path = scratch.path(name).with_extension("printed");
        let file = File::create(&path).unwrap();
        let mut command = command(&scratch, &line);
        command.stdout(file.try_clone().unwrap()).stderr(file);
        let mut up = Running(command.spawn().unwrap());
        testkit::eventually("the endpoints", || {
            let printed = text(&fs::read(&path).unwrap());
            assert!(up.0.try_wait().unwrap().is_none(), "{printed}");
            printed.contains(words).then_some(()).ok_or(printed)
        });
        let listed = text(&fs::read(format!("/proc/{}/cmdline", up.0.id())).unwrap());
        assert!(listed.contains("password=***") && !listed.contains(SECRET), "{listed}");
        signal(&up.0, Signal::SIGINT);
        let status = testkit::eventually("the cluster to stop", || up.0.try_wait().unwrap().ok_or("it runs"));
        assert!(status.success(), "{status}");
    }
    // What was printed, and the log of the node, for each cluster.
    assert!(assert_no_secret_below(scratch.folder.path()) >= 4);
}

#[test]
fn a_cluster_that_does_not_come_up_shows_no_password() {
    let scratch = Scratch::new();
    let node = r#"node: { command: [sh, -c, 'echo "refused password=$0" >&2; exit 1', '{with.password}', '{api}'] }"#;
    for (store, setting, code, words) in [
        (unprepared_store(), "password", 5, "exit 3' '***' '***'`"),
        (store().without("node").and(node), "password", 5, "refused password=***"),
        (store(), "token", 2, "no setting `token`"),
    ] {
        let file = store.write(scratch.folder.path());
        let line = format!("up --target {file} --with {setting}={SECRET} --nodes 1");
        assert_says(&scratch, &line, code, words);
    }
    let line = format!("up --target redis://:{SECRET}@127.0.0.1:0");
    assert_says(&scratch, &line, 2, ":***@");
}

#[test]
fn a_client_program_that_repeats_the_password_does_not_spread_it() {
    let (inputs, scratch) = (Scratch::new(), Scratch::new());
    let client = r#"client: { command: [sh, -c, 'echo "no login with $0" >&2; exit 1', '{with.password}'] }"#;
    let store = store().without("client").and(client).write(inputs.folder.path());
    let line = format!("doctor {store} --with password={SECRET} --nodes 1 --out doctor");
    assert_says(&scratch, &line, 5, "no login with ***");
    assert!(assert_no_secret_below(scratch.folder.path()) > 0);
}
