//! Machines for nodes to run on, all inside of this one.

mod cluster;
mod etcd;
mod pods;
mod probe;
mod programs;
mod raft;

use std::ffi::OsString;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use self::cluster::Cluster;
use crate::runs::{Scratch, printed, text};

/// Prints the parent and the name of all processes but the first and this one. One may end meanwhile.
const LIST_PROCESSES: &str = r#"for process in /proc/[0-9]*; do
    read -r id name state parent rest <$process/stat || continue
    [ $id = 1 ] || [ $id = $$ ] || echo "$parent $name"
done 2>/dev/null"#;
/// Prints the names of the processes in the network of the host `$0`.
const LIST_PROCESSES_ON_HOST: &str = r#"for id in $(ip netns pids "$0"); do cat "/proc/$id/comm"; done"#;
/// The lab's own processes, besides its first process and the `cat` that it waits for.
const OWN_PROCESSES: [&str; 2] = ["(unshare)", "(sshd)"];
/// The process that monitors the containers of a cluster that no run has started.
const CONTAINER_MONITOR: &str = "(conmon)";
/// Kills `chaos` and its agents at once. No processes outside of the lab are visible there.
const KILL_PROGRAMS: &str = "kill -s KILL $(grep -l '^chaos' /proc/[0-9]*/comm | cut -d / -f 3)";

/// A network with machines of its own. Everything in it ends with its first process, which ends when its standard input
/// is closed: at the latest when the tests end, even if they are killed.
pub(crate) struct Lab {
    /// `unshare`, which waits for the first process.
    starter: Child,
    folder: TempDir,
    /// The `chaos` to run.
    program: PathBuf,
    /// A cluster that no run has started, if there is one.
    cluster: Option<&'static Cluster>,
}

impl Lab {
    /// Five hosts with `sshd`.
    pub(crate) fn with_hosts() -> Lab {
        Lab::start("hosts.sh", env!("CARGO_BIN_EXE_chaos").into())
    }

    /// Podman with an image that contains nothing, so that only static programs run in its containers.
    pub(crate) fn with_containers() -> Lab {
        Lab::start("containers.sh", static_chaos())
    }

    fn start(script: &str, program: PathBuf) -> Lab {
        let folder = tempfile::tempdir().unwrap();
        let starter = Command::new("unshare")
            .args(["--net", "--mount", "--pid", "--fork", "--mount-proc"])
            .args(["--kill-child", "sh"])
            .arg(scripts().join(script))
            .arg(folder.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lab = Lab { starter, folder, program, cluster: None };
        let mut said = String::new();
        let stdout = lab.starter.stdout.take().unwrap();
        BufReader::new(stdout).read_line(&mut said).unwrap();
        assert_eq!(said, "ready\n", "{script} has failed");
        lab
    }

    /// `chaos run` inside of the lab. `place` is a file that the lab has written for `--on`.
    pub(crate) fn run(&self, place: &str, scratch: &Scratch, arguments: &[&str]) -> Command {
        let mut command = self.command(&self.program);
        command
            .arg("run")
            .args(arguments)
            .arg("--on")
            .arg(self.folder.path().join(place))
            .arg("--out")
            .arg(scratch.out());
        command
    }

    /// Asserts the exit code of [`Lab::run`], and returns what was printed.
    #[track_caller]
    pub(crate) fn ends(&self, place: &str, scratch: &Scratch, arguments: &[&str], code: i32) -> String {
        printed(&self.run(place, scratch, arguments).output().unwrap(), code)
    }

    /// `loadgen coordinate` inside of the lab, like [`Lab::run`].
    pub(crate) fn coordinate(&self, place: &str, scratch: &Scratch) -> Command {
        // `.ci/build-static` puts `chaos` and `loadgen` into the same directory.
        let mut command = self.command(&static_chaos().with_file_name("loadgen"));
        command.args(["coordinate", "--on"]).arg(self.folder.path().join(place));
        command.arg("--out").arg(scratch.out());
        command
    }

    /// Sets the link of a host `down` or `up`, as if its cable was pulled or put back.
    pub(crate) fn set_link(&self, host: &str, state: &str) {
        let mut set = self.command(Path::new("ip"));
        assert!(set.args(["link", "set", host, state]).status().unwrap().success());
    }

    /// The names of the processes on a host, even if it cannot be reached.
    pub(crate) fn processes_on(&self, host: &str) -> Vec<String> {
        let mut list = self.command(Path::new("sh"));
        let listed = list.args(["-c", LIST_PROCESSES_ON_HOST, host]).output().unwrap();
        text(&listed.stdout).lines().map(str::to_owned).collect()
    }

    /// The names of all containers, also of those that have ended.
    pub(crate) fn containers(&self) -> Vec<String> {
        let mut list = self.command(Path::new("podman"));
        let listed = list.args(["ps", "--all", "--format", "{{.Names}}"]).output().unwrap();
        assert!(listed.status.success(), "{listed:?}");
        text(&listed.stdout).lines().map(str::to_owned).collect()
    }

    /// A command inside of the lab, in the directory `/`.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--target={}", started_by(&self.starter)))
            .args(["--net", "--mount", "--pid", "--"])
            .arg(program)
            .env("CONTAINERS_CONF", self.folder.path().join("containers.conf"))
            .env("PATH", self.search_path())
            .env_remove("GITHUB_STEP_SUMMARY")
            .stdin(Stdio::null());
        command
    }

