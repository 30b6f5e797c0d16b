//! What differs when `loadgen` starts the nodes.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

use super::{Command, Definition, NonDefault, Text};

/// What differs when `loadgen` starts the nodes. `loadgen` only measures, and injects no faults.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Load {
    /// Instead of `ports`.
    pub ports: Option<Spanned<Vec<Spanned<String>>>>,
    /// Instead of `command`, `commands`, `first` and `join` of `node`.
    pub command: Option<Command>,
    /// Instead of `node.files`.
    pub files: Option<BTreeMap<String, Text>>,
    /// Instead of `non_defaults`.
    pub non_defaults: Option<BTreeMap<String, Spanned<NonDefault>>>,
    /// Instead of `node.single_process`.
    pub single_process: Option<bool>,
    /// Instead of `node.starts_within`. It also limits the time that the cluster may take to form.
    pub starts_within: Option<Spanned<String>>,
    /// When an acknowledged write is on disk, for reports.
    pub durability: Option<String>,
}

impl Definition {
    /// Overrides the regular fields with the fields under `loadgen`.
    pub(crate) fn into_load(mut self) -> Definition {
        let (Some(load), node) = (&mut self.loadgen, &mut self.node.value) else {
            return self;
        };
        if let Some(ports) = load.ports.take() {
            self.fixed_ports.retain(|name, _| ports.iter().any(|port| crate::Port::parse(port).name == name));
            (self.ports, self.peer_ports) = (ports, None);
        }
        if let Some(command) = load.command.take() {
            (node.command, node.first, node.join) = (Some(command), None, None);
            node.commands.clear();
        }
        if let Some(files) = load.files.take() {
            node.files = files;
        }
        if let Some(non_defaults) = load.non_defaults.take() {
            self.non_defaults = non_defaults;
        }
        node.single_process = load.single_process.unwrap_or(node.single_process);
        node.starts_within = load.starts_within.take().or(node.starts_within.take());
        self
    }
}
