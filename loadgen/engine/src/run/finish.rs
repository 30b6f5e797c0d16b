//! Builds the result of a run.

use std::sync::Arc;

use hosts::proc::{machine_time, process_cpu, steal_share};
use record::{EndpointLoad, Load, LoadPhase, Nanos};

use super::driver::{Baseline, Driver};
use super::source::plan_length;
use super::{LoadError, OnProgress, Progress};
use crate::clock::nanos;
use crate::recorder::{LatencyTotals, Totals};
use crate::run_data::{ArrivalPace, Diagnostics, RunData, Stall};
use crate::schedule::Arrivals;
use crate::writer::{Writer, WriterError};

/// Shortest time for a CPU measurement: CPU time has a resolution of 10 ms.
const CPU_SPAN_MIN: Nanos = 100_000_000;

/// CPU time of this process since the first measured operation.
struct CpuUsed {
    /// Start of the measurement.
    since: Nanos,
    /// CPU time up to the end of the plan.
    by_plan: Option<Nanos>,
    /// CPU time up to now.
    by_now: Option<Nanos>,
}

impl Driver {
    pub(super) async fn output_error(self, writer_error: WriterError) -> LoadError {
        match (self.writer.finish([]).await, writer_error) {
            (Err(error), _) => LoadError::Output(error),
            (Ok(_), WriterError::Behind) => LoadError::OutputBehind,
            (Ok(_), WriterError::Failed) => {
                LoadError::Output(std::io::Error::other("the writing thread ended early"))
            }
        }
    }

    pub(super) async fn finish(mut self, progress: &mut OnProgress<'_>) -> Result<RunData, LoadError> {
        let ended = self.clock.now();
        let baseline = self.baseline.take();
        let cpu = self.cpu_used(baseline.as_ref(), ended);
        let load_end = self.noticed_until.max(self.measured_from());
        let last = self.report();
        let mut totals = self.recorder.take().finish(load_end, ended.max(load_end));
        progress(&self.last_report(last, &totals));
        let diagnostics = self.diagnostics(&totals, &cpu, load_end);
        let unwritten = std::mem::take(&mut self.unwritten).into_iter();
        let unwritten = unwritten.chain(std::mem::take(&mut totals.histograms));
        let latency = totals.all.clone();
        let write_silences = std::mem::take(&mut totals.write_silences);
        let (load, latency_totals) = self.load(totals, &cpu, baseline, load_end);
        let events_sent = self.writer.events(self.history.take());
        let written = Writer::finish(self.writer, unwritten).await;
        let written = written.map_err(LoadError::Output)?;
        if events_sent.is_err() {
            return Err(LoadError::OutputBehind);
        }
        Ok(RunData {
            lateness: load.lag.as_ref().map(|lag| lag.pacer.clone()),
            load,
            latencies: written.latencies,
            manifest: None,
            resources: None,
            workload: Arc::clone(&self.workload),
            history: written.history,
            warmup: self.warmup,
            latency,
            queued: self.queued,
            write_silences,
            plan_start: self.begins,
            last_operation_end: ended,
            stopped: self.stopped,
            aborted: self.aborted,
            next_process: self.processes.unused(),
            latency_totals,
            diagnostics,
        })
    }

    fn cpu_used(&self, baseline: Option<&Baseline>, ended: Nanos) -> CpuUsed {
        let cpu_before = baseline.and_then(|baseline| baseline.cpu);
        let since = |after: Option<Nanos>| {
            let both = cpu_before.zip(after);
            both.map(|(before, after)| after.saturating_sub(before))
        };
        let program_before = baseline.map_or(0, |baseline| baseline.program_cpu);
        let of_program = self.client.target().client_cpu().saturating_sub(program_before);
        CpuUsed {
            since: baseline.map_or(ended, |baseline| baseline.at),
            by_plan: since(self.cpu_at_plan_end),
            by_now: since(process_cpu()).map(|own| own + of_program),
        }
    }

    /// The last report, with all intervals that were not reported yet.
    fn last_report(&self, report: Progress, totals: &Totals) -> Progress {
        let reported = self.reported_intervals.min(totals.intervals.len());
        let mut last = report;
        last.closed.extend_from_slice(&totals.intervals[reported..]);
        last.interval = totals.intervals.last().cloned();
        last
    }

