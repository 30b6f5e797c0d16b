//! The data directories and backups of releases 002c904, f5b1e0a1 and d67d1d04 serve all their keys: `formats/released/README.md` says
//! how they were made. `formats_v2.rs` has release 6301846.

use std::fs;

use proto::raft::ScanRequest;
use tempfile::TempDir;

use crate::common::calls::serving_node;
use crate::common::{Node, client, eventually, said, server, timed};
use crate::formats_v2::{stored, unpack};

const RELEASES: [&str; 3] = ["002c904", "f5b1e0a1", "d67d1d04"];

fn copy_of(release: &str) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    unpack(&stored(&format!("released/{release}/node1")), &dir.path().join("node1"));
    dir
}

/// Starts the node, and compares its keys with those that these rounds of puts have left.
async fn assert_serves(dir: &TempDir, rounds: &[&str], release: &str) {
    let (_node, port) = serving_node(dir).await;
    let mut client = client(port);
    let page = eventually("a scan", async || client.scan(timed(ScanRequest::default())).await).await;
    let entries = page.into_inner().entries.into_iter();
    let found = Vec::from_iter(entries.map(|entry| (entry.key, entry.value)));
    let written = rounds
        .iter()
        .flat_map(|round| (0..10).map(move |number| (format!("{round}{number}"), format!("of-{round}"))));
    let expected = Vec::from_iter(written.filter(|(key, _)| key != "a7"));
    assert_eq!(found, expected, "{release}");
}

#[tokio::test]
async fn a_directory_serves_the_keys_of_its_snapshot_and_of_its_log() {
    for release in RELEASES {
        assert_serves(&copy_of(release), &["a", "b"], release).await;
    }
}

#[tokio::test]
async fn a_backup_is_restored() {
    for release in RELEASES {
        let dir = tempfile::tempdir().unwrap();
        let (backup, target) = (stored(&format!("released/{release}/backup")), dir.path().join("node1"));
        let (backup, target) = (backup.display(), target.display());
        let output = server(&format!("restore {backup} --node-id node1 --data-dir {target}"));
        assert!(output.status.success(), "{}", said(&output));
        assert_serves(&dir, &["a"], release).await;
    }
}

#[tokio::test]
async fn the_commit_index_of_a_release_shows_that_a_log_lacks_entries() {
    let dir = copy_of("f5b1e0a1");
    let data_dir = dir.path().join("node1");
    fs::copy(stored("released/f5b1e0a1/committed"), data_dir.join("committed")).unwrap();
    let mut node = Node::start("node1", &data_dir, "--port 0 --single-node");
    let refusal = node.refuses_with(6).await;
    assert!(refusal.contains("the log had entry 5007 of term 1"), "{refusal}");
}
