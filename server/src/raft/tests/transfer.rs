//! Leadership transfer (§3.10 of Ongaro's thesis), and leaders whose disk is full.

use super::cluster::{Cluster, id};
use crate::raft::{Message, Refused, RoleKind, TransferRefused};

fn three() -> Cluster {
    let mut cluster = Cluster::led(3, 11);
    cluster.run(3);
    cluster
}

fn asked(cluster: &Cluster, number: u64) -> bool {
    let asks = |envelope: &super::cluster::Envelope| matches!(envelope.message, Message::TimeoutNow { .. });
    cluster.wire.iter().any(|envelope| envelope.to == id(number) && asks(envelope))
}

#[test]
fn leadership_is_transferred_without_a_timeout_or_a_pre_vote() {
    let mut cluster = three();
    assert_eq!(cluster.node(1).core.transfer(Some(id(3))), Ok(id(3)));
    cluster.poll(id(1));
    cluster.settle();
    assert!(cluster.leads(3) && !cluster.leads(1), "no clock has ticked");
    assert_eq!(cluster.node(3).core.term(), 2);
}

#[test]
fn the_successor_is_asked_only_when_it_has_everything_on_its_disk() {
    let mut cluster = three();
    cluster.isolate(id(3));
    cluster.propose(1, "x");
    cluster.settle();
    cluster.rejoin(id(3));
    assert_eq!(cluster.node(1).core.transfer(Some(id(3))), Ok(id(3)));
    cluster.poll(id(1));
    for _ in 0..50 {
        assert!(!asked(&cluster, 3), "its disk is not done yet");
        if cluster.wire.is_empty() {
            break;
        }
        cluster.deliver(0);
    }
    cluster.settle();
    assert!(cluster.leads(3));
}

#[test]
fn proposals_are_refused_during_a_transfer() {
    let mut cluster = three();
    cluster.isolate(id(3));
    cluster.connect(id(1), id(3));
    cluster.node(1).core.transfer(Some(id(3))).unwrap();
    let refused = cluster.node(1).core.propose("y".into());
    assert_eq!(refused, Err(Refused::Transferring));
    assert_eq!(cluster.node(1).core.transfer(None), Err(TransferRefused::InProgress(id(3))));
    cluster.wire.clear();
    for _ in 0..31 {
        cluster.tick(id(1));
        cluster.wire.retain(|envelope| envelope.to != id(3));
        cluster.settle();
    }
    cluster.propose(1, "z");
}

#[test]
fn only_the_leader_can_transfer_and_only_to_an_eligible_node() {
    let mut cluster = three();
    assert_eq!(cluster.node(2).core.transfer(None), Err(TransferRefused::NotLeader(Some(id(1)))));
    assert_eq!(cluster.node(1).core.transfer(Some(id(1))), Err(TransferRefused::LeadsAlready));
    assert_eq!(cluster.node(1).core.transfer(Some(id(7))), Err(TransferRefused::NotAVoter));
    cluster.isolate(id(3));
    assert_eq!(cluster.node(1).core.transfer(Some(id(3))), Err(TransferRefused::NotConnected));
    cluster.isolate(id(2));
    assert_eq!(cluster.node(1).core.transfer(None), Err(TransferRefused::Nobody));
}

#[test]
fn a_request_to_take_over_counts_only_from_the_leader_of_this_term_and_not_for_a_leader() {
    let mut cluster = three();
    cluster.request(3, 2, Message::TimeoutNow { term: 1 });
    cluster.request(1, 2, Message::TimeoutNow { term: 9 });
    assert_eq!(cluster.node(2).core.role(), RoleKind::Follower);
    cluster.request(2, 1, Message::TimeoutNow { term: 1 });
    assert!(cluster.leads(1));
    cluster.request(1, 2, Message::TimeoutNow { term: 1 });
    assert_eq!(cluster.node(2).core.role(), RoleKind::Candidate);
}

#[test]
fn a_node_that_may_not_campaign_does_not_take_over() {
    let mut cluster = three();
    cluster.damage(2, 0);
    cluster.wire.clear();
    cluster.request(
        1,
        2,
        Message::Heartbeat(crate::raft::Heartbeat {
            term: 1,
            commit: 0,
            read_seq: 0,
            leader_commit: 0,
            confirmed: Default::default(),
        }),
    );
    cluster.request(1, 2, Message::TimeoutNow { term: 1 });
    assert_eq!(cluster.node(2).core.role(), RoleKind::Follower);
}

#[test]
fn a_leader_with_a_full_disk_refuses_writes_and_transfers_leadership() {
    let mut cluster = three();
    cluster.node(1).core.set_unfit(true);
    assert_eq!(cluster.node(1).core.propose("x".into()), Err(Refused::Unfit));
    cluster.run(10);
    assert_eq!(cluster.leaders().len(), 1);
    assert!(!cluster.leads(1));
}

#[test]
fn if_every_disk_is_full_the_leader_keeps_serving_reads() {
    let mut cluster = three();
    (2..=3).for_each(|node| cluster.node(node).core.set_unfit(true));
    cluster.run(5);
    cluster.node(1).core.set_unfit(true);
    cluster.run(100);
    assert!(cluster.leads(1));
    cluster.node(1).core.read(5).unwrap();
    cluster.poll(id(1));
    cluster.settle();
    assert_eq!(cluster.node(1).reads.last().map(|(token, _)| *token), Some(5));
}

/// Replicas hold the same data, so their disks fill up together. No leader knows at first that the other disks are full as well.
#[test]
fn leadership_settles_when_all_disks_are_full() {
    let mut cluster = three();
    for _ in 0..3 {
        let nodes = cluster.nodes.values_mut();
        nodes.for_each(|node| node.core.set_unfit(true));
        cluster.run(300);
        let leaders = cluster.leaders();
        assert_eq!(leaders.len(), 1);
        cluster.run(100);
        assert_eq!(cluster.leaders(), leaders, "the same leader in the same term");
        cluster.crash(leaders[0].0);
    }
}

#[test]
fn a_leader_with_a_full_disk_does_not_wait_for_a_successor_that_stands_still() {
    for paused in [2, 3] {
        let mut cluster = three();
        cluster.node(1).core.set_unfit(true);
        for _ in 0..40 {
            cluster.tick(id(1));
            cluster.wire.retain(|envelope| envelope.to != id(paused));
            cluster.settle();
        }
        assert!(!cluster.leads(1), "node {paused} is paused");
    }
}
