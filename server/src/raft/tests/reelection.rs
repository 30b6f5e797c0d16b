//! Messages from an earlier term must not count when the same node leads again.

use super::cluster::{Cluster, Envelope, id};
use crate::raft::{Message, RoleKind};

/// Removes the messages between two nodes from the wire.
fn take(cluster: &mut Cluster, from: u64, to: u64) -> Vec<Envelope> {
    let wire = cluster.wire.drain(..);
    let (taken, left): (Vec<_>, Vec<_>) =
        wire.partition(|envelope| envelope.from == id(from) && envelope.to == id(to));
    cluster.wire = left;
    taken
}

/// Delivers the messages between two nodes and completes their disk requests.
fn deliver(cluster: &mut Cluster, from: u64, to: u64) {
    for envelope in take(cluster, from, to) {
        cluster.receive(envelope);
    }
    sync(cluster, &[from, to]);
}

fn sync(cluster: &mut Cluster, nodes: &[u64]) {
    for node in nodes {
        (0..4).for_each(|_| cluster.sync_one(id(*node)));
    }
}

#[test]
fn a_read_round_of_an_earlier_term_confirms_no_read() {
    let mut cluster = Cluster::led(3, 7);
    cluster.run(5);
    for token in 1..=5 {
        cluster.node(1).core.read(token).unwrap();
        cluster.poll(id(1));
        cluster.settle();
    }
    assert_eq!(cluster.node(1).reads.len(), 5);
    cluster.propose(1, "a");
    let appends =
        |envelope: &Envelope| envelope.to == id(2) && matches!(envelope.message, Message::AppendRequest(_));
    let at = cluster.wire.iter().position(appends).unwrap();
    let late = cluster.wire.remove(at);
    cluster.settle();
    for _ in 0..40 {
        if !cluster.leads(1) {
            break;
        }
        cluster.tick(id(1));
        cluster.wire.clear();
    }
    assert!(!cluster.leads(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(1));
    // The append from its first term arrives only now. Its round number is higher than any of the new term.
    cluster.receive(late);
    cluster.settle();
    assert!(cluster.leads(1));
    cluster.isolate(id(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(3));
    let index = cluster.propose(3, "b");
    cluster.settle();
    assert!(cluster.node(3).core.commit() >= index);
    assert!(cluster.leads(1), "it has not heard of the new leader yet");
    cluster.node(1).reads.clear();
    cluster.node(1).core.read(99).unwrap();
    cluster.poll(id(1));
    let reads = &cluster.node(1).reads;
    assert!(reads.is_empty(), "no quorum has confirmed these reads: {reads:?}");
}

#[test]
fn a_node_that_extended_a_lease_rejects_other_candidates_in_later_terms() {
    let mut cluster = Cluster::adjusted(3, 11, |config| config.lease_ms = 100);
    let clock = |cluster: &mut Cluster, now_ms| cluster.node(1).core.set_clock(now_ms);
    clock(&mut cluster, 1000);
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(1));
    cluster.run(6);
    let term = cluster.node(1).core.term();
    // Node 1 is not heard for a while, and both others start a pre-vote. The one from node 2 to node 3 is delayed.
    let campaign = |cluster: &mut Cluster, node| {
        for _ in 0..40 {
            if cluster.node(node).core.role() == RoleKind::PreCandidate {
                return;
            }
            cluster.tick(id(node));
        }
        panic!("no pre-vote after 40 ticks");
    };
    campaign(&mut cluster, 2);
    let slow = take(&mut cluster, 2, 3);
    cluster.wire.clear();
    campaign(&mut cluster, 3);
    deliver(&mut cluster, 3, 2);
    deliver(&mut cluster, 2, 3);
    assert_eq!(cluster.node(3).core.term(), term + 1, "node 3 requests votes");
    let ballot = take(&mut cluster, 3, 2);
    cluster.wire.clear();
    // Node 2 hears from node 1 again, and its responses give node 1 a new lease.
    clock(&mut cluster, 2000);
    for _ in 0..4 {
        cluster.tick(id(1));
        deliver(&mut cluster, 1, 2);
        deliver(&mut cluster, 2, 1);
    }
    assert!(cluster.node(1).core.lease_read().is_some());
    // Node 1 is now cut off, and no time passes. Node 2 learns of the later term and receives the vote request.
    cluster.wire.clear();
    slow.into_iter().for_each(|envelope| cluster.receive(envelope));
    deliver(&mut cluster, 3, 2);
    assert_eq!(cluster.node(2).core.term(), term + 1);
    ballot.into_iter().for_each(|envelope| cluster.receive(envelope));
    for _ in 0..6 {
        deliver(&mut cluster, 2, 3);
        deliver(&mut cluster, 3, 2);
    }
    assert!(!cluster.leads(3), "node 1 still holds a lease");
}
