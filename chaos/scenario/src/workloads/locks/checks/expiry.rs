//! `lock_expiry`: each refusal needs an owner that may still hold the lock.
//!
//! Only refusals accuse: errors and silence never do. An acquire with an unknown outcome may take effect at any later time, but only once.
//! So its TTL counts from the first refusal that needs it. A renewal counts only for the refusals after it.

use std::collections::BTreeMap;

use record::Nanos;
use storefile::guarantees::Expiry;

use super::{Case, Deadlines, Lock, LockOperation, Standing, Verb, clock_shift, seconds};
use crate::workloads::locks::LockOutcome;

/// An owner that has held the lock.
struct Hold<'a> {
    acquire: &'a LockOperation,
    /// The request that began its last TTL, the latest time at which it can have, and how long the lock may live from then on.
    lease: &'a LockOperation,
    since: Nanos,
    life: Nanos,
    /// The deadline without a release.
    expires: Nanos,
    /// The acknowledged release, with its deadline.
    release: Option<(&'a LockOperation, Nanos)>,
}

/// The gravest case of each owner that has kept the lock for too long.
pub(super) fn late<'a>(lock: &Lock<'a>, deadlines: &Deadlines<'_>) -> Vec<Case<'a>> {
    let trusts_errors = deadlines.rules.plan.trusts_errors();
    let mut requests = lock.all.iter().copied().peekable();
    let (mut holds, mut unknown, mut last_failed) = (Vec::<Hold<'a>>::new(), Vec::new(), None);
    let mut cases = BTreeMap::<Option<&str>, Case<'a>>::new();
    for refusal in lock.completed(LockOperation::is_refusal) {
        while let Some(request) = requests.next_if(|one| one.invoked <= refusal.completed) {
            match (request.f, &request.outcome) {
                (Verb::Acquire, LockOutcome::Granted { .. }) => {
                    holds.push(Hold::new(lock, request, request.completed, deadlines))
                }
                (Verb::Acquire, LockOutcome::Unknown { .. }) => unknown.push(request),
                (Verb::Acquire, LockOutcome::Fail { .. }) if !trusts_errors => last_failed = Some(request),
                (Verb::Renew, _) => {
                    if let Some(hold) = holds.iter_mut().rfind(|hold| hold.acquire.owner == request.owner) {
                        hold.renew(request, deadlines);
                    }
                }
                _ => {}
            }
        }
        let named = match &refusal.outcome {
            LockOutcome::Refused { holder: Some(holder) } => lock.of(holder, Verb::Acquire).next(),
            _ => None,
        };
        let is_meant = |hold: &&Hold<'_>| named.is_none_or(|named| named.owner == hold.acquire.owner);
        let mut holders = holds.iter().rev().filter(is_meant);
        if holders.clone().any(|hold| refusal.invoked <= hold.due()) || deadlines.may_lag(refusal) {
            continue;
        }
        // A hold that was invoked earlier may still have been granted last.
        let blamed = holders.next().and_then(|last| {
            let concurrent = holders.filter(|hold| hold.since >= last.acquire.invoked);
            let all = std::iter::once(last).chain(concurrent);
            all.min_by_key(|hold| hold.case(refusal, deadlines).standing.gravity())
        });
        let is_denied =
            |one: &&LockOperation| one.is_refusal() || matches!(one.outcome, LockOutcome::Fail { .. });
        let denied = named.filter(is_denied).filter(|_| trusts_errors);
        let mut case =
            blamed.map_or_else(|| without_holder(denied, refusal), |hold| hold.case(refusal, deadlines));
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
        if cases.get(&owner).map(|known| known.standing.gravity()) < Some(case.standing.gravity()) {
            cases.insert(owner, case);
        }
    }
    cases.into_values().collect()
}

/// A refusal of a lock that nobody got. It may name an owner to whom the lock was `denied`.
fn without_holder<'a>(denied: Option<&'a LockOperation>, refusal: &'a LockOperation) -> Case<'a> {
    let why = denied.map_or(", before anyone had acquired it".to_owned(), |acquire| {
        format!(" because {} held it, although {} had denied it to that owner", acquire.owner, acquire.node)
    });
    Case {
        proof: denied.into_iter().chain([refusal]).collect(),
        sentence: format!("{} refused the lock at {}{why}", refusal.node, seconds(refusal.completed)),
        standing: Standing::Unexcused,
    }
}

impl<'a> Hold<'a> {
    fn new(lock: &Lock<'a>, acquire: &'a LockOperation, since: Nanos, deadlines: &Deadlines<'_>) -> Hold<'a> {
        let release = lock.of(&acquire.owner, Verb::Release).last();
        let release = release.filter(|release| release.outcome == LockOutcome::Released);
        Hold {
            acquire,
            lease: acquire,
            since,
            life: deadlines.ttl,
            expires: deadlines.due(since, deadlines.ttl),
            release: release.map(|release| (release, deadlines.due(release.completed, 0))),
        }
    }

    fn renew(&mut self, renewal: &'a LockOperation, deadlines: &Deadlines<'_>) {
        match renewal.outcome {
            LockOutcome::Renewed => (self.lease, self.since) = (renewal, renewal.completed),
            LockOutcome::NotHeld => {}
            LockOutcome::Fail { .. } if deadlines.rules.plan.trusts_errors() => {}
            // It may take effect at the last moment.
            _ => self.life = self.life.saturating_add(deadlines.ttl + deadlines.grace),
        }
        self.expires = deadlines.due(self.since, self.life);
    }

    fn due(&self) -> Nanos {
        self.release.map_or(self.expires, |(_, due)| due.min(self.expires))
    }

    fn case(&self, refusal: &'a LockOperation, deadlines: &Deadlines<'_>) -> Case<'a> {
        let release = self.release.filter(|(_, due)| *due < refusal.invoked);
        let (last, due) = release.unwrap_or((self.lease, self.expires));
        let (delay, by_clock) = clock_shift(deadlines.rules, Expiry::Late, self.acquire, refusal).unzip();
        let is_alive =
            |since| refusal.invoked <= deadlines.due(since, self.life.saturating_add(delay.unwrap_or(0)));
        let by_clock = by_clock.filter(|_| release.is_none() && is_alive(self.since));
        // If its release or its expiry is lost, the lock is back for one more life.
        let losses = deadlines.rules.losses(|loss| {
            loss.period.from <= refusal.completed && loss.keeps_until <= due && is_alive(loss.period.until)
        });
        let ttl = seconds(deadlines.ttl);
        let (since, what) = match last.f {
            Verb::Acquire => (self.since, format!("got it with a TTL of {ttl}")),
            Verb::Renew => (self.since, format!("renewed it with a TTL of {ttl}")),
            Verb::Release => (last.completed, "released it".to_owned()),
        };
        let (node, owner) = (&refusal.node, &self.acquire.owner);
        let [at, after] = [refusal.invoked, refusal.invoked.saturating_sub(since)].map(seconds);
        let mut proof = vec![self.acquire, last, refusal];
        proof.dedup();
        Case {
            proof,
            sentence: format!("{node} still refused the lock at {at}, {after} after {owner} had {what}"),
            standing: Standing::with(by_clock.into_iter().chain(losses)),
        }
    }
}
