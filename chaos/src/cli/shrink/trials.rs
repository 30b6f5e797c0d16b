//! Runs smaller and smaller scenarios and checks whether they reproduce a failure.
//!
//! For each accepted scenario, one run that reproduced the failure is kept until the search ends.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hosts::place::Inventory;
use hunt::shrink::Rule;
use indicatif::ProgressBar;
use judge::symptom::{Rate, Symptom};
use nodes::cluster;
use record::Outcome;
use runner::exploration::last_relevant;
use runner::{self, Engine, Finished, RunEvent, SCENARIO_FILE, Steering, sim};
use scenario::{Scenario, Span};
use tokio::sync::watch;
use tokio::time::Instant;

use super::super::recorded_run::RecordedRun;
use super::super::run::{RunArgs, options};
use super::super::{print_stderr, print_timed, progress_bar};
use super::other_violations::{destination, move_try};
use super::search::Effort;

/// Subdirectory of the run that is kept in the end.
const EXAMPLE_FOLDER: &str = "example";
/// Subdirectory of all other runs.
const TRIALS_FOLDER: &str = "tries";
/// The offset of fresh seeds from the recorded seed; beyond all seeds that a search tries.
const FIRST_FRESH_SEED: u32 = 1_000;
/// The time for simulating the example once more, with its record.
const RECORDING_TIME_MAX: Duration = Duration::from_secs(600);

/// A run that reproduced the failure.
pub(super) struct Example {
    pub(super) seed: u64,
    /// The run folder; absent if the run was only simulated in memory.
    folder: Option<PathBuf>,
}

pub(super) struct TrialRunner {
    arguments: RunArgs,
    place: Option<Inventory>,
    /// The seed of the recorded run.
    pub(super) seed: u64,
    symptom: Symptom,
    folder: PathBuf,
    interrupt: watch::Receiver<bool>,
    /// That of all runs.
    steering: Steering,
    /// See [`Effort::keeps_missed_deadlines`].
    keeps_missed_deadlines: bool,
    started: Instant,
    /// See [`Effort::first_run_max`].
    first_run_max: Duration,
    /// Absent if nothing is to be shown.
    bar: Option<ProgressBar>,
    /// Simulated episodes are tried with several seeds, and without a record. With one seed, every change would decide anew whether the
    /// timing happens to fit.
    varies_seeds: bool,
    pub(super) is_deterministic: bool,
    /// Whether to use seeds that played no part in accepting a scenario.
    pub(super) takes_fresh_seeds: bool,
    pub(super) runs: u32,
    /// The number of runs with a verdict about the store.
    pub(super) decided_runs: u32,
    /// How many of those were inconclusive.
    pub(super) inconclusive_runs: u32,
    /// Whether a run has ended with an error.
    pub(super) had_errors: bool,
    /// How often the recorded scenario has reproduced the failure.
    pub(super) recorded_rate: Rate,
    /// Latest time of a safety violation that stopped a run early.
    pub(super) violation_at: Option<Duration>,
    /// The episode during which the last run that reproduced the failure did so.
    pub(super) suspect: Option<usize>,
    /// The last episode that can have caused the failure of the recorded run.
    pub(super) last_relevant: Option<usize>,
}

/// Whether all runs of a scenario are the same: simulated, with one seed. Repeating them would measure nothing.
pub(super) fn is_deterministic(recorded: &RecordedRun) -> bool {
    recorded.arguments.engine == Engine::Sim && recorded.scenario.scenario.episodes.is_empty()
}

