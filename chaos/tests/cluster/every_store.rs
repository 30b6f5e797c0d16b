//! Every store that the suite launches starts in any directory, and a failed start reports the store's own error message.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;

use serde_json::json;
use stores::endpoints::Endpoints;
use stores::target::{LocalCluster, LocalOptions};

use crate::runs::{Scratch, block_on, chaos, printed, without_deadlines};

const CHAOS: &str = env!("CARGO_BIN_EXE_chaos");

/// For each built-in store: a setting that only its nodes can refuse, and their error message.
const REFUSED_BY_NODES: &[(&str, &str, &str)] = &[
    ("etcd", "heartbeat_interval=50", "not defined: -heartbeat_interval"),
    ("redis", "apendonly=yes", "Bad directive"),
    ("redis", "maxmemory=1", "OOM command not allowed"),
    ("valkey", "apendonly=yes", "apendonly"),
    ("nats", "max_fil=1", "unknown field \"max_fil\""),
    ("zookeeper", "tickTime=soon", "For input string: \"soon\""),
    ("galera", "innodb_flush=1", "innodb_flush"),
    ("postgres", "postgresql.fsyncc=off", "Removing unexpected parameter=fsyncc"),
    ("postgres", "postgresql.shared_preload_libraries=nosuch", "could not access file \"nosuch\""),
];

/// The built-in stores, without Valkey if it is not installed: Debian 12 lacks it.
fn installed_stores() -> Vec<&'static str> {
    let has_valkey =
        hosts::process::find_program("valkey-server".as_ref(), std::env::var_os("PATH").as_deref());
    let mut names = stores::builtin::names();
    names.retain(|name| *name != "valkey" || has_valkey.is_some());
    names
}

/// A directory that only its owner can enter, and whose name has every character that a store may misread, and is too long for a socket.
fn odd_directory(scratch: &Scratch) -> PathBuf {
    let name = [r#"-é 'a' "b" $c #d [e] %f :g ,h \i * ;"#.as_bytes(), b"\n\xff", &[b'x'; 100]].concat();
    let directory = scratch.path(OsStr::from_bytes(&name));
    DirBuilder::new().mode(0o700).create(&directory).unwrap();
    directory
}

/// Runs a node with an odd working directory, `TMPDIR` and `--out`, and without a locale.
fn passes_in_an_odd_directory(target: &str, store_file: Option<&str>) {
    let scratch = Scratch::new();
    let directory = odd_directory(&scratch);
    let scenario = format!(
        "name: a\ncluster: {{ target: {target}, nodes: 1 }}\nduration: 4s\nworkload: {{ rate: 80/s }}\n"
    );
    fs::write(directory.join("a.yaml"), without_deadlines(&scenario)).unwrap();
    if let Some(text) = store_file {
        fs::write(directory.join(target), text).unwrap();
        std::os::unix::fs::symlink(CHAOS, directory.join("program")).unwrap();
    }
    let mut command = chaos(&["run", "a.yaml", "--out=-my runs", "--keep-data"]);
    command.current_dir(&directory).env("TMPDIR", &directory).env("LC_ALL", "C");
    printed(&command.output().unwrap(), 0);
    let data = directory.join("-my runs/nodes/n1/data");
    assert!(data.is_dir(), "{target} has its data elsewhere");
    let links = fs::read_dir("/tmp").unwrap().flatten();
    let mut targets = links.filter_map(|entry| fs::read_link(entry.path().join("nodes")).ok());
    assert!(!targets.any(|real| real.starts_with(&directory)), "an alias of {target} is left");
}

#[test]
#[ignore = "needs time"]
fn slow_the_reference_store_and_a_file_without_quotes_run_in_any_directory() {
    passes_in_an_odd_directory("raft", None);
    let script = "exec {here}/program node --node-id {id} --port {api.port} --single-node --data-dir {data}";
    let node = json!({ "command": ["sh", "-c", script] });
    let file = json!({ "name": "own", "ports": ["api"], "node": node, "client": { "builtin": "raft" }, "observer": "raft" });
    passes_in_an_odd_directory("own.yaml", Some(&file.to_string()));
}

#[test]
#[ignore = "needs all built-in stores"]
fn every_built_in_store_runs_in_any_directory() {
    for name in installed_stores() {
        passes_in_an_odd_directory(name, None);
        // Start the store as `loadgen` does.
        let scratch = Scratch::new();
        let options = LocalOptions {
            nodes: Some(1),
            dir: Some(odd_directory(&scratch)),
            executable: Some(CHAOS.into()),
            ..LocalOptions::default()
        };
        let endpoints: Endpoints = format!("{name}://").parse().unwrap();
        block_on(async {
            let cluster = LocalCluster::start(endpoints.target().clone(), &options).await;
            cluster.unwrap().stop().await.unwrap();
        });
    }
}

#[test]
#[ignore = "needs all built-in stores"]
fn every_built_in_store_says_why_it_does_not_start() {
    for name in installed_stores() {
        let cases: Vec<_> = REFUSED_BY_NODES.iter().filter(|(store, ..)| *store == name).collect();
        assert!(!cases.is_empty(), "add a setting that {name} refuses");
        for (_, setting, words) in cases {
            let scratch = Scratch::new();
            let scenario = "name: a\ncluster: { nodes: 1 }\nduration: 4s\n";
            let said = scratch.ends(scenario, &["--target", name, "--with", setting], 5);
            assert!(said.contains(words) && said.len() < 3000, "{name}: {said}");
        }
    }
}

#[test]
fn settings_that_cannot_work_are_refused_before_anything_starts() {
    let cases = [
        ("etcd", "config-file=a"),
        ("redis", "requirepass=a"),
        ("redis", "port=1"),
        ("redis", "wait=5"),
        ("redis", "min-replicas-to-write=3"),
        ("valkey", "cluster-enabled=yes"),
        ("nats", "replicas=5"),
        ("zookeeper", "dataLogDir=/a"),
        ("galera", "skip-networking=ON"),
        ("postgres", "postgresql.port=1"),
        ("postgres", "postgresql.max_connections=10"),
    ];
    for name in stores::builtin::names() {
        assert!(cases.iter().any(|(store, _)| *store == name), "add a case for {name}");
    }
    let scratch = Scratch::new();
    let scenario = scratch.write("name: a\nduration: 4s\n");
    for (name, setting) in cases {
        for command in [&["validate", &scenario][..], &["up"]] {
            let output = chaos(&[command, &["--target", name, "--with", setting]].concat()).output();
            let said = printed(&output.unwrap(), 2);
            assert!(!said.contains("unexpected argument"), "{said}");
        }
    }
}

#[test]
#[ignore = "needs all built-in stores"]
fn every_built_in_store_passes_without_faults_at_small_even_and_large_sizes() {
    for name in installed_stores() {
        // One node is tried above. Two are too few for the three replicas of NATS.
        for nodes in [2, 4, 5].into_iter().filter(|nodes| (name, *nodes) != ("nats", 2)) {
            let scratch = Scratch::new();
            // No swaps: NATS 2.9 loses updates without any fault.
            let scenario = format!(
                "name: a\ncluster: {{ target: {name}, nodes: {nodes} }}\nduration: 4s\nworkload: {{ rate: 80/s, mix: {{ put: 1, get: 1 }} }}\n"
            );
            scratch.ends(&without_deadlines(&scenario), &[], 0);
        }
    }
}
