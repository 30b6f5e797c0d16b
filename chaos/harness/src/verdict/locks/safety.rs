//! `mutual_exclusion` and `fencing_tokens`. Both rest on grants alone, so no failed or unknown operation can accuse the store.

use record::Nanos;
use stores::store::Expiry;

use super::excuses::Excuses;
use super::{Case, Lock};
use crate::analysis::seconds;
use crate::locks::LockOperation;
use crate::verdict::standing::Standing;

/// Stores round their times. Besides, a healthy clock may gain a hundredth of the TTL.
const ROUNDING: Nanos = 10_000_000;
/// A token is compared with at most so many earlier ones that are not smaller, from each end.
const COMPARED_MAX: usize = 64;

/// The grants that arrived while another owner certainly held the lock: from the response to its acquire until it began to release, or
/// until the TTL had passed since its invocation.
pub(super) fn two_holders<'a>(lock: &Lock<'a>, ttl: Nanos, excuses: &Excuses<'_>) -> Vec<Case<'a>> {
    let validity = (ttl - ttl / 100).saturating_sub(ROUNDING);
    let end = |grant: &LockOperation| {
        let released = lock
            .releases_of(grant)
            .first()
            .map_or(Nanos::MAX, |release| release.invoked);
        released.min(grant.invoked + validity)
    };
    // Why the store may have let `later` follow `earlier`.
    let standing = |earlier: &LockOperation, later: &LockOperation| {
        let gain = excuses.shift(Expiry::Early, earlier, later);
        let expired = gain.filter(|gain| later.completed + gain.amount >= earlier.invoked + validity);
        let all = expired
            .map(|gain| gain.excuse)
            .into_iter()
            .chain(excuses.losses_between(earlier, later));
        Standing::with(all)
    };
    let (mut cases, mut holders) = (Vec::new(), Vec::<&LockOperation>::new());
    // A grant that arrives after its TTL gives its owner nothing.
    for second in lock
        .completed(LockOperation::is_grant)
        .into_iter()
        .filter(|one| one.completed <= end(one))
    {
        holders.retain(|first| second.completed < end(first));
        let pairs = holders.iter().map(|&first| {
            let mut mildest = standing(first, second);
            if second.invoked <= first.completed {
                mildest = std::cmp::min_by_key(mildest, standing(second, first), |one| one.gravity());
            }
            let sentence = format!(
                "{} granted the lock to {} at {}, while {} held it: {} had granted that at {}, with a TTL of {}",
                second.node, second.owner, seconds(second.completed), first.owner, first.node, seconds(first.completed), seconds(ttl)
            );
            Case { proof: vec![first, second], sentence, standing: mildest }
        });
        cases.extend(pairs.max_by_key(|case| case.standing.gravity()));
        holders.push(second);
    }
    cases
}

/// The grants whose token is not above that of a grant which had arrived before they were invoked.
pub(super) fn stale_tokens<'a>(lock: &Lock<'a>, excuses: &Excuses<'_>) -> Vec<Case<'a>> {
    let grants = lock.completed(|one| one.token().is_some());
    let token = |grant: &LockOperation| grant.token().unwrap_or_default();
    let (mut cases, mut highest) = (Vec::new(), Vec::<u64>::new());
    for (number, &later) in grants.iter().enumerate() {
        let from = highest.partition_point(|highest| *highest < token(later));
        let earlier = grants[from..number]
            .iter()
            .filter(|one| one.completed < later.invoked && token(one) >= token(later));
        let compared = earlier
            .clone()
            .take(COMPARED_MAX)
            .chain(earlier.rev().take(COMPARED_MAX));
        let judged =
            compared.map(|&earlier| (earlier, Standing::with(excuses.losses_between(earlier, later))));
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
            cases.push(Case {
                proof: vec![earlier, later],
                sentence,
                standing,
            });
        }
        highest.push(token(later).max(highest.last().copied().unwrap_or(0)));
    }
    cases
}
