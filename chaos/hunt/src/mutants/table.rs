//! The score as a Markdown page.

use std::fmt::Write as _;
use std::time::Duration;

use record::statistics::told_share;
use record::{Aim, EvidenceLevel, MutantRuns, MutantScore, MutantTrials};
use server::mutants::Mutant;

use super::card::{Card, Class};
use super::levels::{LevelScore, Set};
use super::results::Results;

const HEAD: &str = "# The score of planted bugs

`chaos mutants --table` writes this file. [Results](../docs/results.md#planted-bugs) explains the method.

Each share has its 95 % confidence interval (Wilson). Runs have consecutive seeds, by default from 1.
";

const SCENARIOS: &str = "The random mix and the scenario designed for a bug run with all checks, among them those of the internal state of \
    simulated nodes. The random mix also runs as a black box, without these, but with indexes and samples. A bug that the first runs missed \
    gets more while the budget lasts, and its rate is then only an order of magnitude.";

/// The complete page for a score and the cards of its bugs.
pub fn page(results: &Results, cards: &[Card]) -> String {
    let score = &results.scenarios;
    let command = score.command.iter().skip(1).map(String::as_str);
    let command: Vec<&str> =
        ["cargo run --release -p chaos --features mutants --"].into_iter().chain(command).collect();
    let mut text = format!(
        "{HEAD}\nRecorded {} on commit {} by `{}`.\n\n{}",
        score.started_at,
        score.commit.as_deref().unwrap_or("unknown"),
        command.join(" "),
        results.summary().replace('\n', "  \n")
    );
    let lines = reports::index::mutants::summary(score).into_iter();
    text.extend(lines.map(|(label, share)| format!("{label}: {share}.  \n")));
    text.extend(results.episodes.as_ref().map(by_level));
    if !score.mutants.is_empty() {
        text += &by_scenario(score, cards);
    }
    text + &unmeasured(cards)
}

/// For each bug and level, the first run of episodes that found it.
fn by_level(score: &LevelScore) -> String {
    let levels: Vec<&str> = score.limits.levels().map(EvidenceLevel::as_str).collect();
    let example = score.bugs.iter().find_map(|bug| {
        let level = score.limits.levels().next()?;
        let arguments = score.arguments(level, bug.found.get(level.as_str())?.seed);
        let command = format!(
            "WHITEWATER_MUTANT={} cargo run --release -p chaos --features mutants -- {arguments}",
            bug.id
        );
        Some(format!("\nThis repeats the run that found {}: `{command}`.\n", bug.id))
    });
    let mut text = format!(
        "{}\n| bug | description | {} |\n|---|---|{}\n",
        example.unwrap_or_default(),
        levels.join(" | "),
        "---|".repeat(levels.len())
    );
    for bug in &score.bugs {
        let note = match bug.set {
            Set::Known | Set::Studied => "",
            Set::HeldOut => " (held out)",
        };
        let _ = writeln!(text, "| {}{note} | {} | {} |", bug.id, bug.bug, score.row(bug).join(" | "));
    }
    text
}

fn by_scenario(score: &MutantScore, cards: &[Card]) -> String {
    let mut text = format!("\n{SCENARIOS}\n");
    text += "\n| bug | description | class | random mix | random mix, black box | designed scenario | operations until found |\n|---|---|---|---|---|---|---|\n";
    for runs in &score.mutants {
        let card = cards.iter().find(|card| card.id == runs.id);
        let class = card.map_or("", |card| card.class.name());
        let generic = runs.trials(Aim::Generic).next();
        let operations = generic.and_then(|trials| trials.operations);
        let _ = writeln!(
            text,
            "| {} | {} | {class} | {} | {} | {} | {} |",
            runs.id,
            runs.bug,
            generic.map_or_else(|| "not tried".to_owned(), chance),
            runs.trials(Aim::Outside).next().map_or_else(|| "not tried".to_owned(), chance),
            aimed(runs),
            operations.map_or_else(|| "–".to_owned(), record::format::grouped),
        );
    }
    text
}

/// The sections after the score, which depend only on the cards.
fn unmeasured(cards: &[Card]) -> String {
    let mut text = not_drawn(cards);
    text += &on_processes(cards);
    text += &in_tests(cards);
    text += &performance(cards);
    text += &harmless(cards);
    text += "\n## Origins\n\n[`cards.yaml`](cards.yaml) names the systems in which each bug was found, and what has to happen before it \
        shows. These bugs have limits:\n\n";
    for card in cards {
        if let Some(why) = &card.left_out {
            let _ = writeln!(text, "* **{}** is left out: {why}.", card.id);
        }
        if let Some(why) = &card.out_of_reach {
            let _ = writeln!(text, "* **{}** is out of reach of clients: {why}.", card.id);
        }
    }
    text
}

/// Bugs that the random mix cannot find.
fn not_drawn(cards: &[Card]) -> String {
    let rare = cards.iter().filter(|card| card.rare && card.is_simulated());
    let rare: Vec<&str> = rare.map(|card| card.id.as_str()).collect();
    format!(
        "\n## Found only by a designed scenario\n\nThe random mix never draws the fault that these bugs need, so it does not try them: {}.\n",
        rare.join(", ")
    )
}

/// Changes that are no bugs.
fn harmless(cards: &[Card]) -> String {
    let mut text = "\n## Harmless changes\n\nThese changes are correct, so no check may report them. They are planted in control runs, where a failed check counts as \
        a false alarm.\n\n| change | description |\n|---|---|\n"
        .to_owned();
    for card in cards.iter().filter(|card| card.class == Class::Equivalent) {
        let change = card.mutant().map(Mutant::description).unwrap_or_default();
        let _ = writeln!(text, "| {} | {change} |", card.id);
    }
    text
}

/// Bugs in code that the simulator replaces.
fn on_processes(cards: &[Card]) -> String {
    let mut text = "\n## Found with real processes\n\nThese bugs are in the handshake and discovery of nodes, which the simulator replaces. A test runs the scenario of each with real \
        processes, and one of the checks has to fail. To repeat it, use a build with planted bugs: `chaos run chaos/scenarios/old-backup.yaml \
        --node-arg=--mutant=M48`.\n\n| bug | description | scenario | checks |\n|---|---|---|---|\n"
        .to_owned();
    for card in cards.iter().filter(|card| card.on_processes) {
        let bug = card.mutant().map(Mutant::description).unwrap_or_default();
        let scenario = card.scenario.as_deref().unwrap_or_default();
        let _ = writeln!(text, "| {} | {bug} | {scenario} | {} |", card.id, card.checks.join(", "));
    }
    text
}

/// Bugs that only tests of the store find.
fn in_tests(cards: &[Card]) -> String {
    let mut text = "\n## Found by tests of the store\n\nNo scenario creates the conditions of these bugs. A test of the store does, and shows the damage with the bug planted. \
        `cargo test` and `cargo test-cluster` run them.\n\n| bug | description | test |\n|---|---|---|\n"
        .to_owned();
    for card in cards {
        if let Some(test) = &card.test {
            let bug = card.mutant().map(Mutant::description).unwrap_or_default();
            let _ = writeln!(text, "| {} | {bug} | `{test}.rs` |", card.id);
        }
    }
    text
}

/// Bugs that only a benchmark finds.
fn performance(cards: &[Card]) -> String {
    let mut text = "\n## Found by benchmarks\n\nThese bugs only make the store slower, so no check can find them. A comparison of six alternating runs with and without the bug \
        can. It reported a regression for each of them on the date given:\n\n```\ncargo run --release -p loadgen --features mutants -- compare --target raft --target raft \
        --new-node-arg=--mutant=P1 -- OPTIONS\n```\n\n| bug | description | options | result |\n|---|---|---|---|\n"
        .to_owned();
    for card in cards.iter().filter(|card| !card.is_for_checks()) {
        let bug = card.mutant().map(Mutant::description).unwrap_or_default();
        let _ = writeln!(text, "| {} | {bug} | `{}` | {} |", card.id, card.load, card.measured);
    }
    text
}

fn aimed(runs: &MutantRuns) -> String {
    let scenarios = runs.trials(Aim::Aimed).map(|trials| format!("{}: {}", trials.scenario, chance(trials)));
    scenarios.collect::<Vec<_>>().join("<br>")
}

/// `12 of 20 (39 % to 78 %), after 4.1 s, seed 3`
fn chance(trials: &MutantTrials) -> String {
    let time = trials.time.map_or_else(String::new, |time| {
        format!(", after {:.1} s", Duration::from_nanos(time).as_secs_f64())
    });
    let seed = trials.seed.map_or_else(String::new, |seed| format!(", seed {seed}"));
    told_share(trials.caught, trials.runs) + &time + &seed
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `chaos mutants --table` would overwrite such text. `UPDATE_GOLDEN=1` rewrites all but the score.
    #[test]
    fn the_page_has_no_text_that_was_added_by_hand() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../mutants/score.md");
        let page = std::fs::read_to_string(path).expect("the page exists");
        let start = page.find("\nRecorded ").expect("a score");
        let end = page.find("\n## ").expect("sections after the score");
        let score = &page[start..end];
        for line in score.lines().filter(|line| !line.is_empty()) {
            let starts =
                ["Recorded ", "Found by ", "This repeats ", "Fewer runs", "False alarms: ", "|", SCENARIOS];
            assert!(starts.iter().any(|start| line.starts_with(start)), "{line}");
        }
        let expected = format!("{HEAD}{score}{}", unmeasured(&super::super::card::cards()));
        testkit::golden(path, &expected);
    }
}
