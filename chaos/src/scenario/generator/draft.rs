//! An episode in the making: a pattern with its choices made, or a chain of free steps.

use std::collections::BTreeSet;

use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde_yaml::{Mapping, Value};

use super::choice::{Weighted, decide, read};
use super::library::Steps;
use crate::fault::episode::Episode;

/// The name of the episodes that follow no pattern.
const FREE: &str = "free";
/// As a role: as many followers as a minority has nodes. A leader and two of these are to a cluster of five or seven what they are to one
/// of three.
const HALF: &str = "half";
/// In a start: one of the earlier steps.
const EARLIER: &str = "earlier";
/// The role of the one node that a run may damage.
const DAMAGED: (&str, &str) = ("d", "n1");

#[derive(Clone)]
pub(super) struct Draft {
    name: Value,
    roles: Mapping,
    steps: Vec<Value>,
}

impl Draft {
    pub(super) fn of(pattern: &Weighted, rng: &mut ChaCha8Rng) -> Draft {
        let pattern = pattern.decide(rng);
        Draft {
            name: pattern["name"].clone(),
            roles: pattern["roles"].as_mapping().cloned().unwrap_or_default(),
            steps: pattern["steps"].as_sequence().cloned().unwrap_or_default(),
        }
    }

    /// A free episode without steps.
    pub(super) fn free(library: &Steps, rng: &mut ChaCha8Rng) -> Draft {
        Draft {
            name: FREE.into(),
            roles: decide(&library.roles, rng)
                .as_mapping()
                .cloned()
                .unwrap_or_default(),
            steps: Vec::new(),
        }
    }

    /// Appends a fault, whose start depends on one of the steps so far.
    pub(super) fn add(&mut self, fault: &Weighted, library: &Steps, rng: &mut ChaCha8Rng) {
        let mut step = fault.decide(rng);
        let start = library.starts.choose_weighted(rng, |start| start.weight);
        // Later steps more often, so that chains are common.
        let numbers: Vec<usize> = (0..self.steps.len()).collect();
        let earlier = numbers.choose_weighted(rng, |number| *number as u32 + 1);
        if let (Ok(start), Ok(&earlier), Some(fields)) = (start, earlier, fields_of(&mut step))
            && let Some(anchor) = fields_of(&mut self.steps[earlier])
            && let Value::Mapping(start) = start.decide(rng)
        {
            let id = anchor
                .entry("id".into())
                .or_insert(format!("step-{}", earlier + 1).into());
            for (key, value) in start {
                fields.insert(key, if value == EARLIER { id.clone() } else { value });
            }
        }
        self.steps.push(step);
    }

    /// The episode for a cluster of this size, with the roles that it needs. It may break the rules for episodes.
    pub(super) fn episode(&self, nodes: u32) -> Result<Episode, String> {
        let mut named = BTreeSet::new();
        self.steps.iter().for_each(|step| add_words(step, &mut named));
        let mut roles = Mapping::new();
        if named.contains(DAMAGED.0) {
            roles.insert(DAMAGED.0.into(), DAMAGED.1.into());
        }
        let minority = nodes.saturating_sub(1) / 2;
        for (name, meaning) in &self.roles {
            let name = name.as_str().unwrap_or_default();
            // All roles decide who the rest is.
            if !named.contains(name) && !named.contains("rest") {
                continue;
            }
            let meaning = match meaning.as_str() {
                Some(HALF) if minority > 1 => {
                    let members: Vec<Value> = (1..=minority)
                        .map(|number| format!("{name}{number}").into())
                        .collect();
                    roles.extend(members.iter().map(|member| (member.clone(), "follower".into())));
                    members.into()
                }
                Some(HALF) => "follower".into(),
                _ => meaning.clone(),
            };
            roles.insert(name.into(), meaning);
        }
        let fields: [(&str, Value); 3] = [
            ("name", self.name.clone()),
            ("roles", roles.into()),
            ("steps", self.steps.clone().into()),
        ];
        read(&Value::Mapping(
            fields
                .into_iter()
                .map(|(key, value)| (key.into(), value))
                .collect(),
        ))
    }
}

/// The fields of a step, which is a map from its kind to those.
fn fields_of(step: &mut Value) -> Option<&mut Mapping> {
    step.as_mapping_mut()?.values_mut().next()?.as_mapping_mut()
}

fn add_words<'a>(value: &'a Value, words: &mut BTreeSet<&'a str>) {
    match value {
        Value::String(text) => words.extend(text.split(' ')),
        Value::Sequence(items) => items.iter().for_each(|item| add_words(item, words)),
        Value::Mapping(fields) => fields.values().for_each(|field| add_words(field, words)),
        _ => {}
    }
}
