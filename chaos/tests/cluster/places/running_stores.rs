//! Every built-in store as an external cluster, on its usual ports and with its own names.

use super::lab::Lab;
use super::running::RUNNING;
use super::scenario;
use crate::runs::{Scratch, text};

/// Without compare-and-swap, in which NATS 2.9 has a race.
const LOAD: &str =
    "workload: { mix: { put: 1, get: 1 }, keys: 4, fresh_keys: 50%, clients: 4, rate: 30/s }\n";
const FAULTS: &str = "duration: 24s
faults:
  - partition: { shape: isolate, mode: drop, target: n2, at: 3s, for: 3s }
  - pause: { target: n3, at: 10s, for: 1s }
  - kill: { target: n2, at: 14s, for: 1s }
";

/// `WHITEWATER_STORES` may select some of the stores.
#[test]
#[ignore = "needs root, sshd, nftables and all built-in stores"]
fn every_store_survives_faults_as_an_external_cluster() {
    let wanted = std::env::var("WHITEWATER_STORES").ok();
    for store in stores::builtin::names() {
        // Valkey is the same as `redis` but for its name, and Debian 12 lacks it.
        if !wanted
            .as_ref()
            .map_or(store != "valkey", |wanted| wanted.contains(store))
        {
            continue;
        }
        let lab = Lab::with_running(store);
        let run = |rest: &str| {
            let scratch = Scratch::new();
            let file = scenario(&scratch, &format!("{LOAD}{rest}"));
            let output = lab
                .run(RUNNING, &scratch, &[&file, "--target", store])
                .output()
                .unwrap();
            let printed = format!("{store}: {}{}", text(&output.stdout), text(&output.stderr));
            match output.status.code() {
                Some(0) => Ok(printed),
                // The run was refused before its load, since the cluster does not serve yet.
                Some(5) if !scratch.out().join("history.jsonl").exists() => Err(printed),
                _ => panic!("{printed}"),
            }
        };
        let serves = || testkit::eventually("the cluster to serve", || run("duration: 5s\nfaults: []\n"));
        serves();
        let printed = run(FAULTS).unwrap_or_else(|printed| panic!("{printed}"));
        assert!(printed.contains("3 of 3 took effect"), "{printed}");
        assert!(lab.tables().is_empty(), "{store}");
        serves();
    }
}
