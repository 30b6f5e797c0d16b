//! Who may use a node's name: the store that had it first, in one process at a time.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use crate::common::{Cluster, Node, calls, client, copy_dir, eventually, status_of, timed};
use nix::sys::signal::Signal;
use tempfile::tempdir;

/// The error for a second store with a name that is in use.
const OTHER_STORE: &str = "another store uses the name node2";

/// The error for a second process with a copy of a directory.
const TWO_PROCESSES: &str = "two processes call themselves node2";

/// Starts another process under the name of `node2` of this cluster, on a port of its own.
fn second_node2(cluster: &Cluster, data_dir: &Path) -> Node {
    let (first, third) = (cluster.ports[0], cluster.ports[2]);
    let line = format!("--port 0 --peers localhost:{first},localhost:{third}");
    Node::start("node2", data_dir, &line)
}

/// Only the first two nodes have `foo`, and the second loses it through `forget` while the first is down.
async fn with_data_loss_on_node2(forget: impl FnOnce(&mut Cluster)) -> Cluster {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    cluster.kill(2);
    cluster.cluster_client().put("foo", "bar").await;
    cluster.kill(0);
    cluster.kill(1);
    forget(&mut cluster);
    cluster.launch(1);
    cluster.launch(2);
    cluster.node(1).log_contains("this node does not vote until a leader has sent it everything").await;
    cluster
}

/// Without a majority that has its data, no node leads or serves requests. Checks that for many times the duration of a normal election.
async fn assert_unavailable(cluster: &Cluster) {
    let watched = Instant::now();
    while watched.elapsed() < Duration::from_secs(2) {
        for at in [1, 2] {
            // The first call after a restart may still go to the previous process.
            let status = eventually("an answer", async || cluster.status(at).await).await;
            assert_eq!(status.leader_id, "");
            let request = calls::get("foo");
            let read = cluster.client(at).get(timed(request)).await;
            assert!(read.is_err(), "nobody can know: {read:?}");
        }
    }
}

/// Restarts the node that has the data, and checks that all nodes catch up. The second node then votes again, and forms a majority with
/// the third.
async fn assert_recovers(mut cluster: Cluster) {
    cluster.launch(0);
    let mut cluster_client = cluster.cluster_client();
    assert_eq!(cluster_client.get("foo").await.as_deref(), Some("bar"));
    cluster_client.put("after", "1").await;
    cluster.converge().await;
    cluster.node(1).log_contains("this node has all its data").await;
    cluster.kill(0);
    assert_eq!(cluster_client.get("foo").await.as_deref(), Some("bar"));
    cluster_client.put("after", "2").await;
}

#[tokio::test]
async fn an_emptied_node_does_not_vote_until_it_has_everything_back() {
    let cluster = with_data_loss_on_node2(|cluster| fs::remove_dir_all(cluster.data_dir(1)).unwrap()).await;
    assert_unavailable(&cluster).await;
    let told = "node2 came back with another store";
    let log = cluster.nodes[2].as_ref().unwrap().log();
    assert_eq!(log.matches(told).count(), 1, "said once: {log}");
    assert_recovers(cluster).await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_node_on_an_older_copy_of_its_data_does_not_vote_until_it_has_everything_back() {
    let dir = tempdir().unwrap();
    let copy = dir.path().join("copy");
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    cluster.kill(1);
    copy_dir(&cluster.data_dir(1), &copy);
    cluster.launch(1);
    cluster.all_have_met().await;
    cluster.kill(2);
    cluster.cluster_client().put("foo", "bar").await;
    cluster.kill(0);
    cluster.kill(1);
    fs::remove_dir_all(cluster.data_dir(1)).unwrap();
    copy_dir(&copy, &cluster.data_dir(1));
    cluster.launch(1);
    cluster.launch(2);
    cluster.node(1).log_contains("it is an older copy").await;
    assert_unavailable(&cluster).await;
    // The node still knows of its data loss after a restart.
    cluster.kill(1);
    cluster.launch(1);
    assert_unavailable(&cluster).await;
    assert_recovers(cluster).await;
}

#[tokio::test]
async fn a_second_process_with_a_name_that_is_taken_is_refused() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    let dir = tempdir().unwrap();
    let mut second = second_node2(&cluster, &dir.path().join("second"));
    let port = second.port().await;
    second.log_contains(OTHER_STORE).await;
    for at in [0, 2] {
        cluster.node(at).log_contains(OTHER_STORE).await;
    }
    assert!(second.ended().is_none());
    cluster.cluster_client().put("k", "v").await;
    cluster.converge().await;
    let status = status_of(client(port)).await.unwrap();
    assert_eq!((status.leader_id.as_str(), status.last_index), ("", 0), "it got nothing");
    for at in [0, 2] {
        let log = cluster.node(at).log();
        assert_eq!(log.matches(OTHER_STORE).count(), 1, "said once: {log}");
    }
    // Nor does the second process replace the first one while that is restarted.
    cluster.kill(1);
    cluster.launch(1);
    cluster.cluster_client().put("k", "w").await;
    cluster.converge().await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_two_processes_with_copies_of_one_directory_are_reported() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    cluster.cluster_client().put("k", "v").await;
    cluster.converge().await;
    let dir = tempdir().unwrap();
    let copy = copy_of_node2(&mut cluster, dir.path());
    cluster.launch(1);
    cluster.all_have_met().await;
    let mut second = second_node2(&cluster, &copy);
    second.log_contains(TWO_PROCESSES).await;
    drop(second);
    // Restart the node, as the error message advises.
    cluster.kill(1);
    cluster.launch(1);
    cluster.cluster_client().put("k", "w").await;
    cluster.converge().await;
}

