//! The published JSON Schema of scenarios, as editors use it.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// The names of all faults (`Fault`) or all stores (`Store`), in the order of the schema.
pub(crate) fn names_of(kind: &str) -> Vec<String> {
    let schema = scenario::Scenario::schema();
    let choices = schema["definitions"][kind]["oneOf"].as_array().unwrap();
    let name = |choice: &Value| {
        let names = [&choice["const"], &choice["required"][0], &choice["examples"][0]];
        names.into_iter().find_map(Value::as_str).unwrap().to_owned()
    };
    // Only run folders use the choice `recorded`.
    choices.iter().map(name).filter(|name| name != "recorded").collect()
}

fn yaml(path: &Path) -> Value {
    serde_yaml::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn files(folder: &str) -> Vec<std::path::PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder);
    let files = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|extension| extension == "yaml")).collect()
}

#[test]
fn the_schema_accepts_included_scenarios_and_finds_misspellings() {
    let output = Command::new(env!("CARGO_BIN_EXE_chaos")).arg("schema").output().unwrap();
    assert!(output.status.success());
    let schema: Value = serde_json::from_slice(&output.stdout).unwrap();
    let validator = jsonschema::validator_for(&schema).unwrap();
    let included = files("scenarios");
    assert!(included.len() >= 5);
    for file in included {
        let scenario = yaml(&file);
        let errors: Vec<String> = validator.iter_errors(&scenario).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{}: {errors:#?}", file.display());
    }
    let bad = [
        "{ name: a }",
        "{ name: a, duration: 30 }",
        "{ name: a, duration: 30s, dration: 1s }",
        "{ name: a, duration: 30s, faults: [{ kil: { target: leader, at: 1s, for: 1s } }] }",
        "{ name: a, duration: 30s, faults: [{ kill: { target: leaders, at: 1s, for: 1s } }] }",
        "{ name: a, duration: 30s, workload: { mix: { puts: 1 } } }",
        "{ name: a, duration: 30s, checks: { converges: soon } }",
    ];
    for text in bad {
        let scenario: Value = serde_yaml::from_str(text).unwrap();
        assert!(!validator.is_valid(&scenario), "accepted: {text}");
    }
}

#[test]
fn every_field_has_a_description() {
    let schema = scenario::Scenario::schema();
    let definitions = schema["definitions"].as_object().unwrap().values().chain([&schema]);
    let mut fields = 0;
    for definition in definitions {
        for (name, field) in definition["properties"].as_object().into_iter().flatten() {
            let has_description = field["description"].is_string();
            assert!(has_description, "{name}: {field}");
            fields += 1;
        }
    }
    assert!(fields > 30, "{fields}");
}

#[test]
fn the_manual_lists_every_fault() {
    let manual = include_str!("../docs/scenarios.md");
    let table: String = manual
        .lines()
        .skip_while(|line| !line.starts_with('|'))
        .take_while(|line| !line.is_empty())
        .collect();
    let mut missing = names_of("Fault");
    missing.retain(|name| !table.contains(&format!("`{name}`")));
    assert!(missing.is_empty(), "add to the first table of chaos/docs/scenarios.md: {missing:?}");
}

#[test]
fn the_schema_of_store_files_accepts_real_ones_and_finds_misspellings() {
    let output = Command::new(env!("CARGO_BIN_EXE_chaos")).args(["schema", "store"]).output().unwrap();
    let validator = jsonschema::validator_for(&serde_json::from_slice(&output.stdout).unwrap()).unwrap();
    for file in [files("../loadgen/storefile/tests/files"), files("tests/cluster/own_store")].concat() {
        let mut store = yaml(&file);
        let errors: Vec<String> = validator.iter_errors(&store).map(|error| error.to_string()).collect();
        assert!(errors.is_empty(), "{}: {errors:#?}", file.display());
        store["node"]["comand"] = store["node"]["command"].clone();
        assert!(!validator.is_valid(&store));
    }
}

/// An editor sees `null` where all entries are commented out.
#[test]
fn the_schema_and_the_parser_agree_on_emptied_sections_of_scenarios() {
    let validator = jsonschema::validator_for(&scenario::Scenario::schema()).unwrap();
    for (section, is_accepted) in [
        ("faults:\n  # - kill: { target: leader, at: 1s, for: 1s }", true),
        ("episodes:\n  # - name: one", true),
        ("checks:\n  # converges: 5s", true),
        ("cluster:\n  # nodes: 5", true),
        ("cluster:\n  nodes: 3\n  with:\n    # a: b", true),
        ("workload:\n  keys: 8\n  mix:\n    # put: 1", true),
        ("cluster:\n  nodes:\n    # 5", false),
        ("faults:\n  - kill:\n      # target: leader", false),
        ("fauls:\n  # - kill: { target: leader, at: 1s, for: 1s }", false),
    ] {
        let text = format!("name: a\n{section}\nduration: 30s\n");
        let parsed = scenario::Scenario::parse("a.yaml", &text);
        assert_eq!(parsed.is_ok(), is_accepted, "the parser, on:\n{text}");
        let scenario: Value = serde_yaml::from_str(&text).unwrap();
        assert_eq!(validator.is_valid(&scenario), is_accepted, "the schema, on:\n{text}");
    }
}

#[test]
fn the_schema_and_the_parser_agree_on_emptied_sections_of_store_files() {
    let validator = jsonschema::validator_for(&storefile::schema()).unwrap();
    let file = include_str!("../../loadgen/storefile/tests/files/dqlite.yaml");
    let without_ports = file.replace("ports: [api, db]\n", "");
    for (section, rest, is_accepted) in [
        ("settings:\n  # a: b", file, true),
        ("operators:\n  # snapshot: [a]", file, true),
        ("assume:\n  # - a", file, true),
        ("lists:\n  members:\n    # each: '{id}'", file, true),
        ("ports:\n  # - api", without_ports.as_str(), false),
    ] {
        let text = format!("{section}\n{rest}");
        let parsed = storefile::StoreFile::parse(Path::new("a.yaml"), &text);
        assert_eq!(parsed.is_ok(), is_accepted, "the parser, on:\n{text}");
        let store: Value = serde_yaml::from_str(&text).unwrap();
        assert_eq!(validator.is_valid(&store), is_accepted, "the schema, on:\n{text}");
    }
}

/// Otherwise a pass would call a fault "not tried" that it has tried. Nobody knows what a `command` does.
#[test]
fn the_families_of_faults_have_every_kind_and_no_other() {
    let kinds = names_of("Fault");
    let kinds = BTreeSet::from_iter(kinds.iter().map(String::as_str).filter(|kind| *kind != "command"));
    let in_families = reports::FAULT_FAMILIES.iter().flat_map(|(_, family)| family.iter().copied());
    assert_eq!(BTreeSet::from_iter(in_families), kinds);
}
