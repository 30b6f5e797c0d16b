//! What a store has to implement: how to start its nodes, and how to observe them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use hosts::security::client::Security;
use record::NodeSample;
use storefile::StoreFile;
use storefile::guarantees::Guarantees;

use super::settings::yaml_switch;
use super::{Capability, Contact, Operators, Protocol, QuotaGauge, Settings, Setup, StoreError, Survey};
use crate::target::{BoxFuture, Installed, Package, Plan, Startup, Target};

/// What is known of a store before anything is started.
pub struct StoreInfo {
    /// The name in scenarios.
    pub name: &'static str,
    /// How to start and observe the nodes of a cluster.
    pub(crate) configure: Configure,
    /// What the store guarantees.
    pub(crate) guarantees: fn(&StoreInfo, &Setup<'_>) -> Guarantees,
    /// The file that describes the store, if there is one.
    pub file: Option<&'static StoreFile>,
    /// The spelling that `guarantees` knows, if a setting has several names.
    pub usual_name: fn(&str) -> String,
    /// Why a cluster with these settings cannot have so many nodes.
    pub size_error: fn(&Settings, u32) -> Option<String>,
    /// Why a setting with this name and value may not do what the user expects, although the store takes it.
    pub setting_warning: fn(&str, &str) -> Option<String>,
    /// The program of the store's nodes, and the package that contains it; `None` if this program acts as a node.
    pub program: Option<(&'static str, Package)>,
    /// What the store offers, beyond what all stores do and what follows from the other fields.
    pub capabilities: &'static [Capability],
    /// The ports to which other nodes connect through proxies: the last ones of a node, each with a suffix for the names of its links.
    pub peer_ports: &'static [&'static str],
    /// Whether each node on this machine gets a network namespace, if the system allows that. Only `peer_ports` have proxies then, so they
    /// have to include all that nodes use.
    pub wants_namespaces: bool,
    /// Whether nodes reach each other at the addresses that the plan has for peers, and not at those on which they listen.
    pub advertises: bool,
    /// Why all nodes have to run on this machine, if they have to: completes "`galera` is not possible here: …".
    pub needs_this_machine: Option<&'static str>,
    /// Whether the store keeps the history of deleted keys, up to a [quota](StoreKind::quota_gauge).
    pub has_quota: bool,
    /// Whether one of the store's nodes leads the others.
    pub has_leader: bool,
}

/// Applies the options of a cluster to a store. Fails if a setting is unknown or invalid.
pub type Configure = fn(&StoreInfo, Installed, NodeOptions) -> Result<Arc<dyn StoreKind>, StoreError>;

impl StoreInfo {
    /// How to start and observe the nodes of a cluster. Fails if a setting is unknown or invalid, or a program is missing.
    pub fn kind(&self, installed: Installed, options: NodeOptions) -> Result<Arc<dyn StoreKind>, StoreError> {
        (self.configure)(self, installed, options)
    }

    /// What the store guarantees.
    pub fn guarantees_of(&self, setup: &Setup<'_>) -> Guarantees {
        (self.guarantees)(self, setup)
    }

    /// A description with the defaults that fit most stores. By default, a store is held to linearizability.
    pub(crate) const fn new(name: &'static str, configure: Configure) -> StoreInfo {
        StoreInfo {
            name,
            configure,
            guarantees: |_, _| Guarantees::linearizable(),
            file: None,
            usual_name: str::to_owned,
            size_error: |_, _| None,
            setting_warning: |_, _| None,
            program: None,
            capabilities: &[],
            peer_ports: &[""],
            wants_namespaces: false,
            advertises: true,
            needs_this_machine: None,

            has_quota: false,
            has_leader: true,
        }
    }
}

/// How to start and observe the nodes of a store.
pub trait StoreKind: fmt::Debug + Send + Sync {
    /// The client for the load.
    fn target(&self) -> Arc<dyn Target>;

    /// The number of ports for each node. The first is for clients, the last for the other nodes.
    fn ports(&self) -> usize {
        1
    }

