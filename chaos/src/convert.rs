//! Connects the frozen types of this crate with the working types of `harness`.

/// A scenario uses this key, for which a released type has no field or variant.
#[derive(Debug, thiserror::Error)]
#[error("the type `Scenario` cannot hold `{0}`; use `ScenarioSpec`")]
#[non_exhaustive]
pub struct NeedsSpec(pub(crate) String);

/// A frozen copy of a working type.
pub(crate) trait Frozen: Sized {
    type Working;

    fn to_working(&self) -> Self::Working;

    /// Fails for a value that the working type has gained since the release.
    fn from_working(working: Self::Working) -> Result<Self, NeedsSpec>;
}

/// Gives [`Frozen`] types the syntax and the schema of their working types.
macro_rules! syntax_of_working_type {
    ($($type:ident),*) => {$(
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serde::Serialize::serialize(&self.to_working(), serializer)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                Self::from_working(serde::Deserialize::deserialize(deserializer)?).map_err(serde::de::Error::custom)
            }
        }

        impl schemars::JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                <<Self as Frozen>::Working as schemars::JsonSchema>::schema_name()
            }

            fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
                <<Self as Frozen>::Working as schemars::JsonSchema>::json_schema(generator)
            }
        }
    )*};
}

pub(crate) use syntax_of_working_type;
