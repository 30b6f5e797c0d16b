//! The document of a run, a load, a drill or a checked history.

mod faults;
mod findings;
mod load;
mod setup;

use maud::html;
use record::{
    CheckName, CheckStatus, Ending, EndingKind, ErrorCounts, Label, LoopKind, Outcome, RunKind,
    ThresholdVerdict, format,
};

pub use self::faults::FAULT_FAMILIES;
pub(crate) use self::faults::untried_among;
pub(crate) use self::findings::evidence_in;
use crate::document::{Case, Cases, Cell, Column, Depth, Document, Fact, Section, Table, Tone};
use crate::row;
use crate::view::{self, ExplainCommand, Header, JudgedRun, Traffic, tries};

impl JudgedRun<'_> {
    /// All that is told of the run, but for the drawings of its page.
    pub fn document(&self) -> Document {
        self.document_with_checks(Depth::Full)
    }

    /// The document, with the result of each check from this depth on.
    pub fn document_with_checks(&self, depth: Depth) -> Document {
        self.assembled(depth, false)
    }

    /// The document of a page that draws the leading proof of transactions, with the same words.
    pub(crate) fn document_for_drawings(&self) -> Document {
        self.assembled(Depth::Full, true)
    }

    fn assembled(&self, depth: Depth, is_proof_drawn: bool) -> Document {
        let (run, traffic) = (self.run, Traffic::of(self.run));
        let mut document = Document::of_ending(run.name(), &run.ending());
        if let Some(manifest) = &run.manifest {
            let kind = if manifest.kind == RunKind::Chaos { "chaos run" } else { "load run" };
            let (nodes, seed) =
                (format::count(manifest.nodes.len(), "node"), format!("seed {}", manifest.seed));
            document.kind =
                vec![kind.to_owned(), view::duration(run), nodes, seed, manifest.started_at.clone()];
            document.store = Label::of(manifest).map(|label| label.to_string());
            document.about.clone_from(&manifest.about);
        }
        findings::add(self, is_proof_drawn, &mut document);
        document.next.extend(self.rerun().into_iter().chain(self.pack()));
        document.add(Section::new("untried", "").facts(faults::untried(run)));
        document.answer = tries::section(self).or(self.stages.as_ref().map(load::stages)).unwrap_or_default();
        // In a run with checks, the note on the latencies stands below them.
        let of_latencies = view::source_note(run).filter(|_| run.verdict.is_some());
        let notes =
            view::notes(run).into_iter().filter(|note| self.has_clock && Some(note) != of_latencies.as_ref());
        document.add(Section::new("notes", "Notes").notes(notes));
        document.add(load::thresholds(run));
        let numbers = traffic.iter().flat_map(|traffic| load::numbers(self, traffic));
        let remarks = traffic.iter().flat_map(|traffic| ErrorCounts::of(traffic.operations.values()).lines());
        let numbers = Section::new("numbers", "").numbers(numbers.chain(faults::numbers(self)));
        document.add(numbers.remarks(remarks));
        document.add(self.explanation());
        document.sections.extend(faults::sections(self));
        document.sections.extend(self.checks(depth));
        document.sections.extend(traffic.iter().flat_map(|traffic| load::sections(run, traffic)));
        document.sections.extend(setup::sections(run));
        document.tests.push(self.tests(&document));
        document
    }

    /// The command that repeats the run.
    fn rerun(&self) -> Option<Fact> {
        let command = Some(&self.run.manifest.as_ref()?.command).filter(|command| !command.is_empty())?;
        Some(Fact::code("rerun", format::command(command)))
    }

    /// The command that makes one file of a failed run, for a bug report.
    fn pack(&self) -> Option<Fact> {
        let outcome = self.run.verdict.as_ref()?.outcome;
        let words = ["chaos".to_owned(), "pack".to_owned(), self.folder.display().to_string()];
        // A page moves with its folder.
        let on_page = html! { code { "chaos pack ." } " in the folder of this run" };
        (self.has_folder && matches!(outcome, Outcome::Violation | Outcome::Liveness))
            .then(|| Fact::new("report", Cell::code(format::command(&words)).drawn(on_page)))
    }

    /// For readers who do not know the tool, in the words of `chaos explain`.
    fn explanation(&self) -> Section {
        let (leading, _) = self.leading_finding();
        let tested = leading.and_then(|finding| CheckName::parse(finding.check)).map(CheckName::property);
        let measured = self.run.load.as_ref().filter(|_| self.run.verdict.is_none()).map(|load| match load.kind {
            LoopKind::Closed => "How many operations the store completes if each client waits for its answer.",
            _ => "How long clients wait if they arrive at a planned rate, whether the store is busy or not.",
        });
        let meaning = Some(self.run.ending().kind.meaning());
        let facts =
            [("What should hold", tested), ("What was measured", measured), ("What this means", meaning)];
        let facts = facts.into_iter().filter_map(|(label, text)| Some(Fact::new(label, text?)));
        Section::new("explanation", "").at(Depth::Page).facts(facts)
    }

    /// The checks that have not passed, and then, folded, the others.
    fn checks(&self, depth: Depth) -> [Section; 3] {
        let section = |id: &str, title: &str, is_listed: fn(CheckStatus) -> bool| {
            let checks = self.run.verdict.iter().flat_map(|verdict| &verdict.checks);
            let rows = checks.filter(|check| is_listed(check.status)).map(|check| {
                let status = Cell::badge(view::tone(check.status), format::check_status(check.status));
                row![status, format!("{}: {}", check.name, check.detail)]
            });
            let table = Table::new([Column::text(""), Column::text("")], rows).styled("checks");
            let (count, section) = (table.rows.len(), Section::new(id, title).at(depth).table(table));
            if id == "checks" { section } else { section.folded(format::count(count, "check")) }
        };
        [
            section("checks", "Checks", |status| {
                ![CheckStatus::Pass, CheckStatus::Skipped].contains(&status)
            }),
            section("passed-checks", "Passed checks", |status| status == CheckStatus::Pass),
            section("skipped-checks", "Skipped checks", |status| status == CheckStatus::Skipped),
        ]
    }

    /// The first test is the run itself; each check and each threshold is another.
    fn tests(&self, document: &Document) -> Cases {
        let (run, name) = (self.run, self.run.name());
        let code = run.ending().exit_code.map(|code| Fact::new("exit code", code.to_string()));
        let whole = Case {
            facts: [&document.evidence[..], &document.next].concat(),
            output: [Fact::new("ending", run.ending().to_string())].into_iter().chain(code).collect(),
            ..Case::new(name, "run", run.ending())
        };
        let checks = run.verdict.iter().flat_map(|verdict| &verdict.checks).map(|check| {
            let outcome = match check.status {
                CheckStatus::Skipped => Outcome::Inconclusive,
                status => view::outcome_of(status),
            };
            let ending = Ending::of_outcome(outcome, check.status == CheckStatus::NotPromised, &check.detail);
            let anomaly = self.anomalies.iter().find(|anomaly| anomaly.checks.contains(&check.name));
            let found = anomaly.map(|anomaly| Fact::new("anomaly", anomaly.headline()));
            let help = ExplainCommand::of_check(check).map(|command| Fact::code("help", command));
            Case { facts: found.into_iter().chain(help).collect(), ..Case::new(name, &check.name, ending) }
        });
        let thresholds = run.load.iter().flat_map(|load| &load.thresholds).map(|threshold| {
            let (kind, exit_code) = match threshold.verdict {
                ThresholdVerdict::Pass => (EndingKind::Pass, 0),
                ThresholdVerdict::Inconclusive => (EndingKind::Inconclusive, 0),
                ThresholdVerdict::Fail => (EndingKind::ThresholdFailed, Ending::THRESHOLD),
            };
            Case::new(name, &threshold.expression, Ending::new(kind, &threshold.reason, exit_code))
        });
        Cases {
            name: name.to_owned(),
            time: run.manifest.as_ref().map_or(0, |manifest| manifest.duration),
            properties: Header::of(run).fields(),
            cases: std::iter::once(whole).chain(checks).chain(thresholds).collect(),
        }
    }
}

/// A word in the colour of a warning, unless all is well.
fn badge(is_good: bool, word: &str) -> Cell {
    Cell::badge(if is_good { Tone::Good } else { Tone::Warning }, word)
}
