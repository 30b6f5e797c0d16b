//! `loadgen search` and `loadgen sweep` against a stub store. The measured values depend on the machine, so the tests
//! only check that probes run and that the result matches them.

use std::process::Output;
use std::time::Duration;

use nix::sys::signal::Signal;
use record::{RunFolder, statistic};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;

use crate::common::*;

/// Enough for a busy machine, on which most probes are repeated and followed by recovery checks.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(600);

async fn loadgen(arguments: &[&str]) -> Output {
    let output = crate::common::loadgen(arguments).output();
    timeout(SEARCH_TIMEOUT, output).await.unwrap().unwrap()
}

fn document(output: &Output) -> Value {
    let printed = String::from_utf8_lossy(&output.stderr);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {printed}"))
}

#[tokio::test]
async fn a_sweep_probes_every_rate_and_sorts_the_results() {
    let stub = Stub::start(3).await;
    let endpoints = stub.endpoints().join(",");
    let out = tempfile::tempdir().unwrap();
    let line = format!(
        "sweep --out {} --endpoints {endpoints} --rates 400,100,200 --repetitions 2 --duration 400ms \
         --warmup 100ms --slo p50<10s --seed 5 --json",
        out.path().display()
    );
    let output = loadgen(&words(&line)).await;
    let document = document(&output);
    assert_eq!(output.status.code(), Some(0));
    let points = document["sweep"]["points"].as_array().unwrap();
    let rates: Vec<f64> = points.iter().map(|point| point["rate"].as_f64().unwrap()).collect();
    assert_eq!(rates, [100.0, 200.0, 400.0]);
    for (statistic, _) in statistic::percentiles_in(statistic::Output::Json) {
        assert!(points[0].get(statistic.name).is_some(), "{}", statistic.name);
    }
    let probes = document["sweep"]["probes"].as_array().unwrap();
    assert_eq!((probes.len(), &document["seed"]), (6, &Value::from(5)));
    for probe in probes {
        assert!(probe["planned"].as_u64().unwrap() > 0, "{probe}");
        assert!(probe["latency"]["count"].as_u64().unwrap() > 0, "{probe}");
        let objective = &probe["objectives"][0];
        assert_eq!(objective["expression"], "response:p50<10s");
        assert!(objective["measured"].as_f64().unwrap() > 0.0, "{objective}");
        let folder = RunFolder::open(probe["folder"].as_str().unwrap()).unwrap();
        let load = folder.read_load().unwrap().unwrap();
        assert_eq!(probe["planned"], load.planned);
        let achieved = probe["achieved_rate"].as_f64().unwrap();
        assert!((achieved - load.ok_per_second().unwrap()).abs() < 1e-6, "{probe}");
        assert!(!folder.read_manifest().unwrap().unwrap().partial);
    }
    assert_eq!(std::fs::read(out.path().join("sweep.json")).unwrap(), output.stdout);
    assert!(stub.cluster.executed.load(std::sync::atomic::Ordering::Relaxed) > 100);
    assert!(String::from_utf8_lossy(&output.stderr).contains("sweep: 400/s"));
}

#[tokio::test]
async fn prewarming_loads_the_store_and_is_in_no_result() {
    let stub = Stub::start(3).await;
    let endpoints = stub.endpoints().join(",");
    let line = format!(
        "sweep --endpoints {endpoints} --rates 10 --ascending --duration 500ms --warmup 0s --prewarm 1s --seed 1 --json"
    );
    let document = document(&loadgen(&words(&line)).await);
    let probes = document["sweep"]["probes"].as_array().unwrap();
    let planned = probes[0]["planned"].as_u64().unwrap();
    assert!(probes.len() == 1 && planned < 20, "{document}");
    // Each of the 32 clients has sent at least one operation.
    let executed = stub.cluster.executed.load(std::sync::atomic::Ordering::Relaxed);
    assert!(executed >= planned + 32, "{executed}");
}

#[tokio::test]
async fn the_result_of_a_search_is_one_of_its_probes() {
    let stub = Stub::start(3).await;
    let endpoints = stub.endpoints().join(",");
    let line = format!(
        "search --endpoints {endpoints} --slo p50<10s --guess 4000 --max-rate 400 --errors 100% \
         --probe-length 500ms --max-probe-length 500ms --warmup 100ms --max-probes 4 --json"
    );
    let output = loadgen(&words(&line)).await;
    let document = document(&output);
    let capacity = &document["search"]["capacity"];
    let probes = document["search"]["probes"].as_array().unwrap();
    assert!(!probes.is_empty() && probes[0]["purpose"] == "baseline", "{document}");
    match output.status.code() {
        // A stub easily sustains 200/s and 400/s, unless the machine is busy.
        Some(0) => {
            let rate = capacity["rate"].as_f64().unwrap();
            let passed =
                |probe: &&Value| probe["rate"].as_f64() == Some(rate) && probe["verdict"] == "passed";
            assert!(probes.iter().any(|probe| passed(&probe)), "{document}");
            assert!((document["search"]["sustained"]["rate"].as_f64().unwrap() / rate - 0.9).abs() < 0.01);
        }
        // A rate that passed once may have failed when it was repeated.
        Some(98) => assert!(document["search"]["sustained"].is_null(), "{document}"),
        other => panic!("{other:?}: {document}"),
    }
}

#[tokio::test]
async fn an_interrupt_keeps_the_completed_probes() {
    let stub = Stub::start(1).await;
    let (to, here) = (&stub.endpoints()[0], tempfile::tempdir().unwrap());
    let search = "--slo p50<10s --probe-length 500ms --max-probe-length 500ms";
    for (command, options) in
        [("sweep", "--rates 200 --repetitions 1000 --duration 500ms"), ("search", search)]
    {
        let line = format!("{command} --endpoints {to} --warmup 10ms --json {options}");
        let mut child = spawn(&here, &line);
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        loop {
            let line = timeout(SEARCH_TIMEOUT, lines.next_line()).await.unwrap().unwrap();
            // The result of a probe is indented.
            if line.unwrap().starts_with("  ") {
                break;
            }
        }
        signal(&child, Signal::SIGINT);
        let output = timeout(SEARCH_TIMEOUT, child.wait_with_output()).await;
        let output = output.unwrap().unwrap();
        assert_eq!(output.status.code(), Some(130), "{command}");
        let document: Value = serde_json::from_slice(&output.stdout).unwrap();
        let latency = &document[command]["probes"][0]["latency"];
        assert!(latency["count"].as_u64() > Some(0), "{document}");
    }
}
