//! The outcome of a run and its reason: a headline, and a line for each further statement.

use std::collections::BTreeSet;

use analysis::history::undecided_loss;
use checker::findings::{self, follows};
use record::{Anomaly, AnomalyKind, Check, CheckName, CheckStatus, EvidenceLevel, Outcome, Verdict};

/// The most characters in the first line of a reason.
const HEADLINE_MAX: usize = 120;
/// The most characters of an error that is its own headline, if it has several clauses.
const CLAUSE_MAX: usize = 80;

/// A sentence of up to so many bytes fits into a headline after a loss.
const BESIDE_LOSS_MAX: usize = 40;

/// A verdict, and the anomalies behind it.
#[derive(Debug)]
pub struct Judgement {
    pub verdict: Verdict,
    pub anomalies: Vec<Anomaly>,
}

impl Judgement {
    /// `coverage` says which writes a pass covers, if the history was checked for lost writes.
    pub fn new(checks: Vec<Check>, mut anomalies: Vec<Anomaly>, coverage: Option<String>) -> Judgement {
        let mut verdict = checker::verdict(checks);
        let is_checked =
            |check: &Check| check.name == CheckName::LostWrites && check.status == CheckStatus::Pass;
        let coverage = coverage.filter(|_| verdict.checks.iter().any(is_checked));
        let excused = verdict.checks.iter().find(|check| check.status == CheckStatus::NotPromised);
        let first = anomalies.first();
        let lines = match (verdict.outcome, excused) {
            (Outcome::Violation, _) => {
                first.filter(|first| !first.allowed).map(|first| vec![first.headline()])
            }
            (Outcome::Pass, Some(check)) => {
                let headline = first.map_or_else(|| findings::reason(check), Anomaly::headline);
                // After a failover or a crash, writes may have been lost that were overwritten later.
                let coverage = coverage.filter(|_| first.is_some_and(|first| first.cause.is_none()));
                Some(
                    [headline]
                        .into_iter()
                        .chain(coverage.map(|coverage| format!("final reads: {coverage}")))
                        .collect(),
                )
            }
            (Outcome::Pass, None) => coverage.map(|coverage| vec![coverage, verdict.reason.clone()]),
            _ => None,
        };
        if let Some(lines) = lines {
            verdict.reason = lines.join("\n");
        }
        // The online check has only seen the same anomaly a little earlier.
        if let Some(first) = anomalies.first_mut().filter(|first| !first.allowed) {
            let online = verdict.checks.iter().find(|check| check.name == CheckName::Online);
            first.checks.extend(
                online.filter(|check| check.status == CheckStatus::Violation).map(|check| check.name.clone()),
            );
        }
        Judgement { verdict, anomalies }
    }

    /// Puts lost writes into the first line, whatever else has decided the outcome. Only a violation comes before an inconclusive loss.
    pub fn lead_with_loss(&mut self) {
        let is_loss = |one: &&Anomaly| {
            matches!(
                one.kind,
                AnomalyKind::LostWrites | AnomalyKind::ReadsOfLostWrites | AnomalyKind::LostAppends
            )
        };
        let Some(loss) = self.anomalies.iter().find(is_loss) else {
            return self.tell_undecided_loss();
        };
        let (headline, verdict) = (loss.headline(), &mut self.verdict);
        if verdict.reason.starts_with(&headline) {
            return;
        }
        let first = |status| {
            let alike = verdict.checks.iter().filter(|check| check.status == status);
            alike.min_by_key(|check| follows(check).is_some()).map_or("a check", |check| &check.name)
        };
        let besides = match verdict.outcome {
            Outcome::Violation => format!("{} failed", first(CheckStatus::Violation)),
            Outcome::Liveness => format!("{} failed", first(CheckStatus::Liveness)),
            Outcome::Inconclusive => {
                let name = first(CheckStatus::Inconclusive);
                // In a drill, its sentence names the try.
                let found = verdict
                    .checks
                    .iter()
                    .find(|check| check.name == name && check.name == CheckName::FaultsEffective)
                    .and_then(|check| check.found.as_ref());
                let short =
                    found.map(|found| &found.sentence).filter(|sentence| sentence.len() <= BESIDE_LOSS_MAX);
                short.cloned().unwrap_or_else(|| format!("{name} is undecided"))
            }
            Outcome::Error => "the run had an error".to_owned(),
            Outcome::Interrupted => "the run ended early".to_owned(),
            Outcome::Pass => "another anomaly".to_owned(),
        };
        let allowed = if loss.allowed { " (allowed)" } else { "" };
        verdict.reason = format!("{headline}{allowed}, and {besides}\n{}", verdict.reason);
    }

    fn tell_undecided_loss(&mut self) {
        let Verdict { outcome, reason, checks } = &mut self.verdict;
        let Some(loss) = undecided_loss(checks) else { return };
        let sentence = loss.found.as_ref().map_or(&loss.detail, |found| &found.sentence);
        let detail = if reason.contains(&loss.detail) { String::new() } else { format!("\n{}", loss.detail) };
        let end_of_headline = reason.find('\n').unwrap_or(reason.len());
        if *outcome == Outcome::Violation {
            reason.push_str(&detail);
        } else if reason[..end_of_headline].ends_with(sentence.as_str()) {
            reason.insert_str(end_of_headline, &detail);
        } else {
            *reason = format!("{sentence}{detail}\n{reason}");
        }
    }

