//! Snapshots (§7 of the Raft paper).

use super::cluster::{Cluster, Envelope, SnapshotInFlight, id};
use crate::raft::{Index, Message, Position, SnapshotMeta, VoteRequest};

/// A leader with a compacted log, and node 3, which missed all of it.
fn one_far_behind(trailing: u64) -> (Cluster, Index) {
    let mut cluster = Cluster::led(3, 3);
    cluster.begin_configuration(1, 3);
    cluster.settle();
    cluster.isolate(id(3));
    for _ in 0..20 {
        cluster.propose(1, "x");
    }
    cluster.settle();
    cluster.compact(1, trailing);
    let last = cluster.node(1).core.commit();
    (cluster, last)
}

fn applied(cluster: &Cluster, number: u64) -> Vec<Index> {
    cluster.nodes[&id(number)].applied.iter().map(|entry| entry.index).collect()
}

#[test]
fn a_follower_far_behind_gets_a_snapshot_and_then_the_log() {
    let (mut cluster, last) = one_far_behind(0);
    cluster.rejoin(id(3));
    cluster.run(5);
    let next = cluster.propose(1, "after");
    cluster.run(5);
    assert_eq!(next, last + 1);
    assert_eq!(applied(&cluster, 3), (1..=next).collect::<Vec<_>>());
    assert_eq!(cluster.node(3).core.base().index, last, "its log starts after the snapshot");
    assert_eq!(cluster.node(3).core.durable_index(), next);
}

#[test]
fn a_follower_within_the_trailing_log_needs_no_snapshot() {
    let (mut cluster, _) = one_far_behind(100);
    cluster.rejoin(id(3));
    for _ in 0..500 {
        if cluster.wire.is_empty() {
            (1..=3).for_each(|node| cluster.sync_one(id(node)));
        } else {
            cluster.deliver(0);
        }
        assert!(cluster.snapshots_in_flight.is_empty());
    }
    assert_eq!(cluster.node(3).core.commit(), cluster.node(1).core.commit());
}

/// Delivers messages until a snapshot to node 3 is in flight.
fn until_sent(cluster: &mut Cluster) {
    cluster.rejoin(id(3));
    for _ in 0..200 {
        if !cluster.snapshots_in_flight.is_empty() {
            return;
        }
        if cluster.wire.is_empty() {
            cluster.tick(id(1));
        } else {
            cluster.deliver(0);
        }
        (1..=3).for_each(|node| cluster.sync_one(id(node)));
    }
    panic!("no snapshot was sent");
}

#[test]
fn one_snapshot_is_sent_at_a_time_and_retried_if_lost() {
    let (mut cluster, _) = one_far_behind(0);
    until_sent(&mut cluster);
    assert!(cluster.node(1).core.receives_snapshot(id(3)));
    for _ in 0..30 {
        cluster.tick(id(1));
        while !cluster.wire.is_empty() {
            cluster.deliver(0);
        }
    }
    assert_eq!(cluster.snapshots_in_flight.len(), 1, "the first one is still in flight");
    cluster.lose_snapshot(0);
    assert!(cluster.snapshots_in_flight.is_empty(), "there is a delay before the next one");
    cluster.run(30);
    assert_eq!(cluster.node(3).core.commit(), cluster.node(1).core.commit());
}

#[test]
fn a_deposed_leader_sends_no_snapshots() {
    let (mut cluster, last) = one_far_behind(0);
    cluster.rejoin(id(3));
    let answer = loop {
        let answers = |envelope: &Envelope| {
            envelope.from == id(3) && matches!(envelope.message, Message::AppendResponse(_))
        };
        match cluster.wire.iter().position(answers) {
            Some(at) => break cluster.wire.remove(at),
            None if cluster.wire.is_empty() => cluster.tick(id(1)),
            None => cluster.deliver(0),
        }
        cluster.sync_one(id(3));
    };
    // Both messages arrive before the next poll.
    let (epoch, core) = (cluster.epoch(1, 3), &mut cluster.node(1).core);
    core.receive_response(id(3), epoch, answer.message);
    assert_eq!(core.snapshots, [id(3)]);
    let election =
        VoteRequest { term: 9, last: Position { term: 1, index: last }, pre_vote: false, transfer: true };
    core.receive_request(id(2), Message::VoteRequest(election)).unwrap();
    cluster.poll(id(1));
    assert!(cluster.snapshots_in_flight.is_empty());
}

#[test]
fn a_snapshot_holds_off_elections() {
    let (mut cluster, _) = one_far_behind(0);
    until_sent(&mut cluster);
    let last = cluster.snapshots_in_flight[0].meta.last;
    cluster.wire.clear();
    for _ in 0..100 {
        cluster.tick(id(3));
        assert_eq!(cluster.node(3).core.snapshot_arrives(id(1), 1, last), Ok(true));
    }
    assert_eq!(cluster.node(3).core.term(), 1);
    let arrives = cluster.node(3).core.snapshot_arrives(id(1), 0, last);
    assert_eq!(arrives, Ok(false), "the sender's term has passed");
}

