//! Backups of running clusters, and restores from backups or from the directories of a lost cluster, through the `server` program.
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};

use crate::common::calls::{self, open_session, put, serving_node};
use crate::common::{
    Client, Cluster, Node, client, contents, eventually, lone_node_with, said, timed, token_file,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use proto::raft::{
    Consistency, DeleteRequest, GetClusterStatusRequest, PutRequest, ScanRequest, Stamp, WatchRequest,
};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;

/// `server` with the words of a line. Paths in it are relative to `dir`.
fn server(dir: &Path, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_server"));
    command.current_dir(dir).args(line.split_whitespace()).stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Runs `server`, expects this exit code, and returns the output.
async fn ends_with(code: i32, dir: &Path, line: &str) -> String {
    let output = server(dir, line).output().await.unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {}", said(&output));
    said(&output)
}

/// The names in a directory.
fn names(dir: &Path) -> Vec<String> {
    let items = fs::read_dir(dir).unwrap();
    items.map(|item| item.unwrap().file_name().into_string().unwrap()).collect()
}

fn flip(file: &Path, at: usize) {
    let mut data = fs::read(file).unwrap();
    data[at] ^= 0xff;
    fs::write(file, data).unwrap();
}

/// Every key on one node as it is there now, with its value and the index of its change.
async fn keys(client: &mut Client) -> BTreeMap<String, (String, u64)> {
    let (mut found, mut start) = (BTreeMap::new(), String::new());
    loop {
        let request = ScanRequest { start, consistency: Consistency::Stale.into(), ..Default::default() };
        let page = client.scan(timed(request)).await.unwrap().into_inner();
        let entries = page.entries.into_iter();
        found.extend(entries.map(|entry| (entry.key, (entry.value, entry.index))));
        if page.next_start.is_empty() {
            return found;
        }
        start = page.next_start;
    }
}

/// Adds a new voter to the cluster of the node at `port`.
async fn grow(dir: &TempDir, port: u16, name: &str) -> (Node, u16) {
    let peers = format!("localhost:{port}");
    let flags = format!("--port 0 --join --peers {peers}");
    let mut node = Node::start(name, &dir.path().join(name), &flags);
    let own = node.port().await;
    let ctl = format!("ctl --endpoint {peers} --timeout 30s member");
    for change in [format!("add {name} localhost:{own}"), format!("promote {name}")] {
        eventually(&change, async || {
            let output = server(dir.path(), &format!("{ctl} {change}")).output().await;
            let output = output.unwrap();
            let done = output.status.success() || said(&output).contains("already");
            done.then_some(()).ok_or(said(&output))
        })
        .await;
    }
    (node, own)
}

/// Waits until these nodes have applied the same index, and compares all their keys.
async fn agree(ports: &[u16]) {
    eventually("equal applied indexes on all nodes", async || {
        let mut views = Vec::new();
        for port in ports {
            let mut node = client(*port);
            let status = node.get_cluster_status(timed(GetClusterStatusRequest {})).await;
            let status = status.map_err(|status| status.to_string())?.into_inner();
            views.push((status.applied_index, status.voters, status.state_digest));
        }
        let equal = views.windows(2).all(|pair| pair[0] == pair[1]);
        let all_vote = views[0].1 as usize == ports.len();
        (equal && all_vote).then_some(()).ok_or(format!("{views:x?}"))
    })
    .await;
    let first = keys(&mut client(ports[0])).await;
    for port in &ports[1..] {
        assert_eq!(keys(&mut client(*port)).await, first);
    }
}

#[tokio::test]
async fn a_backup_under_load_while_the_leader_dies_becomes_a_cluster_with_all_that_was_acknowledged() {
    let mut cluster = Cluster::start_with(3, "--election-timeout 1s").await;
    let leader = cluster.leader().await;
    let mut clients = cluster.client(leader);
    let session_id = open_session(&mut clients).await;
    let once = PutRequest {
        session: Some(Stamp { session_id, sequence: 1, acknowledged: 0 }),
        ..put("once", "first")
    };
    let carried_out = clients.put(timed(once.clone())).await.unwrap().into_inner().index;
    clients.put(timed(put("gone", "soon"))).await.unwrap();
    let delete = DeleteRequest { key: "gone".into(), session: None };
    let deleted = clients.delete(timed(delete)).await.unwrap().into_inner().index;

    let acknowledged = Arc::new(AtomicU64::new(0));
    let (mut cluster_client, count) = (cluster.cluster_client(), Arc::clone(&acknowledged));
    let load = tokio::spawn(async move {
        for number in 0..=u64::MAX {
            cluster_client.put(&format!("load{number}"), &number.to_string()).await;
            count.store(number + 1, SeqCst);
        }
    });
    eventually("some load", async || {
        let count = acknowledged.load(SeqCst);
        (count >= 50).then_some(()).ok_or(count)
    })
    .await;
    let before = acknowledged.load(SeqCst);
    let dir = tempfile::tempdir().unwrap();
    let all = [0, 1, 2].map(|at| cluster.address((leader + at) % 3)).join(",");
    let line = format!("ctl --json --timeout 30s --endpoint {all} backup backup.snap");
    let backup = server(dir.path(), &line).output();
    let (output, ()) = tokio::join!(backup, async { cluster.kill(leader) });
    let output = output.unwrap();
    assert!(output.status.success(), "{}", said(&output));
    load.abort();
    cluster.kill_all();

    ends_with(0, dir.path(), "restore backup.snap --node-id node1 --data-dir node1").await;
    let (_node, port) = serving_node(&dir).await;
    let mut restored = client(port);
    let found = keys(&mut restored).await;
    for number in 0..before {
        let value = found.get(&format!("load{number}")).map(|(value, _)| value.as_str());
        assert_eq!(value, Some(number.to_string().as_str()), "load{number} of {before}");
    }
    let retried = restored.put(timed(once)).await.unwrap().into_inner().index;
    assert_eq!(retried, carried_out, "a retry is told what happened in the old cluster");
    let gone = calls::get("gone");
    let gone = restored.get(timed(gone)).await.unwrap().into_inner();
    assert_eq!((gone.found, gone.index), (false, deleted));

    // A watch that starts right after the backup's last index misses no change.
    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    let request =
        WatchRequest { prefix: String::new(), start_index: summary["last_index"].as_u64().unwrap() + 1 };
    let mut events = restored.watch(request).await.unwrap().into_inner();
    let next = restored.put(timed(put("next", "1"))).await.unwrap().into_inner().index;
    let news = events.message().await.unwrap().unwrap();
    assert_eq!((news.events[0].key.as_str(), news.events[0].index), ("next", next));

    let (_second, second) = grow(&dir, port, "second").await;
    let (_third, third) = grow(&dir, port, "third").await;
    agree(&[port, second, third]).await;
}

#[tokio::test]
#[ignore = "needs time"]
async fn slow_what_one_node_has_left_of_a_lost_majority_becomes_a_new_cluster() {
    let mut cluster = Cluster::start_with(3, "--snapshot-entries 40 --snapshot-trailing 0").await;
    let survivor = (cluster.leader().await + 1) % 3;
    let mut cluster_client = cluster.cluster_client();
    let mut last = 0;
    for number in 0..100 {
        last = cluster_client.put(&format!("k{number}"), &number.to_string()).await;
    }
    eventually("the survivor to have it all, and a snapshot", async || {
        let status = cluster.status(survivor).await.unwrap();
        let ready = status.durable_index >= last && status.snapshot_index > 0;
        ready.then_some(()).ok_or(status)
    })
    .await;
    cluster.kill_all();
    for lost in (0..3).filter(|at| *at != survivor) {
        fs::remove_dir_all(cluster.data_dir(lost)).unwrap();
    }

    let dir = tempfile::tempdir().unwrap();
    let source = cluster.data_dir(survivor);
    let before = contents(&source);
    let line = format!("restore {} --node-id node1 --data-dir node1", source.display());
    let text = ends_with(0, dir.path(), &line).await;
    assert!(contents(&source) == before, "the source has changed");
    let (_, rest) = text.split_once("up to index ").unwrap();
    let reached: u64 = rest.split(' ').next().unwrap().parse().unwrap();
    assert!(reached >= last, "{text}");
    assert!(text.contains(&format!("may be missing: every write after index {reached}")), "{text}");
    assert!(text.contains("may be uncommitted"), "{text}");

    let (_node, port) = serving_node(&dir).await;
    let found = keys(&mut client(port)).await;
    for number in 0..100 {
        assert_eq!(found[&format!("k{number}")].0, number.to_string());
    }
    assert_eq!(found.len(), 100);
    let list = eventually("a configuration of the new cluster", async || {
        let line = format!("ctl --json --endpoint localhost:{port} member list");
        let output = server(dir.path(), &line).output().await.unwrap();
        serde_json::from_slice::<Value>(&output.stdout).map_err(|_| said(&output))
    })
    .await;
    let members = list["members"].as_array().unwrap();
    assert_eq!((members.len(), members[0]["node_id"].as_str()), (1, Some("node1")));
}

#[tokio::test]
async fn a_damaged_log_is_used_up_to_the_damage_and_the_loss_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let (mut node, port) = serving_node(&dir).await;
    for number in 0..40 {
        let request = put(&format!("k{number:02}"), "v");
        client(port).put(timed(request)).await.unwrap();
    }
    node.kill();
    // The writes were sequential, so each is on a page of its own.
    let segment = dir.path().join("node1/wal/wal-000000000001.seg");
    let mut data = fs::read(&segment).unwrap();
    data[20 * 4096..21 * 4096].fill(0xff);
    fs::write(&segment, data).unwrap();
    let mut again = Node::start("node1", &dir.path().join("node1"), "--port 0 --single-node");
    again.refuses_with(6).await;

    let text = ends_with(0, dir.path(), "restore node1 --node-id other --data-dir new/node1").await;
    assert!(text.contains("the log is damaged"), "{text}");
    assert!(text.contains("missing: entries"), "{text}");
    let new = tempfile::tempdir().unwrap();
    fs::rename(dir.path().join("new/node1"), new.path().join("node1")).unwrap();
    let (_node, port) = serving_node(&new).await;
    let found: Vec<String> = keys(&mut client(port)).await.into_keys().collect();
    let expected: Vec<String> = (0..found.len()).map(|number| format!("k{number:02}")).collect();
    assert_eq!(found, expected);
    assert!((10..20).contains(&found.len()), "{found:?}");
}

/// A node with the lowest rate limit for backups, and `values` values of `bytes` bytes.
async fn slow_node(dir: &TempDir, values: usize, bytes: usize) -> (Node, u16) {
    let flags = "--port 0 --single-node --snapshot-rate 65536";
    let mut node = Node::start("node1", &dir.path().join("node1"), flags);
    let port = node.port().await;
    let value = "v".repeat(bytes);
    for number in 0..values {
        let key = format!("k{number}");
        eventually("a large value", async || client(port).put(timed(put(&key, &value))).await).await;
    }
    (node, port)
}

#[tokio::test]
async fn a_transfer_may_take_longer_than_the_timeout() {
    let dir = tempfile::tempdir().unwrap();
    // The second piece comes four seconds after the first.
    let (_node, port) = slow_node(&dir, 1, 300_000).await;
    let line = format!("ctl --timeout 1s --endpoint localhost:{port} backup b.snap");
    ends_with(0, dir.path(), &line).await;
}

#[tokio::test]
async fn a_transfer_that_breaks_off_leaves_nothing_behind() {
    let dir = tempfile::tempdir().unwrap();
    // This backup takes longer than the whole test.
    let (mut node, port) = slow_node(&dir, 20, 1_000_000).await;
    let out = dir.path().join("out");
    fs::create_dir(&out).unwrap();
    for node_ends in [false, true] {
        let line = format!("ctl --timeout 1s --endpoint localhost:{port} backup backup.snap");
        let mut command = server(&out, &line);
        let backup = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        eventually("a part of the backup", async || {
            let files = contents(&out);
            let begun = files.values().any(|data| !data.is_empty());
            begun.then_some(()).ok_or(files.len())
        })
        .await;
        assert!(!out.join("backup.snap").exists());
        if node_ends {
            node.kill()
        } else {
            kill(Pid::from_raw(backup.id().unwrap() as i32), Signal::SIGTERM).unwrap()
        }
        let output = backup.wait_with_output().await.unwrap();
        assert_eq!(output.status.code(), Some(1), "{}", said(&output));
        assert!(said(&output).contains("nothing was written"), "{}", said(&output));
        assert_eq!(names(&out), [""; 0]);
    }
}

#[tokio::test]
async fn damaged_bytes_do_not_become_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    client(port).put(timed(put("key", "value"))).await.unwrap();
    let ctl = format!("ctl --timeout 1s --endpoint localhost:{port} backup");
    ends_with(0, dir.path(), &format!("{ctl} good.snap")).await;
    let good = fs::read(dir.path().join("good.snap")).unwrap();

    // The node's snapshot is corrupted: the node notices, and takes another one.
    let snapshots = dir.path().join("node1/snapshots");
    flip(&snapshots.join(&names(&snapshots)[0]), good.len() / 2);
    ends_with(0, dir.path(), &format!("{ctl} again.snap")).await;
    assert_eq!(fs::read(dir.path().join("again.snap")).unwrap(), good);
}

