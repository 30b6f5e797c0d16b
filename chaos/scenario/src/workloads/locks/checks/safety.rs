//! `mutual_exclusion` and `fencing_tokens`. Both rest on grants and renewals alone, so no failed or unknown operation can accuse the store.

use record::Nanos;
use storefile::guarantees::Expiry;

use super::{Case, Lock, LockOperation, Rules, Standing, Verb, clock_shift, seconds};

/// Stores round their times. Besides, a healthy clock may gain a hundredth of the TTL.
const ROUNDING: Nanos = 10_000_000;
/// A token is compared with at most so many earlier ones that are not smaller, from each end.
const COMPARED_MAX: usize = 64;

/// The grants and renewals that arrived while another owner certainly held the lock: from the response to its acquire or renewal until it
/// began to release, or until the TTL had passed since the invocation.
pub(super) fn two_holders<'a>(lock: &Lock<'a>, ttl: Nanos, rules: Rules<'_>) -> Vec<Case<'a>> {
    let validity = (ttl - ttl / 100).saturating_sub(ROUNDING);
    let end = |lease: &LockOperation| {
        let releases = lock.of(&lease.owner, Verb::Release).map(|release| release.invoked);
        releases.fold(lease.invoked + validity, Nanos::min)
    };
    // Why the store may have let `later` follow `earlier`.
    let standing = |earlier: &LockOperation, later: &LockOperation| {
        let gain = clock_shift(rules, Expiry::Early, earlier, later);
        let expired = gain.filter(|(gain, _)| later.completed + gain >= earlier.invoked + validity);
        let expired = expired.into_iter().map(|(_, excuse)| excuse);
        Standing::with(expired.chain(rules.losses_between(earlier, later)))
    };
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

/// The grants whose token is not above that of a grant which had arrived before they were invoked.
pub(super) fn stale_tokens<'a>(lock: &Lock<'a>, rules: Rules<'_>) -> Vec<Case<'a>> {
    let grants = lock.completed(|one| one.token().is_some());
    let token = |grant: &LockOperation| grant.token().unwrap_or_default();
    let (mut cases, mut highest) = (Vec::new(), Vec::<u64>::new());
    for (number, &later) in grants.iter().enumerate() {
        let from = highest.partition_point(|highest| *highest < token(later));
        let earlier = grants[from..number]
            .iter()
            .filter(|one| one.completed < later.invoked && token(one) >= token(later));
        let compared = earlier.clone().take(COMPARED_MAX).chain(earlier.rev().take(COMPARED_MAX));
        let judged = compared.map(|&earlier| (earlier, Standing::with(rules.losses_between(earlier, later))));
        if let Some((earlier, standing)) =
            judged.max_by_key(|(earlier, standing)| (standing.gravity(), earlier.completed))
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
            cases.push(Case { proof: vec![earlier, later], sentence, standing });
        }
        highest.push(token(later).max(highest.last().copied().unwrap_or(0)));
    }
    cases
}
