//! A gate between two builds: whether the new one keeps its promises, and is as fast as the base.
//!
//! First the new build has to pass a suite. Then the builds take turns in short trials of a fixed load, each on a new cluster, until the
//! `decision` is clear or the time is over. Each step is a `Measurement`.

mod decision;
mod document;
#[cfg(test)]
mod tests;

use std::error::Error;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{fs, io};

use edges::secrets::mask_options;
use hosts::process::{Exit, find_program};
use record::format::count;
use record::{
    DEFAULT_RUNS_ROOT, Ending, EndingKind, Label, Load, Nanos, Outcome, OutputFile, ProcessRole, ProcessUse,
    Resources, RunFolder, Suite, default_run_path, drawn_seed, unix_time_ms,
};
use scenario::Store;
use scenario::store::{Capability, Settings};
use serde::{Serialize, Serializer};

pub use self::decision::{Answer, Estimate, Figure, Speed};
use self::decision::{Figures, Pair};
use crate::OnNote;
use crate::measurement::{Measurement, Target};
use crate::scheduler::Interruptible;

/// The names of the builds, and of the directories of their runs.
const SIDES: [&str; 2] = ["base", "new"];
const BASE: usize = 0;
const NEW: usize = 1;
/// The name of the default scenario.
const SCENARIO: &str = "kill-and-power-loss";
/// The default load of a trial. Its rate is low, so that no queue multiplies the noise of the machine.
const LOAD: [&str; 5] =
    ["--rate=200", "--mix=put=1,get=1", "--key-space=50", "--warmup=300ms", "--duration=1500ms"];
/// With a larger share of operations that did not succeed, the figures of a trial would mislead.
const FAILED_SHARE_MAX: f64 = 0.01;
/// The CPU time of a process is the sum of two counters of 10 ms.
const CPU_RESOLUTION: Nanos = 20_000_000;
/// The exit code of a command that refuses its arguments.
const USAGE: i32 = 2;

/// The flags of `chaos gate`.
pub struct Options {
    /// The base, and the new build.
    pub builds: [Target; 2],
    pub scenarios: Vec<String>,
    pub strict: bool,
    /// Options of `loadgen run`.
    pub load: Vec<String>,
    /// For all trials.
    pub budget: Duration,
    pub nodes: Option<u32>,
    pub seed: Option<u64>,
    pub out: Option<PathBuf>,
}

/// A run of a scenario on the new build.
#[derive(Debug, Serialize)]
pub struct ScenarioRun {
    pub scenario: String,
    #[serde(serialize_with = "lossy")]
    pub folder: PathBuf,
    pub ending: Ending,
    #[serde(skip)]
    outcome: Outcome,
    /// The checks that have not passed.
    #[serde(skip)]
    checks: Vec<String>,
}

/// All that a gate has found out.
#[derive(Debug, Serialize)]
pub struct Results {
    #[serde(serialize_with = "lossy")]
    pub directory: PathBuf,
    pub seed: u64,
    /// The store of each build, with its version and settings.
    pub builds: [String; 2],
    pub scenarios: Vec<ScenarioRun>,
    /// The options of each trial.
    pub load: Vec<String>,
    pub speed: Speed,
    /// What has ended the gate before its decision, and why.
    pub stopped: Option<(Outcome, String)>,
}

fn lossy<S: Serializer>(path: &Path, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&path.display())
}

/// Why a gate does not go on.
enum Stop {
    /// A command has printed this, and the user has to correct it.
    Refused(String),
    Ended(Outcome, String),
}

impl<E: Error> From<E> for Stop {
    fn from(error: E) -> Stop {
        Stop::Ended(Outcome::Error, record::with_causes(&error))
    }
}

struct Build<'a> {
    target: &'a Target,
    settings: Settings,
    search_path: Option<OsString>,
    has_leader: bool,
}

/// A gate whose options are possible. It has written nothing yet.
pub struct Gate<'a> {
    options: &'a Options,
    builds: [Build<'a>; 2],
}

