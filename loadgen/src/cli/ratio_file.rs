//! `loadgen compare --record` and `--recorded`: ratios of two targets, kept in a file.
//!
//! Guarantees: an unusable file is rejected before anything is measured; invalid trials are never recorded; the exit code
//! is never 0 without a conclusion.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;
use record::format::printable;
use reports::compare::{Doubt, Trial};
use reports::document::{Cell, Column, Depth, Document, Fact, Headline, Row, Section, Table, Tone};
use reports::{ColorMode, row};
use serde_json::{Value, json};

use super::compare_command::{Percent, percent};
use super::{CommandError, INVALID};
use crate::compare::{
    Judged, Judgement, Quantity, Ratio, RatioVerdict, Ratios, RatiosError, RatiosVerdict, Setup, SideName,
    doubts, judge,
};

/// Default of `--tolerance`.
const TOLERANCE: f64 = 0.25;

/// Exit code of a regression or of corrupt values.
const REGRESSION: u8 = 1;

/// Minimum number of trials per side: one cannot show the variation between trials.
const TRIALS_MIN: usize = 2;

#[derive(Debug, Args)]
#[command(next_help_heading = "Recorded ratios")]
pub(super) struct RatioArgs {
    /// Record the ratios of the two targets (BASE divided by NEW) in this file: throughput, p50, p99 and server CPU
    /// time per operation, with the options of the trials.
    #[arg(long, value_name = "FILE", conflicts_with = "recorded", hide = true)]
    record: Option<PathBuf>,
    /// Compare the ratios with those in this file, which must have been recorded with the same options.
    #[arg(long, value_name = "FILE", hide = true)]
    recorded: Option<PathBuf>,
    /// Allowed deterioration. A ratio regressed if the better end of its interval is worse than this; it is unsure,
    /// which is not a pass, if only its estimate is.
    #[arg(
        long,
        value_parser = percent,
        default_value_t = Percent(TOLERANCE),
        value_name = "PERCENT",
        requires = "recorded",
        hide = true
    )]
    tolerance: Percent,
    /// Also gate on this ratio. Throughput, p50 and CPU are always gated; p99 is only shown by default, because it
    /// varies too much between trials.
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        value_name = "QUANTITY",
        requires = "recorded",
        hide = true
    )]
    gate: Vec<Quantity>,
}

