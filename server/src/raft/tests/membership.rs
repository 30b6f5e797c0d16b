//! Membership changes (§6 of the Raft paper, §4 of Ongaro's thesis).

use super::cluster::{Cluster, id, member};
use crate::raft::{Change, ChangeRefused, Configuration, HardState, Message};

/// Three voters with a configuration; node 1 leads.
fn three() -> Cluster {
    let mut cluster = Cluster::led(3, 7);
    cluster.begin_configuration(1, 3);
    cluster.settle();
    cluster
}

fn configuration(cluster: &Cluster, number: u64) -> Configuration {
    let core = &cluster.nodes[&id(number)].core;
    (**core.configuration().expect("the log has a configuration").1).clone()
}

fn voters(cluster: &Cluster, number: u64) -> Vec<u64> {
    let configuration = configuration(cluster, number);
    (1..10).filter(|node| configuration.voters().any(|voter| voter == id(*node))).collect()
}

/// Like `three`, with node 4, which started with an empty disk, as a learner.
fn four_with_a_learner() -> Cluster {
    let mut cluster = three();
    cluster.start_joining(4);
    cluster.add_learner(1, 4);
    cluster.run(5);
    cluster.connect_all();
    cluster
}

fn refused(cluster: &mut Cluster, change: Change) -> ChangeRefused {
    cluster.change(1, change).expect_err("the change should be refused")
}

#[test]
fn a_learner_receives_the_log_but_is_not_part_of_a_quorum() {
    let mut cluster = four_with_a_learner();
    let index = cluster.propose(1, "x");
    cluster.run(5);
    assert_eq!(
        cluster.node(4).applied.last().map(|entry| entry.index),
        Some(index),
        "a learner receives the log"
    );
    cluster.isolate(id(2));
    cluster.isolate(id(3));
    let commit = cluster.node(1).core.commit();
    cluster.propose(1, "y");
    cluster.settle();
    assert_eq!(cluster.node(1).core.commit(), commit, "the leader and a learner are not a majority");
    (0..100).for_each(|_| cluster.tick(id(4)));
    assert_eq!(cluster.node(4).core.term(), 1, "a learner never campaigns");
}

#[test]
fn a_joining_node_does_not_campaign() {
    let mut cluster = three();
    cluster.start_joining(4);
    (0..200).for_each(|_| cluster.tick(id(4)));
    cluster.settle();
    assert_eq!((cluster.node(4).core.term(), cluster.leads(1)), (0, true));
}

#[test]
fn a_learner_answers_votes_because_the_candidate_may_know_a_newer_configuration() {
    let mut cluster = four_with_a_learner();
    cluster.change(1, Change::Promote(id(4))).unwrap();
    // Nodes 2 to 4 have not received the change yet.
    cluster.wire.clear();
    let asked = crate::raft::VoteRequest {
        term: 2,
        last: crate::raft::Position { term: 1, index: 99 },
        pre_vote: false,
        transfer: true,
    };
    cluster.request(1, 4, Message::VoteRequest(asked));
    cluster.sync_one(id(4));
    assert_eq!(cluster.hard_state_on_disk(4).vote, Some(id(1)));
}

#[test]
fn a_learner_is_promoted_through_a_joint_configuration_that_is_left_by_itself() {
    let mut cluster = four_with_a_learner();
    let entered = cluster.change(1, Change::Promote(id(4))).unwrap();
    assert!(configuration(&cluster, 1).joint, "a configuration takes effect when it is appended");
    cluster.settle();
    for node in 1..=4 {
        assert_eq!(voters(&cluster, node), [1, 2, 3, 4], "node {node}");
        assert!(!configuration(&cluster, node).joint, "node {node} has left the joint configuration");
    }
    let left = cluster.node(1).core.configuration().map(|(index, _)| index);
    assert_eq!(left, Some(entered.index + 1), "the joint configuration was left exactly once");
    assert!(cluster.node(1).core.configuration_is_settled());
}

