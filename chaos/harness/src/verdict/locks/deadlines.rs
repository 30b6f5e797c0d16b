//! When a lock has to be free.
//!
//! A store may need a quorum to expire a lock, and a new leader may start every TTL again, as in etcd. So only undisturbed time counts.

use std::collections::HashMap;

use record::{FaultWindow, Nanos, NodeSample, Role};

use super::excuses::Excuses;
use crate::analysis::Period;
use crate::analysis::writes::Writes;
use crate::locks::{LockOperation, LockOutcome};
use crate::verdict::RunRecord;

pub(super) struct Deadlines<'a> {
    /// The longest TTL that was asked for or granted.
    pub(super) ttl: Nanos,
    grace: Nanos,
    writes: &'a Writes,
    /// In order of their beginnings. Each lasts until a later write was acknowledged.
    disturbances: Vec<Period>,
    /// The faults whose targets may lag.
    separations: Vec<&'a FaultWindow>,
}

impl<'a> Deadlines<'a> {
    pub(super) fn new(
        record: &'a RunRecord,
        writes: &'a Writes,
        excuses: &Excuses<'_>,
        ttl: Nanos,
        grace: Nanos,
    ) -> Deadlines<'a> {
        let faults = record.windows.iter().zip(excuses.context.timeline.events.effects);
        let faults = faults.filter(|(window, effect)| {
            window.injected.is_some() && (effect.blocks_replication || effect.alters_files())
        });
        let separations: Vec<&FaultWindow> = faults.map(|(window, _)| window).collect();
        let mut disturbances = elections(&record.samples);
        for window in &separations {
            let (from, until) = (window.injecting, window.healed.unwrap_or(Nanos::MAX));
            if window.recovery.progress_required == Some(true) && !excuses.leaderships.is_empty() {
                disturbances.push(Period {
                    from,
                    until: window.injected.unwrap_or(until),
                });
                disturbances.extend(window.healing.map(|from| Period { from, until }));
            } else {
                disturbances.push(Period { from, until });
            }
        }
        disturbances.extend(record.stalls.iter().map(|stall| Period {
            from: stall.from,
            until: stall.to,
        }));
        disturbances.extend(record.shard_waits.iter().map(|wait| wait.period));
        for disturbance in &mut disturbances {
            disturbance.until = writes.first_ack_from(disturbance.until).unwrap_or(Nanos::MAX);
        }
        disturbances.sort_by_key(|disturbance| disturbance.from);
        let granted = record.locks.iter().filter_map(|one| match one.outcome {
            LockOutcome::Granted { ttl, .. } => Some(ttl),
            _ => None,
        });
        Deadlines {
            ttl: granted.fold(ttl, Nanos::max),
            grace,
            writes,
            disturbances,
            separations,
        }
    }

    /// The deadline of a lock that has `life` left at `since`. After a disturbance, it gets that again and one TTL more: etcd adds an
    /// election timeout, which is shorter than any TTL that it grants. At the end, a write has to show that the cluster can commit.
    pub(super) fn due(&self, since: Nanos, life: Nanos) -> Nanos {
        let after = |start: Nanos| {
            let end = start.saturating_add(life).saturating_add(self.grace);
            self.writes.first_ack_from(end).unwrap_or(Nanos::MAX)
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
        self.separations.iter().any(|window| {
            window.targets.contains(&refusal.node)
                && window.injecting <= refusal.completed
                && window
                    .healed
                    .is_none_or(|healed| refusal.invoked <= self.due(healed, 0))
        })
    }
}

/// The periods in which a node has become the leader, or may have done so again.
fn elections(samples: &[NodeSample]) -> Vec<Period> {
    let mut latest = HashMap::new();
    let elections = samples.iter().filter_map(|sample| {
        let before = latest.insert(&sample.node, sample)?;
        let is_new =
            sample.role == Role::Leader && (before.role != Role::Leader || before.term != sample.term);
        is_new.then_some(Period {
            from: before.time,
            until: sample.time,
        })
    });
    elections.collect()
}
