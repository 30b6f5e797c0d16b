//! Runs whose agents are started by the coordinator. All hosts are this machine: a stand-in for `ssh` runs the commands.

use std::fs;
use std::path::{Path, PathBuf};

use ::hosts::place::HostPipe;
use ::hosts::place::connection::AGENT_LINE;
use loadgen::agents::HostAgents;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::AsyncReadExt;
use tokio::process::Command;

use super::*;

/// Runs the command, which is the last argument, and notes the process that it becomes.
const SSH: &str = r#"#!/bin/sh
echo $$ >> "$HOME/processes"
for command; do :; done
exec sh -c "$command"
"#;
/// How many commands are run on each host before the load: to search for the program, to copy it, and to start it.
const COMMANDS_PER_HOST: usize = 3;

/// Two hosts, db1 and db2, with a common home directory.
struct Lab {
    folder: TempDir,
}

impl Lab {
    fn new() -> Lab {
        let lab = Lab { folder: TempDir::new().unwrap() };
        fs::write(lab.path("lab.yaml"), "ssh: { hosts: [db1, db2] }\n").unwrap();
        // Not written by this process: a child that another test starts meanwhile would keep the file open for writing, and then it
        // cannot be executed.
        let mut write = std::process::Command::new("sh");
        write.args(["-c", r#"printf %s "$1" > "$0" && chmod +x "$0""#]).arg(lab.path("ssh")).arg(SSH);
        assert!(write.status().unwrap().success());
        lab
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Starts `loadgen coordinate` on the hosts.
    fn coordinate(&self, arguments: &str) -> Child {
        let path = format!("{}:{}", self.folder.path().display(), std::env::var("PATH").unwrap());
        let mut command = loadgen_in(&self.folder, &format!("coordinate --on lab.yaml {arguments}"));
        command
            .env("PATH", path)
            .env("HOME", self.folder.path())
            .env_remove("XDG_CACHE_HOME")
            .spawn()
            .unwrap()
    }

    /// The processes that were started on the hosts.
    fn processes(&self) -> Vec<String> {
        let noted = fs::read_to_string(self.path("processes")).unwrap_or_default();
        noted.lines().map(str::to_owned).collect()
    }

    /// Panics if a process on the hosts still runs. Another process may have its PID by now, but does not name the directory.
    fn assert_none_is_left(&self) {
        let folder = self.folder.path().to_str().unwrap();
        for process in self.processes() {
            let words = fs::read(format!("/proc/{process}/cmdline")).unwrap_or_default();
            let words = String::from_utf8_lossy(&words);
            assert!(!words.contains(folder), "{process} still runs: {words}");
        }
    }
}

#[tokio::test]
async fn agents_are_started_on_the_hosts_and_leave_no_process() {
    let lab = Lab::new();
    let printed = exits_with(0, lab.coordinate("--out run -- run --target null:// --rate 500 -d 1s")).await;
    for expected in ["copying this program to db1, db2\n", "agent db1: clock ", "agent db2: clock "] {
        assert!(printed.contains(expected), "{printed}");
    }
    assert_eq!(lab.processes().len(), 2 * COMMANDS_PER_HOST);
    lab.assert_none_is_left();

    let (_, manifest, load) = recorded(&lab.folder);
    assert!(load.planned > 300 && load.planned == load.counts.ok, "{:?}", load.counts);
    assert!(!manifest.partial);
    let each = &manifest.configuration["agents"]["each"];
    assert_eq!((&each[0]["address"], &each[1]["address"]), (&"db1".into(), &"db2".into()));
}

#[tokio::test]
async fn an_interrupt_leaves_no_process_on_the_hosts() {
    let lab = Lab::new();
    let run = lab.coordinate("--quiet -- run --target null:// --rate 100 -d 1h");
    until(|| lab.processes().len() >= 2 * COMMANDS_PER_HOST).await;
    signal(&run, Signal::SIGINT);
    // Whether or not the load has begun by now.
    let printed = exits_with(130, run).await;
    assert!(!printed.contains("copying"), "{printed}");
    lab.assert_none_is_left();
}

/// A host on which a shell runs this script. The program is `$0` there, and `file` is `$1`.
fn host(name: &str, script: &str, file: &Path) -> HostPipe {
    let mut command = Command::new("sh");
    command.args(["-c", script, env!("CARGO_BIN_EXE_loadgen")]).arg(file);
    HostPipe { name: name.to_owned(), command, address: None }
}

#[tokio::test]
async fn a_lost_agent_is_explained_by_the_last_lines_of_its_process() {
    let stub = Stub::start(1).await;
    let folder = TempDir::new().unwrap();
    let file = folder.path().join("process");
    let doomed = r#"sh -c 'echo $$ > "$1"; exec "$0" agent --stdio' "$0" "$1"; echo out of memory >&2"#;
    let hosts = vec![host("db1", r#"exec "$0" agent --stdio"#, &file), host("db2", doomed, &file)];
    let agents = HostAgents::start(hosts, pending()).await.unwrap();
    let plan = plan(agents.names(), &stub, load(poisson(200), HOUR_MS));
    let run = agents.coordinate(&plan, RunClock::start(), pending());
    let (coordinated, ()) = tokio::join!(timeout(TEST_TIMEOUT, run), async {
        load_arrives(&stub).await;
        let process = fs::read_to_string(&file).unwrap().trim().parse().unwrap();
        kill(Pid::from_raw(process), Signal::SIGKILL).unwrap();
    });
    let coordinated = coordinated.unwrap().unwrap();
    let lost = coordinated.lost.as_ref().unwrap();
    assert_eq!(lost.agent, "db2");
    assert!(lost.reason.ends_with("out of memory"), "{lost}");
    assert!(merged(coordinated).stopped);
}

#[tokio::test]
async fn an_agent_ends_with_its_connection() {
    let mut agent =
        loadgen(&["agent", "--stdio"]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = vec![0; AGENT_LINE.len()];
    let mut output = agent.stdout.take().unwrap();
    let read = output.read_exact(&mut line);
    timeout(TEST_TIMEOUT, read).await.unwrap().unwrap();
    assert_eq!(line, AGENT_LINE.as_bytes());
    drop(agent.stdin.take());
    let ended = timeout(TEST_TIMEOUT, agent.wait()).await.unwrap().unwrap();
    assert!(ended.success(), "{ended}");
}