    /// Gives an error, or a first line that ends with a long list, a headline.
    pub(super) fn head(&mut self) {
        if self.verdict.outcome == Outcome::Error || is_too_long(&self.verdict.reason) {
            self.verdict.reason = headed(&self.verdict.reason);
        }
    }

    /// Adds a line to the reason. Notes stay behind all other lines.
    pub fn state(&mut self, line: &str) {
        let reason = &mut self.verdict.reason;
        let first_note = reason.find("\nnote: ").filter(|_| !line.starts_with("note: "));
        let at = first_note.unwrap_or(reason.len());
        reason.insert_str(at, &format!("\n{line}"));
    }

    /// Says if not all evidence was used.
    pub fn name_evidence(&mut self, level: EvidenceLevel) {
        let what = match level {
            EvidenceLevel::History => "the values that clients saw",
            EvidenceLevel::Service => "the values that clients saw, and whether the nodes served",
            EvidenceLevel::All => return,
        };
        self.state(&format!("evidence: {level} (only {what})"));
    }

    /// Notes that the store is not at fault if only stale reads can have been found, and the scenario asked for serializable reads.
    pub(crate) fn explain_reads(&mut self, are_asked_for: bool) {
        let mut violated = self.verdict.checks.iter().filter(|check| check.status == CheckStatus::Violation);
        let see_stale_reads = [CheckName::Linearizable, CheckName::IndexOrder, CheckName::Online];
        let are_stale_reads = violated.all(|check| see_stale_reads.iter().any(|name| check.name == *name));
        let is_stale = |first: &&mut Anomaly| first.kind == AnomalyKind::StaleReads && !first.allowed;
        if let Some(first) = self.anomalies.first_mut().filter(is_stale)
            && first.demand.is_none()
            && are_asked_for
            && are_stale_reads
        {
            first.guarantee = None;
            self.state("`reads: serializable` allows stale reads, so this is no fault of the store");
        }
    }

    /// Adds errors of the run. If they may explain an outage, a liveness violation becomes an error: a store behind a dead proxy or on a
    /// full disk cannot recover.
    pub(super) fn report_errors(&mut self, errors: &[String], explain_outage: bool) {
        if errors.is_empty() {
            return;
        }
        let verdict = &mut self.verdict;
        let (errors, found) = (distinct(errors), std::mem::take(&mut verdict.reason));
        (verdict.outcome, verdict.reason) = match verdict.outcome {
            Outcome::Liveness if explain_outage => {
                (Outcome::Error, format!("{}\nthis may explain: {found}", errors.join("\n")))
            }
            outcome if outcome < Outcome::Error => (Outcome::Error, errors.join("\n")),
            outcome => (outcome, format!("{found}\nalso: {}", errors.join("\nalso: "))),
        };
    }

    /// Makes the outcome an error. The task that has panicked may have been a proxy, a client or the recorder, so no finding is certain.
    pub(super) fn report_panic(&mut self, panic: &crate::facts::Panic) {
        let verdict = &mut self.verdict;
        verdict.reason = if verdict.outcome < Outcome::Error {
            panic.to_string()
        } else {
            format!("{panic}\nthis may explain: {}", verdict.reason)
        };
        verdict.outcome = Outcome::Error;
    }
}

/// A reason with a short first line. An error is only a text, so a long one gets its first clause as a line before it.
pub fn headed(reason: &str) -> String {
    let first = reason.lines().next().unwrap_or_default();
    let Some((end, _)) = first.char_indices().nth(CLAUSE_MAX) else {
        return reason.to_owned();
    };
    let start = &first[..end];
    let mut clauses = start.match_indices("; ").chain(start.rmatch_indices(": ")).map(|(at, _)| &start[..at]);
    let is_whole = |clause: &&str| {
        let count = |mark: char| clause.matches(mark).count();
        clause.contains(' ') && count('`').is_multiple_of(2) && count('(') == count(')')
    };
    let fixed = is_too_long(reason).then_some("the run could not be completed");
    clauses
        .find(is_whole)
        .or(fixed)
        .map_or_else(|| reason.to_owned(), |headline| format!("{headline}\n{reason}"))
}

fn is_too_long(reason: &str) -> bool {
    reason.lines().next().is_some_and(|first| first.chars().count() > HEADLINE_MAX)
}

/// Each error once: a lost host causes the same one again and again.
pub(super) fn distinct(errors: &[String]) -> Vec<&str> {
    let mut seen = BTreeSet::new();
    errors.iter().map(String::as_str).filter(|error| seen.insert(*error)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_come_after_the_evidence() {
        let mut judgement = Judgement::new(Vec::new(), Vec::new(), None);
        judgement.verdict.reason = "lost".to_owned();
        for line in ["note: a", "k9 has v1", "note: b", "the last sync"] {
            judgement.state(line);
        }
        assert_eq!(judgement.verdict.reason, "lost\nk9 has v1\nthe last sync\nnote: a\nnote: b");
    }
}
