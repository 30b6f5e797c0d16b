//! Prints the runs of `run`, `replay` and `drill`, and summarizes them at the end.

use std::error::Error;
use std::path::Path;
use std::sync::OnceLock;

use hosts::place::Inventory;
use hunt::flags::RunFlags;
use hunt::selection::{ScenarioSource, SelectedScenario};
use hunt::suite::{self, Event, Follower, Observer, Options, PlannedRuns, SuiteResult};
use notation::yaml::show_problems;
use record::{Outcome, OutputFile, SUITE_FILE, Suite};
use reports::document::{Depth, Document, Fact, Place};
use reports::{RESULTS_PAGE, SideBySide, SuiteResults};
use runner::Finished;

use super::display::RunDisplay;
use super::run::RunArgs;
use super::{next_steps, print_stderr, print_stdout};

/// Makes all runs with these `flags`, and reports them as the `arguments` say. A failed run is not an `Err`. The nodes run in `place`,
/// or on this machine.
pub(super) fn run(
    arguments: &RunArgs,
    flags: &RunFlags,
    place: Option<&Inventory>,
    name: String,
    entries: &[PlannedRuns],
) -> Result<SuiteResult, Box<dyn Error>> {
    let is_manual = entries.iter().all(|entry| entry.selected.scenario.is_manual_drill());
    let doing = if is_manual { "reading every key back, and deleting it" } else { super::WINDING_UP };
    let options = Options {
        flags,
        place,
        out: arguments.out.as_deref(),
        jobs: arguments.jobs,
        // The medians of `--repeat` are a measurement.
        prefers_one_job: arguments.repeat > 1 || arguments.show.demands_screen(),
        fail_fast: arguments.fail_fast,
    };
    let printer = Printer { arguments, flags, only_run: OnceLock::new() };
    let result = suite::run(options, name, entries, &super::interruptible(doing)?, &printer)?;
    Ok(printer.finish(result))
}

struct Printer<'a> {
    arguments: &'a RunArgs,
    flags: &'a RunFlags,
    /// The document of the run, if no other is planned. Its folder may lack the files to make it again.
    only_run: OnceLock<Document>,
}

impl Observer for Printer<'_> {
    fn event(&self, event: Event<'_>) {
        print_stderr(&match event {
            Event::ScenarioBegins(selected) => return print_warnings(selected),
            Event::RunBegins { name, folder, seed } => format!("{name}: {} (seed {seed})", folder.display()),
            Event::RunEnded { name } => format!("{name} has ended"),
            Event::Doubted { label, note } => format!("note: {label}: {note}"),
            Event::Error(error) => format!("error: {error}"),
        });
    }

    fn follow(&self, selected: &SelectedScenario, name: &str, seed: u64) -> Follower {
        let title = match selected.scenario.cluster.target.user_file() {
            Some(file) => format!("{name} on {}, seed {seed}", *file.name),
            None => format!("{name}, seed {seed}"),
        };
        let display = RunDisplay::new(&self.arguments.show, self.arguments.json, title);
        Box::new(move |event| display.event(event))
    }

    /// Passes in a suite take only one line, unless all details are wanted.
    fn report(
        &self,
        finished: &Finished,
        selected: &SelectedScenario,
        suite: &Suite,
    ) -> Result<(), Box<dyn Error>> {
        if self.arguments.gallery {
            return Ok(());
        }
        let report = match &finished.report {
            Some(report) => report.display().to_string(),
            None => "none (it could not be written)".to_owned(),
        };
        let (judged, verdict) = (finished.judged(), finished.verdict());
        if suite.planned == 1 {
            self.only_run.get_or_init(|| judged.document());
        }
        let is_one_of_many = suite.planned > 1 && !self.arguments.show.verbose;
        edges::streams::print_coloured(match verdict.outcome {
            _ if self.arguments.json => format!("{}\n", serde_json::to_string(&judged.summary_json())?),
            Outcome::Pass if is_one_of_many && !verdict.is_allowed_anomaly() => {
                let headline = verdict.reason.lines().next().unwrap_or_default();
                format!("pass  {headline}  report: {report}\n")
            }
            _ => {
                let mut document = judged.document();
                document.next.extend(next_steps::facts(finished, self.flags, &selected.scenario));
                document.next.push(Fact::code("page", report));
                document.text(self.depth(), self.arguments.show.color)
            }
        });
        Ok(())
    }

    fn saved(&self, suite: &Suite, directory: &Path) -> Result<(), Box<dyn Error>> {
        let results = SuiteResults { suite, directory, runs: None };
        self.arguments.results.update_junit(|| results.document(Place::Nowhere))
    }
}

impl Printer<'_> {
    fn depth(&self) -> Depth {
        if self.arguments.show.verbose { Depth::Full } else { Depth::Brief }
    }

    /// Prints the summary of all runs. The outcome is at least `Error` if that fails.
    fn finish(mut self, mut result: SuiteResult) -> SuiteResult {
        let is_printed = result.has_index && !self.arguments.gallery;
        let runs =
            result.has_index.then(|| SideBySide::read(std::slice::from_ref(&result.root)).ok()).flatten();
        let results = SuiteResults { suite: &result.suite, directory: &result.root, runs: runs.as_ref() };
        // Only the page has links, so one document serves all outputs.
        let page = result.root.join(RESULTS_PAGE);
        let mut document = if result.has_index {
            results.document(Place::File(&page))
        } else {
            results.of_only_run(self.only_run.take())
        };
        let printed = if is_printed { self.print_summary(results, &mut document, &page) } else { Ok(()) };
        let written = self.arguments.results.finish(&document);
        for error in std::iter::once(printed).chain(written).filter_map(Result::err) {
            print_stderr(&format!("error: {error}"));
            result.outcome = result.outcome.max(Outcome::Error);
        }
        result.abort_notice.iter().for_each(|notice| print_stderr(notice));
        result
    }

    fn print_summary(
        &self,
        results: SuiteResults<'_>,
        document: &mut Document,
        page: &Path,
    ) -> Result<(), Box<dyn Error>> {
        let written = OutputFile::write(page, document.page_at(page).as_bytes());
        reports::index::link_back(results.directory);
        if self.arguments.json {
            print_stdout(format!("{}\n", serde_json::to_string(results.suite)?));
        } else {
            document.next.push(Fact::code("index", results.directory.join(SUITE_FILE).display()));
            document.next.extend(written.is_ok().then(|| Fact::code("page", page.display())));
            edges::streams::print_coloured(format!(
                "\n{}",
                document.text(self.depth(), self.arguments.show.color)
            ));
        }
        Ok(written.map_err(|error| format!("cannot write {}: {error}", page.display()))?)
    }
}

/// Prints warnings about a valid but suspicious scenario.
pub(super) fn print_warnings(selected: &SelectedScenario) {
    let warnings = selected.scenario.warnings();
    // Nobody has written the scenario of `chaos drill`.
    if !warnings.is_empty() && !matches!(selected.source, ScenarioSource::Flags(_)) {
        let (file, text) = (selected.source.to_string(), selected.source.text());
        print_stderr(&(show_problems(&warnings, "\n", |warning| warning.render(&file, &text)) + "\n"));
    }
    if let Some(note) = selected.scenario.note_on_roles() {
        print_stderr(&format!("note: {}: {note}", selected.label));
    }
}
