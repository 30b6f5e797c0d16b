//! Which column is fastest, which is back first, and which loses data. There is no single score.

use record::{ThresholdUnit, format};

use super::{Estimate, Figures};
use crate::view::cost::{LOST_WRITES, WITHOUT_WRITE};

/// With fewer runs, their range says too little about the next one.
const RUNS_MIN: usize = 3;
/// A column leads another if its whole interval is better by this factor,
const FACTOR: f64 = 1.2;
/// and a time also by this many nanoseconds, below which a wait is no outage.
const TIME_MARGIN: f64 = 1e8;

/// If more columns share the lead, an answer names the others.
const NAMES_MAX: usize = 3;

/// The questions that the figures answer, each with the lines of its answer. Empty for one column.
pub(crate) fn answers(figures: &Figures<'_>) -> Vec<(&'static str, Vec<String>)> {
    let peaks = Vec::from_iter(figures.speeds.iter().map(|speed| speed.peak));
    let outages = figures.faults.iter().filter_map(|row| {
        let times = Vec::from_iter(row.cells.iter().map(|cell| cell[WITHOUT_WRITE]));
        Some(format!("{}: {}", figures.name_of(row), best(figures, &times)?))
    });
    let answers = [
        ("Highest throughput", Vec::from_iter(best(figures, &peaks))),
        ("Shortest time without a write", outages.collect()),
        ("Acknowledged writes lost", losses(figures)),
    ];
    answers
        .into_iter()
        .filter(|(_, lines)| figures.columns.len() > 1 && !lines.is_empty())
        .collect()
}

/// The best column, or those that no other is clearly better than; `None` unless two have a value.
fn best(figures: &Figures<'_>, estimates: &[Option<Estimate<'_>>]) -> Option<String> {
    let named = figures.columns.iter().zip(estimates);
    let named =
        Vec::from_iter(named.filter_map(|(column, estimate)| Some((column.name.as_str(), (*estimate)?))));
    let (unbeaten, beaten): (Vec<_>, Vec<_>) = named
        .iter()
        .partition(|(_, own)| !named.iter().any(|(_, other)| is_clearly_better(other, own)));
    let listed = |columns: &[&(&str, Estimate<'_>)]| {
        let each = columns
            .iter()
            .map(|(name, estimate)| format!("{name} ({})", estimate.value()));
        Vec::from_iter(each).join(" and ")
    };
    let repeated = named.iter().filter(|(_, estimate)| estimate.runs >= RUNS_MIN);
    Some(match unbeaten.len() {
        _ if named.len() < 2 => return None,
        1 => listed(&unbeaten),
        _ if repeated.count() < 2 => format!("too few runs to tell; that needs {RUNS_MIN} of each"),
        ..=NAMES_MAX => format!("no clear difference between {}", listed(&unbeaten)),
        _ if beaten.is_empty() => "no clear difference".to_owned(),
        _ => format!("no clear difference between all but {}", listed(&beaten)),
    })
}

pub(super) fn is_clearly_better(one: &Estimate<'_>, other: &Estimate<'_>) -> bool {
    let (lower, higher, margin) = match one.unit {
        ThresholdUnit::PerSecond => (other, one, 0.0),
        _ => (one, other, TIME_MARGIN),
    };
    one.runs.min(other.runs) >= RUNS_MIN && !lower.is_lower_bound && lower.high * FACTOR + margin < higher.low
}

/// A line for each column that has lost writes, and one for the others.
fn losses(figures: &Figures<'_>) -> Vec<String> {
    let (mut lines, mut whole, mut unknown) = (Vec::new(), Vec::new(), Vec::new());
    for (number, column) in figures
        .columns
        .iter()
        .enumerate()
        .filter(|_| !figures.faults.is_empty())
    {
        let counts = Vec::from_iter(
            column
                .runs
                .iter()
                .flat_map(|run| &run.costs)
                .map(|cost| cost.lost_writes),
        );
        let lost: u64 = counts.iter().flatten().sum();
        let has_every_row = figures
            .faults
            .iter()
            .all(|row| row.cells[number][LOST_WRITES].is_some());
        if lost > 0 {
            let faults = format::count(counts.len(), "fault");
            let losing = counts.iter().filter(|count| **count > Some(0)).count();
            lines.push(format!(
                "{}: {} in all, by {losing} of {faults}",
                column.name,
                format::grouped(lost)
            ));
        } else if has_every_row && counts.iter().all(Option::is_some) {
            whole.push(column.name.as_str());
        } else {
            unknown.push(column.name.as_str());
        }
    }
    if whole.len() == figures.columns.len() {
        return vec!["none, by any store".to_owned()];
    }
    for (what, names) in [
        ("none", whole),
        ("none seen, but not counted for every fault", unknown),
    ] {
        lines.extend((!names.is_empty()).then(|| format!("{}: {what}", names.join(", "))));
    }
    lines
}
