//! The runs of the scenarios on a build, and what an allowed anomaly means for a gate.

use std::path::{Path, PathBuf};

use record::{CheckStatus, Ending, Outcome, RecordError, RunFolder, Suite};
use serde::Serialize;

/// A run of a scenario.
#[derive(Debug, Serialize)]
pub struct ScenarioRun {
    pub scenario: String,
    #[serde(serialize_with = "super::lossy")]
    pub folder: PathBuf,
    pub ending: Ending,
    #[serde(skip)]
    pub(super) outcome: Outcome,
    /// The checks that have found what the manual of the store allows. Only a pass has any.
    #[serde(skip)]
    pub(super) anomalies: Vec<String>,
}

impl ScenarioRun {
    /// `checks` are those that have found something.
    pub(super) fn new(
        scenario: &str,
        folder: PathBuf,
        outcome: Outcome,
        reason: &str,
        checks: Vec<String>,
    ) -> ScenarioRun {
        let anomalies = if outcome == Outcome::Pass { checks } else { Vec::new() };
        let ending = Ending::of_outcome(outcome, !anomalies.is_empty(), reason);
        ScenarioRun { scenario: scenario.to_owned(), folder, ending, outcome, anomalies }
    }

    /// What `chaos run` has left in `out`: a suite, or one run, which gets this name.
    pub(super) fn read_all(out: &Path, name: &str) -> Result<Vec<ScenarioRun>, RecordError> {
        if let Some(suite) = Suite::read(out)? {
            return Ok(Vec::from_iter(suite.runs.iter().map(|run| {
                let checks = run.findings.iter().map(|finding| finding.check.clone()).collect();
                ScenarioRun::new(&run.scenario, out.join(&run.folder), run.outcome, &run.reason, checks)
            })));
        }
        let verdict = RunFolder::open(out).ok().and_then(|run| run.read_verdict().ok()?);
        Ok(Vec::from_iter(verdict.map(|verdict| {
            let allowed = verdict.checks.iter().filter(|check| check.status == CheckStatus::NotPromised);
            let checks = allowed.map(|check| check.name.clone()).collect();
            ScenarioRun::new(name, out.to_owned(), verdict.outcome, &verdict.reason, checks)
        })))
    }

    /// An allowed anomaly is a pass only if the base has shown the same in that scenario. It is no failure either: one run of the base
    /// does not show that it cannot have the anomaly.
    pub(super) fn against(self, of_base: &[ScenarioRun]) -> ScenarioRun {
        let is_shown = |check: &String| {
            of_base.iter().any(|base| base.scenario == self.scenario && base.anomalies.contains(check))
        };
        if self.anomalies.iter().all(is_shown) {
            return self;
        }
        let reason = format!("an allowed anomaly that the base has not shown: {}", self.ending.reason);
        ScenarioRun::new(&self.scenario, self.folder, Outcome::Inconclusive, &reason, Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use record::EndingKind::{AllowedAnomaly, Inconclusive, Pass, Violation};

    use super::*;

    fn run(scenario: &str, outcome: Outcome, checks: &str) -> ScenarioRun {
        let checks = checks.split_whitespace().map(str::to_owned).collect();
        ScenarioRun::new(scenario, PathBuf::new(), outcome, "its reason", checks)
    }

    #[test]
    fn only_the_same_anomaly_of_the_base_in_the_same_scenario_covers_one() {
        let pass = |checks| run("kill", Outcome::Pass, checks);
        for (new, base, kind, code) in [
            (pass(""), pass("lost_writes"), Pass, 0),
            (pass("lost_writes"), pass("lost_writes"), AllowedAnomaly, 0),
            (pass("lost_writes"), pass("stale_reads lost_writes"), AllowedAnomaly, 0),
            (pass("lost_writes"), pass(""), Inconclusive, 4),
            (pass("lost_writes"), pass("stale_reads"), Inconclusive, 4),
            (pass("stale_reads lost_writes"), pass("stale_reads"), Inconclusive, 4),
            (pass("lost_writes"), run("pause", Outcome::Pass, "lost_writes"), Inconclusive, 4),
            (pass("lost_writes"), run("kill", Outcome::Inconclusive, "lost_writes"), Inconclusive, 4),
            (run("kill", Outcome::Violation, "lost_writes"), pass(""), Violation, 1),
        ] {
            let case = format!("{new:?} against {base:?}");
            let ending = new.against(&[base]).ending;
            assert_eq!((ending.kind, ending.exit_code), (kind, Some(code)), "{case}");
        }
    }
}
