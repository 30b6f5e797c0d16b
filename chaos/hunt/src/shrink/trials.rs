//! Runs smaller and smaller scenarios and checks whether they reproduce a failure.
//!
//! For each accepted scenario, one run that reproduced the failure is kept until the search ends.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hosts::place::Inventory;
use judge::symptom::{Rate, Symptom};
use record::Outcome;
use runner::exploration::last_relevant;
use runner::{Engine, Finished, RunEvent, SCENARIO_FILE, sim};
use scenario::Scenario;
use tokio::time::Instant;

use super::other_violations::{destination, move_try};
use super::{Control, Effort, Event, Rule};
use crate::directory::remove;
use crate::flags::RunFlags;
use crate::recorded_run::RecordedRun;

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

pub(super) struct TrialRunner<'a> {
    pub(super) flags: RunFlags,
    place: Option<Inventory>,
    /// The seed of the recorded run.
    pub(super) seed: u64,
    symptom: Symptom,
    folder: PathBuf,
    control: Control<'a>,
    /// See [`Effort::keeps_missed_deadlines`].
    keeps_missed_deadlines: bool,
    /// See [`Effort::first_run_max`].
    first_run_max: Duration,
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

impl<'a> TrialRunner<'a> {
    pub(super) fn new(
        recorded: RecordedRun,
        symptom: Symptom,
        folder: PathBuf,
        effort: Effort,
        control: Control<'a>,
    ) -> TrialRunner<'a> {
        let has_episodes = !recorded.scenario.scenario.episodes.is_empty();
        let timeline = recorded.folder.read_timeline().ok().flatten();
        let halt = timeline.as_ref().and_then(|timeline| timeline.halt.as_ref());
        let verdict = recorded.folder.read_verdict().ok().flatten();
        let episodes = recorded.folder.read_episodes().unwrap_or_default().runs;
        TrialRunner {
            is_deterministic: recorded.is_deterministic(),
            varies_seeds: has_episodes && recorded.flags.engine == Engine::Sim,
            violation_at: halt.map(|halt| Duration::from_nanos(halt.seen)),
            suspect: recorded.suspect(),
            last_relevant: verdict.as_ref().and_then(|verdict| last_relevant(verdict, &episodes)),
            flags: recorded.flags,
            place: recorded.place,
            seed: recorded.seed,
            symptom,
            folder,
            control,
            keeps_missed_deadlines: effort.keeps_missed_deadlines,
            first_run_max: effort.first_run_max,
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
                self.tell(Event::Simulates { run: self.runs, seed });
                let (verdict, explored) = sim::explore(scenario, seed, self.flags.keep_going).await;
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
                self.tell(Event::RunFailed(&verdict.reason));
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
        self.flags.engine == Engine::Sim
    }

    /// Whether no further run may begin: time ran out, or the user interrupted the search.
    pub(super) fn is_out_of_time(&self, until: Instant) -> bool {
        (Instant::now() >= until && self.first_run_max.is_zero()) || self.is_interrupted()
    }

    pub(super) fn is_interrupted(&self) -> bool {
        *self.control.interrupt.borrow()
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
        let options = self.flags.options(path.display(), folder.to_owned(), seed)?;
        let mut interrupt = self.control.interrupt.clone();
        let stopping = async {
            tokio::select! {
                _ = interrupt.wait_for(|wanted| *wanted) => {}
                () = tokio::time::sleep_until(until) => {}
            }
        };
        let on_event = |event| {
            if let RunEvent::Progress(progress) = event {
                let (elapsed, total) = (progress.elapsed, progress.total);
                self.tell(Event::Progress { run: self.runs, elapsed, total });
            }
        };
        let executed = runner::run_until(
            self.place.as_ref(),
            scenario,
            &options,
            stopping,
            self.control.steering,
            &on_event,
        )
        .await;
        match (executed.result, executed.abort_notice) {
            (result, None) => Ok(result?),
            (Ok(_), Some(notice)) => Err(notice.into()),
            (Err(error), Some(notice)) => Err(format!("{}\n{notice}", record::with_causes(&error)).into()),
        }
    }

    pub(super) fn tell(&self, event: Event<'_>) {
        (self.control.on_event)(event);
    }
}

impl Drop for TrialRunner<'_> {
    fn drop(&mut self) {
        if let Err(error) = remove(&self.folder.join(TRIALS_FOLDER)) {
            self.tell(Event::NotRemoved(&error));
        }
    }
}

fn discard(run: Option<Example>) -> Result<(), String> {
    run.and_then(|run| run.folder).as_deref().map_or(Ok(()), remove)
}
