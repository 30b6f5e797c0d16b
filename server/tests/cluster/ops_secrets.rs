//! The admin token is in no output, no log, no metric and no file of a node or of `server ctl`.

use crate::common::calls::until_it_leads;
use crate::common::{Node, contents, said, server, token_file};
use crate::ops_metrics::{ports, scrape};

const TOKEN: &str = "made-up-word";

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
    let right = token_file(inputs.path(), "right", TOKEN);
    let wrong = token_file(inputs.path(), "wrong", &format!("{TOKEN}-too"));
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
