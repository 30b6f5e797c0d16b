//! The JSON Schema of store files.

use schemars::Schema;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use serde_json::{Value, json};

use crate::model::Definition;

/// The JSON Schema of store files, for editors.
pub fn schema() -> Value {
    let settings = SchemaSettings::draft07().with_transform(RecursiveTransform(admit_scalars));
    let mut schema = settings.into_generator().into_root_schema_for::<Definition>().to_value();
    schema["title"] = json!("Store file");
    notation::yaml::allow_extensions(&mut schema);
    let guarantees = schema["properties"]["guarantees"].clone();
    schema["properties"]["promises"] = guarantees;
    schema["properties"]["promises"]["description"] = json!("Another name for `guarantees`.");
    schema
}

/// Where a text is expected, `1` and `no` are texts too.
fn admit_scalars(schema: &mut Schema) {
    let is_word = schema.get("const").is_some() || schema.get("enum").is_some();
    match schema.get_mut("type").filter(|_| !is_word) {
        Some(kind) if *kind == json!("string") => *kind = json!(["string", "number", "boolean"]),
        Some(kind) if *kind == json!(["string", "null"]) => {
            *kind = json!(["string", "number", "boolean", "null"])
        }
        _ => {}
    }
}
