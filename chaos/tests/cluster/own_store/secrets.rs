//! A password reaches the store, and is in no output and no file, wherever it was given.

use std::fs;
use std::path::Path;

use super::Variant;
use crate::runs::{Scratch, chaos, text};

const SECRET: &str = "made-up-word";

/// Its nodes start only with the password. Its client sends two secrets, and writes only to a path from the environment.
fn store() -> Variant {
    let guard =
        r#"  command: [sh, -c, 'test "$0" = made-up-$(echo word) && exec "$@"', '{with.password}', python3,"#;
    Variant::tiny()
        .replace("PUT /kv/", "PUT /{env.TINY_PATH}/")
        .replace("settings: {", "settings: { password: none,")
        .replace("  command: [python3,", guard)
        .replace(
            "  http:\n",
            "  http:\n    headers: { Authorization: '{with.password}', X-Token: '{env.TINY_TOKEN}' }\n",
        )
}

/// Returns the number of files.
fn assert_no_secret_below(path: &Path) -> usize {
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        return entries
            .map(|entry| assert_no_secret_below(&entry.unwrap().path()))
            .sum();
    }
    assert!(
        !text(&fs::read(path).unwrap_or_default()).contains(SECRET),
        "{}",
        path.display()
    );
    1
}

#[test]
fn a_password_is_in_no_output_and_no_file_and_a_replay_asks_for_it() {
    let (inputs, scratch) = (Scratch::new(), Scratch::new());
    let store = store().write(inputs.folder.path());
    let short = "name: short\nduration: 1s\nworkload: { rate: 50/s }\ncluster: { nodes: 1";
    let in_file = inputs.folder.path().join("in-file.yaml").display().to_string();
    fs::write(&in_file, format!("{short}, with: {{ password: {SECRET} }} }}\n")).unwrap();
    let plain = inputs.write(&format!("{short} }}\n"));
    let (target, with) = (format!("--target {store}"), format!("--with password={SECRET}"));
    let results = "--junit junit.xml --summary summary.md";
    // On a busy machine, a run may have too little traffic.
    let ran: &[i32] = &[0, 4];
    for (line, codes, word) in [
        (format!("validate {in_file} {target}"), &[0][..], "short"),
        (
            format!("run {plain} {target} {with} --out given {results}"),
            ran,
            "password=***",
        ),
        (
            format!("run {in_file} {target} --out written --json"),
            ran,
            "written",
        ),
        (
            "replay given --trust".to_owned(),
            &[2],
            "give it again with `--with password=",
        ),
        (
            "replay given --trust --with bugs=none".to_owned(),
            &[2],
            "no password or token",
        ),
        (
            "replay given --trust --with password=***".to_owned(),
            &[2],
            "in its place",
        ),
        (format!("replay given --trust {with} --out again"), ran, "again"),
        (
            format!("run {plain} {target} {with}-too --out refused"),
            &[5],
            "chaos doctor",
        ),
        (
            format!("hunt {target} {with} --for 1s --out hunt {results}"),
            ran,
            "hunt",
        ),
    ] {
        let mut command = chaos(&Vec::from_iter(line.split(' ')));
        let output = command
            .current_dir(&scratch.folder)
            .envs([("TINY_TOKEN", SECRET), ("TINY_PATH", "kv")])
            .output()
            .unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        let is_expected = codes.contains(&output.status.code().unwrap()) && printed.contains(word);
        assert!(is_expected && !printed.contains(SECRET), "{line}: {output:?}");
    }
    assert!(assert_no_secret_below(scratch.folder.path()) > 20);
}
