//! `lock_expiry`: each refusal needs an owner that may still hold the lock.
//!
//! Only refusals accuse: errors and silence never do. An acquire with an unknown outcome may take effect at any later time, but only once.
//! So its TTL counts from the first refusal that needs it.

use std::collections::BTreeMap;

use record::Nanos;
use stores::store::Expiry;

use super::deadlines::Deadlines;
use super::excuses::Excuses;
use super::{Case, Lock};
use crate::analysis::seconds;
use crate::locks::{LockOperation, LockOutcome};
use crate::verdict::standing::Standing;

/// An owner that has held the lock.
struct Hold<'a> {
    acquire: &'a LockOperation,
    /// The acknowledged release, if it was invoked within the TTL.
    release: Option<&'a LockOperation>,
    /// The latest time at which the hold can have begun.
    since: Nanos,
    due: Nanos,
}

/// The gravest case of each owner that has kept the lock for too long.
pub(super) fn late<'a>(lock: &Lock<'a>, deadlines: &Deadlines<'_>, excuses: &Excuses<'_>) -> Vec<Case<'a>> {
    let owners: BTreeMap<&str, &LockOperation> = lock
        .acquires
        .iter()
        .map(|one| (one.owner.as_str(), *one))
        .collect();
    let mut acquires = lock.acquires.iter().copied().peekable();
    let (mut holds, mut unknown, mut last_failed) = (Vec::<Hold<'a>>::new(), Vec::new(), None);
    let mut cases = BTreeMap::<Option<&str>, Case<'a>>::new();
    for refusal in lock.completed(LockOperation::is_refusal) {
        while let Some(acquire) = acquires.next_if(|one| one.invoked <= refusal.completed) {
            match acquire.outcome {
                LockOutcome::Granted { .. } => {
                    holds.push(Hold::new(lock, acquire, acquire.completed, deadlines))
                }
                LockOutcome::Unknown { .. } => unknown.push(acquire),
                LockOutcome::Fail { .. } if !excuses.trusts_errors => last_failed = Some(acquire),
                _ => {}
            }
        }
        let named = match &refusal.outcome {
            LockOutcome::Refused { holder: Some(holder) } => owners.get(holder.as_str()).copied(),
            _ => None,
        };
        let mut suspects = holds
            .iter()
            .rev()
            .filter(|hold| named.is_none_or(|named| named.owner == hold.acquire.owner));
        if suspects.clone().any(|hold| refusal.invoked <= hold.due) || deadlines.may_lag(refusal) {
            continue;
        }
        // A hold that was invoked earlier may still have been granted last.
        let blamed = suspects.next().and_then(|last| {
            let concurrent = suspects.filter(|hold| hold.since >= last.acquire.invoked);
            std::iter::once(last)
                .chain(concurrent)
                .min_by_key(|hold| hold.case(refusal, deadlines, excuses).standing.gravity())
        });
        let denied = named.filter(|holder| {
            excuses.trusts_errors
                && (holder.is_refusal() || matches!(holder.outcome, LockOutcome::Fail { .. }))
        });
        let mut case = match (blamed, denied) {
            (Some(hold), _) => hold.case(refusal, deadlines, excuses),
            (None, Some(acquire)) => Case {
                proof: vec![acquire, refusal],
                sentence: format!(
                    "{} refused the lock at {} because {} held it, although {} had denied it to that owner",
                    refusal.node,
                    seconds(refusal.completed),
                    acquire.owner,
                    acquire.node
                ),
                standing: Standing::Unexcused,
            },
            (None, None) => Case {
                proof: vec![refusal],
                sentence: format!(
                    "{} refused the lock at {}, before anyone had acquired it",
                    refusal.node,
                    seconds(refusal.completed)
                ),
                standing: Standing::Unexcused,
            },
        };
        let unseen = match named {
            Some(_) => named.filter(|_| blamed.is_none() && denied.is_none()),
            None => unknown.first().copied(),
        };
        if let Some(acquire) = unseen {
            // If there is an excuse too, a later refusal may need this acquire more.
            if !matches!(case.standing, Standing::Excused(_)) {
                unknown.retain(|other| other.owner != acquire.owner);
                holds.push(Hold::new(lock, acquire, refusal.completed, deadlines));
            }
            continue;
        }
        if let (None, Some(failed), Standing::Unexcused) = (named, last_failed, &case.standing)
            && refusal.invoked <= deadlines.due(failed.completed, deadlines.ttl)
        {
            case.standing = Standing::Doubtful(format!(
                "the client's `fail` for {} may be wrong; let it name the `holder`, or set `trust_errors`",
                failed.owner
            ));
        }
        let owner = blamed.map(|hold| hold.acquire.owner.as_str());
        if cases
            .get(&owner)
            .is_none_or(|known| known.standing.gravity() < case.standing.gravity())
        {
            cases.insert(owner, case);
        }
    }
    cases.into_values().collect()
}

impl<'a> Hold<'a> {
    fn new(lock: &Lock<'a>, acquire: &'a LockOperation, since: Nanos, deadlines: &Deadlines<'_>) -> Hold<'a> {
        let release = lock
            .releases_of(acquire)
            .last()
            .copied()
            .filter(|one| one.outcome == LockOutcome::Released && one.invoked <= since + deadlines.ttl);
        let due = match release {
            Some(release) => deadlines.due(release.completed, 0),
            None => deadlines.due(since, deadlines.ttl),
        };
        Hold {
            acquire,
            release,
            since,
            due,
        }
    }

    fn case(&self, refusal: &'a LockOperation, deadlines: &Deadlines<'_>, excuses: &Excuses<'_>) -> Case<'a> {
        let delay = excuses.shift(Expiry::Late, self.acquire, refusal);
        let life = deadlines
            .ttl
            .saturating_add(delay.as_ref().map_or(0, |delay| delay.amount));
        let is_alive = |since| refusal.invoked <= deadlines.due(since, life);
        let by_clock = delay.filter(|_| self.release.is_none() && is_alive(self.since));
        // If its release or its expiry is lost, the lock is back for one more life.
        let losses = excuses.losses.iter().filter(|loss| {
            loss.period.from <= refusal.completed
                && loss.keeps_until <= self.due
                && is_alive(loss.period.until)
        });
        let all = by_clock
            .map(|delay| delay.excuse)
            .into_iter()
            .chain(losses.map(|loss| excuses.of_loss(loss)));
        let (since, what) = match self.release {
            Some(release) => (release.completed, "released it".to_owned()),
            None => (
                self.since,
                format!("got it with a TTL of {}", seconds(deadlines.ttl)),
            ),
        };
        Case {
            proof: [self.acquire]
                .into_iter()
                .chain(self.release)
                .chain([refusal])
                .collect(),
            sentence: format!(
                "{} still refused the lock at {}, {} after {} had {what}",
                refusal.node,
                seconds(refusal.invoked),
                seconds(refusal.invoked.saturating_sub(since)),
                self.acquire.owner
            ),
            standing: Standing::with(all),
        }
    }
}
