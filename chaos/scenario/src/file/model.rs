//! The types of a scenario: cluster, workload, faults and checks.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use analysis::timeline::Demands;
use engine::auxiliary::{self, AuxiliaryConfig};
use engine::client::Reads;
use hosts::security::client::SecurityFiles;
use notation::variables;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use storefile::guarantees::Guarantees;
use storefile::model::IsolationModel;

use super::generator::DrawnBy;
use super::workloads::with_fields_of_workloads;
use super::{At, Faults, Group, LatencyLimits, Rate, Share, Span, Spanned, Store, Within};
use crate::fault::episode::{Episode, Step};
use crate::store::{Capability, Settings, Setup};
use crate::workloads::with_list;

/// A run of a cluster under load and faults, and the checks that it must pass.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Scenario {
    /// Name of the scenario and of its run folder: lower-case letters, digits and hyphens.
    pub name: Spanned<String>,
    /// What the scenario tests, in one sentence.
    #[serde(default)]
    pub about: String,
    /// The cluster to start.
    #[serde(default)]
    pub cluster: Cluster,
    /// The operations of the clients.
    #[serde(default)]
    pub workload: Workload,
    /// How long the load lasts. With `episodes`, this is the time limit for all of them together: the load ends after the last episode and
    /// a quiet phase.
    pub duration: Spanned<Span>,
    /// The seed of everything random. By default, each run draws one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// `T`: how long the store takes to replace a leader. If it is not set and the scenario has times such as `2T`, the run measures it
    /// before the load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failover_time: Option<Spanned<Span>>,
    /// Speeds up the clocks of all nodes by this factor, from 1 to 10. That shortens the timeouts of a store that has no setting for them.
    /// It does not count as a fault, and the times in the scenario are still real time. The default is 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_rate: Option<Spanned<u32>>,
    /// The faults to inject.
    #[serde(default)]
    pub faults: Faults,
    /// Faults that stay in force throughout the episodes. In a scenario without episodes, they last for the whole load.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub background: Vec<Spanned<Step>>,
    /// Short chains of related faults. They run one after the other, in addition to `faults`. An episode that does not fit into `duration`
    /// is not started.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub episodes: Vec<Episode>,
    /// Collects crash states during the load, and starts each node on its own crash states afterwards. A crash state is what a power cut at
    /// some file operation could leave of a node's data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_states: Option<Spanned<super::CrashStates>>,
    /// What the run must satisfy.
    #[serde(default)]
    pub checks: Checks,
    /// The checks that the scenario's file names, and what the command line demands besides.
    #[serde(skip)]
    pub demands: Demands,
    /// A file has either the version of the generator, or the episodes that it has drawn.
    #[serde(skip)]
    pub drawn_by: DrawnBy,
    /// `--max-memory`: how much memory a run may need. That is a matter of the machine, so no file says it.
    #[serde(skip)]
    pub max_memory: Option<u64>,
    /// Whether the user allows faults in a cluster that `url` names, and all faults of a recorded run. No file can say so.
    #[serde(skip)]
    pub has_consent: bool,
    /// Whether the commands come from a command line, where a shell has put the values of its variables into them. No file gets their
    /// arguments then.
    #[serde(skip)]
    pub has_private_commands: bool,
}

/// The cluster to start.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Cluster {
    /// Number of nodes, 1 to 9.
    pub nodes: Spanned<u32>,
    /// The store to run.
    pub target: Spanned<Store>,
    /// Settings of the store, by the names in its own documentation, such as `appendonly: yes` for Redis. Flags of `raft`
    /// and `etcd` are written without their dashes.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub with: BTreeMap<String, Spanned<Setting>>,
    /// The URL of a running cluster to test instead of a new one, such as `rediss://:{env.PASSWORD}@cache:6379`. The URL determines `nodes`
    /// and `target`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<Spanned<String>>,
    /// The certificates and the login for `url` that the command line names.
    #[serde(skip)]
    pub url_files: SecurityFiles,
}

/// The value of a setting. The store gets it as it is written in the file: `no` and `0600` are strings.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a setting has a single value; put a list or an empty text in quotes")]
pub enum Setting {
    /// `true` or `false`.
    Switch(bool),
    /// A whole number.
    Number(i64),
    /// A number with a fraction.
    Fraction(f64),
    /// Anything else.
    Text(String),
}

