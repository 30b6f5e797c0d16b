//! A whole verdict without its figures and sentences, in one line: `allowed-anomaly allowed(lost-writes) lost_writes=not-promised`.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use record::{Anomaly, AnomalyKind, CheckName, CheckStatus, Outcome, Verdict};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

const ALLOWED_ANOMALY: &str = "allowed-anomaly";

/// What is compared of a verdict.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Signature {
    outcome: String,
    /// `allowed(KIND)` or `forbidden(KIND)` for each anomaly, and `CHECK=STATUS` for each check that was run and has not passed.
    terms: BTreeSet<String>,
}

/// An expected signature. A term that ends with `?` may be absent.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Pattern {
    required: Signature,
    optional: BTreeSet<String>,
}

impl Signature {
    pub(crate) fn of(verdict: &Verdict, anomalies: &[Anomaly]) -> Signature {
        let checks = verdict.checks.iter().filter(|check| is_listed(check.status));
        let checks = checks.map(|check| format!("{}={}", check.name, word(check.status)));
        let anomalies = anomalies.iter().map(|anomaly| {
            let judgement = if anomaly.allowed { "allowed" } else { "forbidden" };
            format!("{judgement}({})", word(anomaly.kind))
        });
        Signature {
            outcome: if verdict.is_allowed_anomaly() {
                ALLOWED_ANOMALY.to_owned()
            } else {
                word(verdict.outcome)
            },
            terms: checks.chain(anomalies).collect(),
        }
    }

    /// An allowed anomaly is a pass.
    pub(crate) fn outcome(&self) -> Outcome {
        Outcome::deserialize(serde_json::json!(self.outcome)).unwrap_or(Outcome::Pass)
    }

    /// The terms that accuse the store.
    pub(super) fn accusations(&self) -> impl Iterator<Item = &String> {
        self.terms.iter().filter(|term| is_accusation(term))
    }

    /// Whether nothing at all was found or left undecided.
    pub(crate) fn is_pass(&self) -> bool {
        Pattern::pass().matches(self)
    }
}

impl Pattern {
    pub(crate) fn pass() -> Pattern {
        Pattern::bare(word(Outcome::Pass))
    }

    pub(crate) fn outcome(&self) -> Outcome {
        self.required.outcome()
    }

    pub(crate) fn matches(&self, seen: &Signature) -> bool {
        let Signature { outcome, terms } = &self.required;
        seen.outcome == *outcome
            && seen.terms.is_superset(terms)
            && seen.terms.difference(terms).all(|term| self.optional.contains(term))
    }

    fn bare(outcome: String) -> Pattern {
        let terms = BTreeSet::new();
        Pattern { required: Signature { outcome, terms }, optional: BTreeSet::new() }
    }
}

impl FromStr for Pattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Pattern, String> {
        let mut words = text.split_whitespace();
        let outcome = words.next().unwrap_or_default();
        if outcome != ALLOWED_ANOMALY
            && named::<Outcome>(outcome).is_none_or(|outcome| outcome == Outcome::Interrupted)
        {
            return Err(format!(
                "`{outcome}` is no outcome; begin with pass, {ALLOWED_ANOMALY}, inconclusive, liveness, violation or error"
            ));
        }
        let mut pattern = Pattern::bare(outcome.to_owned());
        for term in words {
            let (term, terms) = match term.strip_suffix('?') {
                Some(term) => (term, &mut pattern.optional),
                None => (term, &mut pattern.required.terms),
            };
            if !is_term(term) {
                return Err(format!(
                    "`{term}` is neither a failed check, such as `catches_up=liveness`, nor an anomaly, such as \
                     `allowed(lost-writes)`; copy the verdict from the line of its cell"
                ));
            }
            terms.insert(term.to_owned());
        }
        Ok(pattern)
    }
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.outcome)?;
        let (checks, anomalies): (Vec<_>, Vec<_>) = self.terms.iter().partition(|term| term.contains('='));
        anomalies.iter().chain(&checks).try_for_each(|term| write!(f, " {term}"))
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.required)?;
        self.optional.iter().try_for_each(|term| write!(f, " {term}?"))
    }
}

