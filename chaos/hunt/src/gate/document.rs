//! The ending and the document of a gate.

use record::format::{self, count};
use record::{Ending, EndingKind, Nanos, Outcome, REPORT_FILE};
use reports::document::{
    Case, Cases, Cell, Column, Depth, Document, Fact, Headline, Place, Row, Section, Table, Tone,
};
use reports::row;

use super::{Answer, BASE, Estimate, NEW, Results, SIDES, ScenarioRun};

/// One thing that a gate decides.
struct Part {
    class: &'static str,
    name: String,
    /// Its rank among the others.
    outcome: Outcome,
    ending: Ending,
}

impl Part {
    fn of_speed(name: String, answer: Answer, reason: String) -> Part {
        // A build that is worse has the rank and the exit code of one that breaks a promise.
        let (outcome, kind) = match answer {
            Answer::Pass => (Outcome::Pass, EndingKind::Pass),
            Answer::Undecided => (Outcome::Inconclusive, EndingKind::Undecided),
            Answer::Worse => (Outcome::Violation, EndingKind::Worse),
        };
        let ending = Ending::new(kind, reason, outcome.exit_code());
        Part { class: "gate.speed", name, outcome, ending }
    }
}

impl Estimate {
    fn sentence(&self) -> String {
        let Estimate { figure, pairs, .. } = self;
        let Some(ratio) = self.ratio else {
            return format!("no pair of trials has measured the {figure}");
        };
        let bound = match (self.answer, self.at_least, self.at_most) {
            (Answer::Worse, Some(low), _) => format!("at least {low:.2}"),
            (Answer::Pass, _, Some(high)) => format!("at most {high:.2}"),
            _ => format!("undecided after {}", count(pairs, "pair")),
        };
        format!("the {figure} is {ratio:.2} times that of the base ({bound})")
    }
}

impl Results {
    /// The most severe first.
    fn parts(&self) -> Vec<Part> {
        let scenario = |run: &ScenarioRun| Part {
            class: "gate.scenarios",
            name: run.scenario.clone(),
            outcome: run.outcome,
            ending: Ending {
                reason: format!("{}: {}", run.scenario, run.ending.reason),
                ..run.ending.clone()
            },
        };
        let mut parts = Vec::from_iter(self.scenarios.iter().map(scenario));
        parts.extend(self.stopped.iter().map(|(outcome, why)| Part {
            class: "gate",
            name: "end".to_owned(),
            outcome: *outcome,
            ending: Ending::of_outcome(*outcome, false, why),
        }));
        // After a stop, what is undecided has had no chance.
        let is_told = |answer: Answer| self.stopped.is_none() || answer != Answer::Undecided;
        let figures = self.speed.figures.iter().filter(|one| is_told(one.answer));
        parts.extend(figures.map(|one| Part::of_speed(one.figure.to_string(), one.answer, one.sentence())));
        let (failed, answer) = (&self.speed.failed_trials, self.speed.answer_of_failures());
        if self.speed.pairs > 0 && is_told(answer) {
            let (new, base) = (count(failed[NEW].len(), "trial"), failed[BASE].len());
            let reason = format!("{new} of the new build failed, and {base} of the base");
            parts.push(Part::of_speed("failed trials".to_owned(), answer, reason));
        }
        parts.sort_by_key(|part| std::cmp::Reverse(part.outcome));
        parts
    }

    /// That of the most severe part. So it is a pass only if all are.
    pub fn ending(&self) -> Ending {
        let parts = self.parts();
        if let Some(worst) = parts.first().filter(|worst| worst.outcome != Outcome::Pass) {
            return worst.ending.clone();
        }
        let has_anomaly = parts.iter().any(|part| part.ending.kind == EndingKind::AllowedAnomaly);
        let reason = format!(
            "the new build has passed {}{}, and is within the limits after {} of trials",
            count(self.scenarios.len(), "scenario"),
            if has_anomaly { " with an anomaly that the base shows too" } else { "" },
            count(self.speed.pairs, "pair"),
        );
        Ending::of_outcome(Outcome::Pass, has_anomaly, &reason)
    }

