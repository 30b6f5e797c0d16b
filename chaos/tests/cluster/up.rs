//! `chaos up`, which starts a cluster for other programs.

use std::io::{BufRead, BufReader, Read};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use crate::runs::{Scratch, chaos};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// A cluster that is killed at the end of the test.
pub(crate) struct Up(Child);

impl Up {
    pub(crate) fn pid(&self) -> i32 {
        self.0.id().cast_signed()
    }

    pub(crate) fn start(command: &mut Command) -> (Up, Vec<String>) {
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        let stdout = child.stdout.take().unwrap();
        BufReader::new(stdout).read_line(&mut line).unwrap();
        let up = Up(child);
        let reply: serde_json::Value = serde_json::from_str(&line).unwrap();
        let endpoints = reply["endpoints"].as_array().unwrap().iter();
        let endpoints = endpoints.map(|endpoint| endpoint.as_str().unwrap().to_owned());
        (up, endpoints.collect())
    }

    pub(crate) fn interrupt(mut self) -> Option<i32> {
        kill(Pid::from_raw(self.pid()), Signal::SIGINT).unwrap();
        self.0.wait().unwrap().code()
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts a cluster, interrupts it, and waits until its connections close, which they do when the processes exit.
fn runs_until_interrupted(args: &[&str], nodes: usize) {
    let (up, endpoints) = Up::start(&mut chaos(args));
    assert_eq!(endpoints.len(), nodes);
    let connections = connect(&endpoints);
    assert_eq!(up.interrupt(), Some(0));
    wait_until_closed(connections);
    for endpoint in endpoints {
        assert!(TcpStream::connect(&endpoint).is_err(), "{endpoint} still answers");
    }
}

fn connect(endpoints: &[String]) -> Vec<TcpStream> {
    let connections = endpoints.iter().map(|endpoint| TcpStream::connect(endpoint).unwrap());
    connections.collect()
}

fn wait_until_closed(connections: Vec<TcpStream>) {
    for mut connection in connections {
        let mut rest = Vec::new();
        // The connection may end with a reset.
        let _ = connection.read_to_end(&mut rest);
    }
}

#[test]
fn the_folder_of_a_killed_cluster_is_removed_by_the_next_one() {
    let temporary = tempfile::tempdir().unwrap();
    let start = |target: &str| {
        let mut command = chaos(&["up", "--target", target, "--json"]);
        Up::start(command.env("TMPDIR", temporary.path()))
    };
    let (killed, endpoints) = start("raft");
    let connections = connect(&endpoints);
    drop(killed);
    wait_until_closed(connections);
    let left: Vec<_> = std::fs::read_dir(temporary.path()).unwrap().collect();
    assert_eq!(left.len(), 1, "{left:?}");
    let (next, _) = start("echo");
    assert!(!left[0].as_ref().unwrap().path().exists(), "{left:?}");
    assert_eq!(next.interrupt(), Some(0));
}

#[test]
fn the_reference_store_runs_until_interrupted_and_leaves_no_process() {
    let scratch = Scratch::new();
    runs_until_interrupted(&["up", "--json", "--out", scratch.out().to_str().unwrap()], 3);
    scratch.wait_until_gone();
}

#[test]
fn an_echo_server_runs_until_interrupted() {
    runs_until_interrupted(&["up", "--target", "echo", "--json"], 1);
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn real_etcd_nodes_run_until_interrupted() {
    runs_until_interrupted(&["up", "--target", "etcd", "--json"], 3);
}