    /// Whether all nodes must know a node by the same address. Otherwise each node gets its own addresses for the others. A node may not
    /// reach itself at the shared address, only at `127.0.0.1` and its port.
    fn shares_addresses(&self) -> bool {
        false
    }

    /// Whether a node consists of several processes: the one that is started, and its descendants.
    fn has_several_processes(&self) -> bool {
        false
    }

    /// For a store file: what starts its nodes, instead of `command` and the probes of `protocol`.
    fn startup(&self) -> Option<&dyn Startup> {
        None
    }

    /// For a store file: what an operator can ask of its nodes.
    fn operators(&self) -> Option<&dyn Operators> {
        None
    }

    /// The files that a store file gives a node, with their paths.
    fn files(&self, _plan: &Plan, _node: usize) -> Vec<(PathBuf, String)> {
        Vec::new()
    }

    /// Returns `Some` once all nodes agree on who leads, and follow. Before that, a fault shows nothing about the store, and a read may go
    /// to a node that is about to give up its data. Only needed if nodes respond before. `limit` is the time for each response of a node.
    fn is_settled<'a>(&'a self, _plan: &'a Plan, _limit: Duration) -> Answer<'a, ()> {
        Box::pin(std::future::ready(Some(())))
    }

    /// Asks a node about itself, and changes nothing there. Fails only if it takes no connection.
    fn survey<'a>(&'a self, _: Contact<'a>) -> Attempt<'a, Survey> {
        Box::pin(std::future::ready(Ok(Survey::default())))
    }

    /// The command that starts node number `node` of `plan`. The plan contains the addresses that this node should use.
    fn command(&self, plan: &Plan, node: usize) -> Command;

    /// The same cluster with these settings changed, and with a directory that is searched first for its programs.
    fn relaunched(
        &self,
        _changes: &Settings,
        _programs: Option<&Path>,
    ) -> Result<Arc<dyn StoreKind>, StoreError> {
        Err(StoreError::Setting("this store has no settings".to_owned()))
    }

    /// The environment variables that the settings give to a node.
    fn variables(&self, _plan: &Plan, _node: usize) -> Vec<(String, String)> {
        Vec::new()
    }

    /// What the program of the nodes calls its version. Blocks until it has said so.
    fn version(&self) -> Option<String> {
        None
    }

    /// Time for a node to respond after its start. Includes the recovery of its data.
    fn start_timeout(&self) -> Duration {
        Duration::from_secs(20)
    }

    /// How to probe a port, counted from 0; `None` leaves it out. Probes show what a fault does to a link, and whether a node has started:
    /// its ports for other nodes respond then, or the one for clients if there are [no proxies between nodes](StoreInfo::peer_ports). They
    /// must not need a quorum for that.
    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::KeyValue)
    }

    /// The port that observers use, counted from 0.
    fn observed_port(&self) -> usize {
        0
    }

    /// Whether this is the reference store. Its nodes accept fault commands on standard input and reply on standard output. On
    /// SIGTERM, they exit quickly with code 0. Nodes of other stores may take long or end by the signal, so they are killed at the
    /// end of a run.
    fn is_reference_store(&self) -> bool {
        false
    }

    /// The exit code after SIGTERM that is as good as 0; `None` if every code is accepted.
    fn stop_code(&self) -> Option<i32> {
        Some(0)
    }

    /// Whether every node accepts every operation, and forwards it if necessary. Clients then use all nodes in turn.
    fn serves_anywhere(&self) -> bool {
        false
    }

    /// Asks a node of an external cluster for its name and the members, before anything happens to it. `None` if it says nothing about its
    /// cluster. An error says why it cannot be tested.
    fn introduction<'a>(&'a self, _address: &'a str, _: &'a Security) -> Attempt<'a, Option<Introduction>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Whether a status says that its node leads, although it names no node.
    fn leads_by_status(&self, _status: &[u8]) -> bool {
        false
    }

    /// The term in the status that a client gets, if that is more reliable than the name of the leader there.
    fn term_in_status(&self, _status: &[u8]) -> Option<u64> {
        None
    }

    /// A gauge for the quota of an external node, if the store has one.
    fn quota_gauge(&self, _: Contact<'_>) -> Option<Box<dyn QuotaGauge>> {
        None
    }

    /// An observer for each of `nodes`, which are given by name and address; see [`StoreKind::observed_port`].
    fn observers(
        &self,
        plan: &Plan,
        client: &Arc<dyn Target>,
        nodes: &[(String, String)],
        security: &Security,
    ) -> Vec<Box<dyn Observer>>;

    /// Checks that need information which the store does not provide, each with the reason. Those that use samples are
    /// `log_matching`, `leader_completeness`, `one_leader_per_term`, `applied_within_commit`, `monotonic` and `same_state`.
    ///
    /// A store without terms has to list `one_leader_per_term`. Otherwise, a kill of its leader only counts once a leader of a later
    /// term is observed, and the run is inconclusive.
    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        &[]
    }
}

