//! The checks of transactions catch the bugs of `lists.py`, and leave sound stores alone.

use std::fs;
use std::path::Path;
use std::process::Output;

use record::CheckStatus::{self, NotPromised, Pass, Violation};

use crate::runs::{Scratch, chaos, printed, without_deadlines};

const HERE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/transactions");

fn statuses(scratch: &Scratch) -> [CheckStatus; 2] {
    ["isolation", "lost_appends"].map(|check| scratch.status_of(check))
}

fn with_store() -> Scratch {
    let scratch = Scratch::new();
    for file in ["store.yaml", "lists.py", "lists_client.py", "whitewater.py"] {
        fs::copy(Path::new(HERE).join(file), scratch.path(file)).unwrap();
    }
    scratch
}

fn run(setting: &str) -> (Scratch, Output) {
    let scratch = with_store();
    let scenario = scratch.write(&without_deadlines(&format!(
        "name: lists\nduration: 4s\ncluster: {{ target: store.yaml, with: {{ {setting} }} }}\nworkload:\n  rate: 100/s\n  \
         mix: {{ put: 1, get: 1 }}\n  transactions: {{ keys: 4, rate: 300/s }}\n"
    )));
    let output = scratch.run(&scenario, &[]);
    (scratch, output)
}

fn check(arguments: &[&str], path: &Path) -> Output {
    chaos(&["check"]).args(arguments).arg(path).output().unwrap()
}

#[test]
fn a_serializable_store_passes_and_its_history_can_be_checked_again() {
    let (scratch, output) = run("bug: none");
    printed(&output, 0);
    assert_eq!(statuses(&scratch), [Pass; 2]);
    let history = scratch.out().join("transactions.jsonl");
    printed(&check(&["--isolation", "strict-serializable"], &history), 0);
}

#[test]
#[ignore = "needs time"]
fn slow_write_skew_is_a_violation_with_its_cycle_in_every_output() {
    let (scratch, output) = run("bug: ignores-reads");
    let texts = [printed(&output, 1), printed(&check(&[], &scratch.out()), 1), scratch.read("report.html")];
    assert_eq!(statuses(&scratch), [Violation, Pass]);
    for text in texts {
        assert!(text.contains("G2-item"), "{text}");
    }
    let weaker = check(&["--isolation", "snapshot-isolation", "--json"], &scratch.out());
    assert!(String::from_utf8_lossy(&weaker.stdout).contains(r#""name":"isolation","status":"pass""#));
}

#[test]
#[ignore = "needs time"]
fn slow_the_doctor_finds_a_wrong_order_and_a_wrong_fail() {
    for (bug, expected) in
        [("bug=sorts", "their lists are different"), ("bug=keeps-aborted", "were answered with `fail`")]
    {
        let scratch = with_store();
        let mut doctor = chaos(&["doctor", "store.yaml", "--with", bug]);
        let text = printed(&doctor.current_dir(scratch.folder.path()).output().unwrap(), 5);
        assert!(text.contains(expected), "{text}");
    }
}

/// The result of `isolation` without faults, on one node with these settings, and the report in lower case.
fn on_one_node(store: &str, settings: &str) -> (CheckStatus, String) {
    let scratch = Scratch::new();
    let scenario = without_deadlines(&format!(
        "name: levels\nduration: 10s\ncluster: {{ target: {store}, nodes: 1, with: {{ {settings} }} }}\n\
         workload: {{ rate: 50/s, transactions: {{}} }}\n"
    ));
    scratch.ends(&scenario, &[], 0);
    assert_eq!(scratch.status_of("lost_appends"), Pass);
    let check = scratch.check("isolation");
    println!("{store}, {settings}: {}", check.detail);
    (check.status, scratch.read("report.html").to_lowercase())
}

fn assert_levels(store: &str, levels: &[(&str, Option<&str>)]) {
    for (settings, anomaly) in levels {
        let (status, page) = on_one_node(store, settings);
        assert_eq!(status, anomaly.map_or(Pass, |_| NotPromised), "{settings}");
        assert!(anomaly.is_none_or(|anomaly| page.contains(anomaly)), "{settings}");
    }
}

#[test]
#[ignore = "needs PostgreSQL, Patroni and etcd (Debian: postgresql, patroni, etcd-server, python3-etcd)"]
fn each_level_of_postgres_has_its_known_anomaly() {
    assert_levels(
        "postgres",
        &[
            ("dcs: etcd, isolation: read-committed", Some("read skew")),
            ("dcs: etcd, isolation: repeatable-read", Some("g2-item")),
            ("dcs: etcd, isolation: serializable", None),
        ],
    );
}

#[test]
#[ignore = "needs MariaDB and Galera (Debian: mariadb-server, galera-4, rsync)"]
fn each_level_of_mariadb_has_its_known_anomaly() {
    assert_levels(
        "galera",
        &[
            ("isolation: read-uncommitted", Some("intermediate read")),
            ("isolation: read-committed", Some("read skew")),
            ("isolation: repeatable-read, innodb_snapshot_isolation: OFF", Some("lost update")),
            ("isolation: repeatable-read, innodb_snapshot_isolation: ON", Some("g2-item")),
            ("isolation: serializable", None),
        ],
    );
}

#[test]
#[ignore = "needs etcd and Redis (Debian: etcd-server, redis-server)"]
fn etcd_and_redis_are_strictly_serializable() {
    for store in ["etcd", "redis"] {
        assert_levels(store, &[("", None)]);
    }
}
