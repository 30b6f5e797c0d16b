//! The checks of locks. `chaos/docs/locks.md` is their manual.
//!
//! `safety` and `expiry` find the [`Case`]s, `excuses` and `clocks` say how far the manual of the store allows each, and `report` makes
//! checks and anomalies of them. All times are those of the clients, whose clock no fault touches.

mod clocks;
mod deadlines;
mod excuses;
mod expiry;
mod report;
mod safety;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

use engine::clock::nanos;
use record::format::plural;
use record::{Anomaly, Check, CheckName, CheckStatus, EvidenceLevel, Function, Nanos};

use self::deadlines::Deadlines;
use self::excuses::Excuses;
pub(super) use self::report::failure;
use super::RunRecord;
use super::standing::Standing;
use crate::analysis::history::CheckContext;
use crate::analysis::seconds;
use crate::analysis::timeline::{Judged, Terms, decide};
use crate::analysis::writes::Writes;
use crate::locks::{LockOperation, LockOutcome};
use crate::scenario::Scenario;

/// With fewer grants, or fewer refusals, a run has not tested the locks.
const ANSWERS_MIN: u64 = 5;
/// A lock that is refused for so many TTLs, up to the end of the run, may never be free again.
const REFUSED_TTLS_MAX: u64 = 15;

/// Operations on one lock that contradict a check.
struct Case<'a> {
    /// The last one shows the anomaly.
    proof: Vec<&'a LockOperation>,
    sentence: String,
    standing: Standing,
}

/// The operations on one lock, in order of invocation.
#[derive(Default)]
struct Lock<'a> {
    acquires: Vec<&'a LockOperation>,
    /// By owner. A release is only repeated after it has failed.
    releases: HashMap<&'a str, Vec<&'a LockOperation>>,
}

impl<'a> Lock<'a> {
    fn all(operations: &'a [LockOperation]) -> Vec<Lock<'a>> {
        let mut locks = BTreeMap::<&str, Lock<'a>>::new();
        for operation in operations {
            let lock = locks.entry(&operation.name).or_default();
            match operation.f {
                Function::Release => lock.releases.entry(&operation.owner).or_default().push(operation),
                _ => lock.acquires.push(operation),
            }
        }
        locks.into_values().collect()
    }

    /// The acquires with some outcome, in order of completion.
    fn completed(&self, is_wanted: fn(&LockOperation) -> bool) -> Vec<&'a LockOperation> {
        let mut wanted: Vec<_> = self
            .acquires
            .iter()
            .copied()
            .filter(|one| is_wanted(one))
            .collect();
        wanted.sort_by_key(|one| one.completed);
        wanted
    }

    fn releases_of(&self, acquire: &LockOperation) -> &[&'a LockOperation] {
        self.releases
            .get(acquire.owner.as_str())
            .map_or(&[], Vec::as_slice)
    }

    /// For how long the lock was refused after its last grant.
    fn refused_at_end(&self) -> Nanos {
        let granted = self
            .completed(LockOperation::is_grant)
            .last()
            .map(|grant| grant.completed);
        let mut refusals = self.completed(LockOperation::is_refusal);
        refusals.retain(|refusal| Some(refusal.completed) > granted);
        refusals
            .first()
            .zip(refusals.last())
            .map_or(0, |(first, last)| last.completed - first.completed)
    }

    /// How often the lock was abandoned, and granted again.
    fn expiries(&self) -> u64 {
        let grants = self.completed(LockOperation::is_grant);
        let has_expired = |pair: &&[&LockOperation]| {
            let release = self.releases_of(pair[0]).first();
            release.is_none_or(|release| release.invoked > pair[1].completed)
        };
        grants.windows(2).filter(has_expired).count() as u64
    }
}

