//! A benchmark: how fast each store is, and what each fault costs it.
//!
//! Each step is a `loadgen sweep` or a `chaos run` in a process of its own, so a store that fails takes no other with it. `bench.json` is
//! rewritten after each, and the page is made from the run folders alone.

mod plan;

use std::collections::HashMap;
use std::error::Error;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use record::{DEFAULT_RUNS_ROOT, Outcome, RunFolder, default_run_path, drawn_seed, unix_time_ms};
use reports::{BENCH_FILE, Bench};
use tokio::sync::watch;

use self::plan::Plan;
use crate::OnNote;
use crate::directory::{self, folder_error, heal_all_in, new_folder_error};
use crate::measurement::{Measurement, Target};
use crate::scheduler::Interruptible;

/// Locked by the benchmark, and the standard input of each step. So it stays locked until the last step of a killed benchmark has ended.
const STEP_LOCK_FILE: &str = ".step-lock";

/// The flags of `chaos bench`.
pub struct Options {
    /// At least one.
    pub targets: Vec<Target>,
    pub rounds: u32,
    pub rates: Vec<f64>,
    pub probe_length: Duration,
    pub ycsb: Option<PathBuf>,
    pub fault_length: Duration,
    pub scenarios: Vec<PathBuf>,
    pub nodes: Option<u32>,
    pub on: Option<PathBuf>,
    pub seed: Option<u64>,
    pub out: Option<PathBuf>,
}

/// Rounds and measurements are numbered from 1. `left` is an estimate.
pub enum Event<'a> {
    Begins {
        measurements: usize,
        left: Duration,
    },
    Measures {
        number: usize,
        of: usize,
        round: u32,
        step: &'a str,
        target: &'a str,
        left: Duration,
    },
    NotMeasured(&'a str),
    /// See [`OnNote`].
    Note(&'a str),
}

/// One step of one target in one round.
#[derive(Clone, Copy)]
struct Turn {
    round: u32,
    step: usize,
    column: usize,
}

/// A benchmark whose options are possible. It has written nothing yet.
pub struct Planned<'a> {
    plan: Plan<'a>,
    record: Bench,
}

/// A benchmark in a directory that no other process measures in.
pub struct Benchmark<'a> {
    plan: Plan<'a>,
    pub root: PathBuf,
    record: Bench,
    _lock: File,
    step_lock: File,
    /// How long the last measurement has taken, by step and column. Some stores start more slowly than the plan assumes.
    took: HashMap<(usize, usize), Duration>,
}

impl<'a> Planned<'a> {
    /// Returns an error message for what the user has to correct.
    pub fn new(options: &'a Options, on_note: OnNote<'_>) -> Result<Planned<'a>, String> {
        let plan = Plan::new(options, on_note)?;
        Ok(Planned { record: record(options, &plan)?, plan })
    }

    /// Takes the directory of the benchmark. The inner error is that directory, if another process has it.
    pub fn lock(self) -> Result<Result<Benchmark<'a>, PathBuf>, Box<dyn Error>> {
        let Planned { plan, record } = self;
        let root = match &plan.options.out {
            Some(out) => out.clone(),
            None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), "bench", unix_time_ms())?,
        };
        let Some(_lock) = directory::lock(&root)? else {
            return Ok(Err(root));
        };
        let step_lock = directory::open(&root, STEP_LOCK_FILE)?;
        // A file system without locks is no reason not to start.
        let _ = step_lock.lock();
        Ok(Ok(Benchmark { plan, root, record, _lock, step_lock, took: HashMap::new() }))
    }
}

/// A new record, or the one to go on with. Returns an error message.
fn record(options: &Options, plan: &Plan<'_>) -> Result<Bench, String> {
    let mut new = plan.record(options.seed.unwrap_or_else(drawn_seed));
    let Some(out) = &options.out else { return Ok(new) };
    if !out.join(BENCH_FILE).is_file() {
        return new_folder_error(out).map_or(Ok(new), Err);
    }
    let earlier = Bench::read(out).map_err(|error| format!("error: {}", record::with_causes(&error)))?;
    let earlier = earlier.ok_or_else(|| format!("error: {BENCH_FILE} in {} is gone", out.display()))?;
    let steps = |bench: &Bench| Vec::from_iter(bench.columns.iter().map(|column| column.steps.clone()));
    if steps(&earlier) != steps(&new) || options.seed.is_some_and(|seed| seed != earlier.seed) {
        return Err(format!(
            "error: {} holds another benchmark. Name a new directory, or go on with its options and unchanged files: {}",
            out.display(),
            record::format::command(&earlier.command)
        ));
    }
    new.seed = earlier.seed;
    for (column, earlier) in new.columns.iter_mut().zip(earlier.columns) {
        column.finished = earlier.finished;
    }
    let finished = new.columns.iter().flat_map(|column| column.finished.keys());
    let rounds = finished.filter_map(|directory| directory.rsplit('/').next()?.parse().ok());
    new.method = plan.method(rounds.fold(options.rounds, u32::max));
    folder_error(out).map_or(Ok(new), Err)
}

