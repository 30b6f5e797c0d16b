//! Every command and flag, with broken streams, special files, endless input and ambiguous units.

use std::fs;
use std::process::{Command, Stdio};

use testkit::Commands;

use crate::common::calls::serving_node;
use crate::common::{said, server};
use crate::server_program;

#[tokio::test]
async fn every_command_and_flag_copes() {
    let folder = tempfile::tempdir().unwrap();
    let (_node, port) = serving_node(&folder).await;
    let address = format!("127.0.0.1:{port}");
    let ctl = |command: &str, rest: &str| {
        format!("ctl {command} --endpoint {address} {rest}").trim_end().to_owned()
    };
    let backup = server(&ctl("backup", &folder.path().join("backup").display().to_string()));
    assert!(backup.status.success(), "{}", said(&backup));
    Commands {
        program: server_program(),
        folder: folder.path(),
        examples: &[
            &ctl("status", ""),
            &ctl("member list", ""),
            &ctl("member add", &format!("node1 {address}")),
            &ctl("member promote", "nobody"),
            &ctl("member update", &format!("--no-check nobody {address}")),
            &ctl("member remove", "nobody"),
            &ctl("transfer", "nobody"),
            &ctl("snapshot", ""),
            &ctl("backup", "new"),
            &ctl("dump", ""),
            "restore ../backup --node-id new",
            "completions bash",
            "man pages",
        ],
        slow_examples: &["--node-id n1 --port 0 --single-node --data-dir ../n1"],
        outputs: &["ctl backup"],
        optional_directories: &[],
    }
    .check();

    // A backup that went through a pipe can be restored.
    let piped = server(&ctl("backup", "-"));
    assert!(String::from_utf8(piped.stderr).unwrap().contains("the backup holds the state"));
    let (file, data) = (folder.path().join("piped"), folder.path().join("restored"));
    fs::write(&file, piped.stdout).unwrap();
    let restored = server(&format!("restore {} --node-id new --data-dir {}", file.display(), data.display()));
    assert!(restored.status.success(), "{}", said(&restored));

    // A partly delivered backup is a failure.
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut cut = Command::new(server_program());
    let cut = cut.args(ctl("backup", "-").split(' ')).stdout(writer).output().unwrap();
    assert_eq!(cut.status.code(), Some(5), "{}", said(&cut));
}

#[test]
fn a_node_runs_although_its_log_cannot_be_written() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Command::new(server_program());
    node.args("--node-id n1 --port 0 --single-node --exit-with-stdin".split(' '));
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    let node = node.current_dir(&folder).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(full);
    let mut node = node.spawn().unwrap();
    let mut line = String::new();
    std::io::BufRead::read_line(&mut std::io::BufReader::new(node.stdout.take().unwrap()), &mut line)
        .unwrap();
    let port = line.trim().rsplit(':').next().unwrap();
    let status = server(&format!("ctl status --wait --timeout 40s --endpoint 127.0.0.1:{port}"));
    // This closes the node's standard input.
    assert!(node.wait().unwrap().success());
    assert!(status.status.success(), "{}", said(&status));
}
