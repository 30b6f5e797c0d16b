//! A gate between two builds: whether the new one keeps its promises, and is as fast as the base.
//!
//! First the new build has to pass a suite. Then come pairs of short trials, in which a new cluster of each build gets the same load in
//! turns, until the `decision` is clear or the time is over. Each step is a `Measurement`.

mod builds;
mod decision;
mod document;
mod scenarios;
#[cfg(test)]
mod tests;

use std::error::Error;
use std::ffi::OsString;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{fs, io};

use hosts::process::Exit;
use record::format::count;
use record::{
    DEFAULT_RUNS_ROOT, Label, Load, Outcome, OutputFile, ProcessRole, Resources, RunFolder, default_run_path,
    drawn_seed, unix_time_ms,
};
use serde::{Serialize, Serializer};

use self::builds::Build;
pub use self::decision::{Answer, Estimate, Figure, Speed};
use self::decision::{Figures, Pair};
pub use self::scenarios::ScenarioRun;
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
    ["--rate=200", "--duration=1600ms", "--warmup=400ms", "--mix=put=1,get=1", "--key-space=50"];
/// It replaces the rate and the duration for a base that does not keep up.
const LIGHT_LOAD: [&str; 2] = ["--rate=50", "--duration=3200ms"];
/// With a higher median latency, the operations of a turn are still under way in the next one.
const KEEPS_UP_WITHIN: Duration = Duration::from_millis(25);
/// With a larger share of operations that did not succeed, the figures of a trial would mislead.
const FAILED_SHARE_MAX: f64 = 0.01;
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

/// All that a gate has found out.
#[derive(Debug, Serialize)]
pub struct Results {
    #[serde(serialize_with = "lossy")]
    pub directory: PathBuf,
    /// Without secrets.
    pub command: Vec<String>,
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

/// A gate whose options are possible. It has written nothing yet.
pub struct Gate<'a> {
    options: &'a Options,
    builds: [Build<'a>; 2],
}

/// Arguments as a record has them.
fn masked(options: Vec<String>) -> Vec<String> {
    let words = stores::arguments::masked(&Vec::from_iter(options.into_iter().map(OsString::from)));
    words.iter().map(|word| word.to_string_lossy().into_owned()).collect()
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
        let load =
            if options.load.is_empty() { LOAD.map(str::to_owned).to_vec() } else { options.load.clone() };
        let results = Results {
            directory,
            command: masked(Vec::from_iter(
                std::env::args_os().map(|word| word.to_string_lossy().into_owned()),
            )),
            seed: options.seed.unwrap_or_else(drawn_seed),
            builds: self.builds.each_ref().map(Build::name),
            scenarios: Vec::new(),
            load: masked(load.clone()),
            speed: Speed::of(&[]),
            stopped: None,
        };
        let mut session = Session { gate: self, interruptible, on_note, load, results };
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
    /// The options of each trial, with their secrets.
    load: Vec<String>,
    results: Results,
}

impl Session<'_> {
    /// Runs the scenarios on the new build.
    fn check(&mut self) -> Result<(), Stop> {
        let mut runs = self.suite(NEW)?;
        let has_anomaly = runs.iter().any(|run| !run.anomalies.is_empty());
        if has_anomaly && runs.iter().all(|run| run.outcome < Outcome::Error) {
            let of_base = self.suite(BASE)?;
            runs = runs.into_iter().map(|run| run.against(&of_base)).collect();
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
        let exit = self.interruptible.runtime.block_on(self.take(&step, Stdio::null()))?;
        let runs = ScenarioRun::read_all(&out, &names)?;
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
        for number in 1.. {
            let pair = self.pair(number)?;
            // Only the base decides that, so that no build chooses its own test.
            if number == 1 && self.gate.options.load.is_empty() && !keeps_up(&pair[BASE]) {
                self.load.splice(..LIGHT_LOAD.len(), LIGHT_LOAD.map(str::to_owned));
                self.results.load.clone_from(&self.load);
                (self.on_note)(&format!("the base does not keep up: going on with {}", LIGHT_LOAD.join(" ")));
            } else {
                pairs.push(pair);
            }
            self.results.speed = Speed::of(&pairs);
            let open = self.results.speed.figures.iter().filter(|one| one.answer == Answer::Undecided);
            (self.on_note)(&format!("pair {number} of trials: {} undecided", count(open.count(), "figure")));
            let after_next = began.elapsed().mul_f64((number + 1) as f64 / number as f64);
            if self.results.speed.answer() != Answer::Undecided || after_next > self.gate.options.budget {
                break;
            }
        }
        Ok(())
    }

    /// Both trials have the same seed, and so the same operations. Each build has the first turn in every other pair.
    fn pair(&mut self, number: usize) -> Result<Pair, Stop> {
        self.unless_interrupted()?;
        let gate = self.gate;
        let words = [BASE, NEW].map(|side| {
            let (build, turn) = (&gate.builds[side], ["--turn=second", "--turn=first"][(number + side) % 2]);
            let mut words =
                ["run", "--quiet", "--no-report", "--no-history", turn].map(str::to_owned).to_vec();
            words.extend(build.target.load_words(&build.settings));
            words.extend(gate.options.nodes.map(|nodes| format!("--nodes={nodes}")));
            words.extend(self.load.iter().cloned());
            words
        });
        let outs = SIDES.map(|side| self.results.directory.join(side).join(format!("trial-{number:02}")));
        let [base, new] = [BASE, NEW].map(|side| Measurement {
            is_load: true,
            words: &words[side],
            search_path: gate.builds[side].search_path.as_deref(),
            seed: self.results.seed.wrapping_add(number as u64),
            out: &outs[side],
        });
        let (one, other) = UnixStream::pair()?;
        let [one, other] = [one, other].map(|end| Stdio::from(OwnedFd::from(end)));
        let both = async { tokio::join!(self.take(&base, one), self.take(&new, other)) };
        let (of_base, of_new) = self.interruptible.runtime.block_on(both);
        let (of_base, of_new) = (of_base?, of_new?);
        self.unless_interrupted()?;
        Ok([self.trial(BASE, &base, of_base)?, self.trial(NEW, &new, of_new)?])
    }

    /// What a trial that has ended has measured.
    fn trial(
        &mut self,
        side: usize,
        step: &Measurement<'_>,
        exit: Exit,
    ) -> Result<Result<Figures, String>, Stop> {
        let (build, out) = (&self.gate.builds[side], step.out);
        let name = out.display();
        let failed =
            || Stop::Ended(Outcome::Error, format!("the trial {name} has failed: {}", step.error(exit)));
        let folder = RunFolder::open(out).map_err(|_| failed())?;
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

    async fn take(&self, step: &Measurement<'_>, input: Stdio) -> Result<Exit, Stop> {
        let exit = step.take(input, &mut self.interruptible.interrupt.clone()).await;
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

fn keeps_up(trial: &Result<Figures, String>) -> bool {
    let is_slow = |(figure, time): (&Figure, &Option<f64>)| {
        matches!(figure, Figure::Median(_)) && *time > Some(KEEPS_UP_WITHIN.as_nanos() as f64)
    };
    trial.as_ref().is_ok_and(|figures| !figures.iter().any(is_slow))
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

fn cpu_per_operation(resources: &Resources) -> Option<f64> {
    let nodes = resources.processes.iter().filter(|process| process.role == ProcessRole::Server);
    let all = nodes.map(|node| node.cpu).sum::<Option<u64>>()?;
    (resources.ok_operations > 0).then(|| all as f64 / resources.ok_operations as f64)
}
