//! The verdict of a run, in the same words on every page, list, summary and export.

use record::{
    CheckName, CheckStatus, Counts, Load, LoadVerdict, LoopKind, Operation, OperationLoad, Outcome, Run,
    format,
};

use super::{Course, ExplainCommand, Finding, JudgedRun, Shortened};

/// The word for a run that only passes because the manual of the store allows what was found.
pub(crate) const ALLOWED_ANOMALY: &str = "Allowed anomaly";

/// Colour of a headline. An icon and a word always say the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tone {
    Good,
    /// An anomaly that the manual of the store allows.
    Allowed,
    Warning,
    Bad,
    Neutral,
}

/// The verdict at the top.
#[derive(Debug)]
pub(crate) struct Headline {
    pub(crate) tone: Tone,
    pub(crate) word: &'static str,
    /// The machine-readable name. Never change one.
    pub(crate) name: &'static str,
    pub(crate) reason: String,
}

impl Headline {
    fn new(tone: Tone, word: &'static str, name: &'static str, reason: impl Into<String>) -> Headline {
        Headline {
            tone,
            word,
            name,
            reason: reason.into(),
        }
    }

    pub(super) fn of_outcome(outcome: Outcome, is_allowed_anomaly: bool, reason: &str) -> Headline {
        let (tone, word, name) = match outcome {
            Outcome::Pass if is_allowed_anomaly => (Tone::Allowed, ALLOWED_ANOMALY, "pass"),
            Outcome::Pass => (Tone::Good, "Pass", "pass"),
            Outcome::Violation => (Tone::Bad, "Violation", "violation"),
            Outcome::Liveness => (Tone::Bad, "Liveness violation", "liveness"),
            Outcome::Inconclusive => (Tone::Warning, "Inconclusive", "inconclusive"),
            Outcome::Error => (Tone::Warning, "Error", "error"),
            Outcome::Interrupted => (Tone::Neutral, "Interrupted", "interrupted"),
        };
        Headline::new(tone, word, name, reason)
    }
}

/// The verdict: a word and the reason.
pub(crate) fn headline(run: &Run) -> Headline {
    if let Some(verdict) = &run.verdict {
        return Headline::of_outcome(verdict.outcome, verdict.is_allowed_anomaly(), &verdict.reason);
    }
    let partial = run.manifest.as_ref().is_some_and(|manifest| manifest.partial);
    match &run.load {
        Some(load) if partial => {
            let reason = "The run was stopped early; the numbers cover only the part before that.";
            after_errors(
                load,
                Headline::new(Tone::Neutral, "Interrupted", "partial", reason),
            )
        }
        Some(load) => load_headline(load),
        None => Headline::new(
            Tone::Neutral,
            "No verdict",
            "partial",
            "The run was interrupted or never checked, so this page does not show whether the store is correct.",
        ),
    }
}

/// The verdict as it is laid out: a headline of one line, and what else it states.
pub(crate) struct VerdictView<'a> {
    pub(crate) headline: Headline,
    /// Further sentences of the verdict.
    pub(crate) statements: Vec<String>,
    /// The finding in the headline.
    pub(crate) leading: Option<Finding<'a>>,
    /// What happened around the leading finding.
    pub(crate) course: Option<Course>,
    pub(crate) others: Vec<Finding<'a>>,
    pub(crate) explain: Option<ExplainCommand>,
}