with_list!(with_fields_of_workloads! {
    /// The operations of the clients.
    #[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
    #[serde(deny_unknown_fields, default)]
    pub struct Workload {
        /// Relative frequency of each operation.
        pub mix: Spanned<Mix>,
        /// Number of keys.
        pub keys: Spanned<u32>,
        /// The share of the puts that each write a new key, in addition to the keys that `keys` counts. Nothing overwrites such a key, so
        /// the final reads after the load notice every such put that is lost. By default there are none.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub fresh_keys: Option<Spanned<Share>>,
        /// Number of clients.
        pub clients: Spanned<u32>,
        /// Open loop: operations per second of all clients together. The default is 400/s, unless the loop is `closed`.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub rate: Option<Spanned<Rate>>,
        /// The rate from the command line, for the load that the generator of episodes draws.
        #[serde(skip)]
        pub(crate) rate_when_drawn: Option<Rate>,
        /// Closed loop: each client waits for a response before it starts its next operation.
        pub closed: Spanned<bool>,
        /// Groups of clients, which may be pinned to nodes. They replace `mix`, `keys`, `fresh_keys`, `clients`, `rate` and `closed`.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        pub groups: Vec<Group>,
        /// Size of a value in bytes, 16 to 1,000,000. A value is never shorter than its header, which takes about 24 bytes.
        pub value_size: Spanned<u32>,
        /// Size of the keys of the load in bytes, from 32 to 4,096. The number in a key is padded with leading zeros to reach this size. By
        /// default, keys are as short as possible.
        pub key_size: Option<Spanned<u32>>,
        /// How long a client waits for a response before it records the outcome as unknown. Clients of locks and transactions use the
        /// longest of this timeout and the timeouts of the `groups`.
        pub timeout: Spanned<Span>,
        /// Consistency of reads. The checks report stale reads, whatever is set here. The final read of every key is always linearizable.
        pub reads: Reads,
        /// Number of auxiliary clients that watch all keys. Only `raft` and `etcd` support them.
        pub watches: Spanned<u32>,
        /// Number of auxiliary clients that scan ranges of keys. Only `raft` and `etcd` support them.
        pub scans: Spanned<u32>,
        /// Number of auxiliary clients that write in sessions and retry unanswered requests. Only `raft` supports them.
        pub sessions: Spanned<u32>,
        /// Whether one more client acts as an operator. It lists the members, and sends requests that the store must refuse. It also adds,
        /// moves and removes learners, which are never started. Only `raft` supports it. The default is `true` in the simulator, and
        /// `false` on processes.
        pub operator: Option<Spanned<bool>>,
        /// Whether the simulator varies its nodes, based on the seed: it gives them small limits (such as the maximum number of sessions),
        /// interrupts some of their starts, and may send them the load in batches. Real processes are not affected. The default is `false`.
        pub vary_nodes: Option<bool>,
        /// How the auxiliary clients (`scans`, `sessions` and `watches`) choose the arguments of their requests. The default is `fixed`.
        pub arguments: Option<Arguments>,
        /// How often each of the store file's `chores` (maintenance requests such as a compaction) is sent: the mean interval, such as
        /// `2T`. Each request goes to a random node, whatever faults are in force. By default, none is sent.
        pub chores: Option<Spanned<crate::syntax::Time>>,
    }

    default {
        mix: Mix { put: 50, get: 40, cas: 10, delete: 0 }.into(),
        keys: 16.into(),
        fresh_keys: None,
        clients: 8.into(),
        rate: None,
        rate_when_drawn: None,
        closed: false.into(),
        groups: Vec::new(),
        value_size: 64.into(),
        key_size: None,
        timeout: Span(Duration::from_secs(1)).into(),
        reads: Reads::default(),
        watches: 1.into(),
        scans: 1.into(),
        sessions: 1.into(),
        operator: None,
        vary_nodes: None,
        arguments: None,
        chores: None,
    }
});

/// The smallest `key_size`, which has room for the prefix of a run in an external cluster and for any number.
pub(super) const KEY_SIZE_MIN: u32 = 32;

/// How the auxiliary clients choose the arguments of their requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Arguments {
    /// A few ordinary values.
    #[default]
    Fixed,
    /// Prefixes, start indexes, ranges, limits, retries and timeouts are drawn up to the limits of the API.
    Varied,
    /// Like `varied`, and also uses etcd's options for a watch: progress requests, previous values, and further watches on the same stream.
    All,
}

/// Weights of the operations, relative to their sum. An operation that a mix leaves out has the weight 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Mix {
    /// Unconditional writes.
    pub put: u32,
    /// Reads.
    pub get: u32,
    /// Compare-and-swaps.
    pub cas: u32,
    /// Deletes.
    pub delete: u32,
}

