//! When a lock has to be free.
//!
//! A store may need a quorum to expire a lock, and a new leader may start every TTL again, as in etcd. So only undisturbed time counts.

use std::collections::HashMap;

use analysis::Period;
use record::{Nanos, NodeSample, Role};

use crate::workloads::Rules;
use crate::workloads::locks::{LockOperation, LockOutcome};

pub(super) struct Deadlines<'a> {
    /// The longest TTL that was asked for or granted.
    pub(super) ttl: Nanos,
    pub(super) grace: Nanos,
    pub(super) rules: Rules<'a>,
    /// In order of their beginnings. Each lasts until a later write was acknowledged.
    disturbances: Vec<Period>,
}

impl<'a> Deadlines<'a> {
    pub(super) fn new(
        operations: &[LockOperation],
        rules: Rules<'a>,
        ttl: Nanos,
        grace: Nanos,
    ) -> Deadlines<'a> {
        let timeline = rules.context.timeline;
        let mut disturbances =
            [&elections(timeline.samples), &timeline.interruptions(), rules.pauses].concat();
        for disturbance in &mut disturbances {
            disturbance.until = rules.writes.first_ack_from(disturbance.until).unwrap_or(Nanos::MAX);
        }
        disturbances.sort_by_key(|disturbance| disturbance.from);
        let granted = operations.iter().filter_map(|one| match one.outcome {
            LockOutcome::Granted { ttl, .. } => Some(ttl),
            _ => None,
        });
        Deadlines { ttl: granted.fold(ttl, Nanos::max), grace, rules, disturbances }
    }

    /// The deadline of a lock that has `life` left at `since`. After a disturbance, it gets that again and one TTL more: etcd adds an
    /// election timeout, which is shorter than any TTL that it grants. At the end, a write has to show that the cluster can commit.
    pub(super) fn due(&self, since: Nanos, life: Nanos) -> Nanos {
        let after = |start: Nanos| {
            let end = start.saturating_add(life).saturating_add(self.grace);
            self.rules.writes.first_ack_from(end).unwrap_or(Nanos::MAX)
        };
        let mut due = after(since);
        for disturbance in self.disturbances.iter().filter(|one| one.until >= since) {
            if disturbance.from > due {
                break;
            }
            due = due.max(after(disturbance.until.saturating_add(self.ttl)));
        }
        due
    }

    /// Whether the node that has answered may not have heard of an expiry.
    pub(super) fn may_lag(&self, refusal: &LockOperation) -> bool {
        let mut separations = self.rules.context.timeline.separations(&refusal.node);
        separations.any(|away| away.from <= refusal.completed && refusal.invoked <= self.due(away.until, 0))
    }
}

/// The periods in which a node has become the leader, or may have done so again.
fn elections(samples: &[NodeSample]) -> Vec<Period> {
    let mut latest = HashMap::new();
    let elections = samples.iter().filter_map(|sample| {
        let before = latest.insert(&sample.node, sample)?;
        let is_new =
            sample.role == Role::Leader && (before.role != Role::Leader || before.term != sample.term);
        is_new.then_some(Period { from: before.time, until: sample.time })
    });
    elections.collect()
}