impl<'a> Build<'a> {
    fn new(target: &'a Target) -> Result<Build<'a>, String> {
        let store = target.store.resolved(Path::new("")).map_err(|error| format!("error: {error}"))?;
        let settings = Settings::from_iter(target.with.iter().cloned());
        if let Some(problem) = store.settings_error(&settings) {
            return Err(format!("error: --target {}: {problem}", target.store));
        }
        let directory = target.programs.as_deref();
        let refuse = |why: String| format!("error: {}: {why}", directory.unwrap_or(Path::new("")).display());
        let search_path = target.search_path().map_err(refuse)?;
        if let Some(why) = directory.and_then(|directory| why_unused(directory, &store, &settings)) {
            return Err(refuse(why));
        }
        Ok(Build { target, settings, search_path, has_leader: store.offers(Capability::Leader) })
    }

    /// The directory of its programs, or else its store.
    fn name(&self) -> String {
        let directory = self.target.programs.as_ref().map(|directory| directory.display().to_string());
        directory.unwrap_or_else(|| self.target.store.to_string())
    }
}

/// Why no node would start a program from this directory. A gate would then compare some other build with itself, and pass.
fn why_unused(directory: &Path, store: &Store, settings: &Settings) -> Option<String> {
    let Some(file) = store.file() else {
        return Some(
            "the reference store is a part of `chaos`; name the file of your store with --target".to_owned(),
        );
    };
    // Only what starts a node counts: not a key of the file, nor what `install` or `version` says.
    let mut document: serde_yaml::Value = serde_yaml::from_str(&file.text).unwrap_or_default();
    let _ = document.apply_merge();
    let starts = ["command", "commands", "first", "join", "files"].map(|field| &document["node"][field]);
    let mut values = Vec::from_iter(
        starts.into_iter().chain(["settings", "choices", "kinds"].map(|field| &document[field])),
    );
    let mut texts = Vec::from_iter(settings.values().map(String::as_str));
    while let Some(value) = values.pop() {
        texts.extend(value.as_str());
        values.extend(value.as_sequence().into_iter().flatten());
        values.extend(value.as_mapping().into_iter().flat_map(|map| map.values()));
    }
    // A built-in file also searches directories of its own, and a user's path is meant as it is.
    let in_word = if store.has_user_file() { "-_.+/" } else { "-_.+" };
    let mut words = texts
        .into_iter()
        .flat_map(|text| text.split(move |c: char| !c.is_alphanumeric() && !in_word.contains(c)));
    let is_there = |word: &str| {
        !word.contains('/') && find_program(OsStr::new(word), Some(directory.as_os_str())).is_some()
    };
    (!words.any(is_there)).then(|| {
        "it has no executable that the store file names. The directory comes first in the PATH, so `node.command` has to name the \
         program without a path"
            .to_owned()
    })
}

/// Options of `loadgen run` without secrets. That of a node or a setting is an option within an option.
fn masked(options: &[String]) -> Vec<String> {
    let (mut of_nodes, mut others, mut words) = (Vec::new(), Vec::new(), options.iter().cloned());
    while let Some(word) = words.next() {
        match word.split_once('=') {
            Some(("--node-arg", value)) => of_nodes.push(value.to_owned()),
            Some((flag @ "--with", value)) => others.extend([flag, value].map(str::to_owned)),
            _ if word == "--node-arg" => of_nodes.extend(words.next()),
            _ => others.push(word),
        }
    }
    let of_nodes = mask_options(&of_nodes).into_iter().map(|word| format!("--node-arg={word}"));
    mask_options(&others).into_iter().chain(of_nodes).collect()
}

/// A scenario for any store: it needs only reads and writes, and one node.
fn default_scenario(has_leader: bool) -> String {
    format!(
        "name: {SCENARIO}\nabout: A node is killed, and then all nodes lose their power.\nduration: 12s\n\
         workload: {{ mix: {{ put: 1, get: 1 }}, keys: 8, fresh_keys: 50%, clients: 32, rate: 100/s }}\n\
         faults:\n  - kill: {{ target: {}, at: 2s, for: 1s }}\n  - power-loss: {{ target: all, at: 7s, for: 500ms }}\n",
        if has_leader { "leader" } else { "n1" }
    )
}

impl<'a> Gate<'a> {
    /// Returns an error message for what the user has to correct.
    pub fn new(options: &'a Options) -> Result<Gate<'a>, String> {
        let [base, new] = &options.builds;
        Ok(Gate { options, builds: [Build::new(base)?, Build::new(new)?] })
    }

    /// The options of each trial.
    fn load(&self) -> Vec<String> {
        if self.options.load.is_empty() {
            LOAD.map(str::to_owned).to_vec()
        } else {
            self.options.load.clone()
        }
    }

    /// The inner error is a message for what the user has to correct.
    pub fn run(
        &self,
        interruptible: &Interruptible,
        on_note: OnNote<'_>,
    ) -> Result<Result<Results, String>, Box<dyn Error>> {
        let options = self.options;
        let directory = match &options.out {
            Some(out) => out.clone(),
            None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), "gate", unix_time_ms())?,
        };
        fs::create_dir_all(&directory).map_err(record::io_error("create the folder", &directory))?;
        let results = Results {
            directory,
            seed: options.seed.unwrap_or_else(drawn_seed),
            builds: self.builds.each_ref().map(Build::name),
            scenarios: Vec::new(),
            load: masked(&self.load()),
            speed: Speed::of(&[]),
            stopped: None,
        };
        let mut session = Session { gate: self, interruptible, on_note, results };
        match session.check().and_then(|()| session.compare()) {
            Ok(()) => {}
            Err(Stop::Refused(message)) => return Ok(Err(message)),
            Err(Stop::Ended(outcome, why)) => session.results.stopped = Some((outcome, why)),
        }
        Ok(Ok(session.results))
    }
}

