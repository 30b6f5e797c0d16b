//! A password reaches the store through an agent, and is in no output, no file and no process list of either program.

use std::fs::{self, File};
use std::path::Path;

use tempfile::TempDir;
use testkit::Deadline;
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::process::Child;
use tokio::time::{sleep, timeout};

use crate::common::secrets::{PASSWORD, assert_no_file_has_the_password};
use crate::common::{Stub, TEST_TIMEOUT, exits_with, loadgen, loadgen_in, spawn};

const LOAD: &str = "--rate 50 --duration 1s --timeout 1m";

/// Starts an agent that prints into a file of the folder. Returns it with its address.
async fn agent(folder: &Path) -> (Child, String) {
    let path = folder.join("agent.printed");
    let file = File::create(&path).unwrap();
    let child = loadgen(&["agent", "--listen", "127.0.0.1:0"])
        .current_dir(folder)
        .stdout(file.try_clone().unwrap())
        .stderr(file)
        .spawn()
        .unwrap();
    let deadline = Deadline::start();
    loop {
        let printed = fs::read_to_string(&path).unwrap();
        let line = printed.strip_prefix("agent on ").and_then(|rest| rest.split_once('\n'));
        if let Some((address, _)) = line {
            return (child, address.to_owned());
        }
        sleep(deadline.pause("the address of the agent", &printed)).await;
    }
}

/// Waits for the coordinator, and asserts its exit code, and that it has printed this text but no password.
async fn assert_ends(coordinator: Child, code: i32, text: &str) {
    let printed = exits_with(code, coordinator).await;
    assert!(printed.contains(text) && !printed.contains(PASSWORD), "{printed}");
}

#[tokio::test]
async fn an_agent_logs_in_with_a_password_from_any_source_and_nobody_shows_it() {
    let (inputs, folder) = (TempDir::new().unwrap(), TempDir::new().unwrap());
    let file = inputs.path().join("token");
    fs::write(&file, PASSWORD).unwrap();
    // Redis is the store whose client sends its password first.
    for (target, variable) in [
        (format!("redis://me:{PASSWORD}@NODE"), None),
        (format!("redis://NODE?password={PASSWORD}"), None),
        (format!("redis://NODE --token-file {}", file.display()), None),
        ("redis://:***@NODE".to_owned(), Some(("REDISCLI_AUTH", PASSWORD))),
    ] {
        let (agent, address) = agent(folder.path()).await;
        let node = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = target.replacen("NODE", &node.local_addr().unwrap().to_string(), 1);
        let arguments = format!("coordinate --agents {address} -- run --target {target} {LOAD}");
        let coordinator = loadgen_in(&folder, &arguments).envs(variable).spawn().unwrap();
        let login = async {
            let (mut connection, _) = node.accept().await.unwrap();
            let mut received = Vec::new();
            while !String::from_utf8_lossy(&received).contains(PASSWORD) {
                assert_ne!(connection.read_buf(&mut received).await.unwrap(), 0, "{target}");
            }
            connection
        };
        let connection = timeout(TEST_TIMEOUT, login).await.unwrap();
        for (process, part) in [(&coordinator, "cmdline"), (&agent, "cmdline"), (&agent, "environ")] {
            let shown = fs::read(format!("/proc/{}/{part}", process.id().unwrap())).unwrap();
            let shown = String::from_utf8_lossy(&shown);
            assert!(!shown.is_empty() && !shown.contains(PASSWORD), "{target}: {part}");
        }
        drop((node, connection));
        assert_ends(coordinator, 5, "rejected the run").await;
        assert!(assert_no_file_has_the_password(folder.path()) > 0);
    }
}

#[tokio::test]
async fn the_record_and_the_errors_of_a_coordinator_have_no_token() {
    let (stub, folder) = (Stub::start(1).await, TempDir::new().unwrap());
    let (_agent, address) = agent(folder.path()).await;
    let run = format!("run --target raft://{PASSWORD}@{} {LOAD}", stub.endpoints()[0]);
    for (arguments, code, text) in [
        (format!("--agents {address} --out run -- {run}"), 0, "clock aligned"),
        (format!("--agents {address} -- {run} --json"), 2, "not an agent option"),
        (format!("--agents=http://me:{PASSWORD}@{address} -- {run}"), 2, "no login"),
    ] {
        assert_ends(spawn(&folder, &format!("coordinate {arguments}")), code, text).await;
    }
    let manifest = fs::read_to_string(folder.path().join("run/manifest.json")).unwrap();
    assert!(stub.executed() > 0 && manifest.contains("raft://***@"), "{manifest}");
    assert!(assert_no_file_has_the_password(folder.path()) > 3);
}
