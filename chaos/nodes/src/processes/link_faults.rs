//! Injects and heals a fault on all its links together, and has it proven meanwhile.

use std::vec;

use futures_util::future::join_all;
use judge::facts::Deviation;
use proxy::network::{LinkState, has_filter_failed};
use scenario::store::Assumption;
use scenario::syntax::Shape;
use scenario::testbed::{Injection, LinkFault, Result, Route, Symptom};

use super::links::{self, Change, CounterSnapshot};
use super::{Processes, probe};
use crate::proxy::FaultProxy;

/// A link fault in force.
pub(super) struct ActiveLinkFault {
    pub(super) changes: Vec<Change>,
    state: LinkState,
    /// The counters of the affected links right before the fault.
    before: CounterSnapshot,
    proof: probe::Proof,
}

impl Processes {
    pub(super) async fn change_links(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        let mut changes = links::changes(&self.cluster, injection.number, fault, injection.nodes);
        if changes.is_empty() {
            injection.add_evidence(false, "no links match; nothing was done");
            return Ok(());
        }
        let proxy = &self.cluster.proxy().clone();
        if matches!(**proxy, FaultProxy::Remote(_)) {
            links::prefer_default_names(&mut changes, self.changes().as_slice());
        }
        // A probe needs a baseline first, and time afterwards. The traffic of the cluster proves a fault without either.
        let mut probes = if self.proofs.are_deferred && proxy.has_counters() {
            probe::without_requests(&self.cluster, fault.symptom, &changes)
        } else {
            self.proofs_on(&changes).for_each(probe::Proof::cancel_head_start);
            let taken = self.changes().map(|change| change.link.clone()).collect();
            probe::prepare(&self.cluster, fault.symptom, &changes, &taken).await
        };
        let before = CounterSnapshot::take(proxy, &changes).await;
        probes.keep_used(&before);
        self.proofs_on(&changes).for_each(probe::Proof::invalidate);
        let mut applying = Vec::new();
        for change in &changes {
            applying.push(change.apply(proxy, self.changes()));
        }
        let result: std::result::Result<(), _> = join_all(applying).await.into_iter().collect();
        let proof = match &result {
            Err(_) => probe::Proof::default(),
            Ok(()) => {
                injection.evidence.extend(links::proxy_limitation(proxy, fault));
                let note = links::proxy_note(proxy, fault).filter(|note| !self.errors.notes.contains(note));
                self.errors.notes.extend(note);
                probe::Proof::begin(proxy.clone(), fault.symptom, changes.clone(), probes, injection.length)
            }
        };
        // Even after an error: a partial change must be undone.
        let active = ActiveLinkFault { changes, state: links::link_state(fault.symptom), before, proof };
        self.links.insert(injection.number, active);
        self.publish_link_states();
        Ok(result?)
    }

    pub(super) async fn restore_links(&mut self, fault: &LinkFault, injection: &mut Injection<'_>) -> Result {
        let Some(mut active) = self.links.remove(&injection.number) else {
            return Ok(());
        };
        let proxy = &self.cluster.proxy().clone();
        let result = active.proof.end().await;
        injection.evidence.extend(result.evidence);
        let counted = active.before.difference(result.probed.as_ref(), proxy, fault.symptom).await;
        injection.evidence.extend(counted);
        if self.may_be_unnoticeable(fault) {
            let what = "the proxies acknowledged its bytes, so no timeout of TCP could notice it";
            injection.deviates(Deviation::AcknowledgedBytes, what);
        }
        self.proofs_on(&active.changes).for_each(probe::Proof::invalidate);
        let mut undoing = Vec::new();
        for change in &active.changes {
            undoing.push(change.undo(proxy, self.changes()));
        }
        let undone: std::result::Result<(), _> = join_all(undoing).await.into_iter().collect();
        if let Err(error) = undone {
            self.links.insert(injection.number, active);
            return Err(error.into());
        }
        self.publish_link_states();
        let kept: Vec<Change> = self.changes().cloned().collect();
        let healed = probe::healed(proxy, &active.changes, &kept).await;
        injection.evidence.push(healed);
        Ok(())
    }

    /// Whether this is a partition between nodes that only heartbeats would notice, which the store is not known to have.
    fn may_be_unnoticeable(&self, fault: &LinkFault) -> bool {
        let is_one_way = matches!(
            fault.route,
            Route::Cut(Shape::OneWay | Shape::Deaf) | Route::Between { is_one_way: true, .. }
        );
        let drops_packets = self.cluster.namespace(0).is_some()
            && matches!(**self.cluster.proxy(), FaultProxy::Embedded(_))
            && !has_filter_failed();
        let is_acknowledged = match fault.symptom {
            Symptom::Dropped => is_one_way || !drops_packets,
            symptom => symptom == Symptom::Held,
        };
        let lacks_heartbeats =
            self.cluster.file().is_some_and(|file| !file.assumes(Assumption::OwnHeartbeats));
        is_acknowledged && lacks_heartbeats && fault.route.links().has_peers()
    }

    /// The proofs of the faults in force that share a link with these changes.
    fn proofs_on<'a>(&'a self, changes: &'a [Change]) -> impl Iterator<Item = &'a probe::Proof> {
        let is_shared = |theirs: &Change| changes.iter().any(|change| change.link == theirs.link);
        let others = self.links.values().filter(move |other| other.changes.iter().any(is_shared));
        others.map(|other| &other.proof)
    }

    /// Tells the cluster what the faults in force do to new connections.
    fn publish_link_states(&self) {
        self.cluster.set_link_states(&|link| {
            let faults = self.links.values();
            let faults = faults.filter(|fault| fault.changes.iter().any(|change| change.link == link));
            faults.map(|fault| fault.state).max().unwrap_or(LinkState::Connected)
        });
    }

    /// The changes of all link faults in force.
    fn changes(&self) -> vec::IntoIter<&Change> {
        // Collected, because the compiler cannot prove that a future is `Send` if it holds this closure.
        let changes = self.links.values().flat_map(|other| &other.changes);
        changes.collect::<Vec<_>>().into_iter()
    }
}
