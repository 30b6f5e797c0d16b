//! The document of a comparison of two sets of runs. Runs with different conditions get an explanation and no numbers.

use record::format::{self, count, quantity, ratio};
use record::{CheckStatus, REPORT_FILE};

use super::Sides;
use super::findings::{Finding, FindingKind};
use super::sides::{RecordedRun, columns_of, deciding_checks_of, for_people};
use crate::compare::{
    Change, CheckComparison, Comparison, ComparisonVerdict, Difference, MetricComparison, Tally, Trial,
    checks, found_in_new, noteworthy,
};
use crate::detail::Detail;
use crate::document::{self, Cell, Column, Depth, Document, Fact, Headline, Place, Section, Table, Tone};
use crate::html::compare::{Scale, curves};
use crate::row;
use crate::side_by_side::Figures;
use crate::view::repeats;

/// Two sets of runs, and what their comparison has found.
pub struct Compared<'a> {
    pub sides: &'a Sides,
    /// Differences in conditions, with the run where each was found.
    pub differences: &'a [(String, Difference)],
    /// `None` if the runs are not comparable.
    pub comparison: Option<&'a Comparison>,
    /// Relative changes up to this size are noise.
    pub noise: f64,
    /// The most severe first.
    pub findings: &'a [Finding],
}

/// What the checks of the new runs have found: their violations, and what is inconclusive.
pub fn check_headlines(sides: &Sides) -> [Option<Headline>; 2] {
    let (base, new) = (sides.base.iter().map(|run| &run.run), sides.new.iter().map(|run| &run.run));
    let broken = found_in_new(&deciding_checks_of(sides), |tally| tally.broken);
    let undecided = found_in_new(&checks(base, new), |tally| tally.undecided);
    [
        (Tone::Bad, "Broken", "the new runs have violations", broken),
        (Tone::Warning, "Inconclusive", "some checks of the new runs are inconclusive", undecided),
    ]
    .map(|(tone, word, what, found)| {
        (!found.is_empty()).then(|| Headline::new(tone, word, format!("{what}: {found}")))
    })
}

