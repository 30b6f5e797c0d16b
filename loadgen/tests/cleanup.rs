//! `loadgen cleanup` and `loadgen run --cleanup`.

use std::time::Instant;

use tempfile::TempDir;

use crate::common::*;

const RUN: &str = "run -q --no-report --no-sampling --closed --clients 4";

/// A store, and a directory for the runs on it.
struct Fixture {
    stub: Stub,
    folder: TempDir,
}

impl Fixture {
    async fn new() -> Fixture {
        Fixture { stub: Stub::start(3).await, folder: tempfile::tempdir().unwrap() }
    }

    /// Runs `loadgen` on the store, and returns what it has printed.
    async fn loadgen(&self, arguments: &str, code: i32) -> String {
        // What has to succeed may be slow on a busy machine.
        let timeout_flag = if code == 0 { " --timeout 1m" } else { "" };
        let endpoints = self.stub.endpoints().join(",");
        ends_with(code, &self.folder, &format!("{arguments}{timeout_flag} --endpoints {endpoints}")).await
    }

    async fn put(&self, key: &str, value: &str) {
        let result = self.stub.client().put(key, value, Instant::now() + TEST_TIMEOUT).await;
        assert!(result.is_ok(), "{result:?}");
    }
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_every_kind_of_run_is_cleaned_up_at_once_or_later() {
    let fixture = Fixture::new().await;
    for workload in [
        "--key-space 20",
        "--preset ycsb-c --key-space 300",
        "--preset ycsb-d --key-space 30 --warmup 50ms",
        "--mix insert=1 --key-space 1 --key-size 30",
        "--mix put=1,cas=1,rmw=1,delete=1 --keys latest --key-space 500",
        "--key-space 400 --warmup 50ms --reads serializable --route endpoint=0 --retries 0",
        // Only the keys that the run has used can be checked in time.
        "--key-space 1000m",
    ] {
        let printed = fixture.loadgen(&format!("{RUN} -n 150 {workload} --cleanup"), 0).await;
        assert!(printed.contains("cleanup: deleted") && !printed.contains("deleted 0 "), "{printed}");
        assert_eq!(fixture.stub.keys(), [""; 0], "{workload}");

        fixture.loadgen(&format!("{RUN} -n 150 {workload}"), 0).await;
        let written = fixture.stub.keys().len();
        let printed = fixture.loadgen("cleanup latest --json", 0).await;
        let result: serde_json::Value = serde_json::from_str(&printed).unwrap();
        assert!(written > 0 && result["loads"][0]["deleted"] == written, "{workload}: {printed}");
        assert_eq!(fixture.stub.keys(), [""; 0], "{workload}");
    }
}

#[tokio::test]
async fn a_key_that_no_load_has_written_stays_whatever_its_name() {
    let fixture = Fixture::new().await;
    fixture.loadgen("load --key-space 1200", 0).await;
    let (copied, damaged) = (fixture.stub.value("k1").unwrap(), fixture.stub.value("k3").unwrap() + "x");
    let foreign = [("k0", "mine"), ("k2", &copied), ("k3", &damaged), ("k4", ""), ("keep", "mine")];
    for (key, value) in foreign {
        fixture.put(key, value).await;
    }
    // This run has not written the records either.
    let printed =
        fixture.loadgen(&format!("{RUN} -n 100 --mix get=1 --key-prefix k --key-space 1 --cleanup"), 1).await;
    assert!(printed.contains("deleted 0 keys"), "{printed}");
    fixture
        .loadgen(
            &format!("{RUN} -n 3 --mix put=1 --keys sequential --key-prefix k10 --key-space 3 --out three"),
            0,
        )
        .await;
    fixture.loadgen("load --key-prefix k10 --key-space 2", 0).await;
    let printed = fixture.loadgen("cleanup three", 0).await;
    assert!(printed.contains("deleted 1 key with the prefix `k10`; kept 2"), "{printed}");

    let printed = fixture.loadgen("cleanup", 0).await;
    assert!(printed.contains("deleted 1,195 keys with the prefix `k`; kept 4"), "{printed}");
    assert_eq!(fixture.stub.keys(), foreign.map(|(key, _)| key));
    for (key, value) in foreign {
        assert_eq!(fixture.stub.value(key).unwrap(), value);
    }
}

#[tokio::test]
async fn a_killed_run_is_cleaned_up_in_spite_of_unknown_outcomes() {
    let fixture = Fixture::new().await;
    let arguments = format!(
        "{RUN} -d 1h --mix insert=1 --key-space 1 --out killed --endpoints {}",
        fixture.stub.endpoints()[0]
    );
    let mut run = spawn(&fixture.folder, &arguments);
    until(|| fixture.stub.executed() > 5_200).await;
    run.kill().await.unwrap();
    fixture.stub.set(Fault::UnknownEvery(501));
    fixture.loadgen("cleanup killed", 0).await;
    assert_eq!(fixture.stub.keys(), [""; 0]);
}

#[tokio::test]
async fn a_store_that_refuses_is_an_error_with_its_words() {
    let fixture = Fixture::new().await;
    // The put and the delete before the run, and the puts of the run.
    fixture.stub.set(Fault::RefusesAfter(2 + 5, tonic::Code::PermissionDenied));
    let printed = fixture.loadgen(&format!("{RUN} -n 5 --mix put=1 --cleanup --out left"), 5).await;
    assert!(printed.contains("`loadgen cleanup left`") && printed.contains("is read-only"), "{printed}");
    let printed = fixture.loadgen("cleanup --timeout 100ms", 5).await;
    assert!(printed.contains("could not be read or deleted"), "{printed}");
    assert!(!fixture.stub.keys().is_empty());
    fixture.stub.set(Fault::Fine);
    fixture.loadgen("cleanup left", 0).await;
    assert_eq!(fixture.stub.keys(), [""; 0]);
}
