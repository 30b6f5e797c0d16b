//! What the judge is told of a scenario: what its store promises, what its user demands, and what its load was to do.

use std::time::Duration;

use analysis::timeline::{Demands, Tolerance};
use notation::units::{Share, Span, Within};
use notation::yaml::Spanned;
use record::{CheckName, CheckStatus};
use serde::{Deserialize, Serialize};
use storefile::Adapter;
use storefile::guarantees::Guarantees;

/// All that a verdict depends on beside the record.
#[derive(Clone)]
pub struct Brief {
    /// The weakest that any node has at any time.
    pub guarantees: Guarantees,
    /// If faults change them: what the nodes guarantee at first, and with the position of such a fault, what its targets do after it.
    pub upgrades: Vec<(Option<usize>, Guarantees)>,
    pub tolerance: Tolerance,
    pub demands: Demands,
    pub cluster: Cluster,
    pub checks: Checks,
    pub load: Load,
    pub episodes: Vec<Episode>,
    /// `T`, or one second as long as it is unknown.
    pub failover_time: Duration,
    /// Whether a fault may cut the power.
    pub cuts_power: bool,
    /// Whether a step stays in force until the store serves.
    pub holds_steps: bool,
}

/// The nodes, and how far their answers and samples can be relied on.
#[derive(Clone, Default)]
pub struct Cluster {
    pub nodes: u32,
    /// The nodes of the record that keep no keys.
    pub without_keys: Vec<String>,
    /// Whether it is known only by its URL.
    pub is_drill: bool,
    /// Whether it may have nodes that its URL does not name.
    pub may_have_more_nodes: bool,
    /// The rate of the clocks, unless it is that of real time.
    pub fast_clock: Option<u32>,
    /// Absent for a built-in client.
    pub adapter: Option<Adapter>,
    pub has_correct_adapter: bool,
    pub has_comparable_indexes: bool,
    pub has_exact_samples: bool,
    pub has_term_per_leader: bool,
    /// Whether the nodes report damage to their files in a known way.
    pub reports_damage: bool,
    pub survives_total_outages: bool,
}

/// The checks that are on, and their limits.
#[derive(Clone)]
pub struct Checks {
    pub linearizable: bool,
    /// Whether a stale read is a violation.
    pub fresh_answers: bool,
    pub lost_writes: bool,
    pub one_leader_per_term: bool,
    pub deadlines: WrittenDeadlines,
    pub latency: Option<Vec<LatencyLimit>>,
    pub min_acknowledged: u64,
    pub effective_faults: Option<Share>,
    /// The checks of all workloads beside the load, each with its status if the store fails it.
    pub of_workloads: Vec<(CheckName, CheckStatus)>,
}

/// What a scenario says about deadlines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenDeadlines {
    pub recovers_within: Within,
    pub converges: Within,
}

/// The limit on one percentile.
#[derive(Debug, Clone, Copy)]
pub struct LatencyLimit {
    pub name: &'static str,
    /// The share of the operations that have to meet the limit.
    pub millionths: u32,
    pub time: Spanned<Span>,
}

/// The clients.
#[derive(Clone, Default)]
pub struct Load {
    /// Whether they ask for serializable reads, which may be stale.
    pub asks_for_stale_reads: bool,
    pub timeout: Duration,
    pub value_size: u32,
    pub groups: Vec<Group>,
    pub watches: u32,
    pub scans: u32,
    pub sessions: u32,
}

/// Clients that do the same.
#[derive(Clone)]
pub struct Group {
    pub reads: bool,
    pub writes_per_second: f64,
    /// Whether they reach the leader, whichever node that is.
    pub is_anywhere: bool,
    pub timeout: Duration,
}

#[derive(Clone)]
pub struct Episode {
    pub repetitions: u32,
    /// Whether its load has fewer writes than the usual one.
    pub lessens_writes: bool,
}

impl Brief {
    /// Whether the keys are divided among the nodes.
    pub(crate) fn has_shards(&self) -> bool {
        self.tolerance.shard_failures.is_some()
    }
}
