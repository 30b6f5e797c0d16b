//! The problems that a node reports in the metadata of the response to `GetClusterStatus`, see `kv.proto`.

use tonic::metadata::MetadataMap;

/// What a problem means for the cluster, worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// Nodes disagree about what is committed, or about who leads. `status` fails.
    Contradiction,
    /// The cluster may not survive the restart of a node. `status --wait` fails.
    Unready,
    /// `status` only shows the problem.
    Warning,
}

impl Severity {
    const ALL: [Severity; 3] = [Severity::Contradiction, Severity::Unready, Severity::Warning];

    /// The key in the metadata.
    pub fn key(self) -> &'static str {
        match self {
            Severity::Contradiction => "raft-contradiction-bin",
            Severity::Unready => "raft-unready-bin",
            Severity::Warning => "raft-warning-bin",
        }
    }

    pub fn problem(self, text: String) -> Problem {
        Problem { severity: self, text }
    }
}

/// A problem of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// What the problem means for the cluster.
    pub severity: Severity,
    /// The description, a phrase to print after the name of the node.
    pub text: String,
}

/// The problems that a node has attached to a response. Nodes of version 0.1.0 report none.
pub fn reported(metadata: &MetadataMap) -> Vec<Problem> {
    let mut problems = Vec::new();
    for severity in Severity::ALL {
        for value in &metadata.get_all_bin(severity.key()) {
            let text = value.to_bytes().unwrap_or_default();
            problems.push(severity.problem(String::from_utf8_lossy(&text).into_owned()));
        }
    }
    problems
}
