//! The sizes of a cluster, the addresses of its nodes, and its shards.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer};

use super::numbers::Numbers;

const SIZES: Numbers = Numbers { noun: "a number of nodes", min: 1, max: 9, example: [6, 9], named: &[] };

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
    /// How many nodes may be unavailable, no matter which ones, without making any key unavailable; 0 by default.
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
        let mut sizes = deserializer.deserialize_any(SIZES)?;
        sizes.sort_unstable();
        sizes.dedup();
        Ok(Sizes(sizes.into_iter().map(u32::from).collect()))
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
        SIZES.schema()
    }
}
