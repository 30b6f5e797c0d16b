//! The check `recovers_within`: writes must make progress while the same majority is available and a client waits for one.

use std::collections::BTreeSet;

use analysis::cost::Observed;
use analysis::recovery::Leaders;
use analysis::timeline::Needs;
use analysis::{Period, seconds};
use record::format::count;
use record::outage::OUTAGE_MIN;
use record::{CheckName, CheckStatus, EventKind, Found, Function, Nanos};

use super::{Facts, TimedCheck};
use crate::verdict::faults::{self, Cause};
use crate::verdict::validity::PHASE_WRITES_MIN;

/// After each fault, as soon as the same majority stays available, a new write is acknowledged within the deadline. While it is
/// available, the time between acknowledgements never exceeds the deadline either, with or without a fault.
pub(super) fn check(facts: &Facts<'_>) -> TimedCheck {
    let (name, limit, from) = (CheckName::RecoversWithin, facts.limit, facts.start);
    let mut stretches = Vec::from_iter(facts.due(Needs::Majority, Period { from, ..Period::ALWAYS }));
    stretches.retain(|stretch| stretch.until >= from);
    let (mut slowest, mut unmeasured) = (None::<(Period, String)>, Vec::new());
    for (injected, fault) in facts.timeline.injections() {
        match recovery(facts, &stretches, injected) {
            Recovered::Unmeasured => unmeasured.push(fault),
            Recovered::After(took)
                if slowest.as_ref().is_none_or(|(other, _)| took.length() > other.length()) =>
            {
                slowest = Some((took, fault));
            }
            _ => {}
        }
    }
    if let Some((took, fault)) = slowest.as_ref().filter(|(took, _)| took.length() > limit) {
        let (outage, cause) = whole(facts, *took);
        let nodes = cause.as_ref().map(|cause| cause.nodes.clone()).unwrap_or_default();
        let cause = cause.map(|Cause { name, later, .. }| match later {
            Some(later) => format!("{name}, followed by {later}"),
            None => name,
        });
        let more = match &cause {
            Some(cause) => format!(" after {cause}"),
            None => format!(" from {} on, before {fault}", seconds(outage.from)),
        };
        let what = format!("no new write was acknowledged for {}", seconds(outage.length()));
        return missed(facts, outage, *took, Found { cause, nodes, ..Found::new(what) }, &more);
    }
    if let Some(due) = first_outage(facts, &stretches) {
        let (outage, last) = whole(facts, due);
        let last = last.map_or_else(String::new, |fault| format!("; the last fault was {}", fault.name));
        let more =
            format!(" from {} on, although {}{last}", seconds(outage.from), facts.met(Needs::Majority));
        let what = format!("no write was acknowledged for {}", seconds(outage.length()));
        return missed(facts, outage, due, Found::new(what), &more);
    }
    if let Some((period, what)) = trickle(facts) {
        return facts.overdue(name, &what, period, Needs::AllNodes, limit);
    }
    if !unmeasured.is_empty() {
        let detail = format!(
            "too few writes after {} to measure recovery; raise `duration` or the `rate` of writes",
            unmeasured.join(", ")
        );
        return name.check(CheckStatus::Inconclusive, detail).into();
    }
    let recovered = slowest.map_or("no fault required a recovery".to_owned(), |(took, fault)| {
        let [took, limit] = [took.length(), limit].map(seconds);
        format!("slowest recovery {took} once a majority was available and a write was waiting (limit {limit}), after {fault}")
    });
    let idle = seconds(facts.timeline.availability.time_without_quorum(facts.end));
    let detail = format!("{recovered}; no progress was required for {idle} in total");
    name.check(CheckStatus::Pass, detail).into()
}

/// The outage in which a write was `due` for too long, as the cost of a fault has it.
fn whole(facts: &Facts<'_>, due: Period) -> (Period, Option<Cause>) {
    let load = Observed {
        events: &facts.record.events,
        final_reads_from: facts.record.final_reads_from,
        has_groups: !facts.brief.load.groups.is_empty(),
        end: facts.end,
        ..Observed::default()
    };
    let wait = load.waits().into_iter().find(|wait| wait.within(due).length() > facts.limit);
    faults::outage(facts.brief, facts.record, facts.writes, wait.unwrap_or(due), due.from + facts.limit)
}

/// The result for an `outage`. Only the part of it in which a write was `due` decides.
fn missed(facts: &Facts<'_>, outage: Period, due: Period, found: Found, more: &str) -> TimedCheck {
    let mut check = facts.missed(CheckName::RecoversWithin, due, facts.limit, found, more).check;
    if let Some(found) = &mut check.found {
        (found.time, found.due_from) = (Some(outage.from), Some(due.from).filter(|at| *at > outage.from));
        if found.nodes.is_empty() {
            found.nodes = refusing(facts, outage);
        }
    }
    if outage.length() >= due.length() + OUTAGE_MIN {
        check.detail += &format!("; a write was due from {} to {}", seconds(due.from), seconds(due.until));
    }
    TimedCheck { check, period: Some(outage) }
}

