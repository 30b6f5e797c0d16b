//! Reads on followers and under leader leases (§6.4 of Ongaro's thesis).

use super::cluster::{Cluster, id};
use crate::raft::{Message, Refused};

fn three() -> Cluster {
    let mut cluster = Cluster::led(3, 11);
    cluster.run(3);
    cluster
}

/// Node 1 leads, and startup no longer delays elections.
fn three_with_leases() -> Cluster {
    let mut cluster = Cluster::adjusted(3, 11, |config| config.lease_ms = 100);
    (0..15).for_each(|_| (1..=3).for_each(|node| cluster.tick(id(node))));
    assert!(cluster.elect(1));
    cluster
}

/// Like `three_with_leases`, with a lease that started at 1000 ms.
fn three_with_a_lease() -> Cluster {
    let mut cluster = three_with_leases();
    cluster.node(1).core.set_clock(1000);
    cluster.run(3);
    cluster
}

#[test]
fn a_follower_serves_a_read_at_the_index_from_its_leader() {
    let mut cluster = three();
    cluster.node(3).core.read(1).unwrap();
    cluster.poll(id(3));
    let index = cluster.propose(1, "x");
    cluster.settle();
    cluster.node(3).core.read(2).unwrap();
    cluster.poll(id(3));
    cluster.settle();
    let reads = cluster.node(3).reads.clone();
    assert_eq!(reads.iter().map(|(token, _)| *token).collect::<Vec<_>>(), [1, 2]);
    assert!(reads[1].1 >= index, "the read must see a write acknowledged before it");
}

#[test]
fn a_leader_without_a_majority_confirms_no_read_of_a_follower() {
    let mut cluster = three();
    cluster.disconnect(id(1), id(2));
    cluster.disconnect(id(1), id(3));
    cluster.node(3).core.read(1).unwrap();
    cluster.poll(id(3));
    cluster.settle();
    assert!(cluster.node(3).reads.is_empty());
    (0..40).for_each(|_| cluster.tick(id(3)));
    assert_eq!(cluster.node(3).reads_failed, [1], "the read times out");
}