#[test]
fn while_a_configuration_is_joint_both_majorities_are_needed() {
    let mut cluster = four_with_a_learner();
    cluster.start_joining(5);
    cluster.add_learner(1, 5);
    cluster.run(5);
    cluster.connect_all();
    cluster.change(1, Change::Promote(id(4))).unwrap();
    cluster.run(5);
    // Node 2 is removed from the voters 1 to 4 while nodes 2 and 3 are isolated. Nodes 1 and 4 are a majority of the incoming {1,
    // 3, 4}, but not of the outgoing {1, 2, 3, 4}.
    cluster.isolate(id(2));
    cluster.isolate(id(3));
    let commit = cluster.node(1).core.commit();
    cluster.change(1, Change::Remove(id(2))).unwrap();
    cluster.settle();
    assert_eq!(cluster.node(1).core.commit(), commit);
    assert!(configuration(&cluster, 1).joint);
    cluster.rejoin(id(3));
    cluster.run(5);
    assert_eq!(voters(&cluster, 1), [1, 3, 4]);
}

#[test]
fn elections_need_both_majorities_while_the_configuration_is_joint() {
    let mut cluster = four_with_a_learner();
    cluster.change(1, Change::Promote(id(4))).unwrap();
    // Until every log has the joint configuration and none has left it.
    while cluster.nodes.values().any(|node| node.core.configuration().is_none_or(|(_, found)| !found.joint)) {
        match cluster.wire.iter().position(|envelope| matches!(envelope.message, Message::AppendRequest(_))) {
            Some(at) => cluster.deliver(at),
            None => (1..=4).for_each(|node| cluster.sync_one(id(node))),
        }
        cluster.wire.retain(|envelope| {
            !matches!(envelope.message, Message::AppendResponse(_)) || envelope.from == id(4)
        });
    }
    cluster.isolate(id(1));
    cluster.isolate(id(3));
    cluster.forget_the_leader(&[2, 3, 4]);
    // Nodes 2 and 4 are a majority of neither set.
    assert!(!cluster.elect(2) && !cluster.elect(4));
    cluster.rejoin(id(3));
    cluster.isolate(id(1));
    assert!(cluster.elect(2));
    cluster.run(10);
    assert!(!configuration(&cluster, 2).joint, "the new leader leaves the joint configuration");
}

#[test]
fn the_next_change_waits_for_the_last_one() {
    let mut cluster = four_with_a_learner();
    cluster.change(1, Change::Promote(id(4))).unwrap();
    assert_eq!(refused(&mut cluster, Change::Remove(id(2))), ChangeRefused::InProgress);
    cluster.settle();
    cluster.change(1, Change::Remove(id(2))).unwrap();
}

#[test]
fn no_change_before_the_leader_has_committed_in_its_own_term() {
    let mut cluster = three();
    cluster.isolate(id(3));
    assert!(!cluster.leads(2));
    cluster.isolate(id(1));
    cluster.connect(id(2), id(3));
    cluster.connect(id(3), id(2));
    cluster.forget_the_leader(&[2, 3]);
    for _ in 0..100 {
        cluster.tick(id(2));
        if cluster.leads(2) {
            break;
        }
        while let Some(at) = cluster.wire.iter().position(|envelope| !envelope.message.is_append()) {
            cluster.deliver(at);
        }
        cluster.sync_one(id(2));
        cluster.sync_one(id(3));
    }
    assert!(cluster.leads(2));
    let early = cluster.change(2, Change::Remove(id(1))).unwrap_err();
    assert_eq!(early, ChangeRefused::TooEarly);
}

#[test]
fn a_configuration_that_is_cut_from_the_log_counts_no_more() {
    let mut cluster = three();
    cluster.isolate(id(1));
    cluster.add_learner(1, 4);
    assert!(configuration(&cluster, 1).members.contains_key(&id(4)));
    cluster.forget_the_leader(&[2, 3]);
    assert!(cluster.elect(2));
    cluster.propose(2, "x");
    cluster.rejoin(id(1));
    cluster.run(10);
    assert!(!configuration(&cluster, 1).members.contains_key(&id(4)), "the entry was truncated");
}

