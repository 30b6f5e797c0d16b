//! Authentication of peers: unknown callers learn nothing useful, nodes with a token accept only peers that send it, and a peer that
//! violates the protocol is disconnected without harm to the node.

use crate::common;
use std::fs;
use std::path::Path;

use crate::common::calls::hello;
use crate::common::{Cluster, Node, ports};
use proto::peer::message::Kind;
use proto::peer::peer_service_client::PeerServiceClient;
use proto::peer::{Frame, Heartbeat, Hello, Message, SnapshotFrame, SnapshotOffer, snapshot_frame};
use tempfile::tempdir;
use tokio_stream::StreamExt as _;
use tonic::{Code, Request, Status, Streaming};

fn with_token<T>(message: T, token: Option<&str>) -> Request<T> {
    let mut request = Request::new(message);
    if let Some(token) = token {
        let value = format!("Bearer {token}").parse().unwrap();
        request.metadata_mut().insert("authorization", value);
    }
    request
}

/// Opens a stream to a node as a peer would, sends the handshake and then `messages`, and leaves it open.
async fn exchange(
    port: u16,
    hello: Hello,
    messages: Vec<Kind>,
    token: Option<&str>,
) -> Result<Streaming<Frame>, Status> {
    let first = Frame { hello: Some(hello), ..Default::default() };
    let messages = messages.into_iter().map(|kind| Message { kind: Some(kind) });
    let second = Frame { messages: messages.collect(), ..Default::default() };
    let frames = tokio_stream::iter([first, second]).chain(tokio_stream::pending());
    let mut client = PeerServiceClient::new(common::channel(port));
    Ok(client.exchange(with_token(frames, token)).await?.into_inner())
}

/// Offers a snapshot, as a peer would.
async fn offer(port: u16, token: Option<&str>) -> Status {
    let offer = SnapshotOffer {
        hello: Some(hello("node2", 5)),
        term: 1,
        last_term: 1,
        last_index: 1,
        snapshot_id: 1,
        total_bytes: 1,
    };
    let frame = SnapshotFrame { kind: Some(snapshot_frame::Kind::Offer(offer)) };
    let mut client = PeerServiceClient::new(common::channel(port));
    let offered = client.send_snapshot(with_token(tokio_stream::iter([frame]), token)).await;
    offered.map_or_else(|status| status, |_| Status::ok("it was taken"))
}

/// The final status of a stream.
async fn end(mut answers: Streaming<Frame>) -> Status {
    loop {
        match tokio::time::timeout(common::WAIT_LIMIT, answers.message())
            .await
            .expect("the node ends the stream")
        {
            Ok(Some(_)) => {}
            Ok(None) => return Status::ok("the stream ended"),
            Err(status) => return status,
        }
    }
}

/// The store ID in a data directory.
fn store_in(data_dir: &Path) -> u64 {
    let text = fs::read_to_string(data_dir.join("identity")).unwrap();
    u64::from_str_radix(text.split(' ').next().unwrap(), 16).unwrap()
}

#[tokio::test]
async fn a_stranger_learns_no_store_number() {
    let dir = tempdir().unwrap();
    let line = format!("--port 0 --peers localhost:{}", ports::take(1)[0]);
    let mut node = Node::start("node1", &dir.path().join("node1"), &line);
    let port = node.port().await;
    let mut answers = exchange(port, hello("node2", 5), Vec::new(), None).await.unwrap();
    let welcome = answers.message().await.unwrap().unwrap().welcome.unwrap();
    assert_eq!((welcome.node_id.as_str(), welcome.accepted), ("node1", false));
    assert_eq!(welcome.store_id, 0);

    let cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    let known = store_in(&cluster.data_dir(1));
    // Since version 4, the code tells the caller that another process has its name.
    for (protocol_version, code) in [(3, Code::FailedPrecondition), (4, Code::AlreadyExists)] {
        let hello = Hello { protocol_version, ..hello("node2", known ^ 1) };
        // While node2 is too busy to answer for its name, the caller may retry.
        let status = common::eventually("a refusal", async || {
            let answers = exchange(cluster.ports[0], hello.clone(), Vec::new(), None).await;
            answers.err().ok_or("it may retry")
        })
        .await;
        assert_eq!(status.code(), code, "{status}");
        assert!(status.message().contains("another store"), "{status}");
        assert!(
            !status.message().contains(&format!("{known:016x}")),
            "with it the caller could use the name: {status}"
        );
    }
}

