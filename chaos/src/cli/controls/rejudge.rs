//! `chaos controls --rejudge`.

use std::path::Path;
use std::process::ExitCode;

use edges::streams::print_coloured;
use hunt::controls::{Cell, Rejudged, rejudge};
use hunt::headline;
use record::Outcome;
use record::format::count;
use reports::ColorMode;
use reports::document::Depth;

use super::report::line;
use crate::cli::{expectation, print_stdout, usage_error};

/// The numbers of runs, and those of `mismatched` and `uncompared` cells.
#[derive(Default)]
struct Tally {
    unchanged: usize,
    changed: usize,
    mismatched: usize,
    uncompared: usize,
    without_record: usize,
    unreadable: usize,
}

pub(super) fn main(cells: Vec<Cell<'_>>, out: &Path) -> ExitCode {
    let mut tally = Tally::default();
    for cell in cells {
        rejudge(cell, out, |cell, rejudged| tally.add(cell, rejudged));
    }
    let not_judged = tally.without_record + tally.unreadable;
    let runs = tally.unchanged + tally.changed + not_judged;
    if runs == 0 {
        return usage_error(format!(
            "error: {} has no run of these cells; name the directory of earlier controls with --out",
            out.display()
        ));
    }
    let Tally { unchanged, changed, .. } = tally;
    let outcome =
        match (changed + tally.mismatched, tally.unreadable, tally.without_record + tally.uncompared) {
            (0, 0, 0) => Outcome::Pass,
            (0, 0, _) => Outcome::Inconclusive,
            (0, _, _) => Outcome::Error,
            _ => Outcome::Violation,
        };
    let (runs, cells) = (count(runs, "run"), count(tally.mismatched, "cell"));
    let reason = format!(
        "{runs}: {unchanged} unchanged, {changed} changed, {not_judged} not judged; {cells} mismatched"
    );
    print_coloured(expectation::document("Controls", outcome, &reason).text(Depth::Full, ColorMode::Auto));
    ExitCode::from(outcome.exit_code())
}

impl Tally {
    fn add(&mut self, cell: &Cell<'_>, rejudged: Rejudged<'_>) {
        match rejudged {
            Rejudged::Unchanged => self.unchanged += 1,
            Rejudged::Changed { was, is, verdict, record } => {
                self.changed += 1;
                print_stdout(format!(
                    "CHANGED   {}  was:      {was}\n  verdict:  {}\n  record:   {}\n",
                    line(cell, is),
                    headline(verdict),
                    record.display()
                ));
            }
            Rejudged::NoRecord(number) => {
                self.without_record += 1;
                let why = format!("run {number} is from before version 1.0.0, or its record was removed");
                print_stdout(format!("no record {}", line(cell, why)));
            }
            Rejudged::Unreadable(why) => {
                self.unreadable += 1;
                print_stdout(format!("error     {}", line(cell, why)));
            }
            Rejudged::Uncompared => {
                self.uncompared += 1;
                let why = "not held to the table, since no run decides it with the present store file, settings and seed";
                print_stdout(format!("not run   {}", line(cell, why)));
            }
            Rejudged::Mismatch(run) => {
                self.mismatched += 1;
                let line = line(cell, format!("{}  [run {}]", run.verdict, run.number));
                print_stdout(format!("MISMATCH  {line}  expected: {}\n", cell.expected));
            }
        }
    }
}
