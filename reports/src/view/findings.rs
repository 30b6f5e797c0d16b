//! The findings of a run, ordered and structured in the same way for every output.

use std::path::PathBuf;

use record::cost::FaultCost;
use record::format::grouped;
use record::hlog::IntervalLog;
use record::periods::FindingPeriods;
use record::transaction::Proof;
use record::{
    Anomaly, AnomalyKind, Check, CheckName, CheckStatus, Citation, Episodes, Event, EventKind, Found,
    Function, Outcome, Run, RunFolder, Value, Witness,
};

use super::ExplainCommand;
use super::logs::{Excerpt, excerpts};
use super::stages::{StageTable, staged};

/// Longer values are truncated. `verdict.json` has them in full.
const VALUE_CHARS_MAX: usize = 40;

/// A run with the anomalies behind its verdict. Summaries and pages of a mere [`Run`] lack their counts, causes and sources.
#[derive(Debug)]
pub struct JudgedRun<'a> {
    pub(crate) run: &'a Run,
    /// The run folder, as commands name it.
    pub(crate) folder: PathBuf,
    /// The packed run that holds this folder, if that is how the reader has it.
    pub(crate) archive: Option<PathBuf>,
    /// Whether the reader has the folder itself, and not a packed run or a published page.
    pub(crate) has_folder: bool,
    /// Whether times are nanoseconds from the start of the run.
    pub(crate) has_clock: bool,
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
    /// What happened, in one short sentence.
    pub(crate) sentence: String,
    /// What the check says, if no anomaly stands for it.
    pub(crate) detail: Option<&'a str>,
    /// Its time, its nodes and its command.
    pub(crate) found: Option<&'a Found>,
    /// The other checks that have failed for the same cause.
    pub(crate) consequences: Vec<&'a str>,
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
            folder: PathBuf::from(&run.folder),
            archive: None,
            has_folder: false,
            has_clock: true,
            anomalies,
            episodes,
            costs: Vec::new(),
            logs: Vec::new(),
            periods: FindingPeriods::default(),
            stages: None,
        }
    }

    /// A history that belongs to no run, with its verdict as the only part of `run`. Its times may have any unit.
    pub fn of_history(run: &'a Run, anomalies: Vec<Anomaly>) -> JudgedRun<'a> {
        JudgedRun { has_clock: false, ..JudgedRun::new(run, anomalies) }
    }

    /// Says how commands name the run folder.
    pub fn in_folder(self, folder: impl Into<PathBuf>) -> JudgedRun<'a> {
        JudgedRun { folder: folder.into(), archive: None, has_folder: true, ..self }
    }

    /// Says where the run was read, which may be a packed run.
    pub fn read_in(self, folder: &RunFolder) -> JudgedRun<'a> {
        if folder.is_temporary() {
            JudgedRun {
                archive: Some(folder.origin().to_owned()),
                has_folder: false,
                ..self.in_folder(crate::archive::PACKED_FOLDER)
            }
        } else {
            self.in_folder(folder.path())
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
            .read_in(folder)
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
        let mut findings =
            Vec::from_iter(self.anomalies.iter().map(|anomaly| Finding::of(anomaly, &verdict.checks)));
        let cause_of = |check: &Check| check.found.as_ref().and_then(|found| found.follows_from.clone());
        let (causes, consequences): (Vec<_>, Vec<_>) =
            verdict.checks.iter().filter(is_shown).partition(|check| cause_of(check).is_none());
        findings.extend(causes.into_iter().map(Finding::of_check));
        for check in consequences {
            let cause = cause_of(check).unwrap_or_default();
            match findings
                .iter_mut()
                .find(|finding| finding.check == cause || finding.consequences.contains(&&*cause))
            {
                Some(finding) => finding.consequences.push(&check.name),
                None => findings.push(Finding::of_check(check)),
            }
        }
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
        let leads = findings.first().is_some_and(|first| outcome == Some(super::outcome_of(first.status)));
        (leads.then(|| findings.remove(0)), findings)
    }

    /// What happened around the finding that decides the verdict.
    pub(crate) fn course(&self) -> Option<super::Course> {
        super::Course::of(self, &self.leading_finding().0?)
    }

    /// A run that a broken invariant has stopped is explained by that invariant, and not by `online`.
    pub(crate) fn explain_command(&self, leading: Option<&Finding<'_>>) -> Option<ExplainCommand> {
        let halt = self.run.timeline.as_ref().and_then(|timeline| timeline.halt.as_ref());
        let check = leading.map(|finding| match halt.and_then(|halt| halt.invariant.as_deref()) {
            Some(invariant) if finding.check == CheckName::Online.as_str() => invariant,
            _ => finding.check,
        });
        ExplainCommand::led_by(check, self.run.verdict.as_ref()?)
    }
}