impl Benchmark<'_> {
    /// Takes all measurements that the record lacks.
    pub fn measure(
        &mut self,
        Interruptible { runtime, interrupt }: &Interruptible,
        on_event: &(dyn Fn(Event<'_>) + Sync),
    ) -> Result<(), Box<dyn Error>> {
        runtime.block_on(heal_all_in(&self.root, &|note| on_event(Event::Note(note))))?;
        let written = self.plan.write_scenarios(&self.root);
        written.map_err(|error| format!("cannot write to {}: {error}", self.root.display()))?;
        self.record.write(&self.root)?;
        let turns = self.turns_left(self.plan.options.rounds);
        on_event(Event::Begins { measurements: turns.len(), left: self.time_for(&turns) });
        for (number, turn) in turns.iter().enumerate() {
            if *interrupt.borrow() || self.has_failed(*turn) {
                continue;
            }
            let (step, target) =
                (self.plan.steps[turn.step].name.clone(), &self.record.columns[turn.column].folder);
            let (round, left) = (turn.round + 1, self.time_for(&turns[number..]));
            on_event(Event::Measures {
                number: number + 1,
                of: turns.len(),
                round,
                step: &step,
                target,
                left,
            });
            let began = Instant::now();
            let (result, directory) =
                (runtime.block_on(self.take(*turn, &mut interrupt.clone()))?, self.directory_of(*turn));
            self.took.insert((turn.step, turn.column), began.elapsed());
            let column = &mut self.record.columns[turn.column];
            match result {
                _ if *interrupt.borrow() => {}
                Ok(outcome) => drop(column.finished.insert(directory, outcome)),
                Err(why) => {
                    on_event(Event::NotMeasured(&why));
                    column.failures.insert(step, why);
                }
            }
            self.record.write(&self.root)?;
        }
        Ok(())
    }

    pub fn has_failures(&self) -> bool {
        self.record.columns.iter().any(|column| !column.failures.is_empty())
    }

    /// That of the gravest run. A measurement that has failed counts as an error.
    pub fn outcome(&self) -> Outcome {
        self.record.outcome(&self.root).max(if self.has_failures() { Outcome::Error } else { Outcome::Pass })
    }

    /// Each round begins with the next target, so that a drift of the machine favours none.
    fn turns_left(&self, rounds: u32) -> Vec<Turn> {
        let (steps, columns) = (self.plan.steps.len(), self.plan.columns.len());
        let turns = (0..rounds).flat_map(|round| {
            (0..steps * columns).map(move |at| Turn {
                round,
                step: at / columns,
                column: (at + round as usize) % columns,
            })
        });
        turns
            .filter(|turn| !self.record.columns[turn.column].finished.contains_key(&self.directory_of(*turn)))
            .collect()
    }

    /// A step that has failed is not tried in later rounds.
    fn has_failed(&self, turn: Turn) -> bool {
        self.record.columns[turn.column].failures.contains_key(&self.plan.steps[turn.step].name)
    }

    fn time_for(&self, turns: &[Turn]) -> Duration {
        let lengths = turns.iter().filter(|turn| !self.has_failed(**turn)).map(|turn| {
            *self.took.get(&(turn.step, turn.column)).unwrap_or(&self.plan.steps[turn.step].length)
        });
        lengths.sum()
    }

    /// The directory of a turn within that of its column.
    fn directory_of(&self, turn: Turn) -> String {
        format!("{}/{}", self.plan.steps[turn.step].name, turn.round + 1)
    }

    /// Runs the command of a turn. The inner error says why it has measured nothing.
    async fn take(
        &self,
        turn: Turn,
        interrupt: &mut watch::Receiver<bool>,
    ) -> Result<Result<Outcome, String>, String> {
        let (step, column) = (&self.plan.steps[turn.step], &self.plan.columns[turn.column]);
        let out = self.root.join(&self.record.columns[turn.column].folder).join(self.directory_of(turn));
        let measurement = Measurement {
            is_load: step.is_sweep(),
            words: &self.plan.command(step, column, &self.root),
            search_path: column.search_path.as_deref(),
            seed: self.record.seed.wrapping_add(turn.round.into()),
            out: &out,
        };
        let ran = async {
            if RunFolder::open(&out).is_ok_and(|run| Bench::outcome_of_anomaly(&run).is_some()) {
                fs::rename(&out, out.with_extension(format!("lost-{}", unix_time_ms())))?;
            } else if out.exists() {
                fs::remove_dir_all(&out)?;
            }
            measurement.take(self.step_lock.try_clone()?.into(), interrupt).await
        };
        let status = ran.await.map_err(|error| format!("cannot measure in {}: {error}", out.display()))?;
        let verdict = RunFolder::open(&out).ok().and_then(|run| run.read_verdict().ok()?);
        Ok(match verdict {
            Some(verdict) if verdict.outcome != Outcome::Error => Ok(verdict.outcome),
            Some(verdict) => Err(verdict.reason.lines().next().unwrap_or_default().to_owned()),
            None if status.is_success() => Ok(Outcome::Pass),
            None => Err(measurement.error(status)),
        })
    }
}
