//! Decides what the clock of a history is: the order of its events, or their times.
//!
//! For Jepsen and its checkers the clock is the order. `time` can disagree with that, because it is taken before the event is added to the
//! history, and it is -1 or missing in histories that were made without a clock. So times are increased where needed to match the order.
//! In our own histories the clock is the times, and events of different processes may be in any order.

use std::collections::HashMap;

use hashbrown::DefaultHashBuilder;
use record::{EventKind, Nanos};

use super::error::ParseError;
use super::fields::Fields;

/// Larger times are ignored where the order is the clock, so that increasing one cannot make it too large.
const TIME_MAX: Nanos = i64::MAX as Nanos - u32::MAX as Nanos;

const MIXED_TIMES: &str =
    "either all events or none must have a time, but this one differs from those before";

/// What the first event says about the clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ClockSource {
    /// The event is in Jepsen's style, so the order of events is the clock.
    Order,
    /// The event is in our own style, so the times are the clock.
    Times,
    /// The history may be Jepsen's, or come from a program that logs one client after another, or both events of an operation at its end.
    /// Such a file is not in order of time.
    Either,
}

/// The clock of the events so far.
#[derive(Debug, Default)]
pub(super) struct Clock {
    /// The clock source that the first event implies, and whether that event has a time.
    first: Option<(ClockSource, bool)>,
    invoked: Nanos,
    completed: Option<Nanos>,
    undecided: Undecided,
}

/// What is needed to decide [`ClockSource::Either`] at the end.
#[derive(Debug, Default)]
struct Undecided {
    /// The start and end of every operation, if the order is the clock.
    in_order: Vec<(Nanos, Nanos)>,
    /// The last operation of each process, and the time of its last event.
    processes: HashMap<u64, (usize, Nanos), DefaultHashBuilder>,
    latest: Nanos,
    is_unsorted: bool,
    /// Whether a time is missing, or decreases within a process. Then the times cannot be the clock.
    is_broken: bool,
}

impl Clock {
    /// The time of the next event.
    pub(super) fn time(
        &mut self,
        clock_source: ClockSource,
        process: u64,
        kind: EventKind,
        fields: &Fields<'_>,
    ) -> Result<Option<Nanos>, ParseError> {
        let given = fields.time.and_then(|time| time.number());
        let (clock_source, has_times) = *self.first.get_or_insert((clock_source, given.is_some()));
        if clock_source == ClockSource::Times
            && let Some(time) = fields.time
            && given.is_none()
            && (has_times || time.source != "-1")
        {
            return Err(time.unexpected("a non-negative integer"));
        }
        if !self.accepts(given) {
            return Err(ParseError::new(fields.at, MIXED_TIMES));
        }
        Ok(self.accepted(process, kind, given))
    }

    /// Whether there was an event, and the next one may have this time.
    #[inline]
    pub(super) fn accepts(&self, given: Option<Nanos>) -> bool {
        self.first.is_some_and(|(clock_source, has_times)| {
            clock_source != ClockSource::Times || given.is_some() == has_times
        })
    }

    /// The time to use for the next event. The clock must [accept](Clock::accepts) the `given` time.
    #[inline]
    pub(super) fn accepted(&mut self, process: u64, kind: EventKind, given: Option<Nanos>) -> Option<Nanos> {
        let (clock_source, has_times) = self.first?;
        if clock_source == ClockSource::Times || !has_times {
            return given.filter(|_| has_times);
        }
        let given = given.filter(|time| *time <= TIME_MAX);
        let in_order = self.in_order(kind, given.unwrap_or(0));
        Some(match clock_source {
            ClockSource::Either => self.undecided.time(process, kind, given, in_order),
            ClockSource::Order | ClockSource::Times => in_order,
        })
    }

    /// Whether events have times, and these are the clock.
    #[inline]
    pub(super) fn is_times(&self) -> bool {
        matches!(self.first, Some((ClockSource::Times, true)))
    }

    /// The start and end of every operation, if they replace the times that [`Clock::time`] has returned; otherwise nothing.
    pub(super) fn finish(self) -> Vec<(Nanos, Nanos)> {
        if self.undecided.is_unsorted && !self.undecided.is_broken {
            return Vec::new();
        }
        self.undecided.in_order
    }

    /// The time of an event, increased if needed to agree with the order of events.
    fn in_order(&mut self, kind: EventKind, time: Nanos) -> Nanos {
        if kind == EventKind::Invoke {
            // An invocation must be later than all completions before it, since equal times count as concurrent.
            let time = time.max(self.completed.map_or(0, |completed| completed + 1));
            self.invoked = self.invoked.max(time);
            time
        } else {
            let time = time.max(self.invoked);
            self.completed = self.completed.max(Some(time));
            time
        }
    }
}

impl Undecided {
    /// Notes an event, and returns its own time as long as the times may be the clock.
    fn time(&mut self, process: u64, kind: EventKind, given: Option<Nanos>, in_order: Nanos) -> Nanos {
        let (operation, before) = self.processes.entry(process).or_default();
        if kind == EventKind::Invoke {
            *operation = self.in_order.len();
            self.in_order.push((in_order, in_order));
        } else if let Some((_, end)) = self.in_order.get_mut(*operation) {
            *end = in_order;
        }
        self.is_broken |= given.is_none_or(|time| time < *before);
        let Some(time) = given.filter(|_| !self.is_broken) else {
            return in_order;
        };
        self.is_unsorted |= time < self.latest;
        (*before, self.latest) = (time, self.latest.max(time));
        time
    }
}
