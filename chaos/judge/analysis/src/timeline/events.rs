//! The faults of a run with their effects, and what the nodes have reported.

use record::effects::FaultEffect;
use record::{FaultWindow, Nanos, NodeSample};
use storefile::guarantees::Ending;

use super::{DamageLog, Promise};
use crate::replication::Replication;
use crate::{Period, seconds};

/// What happened to the nodes.
#[derive(Clone, Copy)]
pub struct Events<'a> {
    /// The faults of the run.
    pub faults: &'a [FaultWindow],
    /// The effect of each fault, in the order of `faults`.
    pub effects: &'a [FaultEffect],
    /// The samples of all nodes, in order of time.
    pub samples: &'a [NodeSample],
    /// The nodes that hold the data.
    pub replicas: &'a [String],
    pub damage: &'a DamageLog,
    /// Empty if all nodes guarantee the same all the time.
    pub promises: &'a [Promise<'a>],
}

/// A fault that was injected.
#[derive(Clone, Copy)]
pub(super) struct Cause<'a> {
    pub(super) window: &'a FaultWindow,
    pub(super) effect: FaultEffect,
}

impl<'a> Events<'a> {
    /// Who led when, and who followed.
    pub(super) fn replication(self) -> Replication<'a> {
        // A node that is restored still runs when the healing begins.
        let ended =
            self.causes().filter(|cause| cause.effect.is_outage() && Ending::Restart.includes(cause.effect));
        let restarts = ended.flat_map(|cause| {
            cause.window.targets.iter().filter_map(move |node| Some((cause.window.healing?, node.as_str())))
        });
        Replication::new(self.samples, restarts.collect())
    }

    pub(super) fn causes(self) -> impl Iterator<Item = Cause<'a>> {
        assert_eq!(self.faults.len(), self.effects.len(), "each fault has its effect");
        let all = self.faults.iter().zip(self.effects);
        all.filter(|(window, _)| window.injected.is_some())
            .map(|(window, effect)| Cause { window, effect: *effect })
    }
}

impl Cause<'_> {
    pub(super) fn hits(self, node: &str) -> bool {
        self.window.targets.iter().any(|target| target == node)
    }

    /// Whether a target may lack writes that were acknowledged while the fault was in force, or may be the only node that has them.
    pub(super) fn separates(self) -> bool {
        self.effect.blocks_replication || self.effect.alters_files()
    }

    pub(super) fn begins(self) -> Nanos {
        self.effect.begins(self.window)
    }

    /// The earliest time at which a target that the fault has ended may run again.
    pub(super) fn restarts(self) -> Nanos {
        self.window.healing.unwrap_or(Nanos::MAX)
    }

    pub(super) fn healed(self) -> Nanos {
        self.window.healed.unwrap_or(Nanos::MAX)
    }

    /// From the injection until the fault is healed.
    pub(super) fn period(self) -> Period {
        let (from, until) = (self.window.injecting, self.healed());
        Period { from, until }
    }

    pub(super) fn named(self) -> String {
        named(self.window)
    }
}

/// The label and time of a fault, for messages.
pub fn named(window: &FaultWindow) -> String {
    format!("{} at {}", window.label, seconds(window.injecting))
}
