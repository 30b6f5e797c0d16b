//! Kinds of nodes, for a store whose processes have different jobs.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Deref, Range};

use notation::yaml::Spanned;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::{Command, Ready, Text};

/// Nodes with the same job, such as coordinators or gateways. What a kind leaves out comes from `node`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Kind {
    /// How many nodes of this kind there are.
    pub nodes: Spanned<u8>,
    /// How many nodes of this kind have to be available for the store to serve requests; a majority by default.
    pub needed: Option<Spanned<u8>>,
    /// The ports on which these nodes listen, out of the top-level `ports`. Clients connect only to the kinds that have the first of the
    /// top-level ports.
    pub ports: Spanned<Vec<Spanned<String>>>,
    /// `false` if these nodes store no keys, as is usual for coordinators and gateways. No check then treats them as replicas.
    pub stores_keys: Option<bool>,
    /// The command that starts such a node, and restarts it on its data.
    pub command: Option<Command>,
    /// Environment variables, beside those of `node`.
    #[serde(default)]
    pub env: BTreeMap<String, Text>,
    /// Files, beside those of `node`.
    #[serde(default)]
    pub files: BTreeMap<String, Text>,
    /// A command that runs once for each such node, before its first start.
    pub prepare: Option<Command>,
    /// When such a node has started. By default, when it listens on the first of its `ports`.
    pub ready: Option<Spanned<Ready>>,
    /// A command that runs whenever such a node has become ready.
    pub after_start: Option<Command>,
    /// The key of the kind in the file.
    #[serde(skip)]
    pub name: String,
    /// The number of nodes of the kinds before it.
    #[serde(skip)]
    first: usize,
}

impl Kind {
    /// The nodes of this kind, counted from 0.
    pub fn members(&self) -> Range<usize> {
        self.first..self.first + usize::from(*self.nodes)
    }

    /// How many of its nodes the store needs.
    pub fn quorum(&self) -> usize {
        self.needed.map_or(self.members().len() / 2 + 1, |needed| usize::from(*needed))
    }

    /// Whether its nodes listen on the port with this name.
    pub fn has_port(&self, name: &str) -> bool {
        self.ports.iter().any(|port| **port == name)
    }
}

/// The kinds in the order of the file, which is that of their nodes.
#[derive(Debug, Default)]
pub struct Kinds(Vec<Kind>);

impl Kinds {
    /// The kind of a node, which is counted from 0.
    pub fn of(&self, node: usize) -> Option<&Kind> {
        self.iter().find(|kind| kind.members().contains(&node))
    }

    /// The kind with this name.
    pub fn named(&self, name: &str) -> Option<&Kind> {
        self.iter().find(|kind| kind.name == name)
    }

    /// The number of all nodes, if there are kinds.
    pub fn nodes(&self) -> Option<u32> {
        self.last().map(|kind| kind.members().end as u32)
    }
}

impl Deref for Kinds {
    type Target = [Kind];

    fn deref(&self) -> &[Kind] {
        &self.0
    }
}

impl<'de> Deserialize<'de> for Kinds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Kinds, D::Error> {
        struct InOrder;

        impl<'de> Visitor<'de> for InOrder {
            type Value = Kinds;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("kinds of nodes by their names")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Kinds, A::Error> {
                let mut kinds = Kinds::default();
                while let Some((name, kind)) = map.next_entry()? {
                    let first = kinds.nodes().unwrap_or_default() as usize;
                    kinds.0.push(Kind { name, first, ..kind });
                }
                Ok(kinds)
            }
        }

        deserializer.deserialize_map(InOrder)
    }
}

impl JsonSchema for Kinds {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Kinds".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        BTreeMap::<String, Kind>::json_schema(generator)
    }
}
