//! Finds the causes of allowed anomalies in the record of a run, and the time that each of them can reach.

use std::collections::{BTreeMap, BTreeSet};

use reports::record::{FaultWindow, Nanos, NodeSample, Role};

use super::operation::Operation;
use crate::store::{Allowance, Allows, Crashed, Promise};

const SECOND: Nanos = 1_000_000_000;
/// How far a healthy replica, or the sync of a healthy node, may lag.
const LAG: Nanos = 2 * SECOND;
/// For how long a node may go on lagging after a fault was healed.
const CATCH_UP: Nanos = 15 * SECOND;
/// Roles are sampled, so a change may be seen that much before clients notice it.
const SAMPLING: Nanos = SECOND / 2;

/// What happened to the nodes.
#[derive(Clone, Copy)]
pub(crate) struct Events<'a> {
    pub(crate) faults: &'a [FaultWindow],
    /// In order of time.
    pub(crate) samples: &'a [NodeSample],
    /// The nodes that hold the data.
    pub(crate) replicas: &'a [String],
}

/// An allowance with its cause.
#[derive(Debug, Clone)]
pub(super) struct Excuse {
    pub(super) allowance: Allowance,
    /// Absent if the anomaly needs none.
    pub(super) cause: Option<String>,
    /// It covers the operations that overlap this period.
    pub(super) from: Nanos,
    pub(super) until: Nanos,
    /// The node that leads after a failover.
    pub(super) survivor: Option<String>,
}

impl Excuse {
    pub(super) fn reaches(&self, operation: &Operation) -> bool {
        operation.start() <= self.until && operation.finish() >= self.from
    }

    pub(super) fn is_loss(&self) -> bool {
        self.allowance.allows.is_loss()
    }
}

/// The excuses that a store has in a run.
pub(super) fn find(promise: &Promise, events: Events<'_>) -> Vec<Excuse> {
    let of = |allowance: &Allowance| -> Vec<Excuse> {
        let always = Excuse {
            allowance: *allowance,
            cause: None,
            from: 0,
            until: Nanos::MAX,
            survivor: None,
        };
        match allowance.allows {
            Allows::StaleReads | Allows::LostUpdatesOnOneNode => vec![always],
            Allows::LossInFailover | Allows::StaleReadsInFailover => failovers(events, &always),
            Allows::LossInCrash { faults, of, age } => {
                let is_cause =
                    |fault: &&FaultWindow| faults.contains(&fault.kind.as_str()) && hits(events, fault, of);
                let age = age.map_or(Nanos::MAX, |age| age.as_nanos() as Nanos + LAG);
                let excuses = injected(events).filter(is_cause).map(|fault| Excuse {
                    cause: Some(format!("{} at {}", fault.label, seconds(fault.injecting))),
                    from: fault.injecting.saturating_sub(age),
                    until: loses_until(events, fault, of),
                    ..always.clone()
                });
                excuses.collect()
            }
        }
    };
    promise.allowances.iter().flat_map(of).collect()
}

fn injected(events: Events<'_>) -> impl Iterator<Item = &FaultWindow> {
    events.faults.iter().filter(|fault| fault.injected.is_some())
}

/// Until when its targets may lag.
fn caught_up(fault: &FaultWindow) -> Nanos {
    fault.healed.map_or(Nanos::MAX, |healed| healed + CATCH_UP)
}

/// When a target of the fault is first seen to lead after it, while it may still lack what it has lost.
fn leads_after(events: Events<'_>, fault: &FaultWindow) -> Option<Nanos> {
    let period = fault.healing?..=caught_up(fault);
    let mut samples = events
        .samples
        .iter()
        .filter(|sample| period.contains(&sample.time));
    let leads = samples.find(|sample| sample.role == Role::Leader && fault.targets.contains(&sample.node));
    leads.map(|sample| sample.time)
}

/// Whether a fault hits the nodes that have to lose a write.
fn hits(events: Events<'_>, fault: &FaultWindow, of: Crashed) -> bool {
    let needed = match of {
        Crashed::Leader => return leads_after(events, fault).is_some(),
        Crashed::Majority => events.replicas.len() / 2 + 1,
        Crashed::All => events.replicas.len(),
    };
    let is_replica = |node: &&String| events.replicas.contains(node);
    let lacking = concurrent(events, fault).flat_map(|other| &other.targets);
    let lacking: BTreeSet<&String> = lacking.filter(is_replica).collect();
    fault.targets.iter().any(|node| is_replica(&node)) && lacking.len() >= needed
}

