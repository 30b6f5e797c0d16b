//! The mutation score: which planted bugs were caught, by scenario and by check.
//!
//! Bugs that were not tested are shown as such, not as missed.

use std::collections::BTreeSet;

use maud::{Html, html};
use record::statistics::told_share;
use record::{Aim, MutantRuns, MutantScore, MutantTrials, format};

use super::chart::{
    self,
    Column::{Number, Text},
};

/// The section of an index.
pub(super) fn section(score: &MutantScore) -> Html {
    let names = |list: &dyn Fn(&MutantTrials) -> Vec<String>| -> Vec<String> {
        let all = score.mutants.iter().flat_map(|mutant| &mutant.scenarios);
        all.flat_map(list).collect::<BTreeSet<_>>().into_iter().collect()
    };
    let scenarios = names(&|trials| vec![trials.scenario.clone()]);
    let checks = names(&|trials| trials.checks.keys().cloned().collect());
    let caught = |aim| {
        let (caught, all) = score.caught(aim);
        told_share(caught, all)
    };
    html! {
        section id="mutants" {
            h2 { "Planted bugs" }
            p { "Bugs that were built into the store on purpose, one at a time, to see whether the tests find them." }
            p {
                "Caught by generic scenarios: " strong { (caught(Aim::Generic)) } ". By targeted scenarios: "
                strong { (caught(Aim::Aimed)) } ". False positives in control runs: "
                strong { (score.alarms) " of " (format::grouped(score.controls)) } "."
                @if score.caught(Aim::Outside).1 > 0 {
                    " From the outside only, as with a real cluster: " strong { (caught(Aim::Outside)) } "."
                }
            }
            p.muted {
                "Generic and targeted scenarios that missed a bug got more runs while there was time; those from the outside did not. \
                 Operations to detection: the median of the runs that caught the bug, without those that missed it."
            }
            (chart::table("data matrix", &[
                Text("bug"), Text("description"), Number("detection rate"), Number("operations to detection"),
            ], &html! {
                @for mutant in &score.mutants { (row(mutant)) }
            }))
            (matrix("Detections by scenario", &scenarios, &score.mutants, by_scenario, "none"))
            // A check is not expected to find every bug.
            (matrix("Detections by check", &checks, &score.mutants, by_check, "muted"))
            p.muted {
                "Recorded " (score.started_at) " by " code { (score.command.join(" ")) } ". The detection rate is that of a single run of a \
                 generic scenario, or of a targeted one if there are none, with its 95 % interval (Wilson)."
            }
        }
    }
}

fn row(mutant: &MutantRuns) -> Html {
    let generic = mutant.trials(Aim::Generic).any(|trials| trials.runs > 0);
    let aim = if generic { Aim::Generic } else { Aim::Aimed };
    let trials: Vec<&MutantTrials> = mutant.trials(aim).collect();
    let sum = |of: fn(&MutantTrials) -> u64| trials.iter().map(|trials| of(trials)).sum::<u64>();
    let soonest = trials.iter().filter_map(|trials| trials.operations).min();
    html! {
        tr {
            th scope="row" { (mutant.id) }
            td.text { (mutant.bug) }
            td.number {
                (told_share(sum(|trials| trials.caught), sum(|trials| trials.runs)))
                @if !generic { div.muted { "targeted" } }
            }
            td.number { (chart::or_dash(soonest, format::grouped)) }
        }
    }
}

/// Runs that caught the bug, and all runs; `None` if there were none.
type Cell = Option<(u64, u64)>;

fn by_scenario(mutant: &MutantRuns, scenario: &str) -> Cell {
    let trials =
        mutant.scenarios.iter().filter(|trials| trials.scenario == scenario && trials.aim != Aim::Outside);
    total(trials.map(|trials| (trials.caught, trials.runs)))
}

fn by_check(mutant: &MutantRuns, check: &str) -> Cell {
    let count = |trials: &MutantTrials| trials.checks.get(check).copied().unwrap_or(0);
    total(mutant.scenarios.iter().map(|trials| (count(trials), trials.runs)))
}

fn total(cells: impl Iterator<Item = (u64, u64)>) -> Cell {
    let (caught, runs) = cells.fold((0, 0), |sum, cell| (sum.0 + cell.0, sum.1 + cell.1));
    (runs > 0).then_some((caught, runs))
}

fn matrix(
    title: &str,
    columns: &[String],
    mutants: &[MutantRuns],
    cell: fn(&MutantRuns, &str) -> Cell,
    missed: &str,
) -> Html {
    html! {
        h3 { (title) }
        div.scroll { table.data.matrix {
            thead { tr {
                th scope="col" { "bug" }
                @for column in columns { th scope="col" { (column.replace('_', " ")) } }
            } }
            tbody { @for mutant in mutants {
                tr {
                    th scope="row" { (mutant.id) }
                    @for column in columns { (shaded(cell(mutant, column), missed)) }
                }
            } }
        } }
    }
}

/// A cell whose colour shows the share of detections; `missed` is the class for none.
fn shaded(cell: Cell, missed: &str) -> Html {
    let Some((caught, runs)) = cell else {
        return html! { td.number { span.muted { "–" } } };
    };
    let class = match caught {
        0 => missed,
        _ if caught == runs => "all",
        _ => "some",
    };
    html! { td.number.(class) { (caught) "/" (runs) } }
}
