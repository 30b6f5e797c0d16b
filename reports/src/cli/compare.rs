//! `reports compare`: a page that compares two sets of runs.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::findings::{Finding, findings_between, findings_in};
use super::sides::{ComparisonArgs, read_columns};
use super::{CommandError, place_of, print, print_path, write_page};
use crate::compare::{NOISE, checks, compare};
use crate::document::Depth;
use crate::index::COMPARISON_PAGE;
use crate::side_by_side::SideBySide;
use crate::{ColorMode, Compared};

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
        let out = self.out.unwrap_or_else(|| sides.new[0].folder.output(COMPARISON_PAGE));
        let differences = sides.differences();
        let (mut comparison, mut findings) = (None, findings_in(&Vec::from_iter(&sides.new), false));
        if !differences.iter().any(|(_, difference)| difference.blocks) {
            let (base, new) = sides.trials()?;
            let comparison = comparison.insert(compare(&base, &new, NOISE));
            findings.extend(findings_between(&sides, comparison, [&base, &new], NOISE));
        }
        findings.sort_by_key(|finding| finding.kind);
        let compared = Compared {
            sides: &sides,
            differences: &differences,
            comparison: comparison.as_ref(),
            noise: NOISE,
            findings: &findings,
        };
        let document = compared.page_document(place_of(&out));
        write_page(&out, &document.page())?;
        let headline = document.headline();
        if self.json {
            let result = json!({
                "schema": COMPARISON_VERSION,
                "headline": headline.word,
                "reason": headline.reason,
                "comparison": compared.comparison,
                "findings": Vec::from_iter(findings.iter().map(Finding::to_string)),
                "doubts": compared.doubts(),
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
        edges::streams::say_whole(document.text(Depth::Brief, ColorMode::Never).trim_end());
        print_path(&out)
    }

    fn show(self, columns: &SideBySide) -> Result<(), CommandError> {
        let out = self.out.unwrap_or_else(|| COMPARISON_PAGE.into());
        let document = columns.document(place_of(&out));
        write_page(&out, &document.page())?;
        if self.json {
            return Ok(print(format!("{:#}\n", columns.json()))?);
        }
        edges::streams::say_whole(document.text(Depth::Brief, ColorMode::Never).trim_end());
        print_path(&out)
    }
}
