//! Scenario files: the cluster, the workload, the faults and the checks of a run.
//!
//! A scenario is a YAML file. Parsing gives a [`Scenario`] that is valid and has every default filled in. A file with a
//! mistake is rejected with line, column, the line itself and the allowed values. [`Scenario::expand`] turns the list
//! of faults into single injections, ordered by time.
//!
//! This example has most fields, but not every kind of fault: see [`Fault`]. `chaos/docs/scenarios.md` explains `episodes`, `background`
//! and `failover_time`.
//!
//! ```yaml
//! name: leader-kill                          # lower-case letters, digits, hyphens
//! about: Kill the leader again and again.    # one sentence
//! cluster:
//!   nodes: 3                                 # 1 to 9
//!   target: raft                             # or `etcd`, `my-store.yaml`, `{ command: [my-store, '--port={port}', …] }`
//! workload:
//!   mix: { put: 50, get: 40, cas: 10, delete: 0 }   # weights
//!   keys: 16
//!   clients: 8
//!   rate: 400/s                              # or `closed: true`
//!   value_size: 64                           # bytes
//!   timeout: 1s
//!   reads: linearizable                      # or `serializable`: the contacted node's state, maybe stale
//!   watches: 1                               # auxiliary clients, if the store has them: they watch,
//!   scans: 1                                 # scan,
//!   sessions: 1                              # or write in sessions and retry
//! duration: 30s
//! seed: 7                                    # random for each run if absent
//! faults:                                    # or `random`: drawn from the seed; or `{ random: [kill, move] }`
//!   - kill:      { target: leader, at: 5s, for: 2s, every: 6s, times: 2 }      # also stop, pause
//!   - partition: { shape: isolate, mode: drop, target: n1, at: 16s, for: 2s }  # split, one-way, deaf, …
//!   - partition: { shape: bridge, mode: drop, at: 1s, for: 2s }                # ring, chain: through all nodes
//!   - latency:   { target: all, delay: 20ms, jitter: 5ms, at: 19s, for: 2s }
//!   - bandwidth: { target: follower, rate: 64KB/s, at: 19s, for: 2s }
//!   - reset:     { target: leader, at: 2s, for: 500ms }    # also slow-close, slice, limit-data
//!   - transfer:  { target: most-up-to-date, at: 3500ms }    # also snapshot
//!   - membership: { at: 9s, for: 2s }                       # a node joins, then leaves
//!   - pause:     { target: n2, at: 26s, for: 2s, when: leader != n2, until: follower_lag > 100 }
//!   - disk:      { target: follower, effect: stall, at: 6s, for: 2s }          # io-error, full, slow, bit-flip, …
//!   - power-loss: { target: all, torn: true, at: 13500ms, for: 500ms }         # unsynced data is lost
//!   - clock:     { target: leader, jump: -5s, at: 8500ms, for: 1s }            # or `drift: 20%`
//!   - rolling-restart: { at: 22s, for: 500ms, between: 1s }
//!   - backup-restore: { target: n3, at: 14500ms, for: 1s }  # after 1s, restores the data copied at `at`
//!   - move:      { target: follower, at: 18300ms, for: 500ms }    # restarts at a new address and stays there
//! checks:                                    # all are on by default; one that is named is a demand, see `Demands`
//!   linearizable: true
//!   lost_writes: none                        # or `allow`
//!   one_leader_per_term: true
//!   converges: 10s                           # or true (ten seconds), false
//!   recovers_within: 3s                      # the same
//!   latency: { p50: 50ms, p90: 2s }          # of response times; off by default
//!   min_acknowledged: 1000
//!   effective_faults: 100%                   # with fewer, the run is inconclusive
//! ```
//!
//! This module has no access to processes, networks or clocks. Targets such as `leader` are resolved when a fault is
//! injected.
//!
//! The scenarios in `chaos/scenarios` and those of the gallery are built in, and a command line selects them by name.

mod admit;
mod brief;
mod capacity;
mod clock_rate;
mod crash_states;
mod demands;
mod episodes;
mod failover_time;
mod faults;
mod fitting;
mod generator;
mod groups;
mod included;
mod kinds;
mod latency;
mod lint;
mod load;
mod memory;
mod model;
mod parse;
mod plan;
mod random;
mod scale;
mod services;
mod upgrade;
mod url;
mod workloads;

pub use crate::fault::*;
pub use crate::store::{Feature, Placeholder, Store};
pub(crate) use crate::syntax::At;
pub use crate::syntax::{
    ByteRate, Comparison, Condition, Drift, Jump, Links, Location, Mode, Problem, Quantity, Rate,
    ScenarioError, Severity, Shape, Share, Span, Spanned, Target, Within,
};
pub use admit::{Refusal, RunOption, admit, admit_here, admit_options};
pub use capacity::Capacity;
pub use crash_states::{AskedBy, CrashStates};
pub use engine::client::Reads;
pub use faults::Faults;
pub use generator::{Generator, Progress};
pub use groups::Group;
pub use included::{INCLUDED, Included, OF_WORKLOADS, ON_REQUEST};
pub(crate) use latency::LatencyLimits;
pub use model::{Arguments, Checks, Cluster, LostWrites, Mix, Pace, Scenario, Setting, Workload};
pub use parse::{NamedChecks, Overrides};
pub use scale::Scale;
pub use services::{AtEachNode, Services};
pub use upgrade::NewRelease;
pub use url::{masked_url, names_nodes};

/// File in a run folder: the scenario with all defaults and random choices written out.
pub const SCENARIO_FILE: &str = "scenario.yaml";
/// File in a run folder: a copy of the store file, if the store has one.
pub const STORE_FILE: &str = "store.yaml";