/// What the run must satisfy.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Checks {
    /// The history is linearizable: one order of all operations explains every response and respects real time. Writing `true`
    /// demands it, whatever the store's documentation allows.
    pub linearizable: bool,
    /// Whether acknowledged writes may be missing at the end. Writing `none` forbids even a loss that the store's
    /// documentation allows.
    pub lost_writes: LostWrites,
    /// No term has two leaders.
    pub one_leader_per_term: bool,
    /// All nodes reach the same state within this time after the load. The default depends on the store and on the episodes: see
    /// the page "Read a verdict".
    pub converges: Within,
    /// While a majority of the nodes is available, also during a fault, a write succeeds within this time. The default depends on the store
    /// and on the episodes: see the page "Read a verdict".
    pub recovers_within: Within,
    /// The services that each node has to provide when `chaos` probes it. The default is `all`, or `clients` for a store file that does not
    /// assume `correct-adapter`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub services: Option<super::Services>,
    /// Limits on response times. By default there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub latency: Option<Spanned<LatencyLimits>>,
    /// No lock has two holders at once. Checked by default with `workload.locks`. An explicit `true` demands it, whatever the store's
    /// documentation allows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mutual_exclusion: Option<Spanned<bool>>,
    /// The fencing tokens of a lock increase. Checked by default with `workload.locks`. An explicit `true` demands it, whatever the store's
    /// documentation allows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fencing_tokens: Option<Spanned<bool>>,
    /// A lock is free again in time. Checked by default with `workload.locks`. An explicit `true` demands it, whatever the store's
    /// documentation allows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lock_expiry: Option<Spanned<bool>>,
    /// The model that `workload.transactions` are held to, instead of the one that the store promises. Whatever this model allows does not
    /// count as an anomaly.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub isolation: Option<Spanned<IsolationModel>>,
    /// With fewer acknowledged operations, the run is inconclusive. The default is 100.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_acknowledged: Option<u64>,
    /// The share of faults that must show an effect; with less, the run is inconclusive. The default is 100 %. It is 70 % for random faults
    /// and 40 % for drawn episodes, because both are drawn without knowing the state of the cluster. Whatever the share, a kind of fault
    /// that cuts off, ends or suspends nodes has to show an effect at least once if it was injected twice or more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effective_faults: Option<Share>,
}

impl Scenario {
    /// What the name of a scenario consists of.
    pub const NAME_RULE: &str = "lower-case letters, digits and hyphens";

    /// Whether a scenario may have this name.
    pub fn is_valid_name(name: &str) -> bool {
        let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        !name.is_empty() && name.chars().all(allowed)
    }

    /// What a node guarantees with these settings.
    pub fn guarantees(&self, settings: &Settings) -> Guarantees {
        let (store, reads) = (&self.cluster.target, self.workload.reads);
        let of = |nodes| store.guarantees(&Setup { settings, nodes, reads });
        let mut guarantees = of(self.members());
        let transactions = self.workload.transactions.as_ref();
        // Transactions at one node are isolated as if it were alone.
        if transactions.is_some_and(|all| matches!(all.at.value, At::Node(_))) {
            guarantees.isolation = of(1).isolation;
        }
        for allowance in &mut guarantees.allowances {
            // A node syncs by its own clock.
            if let storefile::guarantees::Allows::LossInCrash { age: Some(age), .. } = &mut allowance.allows {
                *age /= self.fast_clock().unwrap_or(1);
            }
        }
        guarantees
    }

    /// The settings under their usual names, with those among these additional arguments of the nodes.
    pub fn given_settings(&self, arguments: &[String]) -> Settings {
        self.cluster.target.given_settings(&self.cluster.settings(), arguments)
    }

    /// Whether nodes lose what they have not synced.
    pub fn cuts_power(&self) -> bool {
        let may_draw =
            matches!(&self.faults, Faults::RandomOf(kinds) if kinds.iter().any(|kind| kind.cuts_power()));
        may_draw || self.has_fault(|effects| effects.cuts_power)
    }

    /// Whether reads must be linearizable. If not, a stale read is no violation.
    pub fn wants_fresh_answers(&self) -> bool {
        self.checks.linearizable || self.workload.reads == Reads::Linearizable
    }
}

/// Whether acknowledged writes may be missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LostWrites {
    /// No acknowledged write may be missing.
    None,
    /// Not checked.
    Allow,
}

/// When the next operation starts.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Pace {
    /// On a schedule with this many operations per second.
    Open(f64),
    /// When the client has the response to its previous operation.
    Closed,
}

impl Workload {
    /// The default rate of an open loop.
    pub(super) const DEFAULT_RATE: Rate = Rate(400.0);

