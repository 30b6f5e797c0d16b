//! How a run ended: the word, the reason and the exit code. Commands exit with it, and every output begins with it.
//!
//! `chaos` records it as its verdict, and `loadgen` in the manifest. [`Run::ending`] is the one way to read it.

mod load;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use load::{Circumstances, Stop};

use super::Run;
use crate::Outcome;

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Ending {
    /// The result in a word.
    pub kind: EndingKind,
    /// The reason. Its first line is the headline.
    pub reason: String,
    /// The exit code of the command; absent if the run was killed, or has not ended yet.
    pub exit_code: Option<u8>,
}

macro_rules! kinds {
    ($($(#[$attribute:meta])* $kind:ident $name:literal $word:literal: $meaning:literal,)*) => {
        /// The results of a run.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        pub enum EndingKind {
            $(#[doc = $meaning] $(#[$attribute])* #[serde(rename = $name)] $kind,)*
        }

        impl EndingKind {
            /// All kinds.
            pub const ALL: &[EndingKind] = &[$(EndingKind::$kind,)*];

            /// The name for programs. Never change one.
            pub const fn name(self) -> &'static str {
                match self { $(EndingKind::$kind => $name,)* }
            }

            /// The word for people.
            pub const fn word(self) -> &'static str {
                match self { $(EndingKind::$kind => $word,)* }
            }

            /// What follows from it. Pages and `chaos explain` show it.
            pub const fn meaning(self) -> &'static str {
                match self { $(EndingKind::$kind => $meaning,)* }
            }
        }
    };
}

kinds! {
    Pass "pass" "Pass": "No check has seen an anomaly. With other faults, or the same ones at other moments, a check may still fail.",
    AllowedAnomaly "allowed-anomaly" "Allowed anomaly": "The store lost a write or returned an old value, and its own manual allows that. `--strict` fails such a run.",
    Violation "violation" "Violation": "The store gave an answer that its guarantees forbid.",
    Liveness "liveness" "Liveness violation": "The store did not serve in time, or a node crashed.",
    Inconclusive "inconclusive" "Inconclusive": "The run shows too little for a pass, and nothing that accuses the store.",
    Error "error" "Error": "The tool, its environment or the start of the store failed.",
    Interrupted "interrupted" "Interrupted": "The run was stopped by Ctrl-C or a signal.",
    Valid "valid" "Valid": "The numbers describe this store, on its hardware, under this load.",
    Overloaded "overloaded" "Overloaded": "The store cannot keep up with this load. The numbers show what its users would notice.",
    GeneratorBound "generator-bound" "Generator-bound": "The load generator was the limit, so the numbers say little about the store.",
    Noisy "noisy" "Noisy": "Another run may give quite different numbers. Repeat it before you draw a conclusion.",
    Unsteady "unsteady" "Unsteady": "Operations waited longer and longer, so a longer run would give worse numbers.",
    TooThin "too-thin" "Too thin": "The numbers may be chance. Repeat the run for longer, or with more operations.",
    Failures "failures" "Failures": "At least 1 % of the operations failed, of all or of one kind. The latencies are those of the others.",
    ImpossibleValues "impossible-values" "Impossible values": "Reads returned values that were never written.",
    Aborted "aborted" "Aborted": "`--overflow abort` or a threshold ended the load, so the numbers may look better than the store is.",
    ThresholdFailed "threshold-failed" "Threshold failed": "A threshold does not hold.",
    Worse "worse" "Worse": "The new build is slower than its base, needs more CPU time, or fails more often.",
    Undecided "undecided" "Undecided": "The trials neither show nor rule out that the new build is worse. That is no pass.",
    #[serde(other)]
    NoVerdict "no-verdict" "No verdict": "The record has no result, or one of a later version.",
}

impl Ending {
    /// The ending of a run of `chaos`.
    pub fn of_outcome(outcome: Outcome, is_allowed_anomaly: bool, reason: &str) -> Ending {
        let kind = match outcome {
            Outcome::Pass if is_allowed_anomaly => EndingKind::AllowedAnomaly,
            Outcome::Pass => EndingKind::Pass,
            Outcome::Violation => EndingKind::Violation,
            Outcome::Liveness => EndingKind::Liveness,
            Outcome::Inconclusive => EndingKind::Inconclusive,
            Outcome::Error => EndingKind::Error,
            Outcome::Interrupted => EndingKind::Interrupted,
        };
        Ending::new(kind, reason, outcome.exit_code())
    }

    /// An ending with a known exit code.
    pub fn new(kind: EndingKind, reason: impl Into<String>, exit_code: u8) -> Ending {
        Ending { kind, reason: reason.into(), exit_code: Some(exit_code) }
    }

    /// Whether nothing speaks against the run.
    pub fn is_good(&self) -> bool {
        matches!(self.kind, EndingKind::Pass | EndingKind::Valid) && !self.has_failed()
    }

    /// Whether the numbers of the run would mislead without its ending.
    pub fn has_failed(&self) -> bool {
        self.exit_code != Some(0) || self.kind == EndingKind::Failures
    }

    /// The first line of the reason.
    pub fn headline(&self) -> &str {
        self.reason.lines().next().unwrap_or_default()
    }
}

impl std::fmt::Display for Ending {
    /// One line, such as `aborted: …`.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.kind.word().to_lowercase(), self.headline())
    }
}

impl Run {
    /// How the run ended. Where that was not recorded, it follows from the rest of the record.
    pub fn ending(&self) -> Ending {
        let manifest = self.manifest.as_ref();
        if let Some(verdict) = &self.verdict {
            Ending::of_outcome(verdict.outcome, verdict.is_allowed_anomaly(), &verdict.reason)
        } else if let Some(recorded) = manifest.and_then(|manifest| manifest.ending.clone()) {
            recorded
        } else if let Some(load) = &self.load {
            let circumstances = manifest.map(|manifest| Circumstances::of_record(manifest, load));
            let ending = Ending::of_load(load, &circumstances.unwrap_or_default());
            match manifest.map(|manifest| manifest.kind) {
                // It was killed before it was judged, so a valid load says nothing.
                Some(super::RunKind::Chaos) if !ending.has_failed() => no_verdict(),
                _ => ending,
            }
        } else {
            no_verdict()
        }
    }
}

fn no_verdict() -> Ending {
    Ending {
        kind: EndingKind::NoVerdict,
        reason: "The run was interrupted or never checked, so its record does not show whether the store is correct."
            .to_owned(),
        exit_code: None,
    }
}
