//! What the parser accepts beyond the types of a file, in its JSON Schema.

use serde_json::{Value, json};

use super::extensions::PREFIX;

/// Makes the JSON Schema (draft 7) of a file allow top-level keys that begin with `x-`, and sections whose entries are all commented out.
pub fn allow_extensions(schema: &mut Value) {
    let definitions = schema["definitions"].clone();
    allow_emptied_sections(schema, &definitions);
    schema["patternProperties"] = json!({ format!("^{PREFIX}"): {} });
}

/// An emptied section is `null`, and counts as absent, so a required one stays refused. A schema sees no comments: it also allows a
/// heading with nothing below it, which the parser may refuse.
fn allow_emptied_sections(schema: &mut Value, definitions: &Value) {
    match schema {
        Value::Array(parts) => {
            for part in parts {
                allow_emptied_sections(part, definitions);
            }
        }
        Value::Object(keywords) => {
            let required = keywords.get("required").and_then(Value::as_array).cloned().unwrap_or_default();
            for (keyword, part) in keywords.iter_mut() {
                allow_emptied_sections(part, definitions);
                match (keyword.as_str(), part) {
                    ("properties", Value::Object(fields)) => {
                        for (name, field) in fields.iter_mut() {
                            if !required.contains(&Value::from(name.as_str())) {
                                allow_null_if_section(field, definitions);
                            }
                        }
                    }
                    ("additionalProperties", entry) => allow_null_if_section(entry, definitions),
                    _ => {}
                }
            }
        }
        _ => {}
    }
}

/// Gives the field the form that `schemars` gives to an `Option`.
fn allow_null_if_section(field: &mut Value, definitions: &Value) {
    if is_map_or_list(field) {
        field["type"] = json!([field["type"].clone(), "null"]);
        return;
    }
    let reference = field["$ref"].as_str().or(field["allOf"][0]["$ref"].as_str());
    let Some(reference) = reference.map(str::to_owned) else {
        return;
    };
    let definition = &definitions[reference.trim_start_matches("#/definitions/")];
    // A type with several forms is a section if one is a list of named types, as for `faults`, and not just of words or numbers.
    let mut forms = definition["anyOf"].as_array().into_iter().flatten();
    let is_list = forms.any(|form| form["items"]["$ref"].is_string());
    if let Some(keywords) = field.as_object_mut().filter(|_| is_list || is_map_or_list(definition)) {
        keywords.retain(|keyword, _| keyword != "$ref" && keyword != "allOf");
        keywords.insert("anyOf".to_owned(), json!([{ "$ref": reference }, { "type": "null" }]));
    }
}

fn is_map_or_list(schema: &Value) -> bool {
    schema["type"] == "object" || schema["type"] == "array"
}
