//! Nodes that are paused with SIGSTOP and then resumed: their peers took them for dead, while they noticed nothing. SIGTERM and SIGINT
//! are tested in `process.rs` and `process_alone.rs`; `process.rs` also shows that two paused followers stop all progress.

use crate::common;
use crate::common::{Cluster, eventually};
use crate::proof_support::{put, read};
use nix::sys::signal::Signal;

/// A leader that is not `stopped`, as the running nodes see it.
async fn another_leader(cluster: &Cluster, stopped: usize) -> usize {
    eventually("another leader", async || {
        for at in (0..3).filter(|at| *at != stopped) {
            let status = cluster.status(at).await.map_err(|status| status.to_string())?;
            if common::leads(&status) {
                return Ok(at);
            }
        }
        Err("there is no leader".to_owned())
    })
    .await
}

#[tokio::test]
async fn a_leader_that_was_stopped_answers_nothing_stale_when_it_goes_on() {
    let mut cluster = Cluster::start(3).await;
    let old = cluster.leader().await;
    cluster.cluster_client().put("k", "before").await;
    let term = cluster.status(old).await.unwrap().header.unwrap().term;

    cluster.node(old).signal(Signal::SIGSTOP);
    // Send reads while the old leader is paused, so that it finds them before it learns of its successor.
    let reads: Vec<_> = (0..20)
        .map(|_| {
            let mut node = common::client(cluster.ports[old]);
            tokio::spawn(async move { read(&mut node, "k").await })
        })
        .collect();
    let new = another_leader(&cluster, old).await;
    let index = put(&mut cluster.client(new), "k", "after").await.unwrap();
    cluster.node(old).signal(Signal::SIGCONT);

    for answer in reads {
        if let Ok((found, at, value)) = answer.await.unwrap() {
            assert_eq!((found, at, value.as_str()), (true, index, "after"), "a stale answer");
        }
    }
    // The old leader becomes a follower, and all nodes agree on the current state.
    cluster.leader().await;
    let status = cluster.status(old).await.unwrap();
    assert!(status.header.unwrap().term > term, "the leader was deposed in between");
    cluster.cluster_client().put("k", "at last").await;
    cluster.converge().await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_follower_that_was_stopped_holds_nobody_up_and_catches_up() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let follower = (leader + 1) % 3;
    cluster.node(follower).signal(Signal::SIGSTOP);
    let mut cluster_client = cluster.cluster_client();
    for number in 0..200 {
        cluster_client.put(&format!("key {number}"), "written meanwhile").await;
    }
    cluster.node(follower).signal(Signal::SIGCONT);
    cluster.converge().await;
    let (found, _, value) = eventually("an answer of the follower", async || {
        read(&mut cluster.client(follower), "key 199").await
    })
    .await;
    assert_eq!((found, value.as_str()), (true, "written meanwhile"));
}
