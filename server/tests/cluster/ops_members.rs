//! Changing a running cluster with `server ctl`.
use crate::common;
use std::path::Path;
use std::process::Output;

use crate::common::{Cluster, ClusterClient, Node, WAIT_LIMIT, eventually, ports, said, server, timed};
use nix::sys::signal::Signal;
use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::state_service_client::StateServiceClient;
use proto::raft::{DumpStateRequest, GetMembershipRequest, Role, WatchRoleRequest};
use serde_json::Value;
use tonic::Code;

/// Runs `server ctl` against all nodes.
fn ctl(cluster: &Cluster, line: &str) -> Output {
    let nodes: Vec<String> = (0..cluster.ports.len()).map(|at| cluster.address(at)).collect();
    server(&format!("ctl --timeout 30s --endpoint {} {line}", nodes.join(",")))
}

/// Runs a `ctl` command until it has taken effect. On a busy machine the leader may be deposed midway, so that the outcome is unknown.
/// The command is then retried, unless the member list shows its effect.
fn done(cluster: &Cluster, line: &str) -> Value {
    let deadline = std::time::Instant::now() + WAIT_LIMIT;
    loop {
        let output = ctl(cluster, &format!("--json {line}"));
        let said = said(&output);
        if output.status.success() {
            return serde_json::from_slice(&output.stdout).unwrap();
        }
        assert!(
            said.contains("leadership was lost") && std::time::Instant::now() < deadline,
            "{line}: {said}"
        );
        let list = ctl(cluster, "--json member list");
        let list = serde_json::from_slice(&list.stdout).unwrap_or(Value::Null);
        if has_taken_effect(&list, line) {
            return list;
        }
    }
}

/// Whether a member list shows the effect of a command.
fn has_taken_effect(list: &Value, line: &str) -> bool {
    match *line.split_whitespace().collect::<Vec<_>>() {
        ["member", "add", name, ..] => member(list, name).is_some(),
        ["member", "promote", name] => {
            member(list, name).is_some_and(|member| member["member_role"] == "voter")
        }
        ["member", "update", name, address, ..] => {
            member(list, name).is_some_and(|member| member["address"] == address)
        }
        ["member", "remove", name] => {
            let removed = list["removed"].as_array();
            removed.is_some_and(|removed| removed.iter().any(|gone| gone == name))
        }
        _ => false,
    }
}

fn refused(cluster: &Cluster, line: &str) -> String {
    let output = ctl(cluster, line);
    assert_eq!(output.status.code(), Some(1), "{line}: {}", said(&output));
    said(&output)
}

/// A node that waits to be added to the cluster.
async fn joining(cluster: &Cluster, name: &str, dir: &Path) -> (Node, u16) {
    let peers = (0..3).map(|at| cluster.address(at)).collect::<Vec<_>>().join(",");
    let flags = format!("--port 0 --join --peers {peers}");
    let mut node = Node::start(name, &dir.join(name), &flags);
    let port = node.port().await;
    (node, port)
}

async fn fill(cluster_client: &mut ClusterClient, keys: u64) {
    for number in 0..keys {
        cluster_client.put(&format!("k{number}"), &number.to_string()).await;
    }
}

fn member<'a>(list: &'a Value, name: &str) -> Option<&'a Value> {
    list["members"].as_array()?.iter().find(|member| member["node_id"] == name)
}

