//! Runs of the program that need more than a transcript has: a store that misbehaves, a signal, or a close look at the record.

use std::fs;
use std::time::Instant;

use nix::sys::signal::Signal;
use record::{LATENCY_FILE, REPORT_FILE, RunKind};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::common::*;

/// A node, a directory, and the start of a command that loads the one and writes `run` in the other.
async fn setting() -> (Stub, TempDir, String) {
    let stub = Stub::start(1).await;
    let run = format!("run --endpoints {} --out run", stub.endpoints()[0]);
    (stub, TempDir::new().unwrap(), run)
}

/// The address of a Redis server with this answer to a password.
async fn redis(to_password: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let (received, mut sent) = listener.accept().await.unwrap().0.into_split();
        let mut lines = BufReader::new(received).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            let answer = match &*line {
                "secret" => to_password,
                "INFO" => "$0\r\n\r\n",
                _ => continue,
            };
            sent.write_all(answer.as_bytes()).await.unwrap();
        }
    });
    address
}

#[tokio::test]
async fn a_node_that_refuses_the_password_is_not_unreachable() {
    let here = TempDir::new().unwrap();
    fs::write(here.path().join("token"), "secret").unwrap();
    let (accepting, refusing) = (redis("+OK\r\n").await, redis("-WRONGPASS invalid password\r\n").await);
    let line =
        format!("run --target redis://{accepting},{refusing} --token-file token --allow-unreachable -r 500");
    let printed = ends_with(5, &here, &line).await;
    let answers = format!("endpoint {refusing} answers, but cannot be used with these settings");
    assert!(
        [&answers, "WRONGPASS", "check --token-file"].iter().all(|part| printed.contains(part)),
        "{printed}"
    );
}

#[tokio::test]
async fn a_run_leaves_a_complete_record() {
    let (stub, here) = (Stub::start(3).await, TempDir::new().unwrap());
    let line = format!(
        "run --endpoints {} --rate 400 --arrival constant --duration 500ms --mix put=40,get=40,cas=10,delete=10 --key-space 10 \
         --name first --verbose --out run",
        stub.endpoints().join(",")
    );
    let printed = ends_with(0, &here, &line).await;
    assert!(["200 ok", "generator:", "record: run"].iter().all(|part| printed.contains(part)), "{printed}");

    let (folder, manifest, load) = recorded(&here);
    assert_eq!((manifest.kind, manifest.name.as_str(), manifest.partial), (RunKind::Load, "first", false));
    assert!(manifest.duration >= 490_000_000 && manifest.binary_sha256.is_some());
    let nodes: Vec<_> = manifest.nodes.iter().map(|node| node.id.as_str()).collect();
    assert_eq!(nodes, ["n0", "n1", "n2"]);
    let seed = manifest.seed.to_string();
    assert!(manifest.command.ends_with(&["--seed".to_owned(), seed]), "{:?}", manifest.command);
    assert!(!manifest.command.iter().any(|argument| argument == "--out"));
    assert_eq!(manifest.configuration["load"]["timeout"], "2s");

    assert_eq!((load.planned, load.counts.ok, load.integrity_errors), (200, 200, 0));
    let history = folder.read_history().unwrap().unwrap();
    assert_eq!(check_history(&history.events).values().sum::<u64>(), 200);
    assert!(fs::read_to_string(folder.file(LATENCY_FILE)).unwrap().contains("Tag=put.ok.response"));
    assert!(folder.file(REPORT_FILE).is_file());
}

