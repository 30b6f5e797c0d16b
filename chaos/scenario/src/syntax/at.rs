//! `at`: where clients send their operations.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Target;

/// Where the operations of some clients go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum At {
    #[default]
    EachNode,
    Leader,
    Any,
    /// 1 for `n1`.
    Node(u8),
}

impl Serialize for At {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match *self {
            At::EachNode => serializer.serialize_str("each-node"),
            At::Leader => serializer.serialize_str("leader"),
            At::Any => serializer.serialize_str("any"),
            At::Node(number) => Target::Node(number).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for At {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct AtVisitor;

        impl Visitor<'_> for AtVisitor {
            type Value = At;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("each-node, leader, any, or n1 to n9")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<At, E> {
                match (text, text.parse()) {
                    ("each-node", _) => Ok(At::EachNode),
                    ("any", _) => Ok(At::Any),
                    (_, Ok(Target::Leader)) => Ok(At::Leader),
                    (_, Ok(Target::Node(number))) => Ok(At::Node(number)),
                    _ => Err(E::invalid_value(Unexpected::Str(text), &self)),
                }
            }
        }

        deserializer.deserialize_str(AtVisitor)
    }
}

impl JsonSchema for At {
    fn schema_name() -> Cow<'static, str> {
        "At".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "`each-node` and a name such as `n2` pin clients to their node. `leader` follows the leader, and `any` asks the nodes in turn.",
            "type": "string",
            "enum": ["each-node", "leader", "any", "n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"],
        })
    }
}
