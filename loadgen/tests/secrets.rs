//! A password in a URL is in no output, no file and no process list, whatever the store and the command.

use std::fs;
use std::path::Path;

use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;
use tokio::time::timeout;

use crate::common::secrets::*;
use crate::common::*;

const LOAD: &str = "--rate 50 --duration 1s --timeout 1m --no-sampling";

/// Each command that takes a target, with `URL` in its place.
fn commands() -> [String; 7] {
    [
        format!("run --target URL {LOAD}"),
        "load --endpoints=URL --key-space 5".to_owned(),
        "cleanup --target=URL --key-space 5".to_owned(),
        "search --target URL --slo response:p50<1s".to_owned(),
        "sweep --target URL --rates 50,60".to_owned(),
        format!("compare --target URL --target URL -- {LOAD}"),
        format!("coordinate --agents 127.0.0.1:0 -- run --target URL {LOAD}"),
    ]
}

/// Runs a command with this URL, asserts that it does not print the password, and returns what it has printed.
async fn run(code: i32, command: &str, url: &str, folder: &Path) -> String {
    let printed = ends_with(code, folder, &command.replace("URL", url)).await;
    assert!(!printed.contains(PASSWORD), "{command}: {printed}");
    printed
}

#[tokio::test]
async fn the_list_has_every_command_with_a_target() {
    let folder = tempfile::tempdir().unwrap();
    let help = ends_with(0, &folder, "--help").await;
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let listed = listed.take_while(|line| !line.is_empty()).filter(|line| !line.starts_with("   "));
    let names = listed.filter_map(|line| line.split_whitespace().next());
    let mut with_target = 0;
    for name in names {
        let help = ends_with(0, &folder, &format!("help {name}")).await;
        if help.contains("--target <") {
            with_target += 1;
            assert!(commands().iter().any(|command| command.starts_with(name)), "{name}");
        }
    }
    assert!(with_target >= 6, "{help}");
}

#[tokio::test]
async fn no_error_repeats_a_password() {
    let folder = tempfile::tempdir().unwrap();
    for store in stores::builtin::names() {
        let invalid = format!("{store}://me:{PASSWORD}@127.0.0.1:0");
        for command in commands() {
            let printed = run(2, &command, &invalid, folder.path()).await;
            assert!(printed.contains("1 to 65535"), "{command}: {printed}");
        }
        for misplaced in ["URL", "run URL", "show URL", "cleanup URL --target null://", "run --rate URL"] {
            for login in [&invalid, invalid.split_once("://").unwrap().1] {
                let printed = run(2, misplaced, login, folder.path()).await;
                assert!(printed.contains("me:***@"), "{misplaced}: {printed}");
            }
        }
    }
}

#[tokio::test]
async fn a_process_that_uses_a_password_does_not_show_it() {
    let folder = tempfile::tempdir().unwrap();
    for store in stores::builtin::names() {
        let node = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let line = format!("run --target {store}://me:{PASSWORD}@{} {LOAD}", node.local_addr().unwrap());
        let process = spawn(&folder, &line);
        let (mut connection, _) = timeout(TEST_TIMEOUT, node.accept()).await.unwrap().unwrap();
        for part in ["cmdline", "environ"] {
            let shown = fs::read(format!("/proc/{}/{part}", process.id().unwrap())).unwrap();
            let shown = String::from_utf8_lossy(&shown);
            assert!(!shown.is_empty() && !shown.contains(PASSWORD), "{store}: {part}");
        }
        // Redis is the store whose client sends its password first.
        if store == "redis" {
            let mut received = Vec::new();
            while !String::from_utf8_lossy(&received).contains(PASSWORD) {
                assert_ne!(connection.read_buf(&mut received).await.unwrap(), 0);
            }
        }
        drop((connection, node));
        let printed = exits_with(5, process).await;
        assert!(!printed.contains(PASSWORD), "{printed}");
    }
    assert_no_file_has_the_password(folder.path());
}

#[tokio::test]
async fn a_record_masks_a_token_and_its_command_asks_for_it() {
    let (stub, folder) = (Stub::start(1).await, tempfile::tempdir().unwrap());
    let url = format!("raft://{PASSWORD}@{}", stub.endpoints()[0]);
    let printed = run(0, &commands()[0], &url, folder.path()).await;
    assert!(printed.contains("raft://***@"), "{printed}");
    assert!(assert_no_file_has_the_password(folder.path()) > 2);
    let printed = run(2, &commands()[0], &url.replace(PASSWORD, "***"), folder.path()).await;
    assert!(printed.contains("--token-file"), "{printed}");
}