    /// The numbers for the record, and the histograms behind its latencies.
    fn load(
        &self,
        totals: Totals,
        cpu: &CpuUsed,
        baseline: Option<Baseline>,
        load_end: Nanos,
    ) -> (Load, LatencyTotals) {
        let writes = self.config.workload.mix.writes();
        let (gap, since) = totals.longest_write_gap;
        let (from, to) = (self.clock.instant_of(since), self.clock.instant_of(since + gap));
        let endpoints = self.endpoints(baseline);
        let load = Load {
            kind: self.config.arrivals.kind(),
            rate: self.config.arrivals.rate().map(|rate| rate.as_f64()),
            planned: totals.planned,
            counts: totals.counts,
            ok_in_time: Some(totals.ok_in_time),
            operations: totals.summary.operations,
            total: Some(totals.summary.total),
            lag: self.config.arrivals.is_open().then_some(totals.lag),
            intervals: totals.intervals,
            redirects: totals.redirects,
            retries: totals.retries,
            attempts: endpoints.iter().map(|endpoint| endpoint.attempts).sum(),
            endpoints,
            terms: totals.terms,
            phases: self.phases(load_end),
            client_cpu: cpu.by_now,
            longest_write_gap: writes.then_some((gap, since)),
            write_gaps: if writes { totals.write_gaps } else { Vec::new() },
            // The client does not see the pauses of groups.
            own_backoff_in_gap: (writes && self.grouped.is_none())
                .then(|| nanos(self.client.own_backoff(from, to))),
            integrity_errors: totals.integrity_errors,
            ..Load::default()
        };
        (load, totals.latency_totals)
    }

    /// Counters of the endpoints without the warm-up; zero if no operation followed it.
    fn endpoints(&self, baseline: Option<Baseline>) -> Vec<EndpointLoad> {
        let endpoints = self.client.endpoint_loads();
        match baseline {
            Some(baseline) => loads_since(endpoints, &baseline.endpoints),
            None => loads_since(endpoints.clone(), &endpoints),
        }
    }

    /// The phases of the plan that were executed, on the run's clock, without the warm-up.
    fn phases(&self, load_end: Nanos) -> Vec<LoadPhase> {
        let phases = self.config.phases().into_iter();
        phases
            .map(|(name, start, end)| LoadPhase {
                name,
                start: self.begins + start,
                end: (self.begins + end).min(load_end),
            })
            .filter(|phase| phase.start < phase.end)
            .collect()
    }

    fn diagnostics(&self, totals: &Totals, cpu: &CpuUsed, load_end: Nanos) -> Diagnostics {
        let config = &self.config;
        let from = self.measured_from();
        let (stalled, since) = totals.longest_stall;
        let share = config.share.unwrap_or_default();
        let machine = self.machine_before.zip(machine_time());
        let wall = load_end.saturating_sub(cpu.since);
        Diagnostics {
            planned_length: (!self.stopped).then_some(config.duration),
            plan_ends: self.begins + plan_length(config),
            lateness_limit: config.lateness_limit,
            max_in_flight: config.max_in_flight,
            waits_are_expected: config.waits_are_expected,
            client_cores: config.client_cores,
            cpu: cpu.by_plan.map(|used| (used, wall)).filter(|_| wall >= CPU_SPAN_MIN),
            stall: Some(Stall {
                length: stalled,
                from: since.saturating_sub(from),
                measured: load_end.saturating_sub(from),
            }),
            pace: match &config.arrivals {
                Arrivals::Constant { rate } | Arrivals::Poisson { rate } => {
                    ArrivalPace::Constant(rate.as_f64() / share.of as f64)
                }
                Arrivals::Closed { .. } => ArrivalPace::Closed,
                _ => ArrivalPace::Changing,
            },
            backlog: self.backlog_samples.clone(),
            steal: machine.and_then(|(before, after)| steal_share(before, after)),
            parts: Vec::new(),
        }
    }
}

/// Subtracts earlier counters. Endpoints are only ever added. An attempt sent before and answered since counts as
/// answered.
fn loads_since(now: Vec<EndpointLoad>, baseline: &[EndpointLoad]) -> Vec<EndpointLoad> {
    let zero = EndpointLoad::default();
    let one = |(number, now): (usize, EndpointLoad)| {
        let baseline = baseline.get(number).unwrap_or(&zero);
        EndpointLoad {
            attempts: now.attempts - baseline.attempts,
            ok: now.ok - baseline.ok,
            redirects: now.redirects - baseline.redirects,
            retries: now.retries - baseline.retries,
            redirected_away: now.redirected_away - baseline.redirected_away,
            ..now
        }
    };
    now.into_iter().enumerate().map(one).collect()
}