#[tokio::test]
async fn a_node_joins_by_snapshot_learns_votes_leads_and_is_removed_for_good() {
    let dir = tempfile::tempdir().unwrap();
    let flags = "--election-timeout 1s --snapshot-entries 100 --snapshot-trailing 10";
    let mut cluster = Cluster::start_with(3, flags).await;
    let mut cluster_client = cluster.cluster_client();
    fill(&mut cluster_client, 300).await;
    let (mut fourth, port) = joining(&cluster, "node4", dir.path()).await;
    let early = refused(&cluster, "member promote node4");
    assert!(early.contains("no member has this name"), "{early}");
    let taken = refused(&cluster, &format!("member add node4 {}", cluster.address(1)));
    assert!(taken.contains("node2 already has the address"), "{taken}");
    done(&cluster, &format!("member add node4 localhost:{port}"));
    let list = done(&cluster, "member list");
    assert_eq!(member(&list, "node4").unwrap()["member_role"], "learner");
    eventually("the learner to have caught up", async || {
        let output = ctl(&cluster, "member promote node4");
        output.status.success().then_some(()).ok_or(said(&output))
    })
    .await;
    assert_eq!(member(&done(&cluster, "member list"), "node4").unwrap()["member_role"], "voter");
    let log = fourth.log();
    assert!(log.contains("snapshot installed"), "300 entries are not in anybody's log any more: {log}");

    assert_eq!(done(&cluster, "transfer node4")["leader_id"], "node4");
    let status = done(&cluster, "status");
    let nodes = status["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 4, "{status}");
    eventually("everybody to have heard", async || {
        let status = done(&cluster, "status");
        let nodes = status["nodes"].as_array().unwrap().clone();
        nodes.iter().all(|node| node["leader_id"] == "node4").then_some(()).ok_or(status)
    })
    .await;

    // The leader itself.
    done(&cluster, "member remove node4");
    let next = cluster.leader().await;
    fill(&mut cluster_client, 20).await;
    assert!(refused(&cluster, &format!("member add node4 localhost:{port}")).contains("choose another name"));
    fourth.log_contains("was removed from this cluster").await;
    let list = done(&cluster, "member list");
    assert_eq!((list["removed"][0].as_str(), list["members"].as_array().unwrap().len()), (Some("node4"), 3));
    // The membership survives a restart of all nodes.
    cluster.kill_all();
    (0..3).for_each(|at| cluster.launch(at));
    cluster.leader().await;
    assert_eq!(done(&cluster, "member list")["removed"][0], "node4");
    assert!(next < 3);
    cluster.converge().await;
}

#[tokio::test]
async fn a_stopping_leader_hands_over_and_a_snapshot_shortens_the_log() {
    let mut cluster = Cluster::start_with(3, "--election-timeout 4s --snapshot-trailing 5").await;
    let first = cluster.leader().await;
    let mut cluster_client = cluster.cluster_client();
    fill(&mut cluster_client, 50).await;
    let snapshot = done(&cluster, "snapshot");
    assert!(snapshot["last_index"].as_u64().unwrap() > 50);
    let node = snapshot["node_id"].as_str().unwrap();
    let status = done(&cluster, "status");
    let nodes = status["nodes"].as_array().unwrap();
    let taken = nodes.iter().find(|found| found["node_id"] == node).unwrap();
    assert!(taken["log_start_index"].as_u64().unwrap() >= snapshot["last_index"].as_u64().unwrap() - 5);

    // A node that campaigns after an election timeout runs a pre-vote first; only the target of a transfer does not.
    let mut followers = Vec::new();
    for at in (0..3).filter(|at| *at != first) {
        let mut states = StateServiceClient::new(common::channel(cluster.ports[at]));
        let mut roles = states.watch_role(WatchRoleRequest {}).await.unwrap().into_inner();
        let present = roles.message().await.unwrap().unwrap();
        assert_eq!(present.role(), Role::Follower);
        followers.push((at, roles, present.sequence));
    }
    let term = cluster.status(first).await.unwrap().header.unwrap().term;
    cluster.node(first).signal(Signal::SIGTERM);
    assert_eq!(cluster.node(first).exit().await.code(), Some(0));
    cluster.nodes[first] = None;
    let next = eventually("a successor", async || {
        let found = cluster.leader().await;
        (found != first).then_some(found).ok_or(found)
    })
    .await;
    let now = cluster.status(next).await.unwrap().header.unwrap().term;
    assert_eq!(now, term + 1);
    let log = cluster.node(next).log();
    assert!(log.contains("this node is the leader now"), "{log}");
    let (_, mut roles, mut seen) = followers.into_iter().find(|(at, ..)| *at == next).unwrap();
    loop {
        let change = tokio::time::timeout(common::WAIT_LIMIT, roles.message()).await;
        let change = change.expect("news in time").unwrap().unwrap();
        assert_eq!(change.sequence, seen + 1, "nothing is left out");
        seen = change.sequence;
        assert_ne!(change.role(), Role::PreCandidate, "it was not asked: {change:?}");
        if change.role() == Role::Leader {
            assert_eq!(change.term, now);
            break;
        }
    }
}

#[tokio::test]
async fn of_two_changes_that_were_decided_by_the_same_configuration_one_is_refused() {
    let cluster = Cluster::start(3).await;
    cluster.leader().await;
    let index = eventually("a configuration to be in force", async || {
        let list = done(&cluster, "member list");
        let index = list["index"].as_u64().filter(|_| list["committed"] == true);
        index.ok_or(list)
    })
    .await;
    let added = done(&cluster, &format!("member add node4 localhost:1 --if-index {index}"));
    let added = added["index"].as_u64().unwrap();
    assert!(added > index);
    for line in ["add node5 localhost:2", "promote node4", "remove node4"] {
        let moved = refused(&cluster, &format!("member {line} --if-index {index}"));
        assert!(moved.contains("the configuration has changed"), "{moved}");
        assert!(moved.contains(&format!("index {added}, not {index}")), "{moved}");
        assert!(!moved.contains("may have happened"), "{moved}");
    }
    let list = done(&cluster, "member list");
    assert!(member(&list, "node4").is_some() && member(&list, "node5").is_none());
    done(&cluster, &format!("member remove node4 --if-index {added}"));
}

#[tokio::test]
async fn a_node_gets_a_new_address_only_if_it_responds_there_unless_told_otherwise() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let (moves, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let (name, nobody) = (cluster.name(moves), format!("localhost:{}", ports::take(1)[0]));
    let update = |address: &str| format!("member update {name} {address}");
    let wrong = refused(&cluster, &update(&nobody));
    assert!(wrong.contains("does not respond") && wrong.contains("--no-check"), "{wrong}");
    let wrong = refused(&cluster, &update(&cluster.address(other)));
    assert!(wrong.contains(&format!("is {}, not {name}", cluster.name(other))), "{wrong}");
    let unchecked = format!("{nobody} --no-check");
    for address in [&format!("127.0.0.1:{}", cluster.ports[moves]), &unchecked] {
        done(&cluster, &update(address));
        let list = done(&cluster, "member list");
        let shown = member(&list, &name).unwrap()["address"].as_str().unwrap();
        assert!(address.starts_with(shown), "{address}: {list}");
    }
}

#[tokio::test]
async fn changes_need_the_token_where_there_is_one() {
    let dir = tempfile::tempdir().unwrap();
    let path = common::token_file(&dir, "token", "secret\n");
    let cluster = Cluster::start_with(3, &format!("--admin-token-file {path}")).await;
    cluster.leader().await;
    let without = refused(&cluster, "member list");
    assert!(without.contains("authorization: Bearer"), "{without}");
    done(&cluster, &format!("--token-file {path} member list"));
    done(&cluster, "status");
    let mut admin = AdminServiceClient::new(common::channel(cluster.ports[0]));
    let mut request = timed(GetMembershipRequest {});
    request.metadata_mut().insert("authorization", "Bearer wrong".parse().unwrap());
    assert_eq!(admin.get_membership(request).await.unwrap_err().code(), Code::PermissionDenied);
}

#[tokio::test]
async fn the_state_dump_tells_what_a_checker_needs() {
    let cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    let mut cluster_client = cluster.cluster_client();
    fill(&mut cluster_client, 10).await;
    done(&cluster, "member list");
    cluster.converge().await;
    let index = cluster.status(leader).await.unwrap().applied_index;
    let mut digests = Vec::new();
    for at in 0..3 {
        let mut states = StateServiceClient::new(common::channel(cluster.ports[at]));
        let mut dump = async |digest_index| {
            let request = timed(DumpStateRequest { digest_index });
            states.dump_state(request).await.unwrap().into_inner()
        };
        let found = dump(index).await;
        assert_eq!((found.digest_index, found.node_id.as_str()), (index, cluster.name(at).as_str()));
        assert_eq!(found.leader_id, cluster.name(leader));
        if at == leader {
            assert_eq!(found.voted_for, cluster.name(leader), "it had its own vote");
        }
        assert!(found.applied_index <= found.commit_index && found.commit_index <= found.last_index);
        assert_eq!(found.members.iter().filter(|member| member.voter).count(), 3);
        assert_eq!(found.log.first().map(|run| run.first_index), Some(found.log_start_index + 1));
        digests.push(found.digest);
        assert_eq!(dump(1 << 40).await.digest_index, 0, "the future has no digest");
    }
    assert!(digests.windows(2).all(|pair| pair[0] == pair[1]), "{digests:x?}");
}

#[tokio::test]
async fn whoever_loses_the_office_or_its_receiver_stops_sending_its_snapshot() {
    // At this rate a snapshot takes longer than the whole test.
    let flags = "--snapshot-entries 20 --snapshot-trailing 0 --snapshot-rate 65536";
    let mut cluster = Cluster::start_with(3, flags).await;
    let mut cluster_client = cluster.cluster_client();
    cluster_client.put("k", "v").await;
    let leader = cluster.leader().await;
    let (behind, successor) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(behind);
    let value = "v".repeat(200_000);
    for number in 0..60 {
        cluster_client.put(&format!("k{number}"), &value).await;
    }
    cluster.launch(behind);
    cluster.node(leader).log_contains("sending a snapshot").await;
    let gave_up = "stopped sending a snapshot";
    assert!(!cluster.node(leader).log().contains(gave_up));
    done(&cluster, &format!("transfer {}", cluster.name(successor)));
    cluster.node(leader).log_contains(gave_up).await;
    cluster.node(successor).log_contains("sending a snapshot").await;
    done(&cluster, &format!("member remove {}", cluster.name(behind)));
    cluster.node(successor).log_contains(gave_up).await;
}

#[tokio::test]
async fn status_says_who_does_not_answer_and_fails_without_a_leader() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    assert_eq!(done(&cluster, "status")["leader_id"], cluster.name(leader).as_str());
    let output = ctl(&cluster, "--json member promote nobody");
    assert_eq!(output.status.code(), Some(1), "{}", said(&output));
    let error: Value = serde_json::from_slice(&output.stderr).unwrap();
    assert_eq!(error["kind"], "refused", "{error}");
    let lost = [(leader + 1) % 3, (leader + 2) % 3];
    for at in lost {
        cluster.node(at).kill();
    }
    let text = eventually("the leader to notice that it is alone", async || {
        let output = ctl(&cluster, "status");
        (output.status.code() == Some(1)).then(|| said(&output)).ok_or(said(&output))
    })
    .await;
    assert!(text.contains("there is no leader"), "{text}");
    for at in lost {
        let row = text.lines().find(|line| line.starts_with(&cluster.name(at)));
        assert!(row.is_some_and(|row| row.contains("unreachable")), "{text}");
    }
}

