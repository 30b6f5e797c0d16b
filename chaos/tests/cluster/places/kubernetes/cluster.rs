//! A Kubernetes cluster inside of this machine, and the commands of its users.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::runs::{Scratch, text, wait_for_line};

/// The login of the owner of the cluster, who may do everything.
const OWNER: &str = "admin";
/// The cluster has namespaces of these kinds for itself.
const NAMESPACES: [&str; 5] = ["--net", "--mount", "--uts", "--ipc", "--pid"];
/// Time for the cluster to do something on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(5 * 60);

/// A cluster keeps a small machine busy, so there is one at a time.
static TURN: Mutex<()> = Mutex::new(());

/// The cluster that `cluster.sh` builds. It ends when this value is dropped, or if the tests are killed.
pub(super) struct Cluster {
    /// `unshare`, which waits for the first process.
    starter: Child,
    scratch: Scratch,
    _turn: MutexGuard<'static, ()>,
}

impl Cluster {
    pub(super) fn start() -> Cluster {
        let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let scratch = Scratch::new();
        let folder = &scratch.folder;
        let starter = Command::new("unshare")
            .args(NAMESPACES)
            .args(["--fork", "--mount-proc", "--kill-child", "sh"])
            .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/places/kubernetes/cluster.sh"))
            .args([folder.path(), programs()])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut cluster = Cluster { starter, scratch, _turn };
        let mut said = String::new();
        let stdout = cluster.starter.stdout.take().unwrap();
        BufReader::new(stdout).read_line(&mut said).unwrap();
        assert_eq!(said, "ready\n", "cluster.sh has failed");
        cluster
    }

    /// A shell script beside the cluster, in its directory, with this login and no other.
    fn command(&self, login: &str, script: &str) -> Command {
        let folder = self.scratch.folder.path();
        let path = format!("{}:{}", programs().display(), std::env::var("PATH").unwrap());
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--target={}", child_of(&self.starter)))
            .args(NAMESPACES)
            .args(["--", "sh", "-ec", &format!("cd \"$0\"\n{script}")])
            .arg(folder)
            .env("KUBECONFIG", folder.join(format!("{login}.conf")))
            .env("KUBECACHEDIR", folder.join("cache"))
            .env("PATH", path)
            .env_remove("GITHUB_STEP_SUMMARY")
            .stdin(Stdio::null());
        command
    }

    /// Runs a script that has to end with this exit code, and returns what it has printed.
    pub(super) fn exits_with(&self, code: i32, login: &str, script: &str) -> String {
        let (actual, printed) = self.result_of(login, script);
        assert_eq!(actual, Some(code));
        printed
    }

    /// Runs a script, and returns its exit code and what it has printed.
    pub(super) fn result_of(&self, login: &str, script: &str) -> (Option<i32>, String) {
        let output = self.command(login, script).output().unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        println!("$ {script}\n{printed}");
        (output.status.code(), printed)
    }

    /// Runs a script of the owner, which has to succeed.
    pub(super) fn run(&self, script: &str) -> String {
        self.exits_with(0, OWNER, script)
    }

    /// Repeats a script of the owner until it succeeds and prints nothing to standard output.
    pub(super) fn wait_until_silent(&self, script: &str) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let output = self.command(OWNER, script).output().unwrap();
            if output.status.success() && output.stdout.is_empty() {
                return;
            }
            assert!(Instant::now() < deadline, "{script}: {output:?}");
            sleep(Duration::from_millis(500));
        }
    }

    /// Makes the login `ci`, for the service account of that name.
    pub(super) fn log_in(&self, namespace: &str) {
        self.run(&format!(
            "token=$(kubectl --namespace {namespace} create token ci)\ncp admin.conf ci.conf\n\
             kubectl --kubeconfig ci.conf config set-credentials lab --token \"$token\""
        ));
    }

    pub(super) fn write(&self, file: &str, content: &str) {
        fs::write(self.scratch.folder.path().join(file), content).unwrap();
    }

    /// Starts `chaos run`, and returns when its first fault is in force.
    pub(super) fn run_until_injected(&self, login: &str, arguments: &str) -> Child {
        let mut run = self.command(login, &format!("exec chaos run {arguments}"));
        let mut run = run.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        wait_for_line(&mut run, "injected: ");
        run
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // `wait` closes the standard input of the cluster's first process, which then exits.
        let _ = self.starter.wait();
    }
}

/// `kill -9` for a run of [`Cluster::run_until_injected`].
pub(super) fn kill_run(mut run: Child) {
    kill(child_of(&run), Signal::SIGKILL).unwrap();
    run.wait().unwrap();
}

/// The directory with `chaos`. The tests of the whole workspace also build `loadgen`, `reports` and `server` there.
fn programs() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_chaos")).parent().unwrap()
}

/// The only child of `unshare` or `nsenter`.
fn child_of(starter: &Child) -> Pid {
    let id = starter.id();
    let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    Pid::from_raw(children.trim().parse().unwrap())
}
