//! The findings of a run, ordered and structured in the same way for every output.

use record::cost::FaultCost;
use record::format::grouped;
use record::hlog::IntervalLog;
use record::periods::FindingPeriods;
use record::transaction::Proof;
use record::{
    Anomaly, AnomalyKind, Check, CheckName, CheckStatus, Citation, Episodes, Event, EventKind, Function,
    Outcome, Run, RunFolder, Value, Witness,
};

use super::Tone;
use super::logs::{Excerpt, excerpts};
use super::stages::{StageTable, staged};

/// The length that a headline aims at, in characters. With the longest word of a verdict before it, it is a line of 100.
const HEADLINE_MAX: usize = 80;
/// Longer values are truncated. `verdict.json` has them in full.
const VALUE_CHARS_MAX: usize = 40;

/// A run with the anomalies behind its verdict. Summaries and pages of a mere [`Run`] lack their counts, causes and sources.
#[derive(Debug)]
pub struct JudgedRun<'a> {
    pub(crate) run: &'a Run,
    pub(crate) anomalies: Vec<Anomaly>,
    pub(crate) episodes: Episodes,
    /// One for each fault of the timeline, or none.
    pub(crate) costs: Vec<FaultCost>,
    pub(crate) logs: Vec<Excerpt>,
    pub(crate) periods: FindingPeriods,
    pub(crate) stages: Option<StageTable>,
}

/// Adds what only the page of a run needs from its `folder`: the periods of its findings, and excerpts of its logs.
pub fn with_evidence<'a>(judged: JudgedRun<'a>, folder: &RunFolder) -> JudgedRun<'a> {
    with_periods(judged, FindingPeriods::read(folder).unwrap_or_default(), folder)
}

/// Like [`with_evidence`], for another verdict than that in the `folder`.
pub fn with_periods<'a>(
    mut judged: JudgedRun<'a>,
    periods: FindingPeriods,
    folder: &RunFolder,
) -> JudgedRun<'a> {
    judged.periods = periods;
    judged.logs = excerpts(&judged, folder);
    judged
}

/// A violation, an allowed anomaly, or a check that could not decide.
pub(crate) struct Finding<'a> {
    pub(crate) status: CheckStatus,
    /// The first check that fails because of the finding.
    pub(crate) check: &'a str,
    pub(crate) headline: String,
    /// The whole sentence, if the headline is only its beginning.
    pub(crate) detail: Option<&'a str>,
    /// Lost writes or appends, and all acknowledged ones.
    pub(crate) lost: Option<(u64, u64)>,
    pub(crate) witness: Option<&'a Witness>,
    /// For transactions, the proofs. The first one is shown in place of the witness.
    pub(crate) proofs: &'a [Proof],
    pub(crate) cause: Option<String>,
    /// The store's guarantee, with a label that says whether it allows the finding.
    pub(crate) guarantee: Option<(&'static str, &'a Citation)>,
    pub(crate) demand: Option<String>,
}

impl<'a> JudgedRun<'a> {
    /// A run with these anomalies.
    pub fn new(run: &'a Run, anomalies: Vec<Anomaly>) -> JudgedRun<'a> {
        let episodes = Episodes::default();
        JudgedRun {
            run,
            anomalies,
            episodes,
            costs: Vec::new(),
            logs: Vec::new(),
            periods: FindingPeriods::default(),
            stages: None,
        }
    }

    /// Adds the episodes that ran.
    pub fn with_episodes(self, episodes: Episodes) -> JudgedRun<'a> {
        JudgedRun { episodes, ..self }
    }

