//! Each packed run in `chaos/records` has exactly the verdict that `verdicts.yaml` gives it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde::Deserialize;

use crate::runs::chaos;

/// A verdict without its sentences.
#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Summary {
    exit_code: Option<i32>,
    /// The names of the checks, by their status.
    checks: BTreeMap<String, Vec<String>>,
    /// The kind and the count of each.
    anomalies: Vec<(String, u64)>,
}

fn judged(record: &Path) -> Summary {
    let output = chaos(&["check", "--json"]).arg(record).output().unwrap();
    let verdict: serde_json::Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let word = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
    let mut summary = Summary {
        exit_code: output.status.code(),
        ..Summary::default()
    };
    for check in verdict["checks"].as_array().unwrap() {
        summary
            .checks
            .entry(word(&check["status"]))
            .or_default()
            .push(word(&check["name"]));
    }
    for anomaly in verdict["anomalies"].as_array().into_iter().flatten() {
        summary
            .anomalies
            .push((word(&anomaly["kind"]), anomaly["count"].as_u64().unwrap()));
    }
    summary
}

#[test]
fn every_record_has_its_one_verdict() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("records");
    let mut expected: BTreeMap<String, Summary> =
        serde_yaml::from_slice(&fs::read(root.join("verdicts.yaml")).unwrap()).unwrap();
    let entries = |directory: &Path| {
        fs::read_dir(directory)
            .unwrap()
            .map(|entry| entry.unwrap().path())
    };
    let stores = entries(&root).filter(|path| !path.ends_with("verdicts.yaml"));
    for record in stores.flat_map(|store| entries(&store)) {
        let name = record.strip_prefix(&root).unwrap().to_str().unwrap();
        assert_eq!(Some(judged(&record)), expected.remove(name), "{name}");
    }
    assert!(expected.is_empty(), "these have no record: {:?}", expected.keys());
}