#[tokio::test]
async fn a_copy_made_while_the_node_runs_neither_replaces_it_nor_votes_later() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    cluster.cluster_client().put("before", "1").await;
    cluster.converge().await;
    let dir = tempdir().unwrap();
    let copy = dir.path().join("copy");
    // All files at one moment, as in a snapshot of the disk.
    cluster.node(1).signal(Signal::SIGSTOP);
    copy_dir(&cluster.data_dir(1), &copy);
    cluster.node(1).signal(Signal::SIGCONT);
    let mut second = second_node2(&cluster, &copy);
    let port = second.port().await;
    let refused = format!("localhost:{port} (incarnation");
    second.log_contains(TWO_PROCESSES).await;
    for at in [0, 2] {
        cluster.node(at).log_contains(TWO_PROCESSES).await;
        let log = cluster.node(at).log();
        assert_eq!(log.matches(TWO_PROCESSES).count(), 1, "said once: {log}");
        assert!(log.contains(&refused), "{log}");
    }
    eventually("the copy to record that it is outdated", async || {
        let identity = fs::read_to_string(copy.join("identity.v2")).unwrap();
        identity.contains("covered").then_some(()).ok_or(identity)
    })
    .await;
    // The original still counts: without it there would be no majority.
    cluster.kill(2);
    cluster.cluster_client().put("foo", "bar").await;
    cluster.kill(0);
    cluster.kill(1);
    second.kill();
    fs::remove_dir_all(cluster.data_dir(1)).unwrap();
    copy_dir(&copy, &cluster.data_dir(1));
    cluster.launch(1);
    cluster.launch(2);
    assert_unavailable(&cluster).await;
    assert_recovers(cluster).await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_node_whose_place_a_copy_has_taken_has_all_its_links_again_once_the_copy_is_gone() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    let dir = tempdir().unwrap();
    let copy = copy_of_node2(&mut cluster, dir.path());
    let mut second = second_node2(&cluster, &copy);
    let address = format!("localhost:{}", second.port().await);
    eventually("both others to be connected to the copy", async || {
        for at in [0, 2] {
            let peers = cluster.status(at).await.map_err(|status| status.to_string())?.peers;
            if !peers.iter().any(|peer| peer.address == address && peer.connected) {
                return Err(format!("{peers:?}"));
            }
        }
        Ok(())
    })
    .await;
    cluster.launch(1);
    cluster.node(1).log_contains(TWO_PROCESSES).await;
    second.kill();
    cluster.all_have_met().await;
    cluster.cluster_client().put("k", "v").await;
    cluster.converge().await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_refused_copy_does_not_try_a_node_that_comes_back() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    let dir = tempdir().unwrap();
    let copy = copy_of_node2(&mut cluster, dir.path());
    cluster.launch(1);
    cluster.all_have_met().await;
    cluster.kill(2);
    let mut second = second_node2(&cluster, &copy);
    let address = format!("localhost:{}", second.port().await);
    second.log_contains(TWO_PROCESSES).await;
    cluster.launch(2);
    // Watch for many times the delay between two connection attempts.
    let watched = Instant::now();
    while watched.elapsed() < Duration::from_secs(2) {
        cluster.all_have_met().await;
        let log = cluster.node(2).log();
        assert!(!log.contains(&address), "it has heard of the copy: {log}");
    }
}

/// Copies the directory of `node2` while it is down.
fn copy_of_node2(cluster: &mut Cluster, dir: &Path) -> PathBuf {
    let copy = dir.join("copy");
    cluster.kill(1);
    copy_dir(&cluster.data_dir(1), &copy);
    copy
}
