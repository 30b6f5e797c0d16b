//! Differences in the conditions of two runs.
//!
//! Everything in the manifests is compared: known fields by name, the configuration leaf by leaf, so that options unknown
//! to this module count too. Irrelevant differences (seed, names, addresses) are listed as well.

use std::collections::{BTreeMap, BTreeSet};

use record::{Load, Machine, Manifest, Run};
use serde::Serialize;
use serde_json::Value;

use crate::view::has_store_file;

/// Relative difference in memory that a different kernel command line can explain.
const MEMORY_TOLERANCE: f64 = 0.05;

/// Disks whose `fdatasync` latency differs by more than this factor are listed as different.
const FSYNC_FACTOR: f64 = 2.0;

/// Last parts of configuration paths that may differ: derived from seed and time, locations, and the length of the
/// measurement, which changes the precision of a number but not its value.
const IRRELEVANT: [&str; 12] = [
    "seed",
    "key_prefix",
    "tag",
    "endpoints",
    "name",
    "out",
    "history",
    "duration",
    "operations",
    "warmup",
    "drain",
    "interval",
];

/// Last parts of configuration paths that do not affect the measurement: the source file of a schedule, and settings of
/// the verdict.
const NOT_OPTIONS: [&str; 4] = ["file", "client_cores", "lateness_limit", "waits_are_expected"];

/// Settings that older records lack, with the values that they usually have. Without a record, they are unknown.
const RECORDED_LATER: [(&str, &str); 5] = [
    (ALLOW_UNREACHABLE, "false"),
    ("retry_delay", "10ms,200ms"),
    ("tls", "false"),
    ("token", "false"),
    (UNREACHABLE_NODES, "0"),
];

/// Most characters of a value in the text of a [`Difference`].
const VALUE_CHARS_MAX: usize = 60;

/// Name of the stages of a load.
const STAGES: &str = "arrivals.stages.stages";

/// Number of nodes that did not answer before the start.
const UNREACHABLE_NODES: &str = "unreachable_nodes";

/// Permission to start without the unreachable nodes.
const ALLOW_UNREACHABLE: &str = "allow_unreachable";

/// The [`options`] about unreachable nodes. Before a run, it is unknown whether they matter.
pub const UNREACHABLE_OPTIONS: [&str; 2] = [ALLOW_UNREACHABLE, UNREACHABLE_NODES];

/// A condition that differs between two runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// The condition.
    pub what: String,
    /// Value in the first run.
    pub base: String,
    /// Value in the second run.
    pub new: String,
    /// Whether the difference makes the runs incomparable; otherwise it is only listed.
    pub blocks: bool,
}

impl std::fmt::Display for Difference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (what, base, new) = (&self.what, &self.base, &self.new);
        if what == STAGES {
            return write!(f, "{what}: {base} and {new}");
        }
        let common = base.chars().zip(new.chars()).take_while(|(base, new)| base == new).count();
        write!(f, "{what}: {} and {}", excerpt(base, common), excerpt(new, common))
    }
}

/// A value of at most [`VALUE_CHARS_MAX`] characters, or else so many of them that include the one at `place`.
fn excerpt(value: &str, place: usize) -> String {
    let length = value.chars().count();
    if length <= VALUE_CHARS_MAX {
        return value.to_owned();
    }
    let start = if place < VALUE_CHARS_MAX { 0 } else { place - VALUE_CHARS_MAX / 2 };
    let kept: String = value.chars().skip(start).take(VALUE_CHARS_MAX).collect();
    let mark = |is_cut: bool| if is_cut { "…" } else { "" };
    format!("{}{kept}{}", mark(start > 0), mark(start + VALUE_CHARS_MAX < length))
}

/// All differences in the conditions of two runs, blocking ones first.
pub fn differences(base: &Run, new: &Run) -> Vec<Difference> {
    let mut differences = Differences::default();
    match (&base.manifest, &new.manifest) {
        (Some(base), Some(new)) => {
            manifests(&mut differences, base, new);
            machines(&mut differences, &base.machine, &new.machine);
            configurations(&mut differences, &base.configuration, &new.configuration);
        }
        (base, new) => {
            let presence =
                |manifest: &Option<Manifest>| if manifest.is_some() { "present" } else { "missing" };
            // Without a manifest the conditions are unknown, even if both runs have none.
            differences.0.push(Difference {
                what: "manifest.json".into(),
                base: presence(base).into(),
                new: presence(new).into(),
                blocks: true,
            });
        }
    }
    if let (Some(base), Some(new)) = (&base.load, &new.load) {
        loads(&mut differences, base, new);
    }
    differences.0.sort_by_key(|difference| !difference.blocks);
    differences.0
}

