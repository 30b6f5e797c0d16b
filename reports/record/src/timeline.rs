//! `timeline.json`: faults, and the state of the nodes over time.

use serde::{Deserialize, Serialize};

use crate::Nanos;

/// Phases, faults and node samples of a run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Timeline {
    /// Before, during and after the faults.
    pub phases: Vec<Phase>,
    /// Faults in the order of the plan, including those that could not be injected.
    pub faults: Vec<FaultWindow>,
    /// Polled status of the nodes, oldest first.
    pub samples: Vec<NodeSample>,
    /// Start of the final reads, which check every key once more; absent if there were none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub final_reads_from: Option<Nanos>,
    /// Set if a violation ended the run early.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub halt: Option<Halt>,
}

/// A violation found during the run, which stopped everything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Halt {
    /// When the response that shows the violation was recorded: a client's, or a status poll of a node.
    pub seen: Nanos,
    /// When all nodes had received the signal that freezes them.
    pub frozen: Nanos,
    /// Description of the violation.
    pub sentence: String,
    /// The violated invariant, such as `log_matching`; absent if a client's response shows the violation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invariant: Option<String>,
}

/// A named part of the run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phase {
    /// `before`, `during` or `after`.
    pub name: String,
    /// Start time.
    pub start: Nanos,
    /// End time.
    pub end: Nanos,
}

/// One injection of one fault.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FaultWindow {
    /// Kind of fault, for example `kill`, `partition`, `latency`.
    pub kind: String,
    /// Description: `kill leader n2`, `isolate n2 (drop)`.
    pub label: String,
    /// Target nodes, as resolved at injection.
    pub targets: Vec<String>,
    /// Start of the injection.
    pub injecting: Nanos,
    /// When the injection was confirmed; absent if it never was.
    pub injected: Option<Nanos>,
    /// Start of the healing; absent if the run ended first.
    pub healing: Option<Nanos>,
    /// When the healing was confirmed. With `lacks_heal`, when the time of the fault was over.
    pub healed: Option<Nanos>,
    /// Whether the run has done nothing to undo the fault, as with a command without `heal`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_heal: bool,
    /// Measured effects.
    pub evidence: Vec<Evidence>,
    /// Recovery of the cluster.
    pub recovery: Recovery,
}

/// A measurement of a fault's effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The measurement and its result, as a sentence.
    pub what: String,
    /// Whether the measurement shows an effect.
    pub effective: bool,
    /// Whether the measurement proves nothing either way: it is the same with any fault, or could not be measured.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub neutral: bool,
}

/// An observation that shows whether a fault took effect.
pub fn evidence_of(effective: bool, what: String) -> Evidence {
    Evidence { what, effective, neutral: false }
}

/// An observation that proves nothing either way.
pub fn neutral_evidence(what: String) -> Evidence {
    Evidence { what, effective: false, neutral: true }
}

impl FaultWindow {
    /// When the run had undone the fault, if it has.
    pub fn undone(&self) -> Option<Nanos> {
        self.healed.filter(|_| !self.lacks_heal)
    }

    /// Why this fault tests nothing; `None` if it had a measured effect and was healed.
    pub fn doubt(&self) -> Option<&str> {
        let mut contrary = self.evidence.iter().filter(|evidence| !evidence.effective && !evidence.neutral);
        if let Some(evidence) = contrary.next() {
            return Some(&evidence.what);
        }
        if self.injected.is_none() || self.healed.is_none() {
            return Some("it was not completed");
        }
        let has_effect = self.evidence.iter().any(|evidence| evidence.effective);
        (!has_effect).then_some("no effect was measured")
    }
}

