//! What a record says, as the documents and the drawings need it.
//!
//! Contradictions in a record become notes, so that no run looks better than its
//! record. Pure: no clock, no disk.

pub(crate) mod cost;
pub(crate) mod course;
mod explain;
mod findings;
pub(crate) mod hunt;
pub(crate) mod logs;
pub(crate) mod marks;
mod notes;
pub(crate) mod repeats;
pub(crate) mod stages;
pub(crate) mod transactions;
pub(crate) mod tries;

use std::collections::BTreeMap;

use record::{
    CheckStatus, Counts, Ending, FaultWindow, Interval, Load, LoopKind, Measure, Nanos, NodeSample,
    Operation, OperationLoad, OutcomeKind, Percentiles, Role, Run, format,
};

use crate::document::{Headline, Tone};
pub(crate) use course::Course;
pub use explain::ExplainCommand;
pub(crate) use explain::outcome_of;
pub(crate) use findings::{Finding, beginning, operation_text, operation_text_in, proof_rows};
pub use findings::{JudgedRun, with_evidence, with_periods};
pub(crate) use notes::{missed_note, notes, source_note};
pub(crate) use record::Header;

/// The ending of a run in a word and a sentence.
pub(crate) fn headline(run: &Run) -> Headline {
    (&run.ending()).into()
}

/// The ending that casts doubt on the numbers of a run, if there is one. A run can pass all checks with an invalid load.
pub(crate) fn doubt(run: &Run) -> Option<Ending> {
    let mut endings = std::iter::once(run.ending()).chain(run.load.as_ref().map(Ending::of_validity));
    endings.find(|ending| !ending.is_good())
}

pub(crate) fn tone(status: CheckStatus) -> Tone {
    match status {
        CheckStatus::Pass => Tone::Good,
        CheckStatus::Violation | CheckStatus::Liveness => Tone::Bad,
        CheckStatus::Inconclusive => Tone::Warning,
        CheckStatus::NotPromised => Tone::Allowed,
        CheckStatus::Skipped => Tone::Neutral,
    }
}

/// Totals of the load, from `load.json` or else from the history.
pub(crate) struct Traffic<'a> {
    pub(crate) counts: Counts,
    /// Number of planned operations; absent without `load.json`.
    pub(crate) planned: Option<u64>,
    /// Planned operations per second; absent in a closed loop.
    pub(crate) offered: Option<f64>,
    pub(crate) operations: &'a BTreeMap<Operation, OperationLoad>,
    /// All operations together; absent in older records.
    total: Option<&'a OperationLoad>,
    pub(crate) intervals: &'a [Interval],
    /// Kind of the latencies in `intervals`.
    pub(crate) measure: Measure,
    /// Duration and start of the longest gap between acknowledged writes.
    pub(crate) longest_write_gap: Option<(Nanos, Nanos)>,
    /// Duration of the load, without the drain at its end.
    pub(crate) duration: Nanos,
    /// When the load stopped starting operations, if that is known.
    pub(crate) end: Option<Nanos>,
    /// Operations that succeeded within `duration`.
    ok_in_time: u64,
}

impl<'a> Traffic<'a> {
    pub(crate) fn of(run: &'a Run) -> Option<Traffic<'a>> {
        let duration_of = |intervals: &[Interval]| {
            let measured = intervals.iter().map(|i| i.end).max().unwrap_or(0);
            run.manifest.as_ref().map(|m| m.duration).filter(|d| *d > 0).unwrap_or(measured)
        };
        if let Some(load) = &run.load {
            let open_loop = load.kind != LoopKind::Closed;
            let duration = load.length().unwrap_or_else(|| duration_of(&load.intervals));
            return Some(Traffic {
                counts: load.counts,
                planned: Some(load.planned),
                offered: (open_loop && duration > 0).then(|| load.planned as f64 / seconds(duration)),
                operations: &load.operations,
                total: load.total.as_ref(),
                intervals: &load.intervals,
                measure: Measure::main(open_loop),
                longest_write_gap: load.longest_write_gap,
                duration,
                end: load.phases.iter().map(|phase| phase.end).max(),
                ok_in_time: load.ok_in_time.unwrap_or(load.counts.ok),
            });
        }
        let history = run.history.as_ref()?;
        Some(Traffic {
            counts: history.counts,
            planned: None,
            offered: None,
            operations: &history.operations,
            total: None,
            intervals: &history.intervals,
            measure: Measure::Service,
            longest_write_gap: history.longest_write_gap,
            // The clock may have started long before the load.
            duration: duration_of(&history.intervals).saturating_sub(history.start),
            end: Some(duration_of(&history.intervals)),
            ok_in_time: history.counts.ok,
        })
    }

    /// Successful operations per second.
    pub(crate) fn ok_rate(&self) -> Option<f64> {
        (self.duration > 0).then(|| self.ok_in_time as f64 / seconds(self.duration))
    }

    /// Latencies of all operations, or, in older records, of the operation with the most traffic; and which of these they
    /// are.
    pub(crate) fn main_latency(&self) -> Option<(&'static str, &'a Percentiles)> {
        let (label, operation) = match self.total {
            Some(total) => ("all operations", total),
            None => {
                let (f, operation) = self.operations.iter().max_by_key(|(_, o)| o.counts.total())?;
                (f.as_str(), operation)
            }
        };
        latencies(operation, self.measure).map(|p| (label, p))
    }
}

/// Latencies of the successful operations; `None` if there are none.
pub(crate) fn latencies(operation: &OperationLoad, measure: Measure) -> Option<&Percentiles> {
    let latencies = match measure {
        Measure::Response => operation.response.as_ref(),
        _ => operation.service.as_ref(),
    };
    latencies.filter(|p| p.count > 0)
}

/// Successful reads that found no value, and all successful reads.
pub(crate) fn reads(load: &Load) -> (u64, u64) {
    load.operations
        .iter()
        .filter(|(operation, _)| **operation == Operation::Get)
        .map(|(_, of)| {
            let missed = of.outcomes.get(&OutcomeKind::NotFound);
            (missed.map_or(0, |outcome| outcome.count), of.counts.ok)
        })
        .fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1))
}

