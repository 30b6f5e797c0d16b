//! The mutation score: which planted bugs were caught, by scenario and by check.
//!
//! Bugs that were not tested are shown as such, not as missed.

use std::collections::BTreeSet;

use record::statistics::{share_interval, told_share};
use record::{Aim, MutantRuns, MutantScore, MutantTrials, format};

use crate::document::{Cell, Column, Depth, Fact, Row, Section, Table, Tone};
use crate::row;

const LEGEND: &str = "These bugs were built into the store on purpose, one at a time. The random mix and the designed scenarios got more \
    runs for a bug that they had missed, while there was time; the black box did not. Detection rate: of a single run of the random mix, or \
    else of the designed scenario, with its 95 % interval (Wilson). Operations to detection: the median of the runs that caught the bug.";

/// The score in a few labelled lines; none if no scenario has run.
pub fn summary(score: &MutantScore) -> Vec<(&'static str, String)> {
    if score.mutants.is_empty() && score.controls == 0 {
        return Vec::new();
    }
    let share = |aim| {
        let (caught, all) = score.caught(aim);
        told_share(caught, all)
    };
    let (runs, controls) = (format::count(score.seeds, "run"), format::plural(score.controls, "run"));
    let found = |aim| format!("{}, {} of them in the first {runs}", share(aim), score.caught_at_first(aim));
    let highest = share_interval(score.alarms as f64, score.controls as f64).map_or(1.0, |share| share.high);
    vec![
        ("Found by the random mix", found(Aim::Generic)),
        ("Found by scenarios designed for them", found(Aim::Aimed)),
        ("Found by the random mix as a black box", format!("{} in {runs}", share(Aim::Outside))),
        (
            "False alarms",
            format!("{} in {controls} without a bug (at most {:.1} %)", score.alarms, highest * 100.0),
        ),
    ]
}

/// The score, and on a page a row for each bug.
pub fn sections(score: &MutantScore) -> [Section; 3] {
    let trials = || score.mutants.iter().flat_map(|mutant| &mutant.scenarios);
    let scenarios = BTreeSet::from_iter(trials().map(|trials| trials.scenario.as_str()));
    let checks = BTreeSet::from_iter(trials().flat_map(|trials| trials.checks.keys().map(String::as_str)));
    let (texts, numbers) = (["bug", "description"], ["detection rate", "operations to detection"]);
    let columns = texts.map(Column::text).into_iter().chain(numbers.map(Column::number));
    let recorded = format!("Recorded {} by `{}`.", score.started_at, score.command.join(" "));
    [
        Section::new("mutants", "Planted bugs")
            .facts(summary(score).into_iter().map(|(label, text)| Fact::new(label, text)))
            .at(Depth::Page)
            .table(Table::new(columns, score.mutants.iter().map(bug)))
            .remarks([LEGEND, recorded.as_str()]),
        matrix("scenario", &scenarios, score, |mutant, name| {
            let trials =
                mutant.scenarios.iter().filter(|one| one.scenario == name && one.aim != Aim::Outside);
            detections(trials.map(|one| (one.caught, one.runs)), Tone::Bad)
        }),
        // A check is not expected to find every bug.
        matrix("check", &checks, score, |mutant, name| {
            let trials = mutant.scenarios.iter();
            detections(
                trials.map(|one| (one.checks.get(name).copied().unwrap_or(0), one.runs)),
                Tone::Neutral,
            )
        }),
    ]
}

fn bug(mutant: &MutantRuns) -> Row {
    let is_generic = mutant.trials(Aim::Generic).any(|trials| trials.runs > 0);
    let (aim, aside) = if is_generic { (Aim::Generic, "") } else { (Aim::Aimed, "designed") };
    let sum = |of: fn(&MutantTrials) -> u64| mutant.trials(aim).map(of).sum::<u64>();
    let rate = Cell::from(told_share(sum(|trials| trials.caught), sum(|trials| trials.runs))).aside(aside);
    let soonest = mutant.trials(aim).filter_map(|trials| trials.operations).min();
    row![&mutant.id, &mutant.bug, rate, Cell::measured(soonest, format::grouped)]
}

fn matrix(
    by: &str,
    names: &BTreeSet<&str>,
    score: &MutantScore,
    cell: fn(&MutantRuns, &str) -> Cell,
) -> Section {
    let columns = names.iter().map(|name| Column::number(name.replace('_', " ")));
    let rows = score.mutants.iter().map(|mutant| {
        Row::from_iter(
            [Cell::from(&mutant.id)].into_iter().chain(names.iter().map(|name| cell(mutant, name))),
        )
    });
    let table = Table::new([Column::text("bug")].into_iter().chain(columns), rows);
    Section::new(format!("by-{by}"), format!("Detections by {by}")).at(Depth::Page).table(table)
}

/// The runs that caught a bug, of all runs. `missed` is the tone of none.
fn detections(trials: impl Iterator<Item = (u64, u64)>, missed: Tone) -> Cell {
    let (caught, runs) = trials.fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
    let tone = match caught {
        _ if runs == 0 => return "–".into(),
        0 => missed,
        _ if caught == runs => Tone::Good,
        _ => Tone::Warning,
    };
    Cell::badge(tone, &format!("{caught}/{runs}"))
}
