//! The command line from the user's perspective.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use record::{LATENCY_FILE, REPORT_FILE, RunFolder, RunKind};
use serde_json::Value;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::common::*;

async fn output(arguments: &[&str]) -> Output {
    timeout(TEST_TIMEOUT, loadgen(arguments).output()).await.unwrap().unwrap()
}

/// Checks the exit code and the text on standard error.
async fn fails(arguments: &[&str], code: i32, words: &[&str]) {
    let output = output(arguments).await;
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{arguments:?}: {printed}");
    assert!(output.stdout.is_empty(), "{arguments:?}");
    for word in words {
        assert!(printed.contains(word), "{arguments:?} should print {word:?}: {printed}");
    }
}

#[tokio::test]
async fn usage_errors_are_descriptive_and_exit_with_2() {
    let to = ["run", "--endpoints", "127.0.0.1:1"];
    let with = |rest: &[&'static str]| [&to, rest].concat();
    fails(&to, 2, &["--rate 5000", "open loop", "--closed --clients 64", "hides the stall"]).await;
    fails(&with(&["--rate", "5", "--closed"]), 2, &["cannot be used with"]).await;
    fails(&with(&["--rate", "fast"]), 2, &["not a number"]).await;
    fails(&with(&["--rate", "0"]), 2, &["above zero"]).await;
    fails(&with(&["--rate", "2000m"]), 2, &["highest rate", "m is a million"]).await;
    fails(&with(&["--rate", "5", "--duration", "30"]), 2, &["30s"]).await;
    fails(&with(&["--rate", "5", "--mix", "swap=1"]), 2, &["unknown operation `swap`"]).await;
    fails(&with(&["--rate", "5", "--value-size", "8"]), 2, &["at least", "checksum"]).await;
    fails(&with(&["--rate", "5", "--clients", "3"]), 2, &["cannot be used with"]).await;
    fails(&with(&["--closed", "--clients", "5m"]), 2, &["exceed the limit"]).await;
    fails(&with(&["--rate", "5", "--timeout", "0s"]), 2, &["timeout must be above zero"]).await;
    fails(
        &with(&["--stages", "1s@100,1s->200", "--warmup", "3s"]),
        2,
        &["the warm-up leaves no time to measure"],
    )
    .await;
    fails(
        &with(&["--rate", "5", "--node-arg=--lease-reads"]),
        2,
        &["--node-arg is for nodes that are started here"],
    )
    .await;
    fails(&["run", "--rate", "5"], 2, &["--endpoints", "--target"]).await;
    let unread = output(&with(&["--arrival", "replay:/nowhere/plan"])).await;
    let printed = String::from_utf8_lossy(&unread.stderr);
    assert_eq!(printed.matches("No such file").count(), 1, "{printed}");
    for (threshold, words) in [
        ("unavailable:longest<3s abort", "available only after the run; remove `abort`"),
        ("response{phase=stage-2}:p99<1s", "no phase `stage-2`; it has steady"),
        ("response:p99<1s over 100ms", "shorter than the recorded intervals of 1s"),
        (
            "response{phase=steady}:p99<1s",
            "p99 needs 1000 operations, but only about 150 are planned; use a longer run",
        ),
        ("response:p99<1s over 10s", "only about 50 are planned; use longer windows"),
    ] {
        fails(&with(&["--rate", "5", "--threshold", threshold]), 2, &[words]).await;
    }
    fails(&["run", "--endpoints", "nowhere", "--rate", "5"], 2, &["`nowhere` is not a target", "host:port"])
        .await;
    fails(&[], 2, &["Usage"]).await;
}

#[tokio::test]
async fn too_few_operations_are_reported_before_the_run() {
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("run");
    let line = format!(
        "run --target null:// --rate 0.001 --duration 200ms --seed 1 --no-report --out {}",
        out.display()
    );
    let output = output(&words(&line)).await;
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(98), "{printed}");
    assert!(
        printed.contains("warning: only about 0 operations are planned")
            && printed.contains("has sent no operation"),
        "{printed}"
    );
}

#[tokio::test]
async fn a_directory_that_is_not_empty_is_rejected() {
    let folder = TempDir::new().unwrap();
    std::fs::write(folder.path().join("precious"), "x").unwrap();
    let out = folder.path().to_str().unwrap();
    let arguments = ["run", "--endpoints", "127.0.0.1:1", "--rate", "5", "--out", out];
    fails(&arguments, 2, &["is not empty"]).await;
    assert_eq!(std::fs::read_to_string(folder.path().join("precious")).unwrap(), "x");
}