/// A node's identity and its cluster's members, as the node reports them.
#[derive(Debug)]
pub struct Introduction {
    /// The node's name or id in its cluster.
    pub name: String,
    /// The names or IDs of all nodes in its cluster, itself included. Empty if it does not know them.
    pub members: Vec<String>,
    /// Whether nodes mention each other by these names to observers and clients.
    pub mentions_names: bool,
}

/// The future result of a request to a node; `None` without a response.
pub type Answer<'a, T> = BoxFuture<'a, Option<T>>;

/// The future result of something that may fail, with the error as text.
pub type Attempt<'a, T> = BoxFuture<'a, Result<T, String>>;

/// Samples the state of one node, over a direct connection. If a request is cancelled, the next one must not return its response.
pub trait Observer: Send {
    /// The current state of the node; the caller fills in name and time. Without `digest`, the check `converges` of a cluster is
    /// inconclusive. If the store has none, any text will do that only differs if the data does, as in `nats/observe.rs`.
    fn sample(&mut self) -> Answer<'_, NodeSample>;

    /// Whether a sample is an answer of the node. Otherwise the node counts as reachable while its process runs.
    fn asks_node(&self) -> bool {
        true
    }

    /// The digest of the data at `index`, if the node still has it. Most stores only have the digest of their newest data.
    fn digest_at(&mut self, _index: u64) -> Answer<'_, String> {
        Box::pin(std::future::ready(None))
    }
}

/// An observer for each of `nodes`, made by `observer` from its name and address.
pub(crate) fn observe_each<O: Observer + 'static>(
    nodes: &[(String, String)],
    observer: impl Fn(&str, &str) -> O,
) -> Vec<Box<dyn Observer>> {
    let boxed =
        |(name, address): &(String, String)| -> Box<dyn Observer> { Box::new(observer(name, address)) };
    nodes.iter().map(boxed).collect()
}

/// Options for starting nodes.
#[derive(Debug, Clone, Default)]
pub struct NodeOptions {
    /// The executable and first arguments for a node of the reference store, or the command of a scenario that has one.
    pub command: Vec<String>,
    /// Additional arguments for every node.
    pub arguments: Vec<String>,
    /// Let nodes inject disk and clock faults into themselves on command.
    pub fault_injection: bool,
    /// The nodes run on other hosts, so that this machine needs none of their programs.
    pub is_elsewhere: bool,
    /// The client runs on another host, so that this machine needs none of its programs and files.
    pub is_without_client: bool,
    /// Settings of the store, by name.
    pub settings: BTreeMap<String, String>,
}

impl NodeOptions {
    /// The additional arguments, with the settings as flags.
    pub(crate) fn with_flags(&self) -> Vec<String> {
        let flags = self.settings.iter().map(|(name, value)| setting_flag(name, value));
        flags.chain(self.arguments.iter().cloned()).collect()
    }
}

/// A setting as a flag. Switches only take `true` and `false`, so the other words that YAML has for them are translated.
pub fn setting_flag(name: &str, value: &str) -> String {
    match yaml_switch(value) {
        Some(on) => format!("--{name}={on}"),
        None => format!("--{name}={value}"),
    }
}
