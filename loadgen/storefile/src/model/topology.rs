//! The sizes of a cluster, the addresses of its nodes, and its shards.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, SeqAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

const NODES_MAX: u32 = 9;

/// The IP addresses of the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Addresses {
    /// All nodes have the address 127.0.0.1, and different port numbers.
    Shared,
    /// Each node has an address of its own, and all have the same port numbers.
    PerNode,
}

/// The keys are divided among groups of nodes, so several nodes lead at once, and a node may refuse a key that it does not have.
#[derive(Debug, Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Shards {
    /// How many nodes may be away, whichever they are, while every key is still served; 0 by default.
    #[serde(default)]
    pub tolerated_failures: usize,
}

impl Shards {
    /// A bare `shards:` is the same as `shards: {}`.
    pub(super) fn even_if_empty<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Shards>, D::Error> {
        Ok(Some(Option::deserialize(deserializer)?.unwrap_or_default()))
    }
}

/// The numbers of nodes with which a store can run, in ascending order. There is at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sizes(pub Vec<u32>);

impl<'de> Deserialize<'de> for Sizes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Sizes, D::Error> {
        deserializer.deserialize_any(Sizes(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Sizes {
    type Value = Sizes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "a number of nodes from 1 to {NODES_MAX}, or a list such as [6, 9]"
        )
    }

    fn visit_u64<E: de::Error>(self, nodes: u64) -> Result<Sizes, E> {
        match u32::try_from(nodes) {
            Ok(nodes @ 1..=NODES_MAX) => Ok(Sizes(vec![nodes])),
            _ => Err(E::invalid_value(Unexpected::Unsigned(nodes), &self)),
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Sizes, A::Error> {
        while let Some(Sizes(sizes)) = list.next_element()? {
            self.0.extend(sizes);
        }
        if self.0.is_empty() {
            return Err(de::Error::invalid_value(
                Unexpected::Other("an empty list"),
                &self,
            ));
        }
        self.0.sort_unstable();
        self.0.dedup();
        Ok(self)
    }
}

impl JsonSchema for Sizes {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        "Sizes".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let size = json_schema!({ "type": "integer", "minimum": 1, "maximum": NODES_MAX });
        json_schema!({ "anyOf": [size, { "type": "array", "items": size, "minItems": 1 }] })
    }
}
