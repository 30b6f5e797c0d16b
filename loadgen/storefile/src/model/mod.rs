//! The fields of a store file. Their comments are the reference in the manual and the descriptions in the schema.

mod assumption;
mod client;
mod episodes;
mod guarantee;
mod isolation;
mod kinds;
mod load;
mod locks;
mod node;
mod non_default;
mod numbers;
mod operators;
mod options;
mod pattern;
mod refuse;
mod requests;
mod setup;
mod topology;

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

pub use assumption::Assumption;
pub use client::{BUILTIN_CLIENTS, Client, Operation};
pub use episodes::Episodes;
pub use guarantee::{AffectedNodes, Anomaly, Cause, Guarantee, Holds};
pub use isolation::{IsolationModel, IsolationPromise};
pub use kinds::{Kind, Kinds};
pub use load::Load;
pub use locks::Locks;
pub use node::{List, Members, Network, Node, OnDiskError, Ready};
pub use non_default::NonDefault;
pub use operators::{Operators, Request, Tcp};
pub use options::{Choice, Options};
pub use pattern::Pattern;
pub use refuse::{Refuse, RefusedFault};
pub use requests::{
    Decoding, Exchange, Extraction, GRPC_CODES, Meaning, Purpose, Requests, Rule, Statuses, Tls,
};
pub use setup::{Setup, SetupNodes, SetupSteps};
pub use topology::{Addresses, Shards, Sizes};

/// A text with placeholders.
pub type Text = Spanned<String>;

/// A program and its arguments. No shell sees them.
pub type Command = Spanned<Vec<Text>>;

