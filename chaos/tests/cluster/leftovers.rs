//! What a drill or a benchmark leaves behind and says about it, when it fails, is interrupted or is killed.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Stdio};

use hosts::proc::{ProcessStat, process_tree};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::runs::{Scratch, chaos, faults, printed, signal, text, wait_for_line};
use crate::up::Up;

/// A running cluster, and a directory for a drill on it.
struct Drill {
    scratch: Scratch,
    url: String,
    cluster: Up,
}

impl Drill {
    fn new() -> Drill {
        let (cluster, endpoints) = Up::start(&mut chaos(&["up", "--json", "--nodes", "1"]));
        Drill { scratch: Scratch::new(), url: format!("raft://{}", endpoints[0]), cluster }
    }

    fn chaos(&self, arguments: &[&str]) -> Command {
        let mut command = chaos(arguments);
        command.current_dir(self.scratch.folder.path());
        command
    }

    #[track_caller]
    fn says(&self, arguments: &[&str], code: i32) -> String {
        printed(&self.chaos(arguments).output().unwrap(), code)
    }

    fn command(&self, more: &[&str]) -> Command {
        let mut command = self.chaos(&["drill", &self.url, "--allow-faults", "--out=run", "--rate=50"]);
        command.args(["--pause=1s", "--within=100ms"]).args(more);
        command
    }

    /// Starts the drill, and waits until its command has created the file `begun`.
    fn begin(&self, more: &[&str]) -> Child {
        let mut command = self.command(more);
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        self.await_file("begun");
        child.unwrap()
    }

    fn await_file(&self, name: &str) -> String {
        let path = self.scratch.path(name);
        testkit::eventually(name, || {
            let content = fs::read_to_string(&path).unwrap_or_default();
            content.ends_with('\n').then(|| content.trim().to_owned()).ok_or(())
        })
    }

    /// The files of the directory that have this text, also within the packed run.
    fn files_with(&self, needle: &str) -> String {
        self.says(&["pack", "run"], 0);
        let script = "mkdir packed && tar -xzf run.tar.gz -C packed && grep -rlF -- \"$0\" .";
        let mut grep = Command::new("sh");
        grep.args(["-c", script, needle]).current_dir(self.scratch.folder.path());
        let found = grep.output().unwrap();
        assert_eq!(text(&found.stderr), "");
        text(&found.stdout)
    }

    fn mode_of(&self, name: &str) -> u32 {
        self.scratch.out().join(name).metadata().unwrap().permissions().mode() & 0o777
    }
}

/// Undoes its fault however it ends. The shell runs the trap only once `sleep` has ended too.
const TRAPPED: &str = "trap 'echo > undone' EXIT; trap 'exit 1' TERM; sh -c 'echo > begun; exec sleep 600'";

#[test]
fn an_interrupted_script_runs_its_trap_and_is_not_called_healed() {
    let drill = Drill::new();
    let child = drill.begin(&["--", "sh", "-c", TRAPPED]);
    signal(&child, Signal::SIGINT);
    let said = printed(&child.wait_with_output().unwrap(), 130);
    assert!(drill.scratch.path("undone").exists());
    assert!(said.contains("no heal is confirmed for command sh"), "{said}");
    assert_eq!(faults(&drill.scratch)[0].healed, None);
    let said = drill.says(&["heal", "run"], 5);
    assert!(said.contains("`sh` may still be in force") && !said.contains("keys"), "{said}");
}

#[test]
fn a_killed_drill_ends_its_command_and_heal_names_what_is_left_until_it_is_forgotten() {
    let drill = Drill::new();
    let mut child = drill.begin(&["--heal", "echo '{leader.id} is due'", "--", "sh", "-c", TRAPPED]);
    let shown = fs::read(format!("/proc/{}/cmdline", child.id())).unwrap();
    assert!(!text(&shown).contains("due") && !text(&shown).contains("trap"));
    child.kill().unwrap();
    child.wait().unwrap();
    drill.await_file("undone");
    assert_eq!(drill.mode_of("leftovers.json"), 0o600);
    for _ in 0..2 {
        let said = drill.says(&["heal", "run"], 5);
        for part in
            ["heal it with: echo 'n1 is due'", &drill.url, "begin with `whitewater-", "heal --forget run"]
        {
            assert!(said.contains(part), "{part}: {said}");
        }
    }
    drill.says(&["heal", "--forget", "run"], 0);
    assert_eq!(drill.says(&["heal", "run"], 0), "run: nothing to remove\n");
}

