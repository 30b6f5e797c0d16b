//! How an episode names nodes: by a role, by a target as in a list of faults, or by a list of these.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::syntax::{Spanned, Target};

/// What the name of an inherited role begins with. No role has a dot in its name.
const PREVIOUS: &str = "previous.";
/// In an inherited role: the target of the step that ended last.
pub(super) const LAST_TARGET: &str = "target";

/// One name for nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeSelector {
    /// A target as in a list of faults. In `roles`, it is resolved when the episode begins; in a step, when the step begins.
    Target(Target),
    /// The first node that becomes leader during the episode, other than the one that led at its start.
    Successor,
    /// The nodes that have no role to themselves.
    Rest,
    /// The node of the event in the step's `on`.
    Source,
    /// In `roles`: a node that had this role in the episode before, or as `LAST_TARGET`, the one that was hit last there.
    Previous(String),
    /// A key of `roles`.
    Role(String),
}

/// The union of the nodes that some selectors match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Nodes(pub Vec<NodeSelector>);

impl NodeSelector {
    const WORDS: [(&'static str, NodeSelector); 3] = [
        ("successor", NodeSelector::Successor),
        ("rest", NodeSelector::Rest),
        ("source", NodeSelector::Source),
    ];

    /// Whether a target is a single node in a cluster of any size.
    pub(super) fn is_one(target: Target) -> bool {
        !matches!(target, Target::All | Target::Minority | Target::Majority)
    }

    /// The words that have a meaning of their own.
    pub fn words() -> Vec<&'static str> {
        let own = NodeSelector::WORDS.into_iter().map(|(word, _)| word);
        own.chain(Target::NAMES.iter().copied()).collect()
    }
}

impl From<Target> for Nodes {
    fn from(target: Target) -> Nodes {
        Nodes(vec![NodeSelector::Target(target)])
    }
}

impl Nodes {
    /// The target, if these nodes are named as in a list of faults.
    pub(crate) fn as_target(&self) -> Option<Target> {
        match self.0[..] {
            [NodeSelector::Target(target)] => Some(target),
            _ => None,
        }
    }

    /// The selectors, with each role replaced by its members. No role may contain itself.
    pub fn members<'a>(&'a self, roles: &'a BTreeMap<String, Spanned<Nodes>>) -> Vec<&'a NodeSelector> {
        let members = |who: &'a NodeSelector| match who {
            NodeSelector::Role(name) => roles.get(name).map_or_else(Vec::new, |nodes| nodes.members(roles)),
            other => vec![other],
        };
        self.0.iter().flat_map(members).collect()
    }

    /// How many nodes the selectors match at most, in a cluster of `nodes`.
    pub fn count_max(&self, roles: &BTreeMap<String, Spanned<Nodes>>, nodes: usize) -> usize {
        let is_chosen = |role: &&Spanned<Nodes>| match role.0[..] {
            [NodeSelector::Target(target)] => {
                NodeSelector::is_one(target) && !matches!(target, Target::Node(_))
            }
            [NodeSelector::Previous(_)] => true,
            _ => false,
        };
        let count = |who: &NodeSelector| match who {
            NodeSelector::Target(target) => target.count(nodes),
            NodeSelector::Rest => nodes.saturating_sub(roles.values().filter(is_chosen).count()),
            NodeSelector::Successor
            | NodeSelector::Source
            | NodeSelector::Previous(_)
            | NodeSelector::Role(_) => 1,
        };
        self.members(roles).into_iter().map(count).sum::<usize>().min(nodes)
    }
}

impl From<&str> for NodeSelector {
    /// Every word without a meaning of its own is a role.
    fn from(word: &str) -> NodeSelector {
        let special = NodeSelector::WORDS.into_iter().find(|(known, _)| *known == word);
        match (special, Target::from_str(word)) {
            (Some((_, who)), _) => who,
            (None, Ok(target)) => NodeSelector::Target(target),
            (None, Err(())) => match word.strip_prefix(PREVIOUS) {
                Some(role) => NodeSelector::Previous(role.to_owned()),
                None => NodeSelector::Role(word.to_owned()),
            },
        }
    }
}

impl fmt::Display for NodeSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeSelector::Target(target) => target.fmt(f),
            NodeSelector::Successor => f.write_str("successor"),
            NodeSelector::Rest => f.write_str("rest"),
            NodeSelector::Source => f.write_str("source"),
            NodeSelector::Previous(role) => write!(f, "{PREVIOUS}{role}"),
            NodeSelector::Role(name) => f.write_str(name),
        }
    }
}

impl From<&str> for Nodes {
    /// Parses a single selector.
    fn from(word: &str) -> Nodes {
        Nodes(vec![word.into()])
    }
}

impl fmt::Display for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<String> = self.0.iter().map(NodeSelector::to_string).collect();
        f.write_str(&names.join("+"))
    }
}

impl Serialize for Nodes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.0[..] {
            [one] => serializer.collect_str(one),
            all => serializer.collect_seq(all.iter().map(NodeSelector::to_string)),
        }
    }
}

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Nodes, D::Error> {
        struct NodesVisitor;

        impl<'de> Visitor<'de> for NodesVisitor {
            type Value = Nodes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a role, a target such as `leader` or `n2`, or a list of these")
            }

            fn visit_str<E: de::Error>(self, word: &str) -> Result<Nodes, E> {
                Ok(word.into())
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Nodes, A::Error> {
                let mut names = Vec::new();
                while let Some(word) = list.next_element::<String>()? {
                    names.push(word.as_str().into());
                }
                Ok(Nodes(names))
            }
        }

        deserializer.deserialize_any(NodesVisitor)
    }
}

impl JsonSchema for Nodes {
    fn schema_name() -> Cow<'static, str> {
        "Nodes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "Nodes in an episode: a role, a target such as `leader` or `n2`, a predefined name, or a list of these. The \
                predefined names are `successor` (the next leader), `rest` (the nodes without a role of their own) and `source` (the node \
                at which the event in `on` happened). In `roles`, you can also write `previous.target` for the node that the previous \
                episode hit last, or `previous.ROLE` for one of that episode's roles.",
            "anyOf": [{ "type": "string" }, { "type": "array", "minItems": 1, "items": { "type": "string" } }],
        })
    }
}
