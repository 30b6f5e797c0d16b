//! For `serves_clients`: a stream that its client has given up on is an unanswered request, whatever the next stream does.

use std::cell::LazyCell;

use analysis::Period;
use analysis::timeline::Needs;
use analysis::writes::Writes;
use record::answers::{Answer, Cause, Refusal, Refused};
use record::{CheckName, EventKind, Function, Nanos};

use super::{Facts, TimedCheck};

/// The result for each stream that has owed a change for more than a deadline, at a node that is undisturbed since its last message.
pub(super) fn unanswered(facts: &Facts<'_>) -> Vec<TimedCheck> {
    let changes = LazyCell::new(|| Writes::of_values(&facts.record.events));
    let missed = facts.record.answers.iter().filter_map(|answer| {
        let Answer::Refusal(Refusal {
            time,
            node,
            request: Refused::Watch { start_index },
            cause: Cause::SilentSince(heard),
            ..
        }) = answer
        else {
            return None;
        };
        let silence = Period { from: facts.load().from.max(*heard), until: listened_until(facts).min(*time) };
        if silence.length() <= facts.limit {
            return None;
        }
        let (needs, sound) = (Needs::Node(node), facts.timeline.damage.sound_periods(node));
        let is_unbroken = |period: &Period| (period.from..period.until).contains(&silence.from);
        let sound = sound.into_iter().find(is_unbroken)?;
        let due = facts.due(needs, silence.within(sound)).filter(is_unbroken).max_by_key(|due| due.until)?;
        let owed = changes.first_ack_from(due.from.max(last_write_before(facts, *start_index, due)))?;
        let wait = Some(Period { from: owed, ..due }).filter(|wait| wait.length() > facts.limit)?;
        let what = format!("an open watch at {node} received nothing");
        let missed = facts.overdue(CheckName::ServesClients, &what, wait, needs, facts.limit);
        let is_calm = facts.calm.iter().any(|calm| is_unbroken(calm) && owed + facts.limit < calm.until);
        Some(missed.unless((!is_calm).then_some("a fault of another node may have broken its connection")))
    });
    missed.collect()
}

/// The run listens beyond its load, until it is stopped.
fn listened_until(facts: &Facts<'_>) -> Nanos {
    let record = facts.record;
    let stops = [record.halt.as_ref().map(|halt| halt.seen), record.interrupted_at];
    let early_end = (facts.end < record.load.ended).then_some(facts.end);
    stops.into_iter().flatten().chain(early_end).min().unwrap_or(Nanos::MAX)
}

/// The last acknowledgement in `period` of a write before this index. After a rollback, a watch waits for the store to get there again.
fn last_write_before(facts: &Facts<'_>, index: u64, period: Period) -> Nanos {
    let events = facts.record.events.iter().filter(|event| event.time <= period.until);
    let writes = events.filter(|event| event.kind == EventKind::Ok && event.f != Function::Read);
    let earlier =
        writes.filter(|write| write.f != Function::Delete && write.index.is_some_and(|own| own < index));
    earlier.map(|write| write.time).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use record::CheckStatus::{self, Inconclusive, Liveness};

    use super::super::tests::{SECOND, brief, busy, kill};
    use super::*;
    use crate::verdict::{RunRecord, with_timeline};

    /// What a stream at n1 that is silent between two seconds does to a run of 20 s, in which a node may be down from 8 s to 12 s.
    fn status(
        down: Option<&str>,
        (from, until): (u64, u64),
        change: fn(&mut RunRecord),
    ) -> Option<CheckStatus> {
        let faults = Vec::from_iter(down.map(|node| kill(&[node], 8 * SECOND, 12 * SECOND)));
        let mut record = busy(&faults, |_, _, _| EventKind::Ok);
        record.answers.push(Answer::Refusal(Refusal {
            time: until * SECOND,
            node: "n1".to_owned(),
            key: String::new(),
            request: Refused::Watch { start_index: 7 },
            cause: Cause::SilentSince(from * SECOND),
            message: String::new(),
        }));
        change(&mut record);
        let checks = with_timeline(&brief(), &mut record, super::super::checks).into_iter();
        checks.map(|check| check.status).find(|status| matches!(status, Liveness | Inconclusive))
    }

    #[test]
    fn one_stream_that_is_silent_for_a_deadline_fails_a_run_unless_a_fault_may_have_broken_it() {
        for (down, silence, expected) in [
            (None, (3, 5), None),
            (None, (3, 6), Some(Liveness)),
            (None, (19, 23), Some(Liveness)),
            (Some("n1"), (7, 30), None),
            (Some("n1"), (10, 30), None),
            (Some("n1"), (3, 30), Some(Liveness)),
            (Some("n1"), (13, 30), Some(Liveness)),
            (Some("n3"), (9, 30), Some(Inconclusive)),
        ] {
            assert_eq!(status(down, silence, |_| {}), expected, "{down:?} {silence:?}");
        }
    }

    #[test]
    fn a_stream_owes_only_acknowledged_writes_from_its_index_on() {
        let idle = |record: &mut RunRecord| {
            record.events.retain(|event| event.f == Function::Read || event.time < 3 * SECOND)
        };
        let rolled_back =
            |record: &mut RunRecord| record.events.iter_mut().for_each(|event| event.index = Some(6));
        let ahead = |record: &mut RunRecord| record.events.iter_mut().for_each(|event| event.index = Some(7));
        assert_eq!(status(None, (3, 30), idle), None);
        assert_eq!(status(None, (3, 30), rolled_back), None);
        assert_eq!(status(None, (3, 30), ahead), Some(Liveness));
    }
}
