//! `reports compare`: a page that compares two sets of runs.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::findings::{Finding, FindingKind, findings_between, findings_in};
use super::sides::{ComparisonArgs, RecordedRun, Sides};
use super::sides::{columns_of, deciding_checks_of, for_people, read_columns};
use super::{CommandError, place_of, print, print_path, write_page};
use crate::compare::{Comparison, Difference, NOISE, Trial, checks, compare};
use crate::detail::Detail;
use crate::html::{ComparedRuns, ComparisonHeadline, Note, comparison_page};
use crate::side_by_side::SideBySide;

/// Schema version of `compare --json`.
const COMPARISON_VERSION: u32 = 1;

/// Arguments of `compare`.
#[derive(Debug, Args)]
pub(super) struct CompareArgs {
    #[command(flatten)]
    sides: ComparisonArgs,
    /// Output file; `-` is standard output [default: comparison.html in the folder of the first new run, or here for columns]
    #[arg(short, long, alias = "output", value_name = "FILE")]
    out: Option<PathBuf>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

impl CompareArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        if let Some(columns) = read_columns(&self.sides, false)? {
            return self.show(&columns);
        }
        let sides = self.sides.read()?;
        let out = self.out.unwrap_or_else(|| sides.new[0].folder.output("comparison.html"));
        let differences = sides.differences();
        let (mut comparison, mut findings) = (None, findings_in(&Vec::from_iter(&sides.new), false));
        if !differences.iter().any(|(_, difference)| difference.blocks) {
            let (base, new) = sides.trials()?;
            let comparison = comparison.insert(compare(&base, &new, NOISE));
            findings.extend(findings_between(&sides, comparison, [&base, &new], NOISE));
        }
        findings.sort_by_key(|finding| finding.kind);
        let details = [details(&sides.base), details(&sides.new)];
        let compared = compared_runs(&sides, &details, differences, comparison, NOISE);
        write_page(&out, &page(&sides, &compared, &findings))?;
        let headline = headline(&compared, &findings);
        if self.json {
            let result = json!({
                "schema": COMPARISON_VERSION,
                "headline": headline.word,
                "reason": headline.reason,
                "comparison": compared.comparison,
                "findings": Vec::from_iter(findings.iter().map(Finding::to_string)),
                "doubts": compared.doubts,
                "checks": checks(sides.base.iter().map(|run| &run.run), sides.new.iter().map(|run| &run.run)),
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

    fn show(self, columns: &SideBySide) -> Result<(), CommandError> {
        let out = self.out.unwrap_or_else(|| "comparison.html".into());
        write_page(&out, &columns.page(place_of(&out)))?;
        if self.json {
            return Ok(print(format!("{:#}\n", columns.json()))?);
        }
        edges::streams::say_whole(columns.text().trim_end());
        print_path(&out)
    }
}

/// The page of a comparison, which is `None` for runs that are not comparable. The most severe of the `findings` is first.
pub fn page_of_comparison(
    sides: &Sides,
    differences: Vec<(String, Difference)>,
    comparison: Option<Comparison>,
    noise: f64,
    findings: &[Finding],
) -> String {
    let details = [details(&sides.base), details(&sides.new)];
    page(sides, &compared_runs(sides, &details, differences, comparison, noise), findings)
}

fn compared_runs<'a>(
    sides: &Sides,
    [base, new]: &'a [Vec<(String, Detail)>; 2],
    differences: Vec<(String, Difference)>,
    comparison: Option<Comparison>,
    noise: f64,
) -> ComparedRuns<'a> {
    let compared = sides.all().filter(|_| comparison.is_some());
    let doubts = compared.flat_map(|run| Trial::of(&run.label, &run.run)).flat_map(|trial| trial.doubts);
    ComparedRuns {
        base: latencies(base),
        new: latencies(new),
        differences,
        checks: deciding_checks_of(sides),
        doubts: doubts.map(|doubt| doubt.to_string()).collect(),
        comparison,
        noise,
    }
}

fn headline(compared: &ComparedRuns<'_>, findings: &[Finding]) -> ComparisonHeadline {
    match findings.first() {
        Some(first) => compared.headline().or_finding(
            first.word(),
            &first.reason,
            first.kind != FindingKind::NoConclusion,
        ),
        None => compared.headline(),
    }
}

/// The comparison page, with the warnings of the runs kept apart from the other notes.
fn page(sides: &Sides, compared: &ComparedRuns<'_>, findings: &[Finding]) -> String {
    let headline = headline(compared, findings);
    let is_first_shown = findings.first().is_some_and(|first| first.word() == headline.word);
    let further = Vec::from_iter(findings.iter().skip(is_first_shown.into()).map(Finding::to_string));
    let warnings =
        Vec::from_iter(sides.all().map(|run| (run.label.as_str(), Trial::unlabelled_warnings(&run.run))));
    let mut notes: Vec<Note<'_>> = further.iter().map(|finding| (None, finding.as_str())).collect();
    for (label, warnings) in &warnings {
        notes.extend(warnings.iter().map(|rest| (Some(*label), rest.as_str())));
    }
    let compared = &ComparedRuns {
        base: compared.base.clone(),
        new: compared.new.clone(),
        differences: compared.differences.clone(),
        checks: compared.checks.clone(),
        comparison: compared.comparison.as_ref().map(|all| for_people(sides, all)),
        doubts: compared.doubts.clone(),
        noise: compared.noise,
    };
    // The notes of a comparison begin with the warnings of its trials.
    let others =
        compared.comparison.iter().flat_map(|comparison| &comparison.notes).skip(notes.len() - further.len());
    notes.extend(others.map(|note| (None, note.as_str())));
    comparison_page(compared, &headline, &notes, Some(&columns_of(sides)))
}

fn details(runs: &[RecordedRun]) -> Vec<(String, Detail)> {
    runs.iter().map(|run| (run.label.clone(), Detail::latencies(&run.folder, &run.run))).collect()
}

fn latencies(details: &[(String, Detail)]) -> Vec<(String, Option<&crate::detail::Slices>)> {
    details.iter().map(|(label, detail)| (label.clone(), detail.latencies.as_ref())).collect()
}
