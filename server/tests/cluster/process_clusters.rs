//! Which nodes make a cluster, whatever an operator does with directories, flags and addresses.

use std::fs;
use std::path::Path;

use crate::common::{Cluster, Node, calls, client, eventually, ports, timed};
use tempfile::tempdir;

fn start(name: &str, dir: &Path, line: &str) -> Node {
    Node::start(name, &dir.join(name), line)
}

/// One of three nodes with these ports.
fn member(at: usize, ports: &[u16], dir: &Path, flags: &str) -> Node {
    let others = (0..3).filter(|other| *other != at);
    let others: Vec<String> = others.map(|other| format!("localhost:{}", ports[other])).collect();
    let line = format!("--port {} --peers {} {flags}", ports[at], others.join(","));
    start(&format!("node{}", at + 1), dir, &line)
}

async fn put(port: u16, key: &str) {
    put_to_leader(&[port], key).await;
}

/// Writes through whichever of these nodes leads.
async fn put_to_leader(ports: &[u16], key: &str) {
    eventually("an acknowledged write", async || {
        let mut refused = Vec::new();
        for port in ports {
            let request = calls::put(key, "1");
            match client(*port).put(timed(request)).await {
                Ok(_) => return Ok(()),
                Err(status) => refused.push(status),
            }
        }
        Err(refused)
    })
    .await;
}

async fn has(port: u16, key: &str) {
    eventually("an answer to a read", async || {
        let request = calls::get(key);
        let found = client(port).get(timed(request)).await;
        found.map_or_else(
            |status| Err(status.to_string()),
            |found| found.into_inner().found.then_some(()).ok_or("it is not there".to_owned()),
        )
    })
    .await;
}

#[tokio::test]
async fn a_node_that_ran_alone_is_not_made_a_member_by_its_flags() {
    let dir = tempdir().unwrap();
    for (name, listen) in [("node1", ""), ("node2", "--listen 0.0.0.0")] {
        let free = ports::take(2);
        let port = free[0];
        let mut alone = start(name, dir.path(), &format!("--port {port} --single-node {listen}"));
        put(port, "old").await;
        alone.kill();
        let flags =
            format!("--port {port} --advertise localhost:{port} {listen} --peers localhost:{}", free[1]);
        let named = flags.replace("--peers ", "--peers other=");
        for line in [&flags, &named].map(|flags| [flags.clone(), format!("{flags} --join")]).concat() {
            let said = start(name, dir.path(), &line).refuses_with(2).await;
            assert!(said.contains("belongs to a cluster of one") && said.contains("member add"), "{said}");
        }
        let _alone = start(name, dir.path(), &format!("--port {port} --single-node {listen}"));
        has(port, "old").await;
    }
}

/// The harm that the refusal above prevents: acknowledged writes are gone, or exist on only one node.
#[cfg(any(debug_assertions, feature = "mutants"))]
#[tokio::test]
async fn a_node_that_is_not_refused_takes_entries_of_another_cluster() {
    let dir = tempdir().unwrap();
    let free = ports::take(3);
    let mut alone = start(
        "node1",
        dir.path(),
        &format!("--port {} --single-node --listen 0.0.0.0 --mutant M50", free[0]),
    );
    put(free[0], "old").await;
    alone.kill();
    let member = |at: usize| member(at, &free, dir.path(), "--mutant M50");
    let _majority = [member(1), member(2)];
    // More entries than the single node has, because it may keep its own entry at an index where both clusters have one.
    for number in 0..20 {
        put_to_leader(&free[1..], &format!("new{number}")).await;
    }
    let _stray = member(0);
    has(free[0], "new19").await;
}

/// The third node is never started, so the log has no configuration, and other files must tell that there is a cluster.
#[tokio::test]
async fn a_member_whose_list_of_peers_is_lost_does_not_go_on_alone() {
    let dir = tempdir().unwrap();
    let free = ports::take(3);
    let member = |at: usize| member(at, &free, dir.path(), "");
    let mut running = [member(0), member(1)];
    put_to_leader(&free[..2], "old").await;
    running.iter_mut().for_each(Node::kill);
    let peers = dir.path().join("node1/peers");
    let mut bytes = fs::read(&peers).unwrap();
    bytes[0] ^= 1;
    fs::write(&peers, bytes).unwrap();
    let said = member(0).refuses_with(5).await;
    assert!(said.contains("remove this file"), "{said}");
    fs::remove_file(&peers).unwrap();
    let alone = format!("--port {} --single-node", free[0]);
    let said = start("node1", dir.path(), &alone).refuses_with(2).await;
    assert!(said.contains("start it with --peers"), "{said}");
    let _running = [member(0), member(1)];
    has(free[0], "old").await;
}

#[tokio::test]
async fn an_emptied_member_that_joins_gets_its_data_back_and_needs_the_flag_only_once() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    cluster.cluster_client().put("old", "1").await;
    let emptied = (cluster.leader().await + 1) % 3;
    cluster.kill(emptied);
    fs::remove_dir_all(cluster.data_dir(emptied)).unwrap();
    cluster.launch_with(emptied, "--join");
    cluster.node(emptied).log_contains("this node has all its data").await;
    cluster.converge().await;
    cluster.kill(emptied);
    cluster.launch(emptied);
    // Without the vote of the emptied node there would be no majority.
    cluster.kill((emptied + 1) % 3);
    cluster.cluster_client().put("new", "1").await;
}

#[tokio::test]
async fn nodes_of_two_clusters_with_the_same_names_exchange_nothing() {
    let mut first = Cluster::start(3).await;
    let mut second = Cluster::start(3).await;
    first.cluster_client().put("first", "1").await;
    second.cluster_client().put("second", "1").await;
    first.converge().await;
    second.converge().await;
    // A wrong directory after a move of machines.
    first.kill(2);
    second.kill(2);
    let peers = format!("{},{}", second.address(0), second.address(1));
    let line = format!("--port {} --peers {peers}", second.ports[2]);
    let mut stray = Node::start("node3", &first.data_dir(2), &line);
    stray.log_contains("they exchange nothing").await;
    second.node(0).log_contains("belongs to cluster").await;
    second.cluster_client().put("more", "1").await;
    stray.kill();
    first.launch(2);
    first.converge().await;
    second.launch(2);
    second.converge().await;
}

#[tokio::test]
async fn a_member_that_comes_back_elsewhere_is_found_there() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    cluster.cluster_client().put("before", "1").await;
    cluster.converge().await;
    let (moves, other) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(moves);
    cluster.cluster_client().put("meanwhile", "1").await;
    let port = ports::take(1)[0];
    let peers = format!("{},{}", cluster.address(leader), cluster.address(other));
    let line = format!("--port {port} --peers {peers}");
    let name = cluster.name(moves);
    let mut moved = Node::start(&name, &cluster.data_dir(moves), &line);
    has(port, "meanwhile").await;
    // Without the moved node there would be no majority.
    cluster.kill(other);
    put(cluster.ports[leader], "with the moved one").await;
    moved.kill();
    // The other nodes remember the new address, even after a restart with their old flags.
    cluster.kill(leader);
    cluster.launch(leader);
    let _moved = Node::start(&name, &cluster.data_dir(moves), &line);
    has(cluster.ports[leader], "with the moved one").await;
    has(port, "with the moved one").await;
}
