//! Whatever its clients do, a node stays within the budgets of `src/grpc/memory`, and serves the other clients.
use std::task::{Context, Waker};
use std::time::Duration;

use crate::client_frames::{connect, framed, head, peak_memory, receive};
use crate::client_streams::Batch;
use crate::common::calls::{batch_get, batch_put, get, put, results, serving_node};
use crate::common::{Cluster, WAIT_LIMIT, channel, client, eventually, outcome, timed};
use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use h2::SendStream;
use h2::client::{ResponseFuture, SendRequest};
use nix::sys::signal::Signal;
use prost::Message;
use proto::metadata;
use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::{GetClusterStatusRequest, ScanRequest, TakeSnapshotRequest, WatchRequest};
use tempfile::tempdir;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

const MIB: usize = 1 << 20;

async fn begin(http: &SendRequest<Bytes>, name: &str) -> (ResponseFuture, SendStream<Bytes>) {
    let mut http = http.clone().ready().await.unwrap();
    http.send_request(head(name, "10M"), false).unwrap()
}

/// Begins a put of which only the prefix is sent.
async fn announce(http: &SendRequest<Bytes>, length: usize) -> (ResponseFuture, SendStream<Bytes>) {
    let (response, mut sending) = begin(http, "Put").await;
    sending.send_data(framed(0, length, &[]).into(), false).unwrap();
    (response, sending)
}

async fn send(http: &SendRequest<Bytes>, name: &str, message: &impl Message) -> ResponseFuture {
    let (response, mut sending) = begin(http, name).await;
    let request = framed(0, message.encoded_len(), &message.encode_to_vec());
    sending.send_data(request.into(), true).unwrap();
    response
}

/// Fills the budget for requests with slow puts on 16 connections. They stall when the sender is dropped, and the task returns them.
async fn slow_puts(port: u16) -> (tokio::sync::mpsc::Sender<()>, JoinHandle<impl Send>) {
    let mut puts = Vec::new();
    for _ in 0..16 {
        let http = connect(("127.0.0.1", port)).await;
        puts.push(announce(&http, 4 * MIB).await);
        // The node has seen the prefix when it answers a later call.
        receive(send(&http, "GetClusterStatus", &GetClusterStatusRequest {}).await).await;
    }
    let (running, stop) = tokio::sync::mpsc::channel(1);
    let sending = tokio::spawn(async move {
        while !stop.is_closed() {
            for (_, put) in &mut puts {
                put.send_data(vec![0; 16 << 10].into(), false).unwrap();
            }
            sleep(Duration::from_millis(500)).await;
        }
        puts
    });
    (running, sending)
}

fn assert_exhausted(status: &Status) {
    let expected = (Code::ResourceExhausted, Some(metadata::NOT_EXECUTED));
    assert_eq!((status.code(), outcome(status)), expected, "{status}");
}

/// The first error among these calls. None of the responses before it is read.
async fn first_error(calls: &mut FuturesUnordered<ResponseFuture>) -> Status {
    let mut unread = Vec::new();
    loop {
        let next = timeout(WAIT_LIMIT, calls.next()).await.expect("an error in time");
        let response = next.unwrap().unwrap();
        match Status::from_header_map(response.headers()) {
            Some(status) => return status,
            None => unread.push(response),
        }
    }
}

fn from_the_start() -> WatchRequest {
    WatchRequest { start_index: 1, ..WatchRequest::default() }
}

#[tokio::test]
async fn large_requests_of_all_connections_share_one_budget_that_stalled_ones_lose() {
    let dir = tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let (running, sending) = slow_puts(port).await;
    let http = connect(("127.0.0.1", port)).await;
    let (at_prefix, mut rest) = announce(&http, MIB).await;
    let in_one_frame = send(&http, "Put", &put("k", &"x".repeat(5000))).await;
    for call in [at_prefix, in_one_frame] {
        assert_exhausted(&first_error(&mut [call].into_iter().collect()).await);
    }

    assert_eq!(receive(send(&http, "Put", &put("k", "v")).await).await.status, "0");
    let reset = rest.poll_reset(&mut Context::from_waker(Waker::noop()));
    assert!(reset.is_pending(), "many resets would cost the connection");
    client(port).scan(timed(ScanRequest::default())).await.unwrap();
    let (mut admin, mut health) = (AdminServiceClient::new(channel(port)), HealthClient::new(channel(port)));
    admin.take_snapshot(timed(TakeSnapshotRequest {})).await.unwrap();
    health.check(timed(HealthCheckRequest::default())).await.unwrap();

    drop(running);
    let _stalled = sending.await.unwrap();
    let mut writer = client(port);
    eventually("room for a large put", async || writer.put(timed(put("k", &"x".repeat(5000)))).await).await;
}

