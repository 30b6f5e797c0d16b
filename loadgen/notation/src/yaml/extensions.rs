//! Top-level keys that begin with `x-`. As in Compose files, they mean nothing, and are a place for anchors.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::{MapAccessDeserializer, StringDeserializer};
use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// The beginning of a top-level key that means nothing.
pub const PREFIX: &str = "x-";

/// A map that is read as if it had no keys with [`PREFIX`].
pub(super) struct WithoutExtensions<T>(pub(super) T);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for WithoutExtensions<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(File(PhantomData)).map(Self)
    }
}

struct File<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for File<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<T, A::Error> {
        T::deserialize(MapAccessDeserializer::new(Fields(map)))
    }
}

struct Fields<A>(A);

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Fields<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, mut seed: K) -> Result<Option<K::Value>, A::Error> {
        loop {
            match self.0.next_key_seed(Key(seed))? {
                None => return Ok(None),
                Some(Ok(field)) => return Ok(Some(field)),
                Some(Err(unused)) => seed = unused,
            }
            self.0.next_value::<IgnoredAny>()?;
        }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.0.next_value_seed(seed)
    }
}

/// Reads a key, or returns the seed if it is an extension. The seed runs inside the parser, which adds the location to its errors.
struct Key<K>(K);

impl<'de, K: DeserializeSeed<'de>> DeserializeSeed<'de> for Key<K> {
    type Value = Result<K::Value, K>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
        let name = String::deserialize(deserializer)?;
        if name.starts_with(PREFIX) {
            return Ok(Err(self.0));
        }
        self.0.deserialize(StringDeserializer::new(name)).map(Ok)
    }
}
