//! Shrinks a scenario with episodes: first its episodes, then their steps, the background, the groups of clients, and the lengths.
//!
//! Whether an episode shows a bug is a matter of timing, and starting a cluster takes longer than an episode. So an episode is tried several
//! times in one run: see `alone`.

#[cfg(test)]
mod tests;

use std::time::Duration;

use record::format::count;
use scenario::fault::episode::{Episode, Step};
use scenario::syntax::Time;
use scenario::{Faults, Scenario, Span, Spanned};
use serde_json::Value;

use super::Answer;
use super::search::Search;

/// How often an episode is repeated in a run of its own.
const TIMES: u32 = 5;
/// The time that is allowed for the recovery after an episode, in multiples of `T`. The run does not use what it does not need.
const RECOVERY: u32 = 10;

/// The scenarios with which a search may begin, in order: the `suspect` `alone`, and then all episodes up to the `last` that matters.
pub(super) fn starting_points(
    scenario: &Scenario,
    suspect: Option<usize>,
    last: Option<usize>,
) -> Vec<Scenario> {
    let mut prefix = scenario.clone();
    prefix.episodes.truncate(last.map_or(usize::MAX, |last| last + 1));
    let suspect = suspect.map(|suspect| suspect.min(last.unwrap_or(suspect)));
    let mut scenarios = suspect.map(|suspect| alone(&prefix, suspect)).unwrap_or_default();
    scenarios.push(prefix);
    scenarios
}

/// Scenarios with only the episode at `suspect`, and with only that and the one before it, which it may depend on. They are valid.
fn alone(scenario: &Scenario, suspect: usize) -> Vec<Scenario> {
    let Some(episode) = scenario.episodes.get(suspect) else {
        return Vec::new();
    };
    let repeated = Episode { times: Some(episode.repetitions().max(TIMES).into()), ..episode.clone() };
    let pair = suspect.checked_sub(1).map(|before| {
        let pair = scenario.episodes[before..=suspect].iter().cloned();
        pair.cycle().take(2 * TIMES.div_ceil(2) as usize).collect()
    });
    let failover_time = scenario.failover_time_or_nominal();
    let with_time_for = |episodes: Vec<Episode>| {
        let time =
            |one: &Episode| (one.longest(failover_time) + failover_time * RECOVERY) * one.repetitions();
        let needed = Duration::from_secs(episodes.iter().map(time).sum::<Duration>().as_secs() + 1);
        Scenario { duration: Span(needed).into(), ..with_episodes(scenario, episodes) }
    };
    let scenarios = [vec![repeated]].into_iter().chain(pair).map(with_time_for);
    scenarios.filter(is_valid).collect()
}

/// Finds the smallest scenario that still reproduces a failure, according to `reproduces`, which only gets valid ones. `scenario` is known
/// to do so. `suspect` is the episode during which it failed, if that is known.
pub(super) async fn smallest(
    scenario: Scenario,
    suspect: Option<usize>,
    mut reproduces: impl AsyncFnMut(&Scenario) -> Answer,
) -> Scenario {
    let guesses = suspect.filter(|_| scenario.episodes.len() > 1);
    let guesses = guesses.map(|suspect| alone(&scenario, suspect)).unwrap_or_default();
    let mut search =
        Search::new(
            scenario,
            async |scenario: &Scenario| {
                if is_valid(scenario) { reproduces(scenario).await } else { Answer::No }
            },
        );
    for guess in guesses {
        if guess.episodes.len() < search.best.episodes.len() && search.try_plan(guess).await {
            break;
        }
    }
    loop {
        let before = search.best.clone();
        search.remove_items(|all| all.episodes.clone(), with_episodes).await;
        search.remove_items(|all| all.faults.to_vec(), with_faults).await;
        for episode in 0..search.best.episodes.len() {
            let mut steady = search.best.clone();
            if steady.episodes[episode].load.take().is_some() {
                search.try_plan(steady).await;
            }
            // From the end, so that the earlier steps keep their indexes.
            for step in (0..search.best.episodes[episode].steps.len()).rev() {
                search.try_plan(without_step(&search.best, episode, step)).await;
            }
        }
        search.remove_items(|all| all.background.clone(), with_background).await;
        for group in (0..search.best.workload.groups.len()).rev() {
            let mut fewer = search.best.clone();
            fewer.workload.groups.remove(group);
            // Without groups, the scenario would have a different workload.
            if !fewer.workload.groups.is_empty() {
                search.try_plan(fewer).await;
            }
        }
        for episode in 0..search.best.episodes.len() {
            for step in 0..search.best.episodes[episode].steps.len() {
                while search.try_plan(with_half_length(&search.best, episode, step)).await {}
            }
        }
        if search.best == before {
            return search.best;
        }
    }
}

