//! What the user demands of a store, whatever its manual allows.

use std::collections::BTreeSet;

use record::{CheckName, EvidenceLevel, Manifest};
use serde_json::json;
use storefile::guarantees::{Allows, Guarantees};

/// The checks that a manual may excuse, each with its line in a scenario that demands it.
const CHECKS: [(CheckName, &str); 3] = [
    (CheckName::Linearizable, "linearizable: true"),
    (CheckName::LostWrites, "lost_writes: none"),
    (CheckName::OneLeaderPerTerm, "one_leader_per_term: true"),
];
/// Stands for `--strict` in a manifest.
const ALL: &str = "all";

/// The checks that fail a run even if the manual of the store allows what they find. By default there are none. Also the evidence that a
/// run may judge by: by default, all of it.
///
/// A check that a scenario file names is a demand.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Demands {
    checks: BTreeSet<CheckName>,
    is_strict: bool,
    evidence: EvidenceLevel,
}

impl Demands {
    /// The demands of a scenario that names these checks.
    pub fn of(checks: impl IntoIterator<Item = CheckName>) -> Demands {
        Demands { checks: checks.into_iter().collect(), ..Demands::default() }
    }

    /// With `is_strict`, all checks are demanded.
    #[must_use]
    pub fn or_strict(mut self, is_strict: bool) -> Demands {
        self.is_strict |= is_strict;
        self
    }

    /// These demands with the checks that another scenario names, in the place of their own.
    pub fn naming(mut self, other: &Demands) -> Demands {
        self.checks.clone_from(&other.checks);
        self
    }

    /// Limits the evidence that a run may judge by.
    pub fn with_evidence(mut self, evidence: EvidenceLevel) -> Demands {
        self.evidence = evidence;
        self
    }

    pub fn evidence(&self) -> EvidenceLevel {
        self.evidence
    }

    /// The demands of a recorded run. Runs of version 0.1.0 have none.
    pub fn recorded(manifest: &Manifest) -> Demands {
        let names = manifest.configuration["checks"]["demanded"].as_array();
        let has = |name: &str| names.is_some_and(|names| names.contains(&json!(name)));
        let evidence = manifest.configuration["checks"]["evidence"].as_str();
        Demands {
            evidence: evidence.and_then(EvidenceLevel::parse).unwrap_or_default(),
            checks: CHECKS.map(|(name, _)| name).into_iter().filter(|name| has(name.as_str())).collect(),
            is_strict: has(ALL),
        }
    }

    pub fn record(&self, manifest: &mut Manifest) {
        let names: Vec<&str> =
            self.checks.iter().map(|name| name.as_str()).chain(self.is_strict.then_some(ALL)).collect();
        manifest.configuration["checks"]["demanded"] = json!(names);
        manifest.configuration["checks"]["evidence"] = json!(self.evidence.as_str());
    }

    pub fn names(&self, check: CheckName) -> bool {
        self.checks.contains(&check)
    }

    pub fn is_strict(&self) -> bool {
        self.is_strict
    }

    /// The option or setting that demands a check, as the user wrote it.
    pub fn source(&self, check: CheckName) -> Option<String> {
        let line = CHECKS.iter().find(|(name, _)| *name == check && self.names(check));
        let line = line.map(|(_, line)| format!("`{line}` in the scenario"));
        line.or_else(|| self.is_strict.then(|| "`--strict`".to_owned()))
    }

    /// The demand that forbids an anomaly, if any. Every anomaly contradicts linearizability.
    pub fn against(&self, allows: Allows) -> Option<String> {
        let loss = self.source(CheckName::LostWrites).filter(|_| allows.is_loss());
        loss.or_else(|| self.source(CheckName::Linearizable))
    }

    /// The guarantees without the allowances that are forbidden.
    pub fn tighten(&self, guarantees: &Guarantees) -> Guarantees {
        let mut guarantees = guarantees.clone();
        guarantees.allowances.retain(|allowance| self.against(allowance.allows).is_none());
        guarantees
    }
}