/// Differences between the first run and each other one. Each condition appears once, with the name of the run where it
/// was found. Blocking differences come first.
pub fn all_differences<'a>(runs: impl IntoIterator<Item = (&'a str, &'a Run)>) -> Vec<(String, Difference)> {
    let mut runs = runs.into_iter();
    let Some((_, first)) = runs.next() else {
        return Vec::new();
    };
    let mut all: Vec<(String, Difference)> = Vec::new();
    for (label, run) in runs {
        for difference in differences(first, run) {
            if all.iter().all(|(_, known)| known.what != difference.what) {
                all.push((label.to_owned(), difference));
            }
        }
    }
    all.sort_by_key(|(_, difference)| !difference.blocks);
    all
}

#[derive(Default)]
struct Differences(Vec<Difference>);

impl Differences {
    fn compare(&mut self, blocks: bool, what: &str, base: impl ToString, new: impl ToString) {
        let (base, new) = (base.to_string(), new.to_string());
        if base != new {
            self.0.push(Difference { what: what.into(), base, new, blocks });
        }
    }
}

fn manifests(differences: &mut Differences, base: &Manifest, new: &Manifest) {
    differences.compare(true, "kind of run", format!("{:?}", base.kind), format!("{:?}", new.kind));
    // An interrupted run has a shorter tail, and may have been interrupted for a reason. Two interrupted runs are no
    // better than one.
    if base.partial || new.partial {
        let ended = |manifest: &Manifest| {
            if manifest.partial { "interrupted" } else { "completed" }
        };
        differences.0.push(Difference {
            what: "end of the run".into(),
            base: ended(base).into(),
            new: ended(new).into(),
            blocks: true,
        });
    }
    differences.compare(true, "nodes", base.nodes.len(), new.nodes.len());
    differences.compare(true, "generator version", &base.tool_version, &new.tool_version);
    // The store of a user's file is among the settings.
    let built_in =
        |manifest: &Manifest| manifest.store().filter(|_| !has_store_file(&manifest.configuration));
    if let Some((base, new)) = built_in(base).zip(built_in(new)) {
        differences.compare(false, "store", base, new);
    }
    differences.compare(false, "seed", base.seed, new.seed);
    let addresses = |manifest: &Manifest| {
        let nodes = manifest.nodes.iter();
        nodes.map(|node| node.endpoint.clone()).collect::<Vec<_>>().join(", ")
    };
    differences.compare(false, "endpoints", addresses(base), addresses(new));
    differences.compare(false, "commit", text(&base.commit), text(&new.commit));
    let short = |sum: &Option<String>| text(sum).chars().take(12).collect::<String>();
    differences.compare(false, "generator binary", short(&base.binary_sha256), short(&new.binary_sha256));
}

fn machines(differences: &mut Differences, base: &Machine, new: &Machine) {
    differences.compare(true, "operating system", text(&base.os), text(&new.os));
    differences.compare(true, "processor", text(&base.cpu), text(&new.cpu));
    differences.compare(true, "cores", number(base.cores), number(new.cores));
    differences.compare(true, "hosts of the nodes", hosts(base), hosts(new));
    if let (Some(a), Some(b)) = (base.memory_bytes, new.memory_bytes)
        && a.abs_diff(b) as f64 > a.max(b) as f64 * MEMORY_TOLERANCE
    {
        let mib = |bytes: u64| format!("{} MiB", bytes >> 20);
        differences.compare(true, "memory", mib(a), mib(b));
    }
    if let (Some(a), Some(b)) = (base.fsync_p50, new.fsync_p50)
        && a.max(b) as f64 > a.min(b) as f64 * FSYNC_FACTOR
    {
        let microseconds = |nanos: u64| format!("{:.0} µs", nanos as f64 / 1e3);
        differences.compare(false, "median fdatasync of the disk", microseconds(a), microseconds(b));
    }
}

