//! The client against a store with redirects, rejections, stalls and crashes.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use engine::client::{Client, ClientOptions, Reads, Route};
use record::OutcomeKind;
use stores::outcome::{Answer, OperationResult, Outcome};

use crate::common::*;

const NO_LEADER: usize = 100;

fn soon() -> Instant {
    Instant::now() + TEST_TIMEOUT
}

fn within(limit: Duration) -> Instant {
    Instant::now() + limit
}

fn kind(result: &OperationResult) -> (&'static str, Option<OutcomeKind>) {
    match &result.outcome {
        Outcome::Ok(_) => ("ok", None),
        Outcome::Failed(failure) => ("failed", Some(failure.kind)),
        Outcome::Unknown(failure) => ("unknown", Some(failure.kind)),
    }
}

/// Repeats a put until every node has rejected it. On a busy machine the deadline may expire during an attempt, and
/// then the outcome is rightly unknown. The put must never succeed.
async fn put_until_rejected(client: &Client) -> OperationResult {
    let deadline = soon();
    loop {
        let put = client.put("k", "1", within(Duration::from_millis(250))).await;
        match kind(&put) {
            ("failed", Some(OutcomeKind::Unavailable | OutcomeKind::NotLeader | OutcomeKind::Refused)) => {
                return put;
            }
            (_, Some(OutcomeKind::TimeoutClient)) => assert!(Instant::now() < deadline),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn every_operation_works() {
    let stub = Stub::start(1).await;
    let client = stub.client();
    let put = client.put("a", "1", soon()).await;
    assert_eq!(put.answer(), Some(&Answer::Written { index: 1 }));
    assert_eq!((put.node.as_deref(), put.term), (Some("n0"), Some(7)));
    let read = client.get("a", soon()).await;
    assert_eq!(read.answer(), Some(&Answer::Read { value: Some("1".into()), index: 1 }));
    let swap = client.cas("a", Some("1"), "2", soon()).await;
    assert_eq!(swap.answer(), Some(&Answer::Swapped { index: 2 }));
    let miss = client.cas("a", None, "3", soon()).await;
    assert_eq!(miss.answer(), Some(&Answer::Mismatch { current: Some("2".into()), index: 2 }));
    let delete = client.delete("a", soon()).await;
    assert_eq!(delete.answer(), Some(&Answer::Deleted { index: 3, existed: true }));
    let read = client.get("a", soon()).await;
    assert_eq!(read.answer(), Some(&Answer::Read { value: None, index: 3 }));
    let fresh = client.cas("b", None, "1", soon()).await;
    assert_eq!(fresh.answer(), Some(&Answer::Swapped { index: 4 }));
}

#[tokio::test]
async fn the_client_follows_the_leader() {
    let stub = Stub::start(3).await;
    stub.lead(2);
    let client = stub.client();
    // No leader is known yet, so the client tries the nodes in turn.
    let first = client.put("k", "1", soon()).await;
    assert!(first.is_ok() && first.redirects + first.retries > 0);
    assert_eq!(first.node.as_deref(), Some("n2"));
    let second = client.put("k", "2", soon()).await;
    assert_eq!((second.is_ok(), second.redirects, second.retries), (true, 0, 0));
    // Now the node IDs are known, and a leader hint is enough.
    assert!(client.presence_of_all(TEST_TIMEOUT).await.iter().all(Result::is_ok));
    for leader in [0, 1, 2, 1] {
        stub.lead(leader);
        let moved = client.put("k", "3", soon()).await;
        assert_eq!((moved.is_ok(), moved.redirects, moved.retries), (true, 1, 0), "to {leader}");
        assert_eq!(client.preferred(), leader);
    }
}

#[tokio::test]
async fn probing_all_nodes_finds_their_ids_and_the_leader() {
    let stub = Stub::start(3).await;
    stub.lead(1);
    let client = stub.client();
    let answers = client.presence_of_all(TEST_TIMEOUT).await;
    assert_eq!(answers.len(), 3);
    let known: Vec<_> = client.endpoints().into_iter().map(|(_, id)| id.unwrap().to_string()).collect();
    assert_eq!(known, ["n0", "n1", "n2"]);
    let put = client.put("k", "1", soon()).await;
    assert_eq!((put.redirects, put.retries), (0, 0));
    assert_eq!(answers[2].as_ref().unwrap().node, "n2");
}

#[tokio::test]
async fn operations_wait_out_an_election() {
    let stub = Stub::start(3).await;
    stub.lead(NO_LEADER);
    let client = stub.client();
    let start_election = async {
        until(|| stub.cluster.refused.load(Ordering::SeqCst) >= 3).await;
        stub.lead(1);
    };
    let (put, ()) = tokio::join!(client.put("k", "1", soon()), start_election);
    assert!(put.is_ok() && put.retries >= 3, "{put:?}");
    assert_eq!(stub.executed(), 1);
}

#[tokio::test]
async fn an_operation_rejected_by_all_nodes_was_not_executed() {
    let stub = Stub::start(3).await;
    stub.lead(NO_LEADER);
    let client = stub.client();
    put_until_rejected(&client).await;
    assert_eq!(stub.executed(), 0);
}

#[tokio::test]
async fn operations_with_an_unknown_outcome_are_not_retried() {
    let stub = Stub::start(3).await;
    stub.set(Fault::UnknownAfterExecuting);
    let client = stub.client();
    let put = client.put("k", "1", soon()).await;
    assert_eq!(kind(&put), ("unknown", Some(OutcomeKind::Unsure)));
    assert_eq!(stub.executed(), 1, "executed exactly once");
    let swap = client.cas("k", Some("1"), "2", soon()).await;
    assert!(matches!(kind(&swap), ("unknown", _)));
    // A read has no effect, so it fails without a response.
    let read = client.get("k", soon()).await;
    assert_eq!(kind(&read), ("failed", Some(OutcomeKind::Unsure)));
}

#[tokio::test]
async fn an_error_without_an_outcome_is_unknown_for_a_write() {
    let stub = Stub::start(1).await;
    stub.set(Fault::Unlabelled);
    let client = stub.client();
    let arrived = || stub.cluster.arrived.load(Ordering::SeqCst);
    assert_eq!(kind(&client.put("k", "1", soon()).await), ("unknown", Some(OutcomeKind::Unlabelled)));
    assert_eq!(arrived(), 1);
    assert_eq!(kind(&client.get("k", soon()).await), ("failed", Some(OutcomeKind::Unlabelled)));
    assert_eq!(arrived(), 2);
}

#[tokio::test]
async fn overload_is_retried_at_the_same_node() {
    let stub = Stub::start(3).await;
    stub.set(Fault::OverloadedFor(3));
    let put = stub.client().put("k", "1", soon()).await;
    assert_eq!((put.is_ok(), put.redirects, put.retries), (true, 0, 3));
    assert_eq!(stub.nodes[0].arrived.load(Ordering::SeqCst), 4);
}

#[tokio::test]
async fn a_silent_node_costs_a_single_timeout() {
    let stub = Stub::start(1).await;
    let (server, silent) = silent_address().await;
    let endpoints = [silent, stub.endpoints()[0].clone()];
    let deadline = testkit::Deadline::start();
    // On a busy machine, the time may be over before the put is sent.
    let client = loop {
        let client = Client::connect(&endpoints, ClientOptions::default()).unwrap();
        let lost = client.put("k", "1", within(Duration::from_millis(300))).await;
        if kind(&lost) == ("unknown", Some(OutcomeKind::TimeoutClient)) {
            break client;
        }
        tokio::time::sleep(deadline.pause("a put to time out", &lost)).await;
    };
    for n in 0..20 {
        let put = client.put("k", &n.to_string(), soon()).await;
        assert_eq!((put.is_ok(), put.retries), (true, 0), "{put:?}");
    }
    server.abort();
}

#[tokio::test]
async fn a_refused_connection_is_a_definite_failure() {
    let (_socket, refusing) = refusing_address();
    let alone = Client::connect(std::slice::from_ref(&refusing), ClientOptions::default()).unwrap();
    put_until_rejected(&alone).await;

    let stub = Stub::start(1).await;
    let endpoints = [refusing, stub.endpoints()[0].clone()];
    let client = Client::connect(&endpoints, ClientOptions::default()).unwrap();
    let put = client.put("k", "1", soon()).await;
    assert!(put.is_ok() && put.retries == 1, "{put:?}");
}

#[tokio::test]
async fn a_dead_node_behind_a_proxy_makes_few_operations_unknown() {
    let stub = Stub::start(1).await;
    let (proxy, closing) = closing_address().await;
    let endpoints = [closing, stub.endpoints()[0].clone()];
    let options = ClientOptions { route: Route::RoundRobin, ..ClientOptions::default() };
    let client = Client::connect(&endpoints, options).unwrap();
    let mut unknown = 0;
    for n in 0..40 {
        match kind(&client.put("k", &n.to_string(), soon()).await) {
            ("ok", _) => {}
            ("unknown", Some(OutcomeKind::Transport)) => unknown += 1,
            other => panic!("{other:?}"),
        }
    }
    assert!(unknown <= 1, "{unknown} of 40");
    proxy.abort();
}

#[tokio::test]
async fn a_node_that_comes_back_is_used_again() {
    let stub = Stub::start(1).await;
    let client = stub.client();
    // Without an open connection, the next put might never be sent.
    assert!(client.put("k", "0", soon()).await.is_ok());
    stub.freeze(true);
    let lost = client.put("k", "1", within(Duration::from_millis(100))).await;
    assert!(!lost.is_ok(), "{lost:?}");
    stub.freeze(false);
    assert!(client.put("k", "2", soon()).await.is_ok());
}

#[tokio::test]
async fn leader_hints_are_dialled_only_if_allowed() {
    let stub = Stub::start(2).await;
    stub.lead(1);
    let only_the_follower = &stub.endpoints()[..1];
    let strict = Client::connect(only_the_follower, ClientOptions::default()).unwrap();
    let deadline = soon();
    let reason = loop {
        match put_until_rejected(&strict).await.outcome {
            Outcome::Failed(failure) if failure.kind == OutcomeKind::NotLeader => break failure.detail,
            // The follower was too busy to refuse the operation.
            _ => assert!(Instant::now() < deadline),
        }
    };
    assert_eq!(reason, unnamed_leader(1, &stub.endpoints()[1]));
    assert_eq!(stub.nodes[1].arrived.load(Ordering::SeqCst), 0);

    let options = ClientOptions { dial_hints: true, ..ClientOptions::default() };
    let free = Client::connect(only_the_follower, options).unwrap();
    let put = free.put("k", "1", soon()).await;
    assert_eq!((put.is_ok(), put.redirects), (true, 1), "{put:?}");
    assert_eq!(free.endpoints().len(), 1, "hinted addresses are not endpoints");
}

/// The other endpoint may be the leader at another address.
#[tokio::test]
async fn a_leader_is_not_called_unnamed_while_an_endpoint_is_unknown() {
    let stub = Stub::start(2).await;
    stub.lead(1);
    let (_socket, refusing) = refusing_address();
    let endpoints = [stub.endpoints()[0].clone(), refusing];
    let client = Client::connect(&endpoints, ClientOptions::default()).unwrap();
    let put = put_until_rejected(&client).await;
    assert!(
        matches!(&put.outcome, Outcome::Failed(failure) if !failure.detail.contains("--endpoints")),
        "{put:?}"
    );
}

#[tokio::test]
async fn round_robin_uses_all_nodes_in_turn() {
    let stub = Stub::start(3).await;
    let options = ClientOptions { route: Route::RoundRobin, ..ClientOptions::default() };
    let client = Client::connect(&stub.endpoints(), options).unwrap();
    client.presence_of_all(TEST_TIMEOUT).await;
    for n in 0..9 {
        assert!(client.put("k", &n.to_string(), soon()).await.is_ok());
    }
    for node in &stub.nodes[1..] {
        assert_eq!(node.arrived.load(Ordering::SeqCst), 3);
    }
}

#[tokio::test]
async fn a_separate_read_route_does_not_affect_writes() {
    let stub = Stub::start(3).await;
    let options = ClientOptions {
        read_route: Some(Route::RoundRobin),
        reads: Reads::Serializable,
        names: vec!["one".into(), "two".into()],
        ..ClientOptions::default()
    };
    let client = Client::connect(&stub.endpoints(), options).unwrap();
    let mut readers = Vec::new();
    for n in 0..9 {
        assert!(client.put("k", &n.to_string(), soon()).await.is_ok());
        let read = client.get("k", soon()).await;
        assert_eq!((read.is_ok(), read.redirects), (true, 0), "{read:?}");
        readers.push(read.node.unwrap().to_string());
    }
    // The configured names, and the node's own ID if there is none.
    assert_eq!(readers[..4], ["one", "two", "n2", "one"]);
    let arrived: Vec<u64> = stub.nodes.iter().map(|node| node.arrived.load(Ordering::SeqCst)).collect();
    assert_eq!(arrived, [9 + 3, 3, 3]);
}

#[tokio::test]
async fn leader_hints_to_a_dead_node_are_ignored_until_it_is_back() {
    let stub = Stub::start(3).await;
    let proxy = Proxy::start(&stub.endpoints()[0]).await;
    let endpoints = [vec![proxy.address.clone()], stub.endpoints()[1..].to_vec()].concat();
    let client = Client::connect(&endpoints, ClientOptions::default()).unwrap();
    assert!(client.presence_of_all(TEST_TIMEOUT).await.iter().all(Result::is_ok));
    assert!(client.put("k", "0", soon()).await.is_ok());
    let executed = stub.executed();
    // The other nodes still consider n0 the leader. The first operation may be lost with the broken connection.
    proxy.cut(true);
    let first = client.put("k", "1", within(Duration::from_millis(300))).await;
    assert!(!first.is_ok());
    for _ in 0..5 {
        let put = put_until_rejected(&client).await;
        assert_eq!(put.redirects, 0, "{put:?}");
    }
    assert_eq!(stub.executed(), executed);
    proxy.cut(false);
    let back = client.put("k", "3", soon()).await;
    assert!(back.is_ok(), "{back:?}");
}
