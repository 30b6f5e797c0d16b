//! The document of a benchmark, a sweep, or any other columns of runs.

use record::{Outcome, format};

use super::run::evidence_in;
use crate::document::{
    Cell, Column, Depth, Document, Fact, Finding, Headline, Place, Row, Section, Table, Tone,
};
use crate::row;
use crate::side_by_side::{self as runs, Estimate, Figures, INTERVALS, SideBySide, answers, offered};
use crate::view::cost::{LEGEND, LOST_WRITES, MEASURES};

impl SideBySide {
    /// It begins with what has not held, if anything, and with the answers: which store is fastest, is back first, and loses data.
    pub fn document(&self, place: Place<'_>) -> Document {
        let figures = Figures::of(self);
        let mut document = Document::new(self.title(), self.headline(&figures));
        document.kind.push(crate::index::OF_COLUMNS.to_owned());
        if self.columns.iter().any(|column| column.label.store.starts_with("raft ")) {
            document.kind.push("“raft” is its own store, and not for production".to_owned());
        }
        // The title has the names of the stores.
        let only = self.columns.first().filter(|_| self.columns.len() == 1);
        document.statements.extend(only.map(|column| format!("store: {}", column.label)));
        for (question, lines) in answers(&figures) {
            document.evidence.extend(Fact::lines(question, lines));
        }
        document.findings.extend(self.columns.iter().flat_map(|column| findings(column, place)));
        document.next.extend(
            self.command.first().map(|_| Fact::code("rerun", format::command(&self.command)).at(Depth::Full)),
        );
        let curves = crate::html::throughput_curves(&figures, place);
        document.add(Section::new("stores", "Stores").table(stores(&figures, place)).drawing(curves));
        document.add(speeds(&figures, place));
        document.add(costs(&figures, place, Depth::Brief));
        document.add(Section::new("notes", "Notes").notes(figures.notes()));
        document.add(method(self));
        document
    }

    /// The gravest verdict if a run has not passed, and else what was measured.
    fn headline(&self, figures: &Figures<'_>) -> Headline {
        let verdicts = Vec::from_iter(
            self.columns
                .iter()
                .flat_map(|column| column.verdicts().into_iter().map(move |same| (column, same))),
        );
        if let Some((_, gravest)) = verdicts
            .iter()
            .filter(|(_, same)| same.outcome > Outcome::Pass)
            .max_by_key(|(_, same)| same.outcome)
        {
            let alike = verdicts.iter().filter(|(_, same)| same.outcome == gravest.outcome);
            let counts = Vec::from_iter(alike.map(|(column, same)| format!("{}: {same}", column.name)));
            return Headline { reason: counts.join("; "), ..gravest.headline.clone() };
        }
        let runs = format::count(self.columns.iter().map(|column| column.runs.len()).sum::<usize>(), "run");
        let reason = match (&self.columns[..], &figures.speeds[..]) {
            ([_], [runs::Speed { peak: Some(peak), .. }]) => {
                format!("the highest throughput was {}, in {runs}", peak.value())
            }
            ([_], _) => runs,
            (columns, _) => format!("{runs} in {}", format::count(columns.len(), "column")),
        };
        let has_gap = |(column, speed): (&runs::Column, &runs::Speed<'_>)| {
            let has_load = column.runs.iter().any(|run| run.scenario().is_none());
            !column.failures.is_empty() || (has_load && speed.peak.is_none())
        };
        if self.columns.iter().zip(&figures.speeds).any(has_gap) {
            return Headline::new(
                Tone::Warning,
                "Incomplete",
                reason + "; the notes say what was not measured",
            );
        }
        let allowed = verdicts.iter().filter(|(_, same)| same.headline.tone == Tone::Allowed);
        let allowed = String::from_iter(allowed.map(|(column, same)| format!("; {}: {same}", column.name)));
        Headline::new(
            if allowed.is_empty() { Tone::Neutral } else { Tone::Allowed },
            "Measured",
            reason + &allowed,
        )
    }
}

/// One for each verdict of a store that is neither a pass nor allowed by its manual.
fn findings(column: &runs::Column, place: Place<'_>) -> Vec<Finding> {
    let failed = column.verdicts().into_iter().filter(|same| same.outcome > Outcome::Pass);
    Vec::from_iter(failed.map(|same| {
        let (run, page) = (same.first, same.first.page());
        let mut facts = vec![Fact::new("seen", format!("on {}: {same}", column.name))];
        facts.extend(
            run.conditions
                .manifest
                .as_ref()
                .map(|manifest| Fact::code("rerun", format::command(&manifest.command))),
        );
        facts.push(Fact::new("page", Cell::code(place.name(&page)).link(place.link(&page))));
        facts.extend(
            evidence_in(&run.folder, place, &same.headline.reason)
                .into_iter()
                .map(|fact| fact.at(Depth::Full)),
        );
        facts.extend(run.help.as_ref().map(|command| Fact::code("help", command)));
        Finding { headline: same.headline.clone(), facts, is_folded: false }
    }))
}