    pub fn document(&self, place: Place<'_>) -> Document {
        let (ending, parts) = (self.ending(), self.parts());
        let mut document = Document::of_ending("gate", &ending);
        document.kind = vec!["gate between two builds".to_owned(), format!("seed {}", self.seed)];
        let builds = SIDES.iter().zip(&self.builds).map(|(side, build)| format!("{side}: {build}"));
        document.store = Some(Vec::from_iter(builds).join("; "));
        // The table has the figures that are undecided.
        let further = parts.iter().skip(1).filter(|part| part.outcome > Outcome::Inconclusive);
        document.statements.extend(further.map(|part| part.ending.headline().to_owned()));
        for run in self.scenarios.iter().filter(|run| !run.ending.is_good()) {
            let page = run.folder.join(REPORT_FILE);
            if page.is_file() {
                document
                    .next
                    .push(Fact::new("report", Cell::code(place.name(&page)).link(place.link(&page))));
            }
        }
        if ending.kind == EndingKind::Undecided {
            let advice = "give the trials more time with `--budget`, or after `--` a load that the base serves with ease";
            document.next.push(Fact::new("to decide", advice));
        }
        document.next.push(Fact::code("rerun", format::command(&self.command)).at(Depth::Full));
        document.sections.extend([self.list(place), self.figures()]);
        let cases = parts.into_iter().map(|part| Case::new(part.class, part.name, part.ending)).collect();
        document.tests.push(Cases { name: "gate".to_owned(), cases, ..Cases::default() });
        document
    }

    fn list(&self, place: Place<'_>) -> Section {
        let rows = self.scenarios.iter().map(|run| {
            let Headline { tone, word, reason } = Headline::from(&run.ending);
            let name = Cell::from(run.scenario.as_str()).link(place.link(&run.folder.join(REPORT_FILE)));
            row![name, Cell::badge(tone, &word.to_lowercase()), reason]
        });
        let columns =
            [Column::text("scenario"), Column::text("verdict"), Column::text("reason").at(Depth::Full)];
        Section::new("scenarios", "Scenarios on the new build").table(Table::new(columns, rows))
    }

    fn figures(&self) -> Section {
        let time = |time: Option<f64>| Cell::measured(time, |time| format::duration(time.round() as Nanos));
        let ratio = |ratio: Option<f64>| Cell::measured(ratio, |ratio| format!("{ratio:.2}"));
        let rows = self.speed.figures.iter().map(|one| {
            let answer = match one.answer {
                Answer::Pass => Cell::badge(Tone::Good, "pass"),
                Answer::Undecided => Cell::badge(Tone::Warning, "undecided"),
                Answer::Worse => Cell::badge(Tone::Bad, "worse"),
            };
            let ratios = [one.ratio, one.at_least, one.at_most, Some(one.figure.tolerance())].map(ratio);
            let cells = [Cell::from(one.figure.to_string()), time(one.base), time(one.new)];
            Row::from_iter(cells.into_iter().chain(ratios).chain([answer]))
        });
        let numbers = ["base", "new", "ratio", "at least", "at most", "tolerated"].map(Column::number);
        let columns = [Column::text("figure")].into_iter().chain(numbers).chain([Column::text("answer")]);
        let method = format!(
            "In {} of trials, a new cluster of each build got its operations in turns of 0.1 s, with `{}`. The ratio is that of the new build to the base. A \
             figure is worse if its ratio is above what is tolerated, and certainly above 1. To pass, it also has to rule out a clearly \
             higher ratio with 95 % confidence.",
            count(self.speed.pairs, "pair"),
            format::command(&self.load),
        );
        Section::new("speed", "Speed")
            .table(Table::new(columns, rows))
            .notes(self.speed.failed_trials.iter().filter_map(|reasons| reasons.first().cloned()))
            .at(Depth::Full)
            .remarks([method])
    }
}