    /// Adds the figures of each stage, if the load has several, with the latencies of its `log`.
    pub fn with_stages(self, log: Option<&IntervalLog>) -> JudgedRun<'a> {
        JudgedRun { stages: staged(self.run).and_then(|load| StageTable::of(load, log)), ..self }
    }

    /// Adds what each fault has cost.
    pub(crate) fn with_costs(self, costs: Vec<FaultCost>) -> JudgedRun<'a> {
        JudgedRun { costs, ..self }
    }

    /// A run with the anomalies in its directory. If they cannot be read, the checks of the verdict stand for them.
    pub fn read(folder: &RunFolder, run: &'a Run) -> JudgedRun<'a> {
        let log = staged(run).and_then(|_| IntervalLog::open(&folder.file(record::LATENCY_FILE)).ok());
        let judged = JudgedRun::new(run, folder.read_anomalies().unwrap_or_default())
            .with_stages(log.as_ref())
            .with_episodes(folder.read_episodes().unwrap_or_default())
            .with_costs(folder.read_costs().unwrap_or_default());
        with_evidence(judged, folder)
    }

    pub(crate) fn of(run: &'a Run) -> JudgedRun<'a> {
        JudgedRun::new(run, Vec::new())
    }

    /// The findings, the most severe first. Checks that could not decide are left out after a violation or an error, which often is the
    /// reason.
    pub(crate) fn findings(&self) -> Vec<Finding<'_>> {
        let Some(verdict) = &self.run.verdict else {
            return Vec::new();
        };
        let is_explained = |check: &Check| self.anomalies.iter().any(|one| one.checks.contains(&check.name));
        let is_shown = |check: &&Check| match check.status {
            CheckStatus::Pass | CheckStatus::Skipped => false,
            CheckStatus::Inconclusive => verdict.outcome <= Outcome::Inconclusive,
            _ => !is_explained(check),
        };
        let checks = verdict.checks.iter().filter(is_shown).map(Finding::of_check);
        let mut findings: Vec<Finding<'_>> = self.anomalies.iter().map(Finding::of).chain(checks).collect();
        findings.sort_by_key(|finding| match finding.status {
            CheckStatus::Violation => 0,
            CheckStatus::Liveness => 1,
            CheckStatus::Inconclusive => 2,
            // Without anomalies, this check comes first because its detail has the number of lost writes.
            _ if finding.check == CheckName::LostWrites.as_str() => 3,
            _ => 4,
        });
        findings
    }

    /// The finding that decides the verdict, and the others.
    pub(crate) fn leading_finding(&self) -> (Option<Finding<'_>>, Vec<Finding<'_>>) {
        let mut findings = self.findings();
        let outcome = self.run.verdict.as_ref().map(|verdict| verdict.outcome);
        let leads = findings.first().is_some_and(|first| {
            outcome
                == Some(match first.status {
                    CheckStatus::Violation => Outcome::Violation,
                    CheckStatus::Liveness => Outcome::Liveness,
                    CheckStatus::Inconclusive => Outcome::Inconclusive,
                    _ => Outcome::Pass,
                })
        });
        (leads.then(|| findings.remove(0)), findings)
    }
}

impl<'a> Finding<'a> {
    /// The finding as an entry in the list below the leading finding.
    pub(crate) fn listed(&self) -> String {
        match self.detail {
            Some(detail) => format!("{}: {detail}", self.check),
            None => self.headline.clone(),
        }
    }

