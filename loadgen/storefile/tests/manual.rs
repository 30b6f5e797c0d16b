//! Generates the tables of fields in `chaos/docs/store-reference.md` from the schema. `UPDATE_GOLDEN=1` rewrites them.

use std::path::Path;

use serde_json::Value;
use storefile::StoreFile;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../chaos/docs/store-reference.md");
/// The rest of the page is generated.
const MARK: &str = "<!-- Generated: edit the doc comments in loadgen/storefile/src/model, and run `UPDATE_GOLDEN=1 cargo test -p storefile`. -->\n";
/// The definition that scenarios have too. Their reference has its table.
const DESCRIBED_ELSEWHERE: &str = "IsolationModel";

/// The elements of an array; none if it is absent.
fn elements(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}

/// The description in one line.
fn description(schema: &Value) -> String {
    let text = schema["description"].as_str();
    let text = text.unwrap_or_else(|| panic!("no description, so add a doc comment: {schema}"));
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The type of a field. The definitions that it refers to are added to `mentioned`.
fn type_name(schema: &Value, mentioned: &mut Vec<String>) -> String {
    if let Some(reference) = schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str()) {
        let name = reference.trim_start_matches("#/definitions/").to_owned();
        if name == DESCRIBED_ELSEWHERE {
            return "[isolation model](scenario-reference.md#isolation-model)".to_owned();
        }
        let link = format!("[{name}](#{})", name.to_lowercase());
        if !mentioned.contains(&name) {
            mentioned.push(name);
        }
        return link;
    }
    let choices = elements(&schema["anyOf"]).iter().filter(|choice| choice["type"] != "null");
    let choices: Vec<String> = choices.map(|choice| type_name(choice, mentioned)).collect();
    match schema["type"].as_str().or(schema["type"][0].as_str()) {
        Some("array") => format!("list of {}", type_name(&schema["items"], mentioned)),
        Some("object") => format!("map to {}", type_name(&schema["additionalProperties"], mentioned)),
        Some("string") => "text".to_owned(),
        Some(simple) => simple.to_owned(),
        None if choices.is_empty() => "any".to_owned(),
        None => choices.join(", or "),
    }
}

fn section(title: &str, schema: &Value, mentioned: &mut Vec<String>) -> String {
    let mut text = format!("\n### {title}\n\n{}\n\n", description(schema));
    let Some(fields) = schema["properties"].as_object() else {
        text += "| value | meaning |\n|---|---|\n";
        for choice in elements(&schema["oneOf"]) {
            text += &format!("| `{}` | {} |\n", choice["const"].as_str().unwrap(), description(choice));
        }
        return text;
    };
    text += "| field | type | meaning |\n|---|---|---|\n";
    let is_required = |name: &str| elements(&schema["required"]).iter().any(|required| required == name);
    let mut fields: Vec<_> = fields.iter().collect();
    fields.sort_by_key(|(name, _)| (!is_required(name), *name));
    for (name, field) in fields {
        let required = if is_required(name) { ", required" } else { "" };
        text +=
            &format!("| `{name}`{required} | {} | {} |\n", type_name(field, mentioned), description(field));
    }
    text
}

#[test]
fn the_manual_describes_every_field() {
    let (schema, old) = (storefile::schema(), std::fs::read_to_string(PAGE).unwrap());
    let (mut mentioned, mut described) = (Vec::new(), 0);
    let mut page =
        old.split_once(MARK).unwrap().0.to_owned() + MARK + &section("Top level", &schema, &mut mentioned);
    while let Some(name) = mentioned.get(described).cloned() {
        page += &section(&name, &schema["definitions"][&name], &mut mentioned);
        described += 1;
    }
    assert_eq!(described + 1, schema["definitions"].as_object().unwrap().len());
    testkit::golden(PAGE, &page);
}

/// A block that is not a whole file replaces the same fields of the first one.
#[test]
fn the_examples_of_the_manual_are_valid() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let blocks: Vec<&str> =
        page.split("```yaml\n").skip(1).map(|rest| rest.split("```").next().unwrap()).collect();
    assert!(blocks.len() > 3);
    for block in &blocks {
        let (mut text, mut is_replaced) = ((*block).to_owned(), false);
        for line in blocks[0].lines() {
            if let Some((field, _)) = line.split_once(':').filter(|_| !line.starts_with(' ')) {
                is_replaced = block.lines().any(|own| own.starts_with(&format!("{field}:")));
            }
            if !is_replaced {
                text += &format!("{line}\n");
            }
        }
        StoreFile::parse(Path::new("manual.yaml"), &text).unwrap_or_else(|error| panic!("{error}"));
    }
}
