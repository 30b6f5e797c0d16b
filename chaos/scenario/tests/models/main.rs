//! The judge against the truth. A seed draws a model of a store, which either uses all the freedom that its promises give, or breaks one.
//! Its record goes to the real judge. The models share no logic with that.
//!
//! `WHITEWATER_ROUNDS` is the number of seeds, and `WHITEWATER_SEED` the first.

#![cfg(test)]

mod case;
mod clients;
mod cluster;
mod log;
mod run;
mod truth;

use std::collections::BTreeMap;

use record::Outcome;

use self::case::{Bug, Case, Harm, Model};
use self::run::{Misstatement, run};

/// Seeds that have shown a rare fault of the judge.
const RARE: [u64; 5] = [8942, 12789, 32721, 33500, 200_911];

/// A verdict, by the truth.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Score {
    Passed,
    SoundAndInconclusive,
    FalseAlarm,
    Caught,
    BrokenAndInconclusive,
    WrongPass,
    /// The bug has left nothing in the record that is sure to show it, so any verdict may be right.
    Hidden,
}

fn score(case: &Case, misstated: Option<Misstatement>) -> Score {
    let (verdict, is_shown) = run(case, misstated);
    match (case.bug.is_some(), verdict.outcome) {
        (false, Outcome::Pass) => Score::Passed,
        (false, Outcome::Inconclusive) => Score::SoundAndInconclusive,
        (false, _) => Score::FalseAlarm,
        (true, _) if !is_shown => Score::Hidden,
        (true, Outcome::Pass) => Score::WrongPass,
        (true, Outcome::Inconclusive) => Score::BrokenAndInconclusive,
        (true, _) => Score::Caught,
    }
}

/// The simplest form of a case that has its score, with the verdict.
fn shrunk(mut case: Case) -> String {
    let own = score(&case, None);
    while let Some(simpler) = case.simpler().into_iter().find(|simpler| score(simpler, None) == own) {
        case = simpler;
    }
    let (verdict, _) = run(&case, None);
    let proofs = verdict.checks.iter().filter_map(|check| Some(&check.witness.as_ref()?.sentence));
    let lines = Vec::from_iter(verdict.reason.lines().chain(proofs.map(String::as_str)));
    format!("{own:?}: {case:?}\n    {}: {}", verdict.outcome.name(), lines.join("\n    "))
}

#[test]
fn no_sound_model_is_accused_and_no_broken_promise_passes() {
    let (first, rounds) = (testkit::seed_or(0), testkit::rounds(2_000));
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let mut seeds = BTreeMap::<Score, Vec<u64>>::new();
    std::thread::scope(|scope| {
        let part = move |part| (first..first + rounds).chain(RARE).skip(part).step_by(threads);
        let scores =
            move |number| Vec::from_iter(part(number).map(|seed| (score(&Case::draw(seed), None), seed)));
        let parts = Vec::from_iter((0..threads).map(|number| scope.spawn(move || scores(number))));
        for (score, seed) in parts.into_iter().flat_map(|part| part.join().unwrap()) {
            seeds.entry(score).or_default().push(seed);
        }
    });
    let of = |score| seeds.get(&score).map_or(&[][..], Vec::as_slice);
    println!("{:?}", Vec::from_iter(seeds.iter().map(|(score, seeds)| (score, seeds.len()))));
    let wrong = [of(Score::FalseAlarm), of(Score::WrongPass)].concat();
    let shown = Vec::from_iter(wrong.iter().take(3).map(|seed| shrunk(Case::draw(*seed))));
    assert!(wrong.is_empty(), "{} wrong verdicts, such as:\n{}", wrong.len(), shown.join("\n"));
    for (undecided, decided) in
        [(Score::SoundAndInconclusive, Score::Passed), (Score::BrokenAndInconclusive, Score::Caught)]
    {
        let (undecided, all) = (of(undecided).len() as f64, (of(undecided).len() + of(decided).len()) as f64);
        // Four standard deviations allow for the luck of the draw.
        assert!(undecided <= 0.05 * all + 4.0 * (0.05 * all).sqrt(), "{undecided} of {all} are inconclusive");
    }
}

/// The first property needs every allowance, and the second needs its limits.
#[test]
fn a_judge_that_is_told_of_other_promises_fails() {
    use Harm::{ClockJump, Kill, PowerLoss, Stop};
    use Model::*;
    // A setting with a weaker and a stronger value, and the fault and the bug that tell them apart.
    for (model, name, weaker, stronger, harm, bug) in [
        (Majority, "loses", "kill-of-any", "kill-of-all", Kill, Bug::Loss),
        (Majority, "loses", "kill-of-all", "never", Kill, Bug::Loss),
        (Majority, "loses", "power-loss-of-majority", "never", PowerLoss, Bug::Loss),
        (Majority, "reads", "weak", "strong", Kill, Bug::StaleReads),
        (Majority, "level", "weak", "strong", Kill, Bug::OldSnapshots),
        (Majority, "leases", "wall-clock", "monotonic", ClockJump, Bug::TwoHolders),
        (Primary, "loses", "kill-of-leader", "never", Kill, Bug::Loss),
        (Buffer, "loses", "restart-of-any", "kill-of-any", Stop, Bug::Loss),
        (Buffer, "loses", "kill-of-any", "power-loss-of-any", Kill, Bug::Loss),
        (Buffer, "loses", "power-loss-of-any", "never", PowerLoss, Bug::Loss),
        (Quorums, "failover", "lossy", "safe", Kill, Bug::Loss),
        (Shards, "failover", "lossy", "safe", Kill, Bug::Loss),
    ] {
        let is_found = |truth, stated, bug: Option<Bug>, wrong| {
            let fits = |case: &Case| {
                (case.model, case.bug.as_ref().map(|(bug, _)| *bug)) == (model, bug)
                    && case.has(name, truth)
                    && case.faults.iter().any(|fault| fault.harm == harm)
            };
            (0..100_000)
                .map(Case::draw)
                .filter(fits)
                .take(200)
                .any(|case| score(&case, Some((name, stated))) == wrong)
        };
        assert!(
            is_found(weaker, stronger, None, Score::FalseAlarm),
            "{model:?} does not need {name}: {weaker}"
        );
        assert!(
            is_found(stronger, weaker, Some(bug), Score::WrongPass),
            "{model:?} does not need {name}: {stronger}"
        );
    }
}
