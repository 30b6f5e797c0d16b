//! The checks `serves_clients` and `nodes_serve`: clients that keep trying get an answer.

use std::collections::{BTreeMap, BTreeSet};

use record::answers::{Answer, Cause, Refusal, Refused};
use record::format::count_all;
use record::{CheckName, CheckStatus, Function, Nanos, Observation};

use super::last_error::{self, Errors};
use super::{Facts, TimedCheck, conclude};
use crate::analysis::attempts::{Attempts, NodeServices};
use crate::analysis::writes::Writes;
use crate::analysis::{Period, seconds};
use crate::fault::Needs;
use crate::locks::LockOutcome;
use crate::scenario::{At, Group};
use crate::verdict::RunRecord;

/// An auxiliary client may run into this many timeouts at nodes that were unavailable before: it asks one node at a time.
const TIMEOUTS_LOST: Nanos = 2;
/// A short transaction on a new connection takes eight round trips.
const DELAYS_PER_TRANSACTION: u32 = 16;

/// When a watch of all keys was told that the changes are compacted which it has then skipped. That is its answer to these changes.
fn compactions(record: &RunRecord) -> impl Iterator<Item = Nanos> {
    let (mut next, mut skipped) = (BTreeMap::new(), BTreeSet::new());
    for observation in &record.observations {
        if let Observation::Watch(message) = observation {
            let expected = next
                .insert(message.watch, message.index.saturating_add(1))
                .unwrap_or(1);
            skipped.extend((message.from > expected).then_some(expected));
        }
    }
    record.answers.iter().filter_map(move |answer| match answer {
        Answer::Refusal(Refusal {
            request: Refused::Watch { start_index },
            cause: Cause::Compacted(_),
            time,
            ..
        }) if skipped.contains(start_index) => Some(*time),
        _ => None,
    })
}

/// The attempts of transactions and locks, by kind of request, each with the words for an outage and its errors. Clients that stay with some nodes are left
/// out: a store may serve them only while those lead.
fn requests<'a>(facts: &Facts<'a>) -> Vec<(&'static str, Attempts, Errors<'a>)> {
    let (record, scenario) = (facts.record, facts.scenario);
    let acquires = record.locks.iter().filter(|one| one.f == Function::Acquire);
    let errors = acquires.clone().filter_map(|one| match &one.outcome {
        LockOutcome::Fail { error } | LockOutcome::Unknown { error } => Some((one.completed, error.as_str())),
        _ => None,
    });
    let acquires = acquires.map(|one| {
        let (from, until) = (one.invoked, one.completed);
        (Period { from, until }, one.is_grant() || one.is_refusal())
    });
    let transactions = |what, writes: bool| {
        let alike = record.transactions.iter().filter(|one| one.writes() == writes);
        let ends = alike.clone().filter_map(|one| one.completion.as_ref());
        let errors = ends.filter_map(|end| Some((end.time, end.error.as_deref()?)));
        let attempts = alike.map(|one| {
            let until = one.completion.as_ref().map_or(Nanos::MAX, |end| end.time);
            let from = one.invocation.time;
            (Period { from, until }, one.committed().is_some())
        });
        (what, Attempts::of(attempts), errors.collect())
    };
    let mut all = vec![(
        "no acquire of a lock was answered",
        Attempts::of(acquires),
        errors.collect(),
    )];
    let workload = scenario.workload.transactions.as_deref();
    if workload.is_some_and(|workload| match workload.at.value {
        At::Any | At::Leader => true,
        At::EachNode => workload.clients.value >= scenario.cluster.nodes.value,
        At::Node(_) => false,
    }) {
        all.push(transactions("no transaction that writes committed", true));
        all.push(transactions("no transaction that only reads committed", false));
    }
    all
}

