//! When clients tried to use a service of the store, and when it answered.

use std::collections::{BTreeMap, BTreeSet};

use record::{Event, EventKind, Function, MISMATCH, Nanos};

use super::timeline::{Assumptions, Unknown};
use super::writes::AckedWrite;
use super::{Period, invocations};

/// Clients that pause for more than 1/N of a deadline have not kept trying.
pub(super) const PAUSES_PER_DEADLINE: Nanos = 3;

/// The attempts to use one service, such as the reads at one node.
#[derive(Debug, Default)]
pub struct Attempts {
    /// All attempts, ordered by end time.
    tried: Vec<Period>,
    /// When the service gave its answers, in order.
    answered: Vec<Nanos>,
}

impl Attempts {
    /// The attempts of a client of which only the answers are known. It tries whenever one of these `attempts` is open.
    pub fn beside(attempts: &[&Attempts], mut answered: Vec<Nanos>) -> Attempts {
        answered.sort_unstable();
        let mut tried = Vec::from_iter(attempts.iter().flat_map(|attempts| &attempts.tried).copied());
        tried.sort_by_key(|attempt| attempt.until);
        Attempts { tried, answered }
    }

    /// These attempts, each with whether it was answered.
    pub fn of(attempts: impl Iterator<Item = (Period, bool)>) -> Attempts {
        let mut attempts = Vec::from_iter(attempts);
        attempts.sort_by_key(|(period, _)| period.until);
        let mut all = Attempts::default();
        for (period, is_answered) in attempts {
            all.add(period, is_answered);
        }
        all
    }

    /// The attempts of a watch, which waits from the acknowledgement of each of `changes` until `end`, or until its first message after
    /// that change was requested: the message may overtake the acknowledgement.
    pub fn of_watch(changes: &[AckedWrite], mut messages: Vec<Nanos>, end: Nanos) -> Attempts {
        messages.sort_unstable();
        let waits = changes.iter().map(|change| {
            let next = messages.get(messages.partition_point(|at| *at < change.started));
            Period { from: change.acked, until: next.copied().unwrap_or(end) }
        });
        let mut tried: Vec<Period> = waits.filter(|wait| wait.length() > 0).collect();
        tried.sort_unstable_by_key(|wait| wait.until);
        Attempts { tried, answered: messages }
    }

    fn add(&mut self, period: Period, is_answered: bool) {
        self.tried.push(period);
        self.answered.extend(is_answered.then_some(period.until));
    }

    /// The period from the first answer to the last one before `until`; `None` without any.
    pub fn answered_before(&self, until: Nanos) -> Option<Period> {
        let answered = &self.answered[..self.answered.partition_point(|at| *at < until)];
        let (from, until) = (*answered.first()?, *answered.last()?);
        Some(Period { from, until })
    }

    /// Whether an answer came within `period`.
    pub fn has_answer(&self, period: Period) -> bool {
        let first = self.answered.get(self.answered.partition_point(|at| *at < period.from));
        first.is_some_and(|at| *at <= period.until)
    }

    /// Whether an attempt was open at some time within `period`.
    pub fn has_attempt(&self, period: Period) -> bool {
        let ended = self.tried.partition_point(|attempt| attempt.until < period.from);
        self.tried[ended..].iter().any(|attempt| attempt.from <= period.until)
    }

    /// When the attempts began that lie inside `period`.
    pub fn starts(&self, period: Period) -> impl Iterator<Item = Nanos> {
        let inside = self.tried.iter().filter(move |one| period.from < one.from && one.until < period.until);
        inside.map(|attempt| attempt.from)
    }

    /// The number of attempts within `period` that got no answer.
    pub fn unanswered(&self, period: Period) -> usize {
        let is_within = |at: Nanos| period.from <= at && at <= period.until;
        let tried = self.tried.iter().filter(|attempt| is_within(attempt.until));
        tried.count() - self.answered.iter().filter(|at| is_within(**at)).count()
    }

    /// The first period of more than `limit` within one of `stretches` in which clients kept trying, and got no answer. See
    /// [`Attempts::tries`] for `calm`.
    pub fn first_outage(
        &self,
        stretches: &[Period],
        limit: Nanos,
        calm: &[Period],
        assumptions: &Assumptions,
    ) -> Option<Period> {
        let answers = || self.answered.iter().copied();
        let silences = [0].into_iter().chain(answers()).zip(answers().chain([Nanos::MAX]));
        silences
            .map(|(from, until)| Period { from, until })
            .filter(|silence| silence.length() > limit)
            .flat_map(|silence| stretches.iter().map(move |stretch| stretch.within(silence)))
            .filter(|silence| silence.length() > limit)
            .flat_map(|silence| self.tries(silence, limit, calm, assumptions))
            .find(|tried| tried.length() > limit)
    }

