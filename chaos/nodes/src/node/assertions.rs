//! The assertions of a store, as the SDKs of Antithesis write them without Antithesis: lines of JSON in the file that a variable names.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

use serde::Deserialize;

pub(crate) const VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
const PREFIX: &str = "assertions-";

#[derive(Deserialize)]
struct Line {
    antithesis_assert: Assertion,
}

#[derive(Deserialize)]
struct Assertion {
    /// `false` in the list of all assertions, with which a process begins.
    hit: bool,
    /// `false` if a test need not get to it.
    #[serde(default)]
    must_hit: bool,
    condition: bool,
    assert_type: String,
    message: String,
    #[serde(default)]
    location: Location,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Location {
    file: String,
    begin_line: u64,
}

/// The file for the next process of the node in this folder. An SDK empties the one that it gets.
pub(crate) fn next_file(folder: &Path) -> std::io::Result<PathBuf> {
    // The node may have another working directory.
    std::path::absolute(folder.join(format!("{PREFIX}{}.jsonl", files(folder).count() + 1)))
}

/// What matches the path of each such file.
pub(crate) fn pattern() -> String {
    format!("*/{PREFIX}*.jsonl")
}

fn files(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX)).map(|entry| entry.path())
}

/// The assertions of all processes of the node in this folder.
fn read(folder: &Path) -> impl Iterator<Item = Assertion> {
    let lines = files(folder)
        .flat_map(File::open)
        .flat_map(|file| BufReader::new(file).split(b'\n').map_while(Result::ok));
    lines.filter_map(|line| Some(serde_json::from_slice::<Line>(&line).ok()?.antithesis_assert))
}

/// The assertions that have failed at the node in this folder, each with its place in the store's source.
pub fn failed(folder: &Path) -> BTreeSet<String> {
    let failed = read(folder).filter(|one| one.hit && !one.condition && one.assert_type != "sometimes");
    let describe = |Assertion { message, location: Location { file, begin_line }, .. }| match begin_line {
        0 => format!("`{message:.200}`"),
        line => format!("`{message:.200}` ({file:.200}:{line})"),
    };
    failed.map(describe).collect()
}

/// The assertions that a test should make true at least once, and whether that has happened at a node in one of these folders.
pub fn reached(folders: impl IntoIterator<Item = PathBuf>) -> BTreeMap<String, bool> {
    let mut reached = BTreeMap::new();
    for folder in folders {
        for one in read(&folder).filter(|one| one.must_hit) {
            *reached.entry(format!("{:.200}", one.message)).or_default() |= one.hit && one.condition;
        }
    }
    reached
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_assertion_that_has_to_hold_and_was_hit_fails_in_whichever_process() {
        let folder = tempfile::tempdir().unwrap();
        let line = |(kind, hit, condition): &(&str, bool, bool)| {
            let location = serde_json::json!({ "file": "raft.go", "begin_line": 7 });
            let message = format!("{kind} {hit} {condition}");
            let assertion = serde_json::json!({ "assert_type": kind, "hit": hit, "condition": condition, "message": message, "location": location });
            serde_json::json!({ "antithesis_assert": assertion }).to_string()
        };
        for process in [
            [("always", false, false), ("always", true, true), ("always", true, false)],
            [("sometimes", true, false), ("reachability", true, true), ("reachability", true, false)],
        ] {
            let lines = Vec::from_iter(process.iter().map(line)).join("\n");
            fs::write(
                next_file(folder.path()).unwrap(),
                format!("{{\"antithesis_sdk\":{{}}}}\n{lines}\n{{\"anti"),
            )
            .unwrap();
        }
        assert_eq!(
            Vec::from_iter(failed(folder.path())),
            ["`always true false` (raft.go:7)", "`reachability true false` (raft.go:7)"]
        );
    }

    #[test]
    fn a_node_finds_its_file_from_any_directory() {
        assert!(next_file(Path::new("runs/nodes/n1")).unwrap().is_absolute());
    }

    #[test]
    fn an_assertion_is_reached_once_it_has_held_at_any_node() {
        let node = |assertions: &[(&str, bool, bool, bool)]| {
            let folder = tempfile::tempdir().unwrap();
            let lines = assertions.iter().map(|(message, must_hit, hit, condition)| {
                let assertion = serde_json::json!({ "assert_type": "sometimes", "message": message, "must_hit": must_hit, "hit": hit, "condition": condition });
                format!("{}\n", serde_json::json!({ "antithesis_assert": assertion }))
            });
            fs::write(next_file(folder.path()).unwrap(), String::from_iter(lines)).unwrap();
            folder
        };
        let nodes = [
            node(&[
                ("held", true, true, true),
                ("listed", true, false, true),
                ("optional", false, false, false),
            ]),
            node(&[("held", true, true, false), ("false", true, true, false)]),
        ];
        let expected =
            [("false", false), ("held", true), ("listed", false)].map(|(name, is)| (name.to_owned(), is));
        assert_eq!(reached(nodes.iter().map(|node| node.path().to_owned())), expected.into());
    }
}