impl TrialRunner {
    pub(super) fn new(
        recorded: RecordedRun,
        symptom: Symptom,
        folder: PathBuf,
        interrupt: watch::Receiver<bool>,
        effort: Effort,
        steering: &Steering,
    ) -> TrialRunner {
        let has_episodes = !recorded.scenario.scenario.episodes.is_empty();
        let timeline = recorded.folder.read_timeline().ok().flatten();
        let halt = timeline.as_ref().and_then(|timeline| timeline.halt.as_ref());
        let verdict = recorded.folder.read_verdict().ok().flatten();
        let episodes = recorded.folder.read_episodes().unwrap_or_default().runs;
        TrialRunner {
            is_deterministic: is_deterministic(&recorded),
            varies_seeds: has_episodes && recorded.arguments.engine == Engine::Sim,
            violation_at: halt.map(|halt| Duration::from_nanos(halt.seen)),
            suspect: recorded.suspect(),
            last_relevant: verdict.as_ref().and_then(|verdict| last_relevant(verdict, &episodes)),
            arguments: recorded.arguments,
            place: recorded.place,
            seed: recorded.seed,
            symptom,
            folder,
            interrupt,
            steering: steering.clone(),
            keeps_missed_deadlines: effort.keeps_missed_deadlines,
            started: Instant::now(),
            first_run_max: effort.first_run_max,
            bar: (!effort.is_part_of_hunt).then(|| progress_bar(effort.budget.as_secs())),
            takes_fresh_seeds: false,
            runs: 0,
            decided_runs: 0,
            inconclusive_runs: 0,
            had_errors: false,
            recorded_rate: Rate::default(),
        }
    }

    /// Runs a scenario up to `runs` times, until the rule can decide or time runs out. Also returns the directory of the last
    /// reproduction if the rule accepts the scenario, or if there is no rule.
    pub(super) async fn measure(
        &mut self,
        scenario: &Scenario,
        runs: u32,
        rule: Option<Rule>,
        until: Instant,
    ) -> Result<(Rate, Option<Example>), Box<dyn Error>> {
        let runs = if self.is_deterministic { runs.min(1) } else { runs };
        let mut rate = Rate::default();
        let mut example = None;
        // Runs that fail with an error do not count, but limit the number of attempts.
        for attempt in 0..2 * runs {
            let decided = rule.and_then(|rule| rule.decide(rate));
            if rate.runs == runs || decided.is_some() || self.is_out_of_time(until) {
                break;
            }
            self.runs += 1;
            let until = until.max(Instant::now() + std::mem::take(&mut self.first_run_max));
            let (mut run, verdict, explored, halted_at) = if self.varies_seeds {
                let skipped = if self.takes_fresh_seeds { FIRST_FRESH_SEED + self.runs } else { attempt };
                let seed = self.seed.wrapping_add(skipped.into());
                self.show_progress(&format!("seed {seed}"));
                let (verdict, explored) = sim::explore(scenario, seed, self.arguments.keep_going).await;
                (Example { seed, folder: None }, verdict, explored, None)
            } else {
                let folder = self.folder.join(TRIALS_FOLDER).join(self.runs.to_string());
                let finished = self.run_one(scenario, &folder, self.seed, until).await?;
                let halted_at = finished.halt().map(|halt| Duration::from_nanos(halt.seen));
                let (seed, folder) = (self.seed, Some(folder));
                (Example { seed, folder }, finished.verdict().clone(), finished.exploration, halted_at)
            };
            let is_unsafe = verdict.outcome == Outcome::Violation;
            if (is_unsafe || explored.has_crash || self.keeps_missed_deadlines)
                && let Some(kept) = destination(&self.folder, &self.symptom, &verdict)
                && let Some(folder) = run.folder.take()
            {
                if kept.exists() {
                    remove(&folder)?;
                } else {
                    move_try(&folder, &kept)?;
                }
                // A safety violation may have stopped the run, and a crash may have caused the sought failure. Neither counts.
                if is_unsafe || self.symptom.shows_in(&verdict) {
                    continue;
                }
            }
            self.inconclusive_runs += u32::from(verdict.outcome == Outcome::Inconclusive);
            if verdict.outcome == Outcome::Error {
                self.had_errors = true;
                self.print_line(&format!("  run failed with an error: {}", verdict.reason));
            }
            discard(if rate.add(&self.symptom, &verdict) {
                self.violation_at = self.violation_at.max(halted_at);
                self.suspect = explored.suspect;
                example.replace(run)
            } else {
                Some(run)
            })?;
        }
        if rule.is_some_and(|rule| rule.decide(rate) != Some(true)) {
            discard(example.take())?;
        }
        self.decided_runs += rate.runs;
        Ok((rate, example))
    }

