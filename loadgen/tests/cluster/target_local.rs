//! Local clusters as processes: what they start ends with them, and errors say what happened.

use std::fs::Permissions;
use std::io::{BufRead, BufReader, Read};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use stores::endpoints::Endpoints;
use stores::outcome::Answer;
use stores::target::{LocalCluster, LocalError, LocalOptions};

use crate::common::{ends_with, recorded, words};
use crate::local_clusters::{
    EXECUTABLE, TEST_TIMEOUT, Traces, client, execute, get, is_running, options, put, start,
};

const NODE: &str = "node --node-id n1 --port 0 --single-node";

#[tokio::test]
#[ignore = "needs nats-server"]
async fn a_cluster_of_nats_may_have_one_node() {
    check_single_node("nats://").await;
}

#[tokio::test]
async fn an_echo_server_works_and_leaves_no_traces() {
    let cluster = start("echo", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    assert_eq!(cluster.nodes().len(), 1);
    let client = client(&cluster);
    assert_eq!(execute(&client, put("k", "v")).await, Answer::Written { index: 0 });
    let nothing = Answer::Read { value: None, index: 0 };
    assert_eq!(execute(&client, get("k")).await, nothing);
    cluster.stop().await.unwrap();
    traces.assert_none();
}

#[tokio::test]
async fn a_cluster_may_have_one_node() {
    check_single_node("raft://").await;
}

#[tokio::test]
#[ignore = "needs etcd (Debian: etcd-server)"]
async fn a_cluster_of_etcd_may_have_one_node() {
    check_single_node("etcd://").await;
}

async fn check_single_node(url: &str) {
    let mut options = options();
    options.nodes = Some(1);
    let cluster = start(url, &options).await.unwrap();
    let answer = execute(&client(&cluster), put("k", "v")).await;
    assert!(answer.is_acknowledged_write());
    cluster.stop().await.unwrap();
}

#[tokio::test]
async fn a_dropped_cluster_leaves_no_traces() {
    check_drop("raft://").await;
}

#[tokio::test]
#[ignore = "needs etcd (Debian: etcd-server)"]
async fn a_dropped_cluster_of_etcd_leaves_no_traces() {
    check_drop("etcd://").await;
}

async fn check_drop(url: &str) {
    let cluster = start(url, &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    drop(cluster);
    traces.assert_none();
}

/// With PR_SET_PDEATHSIG, the kernel kills children when the thread that started them ends; clusters must survive that.
#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn a_cluster_outlives_the_thread_that_started_it() {
    let begin = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.unwrap().block_on(start("etcd://", &options())).unwrap()
    };
    let cluster = std::thread::spawn(begin).join().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.unwrap().block_on(async move {
        cluster.check().await.unwrap();
        execute(&client(&cluster), put("k", "v")).await;
        cluster.check().await.unwrap();
        cluster.stop().await.unwrap();
    });
}

#[tokio::test]
async fn a_crashed_node_is_reported_and_the_others_are_stopped() {
    let cluster = start("raft://", &options()).await.unwrap();
    let traces = Traces::of(&cluster);
    kill(Pid::from_raw(traces.pids[1] as i32), Signal::SIGKILL).unwrap();
    let deadline = testkit::Deadline::start();
    let error = loop {
        if let Err(error) = cluster.check().await {
            break error;
        }
        tokio::time::sleep(deadline.pause("the crash to be detected", &"no error")).await;
    };
    let message = error.to_string();
    assert!(message.contains("node n2 ended by signal 9"), "{message}");
    let message = cluster.stop().await.unwrap_err().to_string();
    assert!(message.contains("node n2"), "{message}");
    traces.assert_none();
}

#[tokio::test]
async fn a_given_directory_keeps_data_and_logs() {
    let folder = tempfile::tempdir().unwrap();
    let mut options = options();
    options.dir = Some(folder.path().join("cluster"));
    let cluster = start("raft", &options).await.unwrap();
    cluster.stop().await.unwrap();
    for node in ["n1", "n2", "n3"] {
        let node = folder.path().join("cluster").join(node);
        assert!(node.join("log").is_file());
        assert!(std::fs::read_dir(node.join("data")).unwrap().next().is_some());
    }
    // Existing data is not overwritten.
    let error = start("raft", &options).await.unwrap_err().to_string();
    assert!(error.contains("is not empty"), "{error}");
}

#[tokio::test]
async fn clusters_that_cannot_start_give_a_descriptive_error() {
    let empty = tempfile::tempdir().unwrap();
    // Directories and files without execute permission are not programs.
    std::fs::create_dir_all(empty.path().join("a").join("etcd")).unwrap();
    std::fs::create_dir_all(empty.path().join("b")).unwrap();
    let mut options = options();
    options.search_path = Some(std::env::join_paths(["a", "b"].map(|name| empty.path().join(name))).unwrap());
    let error = start("etcd://", &options).await.unwrap_err().to_string();
    assert!(
        error.contains("etcd is not installed") && error.contains("apt-get install etcd-server"),
        "{error}"
    );
    std::fs::write(empty.path().join("b").join("etcd"), "").unwrap();
    let error = start("etcd://", &options).await.unwrap_err();
    let cause = std::error::Error::source(&error).unwrap().to_string();
    assert!(cause.contains("is not executable"), "{error}: {cause}");

    options.nodes = Some(0);
    let error = start("raft://", &options).await.unwrap_err().to_string();
    assert!(error.contains("1 to 9 nodes, not 0"), "{error}");
    options.nodes = Some(2);
    let error = start("echo://", &options).await.unwrap_err().to_string();
    assert!(error.contains("1 to 1 nodes, not 2"), "{error}");

    let null: Endpoints = "null://".parse().unwrap();
    let refused = LocalCluster::start(null.target().clone(), &options).await;
    assert!(matches!(refused, Err(LocalError::NotLocal { scheme: "null" })));
}

