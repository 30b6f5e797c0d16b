//! A draft of an episode: a pattern with its choices made, or a chain of free steps.

use std::collections::BTreeSet;

use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use serde_yaml::{Mapping, Value};

use super::choice::{Weighted, decide};

/// The name of the episodes that follow no pattern.
const FREE: &str = "free";
/// As a role: as many followers as a minority has nodes. A leader and two such groups divide five or seven nodes as a leader and two
/// followers divide three.
const HALF: &str = "half";
/// In a start: one of the earlier steps.
const EARLIER: &str = "earlier";
/// The role of the one node that a run may damage.
const DAMAGED: (&str, &str) = ("d", "n1");

/// See the module documentation.
#[derive(Clone)]
pub(super) struct Draft {
    name: Value,
    roles: Mapping,
    steps: Vec<Value>,
}

impl Draft {
    /// A pattern with its choices made.
    pub(super) fn of(pattern: &Weighted, rng: &mut ChaCha8Rng) -> Draft {
        let pattern = pattern.decide(rng);
        let field = |key: &str| pattern.get(key).cloned().unwrap_or(Value::Null);
        Draft {
            name: field("name"),
            roles: entries(field("roles")),
            steps: match field("steps") {
                Value::Sequence(steps) => steps,
                _ => Vec::new(),
            },
        }
    }

    /// A free episode without steps.
    pub(super) fn free(roles: &Value, rng: &mut ChaCha8Rng) -> Draft {
        Draft {
            name: FREE.into(),
            roles: entries(decide(roles, rng)),
            steps: Vec::new(),
        }
    }

    /// Appends a fault with one of these `starts`, by which it depends on one of the steps so far.
    pub(super) fn add(&mut self, fault: &Weighted, starts: &[Weighted], rng: &mut ChaCha8Rng) {
        let mut step = fault.decide(rng);
        let start = starts.choose_weighted(rng, |start| start.weight);
        // Later steps more often, so that chains are common.
        let numbers: Vec<usize> = (0..self.steps.len()).collect();
        let earlier = numbers.choose_weighted(rng, |number| *number as u32 + 1);
        if let (Ok(start), Ok(&earlier), Some(fields)) = (start, earlier, fields_of(&mut step))
            && let Some(anchor) = fields_of(&mut self.steps[earlier])
            && let Value::Mapping(start) = start.decide(rng)
        {
            let id = anchor.get("id").cloned();
            let id = id.unwrap_or_else(|| format!("step-{}", earlier + 1).as_str().into());
            anchor.insert("id".into(), id.clone());
            for (key, value) in start {
                let is_earlier = value.as_str() == Some(EARLIER);
                fields.insert(key, if is_earlier { id.clone() } else { value });
            }
        }
        self.steps.push(step);
    }

    /// The episode for a cluster of this size, with the roles that it needs. It may break the rules for episodes.
    pub(super) fn episode(&self, nodes: u32) -> Value {
        let mut named = BTreeSet::new();
        self.steps.iter().for_each(|step| add_words(step, &mut named));
        let mut roles = Mapping::default();
        if named.contains(DAMAGED.0) {
            roles.insert(DAMAGED.0.into(), DAMAGED.1.into());
        }
        let minority = nodes.saturating_sub(1) / 2;
        for (name, meaning) in &self.roles {
            let name = name.as_str().unwrap_or_default();
            // `rest` depends on all roles, even those that no step names.
            if !named.contains(name) && !named.contains("rest") {
                continue;
            }
            let meaning = match meaning.as_str() {
                Some(HALF) if minority > 1 => {
                    let members: Vec<Value> = (1..=minority)
                        .map(|number| format!("{name}{number}").as_str().into())
                        .collect();
                    for member in &members {
                        roles.insert(member.clone(), "follower".into());
                    }
                    Value::Sequence(members)
                }
                Some(HALF) => "follower".into(),
                _ => meaning.clone(),
            };
            roles.insert(name.into(), meaning);
        }
        Value::Mapping(Mapping::from_iter([
            ("name".into(), self.name.clone()),
            ("roles".into(), Value::Mapping(roles)),
            ("steps".into(), Value::Sequence(self.steps.clone())),
        ]))
    }
}

/// The fields of a step, which is a map from its kind to its fields.
fn fields_of(step: &mut Value) -> Option<&mut Mapping> {
    step.as_mapping_mut()?.values_mut().next()?.as_mapping_mut()
}

/// The entries of a map; none for any other value.
fn entries(value: Value) -> Mapping {
    match value {
        Value::Mapping(entries) => entries,
        _ => Mapping::new(),
    }
}

fn add_words<'a>(value: &'a Value, words: &mut BTreeSet<&'a str>) {
    match value {
        Value::String(text) => words.extend(text.split(' ')),
        Value::Sequence(items) => items.iter().for_each(|item| add_words(item, words)),
        Value::Mapping(fields) => fields.values().for_each(|field| add_words(field, words)),
        _ => {}
    }
}