#[tokio::test]
async fn an_unreachable_node_is_named_and_no_directory_remains() {
    let (_socket, refusing) = refusing_address();
    let folder = TempDir::new().unwrap();
    let out = folder.path().join("run");
    let out = out.to_str().unwrap();
    fails(
        &["run", "--endpoints", &refusing, "--rate", "5", "--out", out],
        5,
        &[&format!("endpoint {refusing} does not answer"), "start the node"],
    )
    .await;
    assert!(!Path::new(out).exists());

    let stub = Stub::start(1).await;
    let both = format!("{},{refusing}", stub.endpoints()[0]);
    let line = format!("run --endpoints {both} --rate 100 --duration 300ms --out {out}");
    let base = words(&line);
    fails(&base, 5, &[&refusing, "--allow-unreachable"]).await;
    let allowed = output(&[&base[..], &["--allow-unreachable"]].concat()).await;
    assert_eq!(allowed.status.code(), Some(0));
    assert!(String::from_utf8_lossy(&allowed.stderr).contains("warning: endpoint"));
    let manifest = RunFolder::open(out).unwrap().read_manifest().unwrap().unwrap();
    assert_eq!(manifest.configuration["unreachable_nodes"], 1);
}

#[tokio::test]
async fn a_node_of_another_store_is_not_unreachable() {
    let stub = Stub::start(1).await;
    let folder = TempDir::new().unwrap();
    let out = folder.path().join("run");
    let target = format!("etcd://{}", stub.endpoints()[0]);
    let to = ["run", "--target", &target, "--out", out.to_str().unwrap()];
    let no_etcd = "is no etcd:// node (Unimplemented); choose the store with --target";
    fails(&[&to[..], &["--rate", "5"]].concat(), 5, &[no_etcd]).await;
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
    let folder = TempDir::new().unwrap();
    let token = folder.path().join("token");
    std::fs::write(&token, "secret").unwrap();
    let out = folder.path().join("run");
    let refusing = redis("-WRONGPASS invalid password\r\n").await;
    let target = format!("redis://{},{refusing}", redis("+OK\r\n").await);
    let line = format!(
        "run --target {target} --token-file {} --allow-unreachable --rate 5 --out {}",
        token.display(),
        out.display()
    );
    let arguments = words(&line);
    let answers = format!("endpoint {refusing} answers, but cannot be used with these settings");
    fails(&arguments, 5, &[&answers, "WRONGPASS", "check --token-file"]).await;
}

#[tokio::test]
async fn a_run_leaves_a_complete_record() {
    let stub = Stub::start(3).await;
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("run");
    let endpoints = stub.endpoints().join(",");
    let line = format!(
        "run --endpoints {endpoints} --rate 400 --arrival constant --duration 1s --mix \
         put=40,get=40,cas=10,delete=10 --key-space 10 --name first --verbose --out {}",
        out.display()
    );
    let output = output(&words(&line)).await;
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{printed} {}", String::from_utf8_lossy(&output.stderr));
    assert!(printed.contains("400 ok") && printed.contains("generator:"), "{printed}");
    assert!(printed.contains(out.to_str().unwrap()));

    let folder = RunFolder::open(&out).unwrap();
    let manifest = folder.read_manifest().unwrap().unwrap();
    assert_eq!((manifest.kind, manifest.name.as_str(), manifest.partial), (RunKind::Load, "first", false));
    assert!(manifest.duration >= 990_000_000 && manifest.binary_sha256.is_some());
    let nodes: Vec<_> = manifest.nodes.iter().map(|node| node.id.as_str()).collect();
    assert_eq!(nodes, ["n0", "n1", "n2"]);
    let seed = manifest.seed.to_string();
    assert!(manifest.command.ends_with(&["--seed".to_owned(), seed]), "{:?}", manifest.command);
    assert!(!manifest.command.iter().any(|argument| argument == "--out"));
    assert_eq!(manifest.configuration["load"]["timeout"], "2s");

    let load = folder.read_load().unwrap().unwrap();
    assert_eq!((load.planned, load.counts.ok, load.integrity_errors), (400, 400, 0));
    let history = folder.read_history().unwrap().unwrap();
    assert_eq!(check_history(&history.events).values().sum::<u64>(), 400);
    assert!(std::fs::read_to_string(out.join(LATENCY_FILE)).unwrap().contains("Tag=put.ok.response"));
    assert!(out.join(REPORT_FILE).is_file());
}

