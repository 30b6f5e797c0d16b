//! What applies to one node: the fields of its kind, or else those of `node`.

use std::collections::BTreeMap;

use crate::model::{Command, Definition, Ready, Text};

impl Definition {
    /// The commands that start a node, which is counted from 0, unless `first`, `join` or `rejoin` replaces the first.
    pub fn commands_of(&self, node: usize) -> Vec<&Command> {
        match self.kinds.of(node).and_then(|kind| kind.command.as_ref()) {
            Some(command) => vec![command],
            None => self.node.command.iter().chain(&self.node.commands).collect(),
        }
    }

    /// The command that runs before the first start of a node.
    pub fn prepare_of(&self, node: usize) -> Option<&Command> {
        self.kinds.of(node).and_then(|kind| kind.prepare.as_ref()).or(self.node.prepare.as_ref())
    }

    /// The command that runs whenever a node has become ready.
    pub fn after_start_of(&self, node: usize) -> Option<&Command> {
        self.kinds.of(node).and_then(|kind| kind.after_start.as_ref()).or(self.node.after_start.as_ref())
    }

    /// The readiness checks of a node.
    pub fn ready_of(&self, node: usize) -> Option<&Ready> {
        self.kinds.of(node).and_then(|kind| kind.ready.as_deref()).or(self.node.ready.as_deref())
    }

    /// The environment variables of a node.
    pub fn variables_of(&self, node: usize) -> BTreeMap<&String, &Text> {
        self.node.env.iter().chain(self.kinds.of(node).into_iter().flat_map(|kind| &kind.env)).collect()
    }

    /// The files of a node, by their paths.
    pub fn files_of(&self, node: usize) -> BTreeMap<&String, &Text> {
        self.node.files.iter().chain(self.kinds.of(node).into_iter().flat_map(|kind| &kind.files)).collect()
    }

    /// The ports on which a node listens, as positions in `ports`.
    pub fn ports_of(&self, node: usize) -> Vec<usize> {
        match self.kinds.of(node) {
            Some(kind) => kind.ports.iter().filter_map(|name| self.port_number(name)).collect(),
            None => (0..self.ports.len()).collect(),
        }
    }

    /// Whether clients connect to a node.
    pub fn takes_clients(&self, node: usize) -> bool {
        self.ports_of(node).contains(&0)
    }

    /// Whether a node keeps keys.
    pub fn stores_keys(&self, node: usize) -> bool {
        self.kinds.of(node).is_none_or(|kind| kind.stores_keys != Some(false))
    }

    /// The commands that start any node, prepare it, or follow its start.
    pub fn node_commands(&self) -> impl Iterator<Item = &Command> {
        let node = &self.node;
        let single = [&node.command, &node.first, &node.join, &node.prepare, &node.after_start];
        let of_kinds = self.kinds.iter().flat_map(|kind| [&kind.command, &kind.prepare, &kind.after_start]);
        node.commands.iter().chain(single.into_iter().chain(of_kinds).flatten())
    }

    /// The readiness checks of all nodes.
    pub fn all_ready(&self) -> impl Iterator<Item = &Ready> {
        self.node
            .ready
            .as_deref()
            .into_iter()
            .chain(self.kinds.iter().filter_map(|kind| kind.ready.as_deref()))
    }

    /// The commands among [`Definition::all_ready`].
    pub fn ready_commands(&self) -> impl Iterator<Item = &Command> {
        self.all_ready().filter_map(|ready| ready.command.as_ref())
    }

    /// The environment variables of all nodes.
    pub fn all_variables(&self) -> impl Iterator<Item = (&String, &Text)> {
        self.node.env.iter().chain(self.kinds.iter().flat_map(|kind| &kind.env))
    }

    /// The files of all nodes.
    pub fn all_files(&self) -> impl Iterator<Item = (&String, &Text)> {
        self.node.files.iter().chain(self.kinds.iter().flat_map(|kind| &kind.files))
    }
}