/// The operating system and cores of each host. Their names are left out, because containers have new ones in each run.
fn hosts(machine: &Machine) -> String {
    let hosts = machine.hosts.iter();
    let hosts = hosts.map(|host| format!("{} with cores: {}", text(&host.os), number(host.cores)));
    let hosts: Vec<String> = hosts.collect();
    if hosts.is_empty() { "none".to_owned() } else { hosts.join(", ") }
}

fn loads(differences: &mut Differences, base: &Load, new: &Load) {
    differences.compare(true, "loop", format!("{:?}", base.kind), format!("{:?}", new.kind));
    let rate = |load: &Load| load.rate.map_or_else(|| "none".into(), |rate| format!("{rate}/s"));
    differences.compare(true, "rate", rate(base), rate(new));
}

fn configurations(differences: &mut Differences, base: &Value, new: &Value) {
    let (old, now) = (settings(base), settings(new));
    let mut paths: Vec<&String> = old.keys().chain(now.keys()).collect();
    paths.sort();
    paths.dedup();
    for path in paths {
        let last = path.rsplit('.').next().unwrap_or(path);
        // These settings are compared as fields of the load and the manifest.
        if matches!(last, "rate" | "seed" | "endpoints") {
            continue;
        }
        // The permission to start without nodes matters only if a record does not say how many were unreachable.
        let is_counted = old.contains_key(UNREACHABLE_NODES) && now.contains_key(UNREACHABLE_NODES);
        if path == ALLOW_UNREACHABLE && is_counted {
            continue;
        }
        let (old, now) = (old.get(path), now.get(path));
        let may_lack_it = RECORDED_LATER.iter().any(|(setting, _)| setting == path);
        if may_lack_it && (old.is_none() || now.is_none()) {
            continue;
        }
        let of = |value: Option<&&Value>| value.map_or_else(|| "not given".into(), |value| shown(value));
        differences.compare(!IRRELEVANT.contains(&last), name(path), of(old), of(now));
    }
}

/// A value as text, without the quotes of JSON.
fn shown(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        value => stages(value).unwrap_or_else(|| value.to_string()),
    }
}

/// Recorded stages as `--stages` takes them; `None` for any other value.
fn stages(value: &Value) -> Option<String> {
    let stage = |stage: &Value| {
        // Rates are recorded per 1000 seconds.
        let (from, to) = (stage["from"].as_f64()? / 1e3, stage["to"].as_f64()? / 1e3);
        let length = stage["length"].as_str()?.replace(' ', "");
        Some(if from == to { format!("{length}@{from}") } else { format!("{length}@{from}..{to}") })
    };
    let all = value.as_array().filter(|all| !all.is_empty())?;
    Some(all.iter().map(stage).collect::<Option<Vec<String>>>()?.join(","))
}

/// The stages or the rate of a load, and its mix: `2s@50,3s@50..300, get=50, put=50`.
pub(crate) fn demand(configuration: &Value, load: Option<&Load>) -> String {
    let options = options(configuration);
    let rate = || Some(format!("{}/s", load?.rate?));
    let mix =
        options.iter().filter_map(|(name, share)| Some(format!("{}={share}", name.strip_prefix("mix.")?)));
    Vec::from_iter(options.get(STAGES).map(shown).or_else(rate).into_iter().chain(mix)).join(", ")
}

/// The options that affect a measurement, by name: without irrelevant ones, the target, and the agents' machines. Usual
/// values that older records lack are left out, so that these remain comparable. Compare them with [`differing_options`].
pub fn options(configuration: &Value) -> BTreeMap<String, Value> {
    let matters = |path: &str| {
        let last = path.rsplit('.').next().unwrap_or(path);
        let is_location = path == "target" || path == "agents" || path.starts_with("agents.");
        // These settings follow from the options, or only change the verdict.
        let is_derived = path.starts_with("cluster.in_force") || path.starts_with("checks.demanded");
        !is_location && !is_derived && !IRRELEVANT.contains(&last) && !NOT_OPTIONS.contains(&last)
    };
    let settings = settings(configuration);
    let allowed = settings.get(ALLOW_UNREACHABLE).and_then(|value| value.as_bool());
    // With `allow_unreachable`, even a count of zero is kept: only older records have none.
    let is_count = |path: &str| path == UNREACHABLE_NODES && allowed == Some(true);
    settings
        .into_iter()
        .filter(|(path, value)| !value.is_null() && matters(path))
        .filter(|(path, value)| is_count(path) || !is_usual(path, value))
        .map(|(path, value)| (name(&path).to_owned(), value.clone()))
        .collect()
}