struct Session<'a> {
    gate: &'a Gate<'a>,
    interruptible: &'a Interruptible,
    on_note: OnNote<'a>,
    results: Results,
}

impl Session<'_> {
    /// Runs the scenarios on the new build.
    fn check(&mut self) -> Result<(), Stop> {
        let mut runs = self.suite(NEW)?;
        let is_anomaly = |run: &ScenarioRun| run.ending.kind == EndingKind::AllowedAnomaly;
        if runs.iter().any(is_anomaly) && runs.iter().all(|run| run.outcome < Outcome::Error) {
            let of_base = self.suite(BASE)?;
            for run in runs.iter_mut().filter(|run| is_anomaly(run)) {
                // One run of the base does not show that it cannot have the anomaly.
                let has_all = |base: &ScenarioRun| run.checks.iter().all(|check| base.checks.contains(check));
                if !of_base
                    .iter()
                    .any(|base| base.scenario == run.scenario && is_anomaly(base) && has_all(base))
                {
                    let reason =
                        format!("an allowed anomaly that the base has not shown: {}", run.ending.reason);
                    run.outcome = Outcome::Inconclusive;
                    run.ending = Ending::of_outcome(run.outcome, false, &reason);
                }
            }
        }
        self.results.scenarios = runs;
        Ok(())
    }

    fn suite(&self, side: usize) -> Result<Vec<ScenarioRun>, Stop> {
        let (options, build) = (self.gate.options, &self.gate.builds[side]);
        let (mut scenarios, directory) =
            (options.scenarios.clone(), self.results.directory.join(SIDES[side]));
        if scenarios.is_empty() {
            let file = self.results.directory.join(format!("{SCENARIO}.yaml"));
            OutputFile::write(&file, default_scenario(build.has_leader).as_bytes())?;
            scenarios.push(file.display().to_string());
        }
        let stem =
            |path: &String| Path::new(path).file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let names = Vec::from_iter(scenarios.iter().map(stem)).join(", ");
        (self.on_note)(&format!("{}: {names}", directory.display()));
        let mut words = vec!["run".to_owned(), "--fail-fast".to_owned()];
        words.extend(build.target.run_words(&build.settings));
        words.extend(options.nodes.map(|nodes| format!("--nodes={nodes}")));
        words.extend(options.strict.then(|| "--strict".to_owned()));
        words.extend(["--".to_owned()].into_iter().chain(scenarios));
        let (out, search_path) = (directory.join("scenarios"), build.search_path.as_deref());
        let step =
            Measurement { is_load: false, words: &words, search_path, seed: self.results.seed, out: &out };
        let exit = self.take(&step)?;
        let run = |scenario, folder, outcome, is_anomaly, reason: &str, checks| ScenarioRun {
            checks,
            scenario,
            folder,
            ending: Ending::of_outcome(outcome, is_anomaly, reason),
            outcome,
        };
        let mut runs = Vec::new();
        if let Some(suite) = Suite::read(&out)? {
            for one in &suite.runs {
                let folder = out.join(&one.folder);
                runs.push(run(
                    one.scenario.clone(),
                    folder,
                    one.outcome,
                    one.is_allowed_anomaly(),
                    &one.reason,
                    one.findings.iter().map(|finding| finding.check.clone()).collect(),
                ));
            }
        } else if let Some(verdict) = RunFolder::open(&out).ok().and_then(|run| run.read_verdict().ok()?) {
            runs.push(run(
                names,
                out.clone(),
                verdict.outcome,
                verdict.is_allowed_anomaly(),
                &verdict.reason,
                verdict
                    .checks
                    .iter()
                    .filter(|check| check.status == record::CheckStatus::NotPromised)
                    .map(|check| check.name.clone())
                    .collect(),
            ));
        }
        let worst = runs.iter().map(|run| run.outcome).max();
        // A finding counts whatever has happened afterwards. Anything else needs a suite that has come to its end.
        if worst.is_some_and(|worst| worst >= Outcome::Error || exit.code() == Some(worst.exit_code().into()))
        {
            return Ok(runs);
        }
        self.unless_interrupted()?;
        Err(Stop::Ended(Outcome::Error, format!("the scenarios did not end: {}", step.error(exit))))
    }

    /// Makes pairs of trials until they decide, or another would not fit into the budget.
    fn compare(&mut self) -> Result<(), Stop> {
        if self.results.scenarios.iter().any(|run| run.outcome >= Outcome::Error) {
            return Ok(());
        }
        let (began, mut pairs) = (Instant::now(), Vec::<Pair>::new());
        loop {
            let number = pairs.len() + 1;
            // Each build is first in every other pair, so that a drift of the machine favours none.
            pairs.push(if number % 2 == 1 {
                [self.trial(BASE, number)?, self.trial(NEW, number)?]
            } else {
                let new = self.trial(NEW, number)?;
                [self.trial(BASE, number)?, new]
            });
            self.results.speed = Speed::of(&pairs);
            let open = self.results.speed.figures.iter().filter(|one| one.answer == Answer::Undecided);
            (self.on_note)(&format!("pair {number} of trials: {} undecided", count(open.count(), "figure")));
            let after_next = began.elapsed().mul_f64((number + 1) as f64 / number as f64);
            if self.results.speed.answer() != Answer::Undecided || after_next > self.gate.options.budget {
                return Ok(());
            }
        }
    }

    /// Both trials of a pair have the same seed, and so the same operations at the same times.
    fn trial(&mut self, side: usize, number: usize) -> Result<Result<Figures, String>, Stop> {
        self.unless_interrupted()?;
        let gate = self.gate;
        let build = &gate.builds[side];
        let mut words = ["run", "--quiet", "--no-report", "--no-history"].map(str::to_owned).to_vec();
        words.extend(build.target.load_words(&build.settings));
        words.extend(gate.options.nodes.map(|nodes| format!("--nodes={nodes}")));
        words.extend(gate.load());
        let out = self.results.directory.join(SIDES[side]).join(format!("trial-{number:02}"));
        let (search_path, seed) =
            (build.search_path.as_deref(), self.results.seed.wrapping_add(number as u64));
        let step = Measurement { is_load: true, words: &words, search_path, seed, out: &out };
        let exit = self.take(&step)?;
        self.unless_interrupted()?;
        let name = out.display();
        let failed =
            || Stop::Ended(Outcome::Error, format!("the trial {name} has failed: {}", step.error(exit)));
        let folder = RunFolder::open(&out).map_err(|_| failed())?;
        let load = folder.read_load()?.ok_or_else(failed)?;
        if let Some(label) = folder.read_manifest()?.as_ref().and_then(Label::of) {
            self.results.builds[side] = format!("{} ({label})", build.name());
        }
        let (all, ok) = (load.counts.total(), load.counts.ok);
        if load.integrity_errors > 0 && side == NEW {
            let values = count(load.integrity_errors, "value");
            return Err(Stop::Ended(
                Outcome::Violation,
                format!("{name} has read {values} that nobody wrote"),
            ));
        }
        Ok(if (all - ok) as f64 > all as f64 * FAILED_SHARE_MAX {
            Err(format!("{name}: {} of {} did not succeed", all - ok, count(all, "operation")))
        } else if exit.is_success() {
            Ok(figures(&load, folder.read_resources()?.as_ref()))
        } else {
            Err(format!("{name}: {}", step.error(exit)))
        })
    }

    fn take(&self, step: &Measurement<'_>) -> Result<Exit, Stop> {
        let Interruptible { runtime, interrupt } = self.interruptible;
        let exit = runtime.block_on(step.take(Stdio::null(), &mut interrupt.clone()));
        let exit = exit.map_err(|error| io::Error::other(format!("{}: {error}", step.out.display())))?;
        if exit.code() == Some(USAGE) {
            let printed = record::text_file::read(&step.log()).unwrap_or_default();
            return Err(Stop::Refused(printed.trim_end().to_owned()));
        }
        Ok(exit)
    }

    fn unless_interrupted(&self) -> Result<(), Stop> {
        if *self.interruptible.interrupt.borrow() {
            return Err(Stop::Ended(
                Outcome::Interrupted,
                "the gate was stopped before it had decided".to_owned(),
            ));
        }
        Ok(())
    }
}

