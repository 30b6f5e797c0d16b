//! What faults do to nodes, and to the availability of the cluster.

use std::time::Duration;

use record::FaultWindow;
use record::effects::{Closes, FaultEffect, OnData, OnProcess};

use super::Conduct;
use crate::facts::Deviation;

/// With no more delay than this for each message or sync, a replica stays within the lag that every excuse allows for.
const UNBLOCKED_DELAY_MAX: Duration = Duration::from_millis(250);
/// A link that carries this many times the load does not make a replica lag.
const UNBLOCKED_HEADROOM: u64 = 10;
/// The bytes a second that nodes may send to each other without any load.
const LOAD_MIN: u64 = 10_000;

/// What a fault does to nodes. The default leaves processes and data alone, and skips nodes that are not running.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NodeEffects {
    pub process: Process,
    /// A process that ends gets the time to save its state.
    pub is_graceful: bool,
    pub data: Data,
    /// The node injects the fault into itself, so it must be started with fault injection.
    pub needs_fault_injection: bool,
    /// The node's disk returns errors, after which it may exit.
    pub fails_calls: bool,
    /// Data may stay off the disk although later syncs succeed.
    pub fails_syncs: bool,
    pub skews_clocks: bool,
    /// What the node has written but not synced is lost.
    pub cuts_power: bool,
    /// An extra node joins the cluster.
    pub adds_member: bool,
    /// The node leaves the cluster, and one with empty data takes its place.
    pub removes_member: bool,
    /// The node comes back at another address.
    pub changes_address: bool,
}

/// What happens to the process of a target node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Process {
    /// The process keeps running.
    #[default]
    Runs,
    /// The process is suspended until the fault is healed.
    Paused,
    /// The process ends, and a new process replaces it.
    Ends,
}

/// The data that a node restarts with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Data {
    /// Everything that the node had synced.
    #[default]
    Kept,
    /// Damaged data; the node must detect this.
    Damaged,
    /// An earlier copy.
    Restored,
}

/// How a fault affects the cluster's availability.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Impact {
    /// All nodes can serve.
    None,
    /// The target nodes cannot serve.
    #[default]
    Targets,
    /// The nodes on the minority side of a partition cannot serve.
    Minority,
    /// The whole cluster may be unavailable.
    Cluster,
    /// The whole cluster may be unavailable while a target node leads; otherwise only the target nodes are.
    TargetsOrLeader,
    /// The whole cluster may be unavailable while a target node leads; otherwise all nodes can serve.
    Leader,
}

impl NodeEffects {
    /// Whether a node may lack data afterwards that it has synced, or has other data than its own.
    pub fn harms_data(self) -> bool {
        self.data != Data::Kept || self.fails_calls || self.removes_member
    }

    /// Whether the node can be removed meanwhile: neither its membership, nor its data, nor its address is at stake.
    pub fn allows_removal(self) -> bool {
        !self.removes_member && self.data == Data::Kept && !self.changes_address
    }

    /// How a preview says what the healing does to the node; empty if its process lives on.
    pub fn healing_suffix(self) -> &'static str {
        match self.process {
            _ if self.removes_member => ", and replace",
            Process::Ends => ", and restart",
            Process::Paused | Process::Runs => "",
        }
    }

    /// Whether the node's process is unavailable while the fault is in force.
    pub fn is_outage(self) -> bool {
        self.process != Process::Runs
    }
}

impl Conduct {
    /// Whether it only limits links to far more than a load of so many bytes a second.
    pub(super) fn carries(&self, load: u64) -> bool {
        self.throughput.is_some_and(|limit| limit / UNBLOCKED_HEADROOM >= load.max(LOAD_MIN))
    }

    /// What this fault did to the targets of `window`, under a load of so many bytes a second.
    pub fn effect(&self, window: &FaultWindow, deviations: &[Deviation], load: u64) -> FaultEffect {
        let effects = self.effects;
        let process = match effects.process {
            Process::Runs if effects.data == Data::Kept => OnProcess::Ran,
            Process::Paused => OnProcess::Paused,
            Process::Ends if effects.is_graceful => OnProcess::Stopped,
            Process::Runs | Process::Ends => OnProcess::Killed,
        };
        let data = match effects.data {
            Data::Kept if effects.cuts_power => OnData::UnsyncedDropped,
            Data::Kept => OnData::Kept,
            Data::Damaged => OnData::Damaged,
            Data::Restored => OnData::Restored,
        };
        let mut effect = FaultEffect::on_node(process, data);
        effect.restarts_unseen = self.is_command;
        if self.impact != Impact::None
            && !self.carries(load)
            && self.delay.is_none_or(|delay| delay > UNBLOCKED_DELAY_MAX)
        {
            effect.blocks_syncs |= self.hits_running_disk;
            effect.blocks_replication |= effect.blocks_syncs || self.hits_peers;
        }
        let only_delays = process == OnProcess::Paused || self.delay.is_some() || self.throughput.is_some();
        // A removed node exits when it learns of its removal.
        effect.closes = if self.closes_connections || effects.removes_member || self.is_command {
            Closes::AnyTime
        } else if only_delays {
            Closes::Never
        } else {
            Closes::AtChanges
        };
        as_observed(effect, effects, window, deviations)
    }
}

/// The intended effect, corrected by what the fault was seen to do.
fn as_observed(
    mut effect: FaultEffect,
    effects: NodeEffects,
    window: &FaultWindow,
    deviations: &[Deviation],
) -> FaultEffect {
    let has = |deviation| deviations.contains(&deviation);
    if effect.data == OnData::UnsyncedDropped
        && window.evidence.iter().any(|one| !one.effective && !one.neutral)
    {
        effect.data = OnData::Kept;
    }
    if has(Deviation::KilledAfterSigterm) {
        effect.process = OnProcess::Killed;
    }
    if has(Deviation::LostFailedSync) {
        effect.data = OnData::Damaged;
    } else if effects.cuts_power && window.evidence.iter().any(|one| one.effective) {
        // Even if another target was not running.
        effect.data = OnData::UnsyncedDropped;
    } else if effects.fails_calls && has(Deviation::EndedAfterError) {
        (effect.process, effect.closes) = (OnProcess::Killed, Closes::AnyTime);
    } else if effects.fails_calls && has(Deviation::KeptRunning) {
        (effect.process, effect.closes) = (OnProcess::Ran, Closes::AnyTime);
    }
    effect
}
