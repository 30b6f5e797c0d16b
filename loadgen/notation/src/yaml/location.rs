//! Locations of values in YAML files.

use std::borrow::Cow;
use std::ops::Deref;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A location in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Location {
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
    /// Length in characters; 0 if unknown.
    pub length: usize,
}

impl Location {
    /// The location of a value that the command line has overridden.
    pub(crate) const COMMAND_LINE: Location = Location { line: 0, column: 0, length: 0 };

    /// Converts the YAML parser's location; `None` if it is unknown.
    pub(crate) fn of(location: serde_saphyr::Location) -> Option<Location> {
        let number = |n: u64| usize::try_from(n).unwrap_or(usize::MAX);
        (location != serde_saphyr::Location::UNKNOWN).then(|| Location {
            line: number(location.line()),
            column: number(location.column()),
            length: number(location.span().len()),
        })
    }
}

/// A value with its location, if it came from a file.
///
/// Equality ignores the location, so what is written out and read back stays equal. It derefs to the value.
#[derive(Debug, Clone, Copy)]
pub struct Spanned<T> {
    /// The value.
    pub value: T,
    location: Option<Location>,
}

impl<T> Spanned<T> {
    /// Another value with the location of this one.
    pub fn with_value<U>(&self, value: U) -> Spanned<U> {
        Spanned { value, location: self.location }
    }

    /// A value from a command line. It is no default, so it has a location, which is on no line of the file.
    pub fn from_command_line(value: T) -> Self {
        Self { value, location: Some(Location::COMMAND_LINE) }
    }

    /// The location of the value; `None` for a default.
    pub fn location(&self) -> Option<Location> {
        self.location
    }
}

impl<T> From<T> for Spanned<T> {
    fn from(value: T) -> Self {
        Self { value, location: None }
    }
}

impl<T: Default> Default for Spanned<T> {
    fn default() -> Self {
        T::default().into()
    }
}

impl<T> Deref for Spanned<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: PartialEq> PartialEq for Spanned<T> {
    fn eq(&self, other: &Self) -> bool {
        self.value == other.value
    }
}

impl<T: Serialize> Serialize for Spanned<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.value.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Spanned<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let spanned = serde_saphyr::Spanned::<T>::deserialize(deserializer)?;
        Ok(Self { value: spanned.value, location: Location::of(spanned.referenced) })
    }
}

impl<T: JsonSchema> JsonSchema for Spanned<T> {
    fn inline_schema() -> bool {
        T::inline_schema()
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }

    fn schema_id() -> Cow<'static, str> {
        T::schema_id()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        T::json_schema(generator)
    }
}
