//! Which column is fastest, which is back first, and which loses data. There is no single score.

use record::{ThresholdUnit, format};

use super::{Estimate, Figures, Measured};
use crate::view::cost::{LOST_WRITES, WITHOUT_WRITE};
use crate::view::repeats;

/// With fewer runs, their range says too little about the next one.
const RUNS_MIN: usize = 3;
/// A column leads another if its whole interval is better by this factor,
const FACTOR: f64 = 1.2;
/// and a time also by this many nanoseconds, below which a wait is no outage.
const TIME_MARGIN: f64 = 1e8;

/// If more columns share the lead, an answer names the others.
const NAMES_MAX: usize = 3;

/// The questions that the figures answer, each with the lines of its answer.
pub(crate) fn answers(figures: &Figures<'_>) -> Vec<(&'static str, Vec<String>)> {
    let peaks = Vec::from_iter(figures.speeds.iter().map(|speed| speed.peak));
    let outages = figures.faults.iter().filter_map(|row| {
        let times = Vec::from_iter(row.cells.iter().map(|cell| cell[WITHOUT_WRITE]));
        Some((figures.name_of(row), best(figures, &times)?))
    });
    let outages = Vec::from_iter(outages);
    let outages = match &outages[..] {
        [(_, first), others @ ..] if !others.is_empty() && others.iter().all(|(_, other)| other == first) => {
            vec![format!("after every fault: {first}")]
        }
        _ => outages.iter().map(|(fault, best)| format!("{fault}: {best}")).collect(),
    };
    let answers = [
        ("Highest throughput", Vec::from_iter(best(figures, &peaks))),
        ("Shortest time without a write", outages),
        ("Acknowledged writes lost", losses(figures)),
    ];
    // The table of a single column lacks only the losses of faults that have no row.
    let is_wanted = figures.columns.len() > 1 || figures.rowless > 0;
    answers.into_iter().filter(|(_, lines)| is_wanted && !lines.is_empty()).collect()
}

/// The best column, or those that no other is clearly better than; `None` unless two have a value.
fn best(figures: &Figures<'_>, estimates: &[Option<Estimate<'_>>]) -> Option<String> {
    let named = figures.columns.iter().zip(estimates);
    let named =
        Vec::from_iter(named.filter_map(|(column, estimate)| Some((column.name.as_str(), (*estimate)?))));
    let (unbeaten, beaten): (Vec<_>, Vec<_>) =
        named.iter().partition(|(_, own)| !named.iter().any(|(_, other)| is_clearly_better(other, own)));
    let listed = |columns: &[&(&str, Estimate<'_>)]| {
        let each = columns.iter().map(|(name, estimate)| format!("{name} ({})", estimate.value()));
        Vec::from_iter(each).join(" and ")
    };
    let repeated = named.iter().filter(|(_, estimate)| estimate.runs >= RUNS_MIN);
    Some(match unbeaten.len() {
        _ if named.len() < 2 => return None,
        1 => listed(&unbeaten),
        _ if repeated.count() < 2 => format!("too few runs to tell; that needs {RUNS_MIN} of each"),
        ..=NAMES_MAX => format!("no clear difference between {}", listed(&unbeaten)),
        _ if beaten.is_empty() => "no clear difference".to_owned(),
        _ => format!("no clear best; worse: {}", listed(&beaten)),
    })
}

pub(super) fn is_clearly_better(one: &Estimate<'_>, other: &Estimate<'_>) -> bool {
    let (lower, higher, margin) = match one.unit {
        ThresholdUnit::PerSecond => (other, one, 0.0),
        _ => (one, other, TIME_MARGIN),
    };
    one.runs.min(other.runs) >= RUNS_MIN && !lower.is_lower_bound && lower.high * FACTOR + margin < higher.low
}

/// A line for each column that has lost writes, and then one for each kind of the others. Empty without faults.
fn losses(figures: &Figures<'_>) -> Vec<String> {
    const NONE: &str = "none";
    let (mut lines, mut others) = (Vec::new(), Vec::new());
    if figures.columns.iter().flat_map(|column| &column.runs).all(|run| run.costs.is_empty()) {
        return lines;
    }
    for (number, column) in figures.columns.iter().enumerate() {
        let runs = || column.runs.iter().filter(|run| !run.costs.is_empty());
        let counts = Vec::from_iter(runs().flat_map(|run| &run.costs).map(|cost| cost.lost_writes));
        let lost: u64 = counts.iter().flatten().sum();
        let has_every_row = figures.faults.iter().all(|row| row.cells[number][LOST_WRITES].is_some());
        let kind = if lost > 0 {
            let losing = counts.iter().filter(|count| **count > Some(0)).count();
            let (lost, faults) = (format::grouped(lost), format::count(counts.len(), "fault"));
            lines.push(format!("{}: {lost} in all, by {losing} of {faults}", column.name));
            continue;
        } else if counts.iter().all(Option::is_none)
            && column.verdicts().iter().any(|same| same.headline.tone != crate::document::Tone::Good)
        {
            "not counted by fault; see the verdicts"
        } else if counts.iter().all(Option::is_none) {
            "not measured"
        } else if !has_every_row || counts.contains(&None) {
            "none seen, but not counted for every fault"
        } else if runs().all(Measured::has_only_fresh_keys) {
            NONE
        } else {
            "none seen, but overwritten writes cannot be counted"
        };
        others.push((kind, column.name.as_str()));
    }
    if lines.is_empty() && others.iter().all(|(kind, _)| *kind == NONE) {
        return vec!["none in these runs".to_owned()];
    }
    let kinds = repeats::grouped(others, |(kind, _)| *kind).into_iter();
    lines.extend(kinds.map(|same| {
        format!("{}: {}", Vec::from_iter(same.iter().map(|(_, name)| *name)).join(", "), same[0].0)
    }));
    lines
}