#[tokio::test]
async fn bad_input_is_refused_before_anything_starts() {
    let dir = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&dir).await;
    let ctl = format!("ctl --endpoint localhost:{port} backup");
    ends_with(0, dir.path(), &format!("{ctl} b.snap")).await;
    let b = fs::read(dir.path().join("b.snap")).unwrap();
    client(port).put(timed(put("key", "value"))).await.unwrap();
    for (file, why) in [
        ("b.snap", "--overwrite"),
        ("node1", "is a directory"),
        ("nowhere/b.snap", "there is no directory nowhere"),
    ] {
        let text = ends_with(2, dir.path(), &format!("{ctl} {file}")).await;
        assert!(text.contains(why), "{text}");
    }
    assert_eq!(fs::read(dir.path().join("b.snap")).unwrap(), b);
    ends_with(0, dir.path(), &format!("{ctl} b.snap --overwrite")).await;
    assert_ne!(fs::read(dir.path().join("b.snap")).unwrap(), b);

    let text = ends_with(5, dir.path(), "restore node1 --node-id new").await;
    assert!(text.contains("is running"), "{text}");
    assert!(!dir.path().join("data").exists());
}

#[tokio::test]
async fn a_backup_needs_the_token_where_there_is_one() {
    use std::os::unix::fs::PermissionsExt as _;
    let dir = tempfile::tempdir().unwrap();
    let token = token_file(&dir, "token", "secret\n");
    let (_node, port) = lone_node_with(&dir, &format!("--admin-token-file {token}")).await;
    let ctl = format!("ctl --timeout 30s --endpoint localhost:{port} backup b.snap");
    let text = ends_with(1, dir.path(), &ctl).await;
    assert!(text.contains("authorization: Bearer"), "{text}");
    ends_with(0, dir.path(), &format!("{ctl} --token-file token")).await;
    let mode = fs::metadata(dir.path().join("b.snap")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}
