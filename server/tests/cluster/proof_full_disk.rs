//! A real node on a real file system that fills up: it says so in time, loses nothing, and goes on when there is space.
//!
//! Needs a file system of its own, small enough to fill: a tmpfs in a mount namespace that ends with the node. Where that
//! is not allowed (it takes root), the test says so and is skipped.
use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;

use crate::common::{Client, Node, calls, client, eventually, outcome, server, timed};
use proto::metadata;
use serde_json::Value;
use tempfile::TempDir;
use tonic::{Code, Status};

const DISK_BYTES: u64 = 400 << 20;
const VALUE_BYTES: usize = 512 << 10;

/// The node's file system as seen from here.
fn inside(node: &Node, dir: &TempDir) -> PathBuf {
    PathBuf::from(format!("/proc/{}/root{}", node.pid(), dir.path().join("node1").display()))
}

/// Fills a file system, except for `leave_bytes`.
fn fill(disk: &std::path::Path, leave_bytes: u64) {
    let mut file = File::create(disk.join("filler")).unwrap();
    let piece = vec![1; 1 << 20];
    loop {
        let free = nix::sys::statvfs::statvfs(disk).unwrap();
        let free_bytes = free.blocks_available() * free.fragment_size();
        let Some(wanted) = free_bytes.checked_sub(leave_bytes).filter(|wanted| *wanted > 0) else {
            return;
        };
        let wanted = usize::try_from(wanted).unwrap().min(piece.len());
        if file.write_all(&piece[..wanted]).is_err() {
            return;
        }
    }
}

async fn put(client: &mut Client, number: u32) -> Result<(), Status> {
    let request = calls::put(&format!("k{}", number % 8), &format!("{number}:{}", "x".repeat(VALUE_BYTES)));
    client.put(timed(request)).await.map(drop)
}

async fn get(client: &mut Client, number: u32) -> String {
    let request = calls::get(&format!("k{}", number % 8));
    let found = client.get(timed(request)).await.unwrap().into_inner();
    found.value.split(':').next().unwrap().to_owned()
}

/// Exit code and output of `server ctl status`.
fn status(port: u16) -> (Option<i32>, Value) {
    let endpoint = format!("127.0.0.1:{port}");
    let output = server(&format!("ctl --json --endpoint {endpoint} status"));
    let found = serde_json::from_slice(&output.stdout).unwrap();
    (output.status.code(), found)
}

#[tokio::test]
#[ignore = "needs the right to mount a disk of its own"]
async fn a_node_on_a_full_disk_refuses_writes_serves_reads_and_goes_on_when_there_is_space() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().join("node1");
    fs::create_dir(&data_dir).unwrap();
    let mut node = Node::start_on_small_disk("node1", &data_dir, "--port 0 --single-node", DISK_BYTES);
    let port = node.port().await;
    let mut client = client(port);
    eventually("the first write", async || put(&mut client, 0).await).await;

    let disk = inside(&node, &dir);
    fill(&disk, 1 << 20);
    let mut acknowledged = 0;
    let refusal =
        eventually("a write to be refused", async || match put(&mut client, acknowledged + 1).await {
            Ok(()) => {
                acknowledged += 1;
                Err(acknowledged)
            }
            Err(refusal) => Ok(refusal),
        });
    let refusal = refusal.await;
    assert_eq!(refusal.code(), Code::ResourceExhausted, "{refusal}");
    assert_eq!(outcome(&refusal), Some(metadata::NOT_EXECUTED), "{refusal}");
    assert!(refusal.message().contains("disk"), "{refusal}");
    node.log_contains("the disk is full, so this node accepts no writes").await;
    assert_eq!(get(&mut client, acknowledged).await, acknowledged.to_string(), "reads go on");
    let (code, found) = status(port);
    assert_eq!(code, Some(1), "{found}");
    assert_eq!(found["leader_id"], "node1", "{found}");
    let problem = found["problem"].as_str().unwrap();
    assert!(problem.contains("refuses writes: the disk is full"), "{problem}");

    let backup = dir.path().join("backup.snap");
    let output = server(&format!("ctl --endpoint 127.0.0.1:{port} backup {}", backup.display()));
    assert!(output.status.success(), "{output:?}");

    fs::remove_file(disk.join("filler")).unwrap();
    let after = acknowledged + 1;
    eventually("writes to be taken again", async || put(&mut client, after).await).await;
    assert_eq!(get(&mut client, after).await, after.to_string());
    let (code, found) = status(port);
    assert_eq!((code, &found["problem"]), (Some(0), &Value::Null), "{found}");
    node.log_contains("the disk has space again").await;
    assert!(node.ended().is_none(), "{}", node.log());
}

#[tokio::test]
#[ignore = "needs the right to mount a disk of its own"]
async fn a_log_does_not_fill_a_disk_that_is_smaller_than_its_limit() {
    const SMALL_DISK_BYTES: u64 = 120 << 20;
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().join("node1");
    fs::create_dir(&data_dir).unwrap();
    let mut node = Node::start_on_small_disk("node1", &data_dir, "--port 0 --single-node", SMALL_DISK_BYTES);
    let mut client = client(node.port().await);
    let writes = (2 * SMALL_DISK_BYTES / VALUE_BYTES as u64) as u32;
    for number in 0..=writes {
        eventually("a write", async || put(&mut client, number).await).await;
    }
    assert_eq!(get(&mut client, writes).await, writes.to_string());
}

#[tokio::test]
#[ignore = "needs the right to mount a disk of its own"]
async fn deletes_free_a_disk_that_the_data_has_filled() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().join("node1");
    fs::create_dir(&data_dir).unwrap();
    let mut node = Node::start_on_small_disk("node1", &data_dir, "--port 0 --single-node", 120 << 20);
    let mut client = client(node.port().await);
    let insert = |number: u32| timed(calls::put(&format!("fresh{number}"), &"x".repeat(VALUE_BYTES)));
    // Beside two segments, 44 MiB fit twice.
    for number in 0..80 {
        eventually("an insert", async || client.put(insert(number)).await).await;
    }
    let mut refused = 0;
    for number in 80..120 {
        refused += u32::from(client.put(insert(number)).await.is_err());
    }
    assert!(refused >= 32, "{refused}");
    for number in 0..120 {
        let delete = proto::raft::DeleteRequest { key: format!("fresh{number}"), ..Default::default() };
        eventually("a delete", async || client.delete(timed(delete.clone())).await).await;
    }
    for number in 0..240 {
        eventually("a write", async || put(&mut client, number).await).await;
    }
}