#[tokio::test]
async fn a_node_that_cannot_start_is_reported_with_its_log() {
    let folder = tempfile::tempdir().unwrap();
    let options = nodes_of(folder.path(), "echo 'no such luck' >&2; exit 7");
    let error = start("raft://", &options).await.unwrap_err().to_string();
    assert!(error.contains("exit code 7") && error.contains("no such luck"), "{error}");
}

#[tokio::test]
async fn a_cluster_whose_port_is_taken_starts_on_others() {
    let folder = tempfile::tempdir().unwrap();
    let first_fails = format!(
        "mkdir \"$0.failed\" || exec '{EXECUTABLE}' \"$@\"\necho 'bind: Address already in use' >&2; exit 5"
    );
    let options = nodes_of(folder.path(), &first_fails);
    start("raft://", &options).await.unwrap().stop().await.unwrap();
    assert!(folder.path().join("program.failed").exists());
}

#[test]
fn what_the_command_version_has_started_ends_with_it() {
    let text = "{ name: a, version: [sh, -c, 'setsid sleep 600 & echo $!'], ports: [p], node: { command: [a, '{p}'] }, client: { builtin: redis } }";
    let file = storefile::StoreFile::parse("a.yaml".as_ref(), text).unwrap();
    let installed = stores::target::Installed::new(EXECUTABLE.into(), None);
    let pid = stores::declared::version(&installed, file, &Default::default()).unwrap();
    assert_eq!(hosts::proc::ProcessStat::read(pid.parse().unwrap()), None);
}

/// Options for nodes that run this shell script instead of the program.
fn nodes_of(folder: &Path, script: &str) -> LocalOptions {
    let program = folder.join("program");
    std::fs::write(&program, format!("#!/bin/sh\n{script}\n")).unwrap();
    std::fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
    LocalOptions { executable: Some(program), dir: Some(folder.join("cluster")), ..LocalOptions::default() }
}

#[tokio::test]
async fn node_arguments_are_passed_to_the_nodes() {
    let with = |argument: &str| LocalOptions {
        node_arguments: vec![argument.to_owned()],
        nodes: Some(1),
        ..options()
    };
    let cluster = start("raft://", &with("--lease-reads")).await.unwrap();
    assert_eq!(cluster.description().flags.last().unwrap(), "--lease-reads");
    cluster.stop().await.unwrap();
    let error = start("raft://", &with("--no-such-setting")).await.unwrap_err();
    assert!(error.to_string().contains("unexpected argument '--no-such-setting'"), "{error}");
}

/// By the exit code, a local cluster knows that other ports may help, and `chaos` tells such errors from crashes.
#[test]
fn errors_of_a_port_in_use_are_recognisable() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let data = tempfile::tempdir().unwrap();
    let data = data.path().display().to_string();
    let node = ["node", "--node-id", "n1", "--port", &port, "--data-dir", &data];
    let node = [&node[..], &["--single-node"]].concat();
    let echo = vec!["node-echo", "--port", &port];
    for (arguments, words) in [(node, "is in use; stop that process"), (echo, "address already in use")] {
        // Keep standard input open, because the node exits with it.
        let (input, _held) = std::io::pipe().unwrap();
        let output = Command::new(EXECUTABLE).args(&arguments).stdin(input).output().unwrap();
        let message = String::from_utf8_lossy(&output.stderr).to_lowercase();
        assert!(message.contains(words), "{arguments:?}: {message}");
        assert_eq!(output.status.code(), Some(5), "{arguments:?}: {message}");
    }
}

/// Kills its process if the test fails.
struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts a node process; returns it with its address.
fn listening(folder: impl AsRef<Path>, line: &str) -> (KillOnDrop, String) {
    let child = Command::new(EXECUTABLE)
        .args(words(line))
        .current_dir(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn();
    let mut child = KillOnDrop(child.unwrap());
    let mut line = String::new();
    let stdout = child.0.stdout.take().unwrap();
    BufReader::new(stdout).read_line(&mut line).unwrap();
    assert!(line.starts_with("listening on 127.0.0.1:"), "{line}");
    let address = line.trim_start_matches("listening on ").trim_end().to_owned();
    (child, address)
}

#[test]
fn own_nodes_exit_with_their_standard_input() {
    let folder = tempfile::tempdir().unwrap();
    for line in [&format!("{NODE} --data-dir data --exit-with-stdin"), "node-echo --port 0"] {
        let (mut child, _) = listening(&folder, line);
        drop(child.0.stdin.take());
        child.0.wait().unwrap();
    }
}

/// The processes with this parent.
fn children(parent: u32) -> Vec<u32> {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let pids = processes.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    let is_child = |pid: &u32| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        // The name in parentheses is followed by the state and the parent.
        let after_name = stat.rsplit_once(") ").map_or("", |(_, after)| after);
        let mut fields = after_name.split(' ');
        fields.nth(1).is_some_and(|found| found == parent.to_string())
    };
    pids.filter(is_child).collect()
}

