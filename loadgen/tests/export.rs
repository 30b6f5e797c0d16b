//! The live stream of a run, and the published schemas.

use std::fs;
use std::path::Path;

use loadgen::export::ndjson;
use loadgen::export::schema::{Document, schema};
use record::{Load, LoadVerdict, Manifest, Measure, RunFolder};
use serde_json::{Value, json};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../reports/tests/fixtures");
/// A name with the special characters of JSON.
const HOSTILE: &str = "a,\"b\"\n\\ <c>{}\u{1b}[2J é";

fn by_hand() -> RunFolder {
    RunFolder::open(Path::new(FIXTURES).join("by-hand")).unwrap()
}

fn load() -> Load {
    by_hand().read_load().unwrap().unwrap()
}

fn manifest(name: &str) -> Manifest {
    Manifest { name: name.into(), ..by_hand().read_manifest().unwrap().unwrap() }
}

fn stream(load: &Load) -> String {
    let mut text = ndjson::start(&manifest("by-hand"));
    for (number, interval) in load.intervals.iter().enumerate() {
        text += &ndjson::line(interval, number as u64, Measure::Response);
    }
    text + &ndjson::end(load, &record::Ending::of_validity(load))
}

#[test]
fn the_stream_and_the_schemas_match_the_golden_files() {
    for (name, text) in [
        ("stream.ndjson", stream(&load())),
        ("load.schema.json", format!("{:#}\n", schema(Document::Load))),
        ("manifest.schema.json", format!("{:#}\n", schema(Document::Manifest))),
        ("stream.schema.json", format!("{:#}\n", schema(Document::Stream))),
    ] {
        testkit::golden(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name), &text);
    }
    assert_eq!(stream(&Load::default()).lines().count(), 2);
}

#[test]
fn documents_match_their_published_schema() {
    for (document, file) in [(Document::Load, "load.json"), (Document::Manifest, "manifest.json")] {
        let schema = schema(document);
        jsonschema::meta::validate(&schema).unwrap();
        let validator = jsonschema::draft202012::new(&schema).unwrap();
        let mut found = 0;
        for folder in fs::read_dir(FIXTURES).unwrap() {
            let path = folder.unwrap().path().join(file);
            let Ok(text) = fs::read_to_string(&path) else {
                continue;
            };
            found += 1;
            let mut value: Value = serde_json::from_str(&text).unwrap();
            if let Err(error) = validator.validate(&value) {
                panic!("{}: {error} at {}", path.display(), error.instance_path());
            }
            // Unknown fields are accepted, also by the schema; missing ones are not.
            value["added_later"] = json!([1]);
            assert!(validator.is_valid(&value));
            let required = if document == Document::Load { "counts" } else { "machine" };
            value.as_object_mut().unwrap().remove(required);
            assert!(!validator.is_valid(&value), "{}", path.display());
        }
        assert!(found >= 3, "{found} in {FIXTURES}");
    }
    let validator = jsonschema::draft202012::new(&schema(Document::Load)).unwrap();
    let whole = json!(load());
    assert!(validator.is_valid(&whole) && validator.is_valid(&json!(Load::default())));
    let damaged = |change: fn(&mut Value)| {
        let mut value = whole.clone();
        change(&mut value);
        assert!(!validator.is_valid(&value), "{value}");
    };
    damaged(|load| load["planned"] = json!(-1));
    damaged(|load| load["kind"] = json!("open"));
    damaged(|load| load["verdict"] = json!({"is": "fine"}));
    damaged(|load| load["operations"]["steal"] = load["operations"]["get"].clone());
    damaged(|load| load["operations"]["get"]["outcomes"]["stolen"] = json!({}));
    damaged(|load| load["longest_write_gap"] = json!([1, 2, 3]));
}

#[test]
fn every_line_of_a_stream_matches_its_schema() {
    let schema = schema(Document::Stream);
    jsonschema::meta::validate(&schema).unwrap();
    let validator = jsonschema::draft202012::new(&schema).unwrap();
    let mut load = load();
    load.verdict = LoadVerdict::Unsteady(HOSTILE.into());
    let text = stream(&load) + &ndjson::start(&manifest(HOSTILE));
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let types: Vec<_> = lines.iter().map(|line| line["type"].as_str().unwrap()).collect();
    assert_eq!(types, ["start", "interval", "interval", "end", "start"]);
    for line in &lines {
        assert!(validator.is_valid(line), "{line}");
    }
    assert_eq!(lines[2]["number"], 1);
    assert_eq!(lines[2]["counts"], json!(load.intervals[1].counts));
    assert_eq!(lines[3]["verdict"]["because"], HOSTILE);
    assert_eq!(lines[4]["name"], HOSTILE);
    assert!(!validator.is_valid(&json!({"type": "interval", "number": 1})));
}
