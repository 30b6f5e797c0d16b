//! `mutual_exclusion` and `fencing_tokens`. No failed or unknown operation can accuse the store. These know of no rollback.

use analysis::timeline::Excuse;
use record::Nanos;
use storefile::guarantees::{Allows, Expiry};

use super::{Case, Lock, LockOperation, Rules, Standing, Verb, clock_shift, seconds};
use crate::workloads::locks::LockOutcome;
use crate::workloads::workload::Operation;

/// Stores round their times. Besides, a healthy clock may gain a hundredth of the TTL.
const ROUNDING: Nanos = 10_000_000;

/// Until when a grant or a renewal certainly holds.
fn valid_until(lease: &LockOperation, ttl: Nanos) -> Nanos {
    lease.invoked + (ttl - ttl / 100).saturating_sub(ROUNDING)
}

/// The excuse if a clock may have let the `earlier` lease expire before the `later` answer.
fn expired(earlier: &LockOperation, later: &LockOperation, ttl: Nanos, rules: Rules<'_>) -> Option<Excuse> {
    let (gain, excuse) = clock_shift(rules, Expiry::Early, earlier, later)?;
    (later.completed + gain >= valid_until(earlier, ttl)).then_some(excuse)
}

/// The grants and renewals that arrived while another owner certainly held the lock: from the response to its acquire or renewal until it
/// began to release, or until the TTL had passed since the invocation.
pub(super) fn two_holders<'a>(lock: &Lock<'a>, ttl: Nanos, rules: Rules<'_>) -> Vec<Case<'a>> {
    let end = |lease: &LockOperation| {
        let releases = lock.of(&lease.owner, Verb::Release).map(|release| release.invoked);
        releases.fold(valid_until(lease, ttl), Nanos::min)
    };
    let standing = |earlier, later| Standing::with(expired(earlier, later, ttl, rules));
    let did = |lease: &LockOperation| if lease.is_grant() { "granted" } else { "renewed" };
    let (mut cases, mut holders) = (Vec::new(), Vec::<&LockOperation>::new());
    let leases = lock.completed(LockOperation::is_lease).into_iter();
    // An answer that arrives after its TTL gives its owner nothing.
    for second in leases.filter(|one| one.completed <= end(one)) {
        holders.retain(|first| second.completed < end(first));
        let others = holders.iter().filter(|first| first.owner != second.owner);
        let pairs = others.map(|&first| {
            let mut mildest = standing(first, second);
            if second.invoked <= first.completed {
                mildest = std::cmp::min_by_key(mildest, standing(second, first), |one| one.gravity());
            }
            let whose = if second.is_grant() { "to" } else { "of" };
            let sentence = format!(
                "{} {} the lock {whose} {} at {}, while {} held it: {} had {} that at {}, with a TTL of {}",
                second.node,
                did(second),
                second.owner,
                seconds(second.completed),
                first.owner,
                first.node,
                did(first),
                seconds(first.completed),
                seconds(ttl)
            );
            Case { proof: vec![first, second], sentence, standing: mildest }
        });
        cases.extend(pairs.max_by_key(|case| case.standing.gravity()));
        holders.push(second);
    }
    cases
}

/// The owners that were told within their TTL that they do not hold the lock, although all their earlier requests had succeeded.
pub(super) fn lost_locks<'a>(lock: &Lock<'a>, ttl: Nanos, rules: Rules<'_>) -> Vec<Case<'a>> {
    let cases = lock.completed(|one| one.outcome == LockOutcome::NotHeld).into_iter().filter_map(|denial| {
        let mut earlier =
            lock.by_owner[denial.owner.as_str()].iter().take_while(|one| !std::ptr::eq(**one, denial));
        let lease = *earlier.clone().last().filter(|lease| denial.completed < valid_until(lease, ttl))?;
        earlier.all(|one| one.is_lease() && one.completed <= denial.invoked).then_some(())?;
        let (context, span) = (rules.context, denial.attempt().span);
        let stale = context.guarantees.allowances.iter().filter(|one| {
            one.allows == Allows::StaleReads
                && context.timeline.is_allowed(span.node, span.period(), |own| own.allows(one.allows))
        });
        let stale = stale.map(|one| Excuse::of_manual(one.manual, rules.demand.map(str::to_owned)));
        let sentence = format!(
            "{} told {} at {} that it does not hold the lock, although {} had given it a TTL of {} at {}",
            denial.node,
            denial.owner,
            seconds(denial.completed),
            lease.node,
            seconds(ttl),
            seconds(lease.completed)
        );
        Some(Case {
            proof: vec![lease, denial],
            sentence,
            standing: Standing::with(stale.chain(expired(lease, denial, ttl, rules))),
        })
    });
    cases.collect()
}

/// The grants whose token is not above that of a grant which had arrived before they were invoked.
pub(super) fn stale_tokens<'a>(lock: &Lock<'a>) -> Vec<Case<'a>> {
    let grants = lock.completed(|one| one.token().is_some());
    let token = |grant: &LockOperation| grant.token().unwrap_or_default();
    let (mut cases, mut highest) = (Vec::new(), Vec::<u64>::new());
    for (number, &later) in grants.iter().enumerate() {
        let from = highest.partition_point(|highest| *highest < token(later));
        let mut earlier = grants[from..number].iter().copied();
        if let Some(earlier) =
            earlier.rfind(|one| one.completed < later.invoked && token(one) >= token(later))
        {
            let sentence = format!(
                "{} gave {} the token {} at {}, after {} had given {} the token {} at {}",
                later.node,
                later.owner,
                token(later),
                seconds(later.completed),
                earlier.node,
                earlier.owner,
                token(earlier),
                seconds(earlier.completed)
            );
            cases.push(Case { proof: vec![earlier, later], sentence, standing: Standing::Unexcused });
        }
        highest.push(token(later).max(highest.last().copied().unwrap_or(0)));
    }
    cases
}