#[test]
fn a_second_interrupt_leaves_no_traces() {
    let (temporary, record) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let out = record.path().join("run").display().to_string();
    let child = Command::new(EXECUTABLE)
        .args(["run", "--target", "echo://", "--closed", "--clients", "4"])
        .args(["--duration", "1h", "--drain", "1h", "--timeout", "1h"])
        .args(["--no-report", "--no-sampling", "--out", &out])
        .env("TMPDIR", temporary.path())
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn();
    let mut child = KillOnDrop(child.unwrap());
    let pid = child.0.id();
    let mut lines = BufReader::new(child.0.stderr.take().unwrap()).lines();
    let mut wait_for = |words: &str| {
        let found = lines.by_ref().any(|line| line.unwrap().contains(words));
        assert!(found, "standard error has no line with `{words}`");
    };
    wait_for("started ");
    // The record of the run may ask other programs, such as git.
    let is_node = |process: &u32| {
        let command = std::fs::read_to_string(format!("/proc/{process}/cmdline"));
        command.is_ok_and(|command| command.contains("node-echo"))
    };
    let nodes: Vec<u32> = children(pid).into_iter().filter(is_node).collect();
    assert_eq!(nodes.len(), 1, "{nodes:?}");
    // No operation can end, so the first signal alone does not end the run.
    kill(Pid::from_raw(nodes[0] as i32), Signal::SIGSTOP).unwrap();
    for words in ["interrupted: ", "interrupted again"] {
        kill(Pid::from_raw(pid as i32), Signal::SIGINT).unwrap();
        wait_for(words);
    }
    assert_eq!(child.0.wait().unwrap().code(), Some(130));
    assert!(!is_running(nodes[0]), "the node still exists");
    let left = std::fs::read_dir(temporary.path()).unwrap().count();
    assert_eq!(left, 0, "temporary folders remain");
}

/// A TLS node closes plaintext connections without an error message.
#[tokio::test]
async fn nodes_with_and_without_tls_work_with_their_like_and_are_recognised_by_others() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["cert", "other"] {
        let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        std::fs::write(folder.path().join(name), issued.cert.pem()).unwrap();
        std::fs::write(folder.path().join(format!("{name}-key")), issued.signing_key.serialize_pem())
            .unwrap();
    }
    let tls = "--tls-ca cert --tls-cert cert --tls-key cert-key";
    let (_secure, secure) = listening(&folder, &format!("{NODE} --data-dir secure {tls} --tls-client-auth"));
    let (_plain, plain) = listening(&folder, &format!("{NODE} --data-dir plain"));
    let run = "run --rate 50 --duration 400ms --no-report --out run --endpoints";
    for (address, security, expected) in [
        (&secure, "", &[&*format!("{secure} requires TLS")][..]),
        (&secure, "--tls-ca other", &["invalid peer certificate", "check --tls-ca"]),
        (&secure, "--tls-ca cert", &["requires a client certificate"]),
        (&plain, "--tls-ca cert", &[&*format!("{plain} does not speak TLS")]),
    ] {
        let message = ends_with(5, &folder, &format!("{run} {address} {security}")).await;
        assert!(expected.iter().all(|part| message.contains(part)), "{message}");
    }
    ends_with(0, &folder, &format!("{run} {secure} {tls} --arrival constant")).await;
    let counts = recorded(&folder).2.counts;
    assert!(counts.ok > 0 && counts.failed == 0, "{counts:?}");
}

/// The program reads from a pipe that the test keeps open, so only a signal ends it. Its end closes its standard error.
#[test]
fn other_stores_are_killed_with_their_parent() {
    let script = r#"exec 3<&0
        "$0" node-exec --parent $$ -- sh -c 'echo started >&2; read never' <&3 &
        read never"#;
    let shell = Command::new("sh")
        .args(["-c", script, EXECUTABLE])
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn();
    let mut shell = KillOnDrop(shell.unwrap());
    let mut stderr = BufReader::new(shell.0.stderr.take().unwrap());
    let mut line = String::new();
    stderr.read_line(&mut line).unwrap();
    assert_eq!(line, "started\n");
    let (gone, noticed) = mpsc::channel();
    let reader = std::thread::spawn(move || {
        let mut more = String::new();
        let _ = stderr.read_to_string(&mut more);
        let _ = gone.send(more);
    });
    shell.0.kill().unwrap();
    let more = noticed.recv_timeout(TEST_TIMEOUT).expect("the program must end with its parent");
    assert_eq!(more, "");
    reader.join().unwrap();
}