fn figures(load: &Load, resources: Option<&Resources>) -> Figures {
    let mut figures = Figures::from([(Figure::Cpu, resources.and_then(cpu_per_operation))]);
    for (operation, of_kind) in load.operations.iter().filter(|(_, of_kind)| of_kind.counts.ok > 0) {
        let median = of_kind.response.as_ref().and_then(|times| times.p50);
        let minimum = of_kind.service.as_ref().and_then(|times| times.min);
        figures.insert(Figure::Median(*operation), median.map(|time| time as f64));
        figures.insert(Figure::Minimum(*operation), minimum.map(|time| time as f64));
    }
    figures
}

/// The times of threads are exact, but lack those of short-lived ones. So they count only if they agree with that of their process.
fn cpu_per_operation(resources: &Resources) -> Option<f64> {
    let cpu = |node: &ProcessUse| {
        let (rounded, exact) = (node.cpu?, node.threads.iter().map(|thread| thread.cpu).sum::<Nanos>());
        Some(if exact > 0 && exact.abs_diff(rounded) <= CPU_RESOLUTION { exact } else { rounded })
    };
    let nodes = resources.processes.iter().filter(|process| process.role == ProcessRole::Server);
    let all = nodes.map(cpu).sum::<Option<Nanos>>()?;
    (resources.ok_operations > 0).then(|| all as f64 / resources.ok_operations as f64)
}
