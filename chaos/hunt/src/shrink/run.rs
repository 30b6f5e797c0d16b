//! Shrinks the scenario of a recorded run, for `chaos shrink` and for `chaos hunt`.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::Duration;

use judge::symptom::{Rate, Symptom};
use record::{EvidenceLevel, RunFolder};
use scenario::Scenario;
use serde_json::json;
use tokio::time::Instant;

use super::trials::{Example, TrialRunner};
use super::{Answer, Control, Event, Plan, Rule, Schedule, episodes, smallest};
use crate::recorded_run::RecordedRun;

/// Extra runs of the smallest scenario, which measure how often it reproduces the failure.
const FINAL_RUNS: u32 = 10;
/// The number of final runs in a hunt on real processes, which has less time.
const FINAL_RUNS_OF_HUNT: u32 = 5;
/// A quarter of the budget is reserved for the final runs.
const FINAL_BUDGET_DIVISOR: u32 = 4;

/// How much a search may take.
#[derive(Debug, Clone, Copy)]
pub struct Effort {
    /// Maximum number of runs for each scenario.
    pub tries: u32,
    pub budget: Duration,
    /// The first run may take this long, even beyond the budget: a search without one whole run has learnt nothing.
    pub first_run_max: Duration,
    /// In a hunt, the search has fewer final runs.
    pub is_part_of_hunt: bool,
    /// Whether a run is kept that misses a deadline in another check. That takes a deadline which is the store's own.
    pub keeps_missed_deadlines: bool,
}

/// How a search has ended.
pub enum Shrinking {
    Found(Box<Smallest>),
    /// Not even the first scenarios reproduced the failure, in this many runs with a verdict.
    NotReproduced {
        runs: u32,
        /// Whether a run ended with an error.
        had_errors: bool,
    },
}

/// The smallest scenario that was found.
pub struct Smallest {
    pub scenario: Scenario,
    /// Reproduction rates of the recorded scenario and of the smallest one.
    pub rates: (Rate, Rate),
    /// Why the search stopped early, if it did.
    pub stopped_because: Option<&'static str>,
    /// The command that runs the scenario.
    pub command: Vec<String>,
    /// The directory of a run that reproduced the failure.
    pub example: Option<PathBuf>,
    /// The content of `shrink.json`.
    pub document: serde_json::Value,
}

/// A scenario that reproduced the failure, and a run that did.
struct Candidate {
    scenario: Scenario,
    example: Option<Example>,
}

/// The result of the search.
struct Searched {
    smallest: Candidate,
    rates: (Rate, Rate),
    stopped_because: Option<&'static str>,
}

/// Returns the failure of a run, or an error message if it did not fail.
pub fn violation_of(recorded: &RecordedRun) -> Result<Symptom, String> {
    let run = recorded.folder.path().display();
    let level = recorded.scenario.scenario.demands.evidence();
    let is_left_out = |symptom: &Symptom| {
        let needed = symptom.checks.iter().map(|check| EvidenceLevel::of_check(check));
        needed.min().is_some_and(|needed| needed > level)
    };
    match recorded.symptom.clone() {
        Some(symptom) if symptom.is_violation() && is_left_out(&symptom) => Err(format!(
            "error: {run} ended as {symptom}, which `--evidence {level}` leaves out; repeat it with `chaos replay --evidence {level}`, and shrink that run if it fails"
        )),
        Some(symptom) if symptom.is_violation() => Ok(symptom),
        Some(symptom) => {
            Err(format!("error: {run} ended as {symptom}, so there is no violation to reproduce"))
        }
        None => Err(format!("error: {run} was killed before its verdict; repeat it with `chaos replay`")),
    }
}

