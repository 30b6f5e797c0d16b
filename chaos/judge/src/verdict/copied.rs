//! A run folder without all facts: one of an earlier release, of a run that was killed, or with a truncated file. Its histories are judged,
//! and the other checks are copied from its verdict.

use analysis::history::is_violation;
use analysis::timeline::{Demands, Judged};
use record::effects::FaultEffect;
use record::{Anomaly, Check, CheckName, CheckStatus, Outcome, RecordError, RunFolder, RunKind, Verdict};
use storefile::guarantees::Allows;

use super::{Judgement, Run, headed, limit_checks};

/// What stands in for the facts that a folder lacks.
#[derive(Default)]
pub struct Incomplete {
    /// The verdict of the run; absent unless the folder is that of a run of `chaos`.
    pub verdict: Option<Verdict>,
    pub anomalies: Vec<Anomaly>,
    /// What the faults did, according to the timeline.
    pub effects: Vec<FaultEffect>,
    /// The checks of histories that need a missing fact too, each with its status if the store fails it.
    pub unfounded: Vec<(CheckName, CheckStatus)>,
    /// The files that are missing or truncated.
    pub cut_files: Vec<&'static str>,
}

impl Incomplete {
    /// The results in a folder, if it is that of a run of `chaos`.
    pub fn of(folder: &RunFolder) -> Result<Incomplete, RecordError> {
        if folder.read_manifest()?.is_none_or(|run| run.kind != RunKind::Chaos) {
            return Ok(Incomplete::default());
        }
        let unfinished = || Verdict {
            outcome: Outcome::Inconclusive,
            reason:
                "the run was killed before its verdict, or files are missing, so only its history was checked"
                    .to_owned(),
            checks: Vec::new(),
        };
        Ok(Incomplete {
            verdict: Some(folder.read_verdict()?.unwrap_or_else(unfinished)),
            anomalies: folder.read_anomalies().unwrap_or_default(),
            ..Incomplete::default()
        })
    }

    fn recorded_checks(&self) -> &[Check] {
        self.verdict.as_ref().map_or(&[], |verdict| &verdict.checks)
    }

    /// The judgement of these checks, and of copies of the others. Its second line names the copies.
    pub fn conclude(
        &self,
        mut checks: Vec<Check>,
        mut anomalies: Vec<Anomaly>,
        coverage: Option<String>,
        demands: &Demands,
    ) -> Judgement {
        let is_founded = |check: &String| self.unfounded.iter().all(|(name, _)| *check != *name);
        checks.retain(|check| is_founded(&check.name));
        anomalies.retain(|anomaly| anomaly.checks.is_empty() || anomaly.checks.iter().any(is_founded));
        let copied = self.copy_missing(&mut checks, &mut anomalies, demands);
        checks.extend(self.cut_files.iter().map(|file| {
            CheckName::Complete.check(CheckStatus::Inconclusive, format!("{file} is missing or truncated"))
        }));
        limit_checks(&mut checks, &mut anomalies, demands.evidence());
        let mut judgement = Judgement::new(checks, anomalies, coverage);
        let Some(recorded) = &self.verdict else {
            return judgement;
        };
        let verdict = &mut judgement.verdict;
        // A run that ended without further checks never got to them.
        let is_unfinished =
            copied.is_empty() || matches!(recorded.outcome, Outcome::Error | Outcome::Interrupted);
        // The errors of the run may explain why the store did not recover.
        let is_excused = (recorded.outcome, verdict.outcome) == (Outcome::Error, Outcome::Liveness);
        if is_excused || (is_unfinished && recorded.outcome > verdict.outcome) {
            (verdict.outcome, verdict.reason) = (recorded.outcome, headed(&recorded.reason));
        }
        if !copied.is_empty() {
            let note = format!(
                "\ncopied from verdict.json, because the folder lacks the facts to judge them: {}",
                copied.join(", ")
            );
            verdict.reason.insert_str(verdict.reason.find('\n').unwrap_or(verdict.reason.len()), &note);
        }
        judgement
    }

    /// Adds the recorded checks that are not among `checks`, and holds their anomalies to the present demands. Returns their names.
    fn copy_missing(
        &self,
        checks: &mut Vec<Check>,
        anomalies: &mut Vec<Anomaly>,
        demands: &Demands,
    ) -> Vec<&str> {
        let is_missing = |check: &&Check| checks.iter().all(|judged| judged.name != check.name);
        let missing: Vec<&Check> = self.recorded_checks().iter().filter(is_missing).collect();
        for &check in &missing {
            let mut status = check.status;
            let anomaly = self.anomalies.iter().find(|anomaly| anomaly.checks.first() == Some(&check.name));
            let unfounded = self.unfounded.iter().find(|(name, _)| check.name == *name);
            if let Some((mut anomaly, name)) = anomaly.cloned().zip(CheckName::parse(&check.name))
                && (name == CheckName::Converges || unfounded.is_some())
                && name != CheckName::Integrity
            {
                let (demand, failure) = match name {
                    CheckName::Converges => (demands.against(Allows::Divergence), CheckStatus::Violation),
                    _ => (
                        demands.source(name),
                        unfounded.map_or(CheckStatus::Violation, |(_, failure)| *failure),
                    ),
                };
                if anomaly.allowed && demand.is_some() {
                    (anomaly.allowed, anomaly.demand, status) = (false, demand, failure);
                }
                anomalies.extend((status != CheckStatus::Liveness).then_some(anomaly));
            }
            checks.push(Check { status, detail: format!("as recorded: {}", check.detail), ..check.clone() });
        }
        anomalies.sort_by_key(|anomaly| anomaly.allowed);
        missing.into_iter().map(|check| check.name.as_str()).collect()
    }
}

/// A run that was killed has no timeline, so the causes of its anomalies are unknown.
pub(super) fn doubt_without_timeline(run: Run<'_>, judged: &mut Judged) {
    let guarantees = run.context.demands.tighten(run.context.guarantees);
    if run.record.samples.is_empty() && guarantees.needs_causes(run.brief.cuts_power) {
        judged.anomalies.clear();
        for check in judged.checks.iter_mut().filter(|check| is_violation(check)) {
            *check =
                check.clone().in_doubt("without a timeline, it is unknown whether the manual allows this");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_that_the_run_has_excused_stays_excused() {
        let outage = CheckName::RecoversWithin.check(CheckStatus::Liveness, "no write for 9 s".to_owned());
        for outcome in [Outcome::Liveness, Outcome::Error] {
            let verdict = Some(Verdict {
                outcome,
                reason: "as printed by the run".to_owned(),
                checks: vec![outage.clone()],
            });
            let incomplete = Incomplete { verdict, ..Incomplete::default() };
            let judgement = incomplete.conclude(Vec::new(), Vec::new(), None, &Demands::default());
            assert_eq!(judgement.verdict.outcome, outcome);
        }
    }
}
