//! What starts or ends a step: an event such as `restart of a`, a condition such as `follower_lag > 100`, or an operation on a file.
//!
//! On real processes, events are seen from outside. An election shows when the new leader acknowledges a write, or only in polls if
//! followers forward writes. A snapshot shows when a node receives far more bytes than the others, so a node that is sent much of the log
//! counts too. A restart shows when the node responds on its ports, or meets `node.ready`.

use std::borrow::Cow;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, IntoDeserializer, MapAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::NodeSelector;
use crate::syntax::{Condition, FileEvent, Occurrence};

const FORM: &str = "an event such as `election` or `restart of a`, a condition such as `follower_lag > 500`, or an operation such as `{ after: rename }`";

/// What a step waits for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trigger {
    /// The next such event, at any node or at one of these.
    Event(Occurrence, Option<NodeSelector>),
    Holds(Condition),
    File(FileEvent),
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Trigger::Event(kind, None) => kind.fmt(f),
            Trigger::Event(kind, Some(who)) => write!(f, "{kind} of {who}"),
            Trigger::Holds(condition) => condition.fmt(f),
            Trigger::File(event) => event.fmt(f),
        }
    }
}

impl Serialize for Trigger {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Trigger::File(event) => event.serialize(serializer),
            _ => serializer.collect_str(self),
        }
    }
}

impl<'de> Deserialize<'de> for Trigger {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Trigger, D::Error> {
        struct TriggerVisitor;

        impl<'de> Visitor<'de> for TriggerVisitor {
            type Value = Trigger;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(FORM)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Trigger, A::Error> {
                FileEvent::deserialize(de::value::MapAccessDeserializer::new(map)).map(Trigger::File)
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

        deserializer.deserialize_any(TriggerVisitor)
    }
}

impl JsonSchema for Trigger {
    fn schema_name() -> Cow<'static, str> {
        "Trigger".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "An [event](#occurrence) such as `election`, an event at certain nodes such as `restart of a`, or a \
                [condition](#condition). `on` also takes an [operation on a file](#file-event).",
            "anyOf": [
                generator.subschema_for::<Occurrence>(),
                { "type": "string", "pattern": r"^\s*[a-z]+\s+of\s+[a-z0-9-]+\s*$" },
                generator.subschema_for::<Condition>(),
                generator.subschema_for::<FileEvent>(),
            ],
        })
    }
}
