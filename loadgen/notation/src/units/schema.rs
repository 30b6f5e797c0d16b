//! JSON Schema of the numbers with units, for completion and checks in editors.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

use super::{ByteRate, Drift, Jump, Rate, Share, Span, Time, Within};

/// Schemas of strings with a unit.
macro_rules! string_schemas {
    ($($type:ident, $pattern:literal, $description:literal;)*) => {$(
        impl JsonSchema for $type {
            fn schema_name() -> Cow<'static, str> {
                stringify!($type).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "type": "string", "pattern": $pattern, "description": $description })
            }
        }
    )*};
}

string_schemas! {
    Span, r"^(\s*[0-9]+(\.[0-9]+)?\s*(ns|us|ms|s|sec|m|min|h|d))+$", "A duration such as 30s, 500ms or 2m.";
    Time, r"^((\s*[0-9]+(\.[0-9]+)?\s*(ns|us|ms|s|sec|m|min|h|d))+|\s*[0-9]+(\.[0-9]+)?\s*T)$", "A duration such as 300ms, or a multiple of the failover time such as 1.5T.";
    Rate, r"^\s*[0-9]+(\.[0-9]+)?(\s*|[kKmM])/s$", "Operations per second, such as 400/s or 2k/s.";
    Jump, r"^\s*[+-]?(\s*[0-9]+(\.[0-9]+)?\s*(ns|us|ms|s|sec|m|min|h|d))+$", "Offset added to a clock, such as 5s for forward or -5s for back.";
    Drift, r"^\s*[+-]?[0-9]+(\.[0-9]+)?\s*%$", "Change of a clock's speed, such as 20% for faster or -20% for slower.";
    Share, r"^\s*[0-9]+\s*%$", "A percentage, such as 75%.";
    ByteRate, r"^\s*[0-9]+(\.[0-9]+)?\s*([kKMG]?|[KMG]i)B/s$", "Bytes per second, such as 64KB/s or 1MB/s.";
}

impl JsonSchema for Within {
    fn schema_name() -> Cow<'static, str> {
        "Within".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A deadline such as 10s; true for ten seconds, false for none. On a store other than `raft`, `measured` lets \
                the run measure the deadline. `adaptive` does the same, and also delays the faults to give the store time to recover.",
            "anyOf": [{ "type": "boolean" }, generator.subschema_for::<Span>(), { "enum": ["measured", "adaptive"] }],
        })
    }
}
