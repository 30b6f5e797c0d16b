//! A store that refuses, with every command that sends a workload.

use std::time::Instant;

use engine::clock::RunClock;
use stores::outcome::Outcome;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tonic::Code;

use crate::common::*;

/// The commands that send no workload.
const OTHERS: [&str; 9] =
    ["cleanup", "show", "list", "export", "schema", "agent", "completions", "man", "help"];

async fn measuring_commands(folder: &TempDir) -> Vec<String> {
    let help = ends_with(0, folder, "--help").await;
    let lines = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let lines = lines.take_while(|line| !line.is_empty()).filter(|line| !line.starts_with("   "));
    let names = lines.filter_map(|line| line.split_whitespace().next());
    let names: Vec<String> = names.filter(|name| !OTHERS.contains(name)).map(str::to_owned).collect();
    assert!(names.len() >= 6, "{help}");
    names
}

/// A short measurement of puts.
async fn line(command: &str, stub: &Stub) -> String {
    let target = format!("--target raft://{}", stub.endpoints()[0]);
    let work = "--mix put=1 --key-space 200 --timeout 1s";
    let load = format!("{work} --rate 500 --duration 300ms");
    match command {
        "run" => format!("run {target} {load} --no-sampling"),
        "load" => format!("load {target} {work}"),
        "compare" => format!("compare {target} {target} --trials 1 -- {load} --no-sampling"),
        "sweep" => format!("sweep {target} {work} --rates 500 --repetitions 1 --duration 300ms --warmup 0s"),
        "search" => format!(
            "search {target} {work} --slo errors:count<1 --guess 10k --min-rate 500 --probe-length 300ms --warmup 0s"
        ),
        "coordinate" => {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let agent = listener.local_addr().unwrap();
            tokio::spawn(loadgen::agents::serve(listener, RunClock::start()));
            format!("coordinate --agents {agent} -- run {target} {load}")
        }
        other => panic!("add a line for `loadgen {other}`, or list it among the others"),
    }
}

#[tokio::test]
async fn no_command_starts_on_a_store_that_refuses() {
    let folder = TempDir::new().unwrap();
    for command in measuring_commands(&folder).await {
        let stub = Stub::start(1).await;
        stub.set(Fault::RefusesAfter(0, Code::InvalidArgument));
        let printed = ends_with(5, &folder, &line(&command, &stub).await).await;
        assert!(
            printed.contains("a put of 256 bytes does not succeed") && printed.contains("is read-only"),
            "{command}: {printed}"
        );
    }
    // No run is recorded.
    ends_with(2, &folder, "show latest").await;
}

#[tokio::test]
async fn no_command_exits_with_0_if_the_store_refuses_once_the_clock_runs() {
    let folder = TempDir::new().unwrap();
    for command in measuring_commands(&folder).await {
        let stub = Stub::start(1).await;
        // The errors of a measurement are retried until the deadline. The deadline of a preloaded record is too far away for a test.
        let (fault, expected) = match command.as_str() {
            "load" => (Fault::RefusesAfter(3, Code::InvalidArgument), 5),
            _ => (Fault::RefusesAfter(2, Code::Unavailable), 98),
        };
        let deadline = testkit::Deadline::start();
        let printed = loop {
            stub.set(fault);
            let printed = ends_with(expected, &folder, &line(&command, &stub).await).await;
            if printed.contains("is read-only") {
                break printed;
            }
            // If the machine stalls, operations time out before the store has refused them.
            let has_stalled = printed.contains("no answer before the deadline");
            assert!(has_stalled, "{command}: {printed}");
            tokio::time::sleep(deadline.pause("the refusal of the store", &printed)).await;
        };
        assert!(!printed.contains("other errors") && !printed.contains("overloaded"), "{printed}");
        assert_eq!(stub.keys(), [""; 0], "{command}");
    }
}

#[tokio::test]
async fn record_page_and_comparison_have_the_reason() {
    let folder = TempDir::new().unwrap();
    let stub = Stub::start(1).await;
    let run = line("run", &stub).await;
    for name in ["a", "b"] {
        stub.set(Fault::RefusesAfter(2, Code::InvalidArgument));
        ends_with(98, &folder, &format!("{run} --out {name}")).await;
    }
    for file in ["a/load.json", "a/report.html"] {
        let text = std::fs::read_to_string(folder.path().join(file)).unwrap();
        assert!(text.contains("is read-only (and similar)"), "{file}");
    }
    let printed = ends_with(2, &folder, "compare a b").await;
    assert!(printed.contains("is read-only"), "{printed}");
}

#[tokio::test]
async fn a_workload_that_only_reads_writes_nothing() {
    let (folder, stub) = (TempDir::new().unwrap(), Stub::start(1).await);
    let target = &stub.endpoints()[0];
    let run = format!("run --endpoints {target} --mix get=1 --closed --clients 1 -n 10 --no-sampling");
    let printed = ends_with(0, &folder, &run).await;
    assert_eq!(stub.executed(), 11, "{printed}");
    assert!(printed.contains("--no-preload"), "{printed}");
}

#[tokio::test]
async fn records_that_cannot_be_read_are_not_missing() {
    let (folder, stub) = (TempDir::new().unwrap(), Stub::start(1).await);
    stub.set(Fault::RefusesAfter(3 + 200, Code::PermissionDenied));
    let printed = ends_with(5, &folder, &line("load", &stub).await).await;
    assert!(printed.contains("cannot be read") && printed.contains("is read-only"), "{printed}");
}

#[tokio::test]
async fn a_node_that_is_down_does_not_hide_the_reason_of_another() {
    let ((_socket, down), stub) = (refusing_address(), Stub::start(1).await);
    stub.set(Fault::RefusesAfter(0, Code::Unavailable));
    let options = engine::client::ClientOptions { retries: Some(1), ..Default::default() };
    let client = engine::client::Client::connect(&[&stub.endpoints()[0], &down], options).unwrap();
    let result = client.put("k", "v", Instant::now() + TEST_TIMEOUT).await;
    assert!(
        matches!(&result.outcome, Outcome::Failed(failure) if failure.label().ends_with("is read-only")),
        "{result:?}"
    );
}
