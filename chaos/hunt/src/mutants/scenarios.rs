//! The part of `chaos mutants` with the random mix and the designed scenarios.

use std::time::Instant;

use record::{Aim, MutantScore, MutantTrials, Outcome};

use super::cards;
use super::measure::{Event, Session};
use super::score::Bench;

/// Runs rounds while the budget lasts, and adds their results to the score.
pub(super) fn run(session: &Session<'_>, mut bench: Bench, score: &mut MutantScore) {
    let (options, started) = (session.options, Instant::now());
    while !session.is_over(started) {
        let tasks = bench.next_round(options.seed, options.seeds, options.controls);
        if tasks.is_empty() {
            break;
        }
        let work = |number| bench.run(tasks[number as usize]);
        let ended = session.simulate("planted bugs", tasks.len() as u64, started, work);
        for false_alarm in ended.into_iter().filter_map(|ended| bench.note(ended)) {
            (session.on_event)(Event::FalseAlarm(&false_alarm));
        }
    }
    (score.controls, score.alarms) = bench.controls();
    score.mutants = bench.runs();
}

/// A violation if a bug was missed or a control run failed, and inconclusive if time ran out.
pub(super) fn outcome(score: &MutantScore) -> Outcome {
    let has =
        |what: fn(&MutantTrials) -> bool| score.mutants.iter().flat_map(|runs| &runs.scenarios).any(what);
    if score.alarms > 0 || has(is_missed) || !unexpected_checks(score).is_empty() {
        Outcome::Violation
    } else if score.controls == 0 || has(|trials| trials.runs == 0) {
        Outcome::Inconclusive
    } else {
        Outcome::Pass
    }
}

/// A line for each bug that was not found as its card says.
pub(super) fn complaints(score: &MutantScore) -> String {
    format_missed(score) + &unexpected_checks(score)
}

/// Whether a scenario that should find the bug did not.
fn is_missed(trials: &MutantTrials) -> bool {
    trials.runs > 0 && trials.caught == 0 && matches!(trials.aim, Aim::Generic | Aim::Aimed)
}

/// Lists the bugs that a scenario missed, and those that were not tried in time.
fn format_missed(score: &MutantScore) -> String {
    let mut text = String::new();
    for runs in &score.mutants {
        let missed = runs.scenarios.iter().filter(|trials| is_missed(trials));
        let missed = missed
            .map(|trials| format!("{} ({})", trials.scenario, record::format::count(trials.runs, "run")));
        let missed: Vec<String> = missed.collect();
        if !missed.is_empty() {
            text += &format!("not caught: {} by {}: {}\n", runs.id, missed.join(", "), runs.bug);
        }
        if runs.scenarios.iter().any(|trials| trials.runs == 0) {
            text += &format!("not tried with every scenario, because time ran out: {}\n", runs.id);
        }
    }
    text
}

/// Lists bugs that their own scenario caught, but by none of the checks on their card.
fn unexpected_checks(score: &MutantScore) -> String {
    let cards = cards();
    let lines = score.mutants.iter().filter_map(|runs| {
        let card = cards.iter().find(|card| card.id == runs.id)?;
        let aimed = runs.trials(Aim::Aimed);
        let found: Vec<&str> = aimed.flat_map(|trials| trials.checks.keys().map(String::as_str)).collect();
        let is_expected = found.iter().any(|check| card.checks.iter().any(|named| named == check));
        (!found.is_empty() && !is_expected).then(|| {
            let (found, named) = (found.join(", "), card.checks.join(", "));
            format!("{} was caught by {found}, but its card names {named}\n", runs.id)
        })
    });
    lines.collect()
}
