//! Backups and restores under bad circumstances: full disks, interruptions, damage, and clients that go on.

use std::fs;
use std::process::Command;

use proto::metadata;
use proto::raft::{PutRequest, Stamp};
use tempfile::TempDir;

use crate::common::calls::{get, open_session, put, serving_node};
use crate::common::{Node, client, contents, eventually, said, server, timed};

/// Writes `backup.snap` in `dir`.
fn back_up(port: u16, dir: &TempDir) {
    let file = dir.path().join("backup.snap");
    let output = server(&format!("ctl --endpoint localhost:{port} backup {} --overwrite", file.display()));
    assert!(output.status.success(), "{}", said(&output));
}

/// A directory with the backup of a node that has the key `k`.
async fn with_backup() -> TempDir {
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (_node, port) = serving_node(&old).await;
    client(port).put(timed(put("k", &"v".repeat(10_000)))).await.unwrap();
    back_up(port, &new);
    new
}

/// The arguments that restore the backup in `dir` for `node1`.
fn restore_line(dir: &TempDir) -> String {
    let dir = dir.path().display();
    format!("restore {dir}/backup.snap --node-id node1 --data-dir {dir}/node1")
}

fn restore(dir: &TempDir, flags: &str) {
    let output = server(&format!("{} {flags}", restore_line(dir)));
    assert!(output.status.success(), "{}", said(&output));
}

/// Expects that `node1` exits with 6 and changes nothing. Returns its log.
async fn refused(dir: &TempDir) -> String {
    let data_dir = dir.path().join("node1");
    let before = contents(&data_dir);
    let said = Node::start("node1", &data_dir, "--port 0 --single-node").refuses_with(6).await;
    assert_eq!(contents(&data_dir), before);
    said
}

/// The length of the value of `k` on the restored node.
async fn restored_bytes(dir: &TempDir) -> usize {
    let (_node, port) = serving_node(dir).await;
    let found = eventually("a read", async || client(port).get(timed(get("k"))).await).await;
    found.into_inner().value.len()
}

#[tokio::test]
async fn an_interrupted_restore_starts_no_node_and_can_be_repeated() {
    let dir = with_backup().await;
    // The limit on the size of files kills the process: at its first byte, and in the middle of the snapshot.
    for blocks in ["0", "4"] {
        let output = Command::new("sh")
            .args(["-c", "ulimit -c 0; ulimit -f $0; exec \"$@\"", blocks, crate::server_program()])
            .args(restore_line(&dir).split_whitespace())
            .output()
            .unwrap();
        assert_eq!(output.status.code(), None, "{}", said(&output));
        let said = refused(&dir).await;
        assert!(said.contains("run the same `server restore` again"), "{said}");
    }
    restore(&dir, "");
    assert_eq!(restored_bytes(&dir).await, 10_000);
}

#[tokio::test]
async fn a_restored_directory_whose_snapshot_is_damaged_or_missing_starts_no_node() {
    let dir = with_backup().await;
    restore(&dir, "");
    let (file, intact) = contents(&dir.path().join("node1/snapshots")).pop_first().unwrap();
    fs::write(&file, &intact[..intact.len() - 100]).unwrap();
    let said = refused(&dir).await;
    assert!(said.contains("is not a usable snapshot"), "{said}");
    fs::remove_file(&file).unwrap();
    let said = refused(&dir).await;
    assert!(said.contains("is missing"), "{said}");
    fs::write(&file, intact).unwrap();
    assert_eq!(restored_bytes(&dir).await, 10_000);
}

#[tokio::test]
async fn a_client_that_has_written_much_since_the_backup_is_told_that_its_session_has_expired() {
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (_old, port) = serving_node(&old).await;
    let session_id = open_session(&mut client(port)).await;
    back_up(port, &new);
    restore(&new, "--bump-index 1000000");
    let (_new, port) = serving_node(&new).await;
    let session = Some(Stamp { session_id, sequence: 301, acknowledged: 300 });
    let request = PutRequest { session, ..put("k", "v") };
    let refusal = client(port).put(timed(request)).await.unwrap_err();
    let reason = refusal.metadata().get(metadata::REASON);
    assert!(reason.is_some_and(|reason| reason == metadata::SESSION_EXPIRED), "{refusal}");
}

#[tokio::test]
async fn a_node_that_cannot_write_a_snapshot_sends_a_backup_from_memory() {
    let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (node, port) = serving_node(&old).await;
    let snapshots = old.path().join("node1/snapshots");
    // The second backup must not get the copy of the first. It has several chunks.
    for bytes in [1, 600_000] {
        client(port).put(timed(put("k", &"v".repeat(bytes)))).await.unwrap();
        std::os::unix::fs::symlink("/dev/full", snapshots.join("unfinished.tmp")).unwrap();
        back_up(port, &new);
        assert_eq!(fs::read_dir(&snapshots).unwrap().count(), 0);
    }
    assert_eq!(node.log().matches("a backup is sent from memory").count(), 2);
    let from_memory = fs::read(new.path().join("backup.snap")).unwrap();

    // With space, the node takes snapshots again.
    back_up(port, &new);
    assert!(contents(&snapshots).into_values().eq([from_memory]));
    restore(&new, "");
    assert_eq!(restored_bytes(&new).await, 600_000);
}