/// Searches for the smallest scenario that fails like a recorded run, and writes it into a new directory with an example run.
pub async fn shrink_run(
    mut recorded: RecordedRun,
    symptom: &Symptom,
    folder: &Path,
    effort: Effort,
    control: Control<'_>,
) -> Result<Shrinking, Box<dyn Error>> {
    let folder = RunFolder::create(folder)?;
    // They take longer than the rest of a run.
    recorded.scenario.scenario.crash_states.take_if(|_| !symptom.is_of_crash_state());
    let (original, of) = (recorded.scenario.scenario.clone(), recorded.folder.path().to_owned());
    let mut trials = TrialRunner::new(recorded, symptom.clone(), folder.path().to_owned(), effort, control);
    let about =
        format!("The smallest scenario found that reproduces the failure of {}: {symptom}.", of.display());
    let Some(result) = search(&original, &about, effort, &mut trials).await? else {
        let (runs, had_errors) = (trials.decided_runs, trials.had_errors);
        drop(trials);
        // The directory stays if it has other violations.
        let _ = std::fs::remove_dir(folder.path());
        return Ok(Shrinking::NotReproduced { runs, had_errors });
    };
    let Candidate { mut scenario, example } = result.smallest;
    let seed = example.as_ref().map_or(trials.seed, |example| example.seed);
    scenario.seed = scenario.seed.map(|_| seed);
    let path = scenario.write_to(&folder)?;
    let command = trials.flags.command(path.display(), seed);
    let document = json!({
        "schema": 1,
        "kind": "shrink",
        // Lossy, because JSON strings are Unicode, but file names may not be.
        "of": of.to_string_lossy(),
        "found": symptom,
        "recorded": summary(&original, trials.recorded_rate),
        "smallest": summary(&scenario, result.rates.1),
        "unfinished": result.stopped_because,
        "runs": trials.runs,
        "command": command,
    });
    folder.write_file("shrink.json", format!("{document:#}\n").as_bytes())?;
    Ok(Shrinking::Found(Box::new(Smallest {
        example: trials.finish(&scenario, example).await?,
        scenario,
        rates: result.rates,
        stopped_because: result.stopped_because,
        command,
        document,
    })))
}

/// Finds a scenario to begin with and its reproduction rate, searches for smaller ones, and measures the result. Returns nothing if the
/// failure does not occur again.
async fn search(
    original: &Scenario,
    about: &str,
    effort: Effort,
    trials: &mut TrialRunner<'_>,
) -> Result<Option<Searched>, Box<dyn Error>> {
    let started = Instant::now();
    let (end, search_end) = (
        started + effort.budget,
        started + effort.budget / FINAL_BUDGET_DIVISOR * (FINAL_BUDGET_DIVISOR - 1),
    );
    let Some((first, rule, tries)) = first_reproduction(original, about, effort, trials, search_end).await?
    else {
        return Ok(None);
    };
    let scenario = first.scenario.clone();
    let mut accepted = vec![first];
    let mut failure = None;
    let (violation_at, suspect) = (trials.violation_at, trials.suspect);
    let mut reproduces = async |scenario: Scenario| {
        let tried = try_scenario(trials, scenario, tries, rule, search_end, &mut accepted).await;
        tried.unwrap_or_else(|error| {
            failure = Some(error);
            Answer::Stop
        })
    };
    if scenario.episodes.is_empty() {
        let (schedule, plan) = Schedule::of(&scenario);
        smallest(plan, violation_at, async |plan: &Plan| match schedule.scenario(plan, about) {
            Some(scenario) => reproduces(scenario).await,
            None => Answer::No,
        })
        .await;
    } else {
        let scenario = with_about(&scenario, about);
        episodes::smallest(scenario, suspect, async |smaller: &Scenario| reproduces(smaller.clone()).await)
            .await;
    }
    if let Some(failure) = failure {
        return Err(failure);
    }
    let stopped_because = trials
        .is_out_of_time(search_end)
        .then(|| if trials.is_interrupted() { "it was interrupted" } else { "time ran out" });
    let final_runs = if trials.is_deterministic {
        1
    } else if effort.is_part_of_hunt && !trials.is_simulated() {
        FINAL_RUNS_OF_HUNT
    } else {
        FINAL_RUNS
    };
    let last_accepted = accepted.last().map(|candidate| candidate.scenario.clone());
    let (smallest, rate) = confirm(trials, accepted, tries, final_runs, rule, end).await?;
    // The search went on from that scenario, so it has not tried everything that is smaller than this one.
    let was_misled = last_accepted.is_some_and(|scenario| scenario != smallest.scenario);
    let stopped_because =
        stopped_because.or(was_misled.then_some("a smaller scenario reproduced the failure only by chance"));
    Ok(Some(Searched { smallest, rates: (trials.recorded_rate, rate), stopped_because }))
}

