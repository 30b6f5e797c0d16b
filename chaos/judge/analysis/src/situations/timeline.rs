//! The timeline of a run, indexed for counting situations.

use std::collections::{BTreeSet, HashMap};

use record::{EventKind, Function, Nanos, Role};

use super::{Effect, NodeFault, OUTAGES, Observed};
use crate::invocations;
use crate::writes::Writes;

const ABSENCES: &[Effect] = &[Effect::Crash, Effect::Stop, Effect::Pause, Effect::Cut, Effect::Removal];

pub(super) struct RunTimeline<'a> {
    pub(super) observed: Observed<'a>,
    pub(super) writes: Writes,
    /// The leaderships, ordered by start time.
    pub(super) leaderships: Vec<Leadership<'a>>,
    /// The requests, ordered by start time.
    requests: Vec<Request<'a>>,
}

/// An operation that has ended.
pub(super) struct Request<'a> {
    started: Nanos,
    pub(super) ended: Nanos,
    pub(super) is_read: bool,
    is_ok: bool,
    /// Where the request was sent, if that is known.
    node: Option<&'a str>,
}

/// A period in which a node led.
pub(super) struct Leadership<'a> {
    node: &'a str,
    /// When the node first reported that it leads.
    pub(super) from: Nanos,
    /// When the node stepped down, was replaced, or was hit by an outage that it did not outlast; [`Nanos::MAX`] if it led to the end.
    pub(super) until: Nanos,
}

impl<'a> RunTimeline<'a> {
    pub(super) fn of(observed: Observed<'a>) -> RunTimeline<'a> {
        RunTimeline {
            observed,
            writes: Writes::from_events(observed.events),
            leaderships: leaderships(observed),
            requests: requests(observed),
        }
    }

    pub(super) fn majority(&self) -> usize {
        self.observed.nodes.len() / 2 + 1
    }

    pub(super) fn faults(&self, effects: &'static [Effect]) -> impl Iterator<Item = &'a NodeFault<'a>> {
        let faults = self.observed.faults.iter();
        faults.filter(move |fault| effects.contains(&fault.effect))
    }

    /// The faults that hit the node which was the last to become leader, before it stepped down.
    pub(super) fn faults_of_leaders(
        &self,
        effects: &'static [Effect],
    ) -> impl Iterator<Item = &'a NodeFault<'a>> {
        self.faults(effects).filter(|fault| {
            let last = self.last_leadership(fault.from);
            // Several faults of one step begin one after the other, and the first one has ended the leadership.
            let is_current =
                |one: &Leadership<'_>| one.until >= fault.from || self.is_out(one.node, one.until);
            last.is_some_and(|one| one.node == fault.node && is_current(one))
        })
    }

    /// The node that was the last to become leader by then, even if it has been cut off or ended since.
    pub(super) fn last_leader(&self, at: Nanos) -> Option<&'a str> {
        self.last_leadership(at).map(|one| one.node)
    }

    fn last_leadership(&self, at: Nanos) -> Option<&Leadership<'a>> {
        let before = self.leaderships.partition_point(|one| one.from <= at);
        self.leaderships[..before].last()
    }

    /// The outages that ended, and during which the others acknowledged a write.
    pub(super) fn outages_with_lag(&self) -> impl Iterator<Item = &'a NodeFault<'a>> {
        self.faults(OUTAGES).filter(|outage| {
            let acknowledged = self.writes.first_ack_from(outage.from);
            outage.until != Nanos::MAX && acknowledged.is_some_and(|at| at < outage.until)
        })
    }

    /// When nodes crashed. The crashes of one fault share a time.
    pub(super) fn crash_times(&self) -> BTreeSet<Nanos> {
        self.faults(&[Effect::Crash]).map(|crash| crash.from).collect()
    }

    pub(super) fn is_out(&self, node: &str, at: Nanos) -> bool {
        self.faults(OUTAGES).any(|fault| fault.node == node && fault.is_in_force(at))
    }

    /// The number of the initial nodes on which one of these effects is in force.
    pub(super) fn nodes_with(&self, effects: &'static [Effect], at: Nanos) -> usize {
        let has_it =
            |node: &&String| self.faults(effects).any(|fault| fault.node == *node && fault.is_in_force(at));
        self.observed.nodes.iter().filter(has_it).count()
    }

    /// The number of the initial nodes that neither have an outage nor are removed.
    pub(super) fn taking_part(&self, at: Nanos) -> usize {
        self.observed.nodes.len() - self.nodes_with(ABSENCES, at)
    }

    /// The requests that started in `from..until`.
    pub(super) fn requests_between(&self, from: Nanos, until: Nanos) -> &[Request<'a>] {
        let later = &self.requests[self.requests.partition_point(|request| request.started < from)..];
        &later[..later.partition_point(|request| request.started < until)]
    }

    /// The requests to `node` that started in `from..until`.
    pub(super) fn requests_to(
        &self,
        node: &str,
        from: Nanos,
        until: Nanos,
    ) -> impl Iterator<Item = &Request<'a>> {
        let requests = self.requests_between(from, until).iter();
        requests.filter(move |request| request.node == Some(node))
    }

    /// If another node became leader during this fault of the leader: the first acknowledgement by another node of a write that began
    /// during the fault.
    pub(super) fn first_write_of_successor(&self, fault: &NodeFault<'_>) -> Option<Nanos> {
        let mut leaders = self.leaderships.iter();
        leaders.find(|next| next.node != fault.node && fault.is_in_force(next.from))?;
        let requests = self.requests_between(fault.from, fault.until).iter();
        let writes = requests.filter(|one| one.is_ok && !one.is_read && one.node != Some(fault.node));
        writes.map(|write| write.ended).min()
    }
}

fn requests(observed: Observed<'_>) -> Vec<Request<'_>> {
    let requests = invocations::ended(observed.events).map(|(started, event)| Request {
        started,
        ended: event.time,
        is_read: event.f == Function::Read,
        is_ok: event.kind == EventKind::Ok,
        node: event.node.as_deref(),
    });
    let mut requests: Vec<Request<'_>> = requests.collect();
    requests.sort_by_key(|request| request.started);
    requests
}

/// The leaderships of a run. Terms are not needed: a leadership begins when a node that did not lead reports that it does. A deposed leader
/// that keeps reporting so begins none.
fn leaderships(observed: Observed<'_>) -> Vec<Leadership<'_>> {
    let mut all: Vec<Leadership<'_>> = Vec::new();
    // The nodes that say that they lead, with their terms.
    let mut claims: HashMap<&str, u64> = HashMap::new();
    for sample in observed.samples {
        let node = sample.node.as_str();
        let ends_last = match sample.role {
            Role::Unreachable => false,
            Role::Leader => claims.insert(node, sample.term) != Some(sample.term),
            _ => claims.remove(node).is_some() && all.last().is_some_and(|last| last.node == node),
        };
        if !ends_last {
            continue;
        }
        if let Some(last) = all.last_mut().filter(|last| last.until == Nanos::MAX) {
            // Samples show the end of a leadership late, and not at all if the leader is cut off.
            let outages = observed.faults.iter().filter(|fault| {
                fault.node == last.node && OUTAGES.contains(&fault.effect) && fault.is_in_force(sample.time)
            });
            let ended = outages.map(|fault| fault.from).min().unwrap_or(sample.time);
            last.until = ended.max(last.from);
        }
        all.extend((sample.role == Role::Leader).then_some(Leadership {
            node,
            from: sample.time,
            until: Nanos::MAX,
        }));
    }
    all
}
