//! The result of an agent, split into messages.
//!
//! A reassembled result is always complete: missing, damaged or excess parts are errors. Announced sizes are not
//! trusted.

use std::fmt::Display;
use std::sync::Arc;

use engine::LatencyTotals;
use engine::run_data::{Diagnostics, RunData};
use engine::workload::Workload;
use proto::agent::{Chunk, Finished, Report, Series, chunk, report};
use record::hlog::{IntervalLog, pack, unpack};
use record::percentiles::Latencies;
use record::statistics::EssRatio;
use record::{Counts, Load, Nanos};
use tokio::sync::mpsc;
use tonic::Status;

/// Maximum size of an agent's result in bytes. A larger one is rejected, and the agent counts as lost.
pub const RESULT_BYTES_MAX: usize = 1 << 30;
/// Maximum size of a message's content in bytes.
const CHUNK_BYTES: usize = 256 * 1024;

/// Sends the whole result. Fails if the coordinator has disconnected.
pub(super) async fn send(data: &RunData, to: &mpsc::Sender<Result<Report, Status>>) -> Result<(), Status> {
    let failed = |error: &dyn Display| Status::internal(format!("cannot serialize the result: {error}"));
    let load = serde_json::to_vec(&data.load).map_err(|error| failed(&error))?;
    let mut latencies = Vec::new();
    let written = data.latencies.write(&mut latencies);
    written.map_err(|error| failed(&error))?;
    let lines = record::history_text(&data.history).map_err(|error| failed(&error))?;
    let files = [
        (chunk::File::Load, load.as_slice()),
        (chunk::File::Latency, latencies.as_slice()),
        (chunk::File::History, lines.as_slice()),
    ];
    for (file, content) in files {
        for bytes in content.chunks(CHUNK_BYTES) {
            let chunk = Chunk { file: file.into(), content: bytes.to_vec().into() };
            send_report(report::Report::Chunk(chunk), to).await?;
        }
    }
    for (name, latencies) in data.latency_totals.series() {
        let (histogram, min, max, sum) = latencies.parts();
        let series = Series {
            name,
            histogram: pack(histogram).into(),
            min,
            max,
            sum_high: (sum >> 64) as u64,
            sum_low: sum as u64,
        };
        send_report(report::Report::Series(series), to).await?;
    }
    send_report(report::Report::Finished(finished(data)), to).await
}

pub(super) async fn send_report(
    report: report::Report,
    to: &mpsc::Sender<Result<Report, Status>>,
) -> Result<(), Status> {
    let report = Report { report: Some(report) };
    let sent = to.send(Ok(report)).await;
    sent.map_err(|_| Status::cancelled("the coordinator has disconnected"))
}

fn finished(data: &RunData) -> Finished {
    let ess_ratio = data.latency_totals.ess_ratios().total;
    Finished {
        warmup_ok: data.warmup.ok,
        warmup_failed: data.warmup.failed,
        warmup_unknown: data.warmup.unknown,
        warmup_unsent: data.warmup.unsent,
        queued: data.queued,
        write_silences: data.write_silences.iter().flat_map(|&(start, length)| [start, length]).collect(),
        ended: data.last_operation_end,
        stopped: data.stopped,
        aborted: data.aborted.clone().unwrap_or_default(),
        worth: ess_ratio.mean,
        worth_for: ess_ratio.percentiles().to_vec(),
    }
}

/// The parts of a result that have arrived.
#[derive(Debug, Default)]
pub(super) struct PartialResult {
    load: Vec<u8>,
    latency: Vec<u8>,
    history: Vec<u8>,
    series: Vec<(String, Latencies)>,
    bytes: usize,
}

impl PartialResult {
    /// Adds a part of a file.
    pub(super) fn chunk(&mut self, chunk: &Chunk) -> Result<(), String> {
        self.count(chunk.content.len())?;
        let file = match chunk.file() {
            chunk::File::Load => &mut self.load,
            chunk::File::Latency => &mut self.latency,
            chunk::File::History => &mut self.history,
            chunk::File::Unspecified => {
                return Err(format!("it sent an unknown type of file ({})", chunk.file));
            }
        };
        file.extend_from_slice(&chunk.content);
        Ok(())
    }

    /// Adds a series of latencies.
    pub(super) fn series(&mut self, series: Series) -> Result<(), String> {
        self.count(series.histogram.len() + series.name.len())?;
        let damaged = |why: &str| format!("its latencies `{}` are damaged: {why}", series.name);
        let histogram = unpack(&series.histogram).map_err(|error| damaged(&error.to_string()))?;
        let sum = (u128::from(series.sum_high) << 64) | u128::from(series.sum_low);
        let latencies = Latencies::from_parts(histogram, series.min, series.max, sum)
            .ok_or_else(|| damaged("minimum, maximum and mean are inconsistent"))?;
        self.series.push((series.name, latencies));
        Ok(())
    }

    fn count(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes > RESULT_BYTES_MAX {
            return Err(format!(
                "its result exceeds {RESULT_BYTES_MAX} bytes: turn off the history, or use a shorter run"
            ));
        }
        Ok(())
    }

    /// Assembles the result of a run with this workload that began at `begins`.
    pub(super) fn finish(
        self,
        finished: &Finished,
        workload: &Arc<Workload>,
        begins: Nanos,
    ) -> Result<RunData, String> {
        let load: Load = serde_json::from_slice(&self.load)
            .map_err(|error| format!("its load.json cannot be read: {error}"))?;
        let latencies = IntervalLog::read(self.latency.as_slice())
            .map_err(|error| format!("its latency.hlog cannot be read: {error}"))?;
        let ess_ratio = match <[f64; 4]>::try_from(finished.worth_for.as_slice()) {
            Ok(percentiles) => EssRatio::new(finished.worth, percentiles),
            Err(_) => EssRatio::from(finished.worth),
        };
        let latency_totals = LatencyTotals::rebuild(&load, ess_ratio, &self.series)
            .map_err(|name| format!("it sent an unknown series of latencies (`{name}`)"))?;
        let (silences, _) = finished.write_silences.as_chunks::<2>();
        Ok(RunData {
            lateness: load.lag.as_ref().map(|lag| lag.pacer.clone()),
            load,
            latencies,
            manifest: None,
            resources: None,
            workload: Arc::clone(workload),
            history: record::parse_history(&self.history)
                .map_err(|error| format!("its history cannot be read: {error}"))?,
            warmup: Counts {
                ok: finished.warmup_ok,
                failed: finished.warmup_failed,
                unknown: finished.warmup_unknown,
                unsent: finished.warmup_unsent,
            },
            latency: latency_totals.headline(),
            queued: finished.queued,
            write_silences: silences.iter().map(|&[start, length]| (start, length)).collect(),
            plan_start: begins,
            last_operation_end: finished.ended,
            stopped: finished.stopped,
            aborted: (!finished.aborted.is_empty()).then(|| finished.aborted.clone()),
            next_process: 0,
            latency_totals,
            diagnostics: Diagnostics::default(),
        })
    }
}