    /// The parts of `period` that attempts cover, but for short pauses. A fault may lose a request or its response, however long the client
    /// waits. So an attempt has to be repeated within the deadline `limit`, unless a whole deadline of it lies within a `calm` period.
    pub fn tries(
        &self,
        period: Period,
        limit: Nanos,
        calm: &[Period],
        assumptions: &Assumptions,
    ) -> Vec<Period> {
        let pause = limit / PAUSES_PER_DEADLINE;
        let as_counted = |&Period { from, until }: &Period| {
            let is_calm = || calm.iter().any(|calm| calm.from <= from && from + limit <= calm.until);
            let end = from + limit - pause;
            let until = if until <= end || is_calm() { until } else { end };
            Period { from, until }.within(period)
        };
        let ended = self.tried.partition_point(|attempt| attempt.until < period.from);
        let attempts = self.tried[ended..].iter().map(as_counted);
        let mut attempts: Vec<Period> = attempts.filter(|attempt| attempt.from <= attempt.until).collect();
        attempts.sort_unstable_by_key(|attempt| attempt.from);
        let covered = |may_have_served: bool| {
            let is_answer = |time| {
                may_have_served
                    && [period.from, period.until].contains(&time)
                    && self.answered.binary_search(&time).is_ok()
            };
            let mut covered: Vec<Period> = Vec::new();
            for &attempt in &attempts {
                // The store may have served during a pause next to an answer.
                let pause =
                    |last: &Period| if is_answer(last.until) || is_answer(attempt.until) { 0 } else { pause };
                match covered.last_mut() {
                    Some(last) if attempt.from <= last.until.saturating_add(pause(last)) => {
                        last.until = last.until.max(attempt.until)
                    }
                    _ => covered.push(attempt),
                }
            }
            covered
        };
        let is_late = |covered: &[Period]| covered.iter().any(|tried| tried.length() > limit);
        let (shown, possible) = (covered(false), covered(true));
        let is_open = is_late(&shown) && !is_late(&possible);
        if is_open && assumptions.grant(Unknown::Pause, String::new) { possible } else { shown }
    }
}

/// The attempts in a history, by service.
#[derive(Debug, Default)]
pub struct Services<'a> {
    /// Reads, wherever they went.
    pub reads: Attempts,
    /// Writes, wherever they went. A refusal is an answer too.
    pub writes_or_refusals: Attempts,
    /// The operations of session clients.
    pub sessions: Attempts,
    /// The operations that ended at each node.
    pub nodes: BTreeMap<&'a str, NodeServices>,
}

/// The attempts at one node.
#[derive(Debug, Default)]
pub struct NodeServices {
    /// The reads at the node.
    pub reads: Attempts,
    /// The writes at the node.
    pub writes: Attempts,
    /// The writes at the node, with a refusal counted as an answer.
    pub writes_or_refusals: Attempts,
}

impl<'a> Services<'a> {
    /// The attempts in a history. Only sessions use the `session_keys`.
    pub fn from_events(events: &'a [Event], session_keys: &BTreeSet<&str>) -> Services<'a> {
        let mut ended: Vec<(Nanos, &Event)> = invocations::ended(events).collect();
        // Several clients append to a history, each in the order of its own events.
        ended.sort_by_key(|(_, event)| event.time);
        let mut services = Services::default();
        for (from, event) in ended {
            services.add(from, event);
            if session_keys.contains(event.key.as_str()) {
                let until = event.time;
                services.sessions.add(Period { from, until }, false);
            }
        }
        for invocation in invocations::unfinished(events) {
            let (from, until) = (invocation.time, Nanos::MAX);
            let attempts = match invocation.f {
                Function::Read => &mut services.reads,
                _ => &mut services.writes_or_refusals,
            };
            attempts.add(Period { from, until }, false);
            if session_keys.contains(invocation.key.as_str()) {
                services.sessions.add(Period { from, until }, false);
            }
        }
        services
    }

    fn add(&mut self, from: Nanos, end: &'a Event) {
        let period = Period { from, until: end.time };
        let is_served = end.kind == EventKind::Ok || end.error.as_deref() == Some(MISMATCH);
        let node = end.node.as_deref().map(|node| self.nodes.entry(node).or_default());
        if end.f == Function::Read {
            self.reads.add(period, is_served);
            if let Some(node) = node {
                node.reads.add(period, is_served);
            }
        } else {
            let is_answered = end.kind != EventKind::Info;
            self.writes_or_refusals.add(period, is_answered);
            if let Some(node) = node {
                node.writes.add(period, is_served);
                node.writes_or_refusals.add(period, is_answered);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_watch_waits_only_for_a_change_that_it_has_not_received() {
        let changes = [10, 50].map(|started| AckedWrite { started, acked: started + 2 });
        let run = Period { from: 0, until: 100 };
        let outage = |messages| {
            Attempts::of_watch(&changes, messages, run.until).first_outage(
                &[run],
                5,
                &[run],
                &Assumptions::none(),
            )
        };
        assert_eq!(outage(vec![11, 53]), None);
        assert_eq!(outage(vec![11]), Some(Period { from: 52, until: 100 }));
    }

    /// An attempt of this length begins at each of these times. Only those before 10 and from 40 on are answered.
    fn outage(
        starts: impl Iterator<Item = Nanos>,
        length: Nanos,
        stretch: (Nanos, Nanos),
    ) -> Option<(Nanos, Nanos)> {
        let mut attempts = Attempts::default();
        for from in starts {
            let until = from + length;
            attempts.add(Period { from, until }, !(10..40).contains(&from));
        }
        let (from, until) = stretch;
        let outage = attempts.first_outage(
            &[Period { from, until }],
            12,
            &[Period { from, until }],
            &Assumptions::none(),
        )?;
        Some((outage.from, outage.until))
    }

    #[test]
    fn an_outage_needs_clients_that_keep_trying_within_one_stretch() {
        assert_eq!(outage(0..50, 1, (0, 50)), Some((10, 41)));
        assert_eq!(outage(0..50, 1, (20, 35)), Some((20, 35)));
        assert_eq!(outage(0..50, 1, (20, 32)), None, "the stretch is too short");
        assert_eq!(outage((0..50).step_by(10), 1, (0, 50)), None, "rare attempts");
        assert_eq!(outage([10].into_iter(), 20, (0, 50)), Some((10, 30)), "one hangs");
        assert_eq!(outage([10].into_iter(), 40, (11, 50)), None, "a fault may have lost it");
        assert_eq!(outage(0..15, 1, (0, 50)), None, "the clients have ended");
    }
}
