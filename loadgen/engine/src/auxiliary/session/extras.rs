//! With varied arguments: the requests of a session client that are no operations of the history.

use proto::raft::{Consistency, GetRequest, OpenSessionRequest};
use record::answers::{Answer, SessionAnswer, SessionReply};
use record::{Change, Nanos, ScanAnswer};
use tonic::Status;

use super::{Session, State, name_of};
use crate::auxiliary::{Report, Request, Response, Step, is_not_executed};

/// How often a session is opened that is never used, so that a store with a small limit has to evict.
const SPARE_SESSION_PROBABILITY: f64 = 0.1;
/// How often the key is read from the local state of a node.
const STALE_READ_PROBABILITY: f64 = 0.05;

/// Such a request.
#[derive(Clone, Copy)]
pub(super) enum Extra {
    SpareSession,
    /// With the time at which it began.
    StaleRead(Nanos),
}

impl Session {
    /// Begins such a request instead of the next operation, now and then.
    pub(super) fn begin_extra(&mut self, now: Nanos) -> Option<Step> {
        if self.varies(SPARE_SESSION_PROBABILITY) {
            self.state = State::Extra(Extra::SpareSession);
            return Some(self.nodes.call(Request::OpenSession(OpenSessionRequest {})));
        }
        self.varies(STALE_READ_PROBABILITY).then(|| {
            self.state = State::Extra(Extra::StaleRead(now));
            self.nodes.use_next();
            self.get(Consistency::Stale)
        })
    }

    /// Reads the client's key at the node in use.
    pub(super) fn get(&self, consistency: Consistency) -> Step {
        self.nodes.call(Request::Get(GetRequest { key: self.key.clone(), consistency: consistency.into() }))
    }

    /// Reports the result. A stale read says what a stale scan of its key does, and is judged as one.
    pub(super) fn end_extra(
        &mut self,
        extra: Extra,
        result: Result<Response, Status>,
        now: Nanos,
        reports: &mut Vec<Report>,
    ) -> Step {
        match (extra, result) {
            (Extra::SpareSession, result) => {
                reports.extend(report_opening(&result, &self.key, self.nodes.name(), now))
            }
            (Extra::StaleRead(begun), Ok(Response::Get(read))) => {
                let entry = read.found.then(|| Change {
                    key: self.key.clone(),
                    value: Some(name_of(&read.value)),
                    index: read.index,
                });
                reports.push(Report::Answer(Answer::StaleScan(ScanAnswer {
                    begun,
                    time: now,
                    node: read.header.unwrap_or_default().node_id,
                    start: self.key.clone(),
                    end: Some(format!("{}\0", self.key)),
                    index: read.applied_index,
                    entries: entry.into_iter().collect(),
                })));
            }
            (Extra::StaleRead(_), _) => {}
        }
        self.sleep_or_finish(std::time::Duration::ZERO)
    }
}

/// The report of a request to open a session, unless that was not executed. Every session counts towards the limit of the store. `key`
/// names the client.
pub fn report_opening(
    result: &Result<Response, Status>,
    key: &str,
    node: &str,
    time: Nanos,
) -> Option<Report> {
    let (session, says) = match result {
        Ok(Response::OpenSession(opened)) => (opened.session_id, SessionReply::Opened),
        Err(error) if !is_not_executed(error) => (0, SessionReply::MaybeOpened),
        _ => return None,
    };
    Some(Report::Answer(Answer::Session(SessionAnswer {
        session,
        key: key.to_owned(),
        time,
        node: node.to_owned(),
        says,
    })))
}
