//! What the faults of a run did to its nodes. No check sees a fault: it asks the [`Timeline`]. `chaos/docs/verdicts.md` is the manual.
//!
//! 1. A workload cuts its history into [`Pieces`] at each [`Rollback`] that the manual of the store allows, and checks each strictly.
//! 2. The answers of a `Suspect` are left out.
//! 3. The [`Availability`] says when requests are due.
//!
//! A timeline rests on [`Assumptions`] about what its record leaves open. [`decide`] judges a run without any, and with all.
//!
//! A record does not show everything: a leader may have come and gone between two samples, a command may have cut any link, and a node
//! without an index may still lag. So a run is judged twice. A pass needs what the record shows, and an accusation has to hold for all that
//! may have been. All between is inconclusive.

mod availability;
mod clocks;
mod context;
mod damage_log;
mod decision;
mod demands;
mod events;
mod failover;
mod moments;
mod pieces;
mod promises;
mod questions;
mod rollbacks;
mod standing;
mod suspects;

use record::{Nanos, NodeSample};
use storefile::guarantees::{Allows, Guarantees};

use self::events::Cause;
use self::suspects::Suspect;
use super::replication::{Leadership, Replication};

pub use self::availability::{Availability, Impairment, Needs, Tolerance};
pub use self::clocks::Skew;
pub use self::context::{CheckContext, cited};
pub use self::damage_log::DamageLog;
pub use self::decision::{Assumptions, Judged, Unknown, decide};
pub use self::demands::Demands;
pub use self::events::{Events, named};
pub use self::pieces::{Piece, Pieces, Place, Span};
pub use self::promises::Promise;
pub use self::rollbacks::Rollback;
pub use self::standing::{Excuse, Standing};

/// Fewer addresses do not show what a cluster consists of.
pub const NODES_MIN: usize = 3;
const SECOND: Nanos = 1_000_000_000;
/// For how long a node may lag after its fault was healed, if no index shows when it has caught up.
const CATCH_UP: Nanos = 15 * SECOND;
/// How late a healthy node may be with its replication, its periodic sync, and the index that it reports.
const MARGIN: Nanos = 2 * SECOND;

/// When the nodes of a run were away or suspect, and its rollbacks.
pub struct Timeline<'a> {
    /// What the timeline is made from.
    events: Events<'a>,
    pub assumptions: &'a Assumptions,
    /// The weakest that any node has at any time.
    guarantees: &'a Guarantees,
    pub samples: &'a [NodeSample],
    /// The nodes that hold the data.
    pub replicas: &'a [String],
    pub replication: Replication<'a>,
    has_shards: bool,
    /// Whether another server may answer for a node at any time.
    has_moving_addresses: bool,
    pub availability: Availability,
    /// From when on the faults have broken the cluster in a way that it does not promise to survive.
    pub broken_from: Option<Nanos>,
    pub damage: &'a DamageLog,
    pub skews: Vec<Skew<'a>>,
    /// The rollbacks that the manual allows, also those that the user forbids.
    pub rollbacks: Vec<Rollback<'a>>,
    /// Empty if the store has to survive altered files.
    suspects: Vec<Suspect<'a>>,
    /// Whether the store promises to survive altered files, or the user demands it.
    pub must_survive_damage: bool,
    /// When nodes may have lost what they had not synced: the targets of a crash, or all nodes if it has led to a rollback.
    pub unsynced_losses: Vec<(Nanos, &'a [String])>,
}

/// What the nodes of a run are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// Each has every key.
    Replicas,
    /// Each has some keys, which are rolled back by themselves.
    Shards,
    /// The addresses of a URL, each of which may move to another server.
    Addresses,
}

/// A fault that can keep writes from its targets. They are away until they have caught up.
struct Absence<'a> {
    cause: Cause<'a>,
    /// Until when the targets may be away.
    until: Nanos,
    /// Until when that is no mere assumption.
    certain_until: Nanos,
}

