//! The checks of locks. `safety` and `expiry` find the [`Case`]s. All times are those of the clients, whose clock no fault touches.
//!
//! A fault of a clock excuses an early or late expiry only if its node has answered one of the operations in the proof, or has led
//! between them. Healing a jump is a jump in the other direction, and counts too. A rollback excuses a second holder or a stale token if
//! it lies between the two grants.

mod deadlines;
mod expiry;
mod pieces;
mod safety;

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use analysis::timeline::{Excuse, Standing};
use analysis::{Period, seconds};
use engine::clock::nanos;
use record::CheckStatus::{self, Inconclusive, Pass, Skipped};
use record::format::plural;
use record::{Anomaly, AnomalyKind, Check, CheckName, Nanos, Witness};
use storefile::guarantees::Expiry;

use self::deadlines::Deadlines;
use super::{LockOperation, Locks, Verb, declared};
use crate::workloads::checks::{Found, Rules};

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
    all: Vec<&'a LockOperation>,
    /// A release is only repeated after it has failed.
    by_owner: HashMap<&'a str, Vec<&'a LockOperation>>,
}

impl<'a> Lock<'a> {
    fn all(operations: &'a [LockOperation]) -> Vec<Lock<'a>> {
        let mut locks = BTreeMap::<&str, Lock<'a>>::new();
        for operation in operations {
            let lock = locks.entry(&operation.name).or_default();
            lock.all.push(operation);
            lock.by_owner.entry(&operation.owner).or_default().push(operation);
        }
        locks.into_values().collect()
    }

    /// The operations with some outcome, in order of completion.
    fn completed(&self, is_wanted: fn(&LockOperation) -> bool) -> Vec<&'a LockOperation> {
        let mut wanted = Vec::from_iter(self.all.iter().copied().filter(|one| is_wanted(one)));
        wanted.sort_by_key(|one| one.completed);
        wanted
    }

    /// The requests of one kind by an owner.
    fn of(&self, owner: &str, f: Verb) -> impl Iterator<Item = &'a LockOperation> {
        let own = self.by_owner.get(owner).into_iter().flatten();
        own.copied().filter(move |one| one.f == f)
    }

    /// For how long the lock was refused after its last grant or renewal.
    fn refused_at_end(&self) -> Nanos {
        let granted = self.completed(LockOperation::is_lease).pop();
        let mut refusals = self.completed(LockOperation::is_refusal);
        refusals.retain(|refusal| granted.is_none_or(|last| refusal.completed > last.completed));
        let ends = refusals.first().zip(refusals.last());
        ends.map_or(0, |(first, last)| last.completed - first.completed)
    }

    /// How often the lock was abandoned, and granted again.
    fn expiries(&self) -> u64 {
        let grants = self.completed(LockOperation::is_grant);
        let has_expired = |pair: &&[&LockOperation]| {
            let release = self.of(&pair[0].owner, Verb::Release).next();
            release.is_none_or(|release| release.invoked > pair[1].completed)
        };
        grants.windows(2).filter(has_expired).count() as u64
    }
}

/// Whether an abandoned lock has expired.
pub(super) fn has_expiry(operations: &[LockOperation]) -> bool {
    Lock::all(operations).iter().any(|lock| lock.expiries() > 0)
}

fn count(operations: &[LockOperation], is_counted: impl Fn(&LockOperation) -> bool) -> u64 {
    operations.iter().filter(|one| is_counted(one)).count() as u64
}

/// Why the answers of the store are too few or too late to judge its locks.
pub(super) fn too_thin(ttl: Duration, operations: &[LockOperation]) -> Option<String> {
    let [grants, refusals] =
        [LockOperation::is_grant, LockOperation::is_refusal].map(|kind| count(operations, kind));
    let timely = count(operations, |one| one.is_grant() && one.completed < one.invoked + nanos(ttl));
    if grants.min(refusals) < ANSWERS_MIN {
        let answers = format!("{} and {}", plural(grants, "grant"), plural(refusals, "refusal"));
        return Some(format!("too little contention for locks: {answers}; {ANSWERS_MIN} of each are needed"));
    }
    if timely < ANSWERS_MIN {
        return Some(format!("only {timely} of {grants} grants arrived within their TTL; raise `ttl`"));
    }
    let in_time = |lock: &Lock<'_>, grant: &LockOperation| {
        let renewals = lock.of(&grant.owner, Verb::Renew);
        renewals.filter(|one| one.invoked < grant.invoked + nanos(ttl)).count() as u64
    };
    let of_lock = |lock: &Lock<'_>| {
        lock.all.iter().filter(|one| one.is_grant()).map(|grant| in_time(lock, grant)).sum::<u64>()
    };
    let tried: u64 = Lock::all(operations).iter().map(of_lock).sum();
    (tried >= ANSWERS_MIN && count(operations, LockOperation::is_lease) == grants)
        .then(|| format!("none of {tried} renewals within the TTL succeeded"))
}

