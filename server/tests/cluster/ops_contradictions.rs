//! A majority returns with older copies of its data. The node with the acknowledged writes says so, and keeps them.

use std::fs;
use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::common::calls::{self, serving_node};
use crate::common::{Cluster, Node, WAIT_LIMIT, client, copy_dir, eventually, said, server, timed};

/// Writes that only the third node has in the end.
const WRITES: usize = 12;

/// Exit code and JSON of `server ctl status`.
fn status(cluster: &Cluster, flags: &str) -> (Option<i32>, Value) {
    let output = server(&format!("ctl --json --endpoint {} status {flags}", cluster.address(0)));
    (output.status.code(), serde_json::from_slice(&output.stdout).unwrap_or_default())
}

/// Waits until `status` fails for a contradiction, and a node has a problem that contains this text.
async fn reports(cluster: &Cluster, name: &str, text: &str) {
    eventually(&format!("{name} to report {text:?}"), async || {
        let (code, found) = status(cluster, "--timeout 1s");
        let mut nodes = found["nodes"].as_array().into_iter().flatten();
        let problem = nodes.find(|node| node["node_id"] == name).and_then(|node| node["problem"].as_str());
        let is_told = problem.is_some_and(|problem| problem.contains(text));
        (is_told && code == Some(1) && found["contradiction"] == true).then_some(()).ok_or(found.to_string())
    })
    .await;
}

fn term(status: proto::raft::GetClusterStatusResponse) -> u64 {
    status.header.unwrap_or_default().term
}

async fn fill(cluster: &Cluster, prefix: &str, count: usize) -> u64 {
    let (mut cluster_client, mut index) = (cluster.cluster_client(), 0);
    for number in 0..count {
        index = cluster_client.put(&format!("{prefix}{number}"), "v").await;
    }
    index
}

async fn until_commit_is_recorded(data_dir: &Path, last: u64) {
    eventually("a node to record its commit index", async || {
        let text = fs::read_to_string(data_dir.join("committed")).unwrap_or_default();
        let index = text.split(' ').nth(3).and_then(|index| index.parse::<u64>().ok());
        (index >= Some(last)).then_some(()).ok_or(text)
    })
    .await;
}

/// A cluster that is down. Only the third node has the keys `lost…`: the others have copies from before them. If
/// `recognisable`, they were restarted since.
async fn with_older_copies(flags: &str, recognisable: bool) -> Cluster {
    let mut cluster = Cluster::start_with(3, flags).await;
    cluster.all_have_met().await;
    fill(&cluster, "kept", 2).await;
    cluster.converge().await;
    let copy = |cluster: &Cluster, at| cluster.data_dir(at).with_extension("copy");
    for at in [0, 1] {
        // All files at one moment, as in a snapshot of the disk.
        cluster.node(at).signal(Signal::SIGSTOP);
        copy_dir(&cluster.data_dir(at), &copy(&cluster, at));
        cluster.node(at).signal(Signal::SIGCONT);
    }
    if recognisable {
        for at in [0, 1] {
            cluster.kill(at);
            cluster.launch(at);
        }
        cluster.all_have_met().await;
    }
    let last = fill(&cluster, "lost", WRITES).await;
    until_commit_is_recorded(&cluster.data_dir(2), last).await;
    cluster.kill_all();
    for at in [0, 1] {
        fs::remove_dir_all(cluster.data_dir(at)).unwrap();
        fs::rename(copy(&cluster, at), cluster.data_dir(at)).unwrap();
    }
    cluster
}

/// Runs `server restore` from these nodes into `dir`.
fn restore(cluster: &Cluster, nodes: &[usize], dir: &Path, flags: &str) -> (Option<i32>, String) {
    let sources = nodes.iter().map(|at| cluster.data_dir(*at).display().to_string());
    let (sources, target) = (sources.collect::<Vec<_>>().join(" "), dir.join("node1"));
    let output =
        server(&format!("restore {sources} --node-id node1 --data-dir {} {flags}", target.display()));
    (output.status.code(), said(&output))
}

/// Starts the restored node, and reads all keys that the copies lack.
async fn has_all_writes(dir: &TempDir) {
    let (_node, port) = serving_node(dir).await;
    let mut client = client(port);
    for key in (0..WRITES).map(|number| format!("lost{number}")) {
        let found = eventually("a read", async || client.get(timed(calls::get(&key))).await).await;
        assert!(found.into_inner().found, "{key}");
    }
}