fn is_valid(scenario: &Scenario) -> bool {
    Scenario::parse("the smaller scenario", &scenario.to_yaml()).is_ok()
}

fn with_episodes(scenario: &Scenario, episodes: Vec<Episode>) -> Scenario {
    Scenario { episodes, ..scenario.clone() }
}

fn with_faults(scenario: &Scenario, faults: Vec<Spanned<scenario::fault::ListedFault>>) -> Scenario {
    Scenario { faults: Faults::Listed(faults), ..scenario.clone() }
}

fn with_background(scenario: &Scenario, background: Vec<Spanned<Step>>) -> Scenario {
    Scenario { background, ..scenario.clone() }
}

/// The scenario without one step. Steps that referred to it inherit its `with`, `during` and `after`.
fn without_step(scenario: &Scenario, episode: usize, step: usize) -> Scenario {
    let mut scenario = scenario.clone();
    let steps = &mut scenario.episodes[episode].steps;
    let removed = steps.remove(step).value;
    for other in steps.iter_mut().map(|other| &mut other.value) {
        if other.relations().any(|(_, id)| Some(id) == removed.id.as_ref()) {
            other.with.clone_from(&removed.with);
            other.during.clone_from(&removed.during);
            other.after.clone_from(&removed.after);
        }
    }
    scenario
}

/// The scenario with the length of one step halved; unchanged if the step has no length, or a short one.
fn with_half_length(scenario: &Scenario, episode: usize, step: usize) -> Scenario {
    let mut scenario = scenario.clone();
    if let Some(length) = &mut scenario.episodes[episode].steps[step].value.length {
        length.value = match length.value {
            // In tenths of T, or in tens of milliseconds.
            Time::Relative(thousandths @ 101..) => Time::Relative(thousandths.div_ceil(200) * 100),
            Time::Fixed(time) if time > Duration::from_millis(10) => {
                Time::Fixed(Duration::from_millis((time.as_millis() as u64).div_ceil(20) * 10))
            }
            short => short,
        };
    }
    scenario
}

/// `1 episode with 3 steps`, or `16 episodes with 40 steps`.
pub fn size(scenario: &Scenario) -> String {
    let (episodes, steps) = (scenario.episodes.len(), scenario.steps().count());
    let groups = match scenario.workload.groups.len() {
        0 => String::new(),
        groups => format!(", {} of clients", count(groups, "group")),
    };
    format!("{} with {}{groups}", count(episodes, "episode"), count(steps, "step"))
}

/// The background, and each episode with its roles and steps, one line for each. The steps are written as in a scenario.
pub fn outline(scenario: &Scenario) -> Vec<String> {
    fn line(value: &impl serde::Serialize) -> String {
        let written = flow(&serde_json::to_value(value).expect("a scenario can be serialized as JSON"));
        let inner = written.strip_prefix("{ ").and_then(|rest| rest.strip_suffix(" }"));
        inner.map_or_else(|| written.clone(), str::to_owned)
    }
    let background = scenario.background.iter();
    let mut lines: Vec<String> = background.map(|step| format!("background {}", line(step))).collect();
    for episode in &scenario.episodes {
        let mut title = format!("episode {}", episode.name.value);
        if episode.repetitions() > 1 {
            title += &format!(", {} times", episode.repetitions());
        }
        if !episode.roles.is_empty() {
            title += &format!(" ({})", line(&episode.roles));
        }
        lines.push(title);
        lines.extend(episode.load.iter().map(|load| format!("  load: {{ {} }}", line(load))));
        lines.extend(episode.steps.iter().map(|step| format!("- {}", line(step))));
    }
    lines
}

/// YAML in one line.
fn flow(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => format!("[{}]", items.iter().map(flow).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) if !fields.is_empty() => {
            let fields = fields.iter().map(|(name, value)| format!("{name}: {}", flow(value)));
            format!("{{ {} }}", fields.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}
