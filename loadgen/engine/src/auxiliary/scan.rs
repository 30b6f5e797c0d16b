//! A client that reads ranges of keys.

use std::time::Duration;

use proto::raft::{Consistency, ScanRequest, ScanResponse};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::answers::{Answer, Page, Refused};
use record::{Change, Nanos, Observation, ScanAnswer};

use super::draw::{self, SeenKeys};
use super::nodes::Nodes;
use super::{Arguments, Report, Request, Response, Step, StepResult, name, refusal};

/// Pause between two scans.
const SCAN_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum keys in a response. Some scans use the small limit, so that the next one has to continue.
const LIMITS: [u32; 2] = [100, 5];
/// The most keys in a response, whatever the limit of the request.
const KEYS_MAX: u32 = 1000;
/// Limits at which the API changes its behaviour. They are rare, because their responses are large.
const EXTREME_LIMITS: [u32; 5] = [0, KEYS_MAX - 1, KEYS_MAX, KEYS_MAX + 1, u32::MAX];

/// Scans the keys that begin with `prefix`, forever. Each scan continues after the last key of the previous one, on the next node.
pub(super) struct Scan {
    prefix: String,
    nodes: Nodes,
    rng: ChaCha8Rng,
    arguments: Arguments,
    /// The current scan, or the range of the next.
    request: ScanRequest,
    /// When the current scan began.
    begun: Nanos,
    seen: SeenKeys,
}

impl Scan {
    pub(super) fn new(number: u32, prefix: &str, nodes: Nodes, seed: u64, arguments: Arguments) -> Scan {
        Scan {
            prefix: prefix.to_owned(),
            nodes,
            rng: ChaCha8Rng::seed_from_u64(seed ^ (u64::from(number) << 32)),
            arguments,
            request: whole_range(prefix),
            begun: 0,
            seen: SeenKeys::default(),
        }
    }

    pub(super) fn step(&mut self, result: StepResult, now: Nanos, reports: &mut Vec<Report>) -> Step {
        match result {
            None => {
                self.begun = now;
                match self.arguments {
                    Arguments::Fixed => self.request.limit = LIMITS[usize::from(self.rng.random_bool(0.5))],
                    Arguments::Varied { .. } => self.draw_request(),
                }
                return self.nodes.call(Request::Scan(self.request.clone()));
            }
            Some(Ok(Response::Scan(answer))) => self.record(answer, now, reports),
            Some(Ok(other)) => unreachable!("{other:?} answers no scan"),
            Some(Err(error)) => {
                let (start, node) = (&self.request.start, self.nodes.name());
                reports.extend(refusal::report(&error, Refused::Scan, start, node, now));
            }
        }
        self.nodes.use_next();
        Step::Sleep(match self.arguments {
            Arguments::Fixed => SCAN_INTERVAL,
            Arguments::Varied { .. } => draw::duration(&mut self.rng, SCAN_INTERVAL / 10, SCAN_INTERVAL * 2),
        })
    }

    /// Continues the range or draws another, which may be empty or end before its start.
    fn draw_request(&mut self) {
        let (rng, request) = (&mut self.rng, &mut self.request);
        if rng.random_bool(0.5) {
            *request = whole_range(&self.prefix);
            let mut bounds = [(); 2].map(|()| self.seen.near_key(rng, &self.prefix));
            if rng.random_bool(0.9) {
                bounds.sort();
            }
            for (bound, drawn) in [&mut request.start, &mut request.end].into_iter().zip(bounds) {
                if rng.random_bool(0.6) {
                    *bound = drawn;
                }
            }
        }
        request.limit = match rng.random_range(0..40) {
            0 => draw::one_of(rng, &EXTREME_LIMITS),
            _ => draw::magnitude(rng, 1, LIMITS[0].into()) as u32,
        };
        request.set_consistency(match rng.random_range(0..6) {
            0 => Consistency::Stale,
            1 => Consistency::Lease,
            _ => Consistency::Linearizable,
        });
    }

    /// Records a response, and moves on to where it says to continue.
    fn record(&mut self, answer: ScanResponse, now: Nanos, reports: &mut Vec<Report>) {
        if self.arguments != Arguments::Fixed {
            for entry in answer.entries.first().into_iter().chain(answer.entries.last()) {
                self.seen.add(&mut self.rng, &entry.key, entry.index);
            }
        }
        let next = match answer.next_start.as_str() {
            "" => whole_range(&self.prefix),
            start => ScanRequest { start: start.to_owned(), ..self.request.clone() },
        };
        let request = std::mem::replace(&mut self.request, next);
        let is_stale = request.consistency() == Consistency::Stale;
        let (page, answer) = to_answers(request, answer, self.nodes.name(), self.begun, now);
        reports.push(Report::Answer(Answer::Page(page)));
        reports.push(if is_stale {
            Report::Answer(Answer::StaleScan(answer))
        } else {
            Report::Observation(Observation::Scan(answer))
        });
    }
}

/// The range of all keys that begin with `prefix`.
fn whole_range(prefix: &str) -> ScanRequest {
    ScanRequest {
        start: prefix.to_owned(),
        end: match prefix {
            "" => String::new(),
            _ => format!("{prefix}{}", char::MAX),
        },
        ..ScanRequest::default()
    }
}

fn to_answers(
    request: ScanRequest,
    answer: ScanResponse,
    node: &str,
    begun: Nanos,
    time: Nanos,
) -> (Page, ScanAnswer) {
    let page = Page {
        time,
        is_downgraded: answer.consistency() == Consistency::Stale
            && request.consistency() != Consistency::Stale,
        node: answer.header.map_or_else(|| node.to_owned(), |header| header.node_id),
        start: request.start,
        end: request.end,
        limit: match request.limit {
            0 => KEYS_MAX,
            limit => limit.min(KEYS_MAX),
        },
        keys: answer.entries.len() as u32,
        next_start: answer.next_start,
    };
    let entries = answer.entries.into_iter().map(|entry| Change {
        value: name(&entry.key, Some(entry.value), entry.value_bytes),
        key: entry.key,
        index: entry.index,
    });
    let scan = ScanAnswer {
        begun,
        time,
        node: page.node.clone(),
        start: page.start.clone(),
        end: [&page.next_start, &page.end].into_iter().find(|end| !end.is_empty()).cloned(),
        index: answer.applied_index,
        entries: entries.collect(),
    };
    (page, scan)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise, a scan would return foreign keys, whose writes are not in the history.
    #[test]
    fn a_scan_ends_with_the_keys_of_its_run() {
        let request = whole_range("whitewater-1-");
        let end = request.end.clone();
        assert!("whitewater-1-session-0" < end.as_str() && "whitewater-1." > end.as_str());
        let answered = |next_start: &str| {
            let answer = ScanResponse { next_start: next_start.to_owned(), ..ScanResponse::default() };
            to_answers(request.clone(), answer, "n1", 1, 2).1.end
        };
        assert_eq!(answered(""), Some(end.clone()));
        assert_eq!(answered("whitewater-1-7").as_deref(), Some("whitewater-1-7"));
    }
}