/// Reads, transactions and locks are answered while the same majority is available; scans, watches and sessions while all nodes are.
pub(super) fn serves_clients(facts: &Facts<'_>) -> Option<TimedCheck> {
    let name = CheckName::ServesClients;
    let (mut watches, mut scans, mut sessions) = (Vec::new(), Vec::new(), Vec::new());
    for observation in &facts.record.observations {
        match observation {
            Observation::Watch(message) => watches.push(message.time),
            Observation::Scan(scan) => scans.push(scan.time),
            Observation::Stamped(answer) => sessions.push(answer.time),
        }
    }
    watches.extend(compactions(facts.record));
    let changes = Writes::of_values(&facts.record.events).acked;
    let (reads, writes) = (&facts.services.reads, &facts.services.writes_or_refusals);
    let auxiliary = [
        (
            "no watch received a change",
            Attempts::of_watch(&changes, watches, facts.end),
        ),
        ("no scan was answered", Attempts::beside(&[reads, writes], scans)),
        (
            "no write in a session was answered",
            Attempts::beside(&[&facts.services.sessions], sessions),
        ),
    ];
    let lost = TIMEOUTS_LOST * facts.scenario.workload.timeout.0.as_nanos() as Nanos;
    let patience = facts.limit + lost;
    let silence = |what: &str, attempts: &Attempts, needs, calm: &[Period]| {
        // A client that never got an answer may not have been able to ask. That makes its own check inconclusive.
        attempts.answered_before(Nanos::MAX)?;
        let due = facts.during_load_from(facts.start.saturating_sub(lost), needs);
        let outage = attempts.first_outage(&due, patience, calm)?;
        // An outage of the whole store is a finding of its reads and writes.
        let (from, until) = (outage.from, outage.until - facts.limit);
        let is_due = facts.writes.count_acked(from, until) > 0 || reads.has_answer(Period { from, until });
        is_due.then(|| facts.missed(name, outage, patience, &facts.although(what, outage, needs)))
    };
    // These clients repeat their requests by themselves, so no fault can lose one for good.
    let always = Period {
        from: 0,
        until: Nanos::MAX,
    };
    let auxiliary = auxiliary
        .iter()
        .filter_map(|(what, attempts)| silence(what, attempts, Needs::AllNodes, &[always]));
    let requests = requests(facts)
        .into_iter()
        .filter_map(|(what, attempts, errors)| {
            let mut missed = silence(what, &attempts, Needs::Majority, &facts.calm)?;
            if facts.tolerated_delay(missed.period?) * DELAYS_PER_TRANSACTION
                > facts.scenario.workload.timeout.0
            {
                missed.check.status = CheckStatus::Inconclusive;
                missed.check.detail += "; but they may not fit into their `timeout` with the delays in force";
            }
            Some(missed.with_last_error(&errors))
        });
    let reads = outage(
        facts,
        name,
        &facts.services.reads,
        Needs::Majority,
        "no read was answered",
    );
    let reads = reads.map(|missed| missed.with_last_error(&last_error::of_keys(&facts.record.events, true)));
    // Readers that stay with a single node show nothing about the others.
    let (groups, nodes) = (
        &facts.scenario.workload.groups,
        facts.scenario.cluster.nodes.value,
    );
    let reads_anywhere = |group: &Group| group.mix.get > 0 && group.is_anywhere(nodes);
    let reads = reads.filter(|_| groups.is_empty() || groups.iter().any(reads_anywhere));
    let missed: Vec<TimedCheck> = reads.into_iter().chain(auxiliary).chain(requests).collect();
    let passed = format!("no kind of client waited in vain for {}", seconds(facts.limit));
    let applies = !missed.is_empty() || facts.services.reads.answered_before(facts.end).is_some();
    applies.then(|| conclude(name, missed.into_iter(), passed))
}

/// A node that no fault disturbs serves again what every node served before the first fault. Otherwise it at least refuses writes,
/// instead of leaving them unanswered. Absent if clients did not use every node.
pub(super) fn nodes_serve(facts: &Facts<'_>) -> Option<TimedCheck> {
    type Service = fn(&NodeServices) -> &Attempts;
    let services: [(Service, &str); 3] = [
        (|node| &node.reads, "answered no read"),
        (|node| &node.writes, "acknowledged no write"),
        (
            |node| &node.writes_or_refusals,
            "neither acknowledged nor refused a write",
        ),
    ];
    let name = CheckName::NodesServe;
    let nodes = facts
        .nodes
        .iter()
        .map(|node| facts.services.nodes.get_key_value(node.as_str()));
    let nodes: Vec<_> = nodes.collect::<Option<_>>()?;
    let calm_until = facts.first_disturbance();
    let is_everywhere = |(service, _): &(Service, &str)| {
        // The nodes must have served at the same time, and not as successive leaders.
        let answered = nodes
            .iter()
            .map(|(_, node)| service(node).answered_before(calm_until));
        let common = answered.reduce(|one, other| Some(one?.within(other?)));
        common.flatten().is_some_and(|common| common.from <= common.until)
    };
    // A node whose shards have moved to others only has to refuse.
    let optional = if facts.scenario.cluster.target.has_shards() {
        2
    } else {
        0
    };
    let services: Vec<_> = services
        .into_iter()
        .skip(optional)
        .filter(is_everywhere)
        .collect();
    let missed = services.iter().flat_map(|(service, what)| {
        nodes.iter().filter_map(move |(node, attempts)| {
            let what = format!("{node} {what}");
            outage(facts, name, service(attempts), Needs::Node(node), &what)
        })
    });
    let passed = format!(
        "{} answered within {} whenever no fault kept them from it",
        count_all(nodes.len(), "node"),
        seconds(facts.limit)
    );
    if !services.is_empty() {
        return Some(conclude(name, missed, passed));
    }
    // Without groups, clients follow the leader, and ask other nodes only to find it.
    let why = "not all nodes answered at the same time before the first fault";
    (!facts.scenario.workload.groups.is_empty())
        .then(|| name.check(CheckStatus::Skipped, why.to_owned()).into())
}

/// The result for the first outage of a service, if it had one.
fn outage(
    facts: &Facts<'_>,
    name: CheckName,
    attempts: &Attempts,
    needs: Needs<'_>,
    what: &str,
) -> Option<TimedCheck> {
    let outage = attempts.first_outage(&facts.during_load(needs), facts.limit, &facts.calm)?;
    Some(facts.missed(name, outage, facts.limit, &facts.although(what, outage, needs)))
}

impl Facts<'_> {
    /// When the first fault began that does more than delay messages or syncs.
    fn first_disturbance(&self) -> Nanos {
        let faults = self.record.windows.iter().zip(&self.record.plan);
        let disturbing = faults.filter(|(_, fault)| fault.kind.delay().is_none());
        disturbing
            .map(|(window, _)| window.injecting)
            .min()
            .unwrap_or(self.end)
    }
}