#[tokio::test]
async fn status_does_not_take_the_leader_of_another_cluster_for_that_of_the_nodes_asked_for() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(3).await;
    cluster.leader().await;
    // This node's real peer is down, and its `--peers` names a node of the cluster by mistake.
    let peers = format!("localhost:1,{}", cluster.address(0));
    let flags = format!("--port 0 --peers {peers}");
    let mut lost = Node::start("lost", &dir.path().join("lost"), &flags);
    let lost = format!("localhost:{}", lost.port().await);
    let status = |endpoints: &str| {
        let output = server(&format!("ctl --json --endpoint {endpoints} status"));
        let found: Value = serde_json::from_slice(&output.stdout).unwrap();
        (output.status.code(), found)
    };
    for (endpoints, told) in [
        (lost.clone(), "there is no leader"),
        (format!("{},{lost}", cluster.address(0)), "ask each cluster by itself"),
    ] {
        let (code, found) = status(&endpoints);
        assert_eq!((code, &found["leader_id"]), (Some(1), &Value::Null), "{found}");
        let problem = found["problem"].as_str().unwrap();
        assert!(problem.contains(told), "{endpoints}: {problem}");
    }
    let (code, found) = status(&cluster.address(0));
    assert_eq!((code, &found["problem"]), (Some(0), &Value::Null), "{found}");
    // A member that is down remains one, whatever its address is called.
    let down = (cluster.leader().await + 1) % 3;
    cluster.kill(down);
    let endpoints = format!("{},127.0.0.1:{}", cluster.address((down + 1) % 3), cluster.ports[down]);
    let (code, found) = status(&endpoints);
    assert_eq!((code, &found["problem"]), (Some(0), &Value::Null), "{found}");
}