#[test]
fn a_snapshot_of_the_past_changes_nothing() {
    let (mut cluster, last) = one_far_behind(0);
    cluster.rejoin(id(3));
    cluster.run(5);
    cluster.propose(1, "after");
    cluster.run(5);
    let before = applied(&cluster, 3);
    let old = SnapshotMeta { last: Position { term: 1, index: last }, configuration: None };
    assert_eq!(cluster.node(3).core.install(id(1), 1, old), Ok(false));
    cluster.settle();
    assert_eq!(applied(&cluster, 3), before);
    assert!(cluster.node(3).core.configuration().is_some());
}

#[test]
fn a_log_that_holds_the_snapshots_end_keeps_what_follows_it() {
    let mut cluster = Cluster::led(3, 3);
    cluster.isolate(id(2));
    for _ in 0..5 {
        cluster.propose(1, "x");
    }
    // Node 3 has the entries but does not know that they are committed.
    let appends =
        |envelope: &super::cluster::Envelope| matches!(&envelope.message, Message::AppendRequest(_));
    while let Some(at) = cluster.wire.iter().position(appends) {
        cluster.deliver(at);
    }
    cluster.sync_one(id(3));
    let end = cluster.node(3).core.last();
    let part = SnapshotMeta { last: Position { index: end.index - 2, ..end }, configuration: None };
    assert_eq!(cluster.node(3).core.install(id(1), 1, part), Ok(false), "the log already has everything");
    cluster.poll(id(3));
    assert_eq!(cluster.node(3).core.last(), end);
    assert_eq!(applied(&cluster, 3).last(), Some(&(end.index - 2)));
}

#[test]
fn a_snapshot_brings_its_configuration_and_displaces_the_one_that_was_there() {
    let (mut cluster, _) = one_far_behind(0);
    cluster.add_learner(1, 4);
    cluster.settle();
    cluster.compact(1, 0);
    let known = |cluster: &Cluster| {
        let configuration = cluster.nodes[&id(3)].core.configuration();
        configuration.is_some_and(|(_, found)| found.members.contains_key(&id(4)))
    };
    assert!(!known(&cluster));
    cluster.rejoin(id(3));
    cluster.run(5);
    assert!(known(&cluster));
    cluster.crash(id(3));
    assert!(known(&cluster), "also after a restart");
}

#[test]
fn a_crash_between_a_snapshot_and_its_mark_in_the_log_loses_nothing() {
    let (mut cluster, last) = one_far_behind(0);
    until_sent(&mut cluster);
    cluster.deliver_snapshot(0);
    assert!(!cluster.node(3).unsynced.is_empty(), "the log is not reset on disk yet");
    cluster.crash(id(3));
    assert_eq!(applied(&cluster, 3), (1..=last).collect::<Vec<_>>());
    cluster.run(40);
    cluster.propose(cluster_leader(&cluster), "after");
    cluster.run(10);
    assert!(applied(&cluster, 3).len() as u64 > last);
}

fn cluster_leader(cluster: &Cluster) -> u64 {
    (1..=3).find(|node| cluster.leads(*node)).expect("there is a leader")
}

#[test]
fn a_snapshot_is_acknowledged_after_the_log_is_reset_on_disk() {
    let (mut cluster, last) = one_far_behind(0);
    until_sent(&mut cluster);
    cluster.deliver_snapshot(0);
    cluster.wire.retain(|envelope| envelope.from == id(3));
    let acknowledges = |cluster: &Cluster| {
        cluster.wire.iter().any(|envelope| match &envelope.message {
            Message::AppendResponse(response) => response.result == crate::raft::AppendResult::Matched(last),
            _ => false,
        })
    };
    assert!(!acknowledges(&cluster));
    cluster.sync_one(id(3));
    assert!(acknowledges(&cluster));
}

#[test]
fn a_leader_that_has_compacted_everything_serves_a_peer_of_which_it_knows_nothing() {
    let (mut cluster, last) = one_far_behind(0);
    cluster.compact(2, 0);
    // A new leader with a fully compacted log, and a follower whose log it does not know.
    cluster.rejoin(id(3));
    cluster.isolate(id(1));
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(2));
    cluster.run(10);
    assert!(cluster.node(3).core.commit() > last);
}

#[test]
fn an_append_that_begins_inside_the_snapshot_is_no_conflict() {
    let (mut cluster, last) = one_far_behind(0);
    cluster.compact(2, 0);
    let leader = cluster.node(1).core.term();
    let late = crate::raft::AppendRequest {
        term: leader,
        prev: Position { term: 1, index: 2 },
        entries: Default::default(),
        commit: 2,
        read_seq: 0,
    };
    cluster.request(1, 2, Message::AppendRequest(late));
    let answer = cluster.wire.pop().expect("every append is answered").message;
    let Message::AppendResponse(answer) = answer else {
        panic!("{answer:?} is not an append response");
    };
    assert_eq!(answer.result, crate::raft::AppendResult::Matched(2));
    assert_eq!(cluster.node(2).core.last().index, last);
}

#[test]
fn a_delivered_snapshot_advances_the_matching_index() {
    let (mut cluster, last) = one_far_behind(0);
    until_sent(&mut cluster);
    let SnapshotInFlight { from, to, .. } = &cluster.snapshots_in_flight[0];
    assert_eq!((*from, *to), (id(1), id(3)));
    cluster.deliver_snapshot(0);
    cluster.run(3);
    assert_eq!(cluster.node(1).core.matched(id(3)), last);
}