impl<'a> Finding<'a> {
    fn of(anomaly: &'a Anomaly, checks: &'a [Check]) -> Finding<'a> {
        let first = checks.iter().find(|check| anomaly.checks.first() == Some(&check.name));
        // Its time and its nodes are those of its witness.
        let found =
            first.filter(|check| check.witness == anomaly.witness).and_then(|check| check.found.as_deref());
        let of_losses = checks.iter().find(|check| check.name == CheckName::LostWrites);
        let blamed = of_losses
            .filter(|_| anomaly.kind == AnomalyKind::LostWrites)
            .and_then(|check| check.found.as_ref()?.cause.clone());
        let is_excused = anomaly.allowed || anomaly.demand.is_some();
        Finding {
            status: if anomaly.allowed { CheckStatus::NotPromised } else { CheckStatus::Violation },
            check: anomaly.checks.first().map_or("", String::as_str),
            sentence: anomaly.headline(),
            found,
            consequences: anomaly.checks.iter().skip(1).map(String::as_str).collect(),
            detail: None,
            lost: matches!(anomaly.kind, AnomalyKind::LostWrites | AnomalyKind::LostAppends)
                .then_some((anomaly.count, anomaly.of)),
            witness: anomaly.witness.as_ref(),
            proofs: &anomaly.proofs,
            cause: anomaly
                .cause
                .as_ref()
                .map(|cause| {
                    if is_excused {
                        cause.clone()
                    } else {
                        format!("only {} of them are explained by {cause}", grouped(anomaly.excused))
                    }
                })
                .or(blamed),
            guarantee: (anomaly.guarantee.as_ref())
                .map(|guarantee| (if is_excused { "manual" } else { "guarantee" }, guarantee)),
            demand: (anomaly.demand.as_ref())
                .map(|demand| format!("{demand} forbids what the manual allows")),
        }
    }

    fn of_check(check: &'a Check) -> Finding<'a> {
        Finding {
            status: check.status,
            check: &check.name,
            sentence: check.headline(),
            detail: Some(&check.detail),
            found: check.found.as_deref(),
            consequences: Vec::new(),
            lost: None,
            witness: check.witness.as_ref(),
            proofs: &[],
            cause: check.found.as_ref().and_then(|found| found.cause.clone()),
            guarantee: None,
            demand: None,
        }
    }
}

/// The operations of a witness in order of time, each with its invocation, its completion, its node, its process, its text and
/// its index. A history without a clock of ours has its times as they were written, and its processes to find them by.
pub(crate) fn proof_rows(
    witness: &Witness,
    has_clock: bool,
) -> Vec<(&crate::detail::Operation, [String; 6])> {
    let mut operations = Vec::from_iter(&witness.operations);
    operations.sort_by_key(|(invoke, _)| (invoke.time, invoke.process));
    let time = |event: &Event| match event.time {
        time if has_clock => format!("{}.{:06} s", time / 1_000_000_000, time % 1_000_000_000 / 1000),
        time => time.to_string(),
    };
    let rows = operations.into_iter().map(|operation @ (invoke, end)| {
        let cells = [
            time(invoke),
            end.as_ref().map_or_else(|| "never".to_owned(), time),
            end.as_ref().and_then(|end| end.node.clone()).unwrap_or_else(|| "–".to_owned()),
            if has_clock { "–".to_owned() } else { invoke.process.to_string() },
            operation_text_in(&witness.key, invoke, end.as_ref()),
            end.as_ref().and_then(|end| end.index).map_or_else(|| "–".to_owned(), |index| index.to_string()),
        ];
        (operation, cells)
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
