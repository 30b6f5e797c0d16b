//! Helpers to run the `chaos` program, each time in a new directory.

pub(crate) mod toxiproxy;

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use nodes::cluster::{Cluster, ClusterConfig};
use nodes::proxy::FaultProxy;
use record::{Check, CheckStatus, Event, FaultWindow, Hunt, HuntCounts, Manifest, RunFolder, Verdict};
use scenario::Store;

pub(crate) fn chaos(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_chaos"));
    // The results of a test do not belong in the summary of the CI job.
    command.env_remove("GITHUB_STEP_SUMMARY");
    command.args(arguments).stdin(Stdio::null());
    command
}

/// The text of a built-in scenario.
pub(crate) fn built_in(name: &str) -> String {
    read_scenario("scenarios", name)
}

/// The text of a scenario of the gallery.
pub(crate) fn from_gallery(name: &str) -> String {
    read_scenario("gallery", name)
}

fn read_scenario(folder: &str, name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    fs::read_to_string(folder.join(name).with_extension("yaml")).unwrap()
}

/// The scenario without the deadlines that a correct store misses on a busy machine. It
/// still has to serve and converge in the end.
pub(crate) fn without_deadlines(scenario: &str) -> String {
    let mut scenario: serde_yaml::Value = serde_yaml::from_str(scenario).unwrap();
    scenario["checks"]["recovers_within"] = false.into();
    scenario["checks"]["converges"] = "60s".into();
    serde_yaml::to_string(&scenario).unwrap()
}

/// A scenario that kills the leader once.
pub(crate) fn one_kill(duration: &str) -> String {
    without_deadlines(&format!(
        "name: short\nduration: {duration}\nworkload: {{ rate: 150/s, clients: 16 }}\n\
         faults: [kill: {{ target: leader, at: 1s, for: 500ms }}]\n"
    ))
}

