//! Generates `docs/scenario-reference.md` from the JSON Schema of scenarios. `UPDATE_GOLDEN=1` rewrites the page.

use std::fmt::Write as _;

use serde_json::Value;

const HEAD: &str = "# Scenario reference

This page lists every field of a scenario, and ends with [what is possible where](#what-is-possible-where).
[Write a scenario](scenarios.md) shows how the fields work together. Top-level keys that begin with `x-` are ignored, so you can put YAML
anchors there.

<!-- Generated from `chaos schema`: edit the doc comments in chaos/scenario/src, and run `UPDATE_GOLDEN=1 cargo test -p chaos`. -->
";

const TAIL: &str = "
## What is possible where

A scenario runs only if all that it needs is supported by its store, by its engine (real processes or the simulator), and by the place where
its nodes run. Otherwise `chaos` refuses it before anything starts, with exit code 2, and `chaos validate` tells you so without a run.
Defaults and a plain `faults: random` use only what is supported.

* **Operations on files** stands for the features that need the [tracer](fault-models.md) even on `raft`: a fault that waits for a file
  operation with `on`, `model: ext4`, `short-write`, and the fields `operations`, `files`, `count` and `evict`.
* **A store file** offers only [what it describes](own-store.md#what-a-pass-leaves-out). The store `command` needs `{data}` among its
  arguments for `power-loss`, `backup-restore` and `disk`.
* **A store may refuse a fault** that could be injected, but would prove nothing about that store. Such a fault runs only with `--strict`.
* **Other hosts** are [SSH hosts, containers and pods](machines.md) in which the run starts the nodes. There, `bit-flip`,
  `misdirected-write`, `transfer` and `snapshot` are for `raft` only, and UDP ports are refused.
* **External** clusters [are running already](drills.md). They refuse `--node-arg`, and most settings under `with`.
* **The simulator** refuses `--node-arg`, and takes [five settings](scenarios.md#the-simulator).

";

/// The test in `scenario/src/file/admit/matrix.rs` generates what follows this line, from declarations that are private to its package.
const MATRIX: &str =
    "<!-- Generated from the declarations: UPDATE_GOLDEN=1 cargo test -p scenario matrix -->\n";

/// The head of a table of fields.
const FIELDS: &str = "| field | type | default | meaning |\n|---|---|---|---|";

/// The definitions that are parts of a scenario, in the order of the page.
const PARTS: [&str; 12] = [
    "Cluster",
    "Workload",
    "Group",
    "Mix",
    "Locks",
    "Transactions",
    "Checks",
    "LatencyLimits",
    "Episode",
    "Load",
    "FileEvent",
    "CrashStates",
];

/// The fields that faults share. They are described once.
const COMMON: [&str; 7] = ["at", "for", "every", "times", "when", "until", "of"];

/// The fields that only some faults share, each with a fault that has it. They are described once too.
const REPEATED: [(&str, &str); 4] =
    [("links", "Latency"), ("programs", "Kill"), ("release", "Kill"), ("settings", "Kill")];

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

/// The name of the definition that a schema refers to.
fn definition(schema: &Value) -> Option<&str> {
    let reference = schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str())?;
    reference.strip_prefix("#/definitions/")
}

/// The heading of a definition: its name as words, or the usual term.
fn heading(definition: &str) -> String {
    let name = match definition {
        "Span" => "Duration",
        "Within" => "Deadline",
        "Share" => "Percentage",
        "Fault" => "Faults",
        name => name,
    };
    let mut words = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !words.is_empty() {
            words.push(' ');
            words.push(letter.to_ascii_lowercase());
        } else {
            words.push(letter);
        }
    }
    words
}

fn type_name(schema: &Value) -> String {
    if let Some(definition) = definition(schema) {
        let name = heading(definition).to_lowercase();
        return format!("[{name}](#{})", name.replace(' ', "-"));
    }
    // An optional field has `null` as its second type.
    if let Some(required) = elements(&schema["anyOf"]).first() {
        return type_name(required);
    }
    match schema["type"].as_str().or(schema["type"][0].as_str()) {
        Some("array") => format!("list of {}", type_name(&schema["items"])),
        Some("object") => format!("map to {}", type_name(&schema["additionalProperties"])),
        Some(simple) => simple.to_owned(),
        None => panic!("no type: {schema}"),
    }
}

/// A value as it is written in a scenario.
fn yaml(value: &Value) -> String {
    match value {
        Value::String(text) if !text.is_empty() => text.clone(),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("{name}: {}", yaml(value)));
            format!("{{ {} }}", fields.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

fn quoted<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| format!("`{name}`")).collect();
    names.join(", ")
}

/// The names of the fields of an object, the required ones first.
fn field_names(object: &Value) -> Vec<&str> {
    let mut names: Vec<&str> = elements(&object["required"]).iter().flat_map(Value::as_str).collect();
    for name in object["properties"].as_object().unwrap().keys() {
        if !names.contains(&name.as_str()) {
            names.push(name);
        }
    }
    names
}

struct Page<'a> {
    schema: &'a Value,
    text: String,
}

