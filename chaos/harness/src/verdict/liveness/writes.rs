//! The check `recovers_within`: writes must make progress while the same majority is available and a client waits for one.

use record::format::count;
use record::{CheckName, CheckStatus, FaultWindow, Nanos, Recovery};

use super::{Facts, TimedCheck};
use crate::analysis::recovery::Leaders;
use crate::analysis::{Period, seconds};
use crate::fault::Needs;
use crate::verdict::validity::PHASE_WRITES_MIN;

/// After each fault, as soon as the same majority stays available, a new write is acknowledged within the deadline. While it is
/// available, the time between acknowledgements never exceeds the deadline either, with or without a fault.
pub(super) fn check(facts: &Facts<'_>) -> TimedCheck {
    let (windows, limit) = (&facts.record.windows, facts.limit);
    let mut stretches = facts.availability.stretches(Needs::Majority);
    stretches.retain(|stretch| stretch.until >= facts.start);
    for stretch in &mut stretches {
        stretch.from = stretch.from.max(facts.start);
    }
    let mut slowest: Option<(Period, &FaultWindow)> = None;
    let mut unmeasured = Vec::new();
    for window in windows {
        match recovery(facts, &stretches, window) {
            Recovered::NotRequired => {}
            Recovered::Unmeasured => unmeasured.push(window.label.as_str()),
            Recovered::After(took)
                if slowest.is_some_and(|(slowest, _)| took.length() <= slowest.length()) => {}
            Recovered::After(took) => slowest = Some((took, window)),
        }
    }
    let late = slowest
        .filter(|(took, _)| took.length() > limit)
        .map(|(took, window)| {
            let what = format!(
                "no new write was acknowledged for {} after {} at {}",
                seconds(took.length()),
                window.label,
                seconds(window.injecting),
            );
            (took, what)
        });
    let outage = || {
        let outage = first_outage(facts, &stretches)?;
        Some((
            outage,
            facts.although("no write was acknowledged", outage, Needs::Majority),
        ))
    };
    if let Some((period, what)) = late.or_else(outage).or_else(|| trickle(facts)) {
        return facts.missed(CheckName::RecoversWithin, period, limit, &what);
    }
    let slowest = slowest.map(|(took, window)| (took.length(), window));
    let without_quorum = facts.availability.time_without_quorum(facts.end);
    let (status, detail) = recovered(windows, slowest, &unmeasured, limit, without_quorum);
    CheckName::RecoversWithin.check(status, detail).into()
}

/// The time from a fault to the next acknowledged write.
enum Recovered {
    /// The fault was not injected, or no majority stayed for long enough afterwards.
    NotRequired,
    /// The load ended before the deadline, or its clients did not keep trying to write.
    Unmeasured,
    After(Period),
}

fn recovery(facts: &Facts<'_>, stretches: &[Period], window: &FaultWindow) -> Recovered {
    let Some(injected) = window.injected else {
        return Recovered::NotRequired;
    };
    let (writes, end) = (facts.writes, facts.end);
    for stretch in &stretches[stretches.partition_point(|stretch| stretch.until <= injected)..] {
        let since = injected.max(stretch.from);
        let Some(from) = writes.first_pending_from(since).filter(|from| *from < end) else {
            return Recovered::Unmeasured;
        };
        let (acked, due) = (
            writes.first_ack_from(since).filter(|at| *at <= end),
            from.saturating_add(facts.limit),
        );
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
    let tries = facts
        .services
        .writes_or_refusals
        .tries(period, facts.limit, &facts.calm);
    tries
        .into_iter()
        .filter(|tried| !is_leader_unasked(facts, *tried))
}

/// Whether one node led throughout `period`, and all writes went to others. Pools that write seldom may all be at followers for long.
fn is_leader_unasked(facts: &Facts<'_>, period: Period) -> bool {
    if facts.scenario.workload.groups.is_empty() || period.length() <= facts.limit {
        return false;
    }
    // The write that ends an outage is no part of it.
    let period = Period {
        until: period.from + facts.limit,
        ..period
    };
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
        let overdue = Period {
            from: stretch.from + facts.limit,
            ..stretch
        };
        let hung = || facts.services.writes_or_refusals.unanswered(overdue);
        (acked < PHASE_WRITES_MIN && hung() >= PHASE_WRITES_MIN).then(|| {
            let what = format!("only {} succeeded while others hung", count(acked, "write"));
            (stretch, facts.although(&what, stretch, Needs::AllNodes))
        })
    })
}

fn recovered(
    windows: &[FaultWindow],
    slowest: Option<(Nanos, &FaultWindow)>,
    unmeasured: &[&str],
    limit: Nanos,
    without_quorum: Nanos,
) -> (CheckStatus, String) {
    if !unmeasured.is_empty() {
        let detail = format!(
            "too few writes after {} to measure recovery; raise `duration` or the `rate` of writes",
            unmeasured.join(", ")
        );
        return (CheckStatus::Inconclusive, detail);
    }
    let Some((took, window)) = slowest else {
        return (CheckStatus::Pass, "no fault required a recovery".to_owned());
    };
    let detail = format!(
        "slowest recovery {} once a majority was available and a write was waiting (limit {}), after {}; no progress was required for {} in total; {}",
        seconds(took),
        seconds(limit),
        window.label,
        seconds(without_quorum),
        fault_costs(windows)
    );
    (CheckStatus::Pass, detail)
}

/// The measured costs of those faults during which progress was required.
fn fault_costs(windows: &[FaultWindow]) -> String {
    let required: Vec<&Recovery> = windows
        .iter()
        .map(|window| &window.recovery)
        .filter(|recovery| recovery.progress_required == Some(true))
        .collect();
    let mut text = format!(
        "progress was required during {} of {}",
        required.len(),
        count(windows.len(), "fault")
    );
    if required.is_empty() {
        return text;
    }
    if let Some(longest) = required.iter().filter_map(|recovery| recovery.new_leader).max() {
        text += &format!(", new leader within {}", seconds(longest));
    }
    let measured = || {
        required
            .iter()
            .filter(|recovery| recovery.throughput_before.is_some())
    };
    if measured().count() == 0 {
        return text + ", their cost in throughput was not measured";
    }
    if let Some(longest) = measured().filter_map(|recovery| recovery.throughput_back).max() {
        text += &format!(", 90 % of throughput restored within {}", seconds(longest));
    }
    let never = measured().filter(|recovery| recovery.throughput_back.is_none());
    match never.count() {
        0 => {}
        never => {
            let times = count(never, "time");
            text += &format!(" ({times} not before the next fault or the end of the load)");
        }
    }
    let lost: u64 = measured().filter_map(|recovery| recovery.lost_operations).sum();
    text + &format!(", a shortfall of {}", count(lost, "operation"))
}
