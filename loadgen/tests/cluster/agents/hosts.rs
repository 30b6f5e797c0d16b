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

/// Runs the command, which is the last argument, and notes the process that it becomes. Also stands in for `podman`, so
/// that a test that fails starts nothing else.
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
    fn new(ssh: &str) -> Lab {
        let lab = Lab { folder: TempDir::new().unwrap() };
        lab.write("lab.yaml", "ssh: { hosts: [db1, db2] }\n");
        for name in ["ssh", "podman", "kubectl"] {
            // Not written by this process: a child that another test starts meanwhile would keep the file open for
            // writing, and then it cannot be executed.
            let script = r#"printf %s "$1" > "$0" && chmod +x "$0""#;
            let mut write = std::process::Command::new("sh");
            write.args(["-c", script]).arg(lab.path(name)).arg(ssh);
            assert!(write.status().unwrap().success());
        }
        lab
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    /// `loadgen coordinate` with these arguments, in the directory of the lab.
    fn coordinate(&self, arguments: &str) -> Command {
        let mut command = loadgen(&["coordinate"]);
        let path = std::env::var("PATH").unwrap();
        command
            .args(arguments.split_whitespace())
            .current_dir(self.folder.path())
            .env("PATH", format!("{}:{path}", self.folder.path().display()))
            .env("HOME", self.folder.path())
            .env_remove("XDG_CACHE_HOME")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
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
    let lab = Lab::new(SSH);
    let mut run = lab.coordinate("--on lab.yaml --out run -- run --target null:// --rate 500 -d 1s");
    let output = timeout(TEST_TIMEOUT, run.output()).await.unwrap().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{printed}");
    for expected in ["copying this program to db1, db2\n", "agent db1: clock ", "agent db2: clock "] {
        assert!(printed.contains(expected), "{printed}");
    }
    assert_eq!(lab.processes().len(), 2 * COMMANDS_PER_HOST);
    lab.assert_none_is_left();

    let run = Run::read(&RunFolder::open(lab.path("run")).unwrap()).unwrap();
    let (load, manifest) = (run.load.unwrap(), run.manifest.unwrap());
    assert!(load.planned > 300 && load.planned == load.counts.ok, "{:?}", load.counts);
    assert!(!manifest.partial);
    let each = &manifest.configuration["agents"]["each"];
    assert_eq!((&each[0]["address"], &each[1]["address"]), (&"db1".into(), &"db2".into()));
}

#[tokio::test]
async fn an_interrupt_leaves_no_process_on_the_hosts() {
    let lab = Lab::new(SSH);
    let mut run = lab.coordinate("--on lab.yaml --quiet -- run --target null:// --rate 100 -d 1h");
    let run = run.spawn().unwrap();
    let agents_start = async {
        while lab.processes().len() < 2 * COMMANDS_PER_HOST {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(TEST_TIMEOUT, agents_start).await.unwrap();
    let coordinator = Pid::from_raw(run.id().unwrap() as i32);
    kill(coordinator, Signal::SIGINT).unwrap();
    let output = timeout(TEST_TIMEOUT, run.wait_with_output()).await.unwrap().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    // Whether or not the load has begun by now.
    assert_eq!(output.status.code(), Some(130), "{printed}");
    assert!(!printed.contains("copying"), "{printed}");
    lab.assert_none_is_left();
}

#[tokio::test]
async fn what_cannot_run_on_hosts_is_refused_before_anything_is_started() {
    let lab = Lab::new(SSH);
    let containers = "containers: { image: debian:12, engine: podman }\n";
    lab.write("containers.yaml", containers);
    lab.write("wrong.yaml", "ssh: { host: [db1] }\n");
    lab.write("hosts.yaml", "ssh: { hosts: [db1], running: {} }\n");
    lab.write("boxes.yaml", "containers: { running: [db1], engine: podman }\n");
    let pods = "kubernetes: { context: lab, namespace: shop, image: nft, running: app=etcd }\n";
    lab.write("pods.yaml", pods);
    // Nobody listens there.
    let (_socket, own_address) = refusing_address();
    for (options, target, expected) in [
        ("", "null://", "required arguments were not provided"),
        ("--hosts 1", "null://", "required arguments were not provided"),
        ("--agents OWN --on lab.yaml", "null://", "cannot be used with"),
        ("--agents OWN --hosts 1", "null://", "cannot be used with"),
        ("--on lab.yaml --hosts 3", "null://", "needs 1 host more than"),
        ("--on containers.yaml", "null://", "as in --hosts 3"),
        ("--on nowhere.yaml", "null://", "error: cannot read nowhere.yaml"),
        ("--on wrong.yaml", "null://", "did you mean `hosts`?"),
        ("--on hosts.yaml", "null://", "hosts.yaml has `running`"),
        ("--on boxes.yaml", "null://", "boxes.yaml has `running`"),
        ("--on pods.yaml --hosts 1", "null://", "pods.yaml has `running`"),
        ("--on lab.yaml", "raft://OWN", "OWN is that host itself"),
        ("--on lab.yaml", "raft://", "name its nodes"),
    ] {
        let arguments = format!("{options} -- run --target {target} --rate 5");
        let mut run = lab.coordinate(&arguments.replace("OWN", &own_address));
        let output = timeout(TEST_TIMEOUT, run.output()).await.unwrap().unwrap();
        let printed = String::from_utf8_lossy(&output.stderr).replace(&own_address, "OWN");
        assert_eq!(output.status.code(), Some(2), "{arguments}: {printed}");
        assert!(printed.contains(expected), "{arguments}: {printed}");
        assert_eq!(printed.matches("error: ").count(), 1, "{arguments}: {printed}");
    }
    assert!(lab.processes().is_empty());
}

#[tokio::test]
async fn a_host_that_refuses_the_login_is_named_and_nothing_is_recorded() {
    let lab = Lab::new("#!/bin/sh\necho 'Permission denied (publickey).' >&2\nexit 255\n");
    let mut run = lab.coordinate("--on lab.yaml --hosts 1 --out run -- run --target null:// --rate 5");
    let output = timeout(TEST_TIMEOUT, run.output()).await.unwrap().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(5), "{printed}");
    assert!(printed.contains("cannot use db1: Permission denied"), "{printed}");
    assert!(!lab.path("run").exists());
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

#[tokio::test]
async fn an_agent_without_a_connection_says_who_provides_one() {
    // The agent's standard input is empty, and not a pipe.
    let output = loadgen(&["agent", "--stdio"]).output();
    let output = timeout(TEST_TIMEOUT, output).await.unwrap().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(printed.contains("`loadgen coordinate --on` provides them"), "{printed}");
    assert!(output.stdout.is_empty());
}