/// A replicated key-value store: how its nodes start, how clients speak to it, and what it guarantees.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Definition {
    /// The version of the file's format: 1, which is also the default.
    pub format: Option<u32>,
    /// The name of the store in reports.
    pub name: Spanned<String>,
    /// How to install the store; shown if a program is missing.
    pub install: Option<String>,
    /// A command that prints the version of the store.
    pub version: Option<Command>,
    /// The names of all ports of a node. The first is for clients. A port is TCP, unless its name ends with `/udp` or `/tcp+udp`.
    pub ports: Spanned<Vec<Spanned<String>>>,
    /// The ports to which other nodes connect; by default, all ports. They have to come last in `ports`.
    pub peer_ports: Option<Spanned<Vec<Spanned<String>>>>,
    /// The port numbers that cannot be configured in the store, by their names in `ports`, as in `{ epmd: 4369 }`.
    #[serde(default)]
    pub fixed_ports: BTreeMap<String, Spanned<u16>>,
    /// The IP addresses of the nodes: `per-node` by default if there are `fixed_ports`, and `shared` otherwise.
    pub addresses: Option<Spanned<Addresses>>,
    /// The cluster sizes that the store supports. By default, any size is allowed.
    pub nodes: Option<Sizes>,
    /// Present if the keys are divided among the nodes; `{}` for the defaults.
    #[serde(default, deserialize_with = "Shards::even_if_empty")]
    pub shards: Option<Shards>,
    /// The settings that `with` may change, with their defaults.
    #[serde(default)]
    pub settings: BTreeMap<String, Spanned<String>>,
    /// The valid values of a setting, by the name of the setting. A setting that is not listed may have any value.
    #[serde(default)]
    pub allowed: BTreeMap<String, Spanned<Vec<String>>>,
    /// The settings whose values in this file differ from the store's own defaults, under the names that they have in `with`. The results
    /// of a run list these settings.
    #[serde(default)]
    pub non_defaults: BTreeMap<String, Spanned<NonDefault>>,
    /// Placeholders that pass settings that are not listed under `settings` on to the store. Such a setting has the same name as in the
    /// store's manual.
    #[serde(default)]
    pub options: BTreeMap<String, Spanned<Options>>,
    /// The names of settings that `options` must not pass on to the store, because the file sets them itself. Case is ignored.
    #[serde(default)]
    pub reserved: Vec<String>,
    /// Placeholders that depend on a condition, such as a line for all nodes but the first.
    #[serde(default)]
    pub choices: BTreeMap<String, Spanned<Choice>>,
    /// Placeholders that expand to one entry for each node, such as the addresses of all peers.
    #[serde(default)]
    pub lists: BTreeMap<String, Spanned<List>>,
    /// How a node starts. With `kinds`, this field is optional, and holds what all kinds have in common.
    #[serde(default)]
    pub node: Spanned<Node>,
    /// The kinds of nodes, by name, if the nodes have different jobs. Nodes are numbered and started in the order of their kinds.
    #[serde(default)]
    pub kinds: Kinds,
    /// A step that runs once all nodes are ready, for example to form the cluster or create a table. It is a command, or a map with the
    /// fields of `Setup`. It is retried until it succeeds.
    pub setup: Option<Spanned<Setup>>,
    /// What differs when `loadgen` starts the nodes.
    pub loadgen: Option<Load>,
    /// How clients speak to a node.
    pub client: Spanned<Client>,
    /// Present if the client can acquire and release locks; `{}` for the defaults.
    #[serde(default, deserialize_with = "Locks::even_if_empty")]
    pub locks: Option<Spanned<Locks>>,
    /// A command that prints the name or an address of the leader, for a client without `status`.
    pub leader: Option<Command>,
    /// What an operator can ask of the store: transfers of leadership, snapshots and changes of members.
    #[serde(default)]
    pub operators: Operators,
    /// Named maintenance requests that an operator would send to a node of a live cluster: compaction, defragmentation, checkpoints,
    /// backups, and any read-only request. Hunts and `workload.chores` send them as part of the load, so they must not change a key or make
    /// a node unavailable.
    #[serde(default)]
    pub chores: BTreeMap<String, Spanned<Request>>,
    /// The name of a built-in store. Its observer then polls the nodes for their state, and replaces `status` and `leader`.
    pub observer: Option<Spanned<String>>,
    /// A built-in store whose guarantees also apply to this store. They depend on settings, which must have the same names in both stores.
    /// Entries under `guarantees` apply in addition.
    pub guarantees_of: Option<Spanned<String>>,
    /// What the store's manual still guarantees, despite the anomalies that it allows. Reports show this statement.
    pub holds: Option<Holds>,
    /// The anomalies that the manual of the store allows. By default, operations must be linearizable.
    #[serde(default, alias = "promises")]
    pub guarantees: Vec<Spanned<Guarantee>>,
    /// The isolation of transactions that the manual promises. By default, they must be strictly serializable.
    #[serde(default)]
    pub isolation: Vec<Spanned<IsolationPromise>>,
    /// An upper bound on the time that the store normally needs from the loss of the leader to the next acknowledged write. By default, a
    /// run measures this deadline.
    pub recovers_within: Option<Spanned<String>>,
    /// `false` if the store has no automatic failover. Writes then have to succeed only while all nodes are available.
    pub failover: Option<bool>,
    /// The maximum number of voting members, for a store in which any further nodes are non-voting. `chaos` refuses a larger cluster, since
    /// its checks count every node towards a majority.
    pub max_voters: Option<std::num::NonZeroU32>,
    /// The faults for which the store promises nothing. `chaos` refuses a scenario that lists such a fault, unless the run demands more
    /// than the store promises, as it does with `--strict`.
    #[serde(default)]
    pub refuse: Vec<Refuse>,
    /// The cluster sizes and settings that `faults: { episodes: 3 }` and `chaos hunt` choose from.
    #[serde(default)]
    pub episodes: Episodes,
    /// Whether you know that the client's answers `fail`, `mismatch` and `absent` are always right, and that its `cas` is atomic. Only then
    /// does an anomaly that depends on such an answer count as a violation.
    #[serde(default)]
    pub trust_errors: bool,
    /// What a run may assume about the store, which makes the verdict stricter. By default, it assumes nothing. The built-in stores declare
    /// all assumptions.
    #[serde(default)]
    pub assume: Vec<Spanned<Assumption>>,
    /// With `false`, a plain `faults: random` injects no network faults.
    pub random_link_faults: Option<bool>,
}

impl Definition {
    /// The `chores` with their names. `operators.snapshot` is one of them.
    pub fn all_chores(&self) -> impl Iterator<Item = (&str, &Spanned<Request>)> {
        let snapshot = self.operators.snapshot.iter().filter(|_| !self.chores.contains_key("snapshot"));
        let chores = self.chores.iter().map(|(name, request)| (name.as_str(), request));
        chores.chain(snapshot.map(|request| ("snapshot", request)))
    }

    /// The requests under `operators` and `chores`.
    pub fn operator_requests(&self) -> impl Iterator<Item = &Spanned<Request>> {
        let Operators { transfer, snapshot, members, remove, add, .. } = &self.operators;
        [transfer, snapshot, members, remove, add].into_iter().flatten().chain(self.chores.values())
    }

    /// The commands under `operators` and `chores`.
    pub fn operator_commands(&self) -> impl Iterator<Item = &Command> {
        self.operator_requests().flat_map(|request| &request.command).chain(&self.operators.rejoin)
    }

    /// Whether `assume` has this assumption.
    pub fn assumes(&self, assumption: Assumption) -> bool {
        self.assume.iter().any(|given| given.value == assumption)
    }
}