#[tokio::test]
async fn a_follower_without_room_for_clients_takes_large_entries() {
    let cluster = Cluster::start_with(2, "--election-timeout 2s").await;
    let follower = 1 - cluster.leader().await;
    let _slow = slow_puts(cluster.ports[follower]).await;
    let large = "x".repeat(64 << 10);
    cluster.client(1 - follower).put(timed(put("k", &large))).await.unwrap();
    assert_exhausted(&cluster.client(follower).put(timed(put("k", &large))).await.unwrap_err());
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_batch_stream_with_more_than_the_budget_is_held_back() {
    let cluster = Cluster::start_with(2, "--election-timeout 10s").await;
    let leader = cluster.leader().await;
    let mut batch = Batch::open(cluster.client(leader)).await;
    // A put without a key makes the message large, and does not reach the log.
    let message = |id| vec![batch_put(id, "k", b"v"), batch_put(100 + id, "", &vec![0; 4 * MIB])];
    let follower = cluster.nodes[1 - leader].as_ref().unwrap();
    follower.signal(Signal::SIGSTOP);
    for id in 0..24 {
        if timeout(Duration::from_secs(1), batch.send(message(id))).await.is_err() {
            follower.signal(Signal::SIGCONT);
            batch.send(message(id)).await;
        }
    }
    follower.signal(Signal::SIGCONT);
    let found = results(&mut batch.answers, 48).await;
    assert!(found[..24].iter().all(|result| result.done), "{found:?}");
}

#[tokio::test]
async fn streams_keep_no_buffer_of_a_large_message() {
    const STREAMS: u64 = 120;
    let dir = tempdir().unwrap();
    let (node, port) = serving_node(&dir).await;
    let mut client = client(port);
    client.put(timed(put("k", &"x".repeat(MIB)))).await.unwrap();
    let (before, mut open) = (peak_memory(node.pid()), Vec::new());
    for _ in 0..STREAMS {
        let mut watch = client.watch(from_the_start()).await.unwrap().into_inner();
        assert_eq!(watch.message().await.unwrap().unwrap().events.len(), 1);
        let mut batch = Batch::open(client.clone()).await;
        // A put without a key does not reach the log.
        batch.send(vec![batch_get(0, "k"), batch_put(1, "", &vec![1; MIB])]).await;
        assert!(results(&mut batch.answers, 2).await[0].done);
        open.push((watch, batch));
    }
    let grown = peak_memory(node.pid()) - before;
    assert!(grown < STREAMS * 2 / 3, "{grown} MiB");
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_unread_watches_of_all_connections_share_one_budget_that_stalled_ones_lose() {
    let dir = tempdir().unwrap();
    let (mut node, port) = serving_node(&dir).await;
    client(port).put(timed(put("k", &"x".repeat(MIB)))).await.unwrap();
    let (before, mut unread) = (peak_memory(node.pid()), Vec::new());
    for _ in 0..100 {
        let http = connect(("127.0.0.1", port)).await;
        for _ in 0..5 {
            unread.push(send(&http, "Watch", &from_the_start()).await);
        }
    }
    timeout(WAIT_LIMIT, client(port).get(get("absent"))).await.unwrap().unwrap();
    let mut watch = client(port).watch(from_the_start()).await.unwrap().into_inner();
    let news = timeout(WAIT_LIMIT, watch.message()).await.unwrap();
    assert_eq!(news.unwrap().unwrap().events.len(), 1);
    let grown = peak_memory(node.pid()) - before;
    assert!(grown < 256, "{grown} MiB");
    node.log_contains("has stopped reading its responses").await;
}

#[tokio::test]
async fn reads_are_refused_while_too_many_results_wait() {
    let dir = tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let mut batch = Batch::open(client(port)).await;
    batch.send((0..250).map(|id| batch_put(id, &format!("k{id}"), &[b'x'; 4000])).collect()).await;
    results(&mut batch.answers, 250).await;
    let (http, mut scans) = (connect(("127.0.0.1", port)).await, FuturesUnordered::new());
    for _ in 0..400 {
        scans.push(send(&http, "Scan", &ScanRequest::default()).await);
    }
    assert_exhausted(&first_error(&mut scans).await);
    client(port).get(timed(get("k1"))).await.unwrap();
}

#[tokio::test]
async fn open_calls_have_a_limit_that_leaves_each_connection_a_few() {
    let dir = tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let (mut calls, mut requests) = (FuturesUnordered::new(), Vec::new());
    for _ in 0..33 {
        let http = connect(("127.0.0.1", port)).await;
        for _ in 0..1024 {
            let (response, request) = begin(&http, "Put").await;
            calls.push(response);
            requests.push(request);
        }
    }
    assert_exhausted(&first_error(&mut calls).await);
    client(port).get_cluster_status(GetClusterStatusRequest {}).await.unwrap();
}
