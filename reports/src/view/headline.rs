//! The verdict of a run, in the same words on every page, list, summary and export.

use record::{CheckName, CheckStatus, Ending, EndingKind, Run, format};

use super::{Course, ExplainCommand, Finding, JudgedRun, Shortened};

/// The word for a run that only passes because the manual of the store allows what was found.
pub(crate) const ALLOWED_ANOMALY: &str = EndingKind::AllowedAnomaly.word();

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
    /// The name in `list --json`. Never change one.
    pub(crate) name: &'static str,
    pub(crate) reason: String,
}

impl From<Ending> for Headline {
    fn from(ending: Ending) -> Headline {
        use EndingKind as Kind;
        let tone = match ending.kind {
            Kind::Pass | Kind::Valid => Tone::Good,
            Kind::AllowedAnomaly => Tone::Allowed,
            Kind::Violation
            | Kind::Liveness
            | Kind::ImpossibleValues
            | Kind::Failures
            | Kind::Aborted
            | Kind::ThresholdFailed => Tone::Bad,
            Kind::Inconclusive
            | Kind::Error
            | Kind::Overloaded
            | Kind::GeneratorBound
            | Kind::Noisy
            | Kind::Unsteady
            | Kind::TooThin => Tone::Warning,
            Kind::Interrupted | Kind::NoVerdict => Tone::Neutral,
        };
        let name = match ending.kind {
            Kind::AllowedAnomaly => "pass",
            Kind::NoVerdict => "partial",
            kind => kind.name(),
        };
        Headline { tone, word: ending.kind.word(), name, reason: ending.reason }
    }
}

/// The ending of a run: a word and the reason.
pub(crate) fn headline(run: &Run) -> Headline {
    let mut headline = Headline::from(run.ending());
    if run.verdict.is_none() && headline.name == EndingKind::Interrupted.name() {
        headline.name = "partial";
    }
    headline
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
            headline.reason =
                headline.reason.replace(&format!("not checked: {listed}"), &format!("{counted} skipped"));
        }
        self.view_under(headline)
    }

    /// A run that a broken invariant has stopped is explained by that invariant, and not by `online`.
    fn explain_command(&self, leading: Option<&Finding<'_>>) -> Option<ExplainCommand> {
        let verdict = self.run.verdict.as_ref()?;
        let halt = self.run.timeline.as_ref().and_then(|timeline| timeline.halt.as_ref());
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

/// The verdict that casts doubt on the numbers of a run, if there is one. A run can pass all checks with an invalid load.
pub(crate) fn doubt(run: &Run) -> Option<Ending> {
    let mut endings = std::iter::once(run.ending()).chain(run.load.as_ref().map(Ending::of_validity));
    endings.find(|ending| !ending.is_good())
}