#[test]
fn a_removed_leader_replicates_the_commit_and_leaves_without_counting_itself() {
    let mut cluster = three();
    cluster.change(1, Change::Remove(id(1))).unwrap();
    cluster.settle();
    assert!(!cluster.leads(1));
    cluster.run(60);
    let leaders = cluster.leaders();
    assert_eq!(leaders.len(), 1);
    assert!(leaders[0].0 != id(1));
    for node in 2..=3 {
        assert_eq!(voters(&cluster, node), [2, 3]);
        assert!(cluster.node(node).core.configuration_is_settled());
    }
}

#[test]
fn a_leader_outside_the_new_configuration_does_not_count_its_own_copy() {
    let mut cluster = three();
    let position = cluster.change(1, Change::Remove(id(1))).unwrap();
    cluster.isolate(id(3));
    cluster.settle();
    // Nodes 1 and 2 are a majority of the outgoing {1, 2, 3}, but node 2 alone is not one of the incoming {2, 3}.
    assert!(cluster.node(1).core.commit() < position.index);
    assert!(cluster.leads(1));
}

#[test]
fn a_removed_node_does_not_disrupt_the_cluster() {
    let mut cluster = three();
    cluster.isolate(id(3));
    cluster.change(1, Change::Remove(id(3))).unwrap();
    cluster.settle();
    let term = cluster.node(1).core.term();
    cluster.rejoin(id(3));
    (0..200).for_each(|_| cluster.tick(id(3)));
    cluster.run(50);
    assert!(cluster.leads(1));
    assert_eq!(cluster.node(1).core.term(), term, "its pre-votes are rejected");
}

#[test]
fn a_removed_name_never_comes_back() {
    let mut cluster = three();
    cluster.change(1, Change::Remove(id(3))).unwrap();
    cluster.settle();
    let again = member(3, false);
    let change = Change::AddLearner { name: again.name, address: again.address };
    assert_eq!(refused(&mut cluster, change), ChangeRefused::WasRemoved);
}

#[test]
fn changes_that_make_no_sense_are_refused() {
    let mut cluster = four_with_a_learner();
    let add = |number| {
        let found = member(number, false);
        Change::AddLearner { name: found.name, address: found.address }
    };
    assert_eq!(refused(&mut cluster, add(2)), ChangeRefused::AlreadyAMember);
    assert_eq!(refused(&mut cluster, Change::Promote(id(2))), ChangeRefused::AlreadyAVoter);
    assert_eq!(refused(&mut cluster, Change::Promote(id(9))), ChangeRefused::NotAMember);
    assert_eq!(refused(&mut cluster, Change::Remove(id(9))), ChangeRefused::NotAMember);
    assert_eq!(
        refused(&mut cluster, Change::Begin(Configuration::default())),
        ChangeRefused::HasConfiguration
    );
    let (name, address) = ("n9".into(), "".into());
    assert_eq!(refused(&mut cluster, Change::AddLearner { name, address }), ChangeRefused::NoAddress);
    let elsewhere = cluster.change(2, Change::Remove(id(3))).unwrap_err();
    assert_eq!(elsewhere, ChangeRefused::NotLeader(Some(id(1))));
    for gone in [2, 3] {
        cluster.change(1, Change::Remove(id(gone))).unwrap();
        cluster.settle();
    }
    assert_eq!(refused(&mut cluster, Change::Remove(id(1))), ChangeRefused::LastVoter);
}

#[test]
fn a_learner_that_lags_is_not_promoted() {
    let mut cluster = Cluster::adjusted(3, 5, |config| config.promote_lag_max = 3);
    assert!(cluster.elect(1));
    cluster.begin_configuration(1, 3);
    cluster.settle();
    cluster.start_joining(4);
    cluster.add_learner(1, 4);
    cluster.isolate(id(4));
    for _ in 0..5 {
        cluster.propose(1, "x");
    }
    cluster.settle();
    assert!(matches!(refused(&mut cluster, Change::Promote(id(4))), ChangeRefused::Behind(lag) if lag > 3));
    cluster.rejoin(id(4));
    cluster.run(5);
    cluster.change(1, Change::Promote(id(4))).unwrap();
}

