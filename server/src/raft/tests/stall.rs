//! Leaders whose disk stalls, alone or together with those of their followers.

use super::cluster::{Cluster, id};
use crate::raft::RoleKind;

fn three() -> Cluster {
    let mut cluster = Cluster::led(3, 11);
    cluster.run(3);
    cluster
}

/// Runs three nodes, of which only the `working` ones complete their disk requests.
fn run(cluster: &mut Cluster, ticks: u32, working: &[u64]) {
    for _ in 0..ticks {
        (1..=3).for_each(|number| cluster.tick(id(number)));
        working.iter().for_each(|number| cluster.sync_one(id(*number)));
        while !cluster.wire.is_empty() {
            cluster.deliver(0);
            working.iter().for_each(|number| cluster.sync_one(id(*number)));
        }
    }
}

#[test]
fn a_leader_whose_disk_works_on_a_large_request_keeps_leading() {
    let mut cluster = three();
    cluster.propose(1, "x");
    for tick in 0..100 {
        if tick % 5 == 0 {
            cluster.node(1).core.disk_progressed();
        }
        cluster.tick(id(1));
        while !cluster.wire.is_empty() {
            cluster.deliver(0);
            cluster.sync_one(id(2));
            cluster.sync_one(id(3));
        }
    }
    assert!(cluster.leads(1));
}

#[test]
fn a_leader_with_a_stalled_disk_steps_down() {
    let mut cluster = three();
    cluster.propose(1, "x");
    // Otherwise the leader's heartbeats would prevent an election.
    for _ in 0..40 {
        cluster.tick(id(1));
        while !cluster.wire.is_empty() {
            cluster.deliver(0);
            cluster.sync_one(id(2));
            cluster.sync_one(id(3));
        }
    }
    assert!(!cluster.leads(1));
    assert!(cluster.node(1).core.is_unfit());
    let leader = cluster.leaders();
    assert_eq!(leader.len(), 1, "the best successor was asked to take over");
    let leader = if leader[0].0 == id(2) { 2 } else { 3 };
    let index = cluster.propose(leader, "y");
    for _ in 0..20 {
        while !cluster.wire.is_empty() {
            cluster.deliver(0);
            cluster.sync_one(id(2));
            cluster.sync_one(id(3));
        }
    }
    assert!(cluster.node(leader).core.commit() >= index);
    for _ in 0..100 {
        cluster.tick(id(1));
    }
    assert_eq!(
        cluster.node(1).core.role(),
        RoleKind::Follower,
        "a node with a stalled disk does not campaign"
    );
    cluster.settle();
    assert!(!cluster.node(1).core.is_unfit(), "the disk works again");
}

#[test]
fn a_stall_of_all_disks_causes_no_election() {
    for ticks in [35, 60, 70, 300] {
        let mut cluster = three();
        let index = cluster.propose(1, "x");
        run(&mut cluster, ticks, &[]);
        run(&mut cluster, 10, &[2, 3]);
        run(&mut cluster, 100, &[1, 2, 3]);
        assert_eq!(cluster.leaders(), [(id(1), 1)], "after {ticks} ticks");
        assert_eq!(cluster.node(1).core.commit(), index);
    }
}

#[test]
fn a_stalled_leader_stays_only_until_the_others_could_elect_another() {
    let mut cluster = three();
    cluster.propose(1, "x");
    run(&mut cluster, 200, &[2]);
    assert!(cluster.leads(1), "node 3 could not store a vote");
    run(&mut cluster, 25, &[2, 3]);
    assert!(cluster.leads(2) || cluster.leads(3));
}

#[test]
fn the_stall_of_a_follower_that_no_longer_answers_keeps_no_leader() {
    let mut cluster = three();
    cluster.propose(1, "x");
    run(&mut cluster, 200, &[2]);
    cluster.disconnect(id(1), id(3));
    run(&mut cluster, 20, &[2, 3]);
    assert!(!cluster.leads(1));
}

#[test]
fn a_follower_with_a_full_disk_can_vote_and_keeps_no_stalled_leader() {
    let mut cluster = three();
    cluster.node(3).core.set_unfit(true);
    cluster.propose(1, "x");
    run(&mut cluster, 35, &[2, 3]);
    assert!(cluster.leads(2));
}

#[test]
fn a_stalled_leader_steps_down_if_its_followers_only_get_no_entries() {
    let mut cluster = three();
    cluster.propose(1, "x");
    for _ in 0..80 {
        cluster.tick(id(1));
        while let Some(next) = cluster.wire.first() {
            if next.message.is_append() {
                cluster.wire.remove(0);
            } else {
                cluster.deliver(0);
            }
        }
    }
    assert!(!cluster.leads(1));
}

#[test]
fn a_stalled_leader_stays_if_no_election_is_possible_without_its_vote() {
    for voters in [1, 2] {
        let mut cluster = Cluster::led(voters, 11);
        let index = cluster.propose(1, "x");
        for _ in 0..200 {
            cluster.tick(id(1));
            while !cluster.wire.is_empty() {
                cluster.deliver(0);
                cluster.sync_one(id(2));
            }
        }
        cluster.settle();
        assert_eq!(cluster.leaders(), [(id(1), 1)], "{voters} voters");
        assert_eq!(cluster.node(1).core.commit(), index);
    }
}