/// Recovery times, from the confirmed injection of a fault.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// Time to a leader of a later term. Absent if the leader stayed.
    pub new_leader: Option<Nanos>,
    /// Time to the first write that started after the injection and was acknowledged.
    pub first_write: Option<Nanos>,
    /// Time from the healing until every node had applied what was committed by then.
    pub converged: Option<Nanos>,
    /// Longest gap between acknowledged writes from this injection to the next (or the end). Absent if that came within 0.1 s.
    pub longest_write_gap: Option<Nanos>,
    /// Whether the cluster should have stayed available: the active faults left a majority of the nodes alive, connected
    /// at full speed, and reachable by clients.
    pub progress_required: Option<bool>,
    /// Acknowledged operations per second before the fault; absent if there were too few.
    pub throughput_before: Option<u64>,
    /// Time until 90 % of `throughput_before` was reached after the last drop; 0 if it neither fell below that at once, nor below 50 %
    /// later. Absent if the next fault or the end came first.
    pub throughput_back: Option<Nanos>,
    /// The shortfall in operations during all drops (until the next fault, or the end), compared with the throughput before.
    pub lost_operations: Option<u64>,
}

impl Recovery {
    /// Nanoseconds to a new leader; `None` if the leader stayed.
    pub fn to_new_leader(&self) -> Option<f64> {
        self.new_leader.map(|time| time as f64)
    }

    /// Nanoseconds to the first write; infinite if there was none.
    pub fn to_first_write(&self) -> Option<f64> {
        Some(or_infinity(self.first_write))
    }

    /// Nanoseconds to 90 % of the previous throughput; infinite if it did not recover, `None` if it is unknown.
    pub fn to_throughput(&self) -> Option<f64> {
        self.throughput_before.map(|_| or_infinity(self.throughput_back))
    }
}

fn or_infinity(time: Option<Nanos>) -> f64 {
    time.map_or(f64::INFINITY, |time| time as f64)
}

/// One status poll of a node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NodeSample {
    /// When the response arrived, or the timeout expired.
    pub time: Nanos,
    /// Name of the node.
    pub node: String,
    /// The node's role; [`Role::Unreachable`] without a response.
    pub role: Role,
    pub term: u64,
    /// The leader, according to the node.
    pub leader: Option<String>,
    /// The node's commit index.
    pub commit: u64,
    /// The node's applied index.
    pub applied: u64,
    /// Digest of the state at `applied`, in hexadecimal; absent when unreachable.
    pub digest: Option<String>,
    /// Id of the process in hexadecimal, which changes with every restart.
    pub incarnation: Option<String>,
    /// An index at which all nodes are compared, and the digest of the state there, in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared: Option<(u64, String)>,
    /// Shape of the node's log; absent when unreachable, or if the store does not expose it. For a node that is down, the state
    /// that its data was reset to, which is the minimum that it must have after a restart.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<NodeLog>,
}

impl NodeSample {
    /// A sample with a role and nothing else.
    pub fn bare(node: &str, time: Nanos, role: Role) -> NodeSample {
        NodeSample {
            time,
            node: node.to_owned(),
            role,
            term: 0,
            leader: None,
            commit: 0,
            applied: 0,
            digest: None,
            incarnation: None,
            compared: None,
            log: None,
        }
    }

    /// Whether the node responded.
    pub fn is_answer(&self) -> bool {
        !matches!(self.role, Role::Down | Role::Unreachable)
    }
}

/// The terms in a node's log, without the content of entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeLog {
    /// The node's vote in its current term.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voted_for: Option<String>,
    /// Index and term before the first entry in the log; zeros if nothing was compacted.
    pub start: (u64, u64),
    /// First index and term of each range of entries with the same term, in order.
    pub runs: Vec<(u64, u64)>,
    /// Index of the last entry.
    pub last: u64,
    /// Index of the last entry on disk.
    pub durable: u64,
}

impl NodeLog {
    /// Term of the entry at `index`; `None` if the log does not contain it.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.start.0 {
            return Some(self.start.1);
        }
        let runs = self.runs.partition_point(|(first, _)| *first <= index);
        let (_, term) = self.runs.get(runs.checked_sub(1)?)?;
        (index <= self.last).then_some(*term)
    }
}

/// Role of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Follower, with or without a known leader.
    Follower,
    /// Candidate of a pre-vote.
    PreCandidate,
    Candidate,
    Leader,
    /// The process is not running.
    Down,
    /// The node did not respond.
    Unreachable,
}