#[test]
fn a_follower_fails_pending_reads_when_the_leader_changes() {
    let mut cluster = three();
    cluster.node(3).core.read(1).unwrap();
    cluster.poll(id(3));
    cluster.isolate(id(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(2));
    assert_eq!(cluster.node(3).reads_failed, [1]);
    assert!(cluster.node(3).reads.is_empty());
}

#[test]
fn a_late_confirmation_of_an_earlier_term_counts_for_nothing() {
    let mut cluster = three();
    cluster.node(3).core.read(1).unwrap();
    cluster.poll(id(3));
    let asked = cluster.wire.iter().find_map(|envelope| match envelope.message {
        Message::ReadIndexRequest(request) => Some(request.id),
        _ => None,
    });
    let late = crate::raft::ReadIndexResponse { term: 0, id: asked.unwrap(), index: Some(1) };
    cluster.respond(1, 3, Message::ReadIndexResponse(late));
    assert_eq!((cluster.node(3).reads.len(), cluster.node(3).reads_failed.len()), (0, 1));
    cluster.settle();
    assert!(cluster.node(3).reads.is_empty(), "the real response is too late");
}

#[test]
fn only_the_leader_confirms_reads_of_followers() {
    let mut cluster = three();
    let ask = crate::raft::ReadIndexRequest { term: 1, id: 7 };
    cluster.request(3, 2, Message::ReadIndexRequest(ask));
    cluster.request(3, 1, Message::ReadIndexRequest(crate::raft::ReadIndexRequest { term: 0, id: 8 }));
    let refused = |envelope: &&super::cluster::Envelope| matches!(&envelope.message, Message::ReadIndexResponse(response) if response.index.is_none());
    assert_eq!(cluster.wire.iter().filter(refused).count(), 2);
    cluster.isolate(id(2));
    (0..40).for_each(|_| cluster.tick(id(2)));
    assert!(matches!(cluster.node(2).core.read(3), Err(Refused::NotLeader(_))));
}

#[test]
fn a_deposed_leader_refuses_pending_reads_of_followers() {
    let mut cluster = three();
    cluster.node(3).core.read(1).unwrap();
    cluster.poll(id(3));
    let ask = |envelope: &super::cluster::Envelope| matches!(envelope.message, Message::ReadIndexRequest(_));
    let at = cluster.wire.iter().position(ask).unwrap();
    cluster.deliver(at);
    cluster.wire.clear();
    cluster.request(
        2,
        1,
        Message::Heartbeat(crate::raft::Heartbeat {
            term: 2,
            commit: 0,
            read_seq: 0,
            leader_commit: 0,
            confirmed: Default::default(),
        }),
    );
    cluster.settle();
    assert_eq!(cluster.node(3).reads_failed, [1]);
}

#[test]
fn a_lease_begins_when_the_round_was_sent_and_ends_before_anybody_else_could_be_elected() {
    let mut cluster = three_with_a_lease();
    cluster.node(1).core.set_clock(1050);
    assert!(cluster.node(1).core.lease_read().is_some());
    cluster.node(1).core.set_clock(1099);
    assert!(cluster.node(1).core.lease_read().is_some());
    cluster.node(1).core.set_clock(1100);
    assert!(
        cluster.node(1).core.lease_read().is_none(),
        "the lease starts when the heartbeats are sent, not when they are answered"
    );
}

#[test]
fn without_answers_there_is_no_lease() {
    let mut cluster = three_with_a_lease();
    cluster.node(1).core.set_clock(1090);
    (0..3).for_each(|_| cluster.tick(id(1)));
    // Messages are lost without closing a connection.
    cluster.wire.clear();
    assert!(cluster.node(1).core.lease_read().is_some(), "the old lease is still valid");
    cluster.node(1).core.set_clock(1110);
    assert!(cluster.node(1).core.lease_read().is_none(), "unanswered rounds do not extend the lease");
    let mut off = three();
    off.node(1).core.set_clock(5);
    assert!(off.node(1).core.lease_read().is_none(), "leases are off by default");
}

#[test]
fn a_clock_that_goes_back_ends_the_lease() {
    let mut cluster = three_with_a_lease();
    cluster.node(1).core.set_clock(1050);
    assert!(cluster.node(1).core.lease_read().is_some());
    cluster.node(1).core.set_clock(40);
    assert!(
        cluster.node(1).core.lease_read().is_none(),
        "the old lease would last a second too long, even with a new leader"
    );
    cluster.run(3);
    assert!(cluster.node(1).core.lease_read().is_some(), "a new round was answered");
}

#[test]
fn a_lease_needs_a_long_enough_election_timeout_of_every_voter() {
    let mut cluster = three_with_a_lease();
    let mut holds_with = |timeout_ms| {
        let core = &mut cluster.node(1).core;
        core.set_min_election_timeout(id(3), timeout_ms);
        core.lease_read().is_some()
    };
    for (timeout_ms, holds) in [(150, true), (149, false), (0, false), (200, true)] {
        assert_eq!(holds_with(timeout_ms), holds, "{timeout_ms} ms");
    }
    let core = &mut cluster.node(1).core;
    core.min_election_timeout_ms.remove(&id(3));
    assert!(core.lease_read().is_none(), "node 3 has not reported a timeout");
}

#[test]
fn responses_from_before_a_disconnect_do_not_extend_a_lease() {
    let mut cluster = three_with_a_lease();
    assert!(cluster.node(1).core.lease_read().is_some());
    cluster.disconnect(id(1), id(3));
    assert!(cluster.node(1).core.lease_read().is_none());
    cluster.run(3);
    assert!(cluster.node(1).core.lease_read().is_some(), "the connected nodes have answered a new round");
}

#[test]
fn a_leadership_transfer_ends_the_lease() {
    let mut cluster = three_with_a_lease();
    assert!(cluster.node(1).core.lease_read().is_some());
    cluster.node(1).core.transfer(Some(id(2))).unwrap();
    assert!(cluster.node(1).core.lease_read().is_none());
}

#[test]
fn a_transfer_that_failed_ends_leases_for_the_rest_of_the_term() {
    let mut cluster = three_with_a_lease();
    cluster.node(1).core.transfer(Some(id(2))).unwrap();
    cluster.poll(id(1));
    // `TimeoutNow` is delayed for longer than the transfer lasts.
    let asks = |envelope: &super::cluster::Envelope| matches!(envelope.message, Message::TimeoutNow { .. });
    let late = cluster.wire.iter().position(asks).map(|at| cluster.wire.remove(at)).unwrap();
    cluster.run(40);
    cluster.node(1).core.set_clock(1050);
    cluster.run(3);
    assert!(!cluster.node(1).core.is_transferring() && cluster.leads(1));
    assert!(cluster.node(1).core.lease_read().is_none(), "`TimeoutNow` may still arrive");
    // When `TimeoutNow` arrives, the election does not wait for a lease to end.
    cluster.receive(late);
    cluster.settle();
    assert!(cluster.leads(2));
}

#[test]
fn with_leases_a_restarted_node_honours_what_it_may_have_granted() {
    let mut cluster = three_with_leases();
    cluster.run(3);
    cluster.isolate(id(1));
    cluster.crash(id(3));
    cluster.isolate(id(1));
    assert!(!cluster.elect(2), "node 3 may have granted a lease before the restart");
    (0..15).for_each(|_| cluster.tick(id(3)));
    assert!(cluster.elect(2));
}