pub(super) enum RatioTask<'a> {
    /// Write the ratios to this file.
    Record(&'a Path),
    /// Compare the measured ratios with the recorded ones, read from this file.
    Compare(&'a Path, Box<Ratios>),
}

pub(super) struct RatioResult {
    pub(super) code: u8,
    pub(super) text: String,
    pub(super) json: Value,
}

impl RatioArgs {
    /// The requested task, if any. Rejects unusable files before anything is measured.
    pub(super) fn task(&self) -> Result<Option<RatioTask<'_>>, CommandError> {
        if let Some(path) = &self.record {
            Ratios::check_writable(path).map_err(CommandError::usage)?;
            return Ok(Some(RatioTask::Record(path)));
        }
        let Some(path) = &self.recorded else {
            return Ok(None);
        };
        let recorded = Ratios::read(path).map_err(ratios_error)?;
        if let Some(gate) = self.gate.iter().find(|gate| !recorded.has(**gate)) {
            return Err(CommandError::usage(format!(
                "{} has no {gate} ratio for --gate: record it, or leave it out",
                display_path(path)
            )));
        }
        Ok(Some(RatioTask::Compare(path, Box::new(recorded))))
    }

    fn gates(&self) -> Vec<Quantity> {
        let mut gates = Quantity::GATES.to_vec();
        let more = self.gate.iter().filter(|gate| !Quantity::GATES.contains(gate));
        gates.extend(more);
        gates.dedup();
        gates
    }

    /// Records or compares the ratios of the trials.
    pub(super) fn evaluate(
        &self,
        task: &RatioTask<'_>,
        unmeasured: Ratios,
        first: &[Trial],
        second: &[Trial],
    ) -> Result<RatioResult, CommandError> {
        let now = unmeasured.measured(first, second);
        let doubts = doubts(first, second);
        // Doubts are printed as reasons, so leave them out of the notes.
        let warnings = first.iter().chain(second).flat_map(|trial| &trial.warnings);
        let notes = warnings
            .filter(|warning| !doubts.iter().any(|(_, doubt)| doubt.to_string() == **warning))
            .cloned()
            .collect();
        match task {
            RatioTask::Record(path) => record(path, &now, &doubts, notes),
            RatioTask::Compare(path, recorded) => {
                let mut judgement = judge(recorded, &now, &doubts, &self.gates(), self.tolerance.0);
                judgement.notes.extend(notes);
                Ok(self.compared(path, recorded, judgement))
            }
        }
    }

    fn compared(&self, path: &Path, recorded: &Ratios, judgement: Judgement) -> RatioResult {
        let (tone, word, code) = match judgement.verdict {
            RatiosVerdict::Held => (Tone::Good, "OK", 0),
            RatiosVerdict::Regression => (Tone::Bad, "Regression", REGRESSION),
            RatiosVerdict::Damaged => (Tone::Bad, "Data corruption", REGRESSION),
            RatiosVerdict::NoConclusion => (Tone::Warning, "No conclusion", INVALID),
        };
        let reason = format!("{} against {} (tolerance {})", recorded.pair(), path.display(), self.tolerance);
        let (left, right) = (Column::text, Column::number);
        let columns =
            [left("ratio"), right("recorded"), right("measured"), left("interval"), left("verdict")];
        let table = Table::new(columns, judgement.ratios.iter().map(judged_row));
        RatioResult {
            code,
            text: text(Headline::new(tone, word, reason), table, &judgement.reasons, judgement.notes.clone()),
            json: json!({
                "pair": recorded.pair(),
                "tolerance": self.tolerance.0,
                "judgement": judgement,
            }),
        }
    }
}

impl RatioTask<'_> {
    /// Rejects too few trials for an interval.
    pub(super) fn check_trial_count(&self, trials: usize) -> Result<(), CommandError> {
        if trials < TRIALS_MIN {
            Err(CommandError::usage(format!(
                "ratios need at least {TRIALS_MIN} trials per side: a single trial cannot show run-to-run variation"
            )))
        } else {
            Ok(())
        }
    }

    /// The ratios to measure, without values. Rejects sides with different options, and recorded ratios of other
    /// targets or options.
    pub(super) fn between(&self, first: &[Setup], second: &[Setup]) -> Result<Ratios, CommandError> {
        let ([a, ..], [b, ..]) = (first, second) else {
            return Err(CommandError::usage("a side has no run"));
        };
        let options_differ = |differences: Vec<String>| {
            CommandError::usage(format!("the trials have different options:\n{}", indented(&differences)))
        };
        let unmeasured = Ratios::between(a, b).map_err(options_differ)?;
        for (of, other) in first.iter().map(|other| (a, other)).chain(second.iter().map(|other| (b, other))) {
            Ratios::between(of, other).map_err(options_differ)?;
            if (&of.target, of.nodes) != (&other.target, other.nodes) {
                let (one, another) = (&of.target, &other.target);
                return Err(CommandError::usage(format!(
                    "the runs of one side have different targets or cluster sizes: {one} and {another}"
                )));
            }
        }
        if let RatioTask::Compare(path, recorded) = self {
            let differences = recorded.differences(&unmeasured);
            if !differences.is_empty() {
                return Err(CommandError::usage(format!(
                    "{} was recorded with other targets or options:\n{}\nuse the same options, or record new ratios with --record",
                    display_path(path),
                    indented(&differences)
                )));
            }
        }
        Ok(unmeasured)
    }
}

