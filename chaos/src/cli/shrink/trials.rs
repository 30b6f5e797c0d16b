//! Runs smaller and smaller scenarios and checks whether they reproduce a failure.
//!
//! For each accepted scenario, one run that reproduced the failure is kept until the search ends.

use std::convert::Infallible;
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hosts::place::Inventory;
use indicatif::ProgressBar;
use reports::record::{Outcome, RunFolder};
use tokio::sync::watch;
use tokio::time::Instant;

use super::super::run::{RunArgs, options};
use super::super::{print_stderr, progress_bar};
use crate::cluster;
use crate::runner::{Finished, RunEvent, SCENARIO_FILE, execute};
use crate::scenario::{Demands, ScenarioSpec, Span};
use crate::shrink::Rule;
use crate::symptom::{Rate, Symptom};

/// Subdirectory of the run that is kept in the end.
const EXAMPLE_FOLDER: &str = "example";
/// Subdirectory of all other runs.
const TRIALS_FOLDER: &str = "tries";

pub(super) struct TrialRunner {
    arguments: RunArgs,
    pub(super) demands: Demands,
    place: Option<Inventory>,
    seed: u64,
    symptom: Symptom,
    folder: PathBuf,
    interrupt: watch::Receiver<bool>,
    started: Instant,
    bar: ProgressBar,
    pub(super) runs: u32,
    /// Latest time of a safety violation that stopped a run early.
    pub(super) violation_at: Option<Duration>,
}

impl TrialRunner {
    pub(super) fn new(
        (arguments, demands): (RunArgs, Demands),
        place: Option<Inventory>,
        seed: u64,
        symptom: Symptom,
        folder: PathBuf,
        interrupt: watch::Receiver<bool>,
        budget: Duration,
    ) -> TrialRunner {
        TrialRunner {
            arguments,
            demands,
            place,
            seed,
            symptom,
            folder,
            interrupt,
            started: Instant::now(),
            bar: progress_bar(budget.as_secs()),
            runs: 0,
            violation_at: None,
        }
    }

    /// Runs a scenario up to `runs` times, until the rule can decide or time runs out. Also returns the directory of the last
    /// reproduction if the rule accepts the scenario, or if there is no rule.
    pub(super) async fn measure(
        &mut self,
        scenario: &ScenarioSpec,
        runs: u32,
        rule: Option<Rule>,
        until: Instant,
    ) -> Result<(Rate, Option<PathBuf>), Box<dyn Error>> {
        let mut rate = Rate::default();
        let mut example = None;
        // Runs that fail with an error do not count, but limit the number of attempts.
        for _ in 0..2 * runs {
            let decided = rule.and_then(|rule| rule.decide(rate));
            if rate.runs == runs || decided.is_some() || self.is_out_of_time(until) {
                break;
            }
            let folder = self.folder.join(TRIALS_FOLDER).join((self.runs + 1).to_string());
            let finished = self.run_one(scenario, &folder, until).await?;
            let verdict = finished.verdict();
            if verdict.outcome == Outcome::Error {
                self.print_line(&format!("  run failed with an error: {}", verdict.reason));
            }
            let obsolete = if rate.add(&self.symptom, verdict) {
                let halted_at = finished.halt().map(|halt| Duration::from_nanos(halt.seen));
                self.violation_at = self.violation_at.max(halted_at);
                example.replace(folder)
            } else {
                Some(folder)
            };
            obsolete.as_deref().map_or(Ok(()), remove)?;
        }
        if rule.is_some_and(|rule| rule.decide(rate) != Some(true)) {
            example.take().as_deref().map_or(Ok(()), remove)?;
        }
        Ok((rate, example))
    }

    /// Keeps only this run, and returns its new directory.
    pub(super) fn finish(self, example: Option<&Path>) -> Result<Option<PathBuf>, Box<dyn Error>> {
        let kept = self.folder.join(EXAMPLE_FOLDER);
        if let Some(run) = example {
            fs::rename(run, &kept).map_err(|error| format!("cannot move {}: {error}", run.display()))?;
        }
        Ok(example.map(|_| kept))
    }

    /// The options of all runs.
    pub(super) fn arguments(&self) -> &RunArgs {
        &self.arguments
    }

    /// Whether time ran out or the user interrupted the search.
    pub(super) fn is_out_of_time(&self, until: Instant) -> bool {
        Instant::now() >= until || self.is_interrupted()
    }

    pub(super) fn is_interrupted(&self) -> bool {
        *self.interrupt.borrow()
    }

    /// Runs a scenario once, and stops early when time runs out.
    async fn run_one(
        &mut self,
        scenario: &ScenarioSpec,
        folder: &Path,
        until: Instant,
    ) -> Result<Finished, Box<dyn Error>> {
        self.runs += 1;
        // The path that the scenario has if this run is kept.
        let path = self.folder.join(EXAMPLE_FOLDER).join(SCENARIO_FILE);
        let options = options(&self.arguments, path.display(), folder.to_owned(), self.seed)?;
        let (stop, stopped) = watch::channel(false);
        let mut interrupt = self.interrupt.clone();
        let stopping = async {
            tokio::select! {
                _ = interrupt.wait_for(|wanted| *wanted) => {}
                () = tokio::time::sleep_until(until) => {}
            }
            stop.send_replace(true);
            // The run still has to heal its faults and write its record.
            std::future::pending::<Infallible>().await
        };
        let on_event = |event| {
            if let RunEvent::Progress { elapsed, total, .. } = event {
                self.show_progress(elapsed, total);
            }
        };
        let executed = tokio::select! {
            executed = execute(self.place.as_ref(), (scenario, &self.demands), &options, stopped, &on_event) => executed,
            never = stopping => match never {},
        };
        match (executed.result, executed.abort_notice) {
            (result, None) => Ok(result?),
            (Ok(_), Some(notice)) => Err(notice.into()),
            (Err(error), Some(notice)) => Err(format!("{}\n{notice}", reports::with_causes(&error)).into()),
        }
    }

    fn show_progress(&self, elapsed: Duration, total: Duration) {
        self.bar.set_position(self.started.elapsed().as_secs());
        let whole = |time: Duration| Span(Duration::from_secs(time.as_secs()));
        self.bar.set_message(format!(
            "run {}: {} of {}",
            self.runs,
            whole(elapsed),
            Span(total)
        ));
    }

    /// Prints a line with the elapsed time.
    pub(super) fn print_line(&self, line: &str) {
        let seconds = self.started.elapsed().as_secs();
        self.bar
            .suspend(|| print_stderr(&format!("{:3}:{:02}  {line}", seconds / 60, seconds % 60)));
    }
}

impl Drop for TrialRunner {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
        if let Err(error) = remove(&self.folder.join(TRIALS_FOLDER)) {
            print_stderr(&error);
        }
    }
}

/// When a safety violation stopped a recorded run, if one did.
pub(super) fn halted_at(folder: &Path) -> Option<Duration> {
    let timeline = RunFolder::open(folder).ok()?.read_timeline().ok()??;
    Some(Duration::from_nanos(timeline.halt?.seen))
}

fn remove(folder: &Path) -> Result<(), String> {
    cluster::remove(folder).map_err(|error| format!("cannot remove {}: {error}", folder.display()))
}