/// Whether no check would be inconclusive for lack of grants, of refusals, or of an abandoned lock that has expired.
pub(crate) fn has_enough_lock_operations(scenario: &Scenario, operations: &[LockOperation]) -> bool {
    let is_off = scenario.checks.lock_expiry.is_some_and(|check| !check.value);
    let has_expiry = || Lock::all(operations).iter().any(|lock| lock.expiries() > 0);
    scenario.locks().is_none_or(|(workload, _)| {
        has_contention(operations) && (workload.abandon.0 == 0 || is_off || has_expiry())
    })
}

/// Whether there were enough grants and refusals to judge the locks.
fn has_contention(operations: &[LockOperation]) -> bool {
    let kinds = [LockOperation::is_grant, LockOperation::is_refusal];
    kinds
        .iter()
        .all(|is_counted| operations.iter().filter(|one| is_counted(one)).count() as u64 >= ANSWERS_MIN)
}

/// Why the answers of the store came too late to judge its locks, if they did.
fn too_slow(record: &RunRecord, ttl: Nanos, grants: u64) -> Option<String> {
    let is_timely = |one: &&LockOperation| one.is_grant() && one.completed < one.invoked + ttl;
    let timely = record.locks.iter().filter(is_timely).count() as u64;
    if timely < ANSWERS_MIN {
        return Some(format!(
            "only {timely} of {grants} grants arrived within their TTL; raise `ttl`"
        ));
    }
    silence(record).map(|since| format!("no acquire of a lock was answered after {}", seconds(since)))
}

/// The status and the detail of `lock_expiry` if no lock has missed its deadline.
fn without_late_expiry(locks: &[Lock<'_>], ttl: Nanos) -> (CheckStatus, String) {
    let refused_for = locks.iter().map(Lock::refused_at_end).max().unwrap_or(0);
    match locks.iter().map(Lock::expiries).sum::<u64>() {
        _ if refused_for > REFUSED_TTLS_MAX * ttl => (
            CheckStatus::Inconclusive,
            format!(
                "a lock was refused for the last {}, but faults kept deferring its deadline; leave more time after them",
                seconds(refused_for)
            ),
        ),
        0 => (
            CheckStatus::Inconclusive,
            "no abandoned lock was granted again; make the run longer, or `ttl` shorter".to_owned(),
        ),
        expiries => (
            CheckStatus::Pass,
            format!(
                "{} expired, and no lock was refused after its deadline",
                plural(expiries, "abandoned lock")
            ),
        ),
    }
}

/// Adds the checks and anomalies of the scenario's locks, if it has any.
pub(super) fn judge(
    scenario: &Scenario,
    record: &RunRecord,
    writes: &Writes,
    context: CheckContext<'_>,
    checks: &mut Vec<Check>,
    anomalies: &mut Vec<Anomaly>,
) {
    let Some((workload, store)) = scenario.locks() else {
        return;
    };
    let (locks, ttl) = (
        Lock::all(&record.locks),
        nanos(workload.ttl(&scenario.cluster.target)),
    );
    let count = |is_counted: fn(&LockOperation) -> bool| {
        record.locks.iter().filter(|one| is_counted(one)).count() as u64
    };
    let (grants, refusals) = (count(LockOperation::is_grant), count(LockOperation::is_refusal));
    let answers = format!("{} and {}", plural(grants, "grant"), plural(refusals, "refusal"));
    let is_cut_short = record.halt.is_some() || record.interrupted;
    let too_thin = (!has_contention(&record.locks))
        .then(|| format!("too little contention for locks: {answers}; {ANSWERS_MIN} of each are needed"))
        .or_else(|| too_slow(record, ttl, grants));
    for (name, named) in scenario.checks.of_locks() {
        let demand = match (named.map(|named| named.value), context.demands.source(name)) {
            (Some(false), None) => continue,
            (Some(true), _) => Some(format!("`{name}: true` in the scenario")),
            (_, strict) => strict,
        };
        let (status, detail) = match (name, &too_thin) {
            (CheckName::FencingTokens, _) if !store.tokens => (
                CheckStatus::Skipped,
                "the locks of this store have no fencing tokens".to_owned(),
            ),
            (CheckName::LockExpiry, _) if workload.abandon.0 == 0 => {
                (CheckStatus::Skipped, "no client abandons a lock".to_owned())
            }
            _ if is_cut_short => (CheckStatus::Skipped, "the run ended early".to_owned()),
            (_, Some(why)) => (CheckStatus::Inconclusive, why.clone() + &last_error(record)),
            (CheckName::MutualExclusion, _) => (
                CheckStatus::Pass,
                format!("no lock had two holders, in {answers}"),
            ),
            (CheckName::FencingTokens, _) if count(|one| one.token().is_some()) < grants => (
                CheckStatus::Inconclusive,
                "the store file has `tokens: true`, but the client gave a grant without one".to_owned(),
            ),
            (CheckName::FencingTokens, _) => (
                CheckStatus::Pass,
                format!("the tokens of {} grew", plural(grants, "grant")),
            ),
            _ => without_late_expiry(&locks, ttl),
        };
        let judged = decide(context.timeline, demand.is_some(), |terms| {
            let operations = without_doubted(&record.locks, terms);
            let locks = Lock::all(&operations);
            let excuses = Excuses::new(scenario, record, context, terms.rollbacks, demand.clone());
            let locks = locks.iter();
            let cases: Vec<Case<'_>> = match name {
                CheckName::MutualExclusion => locks
                    .flat_map(|lock| safety::two_holders(lock, ttl, &excuses))
                    .collect(),
                CheckName::FencingTokens if store.tokens => locks
                    .flat_map(|lock| safety::stale_tokens(lock, &excuses))
                    .collect(),
                CheckName::FencingTokens => Vec::new(),
                _ => {
                    let deadlines = Deadlines::new(record, writes, &excuses, ttl, nanos(store.grace()));
                    locks
                        .flat_map(|lock| expiry::late(lock, &deadlines, &excuses))
                        .collect()
                }
            };
            let (check, anomaly) = report::gravest(name, &cases, grants, context)
                .unwrap_or_else(|| (name.check(status, detail.clone()), None));
            Judged {
                checks: vec![check],
                anomalies: Vec::from_iter(anomaly.filter(|_| is_judged(scenario, name.as_str()))),
            }
        });
        checks.extend(judged.checks);
        anomalies.extend(judged.anomalies);
    }
    anomalies.sort_by_key(|anomaly| anomaly.allowed);
}

