//! The problems that a node knows of, for `server ctl status` and the metrics.
//!
//! Whatever finds a problem sets it here, and clears it when it has ended. Problems travel in the metadata of the response to
//! `GetClusterStatus`, see `kv.proto`.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

pub(crate) use ctl::problems::{Problem, Severity};
use tonic::metadata::{MetadataMap, MetadataValue};

use crate::raft::NodeId;

/// Limits of one response. Together they stay below the 8 KiB of metadata that gRPC clients accept by default.
const REPORTED_MAX: usize = 8;
const TEXT_BYTES_MAX: usize = 600;

/// What a problem is about. Each subject has at most one problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    /// This node is quarantined.
    Quarantine,
    /// This peer has violated the protocol.
    Violation(NodeId),
    /// There is no link to the peer at this slot.
    Link(usize),
    /// There is a link to the peer at this slot, but new connections fail.
    NewConnections(usize),
    /// This node's certificate.
    Certificate,
}

/// The current problems of a node.
#[derive(Debug, Default)]
pub(crate) struct Problems(Mutex<BTreeMap<Subject, Problem>>);

impl Problems {
    /// Sets or clears the problem of a subject. Returns the previous problem.
    pub(crate) fn set(&self, subject: Subject, problem: Option<Problem>) -> Option<Problem> {
        match problem {
            Some(problem) => self.lock().insert(subject, problem),
            None => self.lock().remove(&subject),
        }
    }

    pub(crate) fn get(&self, subject: Subject) -> Option<Problem> {
        self.lock().get(&subject).cloned()
    }

    /// Whether there is a problem of this severity.
    pub(crate) fn has(&self, severity: Severity) -> bool {
        self.lock().values().any(|problem| problem.severity == severity)
    }

    /// Adds the worst problems to the metadata of a response.
    pub(crate) fn attach(&self, metadata: &mut MetadataMap) {
        let mut problems: Vec<Problem> = self.lock().values().cloned().collect();
        problems.sort_by_key(|problem| problem.severity);
        for Problem { severity, text } in problems.into_iter().take(REPORTED_MAX) {
            let mut ends = (0..=TEXT_BYTES_MAX).rev();
            let text = ends.find_map(|end| text.get(..end)).unwrap_or_default();
            metadata.append_bin(severity.key(), MetadataValue::from_bytes(text.as_bytes()));
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Subject, Problem>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use ctl::problems::reported;

    use super::*;

    #[test]
    fn the_worst_problems_fit_into_the_metadata_of_a_response() {
        let problems = Problems::default();
        for slot in 0..20 {
            let long = Severity::Warning.problem(format!("x{}", "é".repeat(1000)));
            problems.set(Subject::Link(slot), Some(long));
        }
        let worst = Severity::Contradiction.problem("is refused\nby nœud".to_owned());
        problems.set(Subject::Link(20), Some(worst.clone()));
        let mut metadata = MetadataMap::new();
        problems.attach(&mut metadata);
        let found = reported(&metadata);
        assert_eq!((found.len(), &found[0]), (REPORTED_MAX, &worst));
        assert!(found[1].text.ends_with('é'), "{found:?}");
        let headers = metadata.into_headers();
        let sizes = headers.iter().map(|(key, value)| key.as_str().len() + value.len() + 32);
        assert!(sizes.sum::<usize>() < 7 << 10);
    }
}
