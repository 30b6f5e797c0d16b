//! A client that reads ranges of keys.

use std::time::Duration;

use proto::raft::{Consistency, ScanRequest, ScanResponse};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::{Change, Nanos, Observation, ScanAnswer};

use super::nodes::Nodes;
use super::{Report, Request, Response, Step, StepResult, name};

/// Pause between two scans.
const SCAN_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum keys in a response. Some scans use the small limit, so that the next one has to continue.
const LIMITS: [u32; 2] = [100, 5];

/// Scans the keys that begin with `prefix`, forever. Each scan continues after the last key of the previous one, on the next node.
pub(super) struct Scan {
    prefix: String,
    nodes: Nodes,
    rng: ChaCha8Rng,
    /// The first key of the current scan.
    start: String,
    /// When the current scan began.
    begun: Nanos,
}

impl Scan {
    pub(super) fn new(number: u32, prefix: &str, nodes: Nodes, seed: u64) -> Scan {
        Scan {
            prefix: prefix.to_owned(),
            nodes,
            rng: ChaCha8Rng::seed_from_u64(seed ^ (u64::from(number) << 32)),
            start: prefix.to_owned(),
            begun: 0,
        }
    }

    pub(super) fn step(&mut self, result: StepResult, now: Nanos, reports: &mut Vec<Report>) -> Step {
        let end = end_of(&self.prefix);
        let Some(result) = result else {
            self.begun = now;
            return self.nodes.call(Request::Scan(ScanRequest {
                start: self.start.clone(),
                end,
                limit: LIMITS[usize::from(self.rng.random_bool(0.5))],
                consistency: Consistency::Linearizable.into(),
            }));
        };
        if let Ok(Response::Scan(answer)) = result {
            let next = Some(&answer.next_start).filter(|next| !next.is_empty());
            let start = std::mem::replace(&mut self.start, next.unwrap_or(&self.prefix).clone());
            let answer = to_answer(answer, self.nodes.name().to_owned(), start, end, self.begun, now);
            reports.push(Report::Observation(Observation::Scan(answer)));
        }
        self.nodes.use_next();
        Step::Sleep(SCAN_INTERVAL)
    }
}

/// The end of the range of keys that begin with `prefix`. Empty if all keys do.
fn end_of(prefix: &str) -> String {
    match prefix {
        "" => String::new(),
        _ => format!("{prefix}{}", char::MAX),
    }
}

fn to_answer(
    answer: ScanResponse,
    node: String,
    start: String,
    end: String,
    begun: Nanos,
    time: Nanos,
) -> ScanAnswer {
    let entries = answer.entries.into_iter().map(|entry| Change {
        value: name(&entry.key, Some(entry.value), entry.value_bytes),
        key: entry.key,
        index: entry.index,
    });
    ScanAnswer {
        begun,
        time,
        node: answer.header.map_or(node, |header| header.node_id),
        start,
        end: [answer.next_start, end].into_iter().find(|end| !end.is_empty()),
        index: answer.applied_index,
        entries: entries.collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise, a scan would return foreign keys, whose writes are not in the history.
    #[test]
    fn a_scan_ends_with_the_keys_of_its_run() {
        let end = end_of("whitewater-1-");
        assert!("whitewater-1-session-0" < end.as_str() && "whitewater-1." > end.as_str());
        let answered = |next_start: &str| {
            let answer = ScanResponse {
                next_start: next_start.to_owned(),
                ..ScanResponse::default()
            };
            to_answer(answer, "n1".to_owned(), String::new(), end.clone(), 1, 2).end
        };
        assert_eq!(answered(""), Some(end.clone()));
        assert_eq!(answered("whitewater-1-7").as_deref(), Some("whitewater-1-7"));
    }
}
