//! Shows how far a hunt is: as a bar on a terminal, and as occasional lines elsewhere.

use std::error::Error;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use hunt::headline;
use hunt::hunter::{Event, Observer};
use indicatif::ProgressBar;
use record::format::{count, duration, printable};
use record::{Hunt, Outcome, Reproduction, Verdict};
use reports::document::Place;
use reports::{ResultArgs, hunt_document};

use super::super::{print_stderr, print_timed, progress_bar};

/// Without a terminal, the status is printed if nothing else was for this long.
const SILENCE_MAX: Duration = Duration::from_secs(30);

pub(super) struct Progress<'a> {
    results: &'a ResultArgs,
    bar: ProgressBar,
    last_line: Mutex<Instant>,
}

impl Progress<'_> {
    pub(super) fn new(results: &ResultArgs) -> Progress<'_> {
        Progress { results, bar: progress_bar(0), last_line: Mutex::new(Instant::now()) }
    }

    /// Prints a line above the bar. The line may quote a store, so it is made printable.
    fn print(&self, elapsed: Duration, line: &str) {
        *self.last_line.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        print_timed(&self.bar, elapsed, &printable(line));
    }

    fn show(&self, elapsed: Duration, time: Duration, status: &str) {
        let left = time.saturating_sub(elapsed).as_secs();
        let status = format!("{}:{:02} left; {status}", left / 60, left % 60);
        let silence = self.last_line.lock().unwrap_or_else(PoisonError::into_inner).elapsed();
        if !loadgen::is_drawn(&self.bar) && silence > SILENCE_MAX {
            self.print(elapsed, &status);
        }
        self.bar.set_length(time.as_millis() as u64);
        self.bar.set_position(elapsed.as_millis() as u64);
        self.bar.set_message(status);
    }
}

impl Observer for Progress<'_> {
    fn event(&self, elapsed: Duration, event: Event<'_>) {
        let line = match event {
            Event::Status { time, status } => return self.show(elapsed, time, status),
            Event::Note(note) => return self.bar.suspend(|| print_stderr(note)),
            Event::RunEnded { number, is_repetition, scenario, verdict, exploration, new_finds } => {
                let failover = exploration
                    .failover_time
                    .map(|time| format!(", T = {}", duration(time.as_nanos() as u64)));
                let clocks = scenario.fast_clock().map(|rate| format!(" with clocks × {rate}"));
                format!(
                    "run {number}{}: {}, {}{}{}: {}",
                    if is_repetition { ", alone" } else { "" },
                    count(exploration.episodes, "episode"),
                    count(exploration.proven_faults, "fault"),
                    failover.unwrap_or_default(),
                    clocks.unwrap_or_default(),
                    describe(verdict, &new_finds)
                )
            }
            Event::RunInterrupted { number, folder } => {
                format!("run {number}: interrupted, and not counted: {}", folder.display())
            }
            Event::Repeats(number) => {
                format!("run {number} is repeated alone, once the other runs have ended")
            }
            Event::Unreadable(error) => {
                format!("  not shrunk or repeated: {}", error.trim_start_matches("error: "))
            }
            Event::Searched(Reproduction::NotTried { .. }) => return,
            Event::Searched(Reproduction::NotReproduced { runs }) => {
                format!("  not reproduced in {}", count(runs, "run"))
            }
            Event::Searched(Reproduction::Shrunk(shrunk)) => format!("  shrunk to {}", shrunk.size),
            Event::FindInVariant { run, verdict } => {
                format!("a variant of run {run}: NEW {}: {}", verdict.outcome.name(), headline(verdict))
            }
            Event::TryInDoubt { number, verdict } => {
                format!("run {number}, a try to reproduce a find: inconclusive: {}", headline(verdict))
            }
        };
        self.print(elapsed, &line);
    }

    fn saved(&self, record: &Hunt, folder: &Path) -> Result<(), Box<dyn Error>> {
        self.results.update_junit(|| hunt_document(record, folder, Place::Nowhere))
    }
}

impl Drop for Progress<'_> {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn describe_find(find: &record::Find) -> String {
    let word = if find.outcome == Outcome::Pass { "allowed anomaly" } else { find.outcome.name() };
    format!("NEW {word}: {}", find.reason)
}

fn describe(verdict: &Verdict, new_finds: &[record::Find]) -> String {
    let word = if verdict.is_allowed_anomaly() { "allowed anomaly" } else { verdict.outcome.name() };
    match verdict.outcome {
        _ if !new_finds.is_empty() => Vec::from_iter(new_finds.iter().map(describe_find)).join("; "),
        Outcome::Pass | Outcome::Interrupted => word.to_owned(),
        _ => format!("{word}: {}", headline(verdict)),
    }
}
