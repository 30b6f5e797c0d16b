//! Errors in every kind of YAML file: they are few and short, and name what is allowed in our words.

use std::fs;
use std::path::Path;

use hosts::place::Inventory;
use scenario::Scenario;
use serde_yaml::Value;
use storefile::StoreFile;

/// The error of a text as one kind of file.
type ErrorOf = fn(&str) -> Option<String>;

fn scenario(text: &str) -> Option<String> {
    Scenario::parse("a.yaml", text).err().map(|error| error.to_string())
}

fn place(text: &str) -> Option<String> {
    Inventory::parse("a.yaml", text).err().map(|error| error.to_string())
}

fn store(text: &str) -> Option<String> {
    StoreFile::parse(Path::new("a.yaml"), text).err().map(|error| error.to_string())
}

const SCENARIO: &str = "
name: a
about: b
duration: 1m
seed: 1
failover_time: 1s
cluster: { nodes: 3, target: raft, with: { election-timeout: 1s } }
workload: { reads: linearizable, groups: [{ at: leader, mix: { put: 1 }, keys: hot, rate: 5/s, timeout: 2T, retries: 0 }] }
faults:
  - partition: { shape: split, mode: drop, target: n1, at: 1s, for: 1s, when: leader == n1 }
  - power-loss: { target: n1, torn: true, at: 3s, for: 1s, every: 2s, times: 2 }
background: [latency: { target: all, links: peers, delay: 1ms }]
episodes: [{ name: c, roles: { old: leader }, steps: [kill: { id: d, target: old, on: election, for: 1T }] }]
checks: { linearizable: true, lost_writes: none, converges: 5s, effective_faults: 50%, latency: { p99: 1s } }
";

const PLACES: [&str; 3] = [
    "ssh: { hosts: [a, { host: b, address: 127.0.0.1 }], options: [-4], folder: /a, running: { restart: a, ports: [1], tls: { ca: a } } }",
    "containers: { image: a, engine: podman, options: [a], running: [a] }",
    "kubernetes: { context: a, namespace: a, image: a, user: 1, running: a=b }",
];

/// Phrases that only occur in the errors of the YAML library and `serde`.
const FOREIGN: [&str; 14] = [
    "scalar",
    "sequence",
    "mapping",
    "found map",
    "null is not",
    "unit value",
    "enum",
    "variant",
    "struct ",
    "string",
    "boolean",
    "deserialize",
    "invalid type",
    "end of file",
];

/// The document with each of its values in turn replaced.
fn with_each_replaced(document: &Value, other: &Value) -> Vec<Value> {
    let mut all = vec![other.clone()];
    let keys: Vec<Value> = match document {
        Value::Mapping(fields) => fields.keys().cloned().collect(),
        Value::Sequence(entries) => (0..entries.len()).map(Value::from).collect(),
        _ => Vec::new(),
    };
    for key in keys {
        let index = key.as_u64().map(|index| index as usize);
        for inner in
            with_each_replaced(index.map_or_else(|| &document[&key], |index| &document[index]), other)
        {
            let mut changed = document.clone();
            match index {
                Some(index) => changed[index] = inner,
                None => changed[&key] = inner,
            }
            all.push(changed);
        }
    }
    all
}

#[test]
fn no_shape_in_any_field_of_any_file_gets_the_words_of_the_parser() {
    let stores = ["etcd-http/etcd-http.yaml", "tarantool/tarantool.yaml"].map(|file| {
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/stores").join(file)).unwrap()
    });
    let mut files: Vec<(ErrorOf, &str)> = vec![(scenario, SCENARIO)];
    files.extend(PLACES.map(|text| (place as ErrorOf, text)));
    files.extend(stores.iter().map(|text| (store as ErrorOf, text.as_str())));
    let (mut refused, mut foreign) = (0, Vec::new());
    for (error_of, text) in files {
        let document: Value = serde_yaml::from_str(text).unwrap();
        for shape in ["[n1, n2]", "[[]]", "{ x: y }", "{}", "null", "true", "-1.5", "a,b"] {
            for changed in with_each_replaced(&document, &serde_yaml::from_str(shape).unwrap()) {
                let Some(error) = error_of(&serde_yaml::to_string(&changed).unwrap()) else {
                    continue;
                };
                refused += 1;
                let message = error.lines().next().unwrap();
                if FOREIGN.iter().any(|word| message.contains(word)) {
                    foreign.push(error);
                }
            }
        }
    }
    assert!(refused > 1000 && foreign.is_empty(), "{refused}\n{}", foreign.join("\n"));
}

#[test]
fn thousands_of_mistakes_in_one_line_give_twenty_short_errors() {
    let repeated = |entry: &str| vec![entry; 3000].join(", ");
    let files: [(ErrorOf, String); 3] = [
        (
            scenario,
            format!(
                "{{ name: a, duration: 9s, faults: [{}] }}",
                repeated("kill: { target: n7, at: 1s, for: 1s }")
            ),
        ),
        (place, format!("ssh: {{ hosts: [{}] }}", repeated("a-host-with-a-name-of-some-length"))),
        (
            store,
            format!(
                "{{ name: a, ports: [api], client: {{ command: [a] }}, node: {{ command: [a, '{{api}}', {}] }} }}",
                repeated("'{b}'")
            ),
        ),
    ];
    for (error_of, text) in files {
        let error = error_of(&text).unwrap();
        assert!(error.len() < 20_000, "{}", error.len());
        assert_eq!(error.matches('┌').count(), 20, "{error}");
        assert!(error.ends_with("more problems in this file"), "{error}");
    }
    let long = "y".repeat(70_000);
    for text in [
        format!("{{ name: a, about: {long}, duration: 3 }}"),
        format!("{{ {long}: 1 }}"),
        format!("duration: {long}"),
    ] {
        let error = scenario(&text).unwrap();
        assert!(error.len() < 1500 && error.contains('^'), "{}", error.len());
    }
}
