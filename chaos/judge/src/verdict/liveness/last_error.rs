//! The last error that the store returned to clients during an outage.

use analysis::Period;
use record::{Event, EventKind, Function, MISMATCH, Nanos, OutcomeKind};

/// The longest error in a finding.
const CHARS_MAX: usize = 300;

/// The errors that one kind of request got, each with its time.
pub(super) type Errors<'a> = Vec<(Nanos, &'a str)>;

/// The errors of the reads, or of the writes, among `events`.
pub(super) fn of_keys(events: &[Event], of_reads: bool) -> Errors<'_> {
    let failed =
        events.iter().filter(|event| (event.f == Function::Read) == of_reads && event.kind != EventKind::Ok);
    failed.filter_map(|event| Some((event.time, event.error.as_deref()?))).collect()
}

/// The end of a finding: the last of `errors` in `period`. Empty if the requests got no answer at all.
pub(super) fn during(errors: &Errors<'_>, period: Period) -> String {
    let silences =
        [OutcomeKind::TimeoutClient, OutcomeKind::Unfinished, OutcomeKind::Shed].map(OutcomeKind::words);
    let error = errors
        .iter()
        .filter(|(time, _)| (period.from..=period.until).contains(time))
        .filter(|(_, error)| *error != MISMATCH && !silences.iter().any(|silence| error.starts_with(silence)))
        .max_by_key(|(time, _)| time);
    error.map_or_else(String::new, |(_, error)| {
        format!("; the last error: {}", error.chars().take(CHARS_MAX).collect::<String>())
    })
}

/// Like `during`, for the writes that ended after the last acknowledged one.
pub(super) fn of_last_writes(events: &[Event]) -> String {
    let is_acknowledged = |event: &&Event| event.kind == EventKind::Ok && event.f != Function::Read;
    let from = events.iter().rfind(is_acknowledged).map_or(0, |event| event.time);
    let until = Nanos::MAX;
    during(&of_keys(events, false), Period { from, until })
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
        let mut events = vec![write(1, EventKind::Fail, Some("no leader")), write(2, EventKind::Ok, None)];
        assert_eq!(of_last_writes(&events), "");
        events.push(write(3, EventKind::Info, Some("database space exceeded")));
        events.push(write(4, EventKind::Info, Some(OutcomeKind::TimeoutClient.words())));
        assert_eq!(of_last_writes(&events), "; the last error: database space exceeded");
        assert_eq!(during(&of_keys(&events, true), Period { from: 0, until: 9 }), "");
    }
}