/// Node 2 loses its disk, and node 3 is about to be removed by mistake. Nodes 1 and 2 could then elect no leader after a restart,
/// and without a leader, node 2 would never get its data back.
#[test]
fn a_voter_is_not_removed_before_the_others_have_a_majority_with_its_data() {
    let mut cluster = Cluster::narrow(3, 7);
    assert!(cluster.elect(1));
    cluster.begin_configuration(1, 3);
    for _ in 0..10 {
        cluster.propose(1, "x");
    }
    cluster.settle();
    cluster.isolate(id(2));
    let node_2_is_missing = ChangeRefused::NoMajority(vec!["n2".into()]);
    assert_eq!(refused(&mut cluster, Change::Remove(id(3))), node_2_is_missing);
    cluster.restart_from(2, HardState::default(), Vec::new());
    cluster.isolate(id(2));
    cluster.node(2).core.mark_state_lost();
    cluster.poll(id(2));
    cluster.sync_one(id(2));
    cluster.rejoin(id(2));
    let mut steps = 0..1000;
    while cluster.node(2).core.suspect().is_some() {
        steps.next().expect("node 2 never recovers");
        assert_eq!(refused(&mut cluster, Change::Remove(id(3))), node_2_is_missing);
        if cluster.wire.is_empty() {
            cluster.sync_one(id(2));
        } else {
            cluster.deliver(0);
        }
    }
    cluster.settle();
    cluster.change(1, Change::Remove(id(3))).unwrap();
}

#[test]
fn a_learner_that_does_not_respond_gets_no_vote_that_a_majority_needs() {
    let mut cluster = Cluster::led(1, 7);
    cluster.begin_configuration(1, 1);
    cluster.settle();
    cluster.start_joining(2);
    cluster.add_learner(1, 2);
    cluster.run(5);
    let node_2_is_missing = ChangeRefused::NoMajority(vec!["n2".into()]);
    cluster.isolate(id(2));
    assert_eq!(refused(&mut cluster, Change::Promote(id(2))), node_2_is_missing);
    cluster.rejoin(id(2));
    cluster.run(5);
    // The peer's process is paused, and its connection stays open.
    (0..31).for_each(|_| cluster.tick(id(1)));
    assert_eq!(refused(&mut cluster, Change::Promote(id(2))), node_2_is_missing);
    cluster.settle();
    cluster.change(1, Change::Promote(id(2))).unwrap();
    cluster.settle();
    assert_eq!(voters(&cluster, 1), [1, 2]);
}

#[test]
fn membership_cannot_change_before_the_first_configuration() {
    let mut cluster = Cluster::led(3, 1);
    assert_eq!(refused(&mut cluster, Change::Remove(id(2))), ChangeRefused::NoConfiguration);
}

#[test]
fn a_joint_configuration_survives_a_restart_of_everybody() {
    let mut cluster = four_with_a_learner();
    cluster.change(1, Change::Promote(id(4))).unwrap();
    // The entry is on the disks of nodes 1 and 2, but not committed.
    cluster.isolate(id(3));
    cluster.isolate(id(4));
    let to_two = |envelope: &super::cluster::Envelope| envelope.to == id(2) && envelope.message.is_append();
    while let Some(at) = cluster.wire.iter().position(to_two) {
        cluster.deliver(at);
    }
    while !cluster.node(1).unsynced.is_empty() || !cluster.node(2).unsynced.is_empty() {
        cluster.sync_one(id(1));
        cluster.sync_one(id(2));
        cluster.wire.clear();
    }
    (1..=4).for_each(|node| cluster.crash(id(node)));
    assert!(configuration(&cluster, 1).joint);
    cluster.isolate(id(3));
    cluster.isolate(id(4));
    assert!(!cluster.elect(1), "two nodes are not a majority of the four incoming voters");
    cluster.rejoin(id(3));
    assert!(cluster.elect(1));
}

#[test]
fn the_first_configuration_needs_all_addresses() {
    let mut cluster = Cluster::led(3, 5);
    cluster.settle();
    let members = (1..=3).map(|number| (id(number), member(number, true)));
    let mut first = Configuration { members: members.collect(), ..Configuration::default() };
    let complete = first.clone();
    first.members.get_mut(&id(1)).unwrap().address = "".into();
    assert_eq!(cluster.change(1, Change::Begin(first)), Err(ChangeRefused::NoAddress));
    assert!(cluster.node(1).core.configuration().is_none());
    cluster.change(1, Change::Begin(complete)).unwrap();
}
