//! What the judge knows of a fault: what it does, and not which kind it is. Each kind says that in its own file, in the package `scenario`.

mod effects;
mod impairment;

use std::time::Duration;

use analysis::situations::Effect;
use notation::units::{Drift, Jump};
use record::requests::Act;
use serde::Serialize;

pub use self::effects::{Data, Impact, NodeEffects, Process};
pub(crate) use self::impairment::SAMPLE_AGE_MAX;
pub use self::impairment::{HARMLESS_DELAY_MAX, InjectedFault, Setting, availability};

/// What a fault does to its targets. The default keeps them from serving, in some way.
#[derive(Debug, Clone, Copy, Default)]
pub struct Conduct {
    pub effects: NodeEffects,
    pub impact: Impact,
    /// By how much it delays each message or sync at most, if it does nothing else.
    pub delay: Option<Duration>,
    /// The bytes per second that it still lets through, if it does nothing else.
    pub throughput: Option<u64>,
    pub cut: Option<Cut>,
    pub skew: Option<(Jump, Drift)>,
    /// What it asks of the store, as an operator would.
    pub request: Option<Act>,
    /// What it contributes to the situations that a hunt counts.
    pub contribution: Option<Effect>,
    /// Whether it only disturbs the links to clients, without cutting them.
    pub is_of_clients: bool,
    pub is_of_disk: bool,
    /// Whether a user has done it, so that it may have done anything.
    pub is_command: bool,
    /// Whether it delays or fails the disk of a node that runs on.
    pub hits_running_disk: bool,
    /// Whether it may disturb the links between nodes.
    pub hits_peers: bool,
    /// Whether it closes connections while it is in force.
    pub closes_connections: bool,
}

/// How a partition divides a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cut {
    /// No link leads from the targets to the other nodes, or back.
    Apart,
    /// The first target connects the two halves of the others.
    Bridge,
    Other,
}

/// The planned fault of a window. A record stores it as it is `written`, and whoever reads that derives the rest again.
#[derive(Debug, Clone, Default)]
pub struct RecordedFault {
    pub kind: Conduct,
    /// The fault with its target and its times, as planned.
    pub description: String,
    /// Whether it has no duration.
    pub is_instant: bool,
    pub is_aimed_at_leader: bool,
    /// Whether it stands for whatever somebody has done to the cluster by hand.
    pub is_by_hand: bool,
    /// The settings with which its targets come back, if it says so. They take precedence over those of the cluster.
    pub settings: Option<storefile::Settings>,
    pub written: serde_json::Value,
}

impl Serialize for RecordedFault {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.written.serialize(to)
    }
}
