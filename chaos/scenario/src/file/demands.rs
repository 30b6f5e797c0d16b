//! What the user demands of a store, whatever its manual allows.

use std::collections::BTreeSet;
use std::path::Path;

use analysis::timeline::Demanded;
use record::{CheckName, EvidenceLevel, Manifest, RunFolder};
use serde_json::json;

use super::parse::Written;
use super::{Checks, LostWrites, Scenario};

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
    /// The checks that the text of a scenario names and turns on. None, if it is not a scenario.
    pub fn named_in(text: &str) -> Demands {
        let named = Written::parse(text).map(|written| written.checks).unwrap_or_default();
        let is_on = [
            named.linearizable == Some(true),
            named.lost_writes == Some(LostWrites::None),
            named.one_leader_per_term == Some(true),
        ];
        let checks = CHECKS.iter().zip(is_on).filter(|(_, is_on)| *is_on);
        Demands { checks: checks.map(|((name, _), _)| *name).collect(), ..Demands::default() }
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

    /// The demands of a scenario file with this text. The copy in a run folder may have every default written out, so its manifest decides.
    pub fn of_file(path: &Path, text: &str) -> Demands {
        let folder = path.parent().filter(|_| path.ends_with(super::SCENARIO_FILE));
        let folder = folder.and_then(|folder| RunFolder::open(Path::new(".").join(folder)).ok());
        let manifest = folder.and_then(|folder| folder.read_manifest().ok().flatten());
        match manifest.filter(|manifest| manifest.configuration["checks"]["demanded"].is_null()) {
            Some(_) => Demands::default(),
            None => Demands::named_in(text),
        }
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

    /// The checks that are on without being demanded. A file must not name them.
    pub(super) fn implied_in(&self, checks: &Checks) -> Vec<CheckName> {
        let all = [
            (CheckName::Linearizable, checks.linearizable),
            (CheckName::LostWrites, checks.lost_writes == LostWrites::None),
            (CheckName::OneLeaderPerTerm, checks.one_leader_per_term),
        ];
        let implied = all.into_iter().filter(|(check, is_on)| *is_on && !self.names(*check));
        implied.map(|(check, _)| check).collect()
    }

    fn names(&self, check: CheckName) -> bool {
        self.checks.contains(&check)
    }
}

impl Scenario {
    /// The scenario with these demands in the place of its own.
    #[must_use]
    pub fn demanding(self, demands: Demands) -> Scenario {
        Scenario { demands, ..self }
    }

    /// The scenario for a run that may judge only by this evidence.
    pub fn judged_by(mut self, evidence: EvidenceLevel) -> Scenario {
        self.demands.evidence = evidence;
        self
    }

    /// The scenario with all demanded checks turned on.
    pub fn with_demanded_checks(mut self) -> Scenario {
        if self.demands.is_strict {
            let checks = &mut self.checks;
            (checks.linearizable, checks.one_leader_per_term) = (true, true);
            checks.lost_writes = LostWrites::None;
        }
        self
    }
}

impl Demanded for Demands {
    fn source(&self, check: CheckName) -> Option<String> {
        let line = CHECKS.iter().find(|(name, _)| *name == check && self.names(check));
        let line = line.map(|(_, line)| format!("`{line}` in the scenario"));
        line.or_else(|| self.is_strict.then(|| "`--strict`".to_owned()))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::file::INCLUDED;

    #[test]
    fn only_checks_that_are_named_and_on_are_demands_also_after_they_were_written() {
        for (checks, expected) in [
            ("", &[][..]),
            ("checks: { converges: 5s, linearizable: false, lost_writes: allow }", &[]),
            ("checks: { lost_writes: none }", &[CheckName::LostWrites]),
            (
                "checks:\n  linearizable: yes\n  lost_writes: none",
                &[CheckName::Linearizable, CheckName::LostWrites],
            ),
        ] {
            let text = format!("name: a\nduration: 5s\n{checks}\n");
            let (scenario, demands) = (Scenario::parse("a.yaml", &text).unwrap(), Demands::named_in(&text));
            assert_eq!(Vec::from_iter(demands.checks.clone()), expected, "{checks}");
            let written = scenario.to_yaml();
            assert_eq!(Demands::named_in(&written), demands, "{written}");
            assert_eq!(Scenario::parse("a.yaml", &written).unwrap(), scenario);
        }
    }

    /// Run folders of all releases hold this text.
    #[test]
    fn a_written_scenario_lacks_only_the_lines_of_checks_that_are_not_demanded() {
        for included in INCLUDED {
            let scenario = Scenario::parse(included.name, included.text).unwrap();
            let mut bytes = Vec::new();
            let mut writer = serde_yaml::Serializer::new(&mut bytes);
            serde_yaml::with::singleton_map_recursive::serialize(&scenario, &mut writer).unwrap();
            drop(writer);
            let mut expected = String::from_utf8(bytes).unwrap();
            for (_, line) in CHECKS {
                expected = expected.replace(&format!("\n  {line}\n"), "\n");
            }
            assert_eq!(scenario.to_yaml(), expected, "{}", included.name);
        }
    }

    /// Built-in scenarios run on every store, with `--target`.
    #[test]
    fn built_in_scenarios_demand_nothing() {
        for included in INCLUDED {
            assert_eq!(Demands::named_in(included.text), Demands::default(), "{}", included.name);
        }
    }
}
