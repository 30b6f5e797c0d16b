//! A node whose disk hangs can be stopped, and has lost nothing that it acknowledged.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Child, ExitCode, ExitStatus, Stdio};

use crate::common::calls::{self, put, serving_node};
use crate::common::{client, eventually, outcome, timed};
use clap::Parser as _;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use proto::metadata;
use proto::raft::{GetClusterStatusRequest, PutResponse};
use server::config::Args;
use server::faults::{self, DiskFaults};
use tempfile::TempDir;
use testkit::Program;
use tokio::task::JoinHandle;
use tonic::{Response, Status};

/// The process that the tests stop; its argument is the data directory. It takes commands for disk faults from standard input.
fn node_on_a_faulty_disk(arguments: &[&str]) {
    let flags = ["server", "--node-id", "node1", "--port", "0", "--single-node", "--data-dir", arguments[0]];
    let ended = faults::node(Args::parse_from(flags));
    let code = (0..=u8::MAX).find(|code| ExitCode::from(*code) == ended);
    std::process::exit(code.unwrap().into());
}

struct Node {
    child: Child,
    output: PathBuf,
}

impl Node {
    fn start(program: &Program, dir: &TempDir) -> Node {
        let output = dir.path().join("output");
        let file = File::create(&output).unwrap();
        let child = program
            .command(&[dir.path().join("node1").to_str().unwrap()])
            .stdin(Stdio::piped())
            .stdout(file.try_clone().unwrap())
            .stderr(file)
            .spawn()
            .unwrap();
        Node { child, output }
    }

    /// Waits until the node has printed `text`, and returns what follows.
    async fn says(&self, text: &str) -> String {
        eventually(text, async || {
            let output = fs::read_to_string(&self.output).unwrap();
            let behind = output.split_once(text).map(|(_, behind)| behind.to_owned());
            behind.filter(|behind| behind.contains('\n')).ok_or(output)
        })
        .await
    }

    async fn port(&self) -> u16 {
        let behind = self.says("listening on 127.0.0.1:").await;
        behind.lines().next().unwrap().parse().unwrap()
    }

    fn tell(&mut self, command: faults::Command) {
        let line = serde_json::to_string(&command).unwrap();
        writeln!(self.child.stdin.as_ref().unwrap(), "{line}").unwrap();
    }

    fn terminate(&self) {
        kill(Pid::from_raw(self.child.id() as i32), Signal::SIGTERM).unwrap();
    }

    async fn exit(&mut self) -> ExitStatus {
        eventually("the process to end", async || self.child.try_wait().unwrap().ok_or("it runs")).await
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // The process may be gone already; otherwise it must not survive the test.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A node that has acknowledged one write, and whose disk hangs with another.
async fn hanging_node(
    program: &Program,
    dir: &TempDir,
) -> (Node, JoinHandle<Result<Response<PutResponse>, Status>>) {
    let mut node = Node::start(program, dir);
    let mut writer = client(node.port().await);
    eventually("a write", async || writer.put(timed(put("k", "acknowledged"))).await).await;
    let stall = true;
    node.tell(faults::Command::Disk(DiskFaults { stall, ..DiskFaults::default() }));
    node.says("\"stall\":true").await;
    let mut observer = writer.clone();
    let mut last_index = async || {
        let status = observer.get_cluster_status(timed(GetClusterStatusRequest {})).await;
        status.unwrap().into_inner().last_index
    };
    let acknowledged = last_index().await;
    let writing = tokio::spawn(async move { writer.put(put("other", "v")).await });
    // The number of held syncs does not tell: the thread that prepares the next segment syncs too.
    eventually("the write to be in the log", async || {
        (last_index().await > acknowledged).then_some(()).ok_or(acknowledged)
    })
    .await;
    eventually("a sync to be held", async || {
        node.tell(faults::Command::Look);
        let output = fs::read_to_string(&node.output).unwrap();
        let held = output.split("\"syncs_held\":").skip(1).any(|count| !count.starts_with('0'));
        held.then_some(()).ok_or(output)
    })
    .await;
    (node, writing)
}

#[tokio::test]
async fn a_node_whose_disk_hangs_stops_in_time_and_has_lost_nothing_that_it_acknowledged() {
    let program = Program::new(node_on_a_faulty_disk);
    let dir = tempfile::tempdir().unwrap();
    let (mut node, writing) = hanging_node(&program, &dir).await;
    node.terminate();
    let refused = writing.await.unwrap().unwrap_err();
    assert_eq!(outcome(&refused), Some(metadata::UNKNOWN), "{refused:?}");
    assert_eq!(node.exit().await.code(), Some(5));
    node.says("nothing that was acknowledged is lost").await;

    let (_node, port) = serving_node(&dir).await;
    let found = client(port).get(timed(calls::get("k"))).await;
    assert_eq!(found.unwrap().into_inner().value, "acknowledged");
}

#[tokio::test]
async fn a_second_signal_ends_a_node_at_once_whatever_it_waits_for() {
    let program = Program::new(node_on_a_faulty_disk);
    let dir = tempfile::tempdir().unwrap();
    let (mut node, _writing) = hanging_node(&program, &dir).await;
    node.terminate();
    node.says("stopping").await;
    node.terminate();
    assert_eq!(node.exit().await.code(), Some(128 + Signal::SIGTERM as i32));
}
