//! Agents in trouble: they are killed, lose their connection, inherit orphans, or cannot start. Also the agents of `loadgen`.

use std::path::Path;
use std::process::{Child, Stdio};

use nix::sys::signal::Signal;
use record::RunFolder;

use super::lab::{Lab, end_run, wait_until_empty};
use super::running::{ISOLATED_LEADER, ON_ETCD};
use super::{ALL, printed, scenario};
use crate::runs::{Scratch, wait_for_line};

/// Starts a run that outlasts all waiting of a test. `rest` is the rest of its scenario.
fn start_long_run(lab: &Lab, place: &str, scratch: &Scratch, rest: &str, more: &[&str]) -> Child {
    let file = scenario(scratch, &format!("duration: 10m\n{rest}"));
    let mut run = lab.run(place, scratch, &[&file]);
    run.args(more).stdout(Stdio::null()).stderr(Stdio::piped());
    run.spawn().unwrap()
}

/// The part of a scenario with a single node, whose start script runs `helper` in the background, and then becomes `program`.
fn store_with_helper(helper: &str, program: &str) -> String {
    let node = "node --node-id {id} --port {port} --data-dir {data} --single-node";
    let script = format!("{helper} & exec {program} {node}");
    format!(
        "cluster: {{ nodes: 1, target: {{ command: [sh, -c, '{script}'] }} }}\nworkload: {{ rate: 20/s }}\n"
    )
}

fn traces_of(lab: &Lab, process: &str) -> Vec<String> {
    let traces = lab.traces().into_iter();
    traces.filter(|trace| trace.contains(&format!("({process}"))).collect()
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn what_a_store_has_started_ends_with_a_killed_agent() {
    let (lab, scratch) = (Lab::with_hosts(), Scratch::new());
    lab.install("store", Path::new(env!("CARGO_BIN_EXE_chaos")));
    let rest = store_with_helper("setsid sleep 600", "store")
        + "faults: [{ pause: { target: n1, at: 1s, for: 9m } }]\n";
    let mut run = start_long_run(&lab, ALL, &scratch, &rest, &[]);
    wait_for_line(&mut run, "injected: ");
    assert_eq!(traces_of(&lab, "sleep").len(), 1);
    lab.kill_run_and_agents(run);
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root and Podman with crun"]
fn a_killed_store_leaves_no_zombie_in_its_container() {
    let (lab, scratch) = (Lab::with_test_build_in_containers(&["sh", "tail"]), Scratch::new());
    // The helper ends after the store.
    let rest = store_with_helper("tail -f /dev/null --pid $$", "/chaos")
        + "faults: [{ kill: { target: n1, at: 3s, for: 9m } }]\n";
    let mut run = start_long_run(&lab, ALL, &scratch, &rest, &[]);
    wait_until_empty(|| match traces_of(&lab, "tail").len() {
        0 => vec!["no helper".to_owned()],
        _ => Vec::new(),
    });
    wait_for_line(&mut run, "injected: ");
    wait_until_empty(|| traces_of(&lab, "tail"));
    assert_eq!(lab.containers().len(), 1, "its end would have removed a zombie");
    end_run(run, Signal::SIGKILL);
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root and Podman with crun"]
fn a_library_that_an_image_lacks_is_named() {
    // The image has the C library, as Debian's does.
    let (lab, scratch) = (Lab::with_image_of(&["sh"]), Scratch::new());
    let printed = lab.ends(ALL, &scratch, &["leader-kill"], 5);
    assert!(printed.contains("needs the library lib"), "{printed}");
    lab.wait_until_clean();
}

/// Disconnects the first host during a partition, and waits until its agent has ended, which nobody can tell it to.
fn break_connection(lab: &Lab, place: &str, scratch: &Scratch, more: &[&str]) -> Child {
    let faults = format!("faults:\n  - {}\n", ISOLATED_LEADER.replace("for: 50s", "for: 9m"));
    let mut run = start_long_run(lab, place, scratch, &faults, more);
    wait_for_line(&mut run, "injected: ");
    let ours = || {
        let processes = lab.processes_on("h1").into_iter();
        processes.filter(|name| name.starts_with("chaos")).collect::<Vec<_>>()
    };
    assert!(!ours().is_empty());
    lab.set_link("h1", "down");
    wait_until_empty(ours);
    run
}

/// Interrupts a run, whose verdict has to blame the connection, and not the store.
fn expect_lost_host(run: Child, scratch: &Scratch) {
    let code = end_run(run, Signal::SIGINT);
    let reason = scratch.verdict().reason;
    assert!(reason.contains("the connection to h1 has ended"), "{reason}");
    assert_eq!(code, Some(5), "{reason}");
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn an_agent_that_loses_its_connection_ends_with_its_node() {
    let (lab, scratch) = (Lab::with_hosts(), Scratch::new());
    let run = break_connection(&lab, ALL, &scratch, &[]);
    expect_lost_host(run, &scratch);
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn an_agent_that_loses_its_connection_heals_a_running_cluster() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let run = break_connection(&lab, "running.yaml", &scratch, &ON_ETCD);
    assert_eq!(lab.tables().len(), 2, "those of the other hosts");
    expect_lost_host(run, &scratch);
    lab.set_link("h1", "up");
    lab.wait_until_clean();
}

/// Lets two agents send load, all of which has to be acknowledged and counted once.
fn coordinate(lab: &Lab, store: &[&str]) {
    let scratch = Scratch::new();
    let mut run = lab.coordinate(ALL, &scratch);
    run.args(["--hosts", "2", "--", "run"]).args(store);
    run.args(["--mix", "put=1", "--rate", "50", "--duration", "2s", "--timeout", "30s"]);
    let printed = printed(&run.output().unwrap(), 0);
    println!("{printed}");
    let run = RunFolder::open(scratch.out()).unwrap();
    let (load, manifest) = (run.read_load().unwrap().unwrap(), run.read_manifest().unwrap().unwrap());
    assert!(load.counts.ok > 0 && load.counts.total() == load.planned, "{printed}");
    assert_eq!(load.counts.ok + load.counts.unsent, load.planned, "{printed}");
    assert_eq!(manifest.configuration["agents"]["each"].as_array().unwrap().len(), 2);
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root, sshd, nftables, and a static `loadgen` beside the `chaos` whose path is in WHITEWATER_STATIC_CHAOS"]
fn load_from_hosts_reaches_a_store() {
    let lab = Lab::with_running_raft();
    let before = lab.keys().len();
    coordinate(&lab, &["--endpoints", "10.77.0.11:50051,10.77.0.12:50051,10.77.0.13:50051"]);
    assert!(lab.keys().len() > before);
}

#[test]
#[ignore = "needs root, Podman with crun, and a static `loadgen` beside the `chaos` whose path is in WHITEWATER_STATIC_CHAOS"]
fn load_from_containers_is_merged() {
    coordinate(&Lab::with_containers(), &["--target", "null://"]);
}