pub(super) fn check(
    workload: &Locks,
    name: CheckName,
    operations: &[LockOperation],
    rules: Rules<'_>,
) -> Result<Check, Box<Found>> {
    let (locks, store) = (Lock::all(operations), declared(rules.plan));
    let (ttl, grants) = (nanos(workload.ttl(rules.plan)), count(operations, LockOperation::is_grant));
    let none_of =
        |kind, cases: pieces::Cases<'_>| pieces::gravest(kind, operations, cases, rules).map_or(Ok(()), Err);
    let (status, detail) = match name {
        CheckName::MutualExclusion => {
            let found = [
                none_of(AnomalyKind::LostLocks, &|lock| safety::lost_locks(lock, ttl, rules)),
                none_of(AnomalyKind::TwoHolders, &|lock| safety::two_holders(lock, ttl, rules)),
            ];
            found
                .into_iter()
                .filter_map(Result::err)
                .max_by_key(|found| found.standing.gravity())
                .map_or(Ok(()), Err)?;
            let renewals = plural(count(operations, LockOperation::is_lease) - grants, "renewal");
            let refusals = plural(count(operations, LockOperation::is_refusal), "refusal");
            (
                Pass,
                format!("no lock had two holders, in {}, {renewals} and {refusals}", plural(grants, "grant")),
            )
        }
        CheckName::FencingTokens if !store.tokens => {
            (Skipped, "the locks of this store have no fencing tokens".to_owned())
        }
        CheckName::FencingTokens => {
            none_of(AnomalyKind::StaleTokens, &|lock| safety::stale_tokens(lock))?;
            if count(operations, |one| one.token().is_some()) < grants {
                (
                    Inconclusive,
                    "the store file has `tokens: true`, but the client gave a grant without one".to_owned(),
                )
            } else {
                (Pass, format!("the tokens of {} grew", plural(grants, "grant")))
            }
        }
        _ => {
            let deadlines = Deadlines::new(operations, rules, ttl, nanos(store.grace()));
            let late = locks.iter().flat_map(|lock| expiry::late(lock, &deadlines));
            gravest(AnomalyKind::LateExpiry, late.collect(), grants, rules).map_or(Ok(()), Err)?;
            without_late_expiry(workload, &locks, ttl)
        }
    };
    Ok(name.check(status, detail))
}

/// The status and the detail of `lock_expiry` if no lock has missed its deadline.
fn without_late_expiry(workload: &Locks, locks: &[Lock<'_>], ttl: Nanos) -> (CheckStatus, String) {
    let refused_for = locks.iter().map(Lock::refused_at_end).max().unwrap_or(0);
    match locks.iter().map(Lock::expiries).sum::<u64>() {
        _ if workload.abandon.0 == 0 => (Skipped, "no client abandons a lock".to_owned()),
        _ if refused_for > REFUSED_TTLS_MAX * ttl => {
            let why = "but faults kept deferring its deadline; leave more time after them";
            (Inconclusive, format!("a lock was refused for the last {}, {why}", seconds(refused_for)))
        }
        0 => (
            Inconclusive,
            "no abandoned lock was granted again; make the run longer, or `ttl` shorter".to_owned(),
        ),
        expiries => {
            let expired = plural(expiries, "abandoned lock");
            (Pass, format!("{expired} expired, and no lock was refused after its deadline"))
        }
    }
}

/// The anomaly with the first of the gravest cases as its proof. Milder ones are not counted, so that the headline fits the status.
fn gravest(kind: AnomalyKind, mut cases: Vec<Case<'_>>, grants: u64, rules: Rules<'_>) -> Option<Box<Found>> {
    let gravity = cases.iter().map(|case| case.standing.gravity()).max()?;
    cases.retain(|case| case.standing.gravity() == gravity);
    let counts = (cases.len() as u64, grants);
    let Case { proof, mut sentence, standing } =
        cases.into_iter().min_by_key(|case| case.proof.last().map(|last| last.completed))?;
    let (from, until, key) = (proof.first()?.invoked, proof.last()?.completed, proof.last()?.name.clone());
    let mut anomaly = Anomaly::new(kind, counts, None);
    let mut detail = format!("{}; {key}: {sentence}", anomaly.headline());
    if let (Standing::Unexcused, Some(fault)) =
        (&standing, rules.context.timeline.last_fault(Period { from, until }))
    {
        let remark = format!("; last fault in between: {fault}");
        detail += &remark;
        // A missed deadline has no anomaly that could name its cause.
        sentence.extend((kind == AnomalyKind::LateExpiry).then_some(remark));
    }
    let operations = proof.iter().map(|one| one.events()).collect();
    anomaly.witness = Some(Witness { key, sentence, operations });
    Some(Box::new(Found { anomaly, detail, standing }))
}

/// How far the manual lets the lease that `began` expire early or late until `later`, and its excuse.
fn clock_shift(
    rules: Rules<'_>,
    expiry: Expiry,
    began: &LockOperation,
    later: &LockOperation,
) -> Option<(Nanos, Excuse)> {
    let (context, from, until) = (rules.context, began.invoked, later.completed);
    let shift = context.timeline.clock_shift(expiry, Period { from, until }, [&began.node, &later.node]);
    let demand = rules.demand.map(str::to_owned);
    shift.map(|(amount, cause, manual)| (amount, Excuse { cause: Some(cause), manual, demand }))
}