#[tokio::test]
async fn a_record_may_have_a_name_that_is_not_unicode() {
    let parent = TempDir::new().unwrap();
    let out = parent.path().join(OsStr::from_bytes(b"caf\xe9"));
    let measure = "run --target null:// --rate 1k --duration 200ms --no-report --json --out";
    for line in [measure, "show --json", "export --format json"] {
        let mut command = loadgen(&words(line));
        let output = timeout(TEST_TIMEOUT, command.arg(&out).output()).await;
        let output = output.unwrap().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{line}: {printed}");
        let document: Value = serde_json::from_slice(&output.stdout).unwrap();
        let folder = document["folder"].as_str().unwrap();
        assert!(folder.ends_with("caf\u{fffd}"), "{line}: {folder}");
    }
}

#[tokio::test]
async fn the_summary_fits_a_glance() {
    let stub = Stub::start(1).await;
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("run");
    let out = out.to_str().unwrap();
    let endpoints = stub.endpoints();
    let line = format!("run --endpoints {} --mix put=1 --out {out}", endpoints[0]);
    let mut arguments = words(&line);
    arguments.extend(["--rate", "400", "--arrival", "constant", "--duration", "500ms"]);
    let output = output(&arguments).await;
    let printed = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{printed}");
    let lines: Vec<&str> = printed.lines().collect();
    assert!(lines.len() < 20 && !printed.contains("generator:"), "{printed}");
    let title = lines.iter().position(|line| line.trim_start().starts_with("rate "));
    let row: Vec<&str> = lines[title.unwrap() + 1].split_whitespace().collect();
    assert_eq!((row[0], &row[2..5]), ("put", &["200", "0", "0"][..]), "{printed}");
    let end = &lines[lines.len() - 3..];
    assert!(end[0].starts_with("  rerun:  ") && end[0].contains(" --seed "), "{printed}");
    assert_eq!(end[1..], [format!("  record: {out}"), format!("  page:   {out}/{REPORT_FILE}")]);
}

#[tokio::test]
async fn thresholds_decide_the_exit_code_and_can_abort_the_run() {
    let stub = Stub::start(1).await;
    let parent = TempDir::new().unwrap();
    let endpoints = stub.endpoints();
    let run = |name: &str, duration: &'static str, threshold: &'static str| {
        let out = parent.path().join(name);
        let mut command = loadgen(&["run", "--rate", "400", "--interval", "50ms", "--mix", "put=1"]);
        command.args(["--endpoints", &endpoints[0], "--duration", duration]);
        command.args(["--no-report", "--no-history", "--quiet", "--threshold", threshold]);
        command.arg("--out").arg(&out);
        async move {
            let output = timeout(TEST_TIMEOUT, command.output()).await.unwrap().unwrap();
            let load = RunFolder::open(&out).unwrap().read_load().unwrap().unwrap();
            (output.status.code(), load.thresholds[0].reason.clone())
        }
    };
    for (name, duration, threshold, code) in [
        ("ended", "1h", "service{op=put}:max<1us abort", 97),
        ("late", "1h", "scheduled{phase=steady}:p50<1us abort", 97),
        ("clean", "300ms", "errors{op=put,outcome=transport}:rate<=0%", 0),
        ("broken", "300ms", "response:max<1us", 99),
    ] {
        let (exit, reason) = run(name, duration, threshold).await;
        assert_eq!(exit, Some(code), "{threshold}: {reason}");
    }
}

/// Findings decide the exit code even if the record cannot be written.
#[tokio::test]
async fn a_write_error_does_not_hide_the_verdict() {
    for (threshold, code, word) in [("service:max<1us", 99, "FAIL"), ("service:max<1000s", 5, "pass")] {
        let stub = Stub::start(1).await;
        let parent = TempDir::new().unwrap();
        let out = parent.path().join("run");
        let mut command = loadgen(&["run", "--closed", "--clients", "2", "--duration", "3s", "--quiet"]);
        command.args(["--endpoints", &stub.endpoints()[0], "--threshold", threshold]);
        let child =
            command.arg("--out").arg(&out).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        until(|| stub.executed() >= 200).await;
        // Open files stay writable, but the directory for the other files is gone.
        std::fs::remove_dir_all(&out).unwrap();
        std::fs::write(&out, "in the way").unwrap();
        let output = timeout(TEST_TIMEOUT, child.wait_with_output()).await.unwrap().unwrap();
        let (found, lost) =
            (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert_eq!(output.status.code(), Some(code), "{found}{lost}");
        assert!(found.contains(&format!("threshold {threshold}: {word}")), "{found}");
        for file in ["manifest.json", "load.json", "resources.json", REPORT_FILE] {
            assert!(lost.contains(file), "{file}: {lost}");
        }
    }
}

#[tokio::test]
async fn json_output_is_a_single_document() {
    let stub = Stub::start(1).await;
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("run");
    let line = format!(
        "run --endpoints {} --closed --clients 2 --duration 300ms --seed 7 --json --no-report \
         --no-history --out {}",
        stub.endpoints()[0],
        out.display()
    );
    let output = output(&words(&line)).await;
    assert_eq!(output.status.code(), Some(0));
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(document["seed"], 7);
    assert_eq!(document["load"]["counts"]["failed"], 0, "{document:#}");
    assert!(document["generator"]["lateness"].is_null(), "closed loops have no start delay");
    assert!(!out.join(REPORT_FILE).exists() && !out.join("history.jsonl").exists());
}

#[tokio::test]
async fn corrupt_values_exit_with_1() {
    let stub = Stub::start(1).await;
    let deadline = std::time::Instant::now() + TEST_TIMEOUT;
    assert!(stub.client().put("k0", "not ours", deadline).await.is_ok());
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("run");
    let line = format!(
        "run --endpoints {} --rate 100 --duration 300ms --mix get=1 --key-space 1 --key-prefix k \
         --out {}",
        stub.endpoints()[0],
        out.display()
    );
    let output = output(&words(&line)).await;
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stdout).contains("DATA CORRUPTION"));
}