    /// Keeps only this run of this scenario, and returns its new directory.
    pub(super) async fn finish(
        self,
        scenario: &Scenario,
        example: Option<Example>,
    ) -> Result<Option<PathBuf>, Box<dyn Error>> {
        let kept = self.folder.join(EXAMPLE_FOLDER);
        match example {
            Some(Example { folder: Some(run), .. }) => {
                fs::rename(&run, &kept).map_err(|error| format!("cannot move {}: {error}", run.display()))?;
            }
            // An interrupted run would show nothing.
            Some(Example { seed, folder: None }) if !self.is_interrupted() => {
                self.run_one(scenario, &kept, seed, Instant::now() + RECORDING_TIME_MAX).await?;
            }
            _ => return Ok(None),
        }
        Ok(Some(kept))
    }

    pub(super) fn is_simulated(&self) -> bool {
        self.arguments.engine == Engine::Sim
    }

    /// The options of all runs.
    pub(super) fn arguments(&self) -> &RunArgs {
        &self.arguments
    }

    /// Whether no further run may begin: time ran out, or the user interrupted the search.
    pub(super) fn is_out_of_time(&self, until: Instant) -> bool {
        (Instant::now() >= until && self.first_run_max.is_zero()) || self.is_interrupted()
    }

    pub(super) fn is_interrupted(&self) -> bool {
        *self.interrupt.borrow()
    }

    /// Runs a scenario once, and stops early when time runs out.
    async fn run_one(
        &self,
        scenario: &Scenario,
        folder: &Path,
        seed: u64,
        until: Instant,
    ) -> Result<Finished, Box<dyn Error>> {
        // The path that the scenario has if this run is kept.
        let path = self.folder.join(EXAMPLE_FOLDER).join(SCENARIO_FILE);
        let options = options(&self.arguments, path.display(), folder.to_owned(), seed)?;
        let mut interrupt = self.interrupt.clone();
        let stopping = async {
            tokio::select! {
                _ = interrupt.wait_for(|wanted| *wanted) => {}
                () = tokio::time::sleep_until(until) => {}
            }
        };
        let on_event = |event| {
            if let RunEvent::Progress { elapsed, total, .. } = event {
                let elapsed = Duration::from_secs(elapsed.as_secs());
                self.show_progress(&format!("{} of {}", Span(elapsed), Span(total)));
            }
        };
        let executed =
            runner::run_until(self.place.as_ref(), scenario, &options, stopping, &self.steering, &on_event)
                .await;
        match (executed.result, executed.abort_notice) {
            (result, None) => Ok(result?),
            (Ok(_), Some(notice)) => Err(notice.into()),
            (Err(error), Some(notice)) => Err(format!("{}\n{notice}", record::with_causes(&error)).into()),
        }
    }

    fn show_progress(&self, of_run: &str) {
        if let Some(bar) = &self.bar {
            bar.set_position(self.started.elapsed().as_secs());
            bar.set_message(format!("run {}: {of_run}", self.runs));
        }
    }

    /// Prints a line with the elapsed time.
    pub(super) fn print_line(&self, line: &str) {
        if let Some(bar) = &self.bar {
            print_timed(bar, self.started.elapsed(), line);
        }
    }
}

impl Drop for TrialRunner {
    fn drop(&mut self) {
        self.bar.iter().for_each(ProgressBar::finish_and_clear);
        if let Err(error) = remove(&self.folder.join(TRIALS_FOLDER)) {
            print_stderr(&error);
        }
    }
}

fn discard(run: Option<Example>) -> Result<(), String> {
    run.and_then(|run| run.folder).as_deref().map_or(Ok(()), remove)
}

pub(in crate::cli) fn remove(folder: &Path) -> Result<(), String> {
    cluster::remove(folder).map_err(|error| format!("cannot remove {}: {error}", folder.display()))
}
