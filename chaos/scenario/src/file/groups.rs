//! `workload.groups`: clients that stay with a node or follow the leader, each group with its own operations, keys and pace.
//!
//! An overloaded store must not look like one that is stuck. So a pool has fewer concurrent writes after timeouts, and all pools write
//! less while a node answers no reads. A node that does not answer keeps getting reads, so a paused leader finds some when it resumes.
//!
//! With `retries: 0`, each attempt is an operation with a value of its own, so a refused write that is read later is a direct proof.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Unexpected, Visitor};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Mix, Rate, Spanned, Workload};
use crate::syntax::{At, Time};

/// The number of keys that `hot` stands for.
const HOT_KEYS: u32 = 2;

/// Clients that behave alike. A group has one pool of clients, or with `at: each-node` one pool for each node. No pool waits for another.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Group {
    /// Where the group's operations go.
    #[serde(default)]
    pub at: Spanned<At>,
    /// Relative frequency of each operation.
    pub mix: Spanned<Mix>,
    /// The keys that the group uses.
    #[serde(default)]
    pub keys: Spanned<GroupKeys>,
    /// Number of clients in each pool.
    #[serde(default = "default_clients")]
    pub clients: Spanned<u32>,
    /// The maximum number of operations per second of each pool. While all clients of a pool are busy, no operations queue up.
    #[serde(default = "default_rate")]
    pub rate: Spanned<Rate>,
    /// How long a client waits for a response. The default is the `timeout` of the workload.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Spanned<Time>>,
    /// The maximum number of retries, redirects included. By default, a client that is pinned to a node does not retry, and other clients
    /// retry until the timeout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<u32>,
}

fn default_clients() -> Spanned<u32> {
    4.into()
}

fn default_rate() -> Spanned<Rate> {
    Rate(100.0).into()
}

/// The keys of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum GroupKeys {
    #[default]
    Hot,
    Fresh,
    Count(u32),
}

impl Group {
    /// The number of the group's pools in a cluster of so many nodes.
    pub fn pools(&self, nodes: u32) -> u32 {
        if self.at.value == At::EachNode { nodes } else { 1 }
    }

    /// Whether the group reaches the leader, whichever of so many nodes that is.
    pub fn is_anywhere(&self, nodes: u32) -> bool {
        nodes == 1 || !matches!(self.at.value, At::Node(_))
    }

    pub(super) fn writes_fresh_keys(&self) -> bool {
        self.keys.value == GroupKeys::Fresh && self.mix.has_values()
    }
}

impl Mix {
    /// Whether some of the operations write a value.
    pub(super) fn has_values(&self) -> bool {
        self.put > 0 || self.cas > 0
    }
}

impl GroupKeys {
    /// The number of shared keys that the group uses; `None` for write-once keys.
    pub fn shared(self) -> Option<u32> {
        match self {
            GroupKeys::Hot => Some(HOT_KEYS),
            GroupKeys::Fresh => None,
            GroupKeys::Count(count) => Some(count),
        }
    }
}

impl Workload {
    /// The number of keys that are written again and again. Write-once keys follow them.
    pub fn shared_keys(&self) -> u32 {
        if self.groups.is_empty() {
            return self.keys.value;
        }
        let counts = self.groups.iter().filter_map(|group| group.keys.shared());
        counts.max().unwrap_or(1)
    }
}

/// Groups replace the fields of the single load, which are left out then.
impl Serialize for Workload {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let single = 4 + usize::from(self.rate.is_some()) + usize::from(self.fresh_keys.is_some());
        let beside = self.beside();
        let optional = usize::from(self.arguments.is_some())
            + usize::from(self.chores.is_some())
            + usize::from(self.operator.is_some())
            + usize::from(self.vary_nodes.is_some())
            + usize::from(self.key_size.is_some());
        let length = 6 + optional + beside.kinds().count() + if self.groups.is_empty() { single } else { 1 };
        let mut fields = serializer.serialize_struct("Workload", length)?;
        if self.groups.is_empty() {
            fields.serialize_field("mix", &self.mix)?;
            fields.serialize_field("keys", &self.keys)?;
            if let Some(share) = &self.fresh_keys {
                fields.serialize_field("fresh_keys", share)?;
            }
            fields.serialize_field("clients", &self.clients)?;
            if let Some(rate) = &self.rate {
                fields.serialize_field("rate", rate)?;
            }
            fields.serialize_field("closed", &self.closed)?;
        } else {
            fields.serialize_field("groups", &self.groups)?;
        }
        fields.serialize_field("value_size", &self.value_size)?;
        if let Some(size) = &self.key_size {
            fields.serialize_field("key_size", size)?;
        }
        fields.serialize_field("timeout", &self.timeout)?;
        fields.serialize_field("reads", &self.reads)?;
        fields.serialize_field("watches", &self.watches)?;
        fields.serialize_field("scans", &self.scans)?;
        fields.serialize_field("sessions", &self.sessions)?;
        if let Some(operator) = &self.operator {
            fields.serialize_field("operator", operator)?;
        }
        if let Some(vary_nodes) = &self.vary_nodes {
            fields.serialize_field("vary_nodes", vary_nodes)?;
        }
        if let Some(arguments) = &self.arguments {
            fields.serialize_field("arguments", arguments)?;
        }
        if let Some(chores) = &self.chores {
            fields.serialize_field("chores", chores)?;
        }
        beside.serialize_fields(&mut fields)?;
        fields.end()
    }
}

impl Serialize for GroupKeys {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match *self {
            GroupKeys::Hot => serializer.serialize_str("hot"),
            GroupKeys::Fresh => serializer.serialize_str("fresh"),
            GroupKeys::Count(count) => serializer.serialize_u32(count),
        }
    }
}

impl<'de> Deserialize<'de> for GroupKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct KeysVisitor;

        impl Visitor<'_> for KeysVisitor {
            type Value = GroupKeys;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("hot, fresh, or a number of keys")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<GroupKeys, E> {
                match text {
                    "hot" => Ok(GroupKeys::Hot),
                    "fresh" => Ok(GroupKeys::Fresh),
                    _ => text
                        .parse()
                        .map(GroupKeys::Count)
                        .map_err(|_| E::invalid_value(Unexpected::Str(text), &self)),
                }
            }

            fn visit_u64<E: de::Error>(self, count: u64) -> Result<GroupKeys, E> {
                let keys = u32::try_from(count).map(GroupKeys::Count);
                keys.map_err(|_| E::invalid_value(Unexpected::Unsigned(count), &self))
            }

            fn visit_i64<E: de::Error>(self, count: i64) -> Result<GroupKeys, E> {
                let keys = u32::try_from(count).map(GroupKeys::Count);
                keys.map_err(|_| E::invalid_value(Unexpected::Signed(count), &self))
            }
        }

        deserializer.deserialize_any(KeysVisitor)
    }
}

impl JsonSchema for GroupKeys {
    fn schema_name() -> Cow<'static, str> {
        "Keys".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "`hot` means two keys, and a number means that many keys. The groups share these keys. With `fresh`, each write \
                has a new key, and reads ask for the keys that were written last.",
            "anyOf": [{ "type": "string", "enum": ["hot", "fresh"] }, { "type": "integer", "minimum": 1 }],
        })
    }
}
