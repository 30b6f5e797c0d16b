//! What a run has tested, in the same words wherever the run is named.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Manifest, NodeInfo};

const USUAL_NODES: u64 = 3;

/// A store, its version, and its settings that are not its maker's defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Label {
    /// `redis 7.0.15`, or `raft 1.0.0, simulated`.
    pub store: String,
    /// `appendonly=yes`: those of the user, those of the store file, and an unusual number of nodes.
    pub settings: Vec<String>,
}

/// What the manual of a store says of the settings of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Promises {
    /// What holds.
    pub holds: String,
    /// The page that says so.
    pub source: String,
    /// The exceptions.
    pub allows: Vec<String>,
}

impl Label {
    /// `None` if the manifest names no store.
    pub fn of(manifest: &Manifest) -> Option<Label> {
        let configuration = &manifest.configuration;
        let (cluster, of_load) = (&configuration["cluster"], &configuration["store"]);
        // A load on a running cluster, or an older run, has only its target.
        let names = [&of_load["name"], &configuration["target"], &cluster["target"]];
        let target = names.into_iter().find_map(Value::as_str).map(str::to_owned);
        let mut store = manifest.store().or(target)?;
        if manifest.nodes.iter().any(|node| node.endpoint == NodeInfo::SIMULATED) {
            store += ", simulated";
        } else if manifest.is_external() {
            store += ", external cluster";
        }
        Some(Label::with_settings(store, configuration))
    }

    /// A store with the settings that the configuration of a run has.
    pub fn with_settings(store: String, configuration: &Value) -> Label {
        let (cluster, of_load) = (&configuration["cluster"], &configuration["store"]);
        let recorded = cluster["store"]["settings"].as_array().or(of_load["settings"].as_array());
        let mut settings: Vec<String> = match recorded {
            Some(settings) => settings.iter().map(text).collect(),
            // An older run has only those of the user.
            None => {
                let given = cluster["with"].as_object().into_iter().flatten();
                given.map(|(name, value)| format!("{name}={}", text(value))).collect()
            }
        };
        let nodes = cluster["nodes"].as_u64().or(of_load["nodes"].as_u64());
        settings.extend(
            nodes.filter(|nodes| *nodes != USUAL_NODES).map(|nodes| crate::format::count(nodes, "node")),
        );
        Label { store, settings }
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.store)?;
        if !self.settings.is_empty() {
            write!(f, " with {}", self.settings.join(", "))?;
        }
        Ok(())
    }
}

impl Promises {
    /// `None` for a load, and for a run of a release before 1.0.0.
    pub fn of(manifest: &Manifest) -> Option<Promises> {
        Promises::deserialize(manifest.configuration["cluster"]["store"].get("promises")?).ok()
    }
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
