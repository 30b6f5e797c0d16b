//! A field that is one number, or a list of them.

use std::fmt;

use schemars::{Schema, json_schema};
use serde::Deserializer;
use serde::de::{self, DeserializeSeed, SeqAccess, Unexpected, Visitor};

/// Reads at least one number from `min` to `max`.
#[derive(Clone, Copy)]
pub(super) struct Numbers {
    /// What one number is, with its article.
    pub(super) noun: &'static str,
    pub(super) min: u16,
    pub(super) max: u16,
    pub(super) example: [u16; 2],
    /// The names of further numbers, from 0.
    pub(super) named: &'static [&'static str],
}

impl Numbers {
    pub(super) fn schema(self) -> Schema {
        let one = match self.named {
            [] => json_schema!({ "type": "integer", "minimum": self.min, "maximum": self.max }),
            names => json_schema!({ "anyOf": [
                { "type": "integer", "minimum": 0, "maximum": self.max },
                { "type": "string", "enum": names },
            ] }),
        };
        json_schema!({ "anyOf": [one, { "type": "array", "items": one, "minItems": 1 }] })
    }
}

impl<'de> DeserializeSeed<'de> for Numbers {
    type Value = Vec<u16>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Vec<u16>, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Numbers {
    type Value = Vec<u16>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Numbers { noun, min, max, example, named } = self;
        write!(f, "{noun} from {min} to {max}, or a list such as {example:?}")?;
        if named.is_empty() { Ok(()) } else { write!(f, "; or one of {}", named.join(", ")) }
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Vec<u16>, E> {
        match u16::try_from(number) {
            Ok(number)
                if (self.min..=self.max).contains(&number) || usize::from(number) < self.named.len() =>
            {
                Ok(vec![number])
            }
            _ => Err(E::invalid_value(Unexpected::Unsigned(number), &self)),
        }
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Vec<u16>, E> {
        let named = (0..).zip(self.named).find_map(|(number, name)| (*name == text).then_some(number));
        match named.or(text.parse().ok()) {
            Some(number) => self.visit_u64(number),
            None => Err(E::invalid_value(Unexpected::Str(text), &self)),
        }
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Vec<u16>, A::Error> {
        let mut numbers = Vec::new();
        while let Some(more) = list.next_element_seed(self)? {
            numbers.extend(more);
        }
        if numbers.is_empty() {
            return Err(de::Error::invalid_value(Unexpected::Other("an empty list"), &self));
        }
        Ok(numbers)
    }
}
