//! Many connections and large values keep a node within its configured limits.
use std::net::TcpStream;

use crate::common::{Client, calls, client, eventually, lone_node_with, status_of, timed};
use tonic::Status;

async fn put(client: &mut Client, key: &str, bytes: usize) -> Result<(), Status> {
    let request = calls::put(key, &"x".repeat(bytes));
    client.put(timed(request)).await.map(drop)
}

#[tokio::test]
async fn a_crowd_of_idle_connections_does_not_take_the_files_that_the_log_needs() {
    let dir = tempfile::tempdir().unwrap();
    let (mut node, port) = lone_node_with(&dir, "--max-connections 16").await;
    let mut client = client(port);
    eventually("the first write", async || put(&mut client, "k", 10).await).await;
    let crowd: Vec<_> = (0..200).map(|_| TcpStream::connect(("127.0.0.1", port)).unwrap()).collect();
    node.log_contains("the limit (--max-connections)").await;
    for command in ["status", "member list"] {
        let said = crate::common::said(&crate::common::server(&format!(
            "ctl --endpoint 127.0.0.1:{port} {command}"
        )));
        assert!(said.contains("--max-connections") && !said.contains("--tls-ca"), "{said}");
    }
    // More than a segment of the log holds, so new files are needed meanwhile.
    for number in 0..40 {
        let key = format!("k{}", number % 4);
        put(&mut client, &key, 1000 << 10).await.unwrap();
    }
    assert!(node.ended().is_none(), "{}", node.log());
    drop(crowd);
}

#[tokio::test]
async fn large_values_make_a_snapshot_long_before_there_are_many_entries() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = lone_node_with(&dir, "--snapshot-bytes 4000000").await;
    let mut client = client(port);
    eventually("the first write", async || put(&mut client, "k", 10).await).await;
    for _ in 0..20 {
        put(&mut client, "k", 1000 << 10).await.unwrap();
    }
    eventually("the log to be shortened to a quarter of the bytes", async || {
        let status = status_of(client.clone()).await.unwrap();
        let left = status.last_index - status.log_start_index;
        (status.snapshot_index > 0 && left <= 8).then_some(()).ok_or(left)
    })
    .await;
}
