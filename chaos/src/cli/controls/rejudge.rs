//! `chaos controls --rejudge`: what this build says about the kept records. It changes no file.

use std::path::Path;
use std::process::ExitCode;

use hunt::controls::{CellRun, Results, Signature};
use record::format::count;
use record::{Outcome, with_causes};
use runner::folder::{FACTS_FILE, judge_folder};

use super::cells::Cell;
use super::report::line;
use crate::cli::{print_stdout, usage_error};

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
    for mut cell in cells {
        let folder = cell.folder(out);
        match Results::read(&folder) {
            Ok(results) => tally.add_cell(&mut cell, results, &folder),
            Err(error) => tally.add_unreadable(&cell, &format!("cannot use {}: {error}", folder.display())),
        }
    }
    let not_judged = tally.without_record + tally.unreadable;
    let runs = tally.unchanged + tally.changed + not_judged;
    if runs == 0 {
        return usage_error(format!(
            "error: {} has no run of these cells; name the directory of earlier controls with --out",
            out.display()
        ));
    }
    print_stdout(format!(
        "{}: {} unchanged, {} changed, {not_judged} not judged; {} mismatched\n",
        count(runs, "run"),
        tally.unchanged,
        tally.changed,
        count(tally.mismatched, "cell"),
    ));
    ExitCode::from(tally.outcome().exit_code())
}

impl Tally {
    /// Judges all runs of a cell, and holds it to the table in the version of its last run.
    fn add_cell(&mut self, cell: &mut Cell<'_>, mut results: Results, folder: &Path) {
        results.runs.retain_mut(|run| self.judge(cell, run, folder));
        cell.set_version(results.runs.last().and_then(|run| run.inputs.version.clone()));
        if cell.expected.refusal.is_some() {
            return;
        }
        let deciding = results.deciding(&cell.inputs, &cell.expected);
        if deciding.is_none() && !results.runs.is_empty() {
            self.uncompared += 1;
            let why = "not held to the table, since no run decides it with the present store file, settings and seed";
            print_stdout(format!("not run   {}", line(cell, why)));
        }
        if let Some(run) = deciding.filter(|run| !cell.expected.accepts(&run.verdict)) {
            self.mismatched += 1;
            let line = line(cell, format!("{}  [run {}]", run.verdict, run.number));
            print_stdout(format!("MISMATCH  {line}  expected: {}\n", cell.expected));
        }
    }

    /// Gives a run the verdict of this build. Returns false if its record is missing or unreadable.
    fn judge(&mut self, cell: &Cell<'_>, run: &mut CellRun, folder: &Path) -> bool {
        let mut places = [run.record(folder), run.folder(folder)].into_iter();
        let Some(record) = places.find(|path| path.is_file() || path.join(FACTS_FILE).is_file()) else {
            self.without_record += 1;
            let why = format!("run {} is from before version 1.0.0, or its record was removed", run.number);
            print_stdout(format!("no record {}", line(cell, why)));
            return false;
        };
        let judgement = match judge_folder(&record) {
            Ok(judgement) => judgement,
            Err(error) => {
                self.add_unreadable(cell, &with_causes(&error));
                return false;
            }
        };
        let verdict = Signature::of(&judgement.verdict, &judgement.anomalies);
        if verdict == run.verdict {
            self.unchanged += 1;
            return true;
        }
        self.changed += 1;
        print_stdout(format!(
            "CHANGED   {}  was:      {}\n  verdict:  {}\n  record:   {}\n",
            line(cell, &verdict),
            run.verdict,
            judgement.verdict.reason.lines().next().unwrap_or_default(),
            record.display()
        ));
        run.verdict = verdict;
        true
    }

    fn add_unreadable(&mut self, cell: &Cell<'_>, why: &str) {
        self.unreadable += 1;
        print_stdout(format!("error     {}", line(cell, why)));
    }

    /// The outcome that has the exit code of the command.
    fn outcome(&self) -> Outcome {
        match (self.changed + self.mismatched, self.unreadable, self.without_record + self.uncompared) {
            (0, 0, 0) => Outcome::Pass,
            (0, 0, _) => Outcome::Inconclusive,
            (0, _, _) => Outcome::Error,
            _ => Outcome::Violation,
        }
    }
}
