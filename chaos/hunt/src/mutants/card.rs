//! Descriptions of the planted bugs: the origin of each, and what must find it.

use serde::Deserialize;
use server::mutants::Mutant;

/// The effect of a bug on the users of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Class {
    /// Nodes disagree about committed entries.
    Safety,
    /// Acknowledged writes are lost in a crash or a power loss.
    Durability,
    /// Reads return stale values.
    Reads,
    /// The store stops making progress.
    Liveness,
    /// The store is only slower. A benchmark has to find it.
    Performance,
    /// A correct change, which no check may report.
    Equivalent,
}

impl Class {
    /// The name in `cards.yaml`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Class::Safety => "safety",
            Class::Durability => "durability",
            Class::Reads => "reads",
            Class::Liveness => "liveness",
            Class::Performance => "performance",
            Class::Equivalent => "equivalent",
        }
    }
}

/// The description of a planted bug.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Card {
    /// Identifier, for example `M07`.
    pub id: String,
    /// The effect of the bug.
    pub class: Class,
    /// The system that had the bug, and the report of it.
    pub source: String,
    /// The conditions under which the bug takes effect.
    #[serde(default)]
    pub needs: String,
    /// The scenario designed to find the bug.
    #[serde(default)]
    pub scenario: Option<String>,
    /// At least one of these checks must fail in that scenario.
    #[serde(default)]
    pub checks: Vec<String>,
    /// The bug needs a fault that the random mix never draws, so only the scenario above finds it.
    #[serde(default)]
    pub rare: bool,
    /// The bug is in code that the simulator replaces, so only real processes show it.
    #[serde(default)]
    pub on_processes: bool,
    /// The test file of the store that finds the bug, if no scenario can create its conditions.
    #[serde(default)]
    pub test: Option<String>,
    /// For performance bugs: the options of `loadgen run` with which a comparison finds it.
    #[serde(default)]
    pub load: String,
    /// For performance bugs: the result of that comparison.
    #[serde(default)]
    pub measured: String,
    /// Why this store cannot have the bug.
    #[serde(default)]
    pub left_out: Option<String>,
    /// The bug was planted after the episode generator was frozen, and without consulting the generator. It is scored separately.
    #[serde(default)]
    pub held_out: bool,
    /// The suite was improved after it had been scored on this held-out bug, so its score is no longer blind.
    #[serde(default)]
    pub(crate) studied: bool,
    /// Why no client is likely ever to see the bug. It still counts in the total.
    #[serde(default)]
    pub(crate) out_of_reach: Option<String>,
    /// `chaos mutants` tries the bug on real processes too.
    #[serde(default)]
    pub also_on_processes: bool,
}

impl Card {
    /// The planted bug, if this build contains it.
    pub(crate) fn mutant(&self) -> Option<Mutant> {
        Mutant::named(&self.id)
    }

    /// Whether checks, rather than a benchmark, have to find the bug.
    pub(crate) fn is_for_checks(&self) -> bool {
        self.class != Class::Performance
    }

    /// Whether simulated runs can find the bug.
    pub(crate) fn is_simulated(&self) -> bool {
        self.is_for_checks() && self.left_out.is_none() && !self.on_processes && self.test.is_none()
    }
}

/// All descriptions, in the order of `cards.yaml`.
///
/// # Panics
/// If the embedded `cards.yaml` is invalid, which a test rules out.
pub fn cards() -> Vec<Card> {
    serde_yaml::from_str(include_str!("../../../mutants/cards.yaml")).expect("a test parses the same file")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use scenario::Scenario;

    use super::*;

    #[test]
    fn every_bug_has_a_card_and_every_card_a_bug_or_a_reason() {
        let cards = cards();
        for card in &cards {
            assert_eq!(card.mutant().is_none(), card.left_out.is_some(), "{}", card.id);
            assert!(!card.source.is_empty(), "{}", card.id);
            for check in &card.checks {
                assert!(record::CheckName::parse(check).is_some(), "{}: {check}", card.id);
            }
            assert_eq!(card.load.is_empty(), card.is_for_checks(), "{}", card.id);
            assert_eq!(card.measured.is_empty(), card.is_for_checks(), "{}", card.id);
        }
        let ids: BTreeSet<&str> = cards.iter().map(|card| card.id.as_str()).collect();
        assert_eq!(ids.len(), cards.len(), "duplicate card");
        for id in Mutant::all().iter().map(|mutant| mutant.id()) {
            assert!(ids.contains(id.as_str()), "{id} has no card");
        }
    }

    #[test]
    fn named_tests_plant_the_bug() {
        let store = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../server");
        for card in cards() {
            let Some(test) = card.test else { continue };
            let folders = ["tests", "src"].map(|folder| store.join(folder).join(&test).with_extension("rs"));
            let file = folders.iter().find(|file| file.is_file());
            let text = std::fs::read_to_string(file.expect(&test)).expect("it is UTF-8");
            assert!(text.contains(&card.id), "{test} does not plant {}", card.id);
        }
    }

    #[test]
    fn every_bug_that_checks_can_find_has_a_scenario() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
        // With a scenario designed for it, a bug would no longer be held out.
        let is_known = |card: &&Card| card.left_out.is_none() && !card.held_out;
        for card in cards().iter().filter(is_known) {
            let needs_scenario =
                !matches!(card.class, Class::Performance | Class::Equivalent) && card.test.is_none();
            assert_eq!(card.scenario.is_some(), needs_scenario, "{}", card.id);
            assert_eq!(card.checks.is_empty(), !needs_scenario, "{}", card.id);
            if let Some(name) = &card.scenario {
                let scenario = Scenario::load(&folder.join(format!("{name}.yaml")));
                assert!(scenario.is_ok(), "{}: {name}", card.id);
            }
        }
    }
}
