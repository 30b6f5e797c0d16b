//! Exit codes and messages of commands that end before a cluster runs.

use std::fs;
use std::path::Path;

use record::{Outcome, Verdict};

use crate::runs::{Scratch, chaos, text};

#[test]
fn a_scenario_error_shows_its_location() {
    let scratch = Scratch::new();
    let path = scratch.folder.path().join("wrong.yaml");
    fs::write(&path, "name: wrong\nduration: 5s\nfaults:\n  - kill: { targt: leader, at: 1s, for: 1s }\n")
        .unwrap();
    let output = scratch.run(&path.display().to_string(), &[]);
    assert_eq!(output.status.code(), Some(2));
    let message = text(&output.stderr);
    for expected in ["wrong.yaml:4:13", "targt", "target", "^"] {
        assert!(message.contains(expected), "{expected:?} is missing from:\n{message}");
    }
    assert!(!scratch.out().exists(), "nothing was started");
}

#[test]
fn a_missing_toxiproxy_server_is_an_environment_error() {
    let scratch = Scratch::new();
    let scenario = scratch.scenario("4s");
    // This port was free a moment ago, so nothing listens on it.
    let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let output = scratch.run(&scenario, &["--toxiproxy", &format!("http://127.0.0.1:{port}")]);
    assert_eq!(output.status.code(), Some(5), "{}", text(&output.stderr));
    assert_eq!(scratch.verdict().outcome, Outcome::Error);
}

#[test]
fn a_node_that_does_not_start_is_an_environment_error() {
    let scratch = Scratch::new();
    let scenario = scratch.scenario("4s");
    let output = scratch.run(&scenario, &["--node-arg=--no-such-flag"]);
    assert_eq!(output.status.code(), Some(5));
    let verdict = scratch.verdict();
    assert!(verdict.reason.contains("--no-such-flag"), "{}", verdict.reason);
    scratch.wait_until_gone();
}

#[test]
fn the_exit_code_has_the_verdict_of_a_saved_history() {
    let histories = Path::new(env!("CARGO_MANIFEST_DIR")).join("checker/tests/histories");
    for (folder, code) in [("ok", 0), ("bad", 1)] {
        for entry in fs::read_dir(histories.join(folder)).unwrap().flatten() {
            if entry.path().extension().is_none_or(|extension| extension != "jsonl") {
                continue;
            }
            let path = entry.path().display().to_string();
            let output = chaos(&["check", &path, "--json"]).output().unwrap();
            assert_eq!(output.status.code(), Some(code), "{path}: {}", text(&output.stdout));
            serde_json::from_slice::<Verdict>(&output.stdout).unwrap();
        }
    }
}

#[test]
fn the_error_for_missing_etcd_says_how_to_install_it() {
    let scratch = Scratch::new();
    let file = scratch.write("name: etcd\nduration: 5s\ncluster: { target: etcd }\n");
    let out = scratch.out().display().to_string();
    let output = chaos(&["run", &file, "--out", &out]).env("PATH", "/nowhere").output().unwrap();
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(5), "{printed}");
    assert!(printed.contains("apt-get install etcd-server"), "{printed}");
}

#[test]
fn runs_that_cannot_be_repeated_are_rejected_with_the_reason() {
    let scratch = Scratch::new();
    let folder = scratch.folder.path().join("old");
    fs::create_dir(&folder).unwrap();
    let refused = |command: &str, why: &str| {
        let output = chaos(&[command, &folder.display().to_string()]).output().unwrap();
        let printed = text(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{printed}");
        assert!(printed.contains(why), "{why:?} is missing from:\n{printed}");
    };
    refused("replay", "is not a run");
    fs::write(folder.join("history.jsonl"), "").unwrap();
    refused("replay", "it has no manifest.json");
    let recorded =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../reports/tests/fixtures/chaos-violation/manifest.json");
    fs::copy(recorded, folder.join("manifest.json")).unwrap();
    refused("shrink", "it has no scenario.yaml");
}

#[test]
fn the_error_for_a_missing_store_names_its_package() {
    let missing = chaos(&["up", "--target", "etcd"]).env("PATH", "/nowhere").output().unwrap();
    let printed = String::from_utf8_lossy(&missing.stderr).into_owned();
    assert_eq!(missing.status.code(), Some(5), "{printed}");
    assert!(printed.contains("etcd-server"), "{printed}");
}

#[test]
fn targets_that_cannot_be_started_are_rejected() {
    for target in ["null", "etcd://127.0.0.1:1", "mongodb"] {
        let refused = chaos(&["up", "--target", target]).output().unwrap();
        assert_eq!(refused.status.code(), Some(2), "{target}");
    }
}
