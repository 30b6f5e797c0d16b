//! All that `chaos mutants` has measured, and its summary.

use std::fmt::Write as _;
use std::path::PathBuf;

use record::format::{count, plural};
use record::statistics::told_share;
use record::{EvidenceLevel, MutantScore};
use serde::Serialize;

use super::levels::{BugRuns, LevelScore, Set};

/// The document `mutants.json`.
#[derive(Debug, Serialize)]
pub struct Results {
    /// The score of the random mix and the designed scenarios.
    #[serde(flatten)]
    pub scenarios: MutantScore,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) episodes: Option<LevelScore>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) processes: Vec<ProcessRuns>,
}

/// The runs of `episodes` on real processes with one bug, at the level `service`. They end with the first that finds it.
#[derive(Debug, Default, Serialize)]
pub(super) struct ProcessRuns {
    pub(super) id: String,
    pub(super) runs: u64,
    /// The total duration of the runs.
    pub(super) seconds: u64,
    /// The checks that failed in the last run.
    pub(super) checks: Vec<String>,
    /// The folder of the last run, if a check failed in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) folder: Option<PathBuf>,
}

impl Results {
    /// The scores of episodes in a few lines, with the headline first.
    pub fn summary(&self) -> String {
        let mut text = self.episodes.as_ref().map(LevelScore::summary).unwrap_or_default();
        if !self.processes.is_empty() {
            let told = |bug: &ProcessRuns| {
                let what = if bug.checks.is_empty() { "not " } else { "" };
                format!("{} {what}in {} ({} s)", bug.id, count(bug.runs, "run"), bug.seconds)
            };
            let bugs: Vec<String> = self.processes.iter().map(told).collect();
            let _ =
                writeln!(text, "Found by episodes on real processes, evidence service: {}.", bugs.join(", "));
        }
        text
    }

    /// A line for each bug that was found late, not at all, or not as its card says.
    pub fn shortcomings(&self) -> String {
        let late = self.episodes.as_ref().map(LevelScore::late_finds);
        late.unwrap_or_default() + &super::scenarios::complaints(&self.scenarios)
    }
}

impl LevelScore {
    fn summary(&self) -> String {
        let (mut text, limits) = (String::new(), self.limits);
        let sets = [
            (Set::Known, ""),
            (Set::HeldOut, " of the held-out bugs"),
            (Set::Studied, " of the bugs that are no longer held out"),
        ];
        for (set, which) in sets {
            let bugs: Vec<&BugRuns> = self.bugs.iter().filter(|bug| bug.set == set).collect();
            for level in limits.levels().filter(|_| !bugs.is_empty()) {
                let within = |runs| {
                    let finds = bugs.iter().filter_map(|bug| bug.found.get(level.as_str()));
                    told_share(finds.filter(|found| found.run <= runs).count() as u64, bugs.len() as u64)
                };
                let later = format!(", {} in up to {}", within(limits.runs), limits.runs);
                let _ = writeln!(
                    text,
                    "Found by {}{which}, evidence {level}: {} in {}{}.",
                    self.subject(),
                    within(limits.first_runs),
                    count(limits.first_runs, "run"),
                    if limits.runs > limits.first_runs { later.as_str() } else { "" },
                );
            }
        }
        let short: Vec<String> =
            self.cut_short_of(limits.runs).map(|bug| format!("{} ({})", bug.id, bug.runs)).collect();
        if !short.is_empty() {
            let _ = writeln!(text, "Fewer runs, because time ran out: {}.", short.join(", "));
        }
        if self.controls == 0 {
            return text;
        }
        let _ = writeln!(
            text,
            "False alarms: {} in {} of {} without a bug; {} inconclusive.",
            self.alarms.len(),
            plural(self.controls, "run"),
            self.subject(),
            self.inconclusive.len(),
        );
        text
    }

    /// A row for each bug: its id, and for each level the first run that found it.
    pub(super) fn row(&self, bug: &BugRuns) -> Vec<String> {
        let cell = |level: EvidenceLevel| match bug.found.get(level.as_str()) {
            None => format!("not in {}", bug.runs),
            Some(found) if self.limits.keeps_going => {
                format!("run {}, {} of {}: {}", found.run, found.times, bug.runs, found.checks.join(", "))
            }
            Some(found) => format!("run {}: {}", found.run, found.checks.join(", ")),
        };
        self.limits.levels().map(cell).collect()
    }

    /// A line for each bug that the first runs did not find at the headline's level; or for each bug, if the runs kept going.
    pub(super) fn late_finds(&self) -> String {
        let (mut text, limits) = (String::new(), self.limits);
        let level = limits.evidence.max(EvidenceLevel::Service);
        for bug in &self.bugs {
            let is_early = bug.found.get(level.as_str()).is_some_and(|found| found.run <= limits.first_runs);
            if limits.keeps_going || !is_early {
                let cells = limits.levels().zip(self.row(bug));
                let cells: Vec<String> = cells.map(|(level, cell)| format!("{level}: {cell}")).collect();
                let _ = writeln!(text, "{} by {}: {}", bug.id, self.subject(), cells.join("; "));
            }
        }
        text
    }
}