/// A value that leads to its run, and its interval.
fn figure(estimate: Option<Estimate<'_>>, place: Place<'_>) -> Cell {
    let Some(one) = estimate else { return "–".into() };
    let interval = one.interval().map(|interval| format!("({interval})"));
    Cell::from(one.value()).aside(interval.unwrap_or_default()).link(place.link(&one.run.page()))
}

/// What each store promises, whether that held, and how fast it is.
fn stores(figures: &Figures<'_>, place: Place<'_>) -> Table {
    let rows = figures.columns.iter().zip(&figures.speeds).map(|(column, speed)| {
        let promises = column.promises().map_or_else(Cell::default, |promises| match promises.allows.len() {
            0 => promises.holds.into(),
            count => Cell::folded(
                format!("{}, with {}", promises.holds, format::count(count, "exception")),
                &promises.allows,
            ),
        });
        let gravest = column.verdicts().into_iter().next().map_or_else(Cell::default, |same| {
            let answer = match same.headline.tone {
                Tone::Good => "held",
                Tone::Allowed => "held, with an exception",
                // The promises are about safety, which a missed deadline does not break.
                Tone::Bad if same.outcome == Outcome::Liveness => "did not recover",
                Tone::Bad => "did not hold",
                Tone::Warning | Tone::Neutral => "unknown",
            };
            Cell::badge(same.headline.tone, answer)
                .aside(format!("({same})"))
                .link(place.link(&same.first.page()))
        });
        row![&column.name, figure(speed.peak, place), promises, gravest, column.label.settings.join(", ")]
    });
    let columns = [
        Column::text("store"),
        Column::text("highest throughput"),
        Column::text("promises").at(Depth::Full),
        Column::text("verdict"),
        Column::text("settings"),
    ];
    Table::new(columns, rows).grouped()
}

fn speeds(figures: &Figures<'_>, place: Place<'_>) -> Section {
    let rows = figures.columns.iter().zip(&figures.speeds).flat_map(|(column, speed)| {
        speed.points.iter().map(move |point| {
            let p50 = if point.has_kept_up { figure(point.p50, place) } else { "fell behind".into() };
            row![
                &column.name,
                offered(point.offered),
                figure(Some(point.throughput), place),
                p50,
                figure(point.p99, place)
            ]
        })
    });
    let columns = ["store", "offered", "throughput", "p50", "p99"].map(Column::text);
    let section = Section::new("rates", "Latency at each rate").table(Table::new(columns, rows).grouped());
    section.at(Depth::Full).remarks([INTERVALS, "≥: the limit of the store was not reached."])
}

/// All measures of each fault, for each store.
pub(crate) fn costs(figures: &Figures<'_>, place: Place<'_>, depth: Depth) -> Section {
    let rows = figures.faults.iter().flat_map(|fault| {
        figures.columns.iter().zip(&fault.cells).map(move |(column, cells)| {
            let store = if figures.columns.len() > 1 { column.name.as_str() } else { "" };
            let mut row = row![figures.name_of(fault), store];
            row.cells.extend(cells.map(|cell| figure(cell, place)));
            let loses = cells[LOST_WRITES].is_some_and(|lost| lost.high > 0.0);
            Row { class: if loses { "loses".to_owned() } else { String::new() }, ..row }
        })
    });
    let measures = MEASURES.iter().map(|measure| {
        Column::text(measure.heading).at(if measure.is_main { Depth::Brief } else { Depth::Page })
    });
    let table = Table::new(["fault", "store"].map(Column::text).into_iter().chain(measures), rows).grouped();
    let section = Section::new("costs", "What each fault cost").at(depth).table(table).remarks([INTERVALS]);
    section.at(Depth::Page).remarks([LEGEND])
}

pub(super) fn method(all: &SideBySide) -> Section {
    let runs = all.columns.iter().flat_map(|column| &column.runs);
    let mut manifests = runs.filter_map(|run| run.conditions.manifest.as_ref());
    let syncs = manifests.clone().filter_map(|manifest| Some(manifest.machine.fsync_p50? as f64));
    let sync = record::statistics::median(&Vec::from_iter(syncs));
    let machine = manifests.next_back().map(|manifest| {
        let machine = &manifest.machine;
        let facts = [
            machine.cpu.clone(),
            machine.cores.map(|cores| format::count(cores, "core")),
            machine.memory_bytes.map(format::bytes),
            sync.map(|median| format!("median fdatasync {}", format::duration(median as record::Nanos))),
            machine.os.clone(),
            machine.hosts.first().map(|_| "the nodes ran on other hosts, which each run names".to_owned()),
        ];
        Fact::new("machine", Vec::from_iter(facts.into_iter().flatten()).join(", "))
    });
    Section::new("method", "Method")
        .at(Depth::Full)
        .facts(Fact::lines("runs", &all.method).into_iter().chain(machine))
}
