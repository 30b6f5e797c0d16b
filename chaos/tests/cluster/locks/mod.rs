//! The checks of locks catch the bugs of `locker.py`, and leave sound stores alone.

use std::fs;
use std::path::Path;

use record::CheckStatus::{self, Liveness, NotPromised, Pass, Skipped, Violation};

use crate::runs::{Scratch, chaos, printed, without_deadlines};

const HERE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/locks");

fn statuses(scratch: &Scratch) -> [CheckStatus; 3] {
    ["mutual_exclusion", "fencing_tokens", "lock_expiry"].map(|check| scratch.status_of(check))
}

/// Writes the store, and a scenario for it.
fn locker(scratch: &Scratch, bug: &str, shares: &str) -> String {
    for file in ["store.yaml", "locker.py", "locker_client.py", "whitewater.py"] {
        fs::copy(Path::new(HERE).join(file), scratch.path(file)).unwrap();
    }
    scratch.write(&without_deadlines(&format!(
        "name: locks\nduration: 4s\ncluster: {{ nodes: 1, target: store.yaml, with: {{ bug: {bug} }} }}\nworkload:\n  rate: 100/s\n  \
         mix: {{ put: 1, get: 1 }}\n  locks: {{ names: 2, ttl: 200ms, {shares} }}\n"
    )))
}

#[test]
fn sound_locks_pass() {
    let scratch = Scratch::new();
    printed(&scratch.run(&locker(&scratch, "none", "abandon: 30%"), &[]), 0);
    assert_eq!(statuses(&scratch), [Pass; 3]);
    let history = scratch.read("locks.jsonl");
    assert!(history.starts_with("{\"format\":2,") && history.contains(r#""type":"released""#));
    assert!(history.contains(r#""type":"not-held""#), "no release was late");
    assert!(history.contains(r#""type":"renewed""#), "no lock was renewed");
}

#[test]
#[ignore = "needs time"]
fn slow_each_check_catches_its_bug_and_shows_the_proof() {
    let scratch = Scratch::new();
    let junit = scratch.path("junit.xml");
    let output = scratch
        .run(&locker(&scratch, "early+token+stuck", "abandon: 100%"), &["--junit", junit.to_str().unwrap()]);
    let terminal = printed(&output, 1);
    assert_eq!(statuses(&scratch), [Violation, Violation, Liveness]);
    let checked = scratch.says("check run", 1);
    let [page, junit] =
        [scratch.out().join("report.html"), junit].map(|file| fs::read_to_string(file).unwrap());
    for text in [terminal, checked, page, junit] {
        assert!(text.contains("a second holder") && text.contains("n1 granted the lock to c"), "{text}");
    }
}

#[test]
#[ignore = "needs time"]
fn slow_late_requests_and_renewals_without_effect_give_a_lock_two_holders() {
    for (bug, shares, proof) in [
        ("late", "abandon: 100%", "n1 granted the lock to c"),
        ("late-renewal", "abandon: 100%", "n1 renewed the lock of c"),
        ("idle-renewal", "abandon: 0%, renew: 100%", "n1 had renewed that at"),
    ] {
        let scratch = Scratch::new();
        let terminal = printed(&scratch.run(&locker(&scratch, bug, shares), &[]), 1);
        assert_eq!(scratch.status_of("mutual_exclusion"), Violation);
        assert!(terminal.contains(proof), "{bug}: {terminal}");
    }
}

#[test]
#[ignore = "needs time"]
fn slow_locks_that_fail_without_contention_stop_the_run_and_the_doctor() {
    for (bug, finding) in [
        ("anyone-releases", "another owner can release a lock"),
        ("short-renewal", "a lock that was renewed with a TTL of 1.0 s is free after"),
    ] {
        let scratch = Scratch::new();
        let run = scratch.run(&locker(&scratch, bug, "abandon: 30%"), &[]);
        let mut doctor = chaos(&["doctor", "store.yaml", "--nodes", "1", "--with", &format!("bug={bug}")]);
        let doctor = doctor.current_dir(scratch.folder.path()).output().unwrap();
        for text in [printed(&run, 5), printed(&doctor, 5)] {
            assert!(text.contains(finding), "{text}");
        }
    }
}

#[test]
#[ignore = "needs time"]
fn slow_a_store_without_renewals_gets_none() {
    let scratch = Scratch::new();
    let (scenario, store) = (locker(&scratch, "none", "abandon: 30%"), scratch.path("store.yaml"));
    fs::write(&store, fs::read_to_string(&store).unwrap().replace("renewals: true, ", "")).unwrap();
    printed(&scratch.run(&scenario, &[]), 0);
    assert!(!scratch.read("locks.jsonl").contains("renew"));
    let asked = fs::read_to_string(&scenario).unwrap().replace("abandon: 30%", "renew: 5%");
    assert!(scratch.ends(&asked, &[], 2).contains("cannot renew its locks"));
}

fn under_faults(store: &str) -> Scratch {
    let scratch = Scratch::new();
    let scenario = without_deadlines(
        "name: locks\nduration: 50s\nworkload: { rate: 100/s, keys: 2000, clients: 64, locks: { clients: 8 } }\nfaults:\n  \
         - partition: { shape: isolate, mode: drop, target: leader, at: 3s, for: 9s }\n  \
         - kill: { target: leader, at: 27s, for: 2s }\n  \
         - pause: { target: leader, at: 36s, for: 5s }\n",
    );
    scratch.ends(&scenario, &["--target", store], 0);
    scratch
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn the_leases_of_etcd_survive_the_loss_of_its_leader() {
    assert_eq!(statuses(&under_faults("etcd")), [Pass; 3]);
}

#[test]
#[ignore = "needs Redis (Debian: redis-server)"]
fn redis_loses_only_the_locks_that_its_manual_allows() {
    let scratch = under_faults("redis");
    assert!(
        matches!(statuses(&scratch), [NotPromised, Skipped, Pass | NotPromised]),
        "{:#?}",
        scratch.verdict()
    );
    let strict = chaos(&["check", "--strict", "--json", scratch.out().to_str().unwrap()]).output().unwrap();
    assert!(printed(&strict, 1).contains(r#""name":"mutual_exclusion","status":"violation""#));
}