#[tokio::test]
async fn status_can_wait_until_every_member_is_up_and_has_all_data() {
    let mut cluster = Cluster::start(3).await;
    cluster.all_have_met().await;
    fill(&mut cluster.cluster_client(), 20).await;
    let lost = (cluster.leader().await + 1) % 3;
    let name = cluster.name(lost);
    let endpoints: Vec<String> = (0..3).map(|at| cluster.address(at)).collect();
    let endpoints = endpoints.join(",");
    let wait = |timeout: &str| {
        let output = server(&format!("ctl --json --endpoint {endpoints} status --wait --timeout {timeout}"));
        let found: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        (output.status.code(), found)
    };
    cluster.kill(lost);
    eventually("the dead node to be named", async || {
        let (code, found) = wait("1s");
        let problem = found["problem"].as_str().unwrap_or_default();
        let is_named = code == Some(1) && problem.contains(&format!("{name} is down"));
        is_named.then_some(()).ok_or((code, found))
    })
    .await;

    std::fs::remove_dir_all(cluster.data_dir(lost)).unwrap();
    cluster.launch(lost);
    let (code, found) = wait(&format!("{}s", WAIT_LIMIT.as_secs()));
    assert_eq!((code, &found["problem"]), (Some(0), &Value::Null), "{found}");
    let mut nodes = found["nodes"].as_array().unwrap().iter();
    let refilled = nodes.find(|node| node["node_id"] == name.as_str()).unwrap();
    assert_eq!(refilled["suspect_index"], 0, "{found}");
    assert!(refilled["applied_index"].as_u64().unwrap() >= 20, "{found}");
}

