//! Stores that answer with old values or lose updates although nothing fails, and the settings that prevent it: the scenarios of the gallery.
//!
//! These tests need the stores, so they are ignored by default (`.ci/release` runs them).

use record::CheckStatus;

use crate::runs::{Scratch, from_gallery};

/// Runs a scenario of the gallery, which must end with 0, and returns whether its history was linearizable.
fn run(name: &str) -> CheckStatus {
    let scratch = Scratch::shared();
    let scenario = from_gallery(name);
    println!("{}", scratch.ends(&scenario, &["--seed", "7"], 0));
    scratch.status_of("linearizable")
}

#[test]
#[ignore = "needs ZooKeeper (Debian: zookeeperd)"]
fn zookeeper_returns_old_values_unless_a_write_precedes_reads() {
    assert_eq!(run("zookeeper-old-reads"), CheckStatus::NotPromised);
    assert_eq!(run("zookeeper-old-reads-quorum"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs MariaDB Galera Cluster (Debian: mariadb-server, galera-4 and rsync)"]
fn galera_returns_old_values_unless_reads_wait() {
    assert_eq!(run("galera-old-reads"), CheckStatus::NotPromised);
    assert_eq!(run("galera-old-reads-synced"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs MariaDB Galera Cluster 10.11.8 or later (Debian: mariadb-server, galera-4 and rsync)"]
fn galera_loses_updates_between_nodes_without_snapshot_isolation() {
    assert_eq!(run("galera-lost-updates"), CheckStatus::NotPromised);
    assert_eq!(run("galera-lost-updates-isolated"), CheckStatus::Pass);
}