#[test]
fn the_verdict_is_written_before_the_keys_are_deleted() {
    let drill = Drill::new();
    let node = process_tree(drill.cluster.pid())[1];
    let pause = format!("kill -STOP {node}; echo > begun; sleep 600");
    let mut child = drill.begin(&["--", "sh", "-c", &pause]);
    signal(&child, Signal::SIGINT);
    wait_for_line(&mut child, "deleting the keys");
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(drill.scratch.verdict().outcome, record::Outcome::Interrupted);
    drill.says(&["check", "run"], 130);
    assert!(drill.says(&["heal", "run"], 5).contains("begin with `whitewater-"));
}

#[test]
fn a_command_that_ignores_sigterm_is_killed_but_no_server_that_a_command_has_started() {
    let drill = Drill::new();
    let hangs = "setsid sleep 600 & echo $! > daemon; trap '' TERM; echo $$ > begun; sleep 600";
    let heal = "sh -c 'sleep 600 & echo $! > server'";
    let child = drill.begin(&["--heal", heal, "--", "sh", "-c", hangs]);
    let [daemon, script] = ["daemon", "begun"].map(|name| drill.await_file(name).parse().unwrap());
    testkit::eventually("the daemon to detach itself", || {
        let session = nix::unistd::getsid(Some(Pid::from_raw(daemon)));
        (session == Ok(Pid::from_raw(daemon))).then_some(()).ok_or(session)
    });
    signal(&child, Signal::SIGINT);
    let output = child.wait_with_output().unwrap();
    let server = drill.await_file("server").parse().unwrap();
    let run = [daemon, server, script].map(|pid| ProcessStat::of(pid).is_some());
    for pid in [daemon, server] {
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
    assert_eq!(run, [true, true, false]);
    assert!(printed(&output, 130).contains("all faults were healed"));
    drill.says(&["heal", "run"], 0);
}

#[test]
fn no_output_and_no_file_has_the_arguments_or_the_output_of_a_command() {
    let drill = Drill::new();
    let mut command = drill.command(&["--summary=summary.md", "--junit=junit.xml", "--for=100ms"]);
    command.args(["--heal", "WORD=zebra-1 sh -c 'test $WORD = zebra-1'"]);
    command.args(["--", "echo", "-H", "X-Key: zebra-2"]);
    let output = command.output().unwrap();
    let said = text(&output.stdout) + &text(&output.stderr);
    assert!(said.contains("healed: command echo\n") && !said.contains("zebra"), "{said}");
    assert_eq!(drill.files_with("zebra"), "");
    assert!(!drill.scratch.verdict().reason.contains("deleted"));
    drill.says(&["check", "run.tar.gz"], output.status.code().unwrap());
    assert!(drill.says(&["replay", "run", "--trust"], 2).contains("repeat the `chaos drill`"));
}

#[test]
fn a_heal_that_fails_stays_due_and_its_output_is_private() {
    let drill = Drill::new();
    let mut command = drill.command(&["--for=100ms", "--heal", "sh -c 'echo $((6 * 7))-zebras >&2; false'"]);
    let said = printed(&command.args(["--", "true"]).output().unwrap(), 5);
    assert!(said.contains("commands.log") && !said.contains("zebra"), "{said}");
    assert_eq!(faults(&drill.scratch)[0].healed, None);
    assert_eq!(drill.files_with("42-zebras"), "./run/commands.log\n");
    assert_eq!(drill.mode_of("commands.log"), 0o600);
    assert!(drill.says(&["heal", "run"], 5).contains("heal it with: sh -c"));
}

#[test]
fn a_benchmark_has_its_directory_alone_and_its_step_ends_when_it_is_killed() {
    let scratch = Scratch::new();
    let scenario = scratch.write(
        "name: nap\nduration: 10m\nworkload: { rate: 50/s, fresh_keys: 100% }\nfaults: [pause: { target: n1, at: 2s, for: 1s }]\n",
    );
    let bench = || {
        let mut command = chaos(&["bench", "--scenario", &scenario, "--rates=100", "--probe-length=1s"]);
        command.args(["--nodes=1", "--rounds=1", "--out"]).arg(scratch.out());
        command
    };
    let mut child = bench().stderr(Stdio::piped()).spawn().unwrap();
    wait_for_line(&mut child, "nap on");
    let history = scratch.out().join("1-raft/nap/1/history.jsonl");
    testkit::eventually("the load to begin", || history.metadata());
    let second = bench().output().unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    scratch.wait_until_gone();
    assert!(printed(&second, 2).contains("is still running"));
}
