//! The parts of faults that take time, and run in the background while the schedule goes on.

use std::collections::BTreeMap;
use std::panic::resume_unwind;

use engine::clock::RunClock;
use futures_util::FutureExt as _;
use judge::facts::Deviation;
use record::Evidence;
use scenario::testbed::{Injection, Proof, Result};
use tokio::task::JoinSet;

/// What an operation has shown, and its first error.
pub(super) type Observed<T = Evidence> = (Vec<T>, Result);

/// What an operation did to one node.
pub(super) struct Effect {
    pub(super) evidence: Evidence,
    pub(super) deviation: Option<Deviation>,
}

impl From<Evidence> for Effect {
    fn from(evidence: Evidence) -> Effect {
        Effect { evidence, deviation: None }
    }
}

/// Adds the effects to the injection, and returns the error.
pub(super) fn record<T: Into<Effect>>(
    (effects, result): Observed<T>,
    injection: &mut Injection<'_>,
) -> Result {
    for Effect { evidence, deviation } in effects.into_iter().map(T::into) {
        injection.evidence.push(evidence);
        injection.deviations.extend(deviation);
    }
    result
}

/// How a fault ends processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ending {
    Kill,
    Stop,
}

/// The proofs that are still to be taken. Dropping this stops them.
#[derive(Default)]
pub(super) struct Proofs {
    /// Whether proofs run in the background. Otherwise, operations wait for them.
    pub(super) are_deferred: bool,
    tasks: JoinSet<Proof>,
    /// By the index of each fault in the plan: the nodes whose processes it is ending.
    pending: BTreeMap<usize, Vec<(usize, Ending)>>,
}

impl Proofs {
    /// Waits for the rest of an operation, or lets it run in the background.
    pub(super) async fn conclude<T: Into<Effect> + Send + 'static>(
        &mut self,
        clock: RunClock,
        injection: &mut Injection<'_>,
        rest: impl Future<Output = Observed<T>> + Send + 'static,
    ) -> Result {
        if !self.are_deferred {
            return record(rest.await, injection);
        }
        self.defer(clock, injection.number, rest);
        // Let a task that waits for the node's start release the node's lock first.
        tokio::task::yield_now().await;
        Ok(())
    }

    /// Lets the rest of an operation run in the background.
    pub(super) fn defer<T: Into<Effect> + Send + 'static>(
        &mut self,
        clock: RunClock,
        number: usize,
        rest: impl Future<Output = Observed<T>> + Send + 'static,
    ) {
        self.pending.insert(number, Vec::new());
        // Poll once now, so that the operation's first step, such as a signal, does not wait for other tasks.
        let mut rest = Box::pin(rest);
        let early = rest.as_mut().now_or_never();
        self.tasks.spawn(async move {
            let (effects, result) = match early {
                Some(observed) => observed,
                None => rest.await,
            };
            let at = clock.now();
            let effects: Vec<Effect> = effects.into_iter().map(T::into).collect();
            Proof {
                number,
                at,
                deviations: effects.iter().filter_map(|effect| effect.deviation).collect(),
                evidence: effects.into_iter().map(|effect| effect.evidence).collect(),
                result,
            }
        });
    }

    /// The targets count as ending until the proof of this injection is taken, if it has one.
    pub(super) fn note_ending(&mut self, injection: &Injection<'_>, how: Ending) {
        if let Some(nodes) = self.pending.get_mut(&injection.number) {
            nodes.extend(injection.nodes.iter().map(|node| (*node, how)));
        }
    }

    pub(super) fn ending(&self, node: usize) -> Option<Ending> {
        let mut endings = self.pending.values().flatten();
        endings.find(|(other, _)| *other == node).map(|(_, how)| *how)
    }

    pub(super) fn is_pending(&self, number: usize) -> bool {
        self.pending.contains_key(&number)
    }

    /// Takes the proofs that are complete.
    pub(super) fn take(&mut self) -> Vec<Proof> {
        let mut proofs = Vec::new();
        while let Some(proof) = self.tasks.try_join_next() {
            let proof = proof.unwrap_or_else(|panic| resume_unwind(panic.into_panic()));
            self.pending.remove(&proof.number);
            proofs.push(proof);
        }
        proofs
    }
}
