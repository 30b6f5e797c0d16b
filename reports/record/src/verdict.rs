//! `verdict.json`: the results of the checks.

use serde::{Deserialize, Serialize};

/// The outcome of a run, with all checks.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    /// The most severe outcome of all checks.
    pub outcome: Outcome,
    /// The reason. Its first line is the headline; each further line is another statement.
    pub reason: String,
    /// All requested checks.
    pub checks: Vec<Check>,
}

impl Verdict {
    /// Whether the outcome is [`Outcome::Pass`] only because the manual of the store allows what was found.
    pub fn is_allowed_anomaly(&self) -> bool {
        let mut checks = self.checks.iter();
        self.outcome == Outcome::Pass && checks.any(|check| check.status == CheckStatus::NotPromised)
    }

    /// The check with the most severe [finding](Check::finding), whatever has decided the outcome.
    pub fn worst_finding(&self) -> Option<&Check> {
        let found = self.checks.iter().filter(|check| check.finding().is_some());
        found.min_by_key(|check| check.finding() != Some(CheckStatus::Violation))
    }

    /// The best outcome that a suite, a sweep, a hunt, a control or a benchmark with this run may have. Only with [`Outcome::Pass`] may
    /// other runs replace or outvote it: then it has passed, or lacks evidence.
    pub fn best_summary(&self) -> Outcome {
        match self.outcome {
            Outcome::Liveness | Outcome::Violation => self.outcome,
            _ if self.worst_finding().is_some() => Outcome::Inconclusive,
            _ => Outcome::Pass,
        }
    }
}

/// Outcomes by severity, the most severe last. [`Outcome::exit_code`] is the exit code of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// No check failed, all faults had an effect, and there was enough traffic. See also [`Verdict::is_allowed_anomaly`].
    Pass,
    /// Stopped by the user, so the record is partial.
    Interrupted,
    /// The checks could not decide.
    Inconclusive,
    /// The run could not be completed: the tool, its environment or the start of the store failed.
    Error,
    /// The store did not recover in time.
    Liveness,
    /// The store violated a safety property.
    Violation,
}

impl Outcome {
    /// Human-readable name.
    pub fn name(self) -> &'static str {
        match self {
            Outcome::Pass => "pass",
            Outcome::Interrupted => "interrupted",
            Outcome::Inconclusive => "inconclusive",
            Outcome::Error => "error",
            Outcome::Liveness => "liveness violation",
            Outcome::Violation => "violation",
        }
    }

    /// Exit code of `chaos` for this outcome.
    pub fn exit_code(self) -> u8 {
        match self {
            Outcome::Pass => 0,
            Outcome::Violation => 1,
            Outcome::Liveness => 3,
            Outcome::Inconclusive => 4,
            Outcome::Error => 5,
            Outcome::Interrupted => 130,
        }
    }
}

/// One check.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Check {
    /// Name, for example `linearizable`, `lost_writes`.
    pub name: String,
    /// The result.
    pub status: CheckStatus,
    /// What was checked and found, as a sentence with numbers.
    pub detail: String,
    /// Proof of a violation.
    pub witness: Option<Witness>,
    /// Proofs of violations of other kinds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further: Vec<Witness>,
    /// If the check is inconclusive about a finding, and not for lack of evidence: its status if that finding were certain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub suspected: Option<CheckStatus>,
    /// What a check that has not passed has found. `detail` and `witness` are its evidence.
    #[serde(default, rename = "finding", skip_serializing_if = "Option::is_none")]
    pub found: Option<Box<Found>>,
}

/// What a check has found. Only its sentence is always known.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Found {
    /// What happened, in one short sentence without a full stop. It quotes no log and no error.
    pub sentence: String,
    /// The fault, or the undone change of a crash state, that led to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// When it began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<crate::Nanos>,
    /// When its deadline began to run, if that was later.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due_from: Option<crate::Nanos>,
    /// The nodes that show it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// If `chaos replay` repeats it from a directory within the run folder, and not from that folder: this directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replay: Option<String>,
    /// The check whose finding has the same cause, and stands for this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follows_from: Option<String>,
}

impl Found {
    /// A finding of which nothing but its sentence is known.
    pub fn new(sentence: impl Into<String>) -> Found {
        Found { sentence: sentence.into(), ..Found::default() }
    }
}

impl Check {
    /// A check without a witness.
    pub fn new(name: &str, status: CheckStatus, detail: String) -> Check {
        let name = name.to_owned();
        Check { name, status, detail, witness: None, further: Vec::new(), suspected: None, found: None }
    }

    /// This check with what it has found.
    #[must_use]
    pub fn with(self, found: Found) -> Check {
        Check { found: Some(Box::new(found)), ..self }
    }

    /// The name and the sentence of the finding, or else the whole detail.
    pub fn headline(&self) -> String {
        format!("{}: {}", self.name, self.found.as_ref().map_or(&self.detail, |found| &found.sentence))
    }

    /// Whether the check accuses the store.
    pub fn has_failed(&self) -> bool {
        matches!(self.status, CheckStatus::Violation | CheckStatus::Liveness)
    }

    /// What the check has found against the store, whether that is certain or in doubt.
    pub fn finding(&self) -> Option<CheckStatus> {
        match self.status {
            CheckStatus::Inconclusive => self.suspected,
            status => self.has_failed().then_some(status),
        }
    }

    /// This check, given a reason `why` its result may be wrong.
    #[must_use]
    pub fn in_doubt(self, why: &str) -> Check {
        Check {
            suspected: self.finding(),
            status: CheckStatus::Inconclusive,
            detail: format!("{}; but {why}", self.detail),
            ..self
        }
    }
}

/// Result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CheckStatus {
    /// The property holds.
    Pass,
    /// A safety property is violated.
    Violation,
    /// A liveness property is violated.
    Liveness,
    /// Undecided, for the reason in `detail`.
    Inconclusive,
    /// Not checked, because the store does not expose the data it needs.
    Skipped,
    /// The property does not hold, and the manual of the store allows that in this run.
    NotPromised,
}

/// A small set of operations that proves a violation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Witness {
    /// The key of the operations.
    pub key: String,
    /// Description of the violation, with nodes, values and times.
    pub sentence: String,
    /// The operations, each as its invocation and, if it completed, its completion.
    pub operations: Vec<(crate::Event, Option<crate::Event>)>,
}