/// The first scenario that reproduces the failure, among the [`episodes::starting_points`]. Also returns the rule for
/// smaller ones, and the number of runs that it rests on.
async fn first_reproduction(
    original: &Scenario,
    about: &str,
    effort: Effort,
    trials: &mut TrialRunner<'_>,
    until: Instant,
) -> Result<Option<(Candidate, Rule, u32)>, Box<dyn Error>> {
    let recorded = with_about(original, about);
    for scenario in episodes::starting_points(&recorded, trials.suspect, trials.last_relevant) {
        if trials.is_out_of_time(until) {
            break;
        }
        let is_recorded = scenario == recorded;
        trials.tell(Event::Starts { scenario: &scenario, is_recorded });
        let (rate, example) = trials.measure(&scenario, effort.tries, None, until).await?;
        if is_recorded {
            trials.recorded_rate = rate;
        }
        if let Some(rule) = Rule::from(rate) {
            trials.tell(Event::Reproduced(rate));
            return Ok(Some((Candidate { scenario, example }, rule, rate.runs)));
        }
    }
    Ok(None)
}

fn with_about(scenario: &Scenario, about: &str) -> Scenario {
    Scenario { about: about.to_owned(), ..scenario.clone() }
}

/// Measures how often the smallest scenario reproduces the failure. Few runs accepted it, which may have been luck: if it
/// does not reproduce the failure again, the one accepted before takes its place.
async fn confirm(
    trials: &mut TrialRunner<'_>,
    mut accepted: Vec<Candidate>,
    tries: u32,
    final_runs: u32,
    rule: Rule,
    until: Instant,
) -> Result<(Candidate, Rate), Box<dyn Error>> {
    trials.takes_fresh_seeds = true;
    loop {
        let mut candidate = accepted.pop().expect("the first scenario is never rejected");
        trials.tell(Event::Measures(&candidate.scenario));
        let (mut rate, example) = trials.measure(&candidate.scenario, tries, Some(rule), until).await?;
        let rejected = rule.decide(rate) == Some(false) || (rate.runs > 0 && rate.shown == 0);
        if rejected && !accepted.is_empty() {
            trials.tell(Event::Rejected(rate));
            continue;
        }
        let left = final_runs.saturating_sub(rate.runs);
        let (rest, newer) = trials.measure(&candidate.scenario, left, None, until).await?;
        candidate.example = newer.or(example).or(candidate.example);
        rate += rest;
        return Ok((candidate, rate));
    }
}

/// Runs a smaller scenario until the rule can decide, and adds it to the accepted ones if it reproduces the failure.
async fn try_scenario(
    trials: &mut TrialRunner<'_>,
    scenario: Scenario,
    tries: u32,
    rule: Rule,
    until: Instant,
    accepted: &mut Vec<Candidate>,
) -> Result<Answer, Box<dyn Error>> {
    let (rate, example) = trials.measure(&scenario, tries, Some(rule), until).await?;
    let is_kept = rule.decide(rate);
    if is_kept.is_none() && trials.is_out_of_time(until) {
        return Ok(Answer::Stop);
    }
    trials.tell(Event::Tried { scenario: &scenario, rate, is_kept });
    // Runs that fail with an error decide nothing.
    if is_kept != Some(true) {
        return Ok(Answer::No);
    }
    accepted.push(Candidate { scenario, example });
    Ok(Answer::Yes)
}

fn summary(scenario: &Scenario, rate: Rate) -> serde_json::Value {
    let duration: Duration = scenario.duration.0;
    let mut summary =
        json!({ "faults": scenario.expand().len(), "duration": duration.as_nanos() as u64, "shows": rate });
    if !scenario.episodes.is_empty() {
        summary["episodes"] = scenario.episodes.len().into();
        summary["steps"] = scenario.steps().count().into();
    }
    summary
}
