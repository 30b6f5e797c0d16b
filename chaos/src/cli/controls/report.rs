//! The line of each cell, and the summary.

use std::fmt::Display;
use std::path::Path;

use edges::streams::print_coloured;
use hunt::controls::{Cell, CellRun, Decision, Options, Standing, Visit};
use record::Outcome;
use record::format::count;
use reports::ColorMode;
use reports::document::{Depth, Fact};

use crate::cli::{expectation, print_stdout};

/// The cells that have been printed.
#[derive(Default)]
pub(super) struct Report {
    matches: usize,
    /// Matches with an earlier run that does not match.
    after_mismatch: usize,
    of_other_builds: usize,
    mismatches: Vec<String>,
    /// The cells that have shown a known bug, each with its finding.
    known_bugs: Vec<String>,
    /// Cells that the store file or the table refuses.
    refused: usize,
    /// Cells that match, but have missed a deadline beside other clusters.
    undecided: usize,
    not_run: usize,
    has_error: bool,
    /// Cells that are left to the next command. They have no line.
    left: usize,
}

impl Report {
    pub(super) fn add(&mut self, cell: &Cell<'_>, visit: Visit<'_>, options: Options<'_>) {
        self.has_error |= matches!(visit, Visit::Failed(_));
        match visit {
            Visit::Refused(why) => {
                self.refused += 1;
                print_stdout(format!("refused   {}", line(cell, why)));
            }
            Visit::NotRun(why) | Visit::Failed(why) => {
                self.not_run += 1;
                print_stdout(format!("not run   {}", line(cell, why)));
            }
            Visit::Left => self.left += 1,
            Visit::Decided(decision) => self.add_decision(cell, &decision, options),
        }
    }

    fn add_decision(&mut self, cell: &Cell<'_>, decision: &Decision<'_>, options: Options<'_>) {
        let Decision { results, deciding, new_run, .. } = *decision;
        let describe = |run| describe(cell, run, new_run, options.build);
        let has_mismatched = !results.runs.iter().all(|run| cell.expected.accepts(&run.verdict));
        let line = line(cell, describe(deciding));
        self.of_other_builds += usize::from(deciding.build != options.build);
        let mut text = match decision.standing {
            Standing::KnownBug(finding) => {
                self.known_bugs.push(format!("{}/{} ({finding})", cell.row.name, cell.included.name));
                format!("known bug {line}  finding:  {finding}\n")
            }
            Standing::Undecided => {
                self.undecided += 1;
                format!("undecided {line}")
            }
            Standing::Match => {
                self.matches += 1;
                self.after_mismatch += usize::from(has_mismatched);
                format!("match     {line}")
            }
            Standing::Mismatch => {
                self.mismatches.push(format!("{}/{}", cell.row.name, cell.included.name));
                let headline = deciding.reason.lines().next().unwrap_or_default();
                let mut text =
                    format!("MISMATCH  {line}  expected: {}\n  verdict:  {headline}\n", cell.expected);
                let folder = deciding.folder(&cell.folder(options.out));
                if folder.exists() {
                    text += &format!("  folder:   {}\n", folder.display());
                }
                text
            }
        };
        for run in results.runs.iter().filter(|run| has_mismatched && run.number != deciding.number) {
            text += &format!("  run {}:    {}\n", run.number, describe(run));
        }
        print_stdout(text);
    }

    /// Prints the summary, and returns the outcome that has the exit code of the command.
    pub(super) fn finish(&self, out: &Path, is_interrupted: bool) -> Outcome {
        let (mismatches, not_run) = (self.mismatches.len(), self.not_run + self.left);
        let cells = count(
            self.matches + mismatches + not_run + self.undecided + self.known_bugs.len() + self.refused,
            "cell",
        );
        let outcome = match (mismatches, not_run + self.undecided) {
            (0, _) if self.has_error => Outcome::Error,
            (0, _) if is_interrupted => Outcome::Interrupted,
            (0, 0) => Outcome::Pass,
            (0, _) => Outcome::Inconclusive,
            _ => Outcome::Violation,
        };
        let reason = format!("{cells}: {} matched, {mismatches} mismatched, {not_run} not run", self.matches);
        let mut document = expectation::document("Controls", outcome, &reason);
        for (cells, note) in [
            (mismatches, format!("mismatched: {}", self.mismatches.join(" ")).as_str()),
            (self.known_bugs.len(), format!("showed a known bug: {}", self.known_bugs.join(" ")).as_str()),
            (self.refused, "refused"),
            (
                self.undecided,
                "undecided: a deadline was missed beside other clusters, but not alone; `--again mismatches` runs them",
            ),
            (
                self.after_mismatch,
                "matched after a mismatch with another build, with other inputs, or beside other clusters",
            ),
            (self.of_other_builds, "kept from another build; `--again other-builds` runs them"),
            (self.left, "not started or not finished; repeat the command to go on"),
        ] {
            document.statements.extend((cells > 0).then(|| format!("{cells} {note}")));
        }
        let help = "`chaos explain NAME` says what a verdict or a check means";
        document.next.extend((mismatches > 0).then(|| Fact::new("help", help)));
        document.next.push(Fact::code("results", out.display()));
        print_coloured(document.text(Depth::Full, ColorMode::Auto));
        outcome
    }
}

/// Prints what the table expects of each cell.
pub(super) fn list(cells: &[Cell<'_>]) {
    for cell in cells {
        let reasons = cell.expected.reasons.iter().map(|reason| format!("  # {reason}"));
        print_stdout(line(cell, format!("{}{}", cell.expected, reasons.collect::<String>())));
    }
}

pub(super) fn line(cell: &Cell<'_>, text: impl Display) -> String {
    format!("{:<10} {:<19} {text}\n", cell.row.name, cell.included.name)
}

fn describe(cell: &Cell<'_>, run: &CellRun, new_run: Option<usize>, build: &str) -> String {
    let mut notes = vec![format!("{} s", run.seconds)];
    notes.extend(run.inputs.version.as_ref().map(|version| format!("version {version}")));
    notes.extend((new_run != Some(run.number)).then(|| "kept".to_owned()));
    notes.extend((run.build != build).then(|| format!("build {:.8}", run.build)));
    notes.extend((run.inputs != cell.inputs).then(|| "other inputs".to_owned()));
    notes.extend(run.is_unconfirmed.then(|| "beside other clusters".to_owned()));
    format!("{}  [{}]", run.verdict, notes.join(", "))
}
