//! The summary of a run as JSON. It has a version, and fields are only added.

use std::io::{self, Write};

use record::statistic::{self, Output, Point};
use record::{Percentiles, ProcessRole, Run, Suite};
use serde_json::{Value, json};

use super::{FinishedRun, Format, FormatError};
use crate::view::{self, Header, JudgedRun, Traffic};

/// Summary as JSON.
pub(super) struct Summary;

impl Format for Summary {
    fn name(&self) -> &'static str {
        "summary"
    }

    fn about(&self) -> &'static str {
        "Summary as JSON, as printed by `show --json`"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let mut document = finished.judged().summary_json();
        // Lossy, because JSON strings are Unicode, but file names may not be.
        document["folder"] = json!(finished.folder.origin().to_string_lossy());
        Ok(writeln!(out, "{document:#}")?)
    }

    fn write_suite(&self, suite: &Suite, out: &mut dyn Write) -> Result<(), FormatError> {
        serde_json::to_writer_pretty(&mut *out, suite).map_err(io::Error::from)?;
        Ok(writeln!(out)?)
    }
}

/// Schema version of [`summary_json`]. New fields do not change it.
pub const SUMMARY_VERSION: u32 = 1;

impl JudgedRun<'_> {
    /// Like [`summary_json`].
    pub fn summary_json(&self) -> Value {
        let mut document = summary_json(self.run);
        if self.run.verdict.is_some() {
            document["anomalies"] = json!(self.anomalies);
        }
        record::cost::add_to_json(&mut document["faults"], &self.costs);
        document
    }
}

/// Summary of a run as JSON. `schema` is [`SUMMARY_VERSION`]; times are in nanoseconds.
pub fn summary_json(run: &Run) -> Value {
    let ending = run.ending();
    let manifest = run.manifest.as_ref();
    let resources = run.resources.as_ref();
    let mut document = json!({
        "schema": SUMMARY_VERSION,
        "name": run.name(),
        "kind": manifest.map(|m| m.kind),
        "partial": manifest.map(|m| m.partial),
        "seed": manifest.map(|m| m.seed),
        "command": manifest.map(|m| &m.command),
        "commit": manifest.and_then(|m| m.commit.as_ref()),
        "duration": manifest.map(|m| m.duration).filter(|duration| *duration > 0),
        "ending": ending.kind,
        "headline": ending.kind.word(),
        "reason": ending.reason,
        "outcome": run.verdict.as_ref().map(|v| v.outcome),
        "exit_code": ending.exit_code,
        "notes": view::notes(run),
        "checks": run.verdict.as_ref().map(|v| v.checks.iter().map(|c| json!({
            "name": c.name, "status": c.status, "detail": c.detail,
            "witness": c.witness.as_ref().map(|w| json!({ "key": w.key, "sentence": w.sentence })),
        })).collect::<Vec<_>>()),
        "load": Traffic::of(run).map(|t| load_json(run, &t)),
        "faults": run.timeline.as_ref().map(|t| t.faults.iter().map(|f| json!({
            "kind": f.kind, "label": f.label, "targets": f.targets, "injecting": f.injecting, "injected": f.injected,
            "healing": f.healing, "healed": f.undone(), "effective": view::effective(f), "evidence": f.evidence,
            "recovery": f.recovery,
        })).collect::<Vec<_>>()),
        "cpu_us_per_ok": {
            "generator": resources.and_then(|of| of.cpu_us_per_ok(ProcessRole::Client)),
            "servers": resources.and_then(|of| of.cpu_us_per_ok(ProcessRole::Server)),
        },
        "bottleneck": resources.and_then(|of| of.bottleneck.as_ref()),
    });
    document["measured"] = json!(Header::of(run));
    if let Some(manifest) = manifest.filter(|manifest| manifest.store().is_some()) {
        document["store"] = manifest.configuration["cluster"]["store"].clone();
    }
    if let Some(verdict) = &run.verdict {
        document["allowed_anomaly"] = json!(verdict.is_allowed_anomaly());
    }
    if let Some(load) = &run.load {
        document["thresholds"] = json!(load.thresholds);
        document["outcomes"] = json!(load.total.as_ref().map(|total| &total.outcomes));
        document["endpoints"] = json!(load.endpoints);
        document["terms"] = json!(load.terms);
    }
    document
}

fn load_json(run: &Run, t: &Traffic<'_>) -> Value {
    let mut load = json!({
        "source": if run.load.is_some() { "load.json" } else { "history.jsonl" },
        "verdict": run.load.as_ref().map(|l| &l.verdict),
        "kind": run.load.as_ref().map(|l| l.kind),
        "offered_rate": t.offered,
        "ok_rate": t.ok_rate(),
        "planned": t.planned,
        "counts": t.counts,
        "reads_missed": run.load.as_ref().and_then(view::missed_reads).map(|(missed, all)| json!({
            "missed": missed, "of": all,
        })),
        "integrity_errors": run.load.as_ref().map(|l| l.integrity_errors),
        "longest_write_gap": t.longest_write_gap.map(|(length, began)| json!({ "length": length, "began": began })),
        "operations": t.operations.iter().map(|(f, o)| (f.to_string(), json!({
            "counts": o.counts,
            "response": o.response.as_ref().map(percentiles_json),
            "service": o.service.as_ref().map(percentiles_json),
            "scheduled": o.scheduled.as_ref().map(percentiles_json),
            "errors": o.errors,
        }))).collect::<serde_json::Map<_, _>>(),
    });
    for (statistic, value) in statistic::of_run(Output::Json, run) {
        load[statistic.name] = json!(value);
    }
    load
}

fn percentiles_json(p: &Percentiles) -> Value {
    let mut fields = json!({
        "count": p.count,
        "never": p.never,
        "effective_count": p.confidence.as_ref().map(|confidence| confidence.effective_count),
    });
    for (statistic, point) in statistic::latencies(Output::Json) {
        fields[statistic.name] = match point {
            Point::Mean => json!(p.mean),
            point => json!(p.at(point)),
        };
    }
    fields
}
