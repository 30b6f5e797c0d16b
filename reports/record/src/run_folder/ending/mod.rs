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
    ($($(#[$attribute:meta])* $kind:ident $name:literal $word:literal,)*) => {
        /// The results of a run.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        pub enum EndingKind {
            $($(#[$attribute])* #[serde(rename = $name)] $kind,)*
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
        }
    };
}

kinds! {
    /// No check has seen an anomaly.
    Pass "pass" "Pass",
    /// The manual of the store allows what was seen.
    AllowedAnomaly "allowed-anomaly" "Allowed anomaly",
    /// The store violated a safety property.
    Violation "violation" "Violation",
    /// The store did not recover in time.
    Liveness "liveness" "Liveness violation",
    /// The checks could not decide.
    Inconclusive "inconclusive" "Inconclusive",
    /// The tool or its environment failed.
    Error "error" "Error",
    /// The user stopped the run.
    Interrupted "interrupted" "Interrupted",
    /// The measurements can be used.
    Valid "valid" "Valid",
    /// The store was the limit.
    Overloaded "overloaded" "Overloaded",
    /// The load generator was the limit.
    GeneratorBound "generator-bound" "Generator-bound",
    /// The results may not be reproducible.
    Noisy "noisy" "Noisy",
    /// The load never reached a steady state.
    Unsteady "unsteady" "Unsteady",
    /// There is too little data.
    TooThin "too-thin" "Too thin",
    /// At least 1 % of the operations failed, of all or of one kind.
    Failures "failures" "Failures",
    /// Reads returned values that were never written.
    ImpossibleValues "impossible-values" "Impossible values",
    /// `--overflow abort` or a threshold ended the load.
    Aborted "aborted" "Aborted",
    /// A threshold does not hold.
    ThresholdFailed "threshold-failed" "Threshold failed",
    /// The record has no result. Also stands for kinds of later versions.
    #[serde(other)]
    NoVerdict "no-verdict" "No verdict",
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
        reason: "The run was interrupted or never checked, so this page does not show whether the store is correct."
            .to_owned(),
        exit_code: None,
    }
}