impl JudgedRun<'_> {
    pub(crate) fn verdict_view(&self) -> VerdictView<'_> {
        self.view_under(headline(self.run))
    }

    /// The verdict for a page. Its table names the skipped checks, so the verdict only counts them.
    pub(crate) fn page_verdict_view(&self) -> VerdictView<'_> {
        let checks = self.run.verdict.iter().flat_map(|verdict| &verdict.checks);
        let skipped = checks.filter(|check| check.status == CheckStatus::Skipped);
        let names: Vec<&str> = skipped.map(|check| check.name.as_str()).collect();
        let mut headline = headline(self.run);
        if !names.is_empty() {
            let (listed, counted) = (names.join(", "), format::count(names.len(), "other"));
            headline.reason = headline
                .reason
                .replace(&format!("not checked: {listed}"), &format!("{counted} skipped"));
        }
        self.view_under(headline)
    }

    /// A run that a broken invariant has stopped is explained by that invariant, and not by `online`.
    fn explain_command(&self, leading: Option<&Finding<'_>>) -> Option<ExplainCommand> {
        let verdict = self.run.verdict.as_ref()?;
        let halt = self
            .run
            .timeline
            .as_ref()
            .and_then(|timeline| timeline.halt.as_ref());
        let check = leading.map(|finding| match halt.and_then(|halt| halt.invariant.as_deref()) {
            Some(invariant) if finding.check == CheckName::Online.as_str() => invariant,
            _ => finding.check,
        });
        ExplainCommand::led_by(check, verdict)
    }

    fn view_under(&self, mut headline: Headline) -> VerdictView<'_> {
        let (leading, others) = self.leading_finding();
        let mut statements = Vec::new();
        if self.run.verdict.is_some() {
            let reason = std::mem::take(&mut headline.reason);
            let mut lines = reason.lines();
            let first = lines.next().unwrap_or_default();
            let shortened = Shortened::of_reason(first);
            headline.reason.clone_from(&shortened.headline);
            let manifest = self.run.manifest.as_ref();
            let is_of_0_1_0 = manifest.is_some_and(|manifest| manifest.tool_version == "0.1.0");
            statements.extend(match &leading {
                // Version 0.1.0 has all checks in one line, and after them the words of the manual.
                Some(one)
                    if one.status == CheckStatus::NotPromised && is_of_0_1_0 && self.anomalies.is_empty() =>
                {
                    headline.reason.clone_from(&one.headline);
                    first
                        .rsplit_once(". ")
                        .map(|(_, manual)| manual.to_owned())
                        .or(one.detail.map(str::to_owned))
                }
                // The proof has the whole sentence.
                Some(one) if one.witness.is_some() => None,
                _ => shortened.rest.map(str::to_owned),
            });
            statements.extend(lines.map(str::to_owned));
        }
        VerdictView {
            headline,
            statements,
            explain: self.explain_command(leading.as_ref()),
            course: leading.as_ref().and_then(|finding| Course::of(self, finding)),
            leading,
            others,
        }
    }
}

/// The verdict of a complete load without checks.
pub(crate) fn load_headline(load: &Load) -> Headline {
    after_errors(load, validity(load))
}

/// The verdict that casts doubt on the numbers of a run, if there is one. A run can pass all checks with an invalid load.
pub(crate) fn doubt(run: &Run) -> Option<Headline> {
    let load = run.load.as_ref().map(validity);
    let mut headlines = std::iter::once(headline(run)).chain(load);
    headlines.find(|headline| headline.tone != Tone::Good)
}

/// Corrupt data and failures matter more than anything else about a load.
fn after_errors(load: &Load, otherwise: Headline) -> Headline {
    if load.integrity_errors > 0 {
        let reads = format::plural(load.integrity_errors, "read");
        let reason = format!("{reads} returned a value never written to that key.");
        return Headline::new(Tone::Bad, "Impossible values", "impossible-values", reason);
    }
    let Some(failures) = failures(load) else {
        return otherwise;
    };
    let more = match (&load.verdict, otherwise.tone) {
        (_, Tone::Good) => "Latencies cover only the others.".to_owned(),
        // A store that fails is not cleared by a busy generator.
        (LoadVerdict::GeneratorBound(why), _) if otherwise.name == "generator-bound" => {
            format!("Besides, {why}")
        }
        _ => otherwise.reason,
    };
    Headline::new(Tone::Bad, "Failures", "failures", format!("{failures}. {more}"))
}