/// The operations, in which the answers that these terms leave out are unknown outcomes.
fn without_doubted(operations: &[LockOperation], terms: Terms<'_>) -> Vec<LockOperation> {
    let mut sound = operations.to_vec();
    for doubted in sound
        .iter_mut()
        .filter(|one| terms.doubts(Some(&one.node), one.completed))
    {
        let error = "the answer of a suspect node".to_owned();
        doubted.outcome = LockOutcome::Unknown { error };
    }
    sound
}

fn is_judged(scenario: &Scenario, check: &str) -> bool {
    EvidenceLevel::of_check(check) <= scenario.demands.evidence()
}

/// The time of the last answer, if there was none after the faults, and none in the last quarter of the load.
fn silence(record: &RunRecord) -> Option<Nanos> {
    let last = record
        .locks
        .iter()
        .rfind(|one| one.is_grant() || one.is_refusal())?
        .completed;
    let healed = record.windows.iter().filter_map(|window| window.healed).max();
    (last < healed.unwrap_or(Nanos::MAX).min(record.load.ended / 4 * 3)).then_some(last)
}

fn last_error(record: &RunRecord) -> String {
    let mut ended = record
        .locks
        .iter()
        .rev()
        .filter(|one| one.completed < record.load.ended);
    let error = ended.find_map(|one| match &one.outcome {
        LockOutcome::Fail { error } | LockOutcome::Unknown { error } => {
            Some(format!("; last error: {error}"))
        }
        _ => None,
    });
    error.unwrap_or_default()
}
