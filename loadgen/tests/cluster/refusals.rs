//! Real stores that refuse the operations of a load.

use tempfile::TempDir;

use crate::common::loadgen_in;

/// Options with which no write succeeds, and what the store says then.
fn refusal(store: &str) -> Option<(&'static str, &'static str)> {
    Some(match store {
        "etcd" => ("etcd:// --value-size 1600000", "etcdserver: request is too large"),
        "redis" => ("redis://?maxmemory=1", "OOM command not allowed"),
        // Valkey has the client of Redis, and no package in Debian 12.
        "valkey" => return None,
        "postgres" => ("postgres:// --key-prefix LONG --value-size 8000", "index row size"),
        "galera" => ("galera:// --key-size 4000 --value-size 8000", "Data too long"),
        "nats" => ("nats:// --value-size 2000000", "Maximum Payload Violation"),
        // ZooKeeper closes the connection without an error message.
        "zookeeper" => ("zookeeper:// --value-size 2000000", "one of 256 bytes succeeds"),
        other => panic!("say how {other} can be made to refuse"),
    })
}

#[tokio::test]
#[ignore = "needs all built-in stores"]
async fn every_store_says_why_it_refuses_before_the_run() {
    // PostgreSQL would compress a key that is padded with zeros.
    let scrambled = |number: u64| format!("{:010x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 24);
    let long: String = (1..=400).map(scrambled).collect();
    for (options, reason) in stores::builtin::names().into_iter().filter_map(refusal) {
        let folder = TempDir::new().unwrap();
        let line =
            format!("run --rate 100 --duration 1s --out run --target {options}").replace("LONG", &long);
        let output = loadgen_in(&folder, &line).output().await.unwrap();
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(5), "{options}: {printed}");
        assert!(printed.contains(reason), "{options}: {printed}");
        assert!(!folder.path().join("run").exists(), "{options}");
    }
}
