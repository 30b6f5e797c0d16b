//! The checks that a scenario demands by naming them.

use std::path::Path;

use analysis::timeline::Demands;
use record::{CheckName, EvidenceLevel, RunFolder};

use super::parse::Written;
use super::{LostWrites, Scenario};

impl Scenario {
    /// The checks that the text of a scenario names and turns on. None, if it is not a scenario.
    pub fn demands_in(text: &str) -> Demands {
        let named = Written::parse(text).map(|written| written.checks).unwrap_or_default();
        let (linearizable, one_leader) =
            (named.linearizable == Some(true), named.one_leader_per_term == Some(true));
        Demands::of(turned_on(linearizable, named.lost_writes, one_leader))
    }

    /// The demands of a scenario file with this text. The copy in a run folder may have every default written out, so its manifest decides.
    pub fn demands_of_file(path: &Path, text: &str) -> Demands {
        let folder = path.parent().filter(|_| path.ends_with(super::SCENARIO_FILE));
        let folder = folder.and_then(|folder| RunFolder::open(Path::new(".").join(folder)).ok());
        let manifest = folder.and_then(|folder| folder.read_manifest().ok().flatten());
        match manifest.filter(|manifest| manifest.configuration["checks"]["demanded"].is_null()) {
            Some(_) => Demands::default(),
            None => Scenario::demands_in(text),
        }
    }

    /// The checks that are on without being demanded. A file must not name them.
    pub(super) fn implied_checks(&self) -> impl Iterator<Item = CheckName> {
        let checks = &self.checks;
        let on = turned_on(checks.linearizable, Some(checks.lost_writes), checks.one_leader_per_term);
        on.filter(|check| !self.demands.names(*check))
    }

    /// The scenario with these demands in the place of its own.
    #[must_use]
    pub fn demanding(self, demands: Demands) -> Scenario {
        Scenario { demands, ..self }
    }

    /// The scenario for a run that may judge only by this evidence.
    pub fn judged_by(mut self, evidence: EvidenceLevel) -> Scenario {
        self.demands = self.demands.with_evidence(evidence);
        self
    }

    /// The scenario with all demanded checks turned on.
    pub fn with_demanded_checks(mut self) -> Scenario {
        if self.demands.is_strict() {
            let checks = &mut self.checks;
            (checks.linearizable, checks.one_leader_per_term) = (true, true);
            checks.lost_writes = LostWrites::None;
        }
        self
    }
}

fn turned_on(
    linearizable: bool,
    lost_writes: Option<LostWrites>,
    one_leader: bool,
) -> impl Iterator<Item = CheckName> {
    let all = [
        (CheckName::Linearizable, linearizable),
        (CheckName::LostWrites, lost_writes == Some(LostWrites::None)),
        (CheckName::OneLeaderPerTerm, one_leader),
    ];
    all.into_iter().filter_map(|(check, is_on)| is_on.then_some(check))
}

#[cfg(test)]
mod tests {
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
            let (scenario, demands) =
                (Scenario::parse("a.yaml", &text).unwrap(), Scenario::demands_in(&text));
            assert_eq!(demands, Demands::of(expected.iter().copied()), "{checks}");
            let written = scenario.to_yaml();
            assert_eq!(Scenario::demands_in(&written), demands, "{written}");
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
            for line in ["linearizable: true", "lost_writes: none", "one_leader_per_term: true"] {
                expected = expected.replace(&format!("\n  {line}\n"), "\n");
            }
            assert_eq!(scenario.to_yaml(), expected, "{}", included.name);
        }
    }

    /// Built-in scenarios run on every store, with `--target`.
    #[test]
    fn built_in_scenarios_demand_nothing() {
        for included in INCLUDED {
            assert_eq!(Scenario::demands_in(included.text), Demands::default(), "{}", included.name);
        }
    }
}