    /// The `PATH`, with the programs of the lab first.
    fn search_path(&self) -> OsString {
        let mut path = self.folder.path().join("bin").into_os_string();
        path.push(":");
        path.push(std::env::var_os("PATH").unwrap_or_default());
        path
    }

    /// What runs have left in the lab: processes, temporary files on its hosts, and what is not as before in a cluster that
    /// runs there.
    pub(crate) fn traces(&self) -> Vec<String> {
        let mut list = self.command(Path::new("sh"));
        list.args(["-c", LIST_PROCESSES]);
        let processes = text(&list.output().unwrap().stdout);
        let mut own = OWN_PROCESSES.map(str::to_owned).to_vec();
        if let Some(cluster) = self.cluster {
            own.extend([CONTAINER_MONITOR.to_owned(), format!("({})", cluster.program)]);
        }
        let is_own = |line: &str| line == "1 (cat)" || own.iter().any(|name| line.ends_with(name.as_str()));
        let processes = processes.lines().filter(|line| !is_own(line));
        let left = processes.map(str::to_owned).chain(self.files());
        left.chain(self.unhealed()).collect()
    }

    /// The files on the hosts, without complete copies of `chaos` and `loadgen`, which stay.
    fn files(&self) -> Vec<String> {
        let machines = fs::read_dir(self.folder.path()).unwrap().flatten();
        let folders = machines.flat_map(|machine| {
            let folders = ["tmp", "home/.cache/whitewater"];
            folders.map(|folder| machine.path().join(folder))
        });
        let files = folders.flat_map(fs::read_dir).flatten().flatten();
        let paths = files.map(|file| file.path().display().to_string());
        let copies = ["/.cache/whitewater/chaos-", "/.cache/whitewater/loadgen-"];
        paths.filter(|path| !copies.iter().any(|copy| path.contains(copy))).collect()
    }

    pub(crate) fn wait_until_clean(&self) {
        wait_until_empty(|| self.traces());
    }

    /// Kills a run of [`Lab::run`] and all agents without a warning.
    pub(crate) fn kill_run_and_agents(&self, mut run: Child) {
        let mut kill = self.command(Path::new("sh"));
        let killed = kill.args(["-c", KILL_PROGRAMS]).output().unwrap();
        assert!(killed.status.success(), "{killed:?}");
        run.wait().unwrap();
    }
}

fn static_chaos() -> PathBuf {
    let program = std::env::var_os("WHITEWATER_STATIC_CHAOS");
    let program = program
        .expect("WHITEWATER_STATIC_CHAOS has to be the path of the `chaos` that `.ci/build-static` builds");
    program.into()
}

fn static_etcd() -> PathBuf {
    let program = std::env::var_os("WHITEWATER_STATIC_ETCD");
    let program =
        program.expect("WHITEWATER_STATIC_ETCD has to be the path of an `etcd` that was built without cgo");
    program.into()
}

/// The directory of the scripts that build labs.
fn scripts() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/places")
}

pub(crate) fn wait_until_empty(traces: impl Fn() -> Vec<String>) {
    testkit::eventually("nothing to be left", || {
        let traces = traces();
        traces.is_empty().then_some(()).ok_or(traces)
    });
}

impl Drop for Lab {
    fn drop(&mut self) {
        // `wait` closes the standard input of the lab's first process, which then exits.
        let _ = self.starter.wait();
    }
}

/// Sends a signal that ends a run of [`Lab::run`], and returns its exit code.
pub(crate) fn end_run(mut run: Child, signal: Signal) -> Option<i32> {
    kill(started_by(&run), signal).unwrap();
    run.wait().unwrap().code()
}

/// The only child of `unshare` or `nsenter`, which do nothing but wait for it.
fn started_by(starter: &Child) -> Pid {
    let id = starter.id();
    let children = fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap();
    Pid::from_raw(children.trim().parse().unwrap())
}
