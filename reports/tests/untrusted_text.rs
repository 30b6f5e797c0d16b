//! Untrusted text from a store is escaped in every format.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use record::hlog::LogWriter;
use record::percentiles::Latencies;
use record::{LATENCY_FILE, Load, Manifest, Suite, Timeline, Verdict};
use reports::formats::{FORMATS, csv};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::several::{changed, copied, reports_in};

const HOSTILE: &str = "::error::marker\u{1b}[31m\u{1b}]0;t\u{7}\u{9b}\0\r\u{202e}\u{2028}\u{fffe}\u{ffff}\
                       <b onx=1>]]>&x;\"} 1|[a](b)##[group]\n::warning::marker\n=1+1";

/// Applies `change` to every text, with the name of its field.
fn each_text(value: &mut Value, field: &str, change: &mut dyn FnMut(&str, &mut String)) {
    match value {
        Value::String(text) => change(field, text),
        Value::Array(entries) => entries.iter_mut().for_each(|entry| each_text(entry, field, change)),
        Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| each_text(value, name, change)),
        _ => {}
    }
}

/// Puts the hostile text into every field that takes any text.
fn poison<T: DeserializeOwned>(document: &mut Value) {
    let mut fields = BTreeSet::new();
    each_text(document, "", &mut |field, _| fields.extend([field.to_owned()]));
    for poisoned in fields {
        let mut tried = document.clone();
        each_text(&mut tried, "", &mut |field, text| {
            if field == poisoned {
                text.insert_str(0, HOSTILE);
            }
        });
        if T::deserialize(&tried).is_ok() {
            *document = tried;
        }
    }
}

fn poisoned_run(run: &Path, fixture: &str) {
    copied(run, fixture);
    changed(run, "manifest.json", poison::<Manifest>);
    changed(run, "load.json", |load| {
        for operation in load["operations"].as_object_mut().unwrap().values_mut() {
            operation["errors"] = json!({ HOSTILE: 3 });
        }
        poison::<Load>(load);
    });
    if run.join("verdict.json").exists() {
        changed(run, "verdict.json", poison::<Verdict>);
        changed(run, "timeline.json", poison::<Timeline>);
    }
    let mut latencies = Latencies::default();
    latencies.record(1000);
    let histogram = latencies.into_histogram();
    let mut log = LogWriter::begin(Vec::new(), UNIX_EPOCH, &[HOSTILE.to_owned()]).unwrap();
    for tag in [None, Some("get.ok.response")] {
        log.interval(tag, 0, 1_000_000_000, &histogram).unwrap();
    }
    fs::write(run.join(LATENCY_FILE), log.finish().unwrap()).unwrap();
}

fn poisoned_suite(folder: &Path) {
    let mut suite = json!({
        "schema": 1, "name": "a", "started_at": "", "command": ["chaos"], "planned": 1,
        "runs": [{
            "folder": "a", "scenario": "a", "number": 1, "seed": 1, "command": ["chaos"], "took": 1,
            "outcome": "violation", "reason": "a", "findings": [{ "check": "lost_writes", "detail": "a" }],
        }],
        "scenarios": [{ "scenario": "a", "outcomes": { "violation": 1 }, "recovery": {}, "faults": [] }],
    });
    poison::<Suite>(&mut suite);
    fs::create_dir(folder).unwrap();
    fs::write(folder.join("suite.json"), suite.to_string()).unwrap();
}

/// Finds a control character, markup or command that the consumer of a text would interpret.
fn find_injection(text: &str, format: &str) -> Option<String> {
    if serde_json::from_str::<Value>(text).is_ok() {
        return None;
    }
    let mut marks =
        vec!["\u{1b}", "\u{7}", "\u{9b}", "\0", "\r", "\u{202e}", "\u{2028}", "\u{fffe}", "\u{ffff}"];
    marks.extend(match format {
        _ if text.starts_with('<') => &["<b onx", "&x;"][..],
        "text" => &["##[", "\n::", "  ::warning"],
        "markdown" => &["<b onx=1>", "[a](b)", "##[", "1|[", "\n::"],
        _ => &["&x;\"}", "\n::", "\n=", ",="],
    });
    // Nothing within code is markup, and a comment ends with its line.
    let unquoted = |line: &str| match format {
        "markdown" => String::from_iter(line.replace("\\`", "").split('`').step_by(2)),
        "hlog" | "hgrm" if line.starts_with('#') => String::new(),
        _ => line.to_owned(),
    };
    let markup = Vec::from_iter(text.split('\n').map(unquoted)).join("\n");
    let is_injected = |mark: &&str| {
        if mark.chars().count() == 1 { text.contains(mark) } else { markup.contains(mark) }
    };
    marks.into_iter().find(is_injected).map(|mark| format!("{mark:?}"))
}

#[test]
fn every_format_keeps_the_text_of_a_store_as_text() {
    let here = tempfile::tempdir().unwrap();
    poisoned_run(&here.path().join("load"), "load");
    poisoned_run(&here.path().join("chaos"), "chaos-violation");
    poisoned_suite(&here.path().join("suite"));
    let (mut wrong, mut quoting) = (Vec::new(), BTreeSet::new());
    for format in FORMATS.iter().map(|format| format.name()) {
        let mut is_written = false;
        for run in ["load", "chaos", "suite"] {
            let output = reports_in(here.path(), &["export", run, "--format", format]);
            is_written |= output.status.success();
            let [text, notes] = [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());
            quoting.extend(text.contains("marker").then_some((format, run)));
            let found = find_injection(&text, format).or_else(|| find_injection(&notes, "text"));
            wrong.extend(found.map(|mark| format!("{format} of {run} has {mark}")));
        }
        assert!(is_written, "{format}");
    }
    for arguments in
        [&["show", "chaos"][..], &["show", "suite"], &["list", "."], &["compare", "load", "chaos"]]
    {
        let output = reports_in(here.path(), arguments);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        wrong.extend(find_injection(&text, "text").map(|mark| format!("{arguments:?} has {mark}")));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    for format in ["text", "markdown", "junit"] {
        assert!(["chaos", "suite"].iter().all(|run| quoting.contains(&(format, run))), "{quoting:?}");
    }
}

#[test]
fn a_field_of_csv_is_no_formula() {
    for (text, field) in [("=1+1", "'=1+1"), ("\t@a", "'\t@a"), ("-a,b", "\"'-a,b\""), ("-1.5", "-1.5")] {
        assert_eq!(csv::field(text), field);
    }
}
