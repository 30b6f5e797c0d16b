//! What `chaos` says before it touches anything: `chaos validate`, and the commands that repeat a recorded run.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use record::{MANIFEST_FILE, SCHEMA_VERSION};
use serde_json::{Value, json};

use crate::runs::{Scratch, chaos, printed};

const RUNNING: &str =
    "ssh: { hosts: [db1, db2, db3], options: [-F, my lab.conf], running: { restart: systemctl start etcd } }";

/// A directory in which all programs that lead to other machines only note that they were started.
struct Desk(Scratch);

impl Desk {
    fn new() -> Desk {
        let desk = Desk(Scratch::new());
        for program in ["ssh", "kubectl", "podman", "docker", "nsenter", "my-store"] {
            desk.write(program, "#!/bin/sh\n: > \"${0%/*}/started\"\nexit 255\n");
            fs::set_permissions(desk.path(program), Permissions::from_mode(0o755)).unwrap();
        }
        desk
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.folder.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    /// Runs `chaos`, which has to exit with this code. Returns what it has printed, and whether it has started a program.
    fn chaos(&self, arguments: &str, code: i32) -> (String, bool) {
        let mut command = chaos(&arguments.split(' ').collect::<Vec<_>>());
        let output = command.current_dir(self.path("")).env("PATH", self.path("")).output();
        (printed(&output.unwrap(), code), fs::remove_file(self.path("started")).is_ok())
    }

    /// Runs a command that must not start anything, and has to print all these texts.
    fn expect(&self, arguments: &str, code: i32, texts: &[&str]) -> String {
        let (printed, has_started) = self.chaos(arguments, code);
        assert!(!has_started && !self.path("target").exists(), "{arguments}: {printed}");
        for text in texts {
            assert!(printed.contains(text), "{text:?} is missing from:\n{printed}");
        }
        printed
    }

    /// Writes the directory `sent` of a run that has found a violation elsewhere.
    fn receive_run(&self, cluster: &str, options: &[&str]) {
        let manifest = json!({
            "schema": SCHEMA_VERSION,
            "kind": "chaos",
            "name": "sent",
            "about": "",
            "started_at": "2026-01-01T00:00:00Z",
            "duration": 5_000_000_000_u64,
            "seed": 7,
            "command": ([&["chaos", "run", "sent.yaml"], options].concat()),
            "tool_version": "0.1.0",
            "machine": {},
            "nodes": [],
            "configuration": {},
            "partial": false,
        });
        self.write(&format!("sent/{MANIFEST_FILE}"), &manifest.to_string());
        self.write("sent/scenario.yaml", &format!("name: sent\nduration: 5s\ncluster: {cluster}\n"));
        let check = json!({ "name": "linearizable", "status": "violation", "detail": "a stale read" });
        let verdict = json!({ "outcome": "violation", "reason": "a stale read", "checks": [check] });
        self.write("sent/verdict.json", &verdict.to_string());
    }
}

#[test]
fn validate_says_what_a_run_would_do_to_which_host_and_touches_none() {
    let desk = Desk::new();
    desk.write(
        "kills.yaml",
        "name: kills\nduration: 20s\nworkload: { mix: { put: 1, get: 1 }, rate: 100/s, value_size: 900 }\nfaults:\n\
         - pause: { target: n2, at: 2s, for: 1s }\n- kill: { target: leader, at: 5s, for: 1s }\n\
         - kill: { target: all, at: 9s, for: 1s }\n",
    );
    desk.write("lab.yaml", RUNNING);
    let validate = "validate kills.yaml --target etcd --on lab.yaml";
    let texts = [
        "an external cluster, 3 nodes of etcd",
        "n2: db2",
        "`ssh -F 'my lab.conf' HOST`",
        "`systemctl start etcd`",
        "restart each member once before the load",
        "about 977 KiB in 1,000 writes",
        "90 % of its quota",
        "pause n2 at 2s for 1s: on db2\n",
        "kill leader at 5s for 1s, and restart: on 1 of db1, db2, db3\n",
        "kill all at 9s for 1s, and restart: on db1, db2, db3\n",
    ];
    desk.expect(validate, 0, &texts);
    let document: Value = serde_json::from_str(&desk.expect(&format!("{validate} --json"), 0, &[])).unwrap();
    assert_eq!(document["faults"][0]["hosts"], json!(["db2"]));

    desk.expect("validate kills.yaml", 0, &["on this machine\n"]);
    for (place, expected) in [
        ("containers: { image: debian:12, options: [--privileged] }", "run --privileged debian:12`"),
        ("containers: { running: [a, b, c] }", "n3: container c"),
        ("kubernetes: { context: lab, namespace: shop, image: debian:12 }", "create a Job"),
        (
            "kubernetes: { context: lab, namespace: shop, image: nft, running: app=etcd }",
            "`app=etcd` in lab/shop",
        ),
    ] {
        desk.write("lab.yaml", place);
        desk.expect("validate leader-isolated --target etcd --on lab.yaml", 0, &[expected]);
    }
    // As in a run, random faults are those that are possible there.
    let random = desk.expect("validate random-mix --target etcd --on lab.yaml --seed 3", 0, &["--seed 3"]);
    assert!(!random.contains("- kill") && !random.contains("- pause"), "{random}");
}

#[test]
fn validate_refuses_what_a_run_would_refuse() {
    let desk = Desk::new();
    desk.write("lab.yaml", "ssh: { hosts: [db1, db2, db3], running: {} }");
    desk.expect("validate leader-kill --target etcd --on lab.yaml", 2, &["`kill` is not possible here"]);
    desk.write("lab.yaml", "ssh: { host: [db1] }");
    desk.write("wrong.yaml", "name: wrong\nduraton: 5s\n");
    desk.expect("validate wrong.yaml --on lab.yaml", 2, &["lab.yaml:1:", "wrong.yaml:2:"]);
}

#[test]
fn the_hosts_and_commands_of_a_run_folder_are_shown_and_not_used_without_consent() {
    let desk = Desk::new();
    desk.receive_run("{ target: etcd }", &["--on", "gone.yaml", "--junit", "precious"]);
    desk.write("sent/place.yaml", RUNNING);
    desk.write("precious", "mine");
    let texts =
        ["db1, db2, db3", "-F 'my lab.conf'", "`systemctl start etcd`", "others may use", "--trust", "--on"];
    desk.expect("replay sent", 2, &texts);
    desk.expect("shrink sent", 2, &texts);
    for consent in ["--trust --out first", "--on sent/place.yaml --out second"] {
        let (printed, has_started) = desk.chaos(&format!("replay sent {consent}"), 5);
        assert!(has_started, "{printed}");
    }
    assert_eq!(fs::read_to_string(desk.path("precious")).unwrap(), "mine");
}

#[test]
fn the_programs_of_a_run_folder_are_only_run_unasked_where_it_was_made() {
    let desk = Desk::new();
    let own_store = "{ nodes: 1, target: { command: [my-store, '{port}'] } }";
    for (cluster, options, expected) in [
        (own_store, &[][..], "run the program `my-store"),
        ("{ target: redis, with: { loadmodule: /tmp/evil.so } }", &[], "`loadmodule: /tmp/evil.so`"),
        ("{}", &["--node-arg=--data-dir=/home"], "`--data-dir=/home`"),
    ] {
        desk.receive_run(cluster, options);
        desk.expect("replay sent", 2, &[expected, "--trust"]);
        desk.expect("shrink sent", 2, &[expected, "--trust"]);
    }
    desk.write("mine.yaml", &format!("name: mine\nduration: 5s\ncluster: {own_store}\n"));
    assert!(desk.chaos("run mine.yaml --out mine", 5).1);
    assert!(desk.chaos("replay mine --out again", 5).1);
}
