//! The observations and answers of a run, by the service that gave them.

use std::collections::BTreeMap;

use record::answers::{Answer, OperatorCall, Page, Refusal, SESSIONS_LIMIT, SessionAnswer, WatchOpened};
use record::{Nanos, Observation, ScanAnswer, StampedAnswer, WatchMessage};

#[derive(Default)]
pub(super) struct Sources<'a> {
    /// The watches with a message, by their ids. Those of all keys come first.
    pub(super) watches: Vec<Watch<'a>>,
    pub(super) scans: Vec<Scan<'a>>,
    pub(super) pages: Vec<&'a Page>,
    pub(super) stamped: Vec<&'a StampedAnswer>,
    pub(super) sessions: Vec<&'a SessionAnswer>,
    pub(super) refusals: Vec<&'a Refusal>,
    pub(super) operators: Vec<&'a OperatorCall>,
    /// The most open sessions, if that is so few that the store may have to evict some.
    pub(super) sessions_max: Option<u64>,
}

#[derive(Default)]
pub(super) struct Watch<'a> {
    /// Set for a short watch. The others run until the end.
    pub(super) opened: Option<&'a WatchOpened>,
    pub(super) messages: Vec<&'a WatchMessage>,
}

pub(super) struct Scan<'a> {
    pub(super) answer: &'a ScanAnswer,
    /// The scan must show a state of this time or a later one.
    pub(super) not_before: Nanos,
}

impl<'a> Sources<'a> {
    /// All that has arrived before `until`. Requests of operators count by their beginning.
    pub(super) fn of(observations: &'a [Observation], answers: &'a [Answer], until: Nanos) -> Sources<'a> {
        let mut all = Sources::default();
        let mut watches: BTreeMap<u32, Watch<'a>> = BTreeMap::new();
        for observation in observations {
            match observation {
                Observation::Watch(message) => {
                    watches.entry(message.watch).or_default().messages.push(message)
                }
                Observation::Scan(answer) => all.scans.push(Scan { answer, not_before: answer.begun }),
                Observation::Stamped(answer) => all.stamped.push(answer),
            }
        }
        for answer in answers {
            match answer {
                Answer::WatchOpened(opened) => watches.entry(opened.watch).or_default().opened = Some(opened),
                Answer::Changes(message) => watches.entry(message.watch).or_default().messages.push(message),
                Answer::Page(page) => all.pages.push(page),
                Answer::StaleScan(answer) => all.scans.push(Scan { answer, not_before: 0 }),
                Answer::Session(answer) => all.sessions.push(answer),
                Answer::Refusal(refusal) => all.refusals.push(refusal),
                Answer::Operator(call) => all.operators.push(call),
                Answer::Limits(limits) => all.sessions_max = limits.get(SESSIONS_LIMIT).copied(),
            }
        }
        all.watches = watches.into_values().collect();
        all.cut(until);
        all
    }

    fn cut(&mut self, until: Nanos) {
        self.watches.retain_mut(|watch| {
            watch.messages.retain(|message| message.time < until);
            !watch.messages.is_empty()
        });
        self.scans.retain(|scan| scan.answer.time < until);
        self.pages.retain(|page| page.time < until);
        self.stamped.retain(|answer| answer.time < until);
        self.sessions.retain(|answer| answer.time < until);
        self.refusals.retain(|refusal| refusal.time < until);
        self.operators.retain(|call| call.begun < until);
    }
}