impl Compared<'_> {
    /// Violations of the new side come first, then what fails whatever the metrics say, and then the metrics.
    pub fn document(&self, place: Place<'_>) -> Document {
        let (sides, columns, checks) = (self.sides, columns_of(self.sides), deciding_checks_of(self.sides));
        let [broken, undecided] = check_headlines(sides);
        let findings = self.findings.iter().map(|finding| {
            let tone = if finding.kind == FindingKind::NoConclusion { Tone::Warning } else { Tone::Bad };
            Headline::new(tone, finding.word(), &finding.reason)
        });
        let mut all =
            Vec::from_iter(broken.into_iter().chain(findings).chain(undecided).chain([self.performance()]));
        all.sort_by_key(|headline| headline.tone != Tone::Bad);
        let mut document = Document::new(columns.title(), all.remove(0));
        document.answer = failed_checks(&checks, &sides.new, place);
        document.kind.push(crate::index::OF_TWO_SIDES.to_owned());
        for ((side, runs), column) in
            [("base", &sides.base), ("new", &sides.new)].into_iter().zip(&columns.columns)
        {
            // A run that names no store has the name of its side as its label.
            let label = Some(column.label.to_string()).filter(|label| label != side);
            let cell = label.map_or_else(
                || names(runs).into(),
                |label| Cell::from(label).aside(format!("({})", names(runs))),
            );
            document.evidence.push(Fact::new(side, cell));
        }
        let others = all.into_iter().map(|headline| document::Finding {
            headline,
            facts: Vec::new(),
            is_folded: true,
        });
        document.findings.extend(others);
        if let Some(comparison) = self.comparison.map(|comparison| for_people(sides, comparison)) {
            document.add(metrics(&comparison, self.noise));
            document.add(crate::results::side_by_side::costs(&Figures::of(&columns), place, Depth::Brief));
            document.add(Section::new("notes", "Notes").notes(comparison.notes));
        }
        // The command that makes a run of each side again.
        let sides = [("base", &sides.base), ("new", &sides.new)].into_iter();
        document.next.extend(sides.filter_map(|(side, runs)| {
            let command =
                Some(&runs.first()?.run.manifest.as_ref()?.command).filter(|command| !command.is_empty())?;
            Some(Fact::code(&format!("rerun {side}"), format::command(command)).at(Depth::Page))
        }));
        document.sections.extend([check_table(&checks), self.conditions()]);
        document
    }

    /// The document with the latencies of all runs drawn.
    pub fn page_document(&self, place: Place<'_>) -> Document {
        let mut document = self.document(place);
        if self.comparison.is_some_and(|comparison| !comparison.metrics.is_empty()) {
            let sides = [("of-base", &self.sides.base), ("of-new", &self.sides.new)].into_iter();
            let runs = sides.flat_map(|(class, side)| side.iter().map(move |run| (class, run)));
            let totals = Vec::from_iter(runs.filter_map(|(class, run)| {
                Some((
                    class,
                    &run.label,
                    Detail::latencies(&run.folder, &run.run).latencies?.series.first()?.total(),
                ))
            }));
            document.draw_before("checks", curves(&totals).unwrap_or_default());
            document.script = crate::html::SCRIPT;
        }
        document
    }

    /// Why the numbers are inconclusive, one sentence each.
    pub(crate) fn doubts(&self) -> Vec<String> {
        let compared = self.sides.all().filter(|_| self.comparison.is_some());
        let doubts = compared.flat_map(|run| Trial::of(&run.label, &run.run)).flat_map(|trial| trial.doubts);
        doubts.map(|doubt| doubt.to_string()).collect()
    }

    fn performance(&self) -> Headline {
        let Some(comparison) = self.comparison else {
            let blocking = self.differences.iter().filter(|(_, difference)| difference.blocks);
            let conditions = repeats::grouped(blocking, |(_, difference)| &difference.what);
            let conditions = Vec::from_iter(conditions.iter().map(|same| same[0].1.what.as_str())).join(", ");
            return Headline::new(
                Tone::Warning,
                "Not comparable",
                format!("the runs have different conditions: {conditions}"),
            );
        };
        let changes =
            [("worse", Change::Regressed), ("better", Change::Improved), ("undecided", Change::Undecided)];
        let changes = changes.into_iter().filter_map(|(word, change)| {
            let metrics = comparison.metrics.iter().filter(|metric| metric.change == change);
            let names = Vec::from_iter(metrics.map(|metric| metric.metric.to_string()));
            // Beside a regression, what is undecided matters little.
            let is_told =
                !(names.is_empty() || change == Change::Undecided && comparison.verdict.is_regression());
            is_told.then(|| format!("{word}: {}", names.join(", ")))
        });
        let changes = Vec::from_iter(changes).join("; ");
        match (comparison.verdict, self.doubts().into_iter().next()) {
            // A metric that is undecided may have regressed.
            (ComparisonVerdict::Improved, _) if comparison.has_undecided() => {
                Headline::new(Tone::Warning, "Undecided", changes)
            }
            (ComparisonVerdict::Improved, _) => Headline::new(Tone::Good, "Improved", changes),
            (ComparisonVerdict::Regressed, _) => Headline::new(Tone::Bad, "Regressed", changes),
            (ComparisonVerdict::Mixed, _) => Headline::new(Tone::Bad, "Mixed", changes),
            (ComparisonVerdict::Unchanged, _) => {
                Headline::new(Tone::Neutral, "Unchanged", "no change beyond noise")
            }
            (ComparisonVerdict::Undecided, doubt) => {
                let advice =
                    if doubt.is_some() { "a run is in doubt, as the notes say" } else { "use more runs" };
                Headline::new(
                    Tone::Warning,
                    "Undecided",
                    format!("the data neither shows nor excludes a change; {advice}"),
                )
            }
            (ComparisonVerdict::NotComparable, _) => {
                Headline::new(Tone::Warning, "Not comparable", "the runs have no metric in common")
            }
        }
    }

    fn conditions(&self) -> Section {
        let rows = noteworthy(self.differences).map(|(run, difference)| {
            let effect = match (difference.blocks, self.comparison) {
                (true, None) => Cell::badge(Tone::Warning, "prevents a comparison"),
                (true, Some(_)) => Cell::badge(Tone::Warning, "compared anyway"),
                (false, _) => Cell::default(),
            };
            row![&difference.what, &difference.base, &difference.new, run, effect]
        });
        let table = Table::new(["condition", "base", "new", "in run", ""].map(Column::text), rows);
        Section::new("differences", "Differences in conditions").table(table)
    }
}