/// Whether the numbers of a load are valid.
fn validity(load: &Load) -> Headline {
    let (word, name, reason) = match &load.verdict {
        LoadVerdict::Valid => {
            let why = match load.kind {
                LoopKind::Closed => "the store responded throughout",
                _ => "the load generator kept to its schedule",
            };
            let reason = format!("These measurements are valid: {why}.");
            return Headline::new(Tone::Good, "Valid", "valid", reason);
        }
        LoadVerdict::Overloaded(why) => (
            "Overloaded",
            "overloaded",
            format!("The store, not the load generator, was the limit: {why}"),
        ),
        LoadVerdict::GeneratorBound(why) => (
            "Generator-bound",
            "generator-bound",
            format!("The load generator, not the store, was the limit: {why}"),
        ),
        LoadVerdict::Noisy(why) => (
            "Noisy",
            "noisy",
            format!("These results may not be reproducible: {why}"),
        ),
        LoadVerdict::Unsteady(why) => (
            "Unsteady",
            "unsteady",
            format!("The load never reached a steady state: {why}"),
        ),
        LoadVerdict::TooThin(why) => (
            "Too thin",
            "too-thin",
            format!("Too little data for a result: {why}"),
        ),
    };
    Headline::new(Tone::Warning, word, name, reason)
}

/// Set if at least 1 % of the operations sent failed, of all together or else of one kind.
fn failures(load: &Load) -> Option<String> {
    failed_share(load.counts, "operation").or_else(|| {
        let kinds = load.operations.iter();
        let failed =
            |(kind, of): (&Operation, &OperationLoad)| failed_share(of.counts, &format!("{kind} operation"));
        let failed: Vec<String> = kinds.filter_map(failed).collect();
        (!failed.is_empty()).then(|| failed.join("; "))
    })
}

fn failed_share(counts: Counts, noun: &str) -> Option<String> {
    let sent = counts.total().saturating_sub(counts.unsent);
    let failed = sent.saturating_sub(counts.ok);
    // Among a few operations, one failure may be chance, unless none succeeded.
    let least = if counts.ok == 0 { 1 } else { 2 };
    (failed >= sent.div_ceil(100).max(least)).then(|| {
        format!(
            "{} of {} did not succeed ({} failed, {} unknown)",
            format::grouped(failed),
            format::plural(sent, noun),
            format::grouped(counts.failed),
            format::grouped(counts.unknown)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counts(ok: u64, failed: u64) -> Counts {
        Counts {
            ok,
            failed,
            ..Counts::default()
        }
    }

    /// The headline of a valid load with 100,000 reads, and with writes that succeeded and failed.
    fn with_writes(ok: u64, failed: u64) -> Headline {
        let of = |counts| OperationLoad {
            counts,
            ..OperationLoad::default()
        };
        load_headline(&Load {
            counts: counts(100_000 + ok, failed),
            operations: [
                (Operation::Get, of(counts(100_000, 0))),
                (Operation::Put, of(counts(ok, failed))),
            ]
            .into(),
            verdict: LoadVerdict::Valid,
            ..Load::default()
        })
    }

    #[test]
    fn failures_of_one_kind_of_operation_lead() {
        for (ok, failed, word) in [
            (0, 199, "Failures"),
            (198, 2, "Failures"),
            (199, 2, "Valid"),
            (20, 2, "Failures"),
            // One failure among a few writes may be chance, unless none succeeded.
            (20, 1, "Valid"),
            (0, 1, "Failures"),
            (0, 0, "Valid"),
        ] {
            assert_eq!(with_writes(ok, failed).word, word, "{ok} ok, {failed} failed");
        }
        assert_eq!(
            with_writes(0, 199).reason,
            "199 of 199 put operations did not succeed (199 failed, 0 unknown). Latencies cover only the others."
        );
        assert_eq!(
            with_writes(0, 2_000).reason,
            "2,000 of 102,000 operations did not succeed (2,000 failed, 0 unknown). Latencies cover only the others."
        );
    }

    #[test]
    fn a_busy_generator_does_not_clear_a_store_that_fails() {
        let reason = |failed| {
            let load = Load {
                counts: counts(100, failed),
                verdict: LoadVerdict::GeneratorBound("it was late".to_owned()),
                ..Load::default()
            };
            load_headline(&load).reason
        };
        assert!(reason(0).contains("not the store"));
        assert!(reason(50).ends_with("unknown). Besides, it was late"));
    }
}
