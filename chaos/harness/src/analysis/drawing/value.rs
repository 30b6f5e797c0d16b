//! A YAML value. A run draws hundreds of them, and a release does not optimise the library that has such a type.

use std::fmt;
use std::sync::Arc;

use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{self, DeserializeOwned, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, forward_to_deserialize_any};

/// See the module documentation. It is displayed as JSON.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Value(pub(super) Content);

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Content {
    Null,
    Switch(bool),
    Whole(u64),
    Real(f64),
    Text(Arc<str>),
    List(Vec<Value>),
    Map(Fields),
}

/// The entries of a map, in the order in which they were added.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Fields(pub(super) Vec<(Value, Value)>);

impl Fields {
    pub(super) fn get(&self, key: &str) -> Option<&Value> {
        let found = self.0.iter().find(|(known, _)| known.as_str() == Some(key));
        found.map(|(_, value)| value)
    }

    /// A key that it has already keeps its place.
    pub(super) fn insert(&mut self, key: Value, value: Value) {
        match self.0.iter_mut().find(|(known, _)| *known == key) {
            Some((_, old)) => *old = value,
            None => self.0.push((key, value)),
        }
    }
}

impl Value {
    pub(super) const NULL: Value = Value(Content::Null);

    pub(super) fn as_str(&self) -> Option<&str> {
        match &self.0 {
            Content::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Its entries; none if it is no map.
    pub(super) fn into_fields(self) -> Fields {
        match self.0 {
            Content::Map(fields) => fields,
            _ => Fields::default(),
        }
    }

    /// Reads a value without choices, which has the syntax of scenarios.
    pub(crate) fn read<T: DeserializeOwned>(&self) -> Result<T, String> {
        T::deserialize(self).map_err(|error| format!("{error} in {self}"))
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value(Content::Text(text.into()))
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Content::Null => f.write_str("null"),
            Content::Switch(switch) => switch.fmt(f),
            Content::Whole(number) => number.fmt(f),
            Content::Real(number) => number.fmt(f),
            Content::Text(text) => write!(f, "{text:?}"),
            Content::List(items) => {
                let items: Vec<String> = items.iter().map(Value::to_string).collect();
                write!(f, "[{}]", items.join(","))
            }
            Content::Map(fields) => {
                let fields = fields.0.iter().map(|(key, value)| format!("{key}:{value}"));
                write!(f, "{{{}}}", fields.collect::<Vec<_>>().join(","))
            }
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(ContentVisitor).map(Value)
    }
}

struct ContentVisitor;

impl<'de> Visitor<'de> for ContentVisitor {
    type Value = Content;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value without a tag")
    }

    fn visit_unit<E: de::Error>(self) -> Result<Content, E> {
        Ok(Content::Null)
    }

    fn visit_bool<E: de::Error>(self, switch: bool) -> Result<Content, E> {
        Ok(Content::Switch(switch))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Content, E> {
        Ok(Content::Whole(number))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Content, E> {
        Ok(u64::try_from(number).map_or(Content::Real(number as f64), Content::Whole))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Content, E> {
        Ok(Content::Real(number))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Content, E> {
        Ok(Content::Text(text.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Content, A::Error> {
        let items = std::iter::from_fn(|| list.next_element().transpose());
        items.collect::<Result<_, _>>().map(Content::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Content, A::Error> {
        let mut fields = Fields::default();
        while let Some((key, value)) = map.next_entry()? {
            if fields.0.iter().any(|(known, _)| *known == key) {
                return Err(de::Error::custom(format!("{key} is given twice")));
            }
            fields.0.push((key, value));
        }
        Ok(Content::Map(fields))
    }
}

impl<'de> Deserializer<'de> for &'de Value {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match &self.0 {
            Content::Null => visitor.visit_unit(),
            Content::Switch(switch) => visitor.visit_bool(*switch),
            Content::Whole(number) => visitor.visit_u64(*number),
            Content::Real(number) => visitor.visit_f64(*number),
            Content::Text(text) => visitor.visit_borrowed_str(text),
            Content::List(items) => SeqDeserializer::new(items.iter()).deserialize_any(visitor),
            Content::Map(fields) => {
                let fields = fields.0.iter().map(|(key, value)| (key, value));
                MapDeserializer::new(fields).deserialize_any(visitor)
            }
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Content::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, Error> {
        match self.as_str() {
            Some(word) => visitor.visit_enum(word.into_deserializer()),
            None => self.deserialize_any(visitor),
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple tuple_struct map struct
        identifier ignored_any
    }
}

impl<'de> IntoDeserializer<'de> for &'de Value {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}
