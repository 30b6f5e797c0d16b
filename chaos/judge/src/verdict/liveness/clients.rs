//! The checks `serves_clients` and `nodes_serve`: clients that keep trying get an answer.

use std::collections::{BTreeMap, BTreeSet};

use analysis::attempts::{Attempts, NodeServices};
use analysis::kinds::Kinds;
use analysis::timeline::{Needs, Unknown};
use analysis::writes::Writes;
use analysis::{Period, seconds};
use record::answers::{Answer, Cause, Refusal, Refused};
use record::format::count_all;
use record::{CheckName, CheckStatus, Nanos, Observation};

use super::{Facts, TimedCheck, conclude, last_error};
use crate::brief::Group;
use crate::verdict::RunRecord;

/// An auxiliary client may run into this many timeouts at nodes that were unavailable before: it asks one node at a time.
const TIMEOUTS_LOST: Nanos = 2;
/// A request of a workload may take eight round trips, as a short transaction does on a new connection.
const DELAYS_PER_REQUEST: u32 = 16;

/// When a watch of all keys was told that the changes are compacted which it has then skipped. That is its answer to these changes.
fn compactions(record: &RunRecord) -> impl Iterator<Item = Nanos> {
    let (mut next, mut skipped) = (BTreeMap::new(), BTreeSet::new());
    for observation in &record.observations {
        if let Observation::Watch(message) = observation {
            let expected = next.insert(message.watch, message.index.saturating_add(1)).unwrap_or(1);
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

/// Reads, each kind of write and the requests of each workload are answered while the same majority is available; scans, watches and sessions while all
/// nodes are.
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
        ("no watch received a change", Attempts::of_watch(&changes, watches, facts.end)),
        ("no scan was answered", Attempts::beside(&[reads, writes], scans)),
        ("no write in a session was answered", Attempts::beside(&[&facts.services.sessions], sessions)),
    ];
    let lost = TIMEOUTS_LOST * facts.brief.load.timeout.as_nanos() as Nanos;
    let patience = facts.limit + lost;
    let silence = |what: &str, attempts: &Attempts, needs, calm: &[Period]| {
        // A client that never got an answer may not have been able to ask. That makes its own check inconclusive.
        attempts.answered_before(Nanos::MAX)?;
        let from = facts.load().from.saturating_sub(lost).max(facts.record.load.started);
        let due = Vec::from_iter(facts.due(needs, Period { from, ..facts.load() }));
        let outage = attempts.first_outage(&due, patience, calm, facts.timeline.assumptions)?;
        // An outage of the whole store is a finding of its reads and writes.
        let (from, until) = (outage.from, outage.until - facts.limit);
        let is_due = facts.writes.count_acked(from, until) > 0 || reads.has_answer(Period { from, until });
        is_due.then(|| facts.overdue(name, what, outage, needs, patience))
    };
    // These clients repeat their requests by themselves, so no fault can lose one for good.
    let auxiliary = auxiliary.iter();
    let auxiliary =
        auxiliary.filter_map(|(what, attempts)| silence(what, attempts, Needs::AllNodes, &[Period::ALWAYS]));
    let by_key = facts.brief.has_shards();
    let requests = facts.workloads.requests(by_key).into_iter().filter_map(|(what, attempts, errors)| {
        let missed = silence(&what, &attempts, Needs::Majority, &facts.calm)?;
        let is_slow = facts.tolerated_delay(missed.period?) * DELAYS_PER_REQUEST > facts.brief.load.timeout;
        let doubt = is_slow.then_some("they may not fit into their `timeout` with the delays in force");
        Some(missed.unless(doubt).with_last_error(&errors))
    });
    // The clients of a group do not follow a key to its node.
    let (events, mut kinds) =
        (&facts.record.events, Kinds::new(by_key && facts.brief.load.groups.is_empty()));
    kinds.add_reads(events);
    kinds.add_writes(events, &facts.services, facts.limit, facts.timeline.assumptions);
    let kinds =
        kinds.failing().filter_map(|(what, attempts)| {
            let missed = silence(&what, &attempts, Needs::Majority, &facts.calm)?;
            Some(missed.with_last_error(
                &[false, true].map(|of_reads| last_error::of_keys(events, of_reads)).concat(),
            ))
        });
    let reads = outage(facts, name, reads, Needs::Majority, "no read was answered");
    let reads = reads.map(|missed| missed.with_last_error(&last_error::of_keys(&facts.record.events, true)));
    // Readers that stay with a single node show nothing about the others.
    let groups = &facts.brief.load.groups;
    let reads_anywhere = |group: &Group| group.reads && group.is_anywhere;
    let reads = reads.filter(|_| groups.is_empty() || groups.iter().any(reads_anywhere));
    let others = kinds.chain(auxiliary).chain(requests).chain(super::streams::unanswered(facts));
    let missed: Vec<TimedCheck> = reads.into_iter().chain(others).collect();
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
        (|node| &node.writes_or_refusals, "neither acknowledged nor refused a write"),
    ];
    let name = CheckName::NodesServe;
    let nodes = facts.timeline.replicas.iter();
    let nodes = nodes.map(|node| facts.services.nodes.get_key_value(node.as_str()));
    let nodes: Vec<_> = nodes.collect::<Option<_>>()?;
    let calm_until = facts.timeline.availability.disturbed_from.unwrap_or(facts.end);
    let is_everywhere = |(service, _): &(Service, &str)| {
        // The nodes must have served at the same time, and not as successive leaders.
        let answered = nodes.iter().map(|(_, node)| service(node).answered_before(calm_until));
        let common = answered.reduce(|one, other| Some(one?.within(other?)));
        common.flatten().is_some_and(|common| common.from <= common.until)
    };
    // A node whose shards have moved to others only has to refuse.
    let optional = if facts.brief.has_shards() { 2 } else { 0 };
    let services: Vec<_> = services.into_iter().skip(optional).filter(is_everywhere).collect();
    let nodes = &nodes;
    let missed = services.iter().flat_map(|(service, what)| {
        nodes.iter().filter_map(move |(node, attempts)| {
            let what = format!("{node} {what}");
            let missed = outage(facts, name, service(attempts), Needs::Node(node), &what)?;
            // The store may have served only for a moment between two outages, in which nobody asked this node.
            let (period, near) = (missed.period?, facts.limit / 10);
            let served =
                |from, until| nodes.iter().any(|(_, one)| service(one).has_answer(Period { from, until }));
            let is_amid = |at: Nanos| served(at.saturating_sub(near), at) && served(at, at + near);
            let is_open = served(period.from + near, period.until - near)
                && !service(attempts).starts(period).any(is_amid);
            (!is_open || !facts.timeline.assumptions.grant(Unknown::Pause, String::new)).then_some(missed)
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
    (!facts.brief.load.groups.is_empty()).then(|| name.check(CheckStatus::Skipped, why.to_owned()).into())
}

/// The result for the first outage of a service, if it had one.
fn outage(
    facts: &Facts<'_>,
    name: CheckName,
    attempts: &Attempts,
    needs: Needs<'_>,
    what: &str,
) -> Option<TimedCheck> {
    let outage = attempts.first_outage(
        &facts.during_load(needs),
        facts.limit,
        &facts.calm,
        facts.timeline.assumptions,
    )?;
    Some(facts.overdue(name, what, outage, needs, facts.limit))
}
