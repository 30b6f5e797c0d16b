//! A draft of an episode: a pattern with its choices made, or a chain of free steps.

use std::collections::BTreeSet;

use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;
use serde_yaml::{Mapping, Value};

use super::choice::{Weighted, decide};

/// The name of the episodes that follow no pattern.
const FREE: &str = "free";
const FOLLOW_UP: &str = "follow-up";
/// As a role: as many followers as a minority has nodes. A leader and two such groups divide five or seven nodes as a leader and two
/// followers divide three.
const HALF: &str = "half";
/// As a role: the leader, with so many followers that they are a minority.
const LEADING_HALF: &str = "leading-half";
const FOLLOWER: &str = "follower";
/// The role that a follow-up inherits.
const FOLLOWED: &str = "a";
/// The role of the leader in free episodes.
const OLD: &str = "old";
const LEADER: &str = "leader";
/// In a start: one of the earlier steps.
const EARLIER: &str = "earlier";
/// The role of the node that an episode may damage.
pub(super) const DAMAGED: &str = "d";

/// As the `files` of a step: one episode for each kind of file.
const EACH: &str = "each";

/// See the module documentation.
#[derive(Clone)]
pub(super) struct Draft {
    name: Value,
    roles: Mapping,
    steps: Vec<Value>,
    load: Value,
    /// The number of the node that the episode may damage.
    pub(super) damaged: u32,
    /// The role that is inherited, and from which. Of a group, one member is.
    inherited: Option<(Value, Value)>,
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
            load: field("load"),
            damaged: 1,
            inherited: None,
        }
    }

    /// Whether all episodes of this name are alike.
    pub(super) fn is_pattern(name: &str) -> bool {
        ![FREE, FOLLOW_UP].contains(&name)
    }

    /// A simple episode for the leader and for a follower as `a`, or for each of these kinds of `files`, each with a name of its own.
    pub(super) fn variants(self, files: &[String]) -> Vec<Draft> {
        let named = |suffix: &str| Draft {
            name: format!("{}-{suffix}", self.name.as_str().unwrap_or_default()).into(),
            ..self.clone()
        };
        let of_role = |role: &str| Draft {
            roles: Mapping::from_iter([(FOLLOWED.into(), role.into())]),
            ..named(&format!("of-{role}"))
        };
        let of_files = |files: &String| {
            let words =
                files.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
            let mut draft = named(&Vec::from_iter(["for"].into_iter().chain(words)).join("-").to_lowercase());
            for fields in draft.steps.iter_mut().filter_map(fields_of) {
                fields.insert("files".into(), files.as_str().into());
            }
            draft
        };
        match self.words() {
            words if words.contains(EACH) => files.iter().map(of_files).collect(),
            words if words.contains(FOLLOWED) => [LEADER, FOLLOWER].map(of_role).into(),
            _ => vec![self.clone()],
        }
    }

    /// A free episode without steps.
    pub(super) fn free(roles: &Value, rng: &mut ChaCha8Rng) -> Draft {
        Draft {
            name: FREE.into(),
            roles: entries(decide(roles, rng)),
            steps: Vec::new(),
            load: Value::Null,
            damaged: 1,
            inherited: None,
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

    /// A follow-up without steps, whose role `a` is the node `from` the episode before.
    pub(super) fn following(roles: &Value, from: Value, rng: &mut ChaCha8Rng) -> Draft {
        Draft { name: FOLLOW_UP.into(), inherited: Some((FOLLOWED.into(), from)), ..Draft::free(roles, rng) }
    }

    /// Gives the node `from` the episode before one of the roles of followers, if there is any.
    pub(super) fn inherit(&mut self, from: Value, rng: &mut ChaCha8Rng) {
        let is_follower = |(_, meaning): &(&Value, &Value)| *meaning == FOLLOWER || *meaning == HALF;
        let roles = Vec::from_iter(self.roles.iter().filter(is_follower));
        self.inherited = roles.choose(rng).map(|(role, _)| ((*role).clone(), from));
    }

    /// Aims the last step at the node that a follow-up has inherited, unless it has no target, or damages.
    pub(super) fn aim_at_followed(&mut self) {
        let fields = self.steps.last_mut().and_then(fields_of);
        if let Some(target) =
            fields.and_then(|fields| fields.get_mut("target")).filter(|target| **target != DAMAGED)
        {
            *target = FOLLOWED.into();
        }
    }

    fn words(&self) -> BTreeSet<&str> {
        let mut words = BTreeSet::new();
        self.steps.iter().for_each(|step| add_words(step, &mut words));
        words
    }

    /// The same steps with the nodes in other roles; `None` if that changes nothing, or spares the leader in an episode that waits for
    /// the next one.
    pub(super) fn permuted(&self, rng: &mut ChaCha8Rng) -> Option<Draft> {
        let mut draft = self.clone();
        let roles = || self.roles.iter().filter(|(name, _)| name.as_str() != Some(DAMAGED));
        let mut meanings: Vec<Value> = roles().map(|(_, meaning)| meaning.clone()).collect();
        if meanings.len() == 1 {
            // The nodes without a role.
            meanings.push(HALF.into());
        }
        meanings.shuffle(rng);
        for ((name, _), meaning) in roles().zip(meanings) {
            draft.roles.insert(name.clone(), meaning);
        }
        let words = self.words();
        let is_named = |name: &Value| name.as_str().is_some_and(|name| words.contains(name));
        let hits_leader = draft.roles.iter().any(|(name, meaning)| meaning == LEADER && is_named(name));
        let needs_election = words.contains("successor") || words.contains("election");
        (draft.roles != self.roles && (hits_leader || !needs_election)).then_some(draft)
    }

    /// The same steps under this shape of the load, with values of at most `value_size_max` bytes. With fewer operations, no step waits
    /// for the cluster to serve them.
    pub(super) fn shaped(&self, mut load: Value, value_size_max: u32) -> Draft {
        if let Some(size) = load.get_mut("value_size") {
            *size = size.as_u64().unwrap_or(0).min(value_size_max.into()).into();
        }
        let mut steps = self.steps.clone();
        let mut factors = ["writes", "reads"].into_iter().filter_map(|key| load.get(key)?.as_f64());
        if factors.any(|factor| factor < 1.0) {
            for fields in steps.iter_mut().filter_map(fields_of) {
                fields.remove("hold");
            }
        }
        Draft { steps, load, ..self.clone() }
    }

    /// The episode for a cluster of this size, with the roles that it needs. It may break the rules for episodes.
    pub(super) fn episode(&self, nodes: u32) -> Value {
        let mut named = self.words();
        let is_named = |name: &Value| name.as_str().is_some_and(|name| named.contains(name));
        if self.roles.iter().any(|(name, meaning)| meaning == LEADING_HALF && is_named(name)) {
            named.insert(OLD);
        }
        // It is bound even if no step names it, so that the other roles leave its node alone.
        named.extend(self.inherited.as_ref().and_then(|(role, _)| role.as_str()));
        let mut roles = Mapping::default();
        let damaged = Value::from(format!("n{}", self.damaged));
        if named.contains(DAMAGED) {
            roles.insert(DAMAGED.into(), damaged.clone());
        }
        let minority = nodes.saturating_sub(1) / 2;
        for (role, meaning) in &self.roles {
            let name = role.as_str().unwrap_or_default();
            // `rest` depends on all roles, even those that no step names.
            if !named.contains(name) && !named.contains("rest") {
                continue;
            }
            let mut inherited = self.inherited.clone().filter(|(heir, _)| heir == role).map(|(_, from)| from);
            let mut followers = |count: u32| -> Vec<Value> {
                let members =
                    Vec::from_iter((1..=count).map(|number| Value::from(format!("{name}{number}"))));
                for member in &members {
                    roles.insert(member.clone(), inherited.take().unwrap_or_else(|| FOLLOWER.into()));
                }
                members
            };
            let meaning = match meaning.as_str() {
                _ if name == DAMAGED => damaged.clone(),
                Some(HALF) if minority > 1 => Value::Sequence(followers(minority)),
                Some(LEADING_HALF) => {
                    Value::Sequence([vec![OLD.into()], followers(minority.saturating_sub(1))].concat())
                }
                Some(HALF | FOLLOWER) => inherited.unwrap_or_else(|| FOLLOWER.into()),
                _ => meaning.clone(),
            };
            roles.insert(name.into(), meaning);
        }
        Value::Mapping(Mapping::from_iter([
            ("name".into(), self.name.clone()),
            ("roles".into(), Value::Mapping(roles)),
            ("steps".into(), Value::Sequence(self.steps.clone())),
            ("load".into(), self.load.clone()),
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
