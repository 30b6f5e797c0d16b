//! Deadlines that are longer than those of the run. A wait that the run has given up does not show how long the store would have taken.

use std::time::Duration;

use notation::units::Within;
use record::{Check, CheckName, CheckStatus, Nanos};

use super::{Facts, every_check};
use crate::verdict::Run;
use crate::verdict::wait::not_awaited;

/// A fault that waits for the store stays for at least this long after a missed deadline.
const OVERTIME: Nanos = 1_000_000_000;

/// Makes a check inconclusive that passes only with a longer deadline, unless the run has seen the end of what it waited for.
pub(super) fn doubt_passes(run: Run<'_>, checks: &mut Vec<Check>) {
    let Some(ran) = run.record.with_own_deadlines(run.brief) else {
        return;
    };
    let facts_of = |brief| Facts::new(Run { brief, ..run });
    let Some((asked, own)) = facts_of(run.brief).zip(facts_of(&ran)) else {
        return;
    };
    for missed in every_check(&own).into_iter().filter(is_missed) {
        let place = checks.iter().position(|check| check.name == missed.name);
        if place
            .is_some_and(|place| !matches!(checks[place].status, CheckStatus::Pass | CheckStatus::Skipped))
            || !facts_of(&ran).is_some_and(|own| was_given_up(own, &missed))
        {
            continue;
        }
        let doubt = not_awaited(Duration::from_nanos(limit_of(&asked, &missed)));
        let undecided = missed.clone().in_doubt(&doubt);
        match place {
            Some(place) => checks[place] = undecided,
            // A run without faults lists no pass, and a check that is now off stays off.
            None if every_check(&asked).iter().any(|check| check.name == missed.name) => {
                checks.push(undecided)
            }
            None => {}
        }
    }
}

/// Whether the run may have stopped waiting for what has `missed` its own deadline: by healing a fault, or by ending the load.
fn was_given_up(own: Facts<'_>, missed: &Check) -> bool {
    if missed.name == CheckName::RequestsFinish {
        return own.record.requests.iter().any(|request| !request.is_done);
    }
    let mut waits = own.record.episodes.waits.iter().skip(1);
    if missed.name == CheckName::CatchesUp && waits.any(|wait| !wait.has_ended) {
        return true;
    }
    let is_missed_by = |facts: &Facts<'_>| {
        every_check(facts).iter().any(|check| check.name == missed.name && is_missed(check))
    };
    let faults_wait = own.brief.checks.deadlines.recovers_within == Within::Adaptive || own.brief.holds_steps;
    let (limit, copy_limit, start) =
        (own.limit, own.copy_limit, own.end.saturating_sub(limit_of(&own, missed)));
    let overtime = Facts { limit: limit + OVERTIME, copy_limit: copy_limit + OVERTIME, ..own };
    // An outage that lasts until the end of the load fills more than half of its last deadline.
    (faults_wait && is_missed_by(&overtime))
        || is_missed_by(&Facts {
            start,
            limit: limit.div_ceil(2),
            copy_limit: copy_limit.div_ceil(2),
            ..overtime
        })
}

fn limit_of(facts: &Facts<'_>, check: &Check) -> Nanos {
    if check.name == CheckName::CatchesUp || check.name == CheckName::RequestsFinish {
        facts.copy_limit
    } else {
        facts.limit
    }
}

fn is_missed(check: &Check) -> bool {
    matches!(check.status, CheckStatus::Liveness | CheckStatus::Inconclusive)
}
