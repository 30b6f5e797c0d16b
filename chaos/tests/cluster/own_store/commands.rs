//! Every command accepts a store file.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::TcpStream;
use std::process::Stdio;

use nix::sys::signal::Signal;

use super::Variant;
use crate::runs::{Scratch, chaos, faults, printed, signal};

const LOAD: &str = "workload: { rate: 100/s, keys: 4 }\nchecks: { recovers_within: false, converges: 60s, min_acknowledged: 10 }\n";

#[test]
fn what_a_store_lacks_is_left_out_and_named() {
    let scratch = Scratch::new();
    let bare = Variant::tiny().without("create").without("delete").without("status");
    bare.write(scratch.folder.path());
    let scenario = scratch.write(&format!(
        "name: bare\ncluster: {{ target: store/tiny.yaml }}\nduration: 3s\n{}faults: [pause: {{ target: leader, at: 1500ms, for: 200ms }}]\n",
        LOAD.replace("keys: 4", "keys: 4, fresh_keys: 50%, mix: { put: 1, get: 1, cas: 3, delete: 1 }")
    ));
    let junit = scratch.folder.path().join("junit.xml");
    let text = printed(&scratch.run(&scenario, &["--junit", junit.to_str().unwrap()]), 0);
    for expected in [
        "tiny 1.2.3; left out, since its store file lacks them: create, delete, watches",
        "tiny reports no roles",
    ] {
        assert!(text.contains(expected), "{text}");
    }
    assert!(faults(&scratch)[0].label.starts_with("pause random"));
    let read = |name: &str| fs::read_to_string(scratch.out().join(name)).unwrap();
    let history = read("history.jsonl");
    assert!(history.contains("\"cas\"") && !history.contains("\"delete\"") && !history.contains("[null,"));
    assert!(read("report.html").contains("tiny 1.2.3") && read("../junit.xml").contains("tiny 1.2.3"));
    scratch.wait_until_gone();
}

#[test]
fn a_run_is_repeated_from_its_copy_of_the_store_file() {
    let scratch = Scratch::new();
    let root = scratch.folder.path();
    let file = Variant::tiny().write(root);
    let kill = "faults: [kill: { target: all, at: 1500ms, for: 100ms }]";
    // So many keys that most are not written again.
    scratch.write(&format!("name: lost\nduration: 2300ms\n{}{kill}\n", LOAD.replace("keys: 4", "keys: 100")));
    let mut run = chaos(&[
        "run",
        "scenario.yaml",
        "--out",
        "run",
        "--target",
        "store/tiny.yaml",
        "--with",
        "bugs=forgets",
    ]);
    let text = printed(&run.current_dir(root).output().unwrap(), 1);
    assert!(text.contains("--target store/tiny.yaml --with bugs=forgets"), "{text}");

    let script = root.join("store/store.py");
    fs::write(&file, "not: a store file").unwrap();
    fs::write(&script, fs::read_to_string(&script).unwrap() + "# Changed.\n").unwrap();
    let elsewhere = Scratch::new();
    let again = |command: &str, folder: &str, code| {
        let mut command = chaos(&[command, root.join(folder).to_str().unwrap()]);
        printed(&command.current_dir(elsewhere.folder.path()).output().unwrap(), code)
    };
    let text = again("replay", "run", 1);
    for expected in ["store.py has changed since the run", "tiny.yaml differs from its copy"] {
        assert!(text.contains(expected), "{text}");
    }

    // A run folder from somebody else names programs.
    fs::create_dir(root.join("sent")).unwrap();
    for name in ["manifest.json", "scenario.yaml", "store.yaml"] {
        fs::copy(scratch.out().join(name), root.join("sent").join(name)).unwrap();
    }
    let text = again("replay", "sent", 2);
    assert!(text.contains("run the program `python3") && text.contains("--trust"), "{text}");

    fs::remove_dir_all(root.join("store")).unwrap();
    assert!(again("shrink", "run", 2).contains("store.py, which is gone"));
    assert!(!again("check", "run", 1).contains("cannot be read"));
    scratch.wait_until_gone();
}

#[test]
fn a_cluster_is_brought_up_with_its_settings() {
    let scratch = Scratch::new();
    let file = Variant::tiny().behind_wrapper().write(scratch.folder.path());
    let mut up = chaos(&["up", "--target", &file, "--with", "election=0.4", "--nodes", "1", "--json"]);
    let mut up = up.stdout(Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(up.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let endpoints: serde_json::Value = serde_json::from_str(&line).unwrap();
    let is_reachable = TcpStream::connect(endpoints["endpoints"][0].as_str().unwrap()).is_ok();
    let processes = scratch.processes();
    signal(&up, Signal::SIGINT);
    assert!(up.wait().unwrap().success() && is_reachable);
    assert!(processes.iter().any(|line| line.contains("--election=0.4")), "{processes:#?}");
    scratch.wait_until_gone();
}

#[test]
fn mistakes_are_refused_before_anything_starts() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    for (arguments, expected) in [
        (&["run", "alone", "--target", &file, "--with", "bug=forgets"][..], "did you mean `bugs`?"),
        (&["run", "alone", "--target", &file, "--engine", "sim"], "this scenario targets tiny"),
        (&["run", "newcomers", "--target", &file], "not for tiny"),
        (&["run", &file], "is a store file, not a scenario"),
        (&["validate", "alone", "--target", "gone.yaml"], "cannot read the store file gone.yaml"),
        (&["up", "--target", &file, "--with", "bug=forgets"], "did you mean `bugs`?"),
    ] {
        let text = printed(&chaos(arguments).output().unwrap(), 2);
        assert!(text.contains(expected), "{arguments:?}: {text}");
    }
}
