//! What the page and the terminal summary show of a run.
//!
//! Both use this module, so they agree. Contradictions in a record become notes, so that no run looks better than its
//! record. Pure: no clock, no disk.

pub(crate) mod cost;
pub(crate) mod course;
mod explain;
mod findings;
mod headline;
pub(crate) mod hunt;
pub(crate) mod logs;
pub(crate) mod marks;
mod notes;
pub(crate) mod repeats;
pub(crate) mod stages;
pub(crate) mod transactions;

use std::collections::BTreeMap;

use record::statistic::{self, Output, Point};
use record::{
    Counts, ErrorCounts, FaultWindow, Interval, Load, LoopKind, Measure, Nanos, NodeSample, Operation,
    OperationLoad, OutcomeKind, Percentiles, Role, Run, format,
};

pub(crate) use course::Course;
pub use explain::ExplainCommand;
pub(crate) use findings::{
    Finding, PROOF_COLUMNS, Shortened, beginning, is_number_in_proof, operation_text, operation_text_in,
    proof_rows,
};
pub use findings::{JudgedRun, with_evidence, with_periods};
pub(crate) use headline::{ALLOWED_ANOMALY, Headline, Tone, VerdictView, doubt, headline};
pub(crate) use notes::{missed_note, notes, notes_without_latencies};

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

    /// The most frequent errors, a line each.
    pub(crate) fn error_lines(&self) -> Vec<String> {
        let lines = ErrorCounts::of(self.operations.values()).lines().into_iter();
        lines.map(|line| format!("  {line}")).collect()
    }

    /// All errors of each operation, the most frequent ones first.
    pub(crate) fn all_error_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (name, operation) in self.operations {
            let mut errors: Vec<_> = operation.errors.iter().collect();
            errors.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
            lines.extend(errors.into_iter().map(|(text, count)| format!("  {count} {name}: {text}")));
        }
        lines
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

/// The maximum of one recovery time over all faults that were injected, with its fault.
pub(crate) fn slowest(
    run: &Run,
    time: impl Fn(&FaultWindow) -> Option<Nanos>,
) -> Option<(Nanos, &FaultWindow)> {
    let faults = &run.timeline.as_ref()?.faults;
    faults
        .iter()
        .filter(|f| f.injected.is_some())
        .filter_map(|f| time(f).map(|t| (t, f)))
        .max_by_key(|(t, _)| *t)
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

/// One of the numbers at the top of a page.
pub(crate) struct KeyNumber {
    pub(crate) name: &'static str,
    pub(crate) value: String,
    pub(crate) detail: String,
}

/// The numbers that summarize the run, as far as they are recorded.
pub(crate) fn key_numbers(judged: &JudgedRun<'_>, traffic: Option<&Traffic<'_>>) -> Vec<KeyNumber> {
    let run = judged.run;
    let faults = run.timeline.as_ref().map_or(&[][..], |t| &t.faults);
    // Recovery times matter more, so the median makes room for them.
    let mut numbers = traffic.map_or_else(Vec::new, |t| traffic_numbers(t, faults.is_empty()));
    if !faults.is_empty() {
        numbers.extend(fault_numbers(judged, faults));
    }
    numbers.extend(statistic::of_run(Output::Headline, run).map(|(statistic, value)| KeyNumber {
        name: statistic.label,
        value: format::quantity(value, statistic.unit),
        detail: String::new(),
    }));
    if let Some((length, began)) = traffic.and_then(|t| t.longest_write_gap) {
        let detail = format!("from {}", format::timestamp(began));
        numbers.push(KeyNumber { name: "longest write gap", value: format::duration(length), detail });
    }
    numbers
}

fn traffic_numbers(t: &Traffic<'_>, with_median: bool) -> Vec<KeyNumber> {
    let all = t.counts.total();
    let kinds = [(t.counts.failed, "failed"), (t.counts.unknown, "unknown"), (t.counts.unsent, "unsent")];
    let not_acknowledged =
        kinds.iter().filter(|k| k.0 > 0).map(|(n, kind)| format!("{} {kind}", format::grouped(*n)));
    let mut numbers = vec![KeyNumber {
        name: "acknowledged",
        value: format::grouped(t.counts.ok),
        detail: format!("{} of {}", format::share(t.counts.ok, all), format::plural(all, "operation")),
    }];
    if let Some(rate) = t.ok_rate() {
        let detail = t.offered.map_or_else(String::new, |r| format!("{} offered", format::rate(r)));
        numbers.push(KeyNumber { name: "throughput", value: format::rate(rate), detail });
    }
    numbers.push(KeyNumber {
        name: "not acknowledged",
        value: format::grouped(all.saturating_sub(t.counts.ok)),
        detail: not_acknowledged.collect::<Vec<_>>().join(", "),
    });
    numbers.extend(latency_numbers(t, with_median));
    numbers
}

fn latency_numbers(t: &Traffic<'_>, with_median: bool) -> Vec<KeyNumber> {
    const MEDIAN: Point = Point::Percentile(500_000);
    let Some((label, p)) = t.main_latency() else {
        return Vec::new();
    };
    let kind = t.measure.as_str();
    let shown = statistic::latencies(Output::Headline).filter(|(_, point)| with_median || *point != MEDIAN);
    let numbers = shown.filter_map(|(statistic, point)| {
        let value = p.at(point)?;
        let interval = match (point, p.interval(point)) {
            (Point::Percentile(_), Some((low, high))) => {
                format!("; 95 % CI {} to {}", format::duration(low), format::duration(high))
            }
            (Point::Percentile(_), None) if p.confidence.is_some() => {
                "; effective sample size too small for an interval".into()
            }
            _ => String::new(),
        };
        Some(KeyNumber {
            name: match point {
                Point::Max => "slowest",
                _ => statistic.label,
            },
            value: format::duration(value),
            detail: format!("{kind} time, {label}{interval}"),
        })
    });
    numbers.collect()
}

fn fault_numbers(judged: &JudgedRun<'_>, faults: &[FaultWindow]) -> Vec<KeyNumber> {
    let (with_effect, all) = (faults.iter().filter(|f| effective(f)).count() as u64, faults.len() as u64);
    let detail = if with_effect == all {
        "all with a measured effect".into()
    } else {
        format!("{} with a measured effect", format::grouped(with_effect))
    };
    let mut numbers = vec![KeyNumber { name: "faults", value: format::grouped(all), detail }];
    if let Some((fault, cost)) = judged.costliest_fault() {
        let [without_write, lost, ..] = cost::cells(cost);
        numbers.push(KeyNumber {
            name: "costliest fault: without a write",
            value: without_write,
            detail: format!("{}; writes lost: {lost}", fault.label),
        });
        return numbers;
    }
    // An older run has no costs.
    numbers.extend(slowest(judged.run, |f| f.recovery.first_write).map(|(time, fault)| KeyNumber {
        name: "longest time to first write",
        value: format::duration(time),
        detail: fault.label.clone(),
    }));
    numbers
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

/// What the load cost the generator: retries and CPU time.
pub(crate) fn generator_cost(run: &Run) -> Option<String> {
    let load = run.load.as_ref()?;
    let mut text = format!(
        "Retries: {} after a redirect, {} for other reasons.",
        format::grouped(load.redirects),
        format::grouped(load.retries)
    );
    if let Some(cores) = load.client_cores() {
        let process = match run.verdict {
            None => "The load generator",
            // A chaos test runs clients, proxies and checks in one process.
            Some(_) => "The test process, which includes clients and proxies,",
        };
        text += &format!(" {process} used {cores:.2} CPU cores.");
    }
    Some(text)
}
