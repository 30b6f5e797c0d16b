//! `reports compare`: a page that compares two sets of runs.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::sides::{ComparisonArgs, RecordedRun};
use super::{CommandError, print, print_path, write_page};
use crate::compare::{NOISE, Trial, checks, compare};
use crate::detail::Detail;
use crate::html::{ComparedRuns, Note, comparison_page};

/// Schema version of `compare --json`.
const COMPARISON_VERSION: u32 = 1;

/// Arguments of `compare`.
#[derive(Debug, Args)]
pub(super) struct CompareArgs {
    #[command(flatten)]
    sides: ComparisonArgs,
    /// Output file; `-` is standard output [default: comparison.html in the folder of the first new run]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

impl CompareArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let sides = self.sides.read()?;
        let out = self
            .out
            .unwrap_or_else(|| sides.new[0].folder.file("comparison.html"));
        let differences = sides.differences();
        let (mut comparison, mut doubts) = (None, Vec::new());
        if !differences.iter().any(|(_, difference)| difference.blocks) {
            let (base, new) = sides.trials()?;
            comparison = Some(compare(&base, &new, NOISE));
            let all = base.iter().chain(&new).flat_map(|trial| &trial.doubts);
            doubts = all.map(ToString::to_string).collect();
        }
        let (base, new) = (details(&sides.base), details(&sides.new));
        let compared = ComparedRuns {
            base: latencies(&base),
            new: latencies(&new),
            differences,
            checks: checks(
                sides.base.iter().map(|run| &run.run),
                sides.new.iter().map(|run| &run.run),
            ),
            comparison,
            doubts,
            noise: NOISE,
        };
        write_page(&out, &page(&compared, sides.base.iter().chain(&sides.new)))?;
        let headline = compared.headline();
        if self.json {
            let result = json!({
                "schema": COMPARISON_VERSION,
                "headline": headline.word,
                "reason": headline.reason,
                "comparison": compared.comparison,
                "doubts": compared.doubts,
                "checks": compared.checks,
                "differences": compared.differences.iter().map(|(run, difference)| json!({
                    "run": run, "what": difference.what, "base": difference.base, "new": difference.new,
                    "forbids": difference.blocks,
                })).collect::<Vec<_>>(),
                // Lossy, because JSON strings are Unicode, but file names may not be.
                "page": out.to_string_lossy(),
            });
            return Ok(print(format!("{result:#}\n"))?);
        }
        edges::say!("{}: {}", headline.word, headline.reason);
        print_path(&out)
    }
}

/// The comparison page, with the warnings of `runs` kept apart from the other notes.
fn page<'a>(compared: &ComparedRuns<'_>, runs: impl Iterator<Item = &'a RecordedRun>) -> String {
    let Some(comparison) = &compared.comparison else {
        return comparison_page(compared, &[]);
    };
    let warnings: Vec<_> = runs
        .map(|run| (run.label.as_str(), Trial::unlabelled_warnings(&run.run)))
        .collect();
    let mut notes: Vec<Note<'_>> = Vec::new();
    for (label, warnings) in &warnings {
        notes.extend(warnings.iter().map(|rest| (Some(*label), rest.as_str())));
    }
    // The notes of a comparison begin with the warnings of its trials.
    let others = comparison.notes.iter().skip(notes.len());
    notes.extend(others.map(|note| (None, note.as_str())));
    comparison_page(compared, &notes)
}

fn details(runs: &[RecordedRun]) -> Vec<(String, Detail)> {
    runs.iter()
        .map(|run| (run.label.clone(), Detail::latencies(&run.folder, &run.run)))
        .collect()
}

fn latencies(details: &[(String, Detail)]) -> Vec<(String, Option<&crate::detail::Slices>)> {
    details
        .iter()
        .map(|(label, detail)| (label.clone(), detail.latencies.as_ref()))
        .collect()
}
