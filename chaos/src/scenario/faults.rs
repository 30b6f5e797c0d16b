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
#[non_exhaustive]
pub enum FaultsSpec {
    /// A list, in any order.
    Listed(Vec<Spanned<Fault>>),
    /// Drawn from the seed: see [`ScenarioSpec::drawn`](super::ScenarioSpec::drawn).
    Random,
    /// Drawn from the seed, from these kinds only.
    RandomOf(Vec<Spanned<RandomKind>>),
}

const RANDOM: &str = "random";

impl Default for FaultsSpec {
    fn default() -> Self {
        FaultsSpec::Listed(Vec::new())
    }
}

impl Deref for FaultsSpec {
    type Target = [Spanned<Fault>];

    fn deref(&self) -> &[Spanned<Fault>] {
        match self {
            FaultsSpec::Listed(faults) => faults,
            FaultsSpec::Random | FaultsSpec::RandomOf(_) => &[],
        }
    }
}

impl Serialize for FaultsSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            FaultsSpec::Listed(faults) => faults.serialize(serializer),
            FaultsSpec::Random => serializer.serialize_str(RANDOM),
            FaultsSpec::RandomOf(kinds) => {
                let mut map = serializer.serialize_map(Some(1))?;
                map.serialize_entry(RANDOM, kinds)?;
                map.end()
            }
        }
    }
}

impl<'de> Deserialize<'de> for FaultsSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct FaultsVisitor;

        impl<'de> Visitor<'de> for FaultsVisitor {
            type Value = FaultsSpec;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list of faults, `random`, or `random: [kill, …]`")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<FaultsSpec, E> {
                match text {
                    RANDOM => Ok(FaultsSpec::Random),
                    _ => Err(E::invalid_value(Unexpected::Str(text), &self)),
                }
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<FaultsSpec, A::Error> {
                let mut faults = Vec::new();
                while let Some(fault) = list.next_element()? {
                    faults.push(fault);
                }
                Ok(FaultsSpec::Listed(faults))
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<FaultsSpec, A::Error> {
                let mut kinds = None;
                while let Some(key) = map.next_key::<String>()? {
                    if key != RANDOM {
                        return Err(de::Error::unknown_field(&key, &[RANDOM]));
                    }
                    kinds = Some(map.next_value::<Vec<Spanned<RandomKind>>>()?);
                }
                match kinds {
                    Some(kinds) if !kinds.is_empty() => Ok(FaultsSpec::RandomOf(kinds)),
                    _ => Err(de::Error::custom("`random` needs at least one kind of fault")),
                }
            }
        }

        deserializer.deserialize_any(FaultsVisitor)
    }
}

impl JsonSchema for FaultsSpec {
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
