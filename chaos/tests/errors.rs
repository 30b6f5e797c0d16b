//! Runs that end with an error of the environment or of the suite itself. They leave a record, and no process.

use std::net::TcpListener;

use record::Outcome;

use crate::runs::{Scratch, assert_judged_alike, one_kill, printed};

#[test]
fn a_missing_toxiproxy_server_is_an_environment_error() {
    let scratch = Scratch::new();
    // This port was free a moment ago, so nothing listens on it.
    let address = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    scratch.ends(&one_kill("4s"), &["--toxiproxy", &format!("http://{address}")], 5);
    assert_eq!(scratch.verdict().outcome, Outcome::Error);
}

#[test]
fn a_node_that_does_not_start_is_an_environment_error() {
    let scratch = Scratch::new();
    scratch.ends(&one_kill("4s"), &["--node-arg=--no-such-flag"], 5);
    let reason = scratch.verdict().reason;
    assert!(reason.contains("--no-such-flag"), "{reason}");
}

/// `WHITEWATER_PANIC` plants it.
#[test]
fn a_panic_ends_a_run_and_stays_in_its_record() {
    for (engine, place) in [("process", "task"), ("process", "caller"), ("sim", "thread"), ("sim", "caller")]
    {
        let scratch = Scratch::new();
        scratch.write("name: a\nduration: 10m\nworkload: { rate: 20/s }\nfaults: [pause: { target: n1, at: 500ms, for: 5m }]\n");
        let mut run = scratch.command(&format!("run scenario.yaml --engine {engine} --out"));
        let said = printed(&run.arg(scratch.out()).env("WHITEWATER_PANIC", place).output().unwrap(), 5);
        assert!(said.contains("`chaos` panicked: a planted panic") && !said.contains("PASS"), "{said}");
        let verdict = scratch.verdict();
        assert_eq!(verdict.outcome, Outcome::Error);
        assert!(verdict.reason.contains("a planted panic"), "{verdict:?}");
        assert_judged_alike(&scratch.out());
        assert_eq!(scratch.processes(), [""; 0]);
    }
}

#[test]
fn a_cluster_that_has_an_address_cannot_be_brought_up() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    Scratch::new().says(&format!("up --target etcd://{}", silent.local_addr().unwrap()), 2);
}