impl<'a> Page<'a> {
    fn defined(&self, name: &str) -> &'a Value {
        &self.schema["definitions"][name]
    }

    fn paragraph(&mut self, text: &str) {
        write!(self.text, "\n{text}\n").unwrap();
    }

    fn fields(&mut self, object: &Value, names: &[&str]) {
        if names.is_empty() {
            return;
        }
        self.paragraph(FIELDS);
        self.rows(object, names);
    }

    fn rows(&mut self, object: &Value, names: &[&str]) {
        for name in names {
            let field = &object["properties"][name];
            let is_required = elements(&object["required"]).iter().any(|required| required == name);
            // The defaults of a part are those in its own table.
            let is_part = std::ptr::eq(object, self.schema) && field["default"].is_object();
            let default = match &field["default"] {
                _ if is_required => "required".to_owned(),
                default if default.is_null() || is_part => String::new(),
                default => format!("`{}`", yaml(default)),
            };
            let (kind, meaning) = (type_name(field), description(field));
            writeln!(self.text, "| `{name}` | {kind} | {default} | {meaning} |").unwrap();
        }
    }

    fn object(&mut self, title: &str, object: &Value) {
        self.paragraph(&format!("## {title}"));
        self.paragraph(&description(object));
        self.fields(object, &field_names(object));
    }

    /// Whether the section on common fields says all about this field of a fault.
    fn is_repeated(&self, fault: &Value, field: &str) -> bool {
        if field == "target" {
            return elements(&fault["required"]).iter().any(|required| required == field);
        }
        REPEATED.iter().any(|&(name, other)| {
            name == field && fault["properties"][name] == self.defined(other)["properties"][name]
        })
    }

    /// Describes the faults, and returns the definitions that this covers.
    fn faults(&mut self) -> Vec<&'a str> {
        self.paragraph("## Faults");
        self.paragraph(&description(self.defined("Faults")));
        self.paragraph(
            "That is `faults: [kill: { … }, …]`, `faults: random`, `faults: { random: [KIND, …] }` with [these kinds](#random-kind), or [`faults: { episodes: 3 }`](scenarios.md#drawn-episodes).",
        );
        let timed = self.defined("Kill");
        self.paragraph("### Common fields");
        self.paragraph("Each fault has these fields, unless its section says otherwise.");
        self.fields(timed, &COMMON);
        self.paragraph("Most faults also require a [`target`](#target), and some take the following fields. Their sections say so.");
        self.paragraph(FIELDS);
        for (field, fault) in REPEATED {
            self.rows(self.defined(fault), &[field]);
        }
        let mut described = vec!["Faults", "Fault"];
        for choice in elements(&self.defined("Fault")["oneOf"]) {
            let name = choice["required"][0].as_str().unwrap();
            let definition = definition(&choice["properties"][name]).unwrap();
            let fault = self.defined(definition);
            let is_shared = |field: &&str| {
                COMMON.contains(field) && fault["properties"][field] == timed["properties"][field]
            };
            self.paragraph(&format!("### `{name}`"));
            self.paragraph(&description(choice));
            let mut own = field_names(fault);
            own.retain(|field| !is_shared(field));
            let (repeated, own): (Vec<&str>, Vec<&str>) =
                own.into_iter().partition(|field| self.is_repeated(fault, field));
            if !repeated.is_empty() {
                self.paragraph(&format!("Takes {}.", quoted(repeated)));
            }
            self.fields(fault, &own);
            let mut lacking =
                COMMON.into_iter().filter(|field| fault["properties"][field].is_null()).peekable();
            if lacking.peek().is_some() {
                self.paragraph(&format!("Not allowed: {}.", quoted(lacking)));
            }
            described.push(definition);
        }
        described
    }

    /// Describes the fields that all steps have. The others are those of the faults.
    fn steps(&mut self) {
        let choices = elements(&self.defined("Step")["oneOf"]);
        let kind = |choice: &'a Value| {
            let name = choice["required"][0].as_str().unwrap();
            (name, &choice["properties"][name])
        };
        let (_, plain) = kind(&choices[0]);
        let shared = field_names(plain);
        self.paragraph("## Step");
        self.paragraph(&description(self.defined("Step")));
        let faults = elements(&self.defined("Fault")["oneOf"]).iter().map(kind);
        let faults =
            Vec::from_iter(faults.map(|(name, fault)| (name, self.defined(definition(fault).unwrap()))));
        let steps = Vec::from_iter(choices.iter().map(kind));
        for (name, step) in &steps {
            let (_, fault) = faults.iter().find(|(fault, _)| fault == name).unwrap();
            let own = |object: &'a Value| {
                let mut names = field_names(object);
                names.retain(|field| !shared.contains(field) && !COMMON.contains(field));
                names
            };
            assert_eq!(own(step), own(fault), "describe how the step `{name}` differs from the fault");
        }
        let names = faults.iter().map(|(name, _)| *name);
        let others = quoted(names.filter(|name| steps.iter().all(|(step, _)| step != name)));
        self.paragraph(&format!(
            "That is `KIND: {{ … }}`, for any [kind of fault](#faults) except {others}. The fields below take the place of the fault's \
             timing, `target` and `on`; [Episodes](scenarios.md#episodes) explains them. In the fault's other fields, a duration may be \
             any [time](#time), and a target may be any [nodes](#nodes)."
        ));
        self.fields(plain, &shared);
    }

    fn value_type(&mut self, name: &str, schema: &Value) {
        assert!(schema["properties"].is_null(), "add {name} to `PARTS`");
        self.paragraph(&format!("### {}", heading(name)));
        self.paragraph(&description(schema));
        let values = quoted(elements(&schema["enum"]).iter().flat_map(Value::as_str));
        if !values.is_empty() {
            self.paragraph(&format!("One of {values}."));
        }
        let choices = elements(&schema["oneOf"]);
        if !choices.is_empty() {
            self.paragraph("| value | meaning |\n|---|---|");
        }
        for choice in choices {
            let word = choice["const"].as_str().or(choice["examples"][0].as_str());
            let value = match (word, choice["required"][0].as_str()) {
                (Some(word), _) => format!("`{word}`"),
                (None, Some(key)) if choice["properties"][key]["properties"].is_object() => {
                    format!("`{{ {key}: … }}`")
                }
                (None, Some(key)) => format!("`{{ {key}: … }}`, a {}", type_name(&choice["properties"][key])),
                (None, None) => panic!("a value of {name} lacks a doc comment: {choice}"),
            };
            writeln!(self.text, "| {value} | {} |", description(choice)).unwrap();
        }
    }
}