#[tokio::test]
async fn each_run_has_unique_keys_by_default() {
    let stub = Stub::start(1).await;
    let parent = TempDir::new().unwrap();
    let endpoint = stub.endpoints()[0].clone();
    let mut prefixes = Vec::new();
    for (name, asked) in [("first", None), ("second", None), ("third", Some("mine-"))] {
        let out = parent.path().join(name);
        let mut arguments = vec!["run", "--endpoints", &endpoint, "--rate", "200"];
        arguments.extend(["--duration", "200ms", "--key-space", "3", "--no-report"]);
        arguments.extend(["--out", out.to_str().unwrap()]);
        arguments.extend(asked.iter().flat_map(|prefix| ["--key-prefix", prefix]));
        let output = output(&arguments).await;
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{printed}");
        let folder = RunFolder::open(&out).unwrap();
        let manifest = folder.read_manifest().unwrap().unwrap();
        let prefix = manifest.configuration["load"]["workload"]["key_prefix"].clone();
        let prefix = prefix.as_str().unwrap().to_owned();
        let history = folder.read_history().unwrap().unwrap();
        assert!(!history.events.is_empty());
        assert!(history.events.iter().all(|event| event.key.starts_with(&prefix)));
        prefixes.push(prefix);
    }
    assert_ne!(prefixes[0], prefixes[1]);
    assert!(prefixes[0].starts_with('k') && prefixes[0].ends_with('-'));
    assert_eq!(prefixes[2], "mine-");

    let help = output(&["run", "--help"]).await;
    let help = String::from_utf8_lossy(&help.stdout);
    let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(help.contains("[default: unique per run]"), "{help}");
    assert!(help.contains("its history cannot be checked"), "{help}");
}

#[tokio::test]
async fn an_interrupted_run_has_a_partial_record() {
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let stub = Stub::start(1).await;
        let parent = TempDir::new().unwrap();
        let out = parent.path().join("run");
        let line = format!(
            "run --endpoints {} --rate 200 --duration 1h --out {}",
            stub.endpoints()[0],
            out.display()
        );
        let child = loadgen(&words(&line)).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        // Three operations precede the run.
        until(|| stub.executed() >= 63).await;
        kill(Pid::from_raw(child.id().unwrap() as i32), signal).unwrap();
        let output = timeout(TEST_TIMEOUT, child.wait_with_output()).await.unwrap().unwrap();
        assert_eq!(output.status.code(), Some(130));
        let folder = RunFolder::open(&out).unwrap();
        let manifest = folder.read_manifest().unwrap().unwrap();
        assert!(manifest.partial && manifest.duration > 0);
        let load = folder.read_load().unwrap().unwrap();
        assert!(load.counts.ok >= 60 && load.planned == load.counts.total());
        let history = folder.read_history().unwrap().unwrap();
        assert_eq!(
            check_history(&history.events).values().sum::<u64>(),
            load.counts.total() - load.counts.unsent
        );
        assert!(out.join(REPORT_FILE).is_file());
    }
}

#[tokio::test]
async fn progress_lines_are_printed_without_a_terminal() {
    let stub = Stub::start(1).await;
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("run");
    let line =
        format!("run --endpoints {} --rate 50 --duration 1h --out {}", stub.endpoints()[0], out.display());
    let mut child = loadgen(&words(&line)).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let line =
        timeout(TEST_TIMEOUT + Duration::from_secs(10), lines.next_line()).await.unwrap().unwrap().unwrap();
    assert!(line.contains("ok/s") && line.contains("/3600s"), "{line}");
    child.kill().await.unwrap();
}
