//! The bugs and the scenarios that are to be scored.

use std::path::PathBuf;

use runner::Engine;
use scenario::INCLUDED;

use super::{Card, EPISODES_SCENARIO, GENERIC_SCENARIO, cards};
use crate::OnNote;
use crate::selection::{self, Conditions, SelectedScenario, checkout_folder};

/// The bugs with these names, or without any all that the simulator can find. Returns the reason if one cannot be tried.
pub fn select_mutants(only: &[String]) -> Result<Vec<Card>, String> {
    let cards = cards();
    for id in only {
        let card = cards.iter().find(|card| card.id == *id);
        let card = card.ok_or_else(|| format!("no such bug: {id}; chaos/mutants/cards.yaml lists them"))?;
        if let Some(why) = &card.left_out {
            return Err(format!("{id} is not available: {why}"));
        }
        if !card.is_for_checks() {
            let advice = "use `loadgen compare` as shown in chaos/mutants/score.md";
            return Err(format!("{id} only makes the store slow, which no check can detect: {advice}"));
        }
        if card.on_processes {
            let scenario = card.scenario.as_deref().unwrap_or_default();
            return Err(format!(
                "{id} requires real processes: run `chaos run {scenario} --node-arg=--mutant={id}`"
            ));
        }
        if let Some(test) = &card.test {
            return Err(format!("no scenario can trigger {id}; a test in {test}.rs of the store finds it"));
        }
    }
    let is_selected = |card: &Card| match only {
        [] => card.is_simulated(),
        _ => only.contains(&card.id),
    };
    Ok(cards.into_iter().filter(is_selected).collect())
}

/// The scenarios in a directory, or else those of a checkout, or else the built-in ones. Returns error messages.
pub fn select_scenarios(
    folder: Option<PathBuf>,
    on_note: OnNote<'_>,
) -> Result<Vec<SelectedScenario>, Vec<String>> {
    let paths = match folder.or_else(checkout_folder) {
        Some(folder) => vec![folder],
        None => INCLUDED.iter().map(|one| PathBuf::from(one.name)).collect(),
    };
    let conditions = Conditions { engine: Engine::Sim, ..Conditions::default() };
    let (mut selected, mut errors) = selection::select_scenarios(&paths, &conditions, on_note);
    // The directory may come from an earlier release, which lacks this scenario.
    if selected.iter().all(|one| one.scenario.name.value != EPISODES_SCENARIO) {
        let (episodes, more_errors) =
            selection::select_scenarios(&[EPISODES_SCENARIO.into()], &conditions, on_note);
        selected.extend(episodes);
        errors.extend(more_errors);
    }
    let has = |name| selected.iter().any(|one| one.scenario.name.value == name);
    if !errors.is_empty() || !has(GENERIC_SCENARIO) {
        errors.push(format!(
            "error: --scenarios must name a directory with the built-in scenarios, among them {GENERIC_SCENARIO}"
        ));
        return Err(errors);
    }
    Ok(selected)
}