    /// The auxiliary clients of each kind: their field, what they need, and their number.
    pub(super) fn auxiliary_clients(&self) -> [(&'static str, Capability, &Spanned<u32>); 3] {
        [
            ("watches", Capability::Watches, &self.watches),
            ("scans", Capability::Scans, &self.scans),
            ("sessions", Capability::Sessions, &self.sessions),
        ]
    }

    /// The auxiliary clients of a run.
    pub fn auxiliary_config(&self, seed: u64) -> AuxiliaryConfig {
        AuxiliaryConfig {
            watches: self.watches.value,
            scans: self.scans.value,
            sessions: self.sessions.value,
            timeout: self.timeout.0,
            seed,
            arguments: match self.arguments.unwrap_or_default() {
                Arguments::Fixed => auxiliary::Arguments::Fixed,
                Arguments::Varied | Arguments::All => {
                    auxiliary::Arguments::Varied { value_bytes_max: self.value_size.value }
                }
            },
        }
    }

    /// Removes the auxiliary clients that are not offered.
    pub(super) fn retain_clients(&mut self, is_offered: &dyn Fn(Capability) -> bool) {
        for (capability, count) in [
            (Capability::Watches, &mut self.watches),
            (Capability::Scans, &mut self.scans),
            (Capability::Sessions, &mut self.sessions),
        ] {
            if !is_offered(capability) {
                *count = 0.into();
            }
        }
    }

    /// Removes the auxiliary clients that are only there by default.
    pub(super) fn drop_default_clients(&mut self) {
        for count in [&mut self.watches, &mut self.scans, &mut self.sessions] {
            if count.value == 1 && count.location().is_none() {
                *count = 0.into();
            }
        }
    }

    /// Whether the scenario's file asks for no watches, no scans or no sessions.
    pub(super) fn turns_clients_off(&self) -> bool {
        let counts = [&self.watches, &self.scans, &self.sessions];
        counts.iter().any(|count| count.value == 0 && count.location().is_some())
    }

    /// Whether the load is an open or a closed loop.
    pub fn pace(&self) -> Pace {
        match &self.rate {
            _ if self.closed.value => Pace::Closed,
            Some(rate) => Pace::Open(rate.0),
            None => Pace::Open(Self::DEFAULT_RATE.0),
        }
    }
}

impl Mix {
    /// Sum of the weights.
    pub fn total(&self) -> u64 {
        [self.put, self.get, self.cas, self.delete].into_iter().map(u64::from).sum()
    }
}

impl Default for Cluster {
    fn default() -> Self {
        Self {
            nodes: 3.into(),
            target: Store::Raft.into(),
            with: BTreeMap::new(),
            url: None,
            url_files: SecurityFiles::default(),
        }
    }
}

impl Cluster {
    /// The settings of the store as texts, with their variables replaced.
    pub fn settings(&self) -> BTreeMap<String, String> {
        let settings = self.with.iter();
        settings.map(|(name, value)| (name.clone(), variables::fill(&value.value.to_string()))).collect()
    }

    /// The settings for outputs and records: without passwords and tokens.
    pub fn shown_settings(&self) -> BTreeMap<String, String> {
        let shown = edges::secrets::mask_settings(self.settings()).into_iter();
        shown.map(|(name, value)| (name, edges::secrets::mask_known(&value))).collect()
    }
}

impl Setting {
    /// The value that displays as this text.
    pub(super) fn written(text: String) -> Setting {
        let typed = [
            text.parse().ok().map(Setting::Switch),
            text.parse().ok().map(Setting::Number),
            text.parse()
                .ok()
                .filter(|number: &f64| number.is_finite() && number.fract() != 0.0)
                .map(Setting::Fraction),
        ];
        let same = typed.into_iter().flatten().find(|value| value.to_string() == text);
        same.unwrap_or(Setting::Text(text))
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Setting::Switch(on) => on.fmt(f),
            Setting::Number(number) => number.fmt(f),
            Setting::Fraction(number) => number.fmt(f),
            Setting::Text(text) => f.write_str(text),
        }
    }
}

impl Default for Checks {
    fn default() -> Self {
        Self {
            linearizable: true,
            lost_writes: LostWrites::None,
            one_leader_per_term: true,
            converges: Within::DEFAULT,
            recovers_within: Within::DEFAULT,
            services: None,
            latency: None,
            mutual_exclusion: None,
            fencing_tokens: None,
            lock_expiry: None,
            isolation: None,
            min_acknowledged: None,
            effective_faults: None,
        }
    }
}