    fn of(anomaly: &'a Anomaly) -> Finding<'a> {
        let is_excused = anomaly.allowed || anomaly.demand.is_some();
        Finding {
            status: if anomaly.allowed { CheckStatus::NotPromised } else { CheckStatus::Violation },
            check: anomaly.checks.first().map_or("", String::as_str),
            headline: anomaly.headline(),
            detail: None,
            lost: matches!(anomaly.kind, AnomalyKind::LostWrites | AnomalyKind::LostAppends)
                .then_some((anomaly.count, anomaly.of)),
            witness: anomaly.witness.as_ref(),
            proofs: &anomaly.proofs,
            cause: anomaly.cause.as_ref().map(|cause| {
                if is_excused {
                    cause.clone()
                } else {
                    format!("only {} of them are explained by {cause}", grouped(anomaly.excused))
                }
            }),
            guarantee: (anomaly.guarantee.as_ref())
                .map(|guarantee| (if is_excused { "manual" } else { "guarantee" }, guarantee)),
            demand: (anomaly.demand.as_ref())
                .map(|demand| format!("{demand} forbids what the manual allows")),
        }
    }

    fn of_check(check: &'a Check) -> Finding<'a> {
        let Shortened { headline, rest } = Shortened::of_check(check);
        Finding {
            status: check.status,
            check: &check.name,
            headline,
            detail: rest.is_some().then_some(&check.detail),
            lost: None,
            witness: check.witness.as_ref(),
            proofs: &[],
            cause: None,
            guarantee: None,
            demand: None,
        }
    }

    pub(crate) fn tone(&self) -> Tone {
        match self.status {
            CheckStatus::Violation | CheckStatus::Liveness => Tone::Bad,
            CheckStatus::NotPromised => Tone::Allowed,
            _ => Tone::Warning,
        }
    }

    /// What follows the proof: labels and sentences.
    pub(crate) fn facts(&self) -> Vec<(&'static str, &str)> {
        let facts = [("cause", self.cause.as_deref()), ("demand", self.demand.as_deref())];
        let facts = facts.into_iter();
        facts.filter_map(|(label, text)| Some((label, text?))).collect()
    }
}

/// A sentence within [`HEADLINE_MAX`], or else its first clause, however long.
pub(crate) struct Shortened<'a> {
    pub(crate) headline: String,
    /// If the sentence was cut, what has to follow the headline: the part after a colon, or else all of it.
    pub(crate) rest: Option<&'a str>,
}

impl<'a> Shortened<'a> {
    /// Ends a text that is too long with one of its clauses.
    fn new(text: &'a str) -> Shortened<'a> {
        let end = if fits(text) { None } else { end_of_clause(text) };
        Shortened {
            headline: text[..end.unwrap_or(text.len())].to_owned(),
            rest: end.map(|at| text[at..].strip_prefix(": ").unwrap_or(text)),
        }
    }

    /// The detail of a check, after its name unless leaving that out makes it fit.
    fn of_check(check: &'a Check) -> Shortened<'a> {
        let headline = format!("{}: {}", check.name, check.detail);
        let alone = Shortened::new(&check.detail);
        let is_better = alone.rest.is_some() || fits(&alone.headline);
        if is_better && !fits(&headline) { alone } else { Shortened { headline, rest: None } }
    }

    /// The first line of a [`record::Verdict::reason`].
    pub(crate) fn of_reason(reason: &'a str) -> Shortened<'a> {
        Shortened::new(reason.lines().next().unwrap_or_default())
    }
}

fn fits(text: &str) -> bool {
    text.chars().count() <= HEADLINE_MAX
}

/// Where the headline of a long text ends; `None` if the text is a single clause.
fn end_of_clause(text: &str) -> Option<usize> {
    let end = text.char_indices().nth(HEADLINE_MAX - 2).map_or(0, |(at, _)| at);
    let ends = [text[..end].find("; "), text[..end].rfind(": "), text[..end].rfind(" (")];
    // One word, such as the name of a check or a node, is no clause.
    let ends_clause = |at: &usize| {
        let mut clauses = text[..*at].split(": ");
        let count = |mark| text[..*at].matches(mark).count();
        clauses.any(|clause| clause.contains(' ')) && count('`').is_multiple_of(2) && count('(') == count(')')
    };
    let is_mark = |at: &usize| ["; ", ": ", ". "].iter().any(|mark| text[*at..].starts_with(mark));
    let anywhere = text.char_indices().map(|(at, _)| at).filter(is_mark);
    ends.into_iter().flatten().chain(anywhere).find(ends_clause)
}

/// The columns of [`proof_rows`].
pub(crate) const PROOF_COLUMNS: [&str; 5] = ["invoked", "completed", "node", "operation", "index"];

/// Whether one of the [`PROOF_COLUMNS`] holds numbers.
pub(crate) fn is_number_in_proof(column: usize) -> bool {
    !(2..=3).contains(&column)
}

/// The operations of a witness in order of time. The last column is left out if no operation has an index.
pub(crate) fn proof_rows(witness: &Witness) -> Vec<Vec<String>> {
    /// Maximum number of rows. Only a witness from another tool has more operations.
    const ROWS_MAX: usize = 6;
    let mut operations: Vec<_> = witness.operations.iter().collect();
    operations.sort_by_key(|(invoke, _)| (invoke.time, invoke.process));
    let index = |end: &Option<Event>| end.as_ref()?.index;
    let has_indexes = operations.iter().any(|(_, end)| index(end).is_some());
    let time =
        |event: &Event| format!("{}.{:06} s", event.time / 1_000_000_000, event.time % 1_000_000_000 / 1000);
    let rows = operations.into_iter().take(ROWS_MAX).map(|(invoke, end)| {
        let node = end.as_ref().and_then(|end| end.node.clone());
        let mut row = vec![
            time(invoke),
            end.as_ref().map_or_else(|| "never".to_owned(), time),
            node.unwrap_or_else(|| "–".to_owned()),
            operation_text_in(&witness.key, invoke, end.as_ref()),
        ];
        row.extend(has_indexes.then(|| index(end).map_or_else(|| "–".to_owned(), |index| index.to_string())));
        row
    });
    rows.collect()
}

/// [`operation_text`] in a proof about `key`. It names any other key.
pub(crate) fn operation_text_in(key: &str, invoke: &Event, end: Option<&Event>) -> String {
    let text = operation_text(invoke, end);
    if invoke.key == key { text } else { format!("{text} (key {})", invoke.key) }
}

/// `read → "a"`, `write "b"`, `cas "a" to "b" → failed`.
pub(crate) fn operation_text(invoke: &Event, end: Option<&Event>) -> String {
    let request = match (&invoke.f, &invoke.value) {
        (Function::Cas, Value::Pair(expected, new)) => {
            format!("cas {} to {}", quoted(expected.as_deref()), quoted(new.as_deref()))
        }
        (f, Value::One(value)) => format!("{} {}", f.as_str(), quoted(Some(value))),
        (f, _) => f.as_str().to_owned(),
    };
    match end {
        Some(e) if e.kind == EventKind::Ok && e.f == Function::Read => {
            format!("{request} → {}", result(&e.value))
        }
        Some(e) if e.kind == EventKind::Ok => format!("{request} → ok"),
        Some(e) if e.kind == EventKind::Fail => match &e.value {
            Value::Pair(found, _) if e.value != invoke.value => {
                format!("{request} → failed, found {}", quoted(found.as_deref()))
            }
            _ => format!("{request} → failed"),
        },
        _ => format!("{request} → unknown"),
    }
}

fn result(value: &Value) -> String {
    match value {
        Value::Absent => "absent".into(),
        Value::One(value) => quoted(Some(value)),
        Value::Pair(a, b) => format!("{}, {}", quoted(a.as_deref()), quoted(b.as_deref())),
        Value::List(all) => all.iter().map(|one| quoted(Some(one))).collect::<Vec<_>>().join(", "),
    }
}

fn quoted(value: Option<&str>) -> String {
    value.map_or_else(|| "absent".into(), |v| format!("“{}”", beginning(v, VALUE_CHARS_MAX)))
}

/// The first characters of a text, and `…` if it has more.
pub(crate) fn beginning(text: &str, chars_max: usize) -> String {
    match text.char_indices().nth(chars_max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_headline_ends_with_a_clause() {
        let long = "ä".repeat(75);
        for (name, detail, expected) in [
            ("converges", "n1 is down".to_owned(), "converges: n1 is down".to_owned()),
            ("converges", long.clone(), long.clone()),
            ("lost_writes", format!("3 of 9 lost: {long}"), "3 of 9 lost".to_owned()),
            ("scans", format!("one thing; another: {long}"), "one thing".to_owned()),
            ("traffic", format!("too few {long}; another"), format!("too few {long}")),
            ("scans", long.repeat(2), format!("scans: {long}{long}")),
        ] {
            let check = Check::new(name, CheckStatus::Violation, detail);
            assert_eq!(Shortened::of_check(&check).headline, expected);
        }
    }

    #[test]
    fn a_reason_keeps_its_beginning_and_loses_nothing() {
        let long = "ä".repeat(78);
        let reason = format!("lost_writes: 3 of 9 lost: {long}\nnote: another line");
        let Shortened { headline, rest } = Shortened::of_reason(&reason);
        assert_eq!((&*headline, rest), ("lost_writes: 3 of 9 lost", Some(&*long)));
        for beginning in ["converges:", "n1: no room", "converges: n1: no room"] {
            let reason = format!("{beginning} {long}");
            let Shortened { headline, rest } = Shortened::of_reason(&reason);
            assert_eq!((headline, rest), (reason.clone(), None));
        }
    }
}