/// Replaces the third node with a fourth one, which becomes the leader.
async fn replace_third(cluster: &mut Cluster, dir: &Path) -> Node {
    let (fourth, port) = joining(cluster, "node4", dir).await;
    done(cluster, &format!("member add node4 localhost:{port}"));
    eventually("the learner to have caught up", async || {
        let output = ctl(cluster, "member promote node4");
        output.status.success().then_some(()).ok_or(said(&output))
    })
    .await;
    done(cluster, "member remove node3");
    cluster.kill(2);
    eventually("the fourth node to lead", async || {
        let said = said(&ctl(cluster, "transfer node4"));
        said.contains("already is the leader").then_some(()).ok_or(said)
    })
    .await;
    fourth
}

#[tokio::test]
async fn an_emptied_node_is_refilled_by_a_leader_that_its_flags_do_not_name() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(3, "--election-timeout 1s").await;
    fill(&mut cluster.cluster_client(), 20).await;
    let _fourth = replace_third(&mut cluster, dir.path()).await;
    cluster.kill(0);
    std::fs::remove_dir_all(cluster.data_dir(0)).unwrap();
    cluster.launch(0);
    eventually("the emptied node to have everything and to vote", async || {
        let (own, other) = (cluster.status(0).await, cluster.status(1).await);
        let (Ok(own), Ok(other)) = (own, other) else {
            return Err("no answer".to_owned());
        };
        let same = own.applied_index >= 20 && own.state_digest == other.state_digest;
        (same && own.suspect_index == 0).then_some(()).ok_or_else(|| format!("{own:?}"))
    })
    .await;
}

#[tokio::test]
async fn a_member_with_two_addresses_votes_once_and_one_of_three_may_be_down() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    cluster.cluster_client().put("before", "1").await;
    let (moves, stops) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(moves);
    let peers = format!("{},{}", cluster.address(leader), cluster.address(stops));
    let flags = format!("--port 0 --peers {peers}");
    let mut moved = Node::start(&cluster.name(moves), &cluster.data_dir(moves), &flags);
    moved.port().await;
    cluster.kill(stops);
    let endpoint = cluster.address(leader);
    eventually("`ctl status` to say that there is a leader", async || {
        let output = server(&format!("ctl --endpoint {endpoint} status"));
        output.status.success().then_some(()).ok_or(said(&output))
    })
    .await;
}

#[tokio::test]
async fn the_last_member_of_a_cluster_does_not_start_with_nodes_that_never_belonged_to_it() {
    let mut cluster = Cluster::start(2).await;
    let leader = cluster.leader().await;
    cluster.cluster_client().put("old", "1").await;
    let name = cluster.name(1 - leader);
    done(&cluster, &format!("member remove {name}"));
    cluster.kill_all();
    let (own, other) = (cluster.address(leader), cluster.address(1 - leader));
    let port = own.rsplit(':').next().unwrap();
    let flags = |peers: &str| format!("--port {port} --peers {peers}");
    let dir = cluster.data_dir(leader);
    let said = Node::start(&cluster.name(leader), &dir, &flags("new=localhost:1")).refuses_with(2).await;
    assert!(said.contains("belongs to a cluster of one"), "{said}");
    // The node still starts with its original flags.
    for peers in [other.clone(), format!("{name}={other}")] {
        let mut node = Node::start(&cluster.name(leader), &dir, &flags(&peers));
        node.port().await;
    }
}