#[tokio::test]
async fn whoever_claims_the_leaders_term_is_shown_the_door_and_the_leader_stays() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    let leader = cluster.leader().await;
    let other = (leader + 1) % 3;
    let term = cluster.status(leader).await.unwrap().header.unwrap().term;
    let forged = Kind::Heartbeat(Heartbeat { term, commit: 0, ..Heartbeat::default() });
    // With everything that identifies a node where there is neither a token nor TLS.
    let hello = hello(&cluster.name(other), store_in(&cluster.data_dir(other)));
    let answers = exchange(cluster.ports[leader], hello, vec![forged], None).await;
    let status = end(answers.unwrap()).await;
    assert_eq!(status.code(), Code::InvalidArgument, "{status}");
    assert!(status.message().contains("claims to lead term"), "{status}");
    let node = cluster.node(leader);
    node.log_contains("protocol violation by a peer").await;
    assert!(node.ended().is_none(), "{}", node.log());
    cluster.cluster_client().put("k", "w").await;
    let output = common::server(&format!("ctl --endpoint {} status", cluster.address(leader)));
    let said = common::said(&output);
    assert!(output.status.code() == Some(1) && said.contains("violate the protocol"), "{said}");
}

#[tokio::test]
async fn nodes_with_a_token_replicate_and_take_nobody_for_a_node_who_does_not_bring_it() {
    let dir = tempdir().unwrap();
    let file = common::token_file(&dir, "token", "open-sesame");
    let mut cluster = Cluster::start_with(3, &format!("--admin-token-file {}", file)).await;
    cluster.cluster_client().put("k", "v").await;
    cluster.converge().await;
    cluster.all_have_met().await;
    let port = cluster.ports[0];
    for (token, told) in [(None, "without the token"), (Some("theirs"), "with another token")] {
        let exchanged = exchange(port, hello("node2", 5), Vec::new(), token).await;
        for status in [exchanged.unwrap_err(), offer(port, token).await] {
            assert_eq!(status.code(), Code::Unauthenticated, "{status}");
            assert!(status.message().contains(told), "{status}");
        }
        cluster.node(0).log_contains(told).await;
    }
    let offered = offer(port, Some("open-sesame")).await;
    assert_eq!(
        offered.code(),
        Code::FailedPrecondition,
        "past the token, another store is another store: {offered}"
    );
    let log = cluster.node(0).log();
    assert_eq!(log.matches("without the token").count(), 1, "said once: {log}");
    assert!(!log.contains("open-sesame"), "{log}");
}

#[tokio::test]
async fn a_node_without_the_token_of_its_cluster_is_told_what_it_lacks() {
    let dir = tempdir().unwrap();
    let ports = ports::take(2);
    let start = |at: usize, flags: &str| {
        let name = format!("node{}", at + 1);
        let line = format!("--port {} --peers localhost:{} {flags}", ports[at], ports[1 - at]);
        Node::start(&name, &dir.path().join(&name), &line)
    };
    let file = common::token_file(&dir, "token", "ours");
    let mut with = start(0, &format!("--admin-token-file {}", file));
    let mut without = start(1, "");
    let advice = "start all nodes with the same --admin-token-file";
    with.log_contains(advice).await;
    without.log_contains(advice).await;
    for node in [&with, &without] {
        let log = node.log();
        let line = log.lines().find(|line| line.contains(advice)).unwrap();
        assert!(line.contains("ERROR"), "{line}");
    }
    without.kill();
    let mut without = start(1, &format!("--admin-token-file {}", file));
    without.log_contains("link up").await;
}
