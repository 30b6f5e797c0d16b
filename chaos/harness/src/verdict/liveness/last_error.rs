//! The last error that the store returned to clients during an outage.

use record::{Event, EventKind, Function, MISMATCH, OutcomeKind};
use stores::outcome::words;

use crate::analysis::Period;

/// The longest error in a finding.
const CHARS_MAX: usize = 300;

/// The end of a finding about reads, or about writes: their last error in `period`. Empty if they got no answer at all.
pub(super) fn during(events: &[Event], period: Period, of_reads: bool) -> String {
    let silences = [
        OutcomeKind::TimeoutClient,
        OutcomeKind::Unfinished,
        OutcomeKind::Shed,
    ]
    .map(words);
    let error = events
        .iter()
        .rev()
        .filter(|event| (period.from..=period.until).contains(&event.time))
        .filter(|event| (event.f == Function::Read) == of_reads && event.kind != EventKind::Ok)
        .filter_map(|event| event.error.as_deref())
        .find(|error| *error != MISMATCH && !silences.iter().any(|silence| error.starts_with(silence)));
    error.map_or_else(String::new, |error| {
        format!(
            "; the last error: {}",
            error.chars().take(CHARS_MAX).collect::<String>()
        )
    })
}

/// Like `during`, for the writes that ended after the last acknowledged one.
pub(super) fn of_last_writes(events: &[Event]) -> String {
    let is_acknowledged = |event: &&Event| event.kind == EventKind::Ok && event.f != Function::Read;
    let from = events.iter().rfind(is_acknowledged).map_or(0, |event| event.time);
    during(
        events,
        Period {
            from,
            until: u64::MAX,
        },
        false,
    )
}

#[cfg(test)]
mod tests {
    use record::Value;

    use super::*;

    #[test]
    fn a_refusal_is_named_rather_than_a_later_timeout_or_an_earlier_error() {
        let write = |time, kind, error: Option<&str>| Event {
            error: error.map(str::to_owned),
            ..Event::bare(0, kind, Function::Write, String::new(), Value::Absent, time)
        };
        let mut events = vec![
            write(1, EventKind::Fail, Some("no leader")),
            write(2, EventKind::Ok, None),
        ];
        assert_eq!(of_last_writes(&events), "");
        events.push(write(3, EventKind::Info, Some("database space exceeded")));
        events.push(write(4, EventKind::Info, Some(words(OutcomeKind::TimeoutClient))));
        assert_eq!(
            of_last_writes(&events),
            "; the last error: database space exceeded"
        );
        assert_eq!(during(&events, Period { from: 0, until: 9 }, true), "");
    }
}
