//! Which runs need the tracer, and whether this machine allows it.

use std::path::Path;

use hosts::place::Inventory;
use tracer::{FastClock, Watch};

use super::{Need, Refusal, Scenario, Site};
use crate::store::Capability;
use crate::syntax::watch_files;
use crate::testbed::check_tracing;

/// What the tracer does for a store whose nodes do not do it themselves.
pub(super) const TRACED: [Capability; 6] = [
    Capability::PowerLoss,
    Capability::TornWrites,
    Capability::Disks,
    Capability::SlowSyncs,
    Capability::FileOperations,
    Capability::Clocks,
];

impl Scenario {
    fn is_traced_for(&self, capability: Capability) -> bool {
        capability == Capability::FileOperations
            || TRACED.contains(&capability) && !self.cluster.target.injects_own_faults()
    }

    fn traced_needs(&self) -> impl Iterator<Item = Need> {
        self.needs().into_iter().filter(|need| self.is_traced_for(need.capability))
    }

    pub fn needs_tracer(&self) -> bool {
        self.traced_needs().next().is_some()
    }

    /// What the tracers have to watch, once the faults are drawn. A fast clock begins now.
    pub fn watch(&self) -> Watch {
        if !self.needs_tracer() {
            return Watch::default();
        }
        let kinds = self.faults.iter().map(|fault| &fault.kind).chain(self.steps().map(|step| &step.kind));
        let events = self.steps().filter_map(|step| Some(watch_files(&[step.file_event()?.operation])));
        let fast = self.fast_clock().map(|rate| Watch {
            clocks: true,
            drift: true,
            fast_clock: Some(FastClock { rate, since_ms: record::unix_time_ms() }),
            ..Watch::default()
        });
        let states = self.crash_states.as_ref().map(|states| Watch {
            crash_states: (!matches!(states.asked_by, crate::file::AskedBy::Replay(_)))
                .then_some(states.model),
            ..watch_files(&[])
        });
        let all = kinds.map(|kind| kind.watch()).chain(events).chain(fast).chain(states);
        all.filter(|watch| !watch.clocks || self.is_traced_for(Capability::Clocks))
            .fold(Watch::default(), Watch::and)
    }

    /// Why the nodes cannot be traced on this machine.
    pub(super) fn tracer_refusal(&self, executable: &Path) -> Option<Refusal> {
        self.traced_needs().find_map(|need| {
            Some(Refusal::NoTracer(
                need,
                check_tracing(executable, self.cluster.target.file(), need.capability == Capability::Clocks)
                    .err()?,
            ))
        })
    }

    /// Whether tracing is no obstacle to a capability. Other hosts are checked when their nodes are prepared.
    pub(super) fn can_trace(
        &self,
        capability: Capability,
        place: Option<&Inventory>,
        executable: &Path,
    ) -> bool {
        place.is_some()
            || !self.is_traced_for(capability)
            || check_tracing(executable, self.cluster.target.file(), capability == Capability::Clocks).is_ok()
    }

    /// Whether the clocks of the nodes can be sped up on this machine.
    pub fn may_have_fast_clock(&self, executable: &Path) -> bool {
        let (store, needed) = (&self.cluster.target.value, Capability::Clocks);
        store.offers(needed) && !store.injects_own_faults() && self.can_trace(needed, None, executable)
    }

    /// Whether a hunt cuts the power at operations on files. The simulator does that for the reference store, many times as often.
    pub fn has_crash_points(&self, place: Option<&Inventory>, executable: &Path) -> bool {
        let (store, needed) = (&self.cluster.target.value, Capability::FileOperations);
        let survives = self.cluster.nodes.value > 2
            || store.file().is_none_or(|file| file.episodes.survives_total_outages);
        let is_offered = store.offers(needed) && Site::of(place).offers(needed, store);
        survives && is_offered && !store.injects_own_faults() && self.can_trace(needed, place, executable)
    }
}
