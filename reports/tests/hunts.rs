//! The merge of the shards of a hunt.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::several::{changed, copied, reports_in};

const HOSTILE: &str = "<b>|marker\u{1b}[2J\n::error::x";

/// Copies the record of the first release with hunts, whose find has the run `runs/4`.
fn earlier(folder: &Path) {
    copied(&folder.join("runs/4"), "chaos-violation");
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/hunt-version-1/hunt.json");
    fs::copy(fixture, folder.join("hunt.json")).unwrap();
}

/// Writes a shard that has finished with ten runs that passed. Even shards reach one situation, odd ones the other, and a single one both.
pub(crate) fn shard(folder: &Path, index: u64, count: u64, change: impl FnOnce(&mut Value)) {
    earlier(folder);
    changed(folder, "hunt.json", |hunt| {
        hunt["shard"] = json!({ "index": index, "count": count });
        hunt["options"] =
            json!({ "--shard": format!("{index}/{count}"), "--on": format!("lab-{index}"), "--strict": "" });
        (hunt["end"], hunt["outcomes"], hunt["finds"]) = (json!("time"), json!({ "pass": 10 }), json!([]));
        hunt["runs"].as_array_mut().unwrap().truncate(1);
        for (place, situation) in (0..).zip(hunt["situations"].as_array_mut().unwrap()) {
            let times = u64::from(count == 1 || index % 2 == place);
            (situation["count"], situation["runs"]) = (json!(3 * times), json!(times));
        }
        change(hunt);
    });
}

fn with_find(hunt: &mut Value, pattern: &str, reproduction: Value) {
    let find = json!({
        "outcome": "violation", "check": "linearizable", "pattern": pattern, "reason": "a stale read", "runs": 2, "after": 9,
        "folder": "runs/4", "reproduction": reproduction,
    });
    hunt["outcomes"]["violation"] = json!(2);
    hunt["finds"].as_array_mut().unwrap().push(find);
}

fn not_shrunk() -> Value {
    json!({ "result": "not-reproduced", "runs": 3 })
}

/// What a command prints, which has to end with this code.
fn printed(here: &Path, line: &str, code: i32) -> String {
    let output = reports_in(here, &Vec::from_iter(line.split(' ')));
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {text}");
    text
}

fn read(here: &Path, file: &str) -> String {
    fs::read_to_string(here.join(file)).unwrap()
}

