//! The faults of a scenario: a list; `random`, optionally with the kinds to draw from; or the generator of episodes.

use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, MapAccess, SeqAccess, Unexpected, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Generator, ListedFault, RandomKind, Spanned};

/// The faults of a scenario. Derefs to the list, which is empty for random faults until they are drawn.
#[derive(Debug, Clone, PartialEq)]
pub enum Faults {
    /// A list, in any order.
    Listed(Vec<Spanned<ListedFault>>),
    /// Drawn from the seed: see [`Scenario::drawn`](super::Scenario::drawn).
    Random,
    /// Drawn from the seed, from these kinds only.
    RandomOf(Vec<Spanned<RandomKind>>),
    /// Episodes that are drawn from the seed, with all else that the scenario leaves open.
    Episodes(Generator),
}

const RANDOM: &str = "random";
const EPISODES: &str = "episodes";

impl Default for Faults {
    fn default() -> Self {
        Faults::Listed(Vec::new())
    }
}

impl Deref for Faults {
    type Target = [Spanned<ListedFault>];

    fn deref(&self) -> &[Spanned<ListedFault>] {
        match self {
            Faults::Listed(faults) => faults,
            Faults::Random | Faults::RandomOf(_) | Faults::Episodes(_) => &[],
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
            Faults::Episodes(_) => serializer.collect_map([(EPISODES, Generator::VERSION)]),
        }
    }
}

impl<'de> Deserialize<'de> for Faults {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct FaultsVisitor;

        impl<'de> Visitor<'de> for FaultsVisitor {
            type Value = Faults;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a list of faults, `random`, `random: [kill, …]`, or `episodes: 3`")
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
                let (mut kinds, mut version) = (None, None);
                while let Some(key) = map.next_key::<String>()? {
                    match key.as_str() {
                        RANDOM => kinds = Some(map.next_value::<Vec<Spanned<RandomKind>>>()?),
                        EPISODES => version = Some(map.next_value()?),
                        kind if crate::fault::is_kind(kind.trim_start_matches('-')) => {
                            let kind = kind.trim_start_matches('-');
                            let advice = format!(
                                "`faults` is a list: begin each fault with a dash and a space, as in `- {kind}:`"
                            );
                            return Err(de::Error::custom(advice));
                        }
                        _ => return Err(de::Error::unknown_field(&key, &[RANDOM, EPISODES])),
                    }
                }
                match (kinds, version) {
                    (Some(_), Some(_)) => {
                        Err(de::Error::custom("`random` and `episodes` exclude each other"))
                    }
                    (None, Some(version)) => Ok(Faults::Episodes(Generator::new(version))),
                    (Some(kinds), None) if !kinds.is_empty() => Ok(Faults::RandomOf(kinds)),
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
            "description": "A list of faults; `random` to draw them from the seed of the run, optionally from the given kinds; or `episodes: 3` to draw episodes.",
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
                {
                    "type": "object",
                    "properties": { EPISODES: {
                        "type": "integer",
                        "minimum": 1,
                        "maximum": Generator::VERSION,
                        "description": "Write 3. An earlier version draws the same.",
                    } },
                    "required": [EPISODES],
                    "additionalProperties": false,
                },
                generator.subschema_for::<Vec<Spanned<ListedFault>>>(),
            ],
        })
    }
}
