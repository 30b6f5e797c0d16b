//! Places that `chaos run --on` refuses before it changes anything there.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::runs::{Scratch, chaos, printed};

/// Expects that a run with this file for `--on` is refused after the first answers of `kubectl`, which are all the same. Returns what
/// was printed, and what `kubectl` was asked for.
fn refused_by_kubectl(place: &str, answer: &str, arguments: &[&str]) -> (String, String) {
    let scratch = Scratch::new();
    let folder = scratch.folder.path();
    let [file, kubectl, asked] = ["pods.yaml", "kubectl", "asked"].map(|name| folder.join(name));
    let script = format!("#!/bin/sh\necho \"$3 $4\" >> \"${{0%/*}}/asked\"\necho '{answer}'\n");
    fs::write(&file, place).unwrap();
    fs::write(&kubectl, script).unwrap();
    fs::set_permissions(&kubectl, Permissions::from_mode(0o755)).unwrap();
    let [file, out] = [file, scratch.out()].map(|path| path.display().to_string());
    let output = chaos(&[&["run"][..], arguments, &["--on", &file, "--out", &out]].concat())
        // No other `kubectl` may be found.
        .env("PATH", folder)
        .output()
        .unwrap();
    (printed(&output, 5), fs::read_to_string(asked).unwrap())
}

#[test]
fn nothing_is_created_in_a_namespace_whose_owner_has_not_allowed_it() {
    let place = "kubernetes: { context: lab, namespace: shop, image: debian:12 }";
    let (printed, asked) = refused_by_kubectl(place, "", &["leader-kill"]);
    let command = "`kubectl --context lab label namespace shop whitewater=allowed`";
    assert!(printed.contains(command), "{printed}");
    assert_eq!(asked, "get namespace\n");
}

/// Expects that a run with this file for `--on` is refused before anything starts, and returns what was printed.
fn refused_without_ssh(place: &str, arguments: &[&str]) -> String {
    let scratch = Scratch::new();
    let file = scratch.folder.path().join("lab.yaml");
    fs::write(&file, place).unwrap();
    let [file, out] = [file, scratch.out()].map(|path| path.display().to_string());
    let output = chaos(&[&["run"][..], arguments, &["--on", &file, "--out", &out]].concat())
        .env("PATH", "/nowhere")
        .output()
        .unwrap();
    assert!(!scratch.out().exists());
    printed(&output, 2)
}

#[test]
fn fewer_hosts_than_nodes_are_refused_before_anything_starts() {
    let printed = refused_without_ssh("ssh: { hosts: [h1, h2] }\n", &["leader-kill"]);
    assert!(printed.contains("name 1 more host"), "{printed}");
}

#[test]
fn nodes_that_nobody_could_start_again_are_not_killed() {
    let place = "ssh: { hosts: [h1, h2, h3], running: {} }\n";
    let printed = refused_without_ssh(place, &["leader-kill", "--target", "etcd"]);
    assert!(printed.contains("`kill`") && printed.contains("restart"), "{printed}");
}

/// Somebody else's pods.
const STAGING: &str = "kubernetes: { context: lab, namespace: shop, image: nft, running: app=etcd }";

/// What `kubectl get` says of three pods.
fn pods(labels: &Value) -> String {
    let pods = ["etcd-0", "etcd-1", "etcd-2"].map(|name| {
        json!({
            "metadata": { "name": name, "labels": labels },
            "status": { "phase": "Running" },
        })
    });
    json!({ "items": pods }).to_string()
}

#[test]
fn pods_are_not_touched_unless_their_owner_allows_it() {
    let arguments = ["leader-isolated", "--target", "etcd"];
    let (printed, asked) = refused_by_kubectl(STAGING, &pods(&json!({ "app": "etcd" })), &arguments);
    let command =
        "`kubectl --context lab --namespace shop label pods etcd-0 etcd-1 etcd-2 whitewater=allowed`";
    assert!(printed.contains(command), "{printed}");
    assert_eq!(asked, "get pods\n");
}

#[test]
fn a_pod_for_each_node_is_needed_before_anything_is_added() {
    let scratch = Scratch::new();
    let file = scratch.write("name: five\nduration: 20s\ncluster: { target: etcd, nodes: 5 }\n");
    let allowed = pods(&json!({ "whitewater": "allowed" }));
    let (printed, asked) = refused_by_kubectl(STAGING, &allowed, &[&file]);
    assert!(printed.contains("selects 3 running pods, but 5 are needed"), "{printed}");
    assert_eq!(asked, "get pods\n");
}

#[test]
fn pods_get_no_signals() {
    for (scenario, fault) in [("leader-kill", "`kill`"), ("leader-pauses", "`pause`")] {
        let printed = refused_without_ssh(STAGING, &[scenario, "--target", "etcd"]);
        assert!(printed.contains(&format!("{fault} is not possible here: ")), "{printed}");
    }
}