fn is_listed(status: CheckStatus) -> bool {
    !matches!(status, CheckStatus::Pass | CheckStatus::Skipped)
}

/// Whether a text is a term that accuses the store.
pub(super) fn is_accusation(term: &str) -> bool {
    let has_failed = |status| matches!(named(status), Some(CheckStatus::Violation | CheckStatus::Liveness));
    is_term(term)
        && term.split_once('=').map_or(term.starts_with("forbidden"), |(_, status)| has_failed(status))
}

fn is_term(term: &str) -> bool {
    match (term.split_once('='), term.split_once('(')) {
        (Some((check, status)), _) => {
            CheckName::parse(check).is_some() && named(status).is_some_and(is_listed)
        }
        (_, Some(("allowed" | "forbidden", kind))) => {
            kind.strip_suffix(')').and_then(named::<AnomalyKind>).is_some()
        }
        _ => false,
    }
}

/// The name of a variant in `verdict.json`.
fn word(variant: impl Serialize) -> String {
    let name = serde_json::to_value(variant).and_then(serde_json::from_value);
    name.expect("a variant without fields is a string")
}

/// The variant with this very name: [`AnomalyKind`] reads any unknown name as one of its variants.
fn named<T: Serialize + DeserializeOwned>(name: &str) -> Option<T> {
    serde_json::from_value(name.into()).ok().filter(|variant: &T| word(variant) == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Signature {
        pub fn written(text: &str) -> Signature {
            text.parse::<Pattern>().unwrap().required
        }
    }

    #[test]
    fn a_printed_signature_is_the_pattern_of_its_verdict() {
        let verdict = checker::verdict(vec![
            CheckName::LostWrites.check(CheckStatus::NotPromised, String::new()),
            CheckName::Traffic.check(CheckStatus::Pass, String::new()),
            CheckName::Scans.check(CheckStatus::Skipped, String::new()),
        ]);
        let mut loss = Anomaly::new(AnomalyKind::LostWrites, (1, 2), None);
        loss.allowed = true;
        let seen = Signature::of(&verdict, &[loss]);
        assert_eq!(seen.to_string(), "allowed-anomaly allowed(lost-writes) lost_writes=not-promised");
        assert!(seen.to_string().parse::<Pattern>().unwrap().matches(&seen) && !seen.is_pass());
    }

    #[test]
    fn every_part_of_a_verdict_has_to_match() {
        let pattern: Pattern =
            "liveness allowed(lost-writes) converges=liveness catches_up=liveness?".parse().unwrap();
        for (seen, is_match) in [
            ("liveness converges=liveness allowed(lost-writes)", true),
            ("liveness allowed(lost-writes) converges=liveness catches_up=liveness", true),
            ("liveness allowed(lost-writes) converges=liveness catches_up=inconclusive", false),
            ("liveness allowed(lost-writes) converges=liveness traffic=inconclusive", false),
            ("liveness allowed(lost-writes) catches_up=liveness", false),
            ("liveness allowed(stale-reads) converges=liveness", false),
            ("liveness forbidden(lost-writes) converges=liveness", false),
            ("violation allowed(lost-writes) converges=liveness", false),
            ("pass", false),
        ] {
            assert_eq!(pattern.matches(&Signature::written(seen)), is_match, "{seen}");
        }
    }

    #[test]
    fn a_misspelt_pattern_is_refused() {
        for wrong in [
            "",
            "PASS",
            "interrupted",
            "liveness catchs_up=liveness",
            "pass traffic=pass",
            "violation forbidden(loss)?",
        ] {
            assert!(wrong.parse::<Pattern>().is_err(), "{wrong}");
        }
    }
}
