//! Recovery of a node that has lost acknowledged entries: protocol-aware recovery after Alagappan et al. (FAST '18), for a log
//! that records how much it may have acknowledged.

use super::cluster::{Cluster, id};
use crate::raft::{HardState, Heartbeat, Message, Position, VoteRequest};

/// Three nodes with ten entries. Node 3 then loses all but three.
fn one_damaged() -> Cluster {
    let mut cluster = Cluster::led(3, 4);
    for _ in 0..10 {
        cluster.propose(1, "x");
    }
    cluster.run(5);
    cluster.damage(3, 3);
    cluster
}

fn is_recovering(cluster: &Cluster, number: u64) -> bool {
    cluster.nodes[&id(number)].core.suspect().is_some()
}

#[test]
fn a_damaged_node_recovers_with_entries_from_the_leader() {
    let mut cluster = one_damaged();
    assert!(is_recovering(&cluster, 3));
    cluster.run(10);
    assert!(!is_recovering(&cluster, 3));
    assert_eq!(cluster.node(3).core.last(), cluster.node(1).core.last());
    cluster.crash(id(3));
    assert!(!is_recovering(&cluster, 3), "the recovery is on disk");
    cluster.isolate(id(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(3) || cluster.elect(2));
}

#[test]
fn a_damaged_node_votes_only_for_those_who_have_what_it_lost() {
    let mut cluster = one_damaged();
    cluster.isolate(id(3));
    let ask =
        |index| VoteRequest { term: 5, last: Position { term: 1, index }, pre_vote: false, transfer: false };
    let lost = cluster.node(1).core.last().index;
    cluster.request(2, 3, Message::VoteRequest(ask(lost - 1)));
    cluster.settle();
    assert_eq!(
        cluster.hard_state_on_disk(3).vote,
        None,
        "the candidate has more than node 3 now, but less than node 3 acknowledged"
    );
    cluster.request(2, 3, Message::VoteRequest(ask(lost)));
    cluster.settle();
    assert_eq!(cluster.hard_state_on_disk(3).vote, Some(id(2)));
}

#[test]
fn a_damaged_node_never_campaigns() {
    let mut cluster = one_damaged();
    (0..500).for_each(|_| cluster.tick(id(3)));
    assert_eq!(cluster.node(3).core.term(), 1);
}

/// Without recovery: nodes 1 and 3 acknowledge an entry, node 3 loses it, and nodes 2 and 3 elect a leader without it.
#[test]
fn damage_does_not_lose_what_was_committed_with_the_damaged_nodes_copy() {
    let mut cluster = Cluster::led(3, 4);
    cluster.run(3);
    cluster.isolate(id(2));
    let index = cluster.propose(1, "only on 1 and 3");
    cluster.settle();
    assert!(cluster.node(1).core.commit() >= index);
    cluster.isolate(id(1));
    cluster.rejoin(id(2));
    cluster.isolate(id(1));
    cluster.damage(3, index - 1);
    cluster.isolate(id(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(!cluster.elect(2) && !cluster.elect(3), "no leader without node 1");
    cluster.rejoin(id(1));
    cluster.run(100);
    assert_eq!(cluster.leaders().len(), 1);
    for node in 1..=3 {
        let kept = cluster.node(node).applied.iter().any(|entry| entry.payload == "only on 1 and 3");
        assert!(kept, "node {node}");
    }
}

#[test]
fn a_later_leader_with_a_shorter_log_completes_the_recovery() {
    let mut cluster = Cluster::led(3, 4);
    cluster.run(3);
    // Uncommitted entries that only node 1 had and then lost.
    cluster.isolate(id(1));
    for _ in 0..10 {
        cluster.propose(1, "x");
    }
    cluster.settle();
    cluster.forget_the_leader(&[2, 3]);
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(2));
    cluster.run(3);
    cluster.damage(1, 1);
    assert!(is_recovering(&cluster, 1));
    cluster.run(40);
    assert!(
        !is_recovering(&cluster, 1),
        "an entry of a later term proves that everything before it is restored"
    );
}

#[test]
fn a_snapshot_completes_the_recovery() {
    let mut cluster = one_damaged();
    cluster.compact(1, 0);
    cluster.compact(2, 0);
    cluster.run(10);
    assert!(!is_recovering(&cluster, 3));
    assert_eq!(cluster.node(3).applied.len() as u64, cluster.node(1).core.commit());
}

/// The node loses its whole disk, so the lost amount is unknown.
#[test]
fn a_node_that_lost_its_state_does_not_vote_until_it_has_recovered() {
    let mut cluster = Cluster::led(3, 4);
    cluster.run(3);
    cluster.isolate(id(2));
    let index = cluster.propose(1, "only on 1 and 3");
    cluster.settle();
    assert!(cluster.node(1).core.commit() >= index);
    cluster.restart_from(3, HardState::default(), Vec::new());
    cluster.isolate(id(1));
    cluster.rejoin(id(2));
    cluster.isolate(id(1));
    cluster.node(3).core.mark_state_lost();
    assert!(!cluster.node(3).core.state_loss_is_durable());
    cluster.poll(id(3));
    cluster.settle();
    assert!(cluster.node(3).core.state_loss_is_durable());
    cluster.crash(id(3));
    assert!(cluster.node(3).core.state_loss_is_durable(), "the loss is on disk");
    cluster.isolate(id(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(!cluster.elect(2) && !cluster.elect(3), "no leader without node 1");
    cluster.rejoin(id(1));
    cluster.run(100);
    assert_eq!(cluster.leaders().len(), 1);
    assert!(!is_recovering(&cluster, 3));
    let last = cluster.node(1).core.last();
    assert!(last.index >= index && cluster.node(3).core.last() == last);
    cluster.isolate(id(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(2) || cluster.elect(3), "node 3 votes again");
}

#[test]
fn a_heartbeat_reveals_that_a_follower_has_lost_entries() {
    let mut cluster = Cluster::led(3, 4);
    for _ in 0..5 {
        cluster.propose(1, "x");
    }
    cluster.run(5);
    let last = cluster.node(1).core.last();
    let on_disk = cluster.hard_state_on_disk(3);
    cluster.restart_from(3, on_disk, Vec::new());
    cluster.wire.clear();
    while cluster.wire.iter().all(|envelope| envelope.message.is_append()) {
        cluster.tick(id(1));
    }
    let told = cluster.wire.iter().find_map(|envelope| match &envelope.message {
        Message::Heartbeat(heartbeat) if envelope.to == id(3) => Some(*heartbeat),
        _ => None,
    });
    let told = told.expect("a heartbeat to node 3");
    assert_eq!(told.confirmed, last, "the leader remembers this from before the restart");
    cluster.isolate(id(3));
    cluster.request(1, 3, Message::Heartbeat(told));
    assert_eq!(cluster.node(3).core.suspect(), Some(last));
    let whole = Heartbeat { confirmed: Position::default(), ..told };
    cluster.request(1, 2, Message::Heartbeat(whole));
    assert!(!is_recovering(&cluster, 2));
    cluster.rejoin(id(3));
    cluster.run(10);
    assert!(!is_recovering(&cluster, 3), "its log is restored");
}