/// The faults whose targets may lack writes, or may be away, while those of this one lack them. It is one of them.
fn concurrent<'a>(events: Events<'a>, fault: &'a FaultWindow) -> impl Iterator<Item = &'a FaultWindow> {
    let back = fault.healed.map_or(Nanos::MAX, |healed| healed + LAG);
    injected(events).filter(move |other| other.injecting <= back && caught_up(other) >= fault.injecting)
}

/// The last moment at which clients may be served from the state that the fault loses. The other nodes keep it for a while.
fn loses_until(events: Events<'_>, fault: &FaultWindow, of: Crashed) -> Nanos {
    let healed = match of {
        Crashed::Leader => leads_after(events, fault),
        // A node cannot serve before it is started again.
        _ => concurrent(events, fault)
            .map(|other| other.healing.unwrap_or(Nanos::MAX))
            .max(),
    };
    healed.unwrap_or(Nanos::MAX)
}

/// A period in which a node was seen to lead, or could not be reached after that.
struct Leadership<'a> {
    node: &'a str,
    from: Nanos,
    last_seen: Nanos,
    until: Nanos,
}

/// In order of their beginning.
fn leaderships(samples: &[NodeSample]) -> Vec<Leadership<'_>> {
    let (mut all, mut open) = (Vec::<Leadership<'_>>::new(), BTreeMap::new());
    for sample in samples {
        let (node, time) = (sample.node.as_str(), sample.time);
        match sample.role {
            Role::Leader => {
                let number = *open.entry(node).or_insert(all.len());
                if number == all.len() {
                    all.push(Leadership {
                        node,
                        from: time,
                        last_seen: time,
                        until: Nanos::MAX,
                    });
                }
                all[number].last_seen = time;
            }
            Role::Unreachable => {}
            _ => open
                .remove(node)
                .into_iter()
                .for_each(|number| all[number].until = time),
        }
    }
    all
}

/// An excuse for each time that a node began to lead after or beside another one.
fn failovers(events: Events<'_>, template: &Excuse) -> Vec<Excuse> {
    let all = leaderships(events.samples);
    let mut excuses = Vec::new();
    for (number, new) in all.iter().enumerate() {
        let earlier = &all[..number];
        let last_end = earlier
            .iter()
            .map(|old| old.until)
            .max()
            .unwrap_or(0)
            .min(new.from);
        for old in earlier
            .iter()
            .filter(|old| old.node != new.node && old.until >= last_end)
        {
            let (from, fault) = lag_begins(events, old.last_seen.min(new.from), new.from);
            let after = fault.map(|fault| format!(", after {} at {}", fault.label, seconds(fault.injecting)));
            let promotion = format!(
                "the failover from {} to {} at {}",
                old.node,
                new.node,
                seconds(new.from)
            );
            // Once the old leader is gone, the new one is seen within a sample.
            let until = match old.until > new.from {
                true => old.until.min(new.until).saturating_add(SAMPLING),
                false => new.from,
            };
            excuses.push(Excuse {
                cause: Some(promotion + &after.unwrap_or_default()),
                from: from.saturating_sub(LAG),
                until,
                survivor: Some(if old.until > new.until { old.node } else { new.node }.to_owned()),
                ..template.clone()
            });
        }
    }
    excuses
}

/// Since when a node that is `promoted` may lag, if its leader was `last_seen` then: since the first of the faults that follow each other
/// without time to catch up. Also returns the last of them.
fn lag_begins(events: Events<'_>, last_seen: Nanos, promoted: Nanos) -> (Nanos, Option<&FaultWindow>) {
    let mut faults: Vec<&FaultWindow> = injected(events)
        .filter(|fault| fault.injecting <= promoted)
        .collect();
    faults.sort_by_key(|fault| std::cmp::Reverse(caught_up(fault)));
    let (mut from, mut chain) = (last_seen, Vec::new());
    for fault in faults {
        if caught_up(fault) >= from {
            from = from.min(fault.injecting);
            chain.push(fault);
        }
    }
    (from, chain.into_iter().max_by_key(|fault| fault.injecting))
}

pub(super) fn seconds(time: Nanos) -> String {
    format!("{:.2} s", time as f64 / 1e9)
}