/// Asserts the exit code, and returns what was printed.
#[track_caller]
pub(crate) fn printed(output: &Output, code: i32) -> String {
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{printed}");
    printed
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

/// Waits until the record of a running hunt has a find. Stops the hunt if none comes.
pub(crate) fn await_find(hunt: &mut Child, folder: &Path) {
    let deadline = Instant::now() + Duration::from_secs(300);
    let record = || folder.join("hunt.html").exists().then(|| Hunt::read(folder).unwrap())?;
    while record().is_none_or(|hunt| hunt.finds.is_empty()) {
        if Instant::now() > deadline {
            signal(hunt, Signal::SIGTERM);
            panic!("no find: {:?}", hunt.wait());
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// The exit code of a hunt whose runs have all passed. A short one need not reach every situation, and is inconclusive then.
pub(crate) fn code_of_sound_hunt(hunt: &serde_json::Value) -> i32 {
    let counts: HuntCounts = serde_json::from_value(hunt.clone()).unwrap();
    if counts.missed().next().is_some() { 4 } else { 0 }
}

/// Asserts that the record of a run gives its whole verdict again: in another directory, without `verdict.json`, and without any variable.
pub(crate) fn assert_judged_alike(run: &Path) {
    let copy = tempfile::tempdir().unwrap();
    for file in fs::read_dir(run).unwrap().flatten() {
        if file.path().is_file() && file.file_name() != "verdict.json" {
            fs::copy(file.path(), copy.path().join(file.file_name())).unwrap();
        }
    }
    let output = chaos(&["check", ".", "--json"]).current_dir(copy.path()).env_clear().output().unwrap();
    let parse = |json: &[u8]| {
        serde_json::from_slice::<serde_json::Value>(json).unwrap_or_else(|_| panic!("{output:?}"))
    };
    let (recorded, judged) = (parse(&fs::read(run.join("verdict.json")).unwrap()), parse(&output.stdout));
    assert!(recorded == judged, "the run gave\n{recorded:#}\nbut its record gives\n{judged:#}");
}

/// The run folders in or below a directory that have a verdict.
fn finished_runs(directory: &Path) -> Vec<PathBuf> {
    if directory.join("verdict.json").is_file() {
        return vec![directory.to_owned()];
    }
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let below = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    below.flat_map(|entry| finished_runs(&entry.path())).collect()
}

/// A temporary directory for one run and its scenario.
pub(crate) struct Scratch {
    pub(crate) folder: tempfile::TempDir,
    /// The run folders that have given their verdict again. A test may alter them afterwards.
    judged_again: Mutex<BTreeSet<PathBuf>>,
}

/// In the tests of clusters, every run is judged again, however it was started. The other tests also make run folders by hand.
impl Drop for Scratch {
    fn drop(&mut self) {
        if env!("CARGO_CRATE_NAME") == "cluster" && !std::thread::panicking() {
            let judged = self.judged_again.lock().unwrap();
            let runs = finished_runs(self.folder.path()).into_iter();
            runs.filter(|run| !judged.contains(run)).for_each(|run| assert_judged_alike(&run));
        }
    }
}

impl Scratch {
    pub(crate) fn new() -> Scratch {
        Scratch { folder: tempfile::tempdir().unwrap(), judged_again: Mutex::default() }
    }

    /// A directory that other users can enter, since a store may run as one of them.
    pub(crate) fn shared() -> Scratch {
        let scratch = Scratch::new();
        fs::set_permissions(&scratch.folder, fs::Permissions::from_mode(0o755)).unwrap();
        scratch
    }

    pub(crate) fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The run folder.
    pub(crate) fn out(&self) -> PathBuf {
        self.path("run")
    }

    /// A file of the run folder.
    #[track_caller]
    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.out().join(name)).unwrap()
    }

    /// `chaos` with the words of a line, in this directory.
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = chaos(&[]);
        command.args(line.split_whitespace()).current_dir(&self.folder);
        command
    }

    /// Asserts the exit code of [`Scratch::command`], and returns what was printed.
    #[track_caller]
    pub(crate) fn says(&self, line: &str, code: i32) -> String {
        printed(&self.command(line).output().unwrap(), code)
    }

    /// Writes a scenario, and returns its path.
    pub(crate) fn write(&self, scenario: &str) -> String {
        let path = self.path("scenario.yaml");
        fs::write(&path, scenario).unwrap();
        path.display().to_string()
    }

    /// Asserts that the reference store passes a scenario: with its deadlines in the simulator, and without them on real processes.
    #[track_caller]
    pub(crate) fn pass_in_time(&self, scenario: &str, more: &[&str]) {
        let simulated = Scratch::new();
        simulated.ends(scenario, &["--engine", "sim", "--seed", "7"], 0);
        assert_eq!(simulated.status_of("recovers_within"), CheckStatus::Pass);
        self.ends(&without_deadlines(scenario), &[&["--seed", "7"], more].concat(), 0);
    }

    /// Runs the text of a scenario, which has to end with this exit code and to leave no process. Returns what was printed.
    #[track_caller]
    pub(crate) fn ends(&self, scenario: &str, more: &[&str], code: i32) -> String {
        let printed = printed(&self.run(&self.write(scenario), more), code);
        self.wait_until_gone();
        printed
    }

    /// Starts a run of the text of a scenario, and waits until it has said `needle`.
    pub(crate) fn start(&self, scenario: &str, more: &[&str], needle: &str) -> Child {
        let mut run = chaos(&["run", &self.write(scenario)]);
        run.args(more).arg("--out").arg(self.out());
        let mut child = run.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        wait_for_line(&mut child, needle);
        child
    }

    #[track_caller]
    pub(crate) fn check(&self, name: &str) -> Check {
        let verdict = self.verdict();
        let check = verdict.checks.iter().find(|check| check.name == name);
        check.unwrap_or_else(|| panic!("no check `{name}`: {verdict:#?}")).clone()
    }

    #[track_caller]
    pub(crate) fn assert_pass(&self, checks: &[&str]) {
        for name in checks {
            let check = self.check(name);
            assert_eq!(check.status, CheckStatus::Pass, "{check:?}");
        }
    }

    #[track_caller]
    pub(crate) fn status_of(&self, name: &str) -> CheckStatus {
        self.check(name).status
    }

    /// Runs a scenario. If that gives a verdict, the run folder has to give it too.
    pub(crate) fn run(&self, scenario: &str, more: &[&str]) -> Output {
        let out = self.out().display().to_string();
        let arguments = [&["run", scenario, "--out", &out], more].concat();
        let has_verdict = || self.out().join("verdict.json").is_file();
        let is_new = !has_verdict();
        let output = chaos(&arguments).output().unwrap();
        if is_new && has_verdict() {
            assert_judged_alike(&self.out());
            self.judged_again.lock().unwrap().insert(self.out());
        }
        output
    }

    pub(crate) fn record(&self) -> RunFolder {
        RunFolder::open(self.out()).unwrap()
    }

    pub(crate) fn verdict(&self) -> Verdict {
        self.record().read_verdict().unwrap().unwrap()
    }

    pub(crate) fn manifest(&self) -> Manifest {
        self.record().read_manifest().unwrap().unwrap()
    }

    pub(crate) fn history(&self) -> Vec<Event> {
        self.record().read_history().unwrap().unwrap().events
    }

    /// Starts three nodes of the reference store in the directory of the run, without a run.
    pub(crate) async fn cluster(&self) -> Cluster {
        let spec = ClusterConfig {
            nodes: 3,
            folder: self.out(),
            store: Store::Raft,
            command: vec![env!("CARGO_BIN_EXE_chaos").to_owned(), "node".to_owned()],
            node_arguments: Vec::new(),
            obedient: false,
            watch: Default::default(),
            link_prefix: String::new(),
            settings: std::collections::BTreeMap::new(),
            hosts: None,
        };
        Cluster::start(&spec, FaultProxy::embedded(1)).await.unwrap()
    }

    /// Command lines of the processes that refer to this directory.
    pub(crate) fn processes(&self) -> Vec<String> {
        let needle = self.folder.path().display().to_string();
        let mut found = Vec::new();
        for entry in fs::read_dir("/proc").unwrap().flatten() {
            let line = fs::read(entry.path().join("cmdline")).unwrap_or_default();
            let line = String::from_utf8_lossy(&line).replace('\0', " ");
            // A zombie has no command line.
            if line.contains(&needle) {
                found.push(line);
            }
        }
        found
    }

    pub(crate) fn wait_until_gone(&self) {
        testkit::eventually("all processes of the run to exit", || {
            let left = self.processes();
            left.is_empty().then_some(()).ok_or(left)
        });
    }
}

/// The faults in the timeline of a run.
pub(crate) fn faults(scratch: &Scratch) -> Vec<FaultWindow> {
    scratch.record().read_timeline().unwrap().unwrap().faults
}

/// All that was seen of a fault, as one text.
pub(crate) fn evidence(fault: &FaultWindow) -> String {
    Vec::from_iter(fault.evidence.iter().map(|seen| seen.what.as_str())).join("; ")
}

pub(crate) fn block_on<T>(task: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(task)
}

pub(crate) fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Waits for a line on standard error that contains `needle`. Then keeps reading in the background, so that the
/// program never blocks on a full pipe.
pub(crate) fn wait_for_line(child: &mut Child, needle: &str) {
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let found = lines.by_ref().map_while(Result::ok).any(|line| line.contains(needle));
    assert!(found, "the program ended without saying {needle:?}");
    std::thread::spawn(move || lines.count());
}

pub(crate) fn signal(child: &Child, signal: Signal) {
    kill(Pid::from_raw(child.id() as i32), signal).unwrap();
}

/// Sends a signal, and returns the exit code.
pub(crate) fn end(mut child: Child, with: Signal) -> Option<i32> {
    signal(&child, with);
    child.wait().unwrap().code()
}