/// [`reads`], if any found no value.
pub(crate) fn missed_reads(load: &Load) -> Option<(u64, u64)> {
    Some(reads(load)).filter(|(missed, _)| *missed > 0)
}

/// Whether the configuration in a manifest is that of a user's store file. Only of such a store is it recorded what it lacks.
pub(crate) fn has_store_file(configuration: &serde_json::Value) -> bool {
    !configuration["cluster"]["store"]["lacks"].is_null()
}

/// Whether the target of a run only answers, and keeps no values.
pub(crate) fn stores_nothing(run: &Run) -> bool {
    let target = run.manifest.as_ref().and_then(|manifest| manifest.configuration["target"].as_str());
    target.is_some_and(|url| url.starts_with("null:") || url.starts_with("echo:"))
}

/// [`missed_reads`] as text: `12 of 3,000 reads found nothing`.
pub(crate) fn missed_reads_text(load: &Load) -> Option<String> {
    let (missed, all) = missed_reads(load)?;
    Some(format!("{} of {} found nothing", format::grouped(missed), format::plural(all, "read")))
}

/// Whether the fault had a measured effect and was healed. The verdict uses the same rule.
pub(crate) fn effective(fault: &FaultWindow) -> bool {
    fault.doubt().is_none()
}

/// Terms in which more than one node reported to be the leader.
pub(crate) fn conflicting_leaders(samples: &[NodeSample]) -> Vec<(u64, Vec<String>)> {
    let mut leaders: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for sample in samples.iter().filter(|s| s.role == Role::Leader) {
        let nodes = leaders.entry(sample.term).or_default();
        if !nodes.contains(&sample.node) {
            nodes.push(sample.node.clone());
        }
    }
    leaders.into_iter().filter(|(_, nodes)| nodes.len() > 1).collect()
}

/// The kinds of the faults that took effect.
pub(crate) fn tried_kinds(run: &Run) -> Vec<&str> {
    let faults = run.timeline.iter().flat_map(|timeline| &timeline.faults);
    faults.filter(|fault| effective(fault)).map(|fault| fault.kind.as_str()).collect()
}

/// The end of the shared time axis: the time of the last event, and never zero.
pub(crate) fn run_end(run: &Run) -> Nanos {
    let manifest = run.manifest.as_ref().map(|m| m.duration);
    let intervals = Traffic::of(run).and_then(|t| t.intervals.iter().map(|i| i.end).max());
    let history = run.history.as_ref().map(|h| h.end);
    let timeline = run.timeline.as_ref().and_then(|t| {
        let phases = t.phases.iter().map(|p| p.end);
        let samples = t.samples.iter().map(|s| s.time);
        let faults = t.faults.iter().map(|f| f.healed.or(f.healing).or(f.injected).unwrap_or(f.injecting));
        phases.chain(samples).chain(faults).max()
    });
    [manifest, intervals, history, timeline].into_iter().flatten().max().unwrap_or(0).max(1)
}

/// The duration of the run. A killed one did not record it, so only the time of its last event is known.
pub(crate) fn duration(run: &Run) -> String {
    let recorded = run.manifest.as_ref().map_or(0, |manifest| manifest.duration);
    match (recorded, run_end(run)) {
        (0, ..=1) => "unknown duration".into(),
        (0, end) => format!("at least {}", format::duration(end)),
        (recorded, _) => format::duration(recorded),
    }
}

pub(crate) fn seconds(nanos: Nanos) -> f64 {
    nanos as f64 / 1e9
}

/// The generator that has drawn the episodes of a run, if one has.
pub(crate) fn drawn_by(manifest: &record::Manifest) -> Option<String> {
    Some(format!("drawn by generator {}", manifest.configuration["generator"].as_u64()?))
}

/// The limits of the store that the simulator has made small, if any.
pub(crate) fn small_limits(manifest: &record::Manifest) -> Option<String> {
    let limits = manifest.configuration["cluster"]["store"]["limits"].as_object()?;
    let limits = Vec::from_iter(limits.iter().map(|(name, value)| format!("{name}={value}")));
    (!limits.is_empty()).then(|| limits.join(", "))
}