/// The nodes at which writes have failed in an outage.
fn refusing(facts: &Facts<'_>, outage: Period) -> Vec<String> {
    let failed = facts.record.events.iter().filter(|event| {
        event.f != Function::Read
            && matches!(event.kind, EventKind::Fail | EventKind::Info)
            && (outage.from..outage.until).contains(&event.time)
    });
    Vec::from_iter(BTreeSet::from_iter(failed.filter_map(|event| event.node.clone())))
}

/// The time from a fault to the next acknowledged write.
enum Recovered {
    /// No majority stayed for long enough afterwards.
    NotRequired,
    /// The load ended before the deadline, or its clients did not keep trying to write.
    Unmeasured,
    After(Period),
}

fn recovery(facts: &Facts<'_>, stretches: &[Period], injected: Nanos) -> Recovered {
    let (writes, end) = (facts.writes, facts.end);
    for stretch in &stretches[stretches.partition_point(|stretch| stretch.until <= injected)..] {
        let since = injected.max(stretch.from);
        let Some(from) = writes.first_pending_from(since).filter(|from| *from < end) else {
            return Recovered::Unmeasured;
        };
        let (acked, due) =
            (writes.first_ack_from(since).filter(|at| *at <= end), from.saturating_add(facts.limit));
        // A later fault may take the majority before the cluster has recovered.
        if stretch.until <= acked.unwrap_or(Nanos::MAX).min(due) {
            continue;
        }
        let until = acked.unwrap_or(end).min(stretch.until);
        let took = Period { from, until };
        if acked.is_some() && took.length() <= facts.limit {
            return Recovered::After(took);
        }
        // The time in which nobody tried to write does not count.
        match (waits(facts, took).max_by_key(|wait| wait.length()), acked) {
            (Some(wait), _) if wait.length() > facts.limit => return Recovered::After(wait),
            (_, None) => return Recovered::Unmeasured,
            (wait, Some(acked)) if acked == until => {
                return Recovered::After(wait.unwrap_or(Period { from: until, until }));
            }
            _ => {}
        }
    }
    Recovered::NotRequired
}

/// The first period of more than a deadline within one of `stretches` in which clients waited for a write, but none was acknowledged.
fn first_outage(facts: &Facts<'_>, stretches: &[Period]) -> Option<Period> {
    let gaps = facts.writes.gaps_longer_than(facts.limit, facts.end).into_iter();
    let silences = gaps.flat_map(|(from, until)| {
        let gap = Period { from, until };
        stretches.iter().map(move |stretch| stretch.within(gap))
    });
    silences
        .filter(|silence| silence.length() > facts.limit)
        .flat_map(|silence| waits(facts, silence))
        .find(|wait| wait.length() > facts.limit)
}

/// The parts of `period` in which clients kept trying to write.
fn waits<'a>(facts: &'a Facts<'_>, period: Period) -> impl Iterator<Item = Period> + 'a {
    let tries =
        facts.services.writes_or_refusals.tries(period, facts.limit, &facts.calm, facts.timeline.assumptions);
    tries.into_iter().filter(|tried| !is_leader_unasked(facts, *tried))
}

/// Whether one node led throughout `period`, and all writes went to others. Pools that write seldom may all be at followers for long.
fn is_leader_unasked(facts: &Facts<'_>, period: Period) -> bool {
    if facts.brief.load.groups.is_empty() || period.length() <= facts.limit {
        return false;
    }
    // The write that ends an outage is no part of it.
    let period = Period { until: period.from + facts.limit, ..period };
    let leader = Leaders::from_samples(&facts.record.samples).throughout(period);
    let attempts = leader.and_then(|leader| facts.services.nodes.get(leader));
    attempts.is_some_and(|attempts| !attempts.writes.has_attempt(period))
}

/// The first period without any fault in which so few writes succeeded that the run would show nothing, because the others hung. The
/// store has had its time to recover by then.
fn trickle(facts: &Facts<'_>) -> Option<(Period, String)> {
    let stretches = facts.during_load(Needs::AllNodes).into_iter();
    let mut long = stretches.filter(|stretch| stretch.length() > facts.limit);
    long.find_map(|stretch| {
        let acked = facts.writes.count_acked(stretch.from, stretch.until);
        let overdue = Period { from: stretch.from + facts.limit, ..stretch };
        let hung = || facts.services.writes_or_refusals.unanswered(overdue);
        (acked < PHASE_WRITES_MIN && hung() >= PHASE_WRITES_MIN).then(|| {
            let what = format!("only {} succeeded while others hung", count(acked, "write"));
            (stretch, what)
        })
    })
}
