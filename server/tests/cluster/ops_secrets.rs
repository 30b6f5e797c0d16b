//! The admin token is in no output, no log, no metric and no file of a node or of `server ctl`.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::common::calls::until_it_leads;
use crate::common::{Node, contents, said, server};
use crate::ops_metrics::{ports, scrape};

const TOKEN: &str = "made-up-word";

/// Writes a file with this mode, and returns its path.
fn token_file(dir: &Path, name: &str, text: &str, mode: u32) -> String {
    let file = dir.join(name);
    fs::write(&file, text).unwrap();
    fs::set_permissions(&file, Permissions::from_mode(mode)).unwrap();
    file.display().to_string()
}

#[track_caller]
fn assert_has_no_token(text: &str, expected: &str) {
    assert!(text.contains(expected) && !text.contains(TOKEN), "{expected}: {text}");
}

/// Runs `server`, and asserts its exit code, and that it says what is expected but not the token.
#[track_caller]
fn assert_says(line: &str, code: i32, expected: &str) {
    let output = server(line);
    assert_eq!(output.status.code(), Some(code), "{line}: {}", said(&output));
    assert_has_no_token(&said(&output), expected);
}

#[tokio::test]
async fn a_node_and_ctl_show_neither_the_right_token_nor_a_wrong_one() {
    let (inputs, dir) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let right = token_file(inputs.path(), "right", TOKEN, 0o600);
    let wrong = token_file(inputs.path(), "wrong", &format!("{TOKEN}-too"), 0o600);
    let flags = format!("--port 0 --metrics-port 0 --single-node --log trace --admin-token-file {right}");
    let mut node = Node::start("node1", &dir.path().join("node1"), &flags);
    let (port, metrics) = ports(&node).await;
    until_it_leads(port).await;

    let ctl = format!("ctl --timeout 30s --endpoint 127.0.0.1:{port} --token-file");
    let backup = dir.path().join("backup.snap");
    let take_backup = format!("backup {}", backup.display());
    for (file, command, code, expected) in [
        (&right, "status --wait", 0, "node1"),
        (&right, "member list", 0, "node1"),
        (&right, "dump", 0, "digest"),
        (&wrong, take_backup.as_str(), 1, "wrong admin token"),
    ] {
        for format in ["", "--json"] {
            assert_says(&format!("{ctl} {file} {format} {command}"), code, expected);
        }
    }
    assert_says(&format!("{ctl} {right} --json {take_backup}"), 0, "backup.snap");
    assert_says(&format!("{ctl} {right} snapshot"), 0, "has a snapshot");
    assert_has_no_token(&scrape(metrics).await, "raft_role");

    node.kill();
    assert_has_no_token(&node.log(), "TRACE");
    let files = contents(dir.path());
    assert!(files.contains_key(&backup) && files.len() > 4, "{:?}", files.keys());
    for (path, bytes) in files {
        assert!(!String::from_utf8_lossy(&bytes).contains(TOKEN), "{}", path.display());
    }
}

#[tokio::test]
async fn no_error_repeats_a_token() {
    let dir = tempfile::tempdir().unwrap();
    // Nothing may connect, and the port stays ours.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let two_lines = format!("{TOKEN}\n{TOKEN}\n");
    for (text, mode, expected) in [(TOKEN, 0o644, "chmod 600"), (two_lines.as_str(), 0o600, "holds no token")]
    {
        let file = token_file(dir.path(), "token", text, mode);
        assert_says(&format!("ctl --endpoint {address} --token-file {file} status"), 2, expected);
        let flags = format!("--port 0 --single-node --admin-token-file {file}");
        let mut node = Node::start("node1", &dir.path().join("node1"), &flags);
        assert_has_no_token(&(node.refuses_with(2).await + &node.output()), expected);
    }
    let url = format!("raft://{TOKEN}@{address}");
    for (line, expected) in [
        (format!("ctl --endpoint {address} --token {TOKEN} status"), "'--token'"),
        (format!("ctl --endpoint {address} --token={TOKEN} status"), "'--token'"),
        (format!("ctl --endpoint {url} status"), "***@"),
        (format!("ctl --endpoint {url},{url} status"), "***@"),
        (format!("--admin-token={TOKEN}"), "'--admin-token'"),
        (format!("--peers {address},{url}"), "***@"),
    ] {
        assert_says(&line, 2, expected);
    }
}