/// Findings decide the exit code even if the record cannot be written.
#[tokio::test]
async fn a_write_error_does_not_hide_the_verdict() {
    for (threshold, code, word) in [("service:max<1us", 99, "failed"), ("service:max<1000s", 5, "pass")] {
        let (stub, here, run) = setting().await;
        let child =
            spawn(&here, &format!("{run} --closed --clients 2 --until-stopped --quiet -t {threshold}"));
        until(|| stub.executed() >= 200).await;
        // Open files stay writable, but the directory for the other files is gone.
        let out = here.path().join("run");
        fs::remove_dir_all(&out).unwrap();
        fs::write(&out, "in the way").unwrap();
        signal(&child, Signal::SIGTERM);
        let printed = exits_with(code, child).await;
        assert!(
            printed.lines().any(|line| line.split_whitespace().take(2).eq([word, threshold])),
            "{printed}"
        );
        for part in ["manifest.json", "load.json", "resources.json", REPORT_FILE] {
            assert!(printed.contains(part), "{part}: {printed}");
        }
    }
}

#[tokio::test]
async fn corrupt_values_exit_with_1() {
    let (stub, here, run) = setting().await;
    assert!(stub.client().put("k0", "not ours", Instant::now() + TEST_TIMEOUT).await.is_ok());
    let line = format!("{run} --rate 100 --duration 300ms --mix get=1 --key-space 1 --key-prefix k");
    let printed = ends_with(1, &here, &line).await;
    assert!(
        printed.starts_with("IMPOSSIBLE VALUES") && printed.contains("never written to that key"),
        "{printed}"
    );
}

#[tokio::test]
async fn an_interrupted_run_has_a_partial_record() {
    for interrupt in [Signal::SIGINT, Signal::SIGTERM] {
        let (stub, here, run) = setting().await;
        let child = spawn(&here, &format!("{run} --rate 200 --duration 1h"));
        // Three operations precede the run.
        until(|| stub.executed() >= 63).await;
        signal(&child, interrupt);
        exits_with(130, child).await;
        let (folder, manifest, load) = recorded(&here);
        assert!(manifest.partial && manifest.duration > 0);
        assert!(load.counts.ok >= 60 && load.planned == load.counts.total());
        let ended = check_history(&folder.read_history().unwrap().unwrap().events);
        assert_eq!(ended.values().sum::<u64>(), load.counts.total() - load.counts.unsent);
        assert!(folder.file(REPORT_FILE).is_file());
    }
}

#[tokio::test]
async fn a_load_that_runs_until_it_is_stopped_ends_with_the_result_of_its_thresholds() {
    for (threshold, code) in [("errors:count<1", 0), ("goodput:count>1m", 99)] {
        let (stub, here, run) = setting().await;
        let child = spawn(&here, &format!("{run} --rate 200 --timeout 1m --until-stopped -t {threshold}"));
        until(|| stub.executed() >= 60).await;
        signal(&child, Signal::SIGTERM);
        exits_with(code, child).await;
        let (_, manifest, load) = recorded(&here);
        assert!(!manifest.partial);
        assert!(load.counts.ok >= 50 && load.counts.ok == load.planned, "{:?}", load.counts);
    }
}

#[tokio::test]
async fn progress_lines_are_printed_without_a_terminal() {
    let (_stub, here, run) = setting().await;
    let mut child = spawn(&here, &format!("{run} --rate 50 --duration 1h"));
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let line = timeout(TEST_TIMEOUT, lines.next_line()).await.unwrap().unwrap().unwrap();
    assert!(line.contains("ok/s") && line.contains("/3600s"), "{line}");
    child.kill().await.unwrap();
}

/// Each sampler resolves the names of the servers, and searches the open files of all processes for them.
#[tokio::test]
async fn a_run_has_a_single_sampler() {
    for more in ["--no-sampling", ""] {
        let (stub, here, run) = setting().await;
        let mut child = spawn(&here, &format!("{run} --rate 200 --duration 1h --quiet {more}"));
        let pid = child.id().unwrap();
        // A thread sets its name itself.
        until(|| stub.executed() >= 50 && samplers(pid) > 0).await;
        assert_eq!(samplers(pid), 1, "{more}");
        child.kill().await.unwrap();
    }
}

/// Number of threads that sample processes in this process.
fn samplers(pid: u32) -> usize {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap();
    // A thread may end while its name is read.
    let names = threads.filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("comm")).ok());
    names.filter(|name| name.trim() == "proc-sampler").count()
}