fn names(runs: &[RecordedRun]) -> String {
    match runs {
        [] => "no run".to_owned(),
        [only] => only.label.clone(),
        [first, others @ ..] => format!("{} and {}", first.label, count(others.len(), "more run")),
    }
}

fn metrics(comparison: &Comparison, noise: f64) -> Section {
    let scale = Scale::of(comparison, noise);
    let row = |metric: &MetricComparison| {
        let interval =
            metric.interval.map(|interval| format!("{} to {}", ratio(interval.low), ratio(interval.high)));
        let interval = interval.unwrap_or_else(|| "n/a".to_owned());
        let result = match metric.change {
            Change::Improved => Cell::badge(Tone::Good, "improved"),
            Change::Regressed => Cell::badge(Tone::Bad, "regressed"),
            Change::Unchanged => Cell::badge(Tone::Neutral, "unchanged"),
            Change::Undecided => Cell::badge(Tone::Warning, "undecided"),
        };
        let [base, new] = [metric.base, metric.new].map(|value| quantity(value, metric.metric.unit()));
        let drawing = scale.drawing(metric, &interval);
        row![
            metric.metric.to_string(),
            base,
            new,
            ratio(metric.ratio),
            Cell::from(interval).drawn(drawing),
            result
        ]
    };
    let columns = [Column::text("metric")].into_iter().chain(["base", "new", "ratio"].map(Column::number));
    let table = Table::new(
        columns.chain(["95 % interval", "result"].map(Column::text)),
        comparison.metrics.iter().map(row),
    );
    let method = format!(
        "The ratio is new divided by base (Hodges-Lehmann); the shaded band is noise, up to {:.1} %. A metric has changed if the \
         difference is significant (Mann-Whitney, with Holm’s correction) and the whole interval lies outside the band. It is unchanged \
         if the whole interval lies inside. It stays undecided if a run is invalid, or if the load generator limited the side that seems \
         no better. Errors in every run of only one side need no test. n/a: too few runs, or a value is zero or infinite.",
        noise * 100.0
    );
    let title = match comparison.trials {
        (1, 1) => "One run on each side".to_owned(),
        (base, new) => format!("Medians of {base} and {}", count(new, "run")),
    };
    Section::new("metrics", title).table(table.styled("data metrics")).at(Depth::Page).remarks([method])
}

/// Each check that has failed on the new side, in the words of the first run in which it has.
fn failed_checks(all: &[CheckComparison], new: &[RecordedRun], place: Place<'_>) -> Section {
    let failures = [CheckStatus::Violation, CheckStatus::Liveness, CheckStatus::NotPromised];
    let rows = all.iter().filter_map(|compared| {
        new.iter().find_map(|run| {
            let mut checks = run.run.verdict.as_ref()?.checks.iter();
            let check =
                checks.find(|check| check.name == compared.name && failures.contains(&check.status))?;
            let page = place.link(&run.folder.origin().join(REPORT_FILE));
            Some(row![
                &check.name,
                check.detail.lines().next().unwrap_or_default(),
                Cell::from(&run.label).link(page)
            ])
        })
    });
    let table = Table::new(["failed check", "finding", "in run"].map(Column::text), rows);
    Section::new("failed", "").at(Depth::Full).table(table)
}

fn check_table(all: &[CheckComparison]) -> Section {
    let cell = |tally: &Tally| {
        let (tone, number, word) = match tally {
            Tally { broken: 1.., .. } => (Tone::Bad, tally.broken, "failed"),
            Tally { undecided: 1.., .. } => (Tone::Warning, tally.undecided, "inconclusive"),
            Tally { passed: 1.., .. } => (Tone::Good, tally.passed, "pass"),
            _ => return Cell::from("skipped"),
        };
        Cell::badge(tone, word).aside(format!("in {number} of {}", format::plural(tally.runs(), "run")))
    };
    let rows = all.iter().map(|check| row![&check.name, cell(&check.base), cell(&check.new)]);
    Section::new("checks", "Checks")
        .at(Depth::Page)
        .table(Table::new(["check", "base", "new"].map(Column::text), rows))
}