/// Writes the ratios, unless the trials are invalid.
fn record(
    path: &Path,
    now: &Ratios,
    doubts: &[(SideName, &Doubt)],
    mut notes: Vec<String>,
) -> Result<RatioResult, CommandError> {
    let mut reasons: Vec<String> = Vec::new();
    for (_, doubt) in doubts {
        match doubt {
            Doubt::GeneratorBound(reason) => notes.push(format!("{reason} (the file says so)")),
            doubt => reasons.push(doubt.to_string()),
        }
    }
    if now.ratios.is_empty() {
        reasons.push("no metric was measured in all trials".into());
    }
    let absent = Quantity::GATES.iter().filter(|gate| !now.has(**gate));
    let warnings: Vec<String> = absent
        .map(|gate| format!("no {gate} was measured in all trials, so --recorded will skip it"))
        .collect();
    let damaged = doubts.iter().any(|(_, doubt)| matches!(doubt, Doubt::Damaged(_)));
    let (headline, code) = if reasons.is_empty() {
        now.write(path).map_err(ratios_error)?;
        (Headline::new(Tone::Good, "Recorded", format!("{} in {}", now.pair(), path.display())), 0)
    } else {
        let reason = format!("{}, {} is unchanged", now.pair(), path.display());
        (Headline::new(Tone::Bad, "Not recorded", reason), if damaged { REGRESSION } else { INVALID })
    };
    let columns = [Column::text("ratio"), Column::number("measured"), Column::text("interval")];
    let rows = now.ratios.iter().map(|one| row![one.quantity.to_string(), number(one.ratio), interval(one)]);
    Ok(RatioResult {
        code,
        text: text(headline, Table::new(columns, rows), &reasons, [&warnings[..], &notes[..]].concat()),
        json: json!({
            "pair": now.pair(),
            "written": reasons.is_empty(),
            "ratios": now.ratios,
            "reasons": reasons,
            "warnings": warnings,
            "notes": notes,
        }),
    })
}

fn text(headline: Headline, ratios: Table, reasons: &[String], notes: Vec<String>) -> String {
    let reasons = reasons.iter().map(|reason| Fact::new("because", reason));
    let mut document = Document::new("Ratios", headline);
    document.add(Section::default().table(ratios).facts(reasons).notes(notes));
    document.text(Depth::Full, ColorMode::Never)
}

fn judged_row(line: &Judged) -> Row {
    let word = match line.verdict {
        RatioVerdict::Ok => "ok",
        RatioVerdict::Better => "better",
        RatioVerdict::Regression => "regression",
        RatioVerdict::Unsure => "unsure: use more trials",
        RatioVerdict::Missing => "missing",
    };
    row![
        line.quantity.to_string(),
        number(line.recorded),
        Cell::measured(line.measured.as_ref(), |ratio| number(ratio.ratio)),
        Cell::measured(line.measured.as_ref(), interval),
        Cell::from(word).aside(if line.decides { "" } else { "(only shown)" }),
    ]
}

fn interval(ratio: &Ratio) -> String {
    format!("{} to {} ({:.0} %)", number(ratio.low), number(ratio.high), ratio.confidence * 100.0)
}

/// Formats a ratio with at least three significant digits.
fn number(ratio: f64) -> String {
    match ratio {
        100.0.. => format!("{ratio:.0}"),
        10.0..100.0 => format!("{ratio:.1}"),
        1.0..10.0 => format!("{ratio:.2}"),
        0.1..1.0 => format!("{ratio:.3}"),
        0.01..0.1 => format!("{ratio:.4}"),
        _ => format!("{ratio:.2e}"),
    }
}

fn indented(lines: &[String]) -> String {
    let lines = lines.iter().map(|line| format!("  {}", printable(line)));
    lines.collect::<Vec<_>>().join("\n")
}

fn display_path(path: &Path) -> String {
    printable(&path.display().to_string())
}

fn ratios_error(error: RatiosError) -> CommandError {
    match &error {
        RatiosError::Malformed { .. } | RatiosError::Occupied { .. } => CommandError::usage(error),
        RatiosError::Read { source, .. } if source.kind() == ErrorKind::NotFound => {
            CommandError::usage(error)
        }
        RatiosError::Read { .. } | RatiosError::Write { .. } => CommandError::environment(error),
    }
}
