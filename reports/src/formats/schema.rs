//! JSON Schema (draft 2020-12) of the files that a run writes.
//!
//! The schema is derived from the types that read and write the files. Like readers, it allows unknown fields.

use record::{Load, Manifest, Operation, OutcomeKind, SCHEMA_VERSION};
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde_json::{Value, json};

/// Schema of `load.json`.
pub fn load() -> Value {
    let mut schema = named("load", read::<Load>());
    name_keys(&mut schema);
    schema
}

/// Schema of `manifest.json`.
pub fn manifest() -> Value {
    named("manifest", read::<Manifest>())
}

/// Schema of written data, such as the lines of a stream.
pub fn written<T: JsonSchema>(name: &str) -> Value {
    let settings = SchemaSettings::draft2020_12().for_serialize();
    named(name, settings.into_generator().into_root_schema_for::<T>())
}

/// Schema of accepted data: fields with a default may be missing, as in older records.
fn read<T: JsonSchema>() -> Schema {
    let settings = SchemaSettings::draft2020_12();
    settings.into_generator().into_root_schema_for::<T>()
}

fn named(name: &str, mut schema: Schema) -> Value {
    let id = format!("urn:whitewater:schema:{name}:{SCHEMA_VERSION}");
    schema.insert("$id".into(), Value::String(id));
    schema.to_value()
}

/// Restricts the keys of the maps in `load.json`, which the derived schema leaves open.
fn name_keys(schema: &mut Value) {
    // Older records of this schema version use these names for get and put.
    const ALIASES: [&str; 2] = ["read", "write"];
    let operations: Vec<&str> = Operation::ALL.map(Operation::as_str).into_iter().chain(ALIASES).collect();
    let outcomes = OutcomeKind::ALL.map(OutcomeKind::as_str);
    schema["properties"]["operations"]["propertyNames"] = json!({ "enum": operations });
    schema["$defs"]["OperationLoad"]["properties"]["outcomes"]["propertyNames"] = json!({ "enum": outcomes });
}
