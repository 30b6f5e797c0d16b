//! Declared gRPC on real stores: the files in `examples/grpc`.

use std::fs;

use crate::runs::{Scratch, built_in, chaos, printed, without_deadlines};

const RAFT: &str = include_str!("../../../examples/grpc/raft-grpc.yaml");
const ETCD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/grpc/etcd-grpc.yaml");
const PYSYNCOBJ: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/grpc/pysyncobj-grpc.yaml");

/// A node that answers reads from its own copy falls behind.
const ISOLATED_FOLLOWER: &str = "name: local\nduration: 6s\nworkload: { rate: 60/s, keys: 4, fresh_keys: 30% }\n\
    faults: [partition: { shape: isolate, target: follower, at: 2s, for: 2s }]\n";

/// Writes the file of the reference store, whose nodes `chaos` can run too. Returns its path.
fn raft(scratch: &Scratch) -> String {
    let (path, program) = (scratch.path("raft-grpc.yaml"), env!("CARGO_BIN_EXE_chaos"));
    fs::write(&path, RAFT.replace("[server,", &format!("['{program}', node,"))).unwrap();
    path.display().to_string()
}

fn passes_leader_kill(scratch: &Scratch, store: &str) {
    scratch.ends(&without_deadlines(&built_in("leader-kill")), &["--target", store], 0);
    scratch.assert_pass(&["linearizable", "faults_effective"]);
}

#[test]
#[ignore = "needs time"]
fn slow_the_reference_store_passes_by_reflection() {
    let scratch = Scratch::new();
    passes_leader_kill(&scratch, &raft(&scratch));
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn etcd_passes_by_its_proto_file() {
    passes_leader_kill(&Scratch::new(), ETCD);
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn serializable_reads_of_etcd_are_stale_as_the_file_allows() {
    let arguments = ["--target", ETCD, "--with=serializable=true"];
    let allowed = Scratch::new().ends(&without_deadlines(ISOLATED_FOLLOWER), &arguments, 0);
    assert!(allowed.contains("https://etcd.io/docs/"), "{allowed}");
}

#[test]
#[ignore = "needs PySyncObj and gRPC (pip install pysyncobj grpcio grpcio-tools)"]
fn pysyncobj_passes_by_its_proto_file() {
    passes_leader_kill(&Scratch::new(), PYSYNCOBJ);
}

#[test]
#[ignore = "needs PySyncObj and gRPC (pip install pysyncobj grpcio grpcio-tools)"]
fn local_reads_of_pysyncobj_are_stale() {
    Scratch::new().ends(
        &without_deadlines(ISOLATED_FOLLOWER),
        &["--target", PYSYNCOBJ, "--with=reads=LOCAL"],
        1,
    );
}

#[test]
#[ignore = "needs time"]
fn slow_a_planted_bug_is_found_through_the_file() {
    let scratch = Scratch::new();
    let scenario = "name: planted\nduration: 14s\nworkload: { rate: 100/s, fresh_keys: 50% }\n\
        faults: [partition: { shape: isolate, target: leader, at: 1s, for: 2s, every: 4s, times: 3 }]\n";
    scratch.ends(&without_deadlines(scenario), &["--target", &raft(&scratch), "--node-arg=--mutant=M45"], 1);
}

#[test]
#[ignore = "needs time"]
fn slow_doctor_names_the_fields_that_exist() {
    let scratch = Scratch::new();
    let path = raft(&scratch);
    fs::write(&path, fs::read_to_string(&path).unwrap().replace("/found", "/exists")).unwrap();
    let said = printed(&chaos(&["doctor", &path]).current_dir(scratch.folder.path()).output().unwrap(), 5);
    assert!(said.contains("`exists`") && said.contains("applied_index"), "{said}");
}
