//! Every command accepts a store file.

use std::fs;
use std::net::TcpStream;

use super::Variant;
use crate::runs::{Scratch, assert_has, chaos, faults, printed};
use crate::up::Up;

const LOAD: &str = "workload: { rate: 100/s, keys: 4 }\nchecks: { recovers_within: false, converges: 60s, min_acknowledged: 10 }\n";

#[test]
#[ignore = "needs time"]
fn slow_what_a_store_lacks_is_left_out_and_named() {
    let scratch = Scratch::new();
    let bare = Variant::tiny().without("create").without("delete").without("status");
    bare.write(scratch.folder.path());
    let scenario = format!(
        "name: bare\ncluster: {{ target: store/tiny.yaml }}\nduration: 3s\n{}faults: [pause: {{ target: leader, at: 1500ms, for: 200ms }}]\n",
        LOAD.replace("keys: 4", "keys: 4, fresh_keys: 50%, mix: { put: 1, get: 1, cas: 3, delete: 1 }")
    );
    let junit = scratch.path("junit.xml");
    let text = scratch.ends(&scenario, &["--junit", junit.to_str().unwrap()], 0);
    assert_has(
        &text,
        &[
            "tiny 1.2.3",
            "create, delete, watches, scans, sessions, since its store file lacks them",
            "tiny reports no roles",
        ],
    );
    assert!(faults(&scratch)[0].label.starts_with("pause random"));
    let history = scratch.read("history.jsonl");
    assert!(history.contains("\"cas\"") && !history.contains("\"delete\"") && !history.contains("[null,"));
    assert!(
        scratch.read("report.html").contains("tiny 1.2.3")
            && scratch.read("../junit.xml").contains("tiny 1.2.3")
    );
}

#[test]
#[ignore = "needs time"]
fn slow_a_run_is_repeated_from_its_copy_of_the_store_file() {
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
    assert_has(&text, &["store.py has changed since the run", "tiny.yaml differs from its copy"]);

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
    let (up, endpoints) =
        Up::start(scratch.command("up --with election=0.4 --nodes 1 --json --target").arg(file));
    TcpStream::connect(&endpoints[0]).unwrap();
    assert_has(&scratch.processes().concat(), &["--election=0.4"]);
    assert_eq!(up.interrupt(), Some(0));
    scratch.wait_until_gone();
}