/// The names of the [`options`] that differ between two runs. The permission to start without unreachable nodes matters
/// only if one side does not say how many there were.
pub fn differing_options<'a>(
    one: &'a BTreeMap<String, Value>,
    other: &'a BTreeMap<String, Value>,
) -> BTreeSet<&'a str> {
    // Without `allow_unreachable`, all nodes answered.
    let is_uncounted = |options: &BTreeMap<String, Value>| {
        options.contains_key(ALLOW_UNREACHABLE) && !options.contains_key(UNREACHABLE_NODES)
    };
    let ignored =
        if is_uncounted(one) || is_uncounted(other) { UNREACHABLE_NODES } else { ALLOW_UNREACHABLE };
    let names = one.keys().chain(other.keys()).map(String::as_str);
    names.filter(|name| *name != ignored && unusual(one, name) != unusual(other, name)).collect()
}

/// The value of an option, unless it is the usual one that older records lack.
fn unusual<'a>(options: &'a BTreeMap<String, Value>, name: &str) -> Option<&'a Value> {
    options.get(name).filter(|value| !is_usual(name, value))
}

fn is_usual(path: &str, value: &Value) -> bool {
    RECORDED_LATER.contains(&(path, shown(value).as_str()))
}

/// Name of a path in messages.
fn name(path: &str) -> &str {
    let name = path.strip_prefix("load.").unwrap_or(path);
    name.strip_prefix("workload.").unwrap_or(name)
}

/// All settings by path.
fn settings(configuration: &Value) -> BTreeMap<String, &Value> {
    let mut all = BTreeMap::new();
    leaves(configuration, String::new(), &mut all);
    // The label and the promises of a run follow from its other settings, and older records lack them.
    let derived = ["store.", "cluster.store.settings", "cluster.store.promises"];
    all.retain(|path, _| !derived.iter().any(|prefix| path.starts_with(prefix)));
    // `cluster.target` names a built-in store. Its version is no setting, and older records lack it.
    if !has_store_file(configuration) {
        all.retain(|path, _| !path.starts_with("cluster.store."));
    }
    all
}

/// Collects all values that are not objects, by path.
fn leaves<'a>(value: &'a Value, path: String, into: &mut BTreeMap<String, &'a Value>) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                let separator = if path.is_empty() { "" } else { "." };
                leaves(field, format!("{path}{separator}{name}"), into);
            }
        }
        other => drop(into.insert(path, other)),
    }
}

fn text(value: &Option<String>) -> &str {
    value.as_deref().unwrap_or("unknown")
}

fn number(value: Option<u32>) -> String {
    value.map_or_else(|| "unknown".into(), |value| value.to_string())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn stages_read_as_they_were_typed() {
        let stages = json!([
            {"from": 500, "length": "1m 30s", "to": 500},
            {"from": 150_000, "length": "3s", "to": 300_000},
        ]);
        assert_eq!(shown(&stages), "1m30s@0.5,3s@150..300");
        assert_eq!([json!([]), json!([1])].each_ref().map(shown), ["[]", "[1]"]);
        let load = json!({"arrivals": {"stages": {"stages": stages}}, "workload": {"mix": {"get": 9}}});
        assert_eq!(demand(&json!({"load": load}), None), "1m30s@0.5,3s@150..300, get=9");
    }

    #[test]
    fn long_values_are_cut_to_where_they_differ() {
        let same = "é".repeat(100);
        let (base, new) = (format!("{same}1"), format!("{same}2"));
        let text = Difference { what: "faults".into(), base, new, blocks: true }.to_string();
        assert_eq!(text, format!("faults: …{0}1 and …{0}2", "é".repeat(30)));
        assert_eq!(excerpt(&same, 0), "é".repeat(60) + "…");
    }
}
