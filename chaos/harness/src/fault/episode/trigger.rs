//! What starts or ends a step: an event such as `restart of a`, or a condition such as `follower_lag > 100`.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, IntoDeserializer, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::NodeSelector;
use crate::syntax::{Condition, Occurrence};

const FORM: &str =
    "an event such as `election` or `restart of a`, or a condition such as `follower_lag > 500`";

/// What a step waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Trigger {
    /// The next such event, at any node or at one of these.
    Event(Occurrence, Option<NodeSelector>),
    Holds(Condition),
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Trigger::Event(kind, None) => kind.fmt(f),
            Trigger::Event(kind, Some(who)) => write!(f, "{kind} of {who}"),
            Trigger::Holds(condition) => condition.fmt(f),
        }
    }
}

impl Serialize for Trigger {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Trigger {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Trigger, D::Error> {
        struct TriggerVisitor;

        impl Visitor<'_> for TriggerVisitor {
            type Value = Trigger;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(FORM)
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Trigger, E> {
                if text.contains(['<', '>', '=']) {
                    return Condition::deserialize(text.into_deserializer()).map(Trigger::Holds);
                }
                let (kind, who) = match text.split_whitespace().collect::<Vec<_>>()[..] {
                    [kind] => (kind, None),
                    [kind, "of", who] => (kind, Some(who.into())),
                    _ => return Err(E::invalid_value(Unexpected::Str(text), &self)),
                };
                Occurrence::deserialize(kind.into_deserializer()).map(|kind| Trigger::Event(kind, who))
            }
        }

        deserializer.deserialize_str(TriggerVisitor)
    }
}

impl JsonSchema for Trigger {
    fn schema_name() -> Cow<'static, str> {
        "Trigger".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "An [event](#occurrence) such as `election`, one at certain nodes such as `restart of a`, or a [condition](#condition).",
            "anyOf": [
                generator.subschema_for::<Occurrence>(),
                { "type": "string", "pattern": r"^\s*[a-z]+\s+of\s+[a-z0-9-]+\s*$" },
                generator.subschema_for::<Condition>(),
            ],
        })
    }
}
