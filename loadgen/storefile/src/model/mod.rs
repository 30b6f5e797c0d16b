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
    /// The ports to which other nodes connect, if not to all. They have to be the last ones of `ports`.
    pub peer_ports: Option<Spanned<Vec<Spanned<String>>>>,
    /// The numbers of those of `ports` that the store does not let a run choose, as in `{ epmd: 4369 }`.
    #[serde(default)]
    pub fixed_ports: BTreeMap<String, Spanned<u16>>,
    /// The IP addresses of the nodes: `per-node` by default if there are `fixed_ports`, and `shared` otherwise.
    pub addresses: Option<Spanned<Addresses>>,
    /// The numbers of nodes with which the store can run, if not with any.
    pub nodes: Option<Sizes>,
    /// Present if the keys are divided among the nodes; `{}` for the defaults.
    #[serde(default, deserialize_with = "Shards::even_if_empty")]
    pub shards: Option<Shards>,
    /// The settings that `with` may change, with their defaults.
    #[serde(default)]
    pub settings: BTreeMap<String, Spanned<String>>,
    /// For some of `settings`, all values that they may have.
    #[serde(default)]
    pub allowed: BTreeMap<String, Spanned<Vec<String>>>,
    /// The settings whose values in this file differ from the store's own defaults, by their names in `with`. Results name them.
    #[serde(default)]
    pub non_defaults: BTreeMap<String, Spanned<NonDefault>>,
    /// Placeholders that pass further settings on to the store, by the names in its own manual.
    #[serde(default)]
    pub options: BTreeMap<String, Spanned<Options>>,
    /// The names that `options` do not take, because the file sets them. Case is ignored.
    #[serde(default)]
    pub reserved: Vec<String>,
    /// Placeholders that depend on a condition, such as a line for all nodes but the first.
    #[serde(default)]
    pub choices: BTreeMap<String, Spanned<Choice>>,
    /// Placeholders that stand for one text for each node, such as the addresses of all peers.
    #[serde(default)]
    pub lists: BTreeMap<String, Spanned<List>>,
    /// How a node starts. With `kinds`, it has what they all share, and may be left out.
    #[serde(default)]
    pub node: Spanned<Node>,
    /// The kinds of nodes by their names, if not all are alike. They are numbered and started in this order.
    #[serde(default)]
    pub kinds: Kinds,
    /// What forms the cluster or creates a table, once all nodes are ready: a command, or the fields below. It is repeated until it
    /// succeeds.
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
    /// What operators do to a node of a live cluster, by name: compact, defragment, checkpoint, back up, and all that only reads. Hunts
    /// and `workload.chores` send them as load, so none may change a key or take a node away.
    #[serde(default)]
    pub chores: BTreeMap<String, Spanned<Request>>,
    /// The built-in store whose observer samples the nodes, instead of `status` and `leader`.
    pub observer: Option<Spanned<String>>,
    /// The built-in store whose guarantees this one has, with the same names of settings. `guarantees` add to them.
    pub guarantees_of: Option<Spanned<String>>,
    /// What the manual of the store guarantees in spite of the anomalies, for reports.
    pub holds: Option<Holds>,
    /// The anomalies that the manual of the store allows. By default, operations must be linearizable.
    #[serde(default, alias = "promises")]
    pub guarantees: Vec<Spanned<Guarantee>>,
    /// The isolation of transactions that the manual promises. By default, they must be strictly serializable.
    #[serde(default)]
    pub isolation: Vec<Spanned<IsolationPromise>>,
    /// The usual time from the loss of the leader to the next acknowledged write, at most. By default, a run measures it.
    pub recovers_within: Option<Spanned<String>>,
    /// `false` if the store does not go on by itself while a node is away. Writes then have to succeed only while no node is away.
    pub failover: Option<bool>,
    /// The most nodes that vote, if further ones only stand by. `chaos` refuses a larger cluster, since its checks count every node towards
    /// a majority.
    pub max_voters: Option<std::num::NonZeroU32>,
    /// The faults that say nothing about the store. `chaos` refuses a scenario that lists one, unless it demands more than the store
    /// promises, as `--strict` does.
    #[serde(default)]
    pub refuse: Vec<Refuse>,
    /// The sizes and settings that `faults: { episodes: 3 }` and `chaos hunt` draw from.
    #[serde(default)]
    pub episodes: Episodes,
    /// Whether each `fail`, `mismatch` and `absent` of the client is known to be right, and its `cas` to be atomic, so that a violation may
    /// rest on one.
    #[serde(default)]
    pub trust_errors: bool,
    /// What a run may take for granted, for a stricter verdict. By default, nothing; the built-in stores have all assumptions.
    #[serde(default)]
    pub assume: Vec<Spanned<Assumption>>,
    /// `false` if a plain `faults: random` is to draw no faults of links.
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
