//! The assertions of a store, as the SDKs of Antithesis write them without Antithesis: lines of JSON in the file that a variable names.

use std::collections::BTreeSet;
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
pub(crate) fn next_file(folder: &Path) -> PathBuf {
    folder.join(format!("{PREFIX}{}.jsonl", files(folder).count() + 1))
}

fn files(folder: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX)).map(|entry| entry.path())
}

/// The assertions that have failed at the node in this folder, each with its place in the store's source.
pub fn failed(folder: &Path) -> BTreeSet<String> {
    let lines = files(folder)
        .flat_map(File::open)
        .flat_map(|file| BufReader::new(file).split(b'\n').map_while(Result::ok));
    let assertions =
        lines.filter_map(|line| Some(serde_json::from_slice::<Line>(&line).ok()?.antithesis_assert));
    let failed = assertions.filter(|one| one.hit && !one.condition && one.assert_type != "sometimes");
    let describe = |Assertion { message, location: Location { file, begin_line }, .. }| match begin_line {
        0 => format!("`{message:.200}`"),
        line => format!("`{message:.200}` ({file:.200}:{line})"),
    };
    failed.map(describe).collect()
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
            fs::write(next_file(folder.path()), format!("{{\"antithesis_sdk\":{{}}}}\n{lines}\n{{\"anti"))
                .unwrap();
        }
        assert_eq!(
            Vec::from_iter(failed(folder.path())),
            ["`always true false` (raft.go:7)", "`reachability true false` (raft.go:7)"]
        );
    }
}
