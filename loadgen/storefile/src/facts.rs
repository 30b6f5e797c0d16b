//! Properties of a store that are derived from the fields of its file.

use std::time::Duration;

use notation::yaml::Spanned;
use notation::{encoding, template};

use crate::model::{Addresses, Definition, Exchange, Operation, Text};

/// The default of `starts_within`.
const STARTS_WITHIN: Duration = Duration::from_secs(60);

/// A port that each node has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Port<'a> {
    /// The port's name, without the protocols.
    pub name: &'a str,
    /// Whether the port carries TCP.
    pub tcp: bool,
    /// Whether the port carries UDP.
    pub udp: bool,
}

impl Port<'_> {
    /// Parses an entry of `ports`. With unknown protocols, the port carries neither TCP nor UDP.
    pub(crate) fn parse(entry: &str) -> Port<'_> {
        let (name, protocols) = entry.split_once('/').unwrap_or((entry, "tcp"));
        let is_both = ["tcp+udp", "udp+tcp"].contains(&protocols);
        Port { name, tcp: is_both || protocols == "tcp", udp: is_both || protocols == "udp" }
    }
}

impl Definition {
    /// The ports of a node, the client port first.
    pub fn port_list(&self) -> Vec<Port<'_>> {
        self.ports.iter().map(|entry| Port::parse(entry)).collect()
    }

    /// The index of a port among the ports of a node, counted from 0.
    pub fn port_number(&self, name: &str) -> Option<usize> {
        self.ports.iter().position(|entry| Port::parse(entry).name == name)
    }

    /// Whether each node has an IP address of its own.
    pub fn has_own_addresses(&self) -> bool {
        self.addresses.as_deref() == Some(&Addresses::PerNode) || !self.fixed_ports.is_empty()
    }

    /// The smallest size that `nodes` allows from `wanted` on, or else the largest.
    pub fn nearest_size(&self, wanted: u32) -> u32 {
        if let Some(nodes) = self.kinds.nodes() {
            return nodes;
        }
        let sizes = || self.nodes.iter().flat_map(|sizes| &sizes.0).copied();
        sizes().find(|size| *size >= wanted).or(sizes().max()).unwrap_or(wanted)
    }

    /// Why the store cannot run with this many nodes.
    pub fn size_error(&self, nodes: u32) -> Option<String> {
        if let Some(all) = self.kinds.nodes().filter(|all| *all != nodes) {
            return Some(format!(
                "{} has {all} nodes (`kinds` in its store file), not {nodes}; leave the number out",
                *self.name
            ));
        }
        let sizes = self.nodes.as_ref().filter(|sizes| !sizes.0.contains(&nodes))?;
        let sizes: Vec<String> = sizes.0.iter().map(u32::to_string).collect();
        Some(format!(
            "the number of nodes of {} has to be {} (`nodes` in its store file), not {nodes}; leave it out, or change it",
            *self.name,
            sizes.join(" or ")
        ))
    }

    /// Whether the store serves all keys while any one node is away, given a majority.
    pub fn fails_over(&self) -> bool {
        self.failover != Some(false) && self.shards.is_none_or(|shards| shards.tolerated_failures > 0)
    }

    /// Whether a placeholder is, or contains, a setting that `setup.keep` provides.
    pub fn is_kept(&self, placeholder: &str) -> bool {
        let name = encoding::split(placeholder).0;
        let mut settings =
            self.reached_from(name).into_iter().chain([name]).filter_map(|name| name.strip_prefix("with."));
        settings
            .any(|setting| self.setup.iter().flat_map(|setup| setup.kept()).any(|(kept, _)| kept == setting))
    }

    /// The ports to which other nodes connect: the last ones.
    pub fn ports_for_peers(&self) -> Vec<Port<'_>> {
        let mut ports = self.port_list();
        let count = self.peer_ports.as_ref().map_or(ports.len(), |names| names.len());
        ports.split_off(ports.len().saturating_sub(count))
    }

    /// Whether the commands of a node do not inherit this environment variable.
    pub fn withholds(&self, variable: &str) -> bool {
        let fits = |pattern: &str| match pattern.strip_suffix('*') {
            Some(prefix) => variable.starts_with(prefix),
            None => variable == pattern,
        };
        let patterns = || self.node.withhold.iter();
        patterns().any(|pattern| fits(pattern))
            && !patterns().any(|pattern| pattern.strip_prefix('!').is_some_and(fits))
    }

    /// The operations that the store's client supports.
    pub fn operations(&self) -> Vec<Operation> {
        match (self.client.requests(), &self.client.operations) {
            (Some(requests), _) => Operation::ALL
                .into_iter()
                .filter(|operation| requests.exchange(*operation).is_some())
                .collect(),
            (None, Some(operations)) => operations.value.clone(),
            (None, None) if self.client.builtin.is_some() => Operation::ALL.to_vec(),
            (None, None) => vec![Operation::Read, Operation::Write],
        }
    }

    /// The requests of the operations of a client with HTTP or gRPC.
    pub(crate) fn exchanges(&self) -> impl Iterator<Item = &Exchange> {
        let first =
            Operation::ALL.into_iter().filter_map(|operation| self.client.requests()?.exchange(operation));
        first.flat_map(|exchange| exchange.chain())
    }

    /// The headers of [`Self::exchanges`], by name.
    pub(crate) fn headers(&self) -> impl Iterator<Item = (&String, &Text)> {
        let common = self.client.requests().into_iter().flat_map(|requests| &requests.headers);
        common.chain(self.exchanges().flat_map(|exchange| &exchange.headers))
    }

    /// Whether the client can run transactions.
    pub fn has_transactions(&self) -> bool {
        match &self.client.operations {
            Some(operations) => operations.contains(&Operation::Txn),
            None => self.has_built_in_transactions(),
        }
    }

    /// Whether the file says that the store has transactions. One that only speaks the protocol of a built-in store may lack them.
    pub fn declares_transactions(&self) -> bool {
        let is_named = self.client.operations.is_some() || !self.isolation.is_empty();
        self.has_transactions() && (is_named || self.guarantees_of.is_some())
    }

    pub(crate) fn has_built_in_transactions(&self) -> bool {
        match self.client.builtin.as_ref().map(|name| name.as_str()) {
            Some("etcd" | "galera" | "postgres") => true,
            // Redis Cluster has no transactions across its slots.
            Some("redis" | "valkey") => self.shards.is_none(),
            _ => false,
        }
    }

    /// Whether `status` or `leader` tells which node leads.
    pub fn shows_leader(&self) -> bool {
        self.leader.is_some() || self.operations().contains(&Operation::Status)
    }

    /// The time limit for a node to become ready, and for each step before and after that.
    pub fn starts_within(&self) -> Duration {
        duration(self.node.starts_within.as_ref()).unwrap_or(STARTS_WITHIN)
    }

    /// The value of `recovers_within`.
    pub fn recovery_time(&self) -> Option<Duration> {
        duration(self.recovers_within.as_ref())
    }

    /// The value of `episodes.settle_time`.
    pub fn settle_time(&self) -> Option<Duration> {
        duration(self.episodes.settle_time.as_ref())
    }

    /// Whether nodes are told of each other by `{PORT.advertised}`.
    pub fn advertises(&self) -> bool {
        self.uses(|name| !name.starts_with("with.") && name.contains(".advertised"))
    }

    /// Whether the nodes or their set-up are given a placeholder whose name is `wanted`, directly or through a list or a choice.
    pub fn uses(&self, wanted: impl Fn(&str) -> bool) -> bool {
        let mut texts: Vec<&Text> = self.node_commands().flat_map(|command| command.iter()).collect();
        texts.extend(
            self.all_variables().chain(self.all_files()).map(|(_, text)| text).chain(&self.node.directory),
        );
        let mut found = Vec::new();
        if let Some(setup) = &self.setup {
            texts.extend(setup.command().unwrap_or_default());
            found.extend(setup.requests().iter().flat_map(|exchange| exchange.placeholders()));
        }
        found.extend(texts.iter().flat_map(|text| template::names(text)).map(str::to_owned));
        let mut names = found.iter().map(|name| encoding::split(name).0);
        names.any(|name| wanted(name) || self.reached_from(name).into_iter().any(&wanted))
    }

    /// The placeholders within a list or a choice, at any depth. `first.NAME` contains the same ones as `NAME`.
    pub(crate) fn reached_from(&self, name: &str) -> Vec<&str> {
        let within = |name: &str| -> Vec<&str> {
            let name = name.trim_start_matches("first.");
            let list = self.lists.get(name).into_iter();
            let choice = self.choices.get(name).into_iter();
            list.flat_map(|list| list.each.iter().chain(&list.arguments))
                .chain(choice.flat_map(|choice| choice.texts()))
                .flat_map(|text| template::names(text))
                .map(|name| encoding::split(name).0)
                .collect()
        };
        let (mut reached, mut next) = (Vec::new(), within(name));
        while let Some(name) = next.pop() {
            if !reached.contains(&name) {
                reached.push(name);
                next.extend(within(name));
            }
        }
        reached
    }
}

fn duration(text: Option<&Spanned<String>>) -> Option<Duration> {
    edges::units::duration(text?).ok()
}