#[test]
fn shards_pass_together_with_the_situations_of_all() {
    let here = tempfile::tempdir().unwrap();
    let here = here.path();
    shard(&here.join("all/a/target/runs/hunt"), 0, 2, |_| {});
    shard(&here.join("all/b"), 1, 2, |_| {});
    shard(&here.join("all/latest"), 1, 2, |_| {});
    let text = printed(here, "merge all all/b --junit junit.xml --summary summary.md", 0);
    assert!(text.starts_with("PASS  no violation in 20 runs") && text.contains("2 of 2 reached"), "{text}");
    let shown = printed(here, "show latest", 0);
    assert!(text.lines().all(|line| shown.contains(line)), "{shown}");
    assert!(read(here, "junit.xml").contains(r#"tests="5" failures="0" errors="0""#));
    assert!(read(here, "summary.md").contains("**shards:** 2 of 2 counted"));

    shard(&here.join("all/b"), 1, 2, |hunt| hunt["situations"][1]["count"] = json!(0));
    assert!(printed(here, "merge all", 4).contains("1 possible situation never arose in any shard"));
}

#[test]
fn a_shard_with_a_problem_is_named_and_is_never_a_pass() {
    type Change = fn(&mut Value);
    let cases: [(Change, i32, &str); 12] = [
        (|hunt| hunt["end"] = json!("unfinished"), 4, "shard 3/3 in all/3 is unfinished"),
        (|hunt| hunt["end"] = json!("interrupted"), 4, "shard 3/3 in all/3 is unfinished"),
        (
            |hunt| (hunt["end"], hunt["error"]) = (json!("error"), json!("no disk")),
            5,
            "ended with an error: no disk",
        ),
        (|hunt| hunt["outcomes"] = json!({ "inconclusive": 2 }), 4, "all/3 decided too little"),
        (|hunt| hunt["shard"]["index"] = json!(2), 4, "shard 2/3 in all/3 is a duplicate"),
        (|hunt| hunt["shard"]["index"] = json!(2), 4, "shard 3/3 (or 0/3) is missing"),
        (|hunt| hunt["shard"]["count"] = json!(4), 4, "4 shards instead of 3 shards"),
        (|hunt| hunt["store"] = json!("etcd 3.5.0"), 4, "etcd 3.5.0 instead of etcd 3.4.23"),
        (|hunt| hunt["options"]["--strict"] = json!("true"), 4, "--strict instead of no --strict"),
        (|hunt| hunt["shard"] = Value::Null, 4, "it has no --shard"),
        (|hunt| hunt["runs"][0]["folder"] = json!("../../elsewhere"), 5, "is not inside the directory"),
        (
            |hunt| {
                hunt["generator"] = json!(7);
                with_find(hunt, "frozen", not_shrunk());
            },
            1,
            "generator 7 instead of generator 1; it has found a violation: a stale read",
        ),
    ];
    for (change, code, expected) in cases {
        let here = tempfile::tempdir().unwrap();
        let here = here.path();
        shard(&here.join("all/1"), 1, 3, |_| {});
        shard(&here.join("all/2"), 2, 3, |_| {});
        shard(&here.join("all/3"), 3, 3, change);
        let text = printed(here, "merge all --out merged --junit junit.xml", code);
        assert!(text.contains(expected), "{text}");
        assert!(read(here, "merged/hunt.html").contains(expected), "{expected}");
        let junit = read(here, "junit.xml");
        assert!(junit.contains(expected) && !junit.contains(r#"failures="0" errors="0""#), "{junit}");
    }
}

#[test]
fn each_find_is_there_once_with_its_best_scenario_and_without_the_shards() {
    let here = tempfile::tempdir().unwrap();
    let here = here.path();
    shard(&here.join("all/1"), 1, 3, |hunt| {
        with_find(hunt, "frozen", not_shrunk());
        with_find(hunt, HOSTILE, not_shrunk());
        hunt["finds"][1]["reason"] = json!("a lost update");
    });
    let shrunk = json!({
        "result": "shrunk", "scenario": "shrunk/4-linearizable/scenario.yaml", "size": "1 step", "steps": ["pause"], "shown": 5, "runs": 5,
        "is_minimal": true, "example": null, "command": ["chaos", "run", "/results/2/shrunk/4-linearizable/scenario.yaml"],
    });
    shard(&here.join("all/2"), 2, 3, |hunt| with_find(hunt, "frozen", shrunk));
    fs::create_dir_all(here.join("all/2/shrunk/4-linearizable")).unwrap();
    fs::write(here.join("all/2/shrunk/4-linearizable/scenario.yaml"), "name: small").unwrap();
    std::os::unix::fs::symlink("../../../1/hunt.json", here.join("all/2/runs/4/link")).unwrap();

    let text = printed(here, "merge all absent --out merged --junit junit.xml --summary summary.md", 1);
    fs::remove_dir_all(here.join("all")).unwrap();
    let scenario = "merged/shrunk/2-4-linearizable/scenario.yaml";
    for expected in [
        "2 finds: ",
        "is missing",
        "in 4 runs of 2 shards",
        "no hunt in absent",
        &format!("chaos run {scenario}"),
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    assert_eq!(read(here, scenario), "name: small");
    printed(here, "show merged/runs/2-4", 0);
    assert!(!here.join("merged/runs/2-4/link").exists());
    assert!(read(here, "junit.xml").contains(r#"failures="2" errors="1""#));
    for file in ["junit.xml", "summary.md", "merged/hunt.html"] {
        let text = read(here, file);
        assert_eq!(text.matches("in the episode frozen; ").count(), 1, "{text}");
        assert!(text.contains("marker") && !text.contains("<b>|") && !text.contains('\u{1b}'), "{text}");
    }
    assert!(printed(here, "merge merged", 2).contains("there is no shard to merge"));
}
