//! The faults of a scenario: a list, or `random`, optionally with the kinds to draw from.

use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Fault, RandomKind, Spanned};

/// The faults of a scenario. Derefs to the list, which is empty for random faults until they are drawn.
#[derive(Debug, Clone, PartialEq)]
pub enum Faults {
    /// A list, in any order.
    Listed(Vec<Spanned<Fault>>),
    /// Drawn from the seed: see [`Scenario::drawn`](super::Scenario::drawn).
    Random,
    /// Drawn from the seed, from these kinds only.
    RandomOf(Vec<Spanned<RandomKind>>),
}

const RANDOM: &str = "random";

impl Default for Faults {
    fn default() -> Self {
        Faults::Listed(Vec::new())
    }
}

impl Deref for Faults {
    type Target = [Spanned<Fault>];

    fn deref(&self) -> &[Spanned<Fault>] {
        match self {
            Faults::Listed(faults) => faults,
            Faults::Random | Faults::RandomOf(_) => &[],
        }
    }
}

impl Serialize for Faults {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Faults::Listed(faults) => faults.serialize(serializer),
            Faults::Random => serializer.serialize_str(RANDOM),
            Faults::RandomOf(kinds) => {
                let mut map = serializer.serialize_map(Some(1))?;
                map.serialize_entry(RANDOM, kinds)?;
                map.end()
            }
        }
    }
}

impl<'de> Deserialize<'de> for Faults {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct FaultsVisitor;

        impl<'de> Visitor<'de> for FaultsVisitor {
            type Value = Faults;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list of faults, `random`, or `random: [kill, …]`")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Faults, E> {
                match text {
                    RANDOM => Ok(Faults::Random),
                    _ => Err(E::invalid_value(Unexpected::Str(text), &self)),
                }
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Faults, A::Error> {
                let mut faults = Vec::new();
                while let Some(fault) = list.next_element()? {
                    faults.push(fault);
                }
                Ok(Faults::Listed(faults))
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Faults, A::Error> {
                let mut kinds = None;
                while let Some(key) = map.next_key::<String>()? {
                    if key != RANDOM {
                        return Err(de::Error::unknown_field(&key, &[RANDOM]));
                    }
                    kinds = Some(map.next_value::<Vec<Spanned<RandomKind>>>()?);
                }
                match kinds {
                    Some(kinds) if !kinds.is_empty() => Ok(Faults::RandomOf(kinds)),
                    _ => Err(de::Error::custom("`random` needs at least one kind of fault")),
                }
            }
        }

        deserializer.deserialize_any(FaultsVisitor)
    }
}

impl JsonSchema for Faults {
    fn schema_name() -> Cow<'static, str> {
        "Faults".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A list of faults, or `random` to draw them from the seed of the run, optionally from the given kinds.",
            "anyOf": [
                { "const": RANDOM },
                {
                    "type": "object",
                    "properties": { RANDOM: {
                        "type": "array",
                        "minItems": 1,
                        "items": generator.subschema_for::<RandomKind>(),
                        "description": "The kinds to draw from.",
                    } },
                    "required": [RANDOM],
                    "additionalProperties": false,
                },
                generator.subschema_for::<Vec<Spanned<Fault>>>(),
            ],
        })
    }
}