#[tokio::test]
async fn a_node_that_a_leader_contradicts_says_so_and_keeps_its_log_until_an_operator_decides() {
    let mut cluster = with_older_copies("", false).await;
    cluster.launch(2);
    let witness = eventually("a status", async || cluster.status(2).await).await;
    cluster.kill(2);
    cluster.launch(0);
    cluster.launch(1);
    // In the term of the lost writes, the third node would only notice at the next entry that it is sent.
    eventually("a leader in a later term", async || {
        let leader = cluster.leader().await;
        let status = cluster.status(leader).await.map_err(|status| status.to_string())?;
        if term(status) > term(witness.clone()) {
            return Ok(());
        }
        server(&format!("ctl --endpoint {} transfer", cluster.address(leader)));
        Err("an earlier term".to_owned())
    })
    .await;
    fill(&cluster, "new", 1).await;
    cluster.launch(2);
    reports(&cluster, "node3", "is quarantined: the leader").await;
    eventually("the quarantine to be on disk", async || fs::metadata(cluster.data_dir(2).join("quarantine")))
        .await;
    let (code, found) = status(&cluster, "--wait --timeout 1s");
    assert_ne!(code, Some(0), "{found}");

    // The cluster does not look healthy while the witness is down.
    cluster.kill(2);
    let leader = cluster.leader().await;
    let log = cluster.node(leader).log();
    assert!(log.matches("ERROR").count() < 5, "{log}");
    eventually("a node that was refused to say so", async || {
        let (code, found) = status(&cluster, "--timeout 1s");
        (code == Some(1) && found["contradiction"] == true).then_some(()).ok_or(found)
    })
    .await;
    // The quarantine does not depend on the saved commit index, which a power failure may lose.
    fs::remove_file(cluster.data_dir(2).join("committed")).unwrap();
    cluster.launch(2);
    reports(&cluster, "node3", "is quarantined: the leader").await;
    cluster.kill_all();

    // One remedy: keep the data of the third node.
    let dir = tempfile::tempdir().unwrap();
    let (code, text) = restore(&cluster, &[0, 1, 2], dir.path(), "");
    assert!(code == Some(2) && text.contains("contradict each other"), "{text}");
    let (code, text) = restore(&cluster, &[2], dir.path(), "");
    assert!(code == Some(0) && text.contains("quarantined"), "{text}");
    has_all_writes(&dir).await;

    // The other remedy: keep the data of the leader.
    fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    cluster.launch(0);
    cluster.launch(1);
    cluster.launch_with(2, "--join");
    cluster.leader().await;
    let (code, found) = status(&cluster, &format!("--wait --timeout {}s", WAIT_LIMIT.as_secs()));
    assert_eq!(code, Some(0), "{found}");
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_the_snapshot_of_a_leader_that_lacks_acknowledged_writes_is_refused() {
    let flags = "--snapshot-entries 5 --snapshot-trailing 0";
    let mut cluster = with_older_copies(flags, false).await;
    cluster.launch(2);
    let witness = eventually("a status", async || cluster.status(2).await).await;
    cluster.kill(2);
    cluster.launch(0);
    cluster.launch(1);
    // Neither terms nor length distinguish the new log from a continuation of the third node's log.
    eventually("logs that begin after the end of the third one, in a later term", async || {
        fill(&cluster, "new", 5).await;
        for at in [0, 1] {
            let status = cluster.status(at).await.map_err(|status| status.to_string())?;
            if status.log_start_index <= witness.last_index + 5 {
                return Err(format!("{status:?}"));
            }
            if term(status) <= term(witness.clone()) {
                server(&format!("ctl --endpoint {} transfer", cluster.address(at)));
                return Err("an earlier term".to_owned());
            }
        }
        Ok(())
    })
    .await;
    cluster.launch(2);
    reports(&cluster, "node3", "is quarantined: the leader").await;
    cluster.kill_all();
    let dir = tempfile::tempdir().unwrap();
    let (code, text) = restore(&cluster, &[2], dir.path(), "");
    assert_eq!(code, Some(0), "{text}");
    has_all_writes(&dir).await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_restore_prefers_an_intact_directory_to_older_copies_of_a_later_term() {
    let mut cluster = with_older_copies("", true).await;
    cluster.launch(0);
    cluster.launch(1);
    cluster.leader().await;
    for _ in 0..2 {
        server(&format!("ctl --endpoint {} transfer", cluster.address(0)));
    }
    fill(&cluster, "new", 1).await;
    cluster.kill_all();
    cluster.launch(2);
    // One at a time, so that neither can refill the other, however slow the machine is.
    for at in [0, 1] {
        cluster.launch(at);
        eventually("the copy to record that it is one", async || {
            let identity = fs::read_to_string(cluster.data_dir(at).join("identity.v2")).unwrap();
            identity.contains("covered").then_some(()).ok_or(identity)
        })
        .await;
        cluster.kill(at);
    }
    cluster.kill_all();
    let dir = tempfile::tempdir().unwrap();
    let (code, text) = restore(&cluster, &[0], dir.path(), "");
    assert!(code == Some(2) && text.contains("--accept-data-loss"), "{text}");
    let (code, text) = restore(&cluster, &[0], &dir.path().join("copy"), "--accept-data-loss");
    assert!(code == Some(0) && text.contains("an unknown number of entries"), "{text}");
    let (code, text) = restore(&cluster, &[0, 2, 1], dir.path(), "");
    let used = format!("used {}", cluster.data_dir(2).display());
    assert!(code == Some(0) && text.contains(&used), "{text}");
    has_all_writes(&dir).await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_a_majority_whose_logs_end_before_their_commit_index_says_so_and_has_to_be_restored() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    fill(&cluster, "kept", 2).await;
    cluster.converge().await;
    let logs = [0, 1].map(|at| cluster.data_dir(at).join("wal"));
    let copies = [0, 1].map(|at| cluster.data_dir(at).with_extension("copy"));
    for at in [0, 1] {
        cluster.node(at).signal(Signal::SIGSTOP);
        copy_dir(&logs[at], &copies[at]);
        cluster.node(at).signal(Signal::SIGCONT);
    }
    let last = fill(&cluster, "lost", WRITES).await;
    for at in 0..3 {
        until_commit_is_recorded(&cluster.data_dir(at), last).await;
    }
    cluster.kill_all();
    for at in [0, 1] {
        fs::remove_dir_all(&logs[at]).unwrap();
        fs::rename(&copies[at], &logs[at]).unwrap();
    }
    let dir = tempfile::tempdir().unwrap();
    let (_, text) = restore(&cluster, &[0], dir.path(), "");
    assert!(text.contains("acknowledged writes are missing"), "{text}");

    for at in [0, 1] {
        cluster.launch(at);
        cluster.node(at).log_contains("acknowledged entries are lost").await;
    }
    // Nothing shows that the third node has all that the two have lost.
    cluster.launch(2);
    let (code, found) = status(&cluster, "--wait --timeout 2s");
    assert_ne!(code, Some(0), "{found}");
    cluster.kill_all();
    let dir = tempfile::tempdir().unwrap();
    let (code, text) = restore(&cluster, &[0, 1, 2], dir.path(), "");
    assert_eq!(code, Some(0), "{text}");
    has_all_writes(&dir).await;
}

#[tokio::test]
async fn a_lost_sector_in_the_last_committed_frame_is_reported_as_damage_and_left_as_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let (mut node, port) = serving_node(&dir).await;
    let data_dir = dir.path().join("node1");
    let put = client(port).put(timed(calls::put("key", &"x".repeat(9000)))).await;
    until_commit_is_recorded(&data_dir, put.unwrap().into_inner().index).await;
    node.kill();
    let segment = data_dir.join("wal/wal-000000000001.seg");
    let mut data = fs::read(&segment).unwrap();
    data.chunks_mut(512).find(|sector| **sector == [b'x'; 512]).unwrap().fill(0);
    fs::write(&segment, &data).unwrap();

    let refusal = Node::start("node1", &data_dir, "--port 0 --single-node").refuses_with(6).await;
    assert!(refusal.contains("an incomplete frame at byte"), "{refusal}");
    assert!(fs::read(&segment).unwrap() == data);
    let (source, target) = (data_dir.display(), dir.path().join("new"));
    let text = said(&server(&format!("restore {source} --node-id new --data-dir {}", target.display())));
    assert!(text.contains("it had been synced") && !text.contains("never synced"), "{text}");
}

#[tokio::test]
async fn a_single_node_whose_log_ends_before_its_commit_index_does_not_start() {
    let dir = tempfile::tempdir().unwrap();
    let (mut node, port) = serving_node(&dir).await;
    let (data_dir, mut client) = (dir.path().join("node1"), client(port));
    let (log, copy) = (data_dir.join("wal"), dir.path().join("copy"));
    client.put(timed(calls::put("kept", "v"))).await.unwrap();
    node.signal(Signal::SIGSTOP);
    copy_dir(&log, &copy);
    node.signal(Signal::SIGCONT);
    let lost = client.put(timed(calls::put("lost", "v"))).await.unwrap();
    until_commit_is_recorded(&data_dir, lost.into_inner().index).await;
    node.kill();
    fs::remove_dir_all(&log).unwrap();
    fs::rename(&copy, &log).unwrap();
    let mut node = Node::start("node1", &data_dir, "--port 0 --single-node");
    let refusal = node.refuses_with(6).await;
    assert!(refusal.contains("acknowledged entries are lost"), "{refusal}");

    fs::remove_dir_all(&log).unwrap();
    for name in ["identity", "identity.v2"] {
        fs::remove_file(data_dir.join(name)).unwrap();
    }
    let mut node = Node::start("node1", &data_dir, "--port 0 --single-node");
    let refusal = node.refuses_with(6).await;
    assert!(refusal.contains("acknowledged entries are lost"), "{refusal}");
}