impl<'a> Timeline<'a> {
    /// The caller adds what only a whole record has: the availability and the skews.
    pub fn new(
        events: Events<'a>,
        guarantees: &'a Guarantees,
        demands: &Demands,
        layout: Layout,
        assumptions: &'a Assumptions,
    ) -> Timeline<'a> {
        let mut timeline = Timeline {
            events,
            assumptions,
            guarantees,
            samples: events.samples,
            replicas: events.replicas,
            replication: events.replication(),
            has_shards: layout == Layout::Shards,
            has_moving_addresses: layout == Layout::Addresses,
            availability: Availability::default(),
            broken_from: None,
            damage: events.damage,
            skews: Vec::new(),
            rollbacks: Vec::new(),
            suspects: Vec::new(),
            must_survive_damage: guarantees.survives_damage
                || demands.against(Allows::LossInFailover).is_some(),
            unsynced_losses: Vec::new(),
        };
        if guarantees.allowances.is_empty() && timeline.must_survive_damage {
            return timeline;
        }
        let absences = timeline.absences();
        timeline.rollbacks = rollbacks::find(&timeline, &absences);
        if !timeline.must_survive_damage {
            timeline.suspects = suspects::find(&timeline, &absences);
        }
        timeline.unsynced_losses = timeline.find_unsynced_losses(&absences, &demands.tighten(guarantees));
        timeline
    }

    /// When the first fault began at which the manual allows the loss of this write.
    pub fn first_allowed_loss(&self, write: Span<'_>) -> Option<Nanos> {
        let final_read = Span { node: None, key: None, from: Nanos::MAX, until: Nanos::MAX, is_final: true };
        let losing = self.rollbacks.iter().filter(|one| one.is_loss() && one.separates(write, final_read));
        losing.map(|rollback| rollback.caused_at).min()
    }

    /// Whether an answer of this node at this time is in doubt.
    pub fn is_suspect(&self, node: Option<&str>, time: Nanos) -> bool {
        self.suspects.iter().any(|suspect| suspect.covers(node, time))
    }

    pub fn has_suspects(&self) -> bool {
        !self.suspects.is_empty()
    }

    /// From when on all nodes are suspect.
    pub fn all_suspect_from(&self) -> Option<Nanos> {
        let of_all = self.suspects.iter().filter(|suspect| suspect.node.is_none());
        of_all.map(|suspect| suspect.from).min()
    }

    /// Who led the whole store when. With shards, the samples do not show that.
    pub(crate) fn leaderships(&self) -> &[Leadership<'a>] {
        if self.has_shards { &[] } else { &self.replication.leaderships }
    }

    fn absences(&self) -> Vec<Absence<'a>> {
        let has_indexes = self.replication.has_indexes();
        let causes = self.events.causes().filter(|cause| cause.separates());
        let absences = causes.map(|cause| {
            let healed = cause.healed();
            let (until, certain_for) = if has_indexes {
                (self.caught_up(cause), CATCH_UP)
            } else {
                (healed.saturating_add(CATCH_UP), MARGIN)
            };
            Absence { cause, until, certain_until: until.min(healed.saturating_add(certain_for)) }
        });
        absences.collect()
    }

    /// When each target of a fault was seen to have all that the leader had at the healing, or to be the only leader.
    fn caught_up(&self, cause: Cause<'_>) -> Nanos {
        let healed = cause.healed();
        let replicas = self.replicas.iter().filter(|node| cause.hits(node));
        let times = replicas.map(|node| {
            let times =
                [self.replication.caught_up(node, healed), self.replication.leads_alone(node, healed)];
            times.into_iter().flatten().min().unwrap_or(Nanos::MAX)
        });
        times.max().unwrap_or(healed)
    }

    fn find_unsynced_losses(
        &self,
        absences: &[Absence<'a>],
        guarantees: &Guarantees,
    ) -> Vec<(Nanos, &'a [String])> {
        let allowances = &guarantees.allowances;
        let crashes = absences.iter().filter(|absence| {
            let effect = absence.cause.effect;
            let mut allowed = allowances.iter().map(|allowance| allowance.allows);
            allowed
                .any(|allows| matches!(allows, Allows::LossInCrash { after, .. } if after.includes(effect)))
        });
        let losses = crashes.filter_map(|crash| {
            let at = crash.cause.window.injected?.max(crash.cause.begins());
            let spreads = self.rollbacks.iter().any(|rollback| {
                rollback.is_loss()
                    && allowances.contains(&rollback.allowance)
                    && crash.covers(rollback.period.from)
            });
            let nodes = if spreads { self.replicas } else { &crash.cause.window.targets };
            (at < Nanos::MAX).then_some((at, nodes))
        });
        losses.collect()
    }
}

impl Absence<'_> {
    fn covers(&self, time: Nanos) -> bool {
        (self.cause.begins()..=self.until).contains(&time)
    }
}