fn reference(schema: &Value) -> String {
    let mut page = Page { schema, text: HEAD.to_owned() };
    page.object("Scenario", schema);
    for part in PARTS {
        page.object(&heading(part), page.defined(part));
    }
    page.steps();
    let mut faults = page.faults();
    faults.push("Step");
    page.paragraph("## Types");
    let definitions = schema["definitions"].as_object().unwrap().iter();
    let mut types: Vec<_> = definitions
        .filter(|(name, _)| !PARTS.contains(&name.as_str()) && !faults.contains(&name.as_str()))
        .collect();
    types.sort_by_key(|(name, _)| heading(name));
    for (name, definition) in types {
        page.value_type(name, definition);
    }
    page.text + TAIL
}

#[test]
fn the_reference_describes_every_field() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/scenario-reference.md");
    let fields = reference(&scenario::Scenario::schema());
    let page = std::fs::read_to_string(path).unwrap();
    let (_, tables) = page.split_once(MATRIX).unwrap();
    testkit::golden(path, &[fields.as_str(), MATRIX, tables].concat());
}

#[test]
#[should_panic(expected = "no description")]
fn a_field_without_a_description_is_refused() {
    let mut schema = scenario::Scenario::schema();
    schema["definitions"]["Latency"]["properties"]["delay"]["description"] = Value::Null;
    reference(&schema);
}
