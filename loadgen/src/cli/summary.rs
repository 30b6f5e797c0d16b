//! The summary of a run, as text and as JSON: the record's own summary, and details that only the generator knows.

use std::path::Path;

use engine::run_data::RunData;
use record::format::{count, duration};
use record::statistic::{self, Output};
use record::{
    EndpointLoad, HISTORY_FILE, Lag, Load, Nanos, Percentiles, ProcessRole, Resources, Run, ThresholdResult,
    ThresholdVerdict,
};
use reports::{ColorMode, JudgedRun};
use serde_json::{Value, json};

/// From this length on, a brief summary mentions the longest time without an acknowledged write.
const LONG_WRITE_GAP: Nanos = 1_000_000_000;

pub(super) struct RunSummary<'a> {
    pub(super) run: &'a Run,
    pub(super) data: &'a RunData,
    pub(super) folder: &'a Path,
    pub(super) page: Option<&'a Path>,
}

/// A brief summary, or all details if `verbose`.
pub(super) fn text(finished: &RunSummary<'_>, verbose: bool, color: ColorMode) -> String {
    let judged = JudgedRun::new(finished.run, Vec::new()).with_stages(Some(&finished.data.latencies));
    let mut text = if verbose {
        let details = details(finished.run, Some(finished.data));
        judged.full_summary_in(color) + &details.join("\n") + "\n"
    } else {
        judged.brief_summary_in(color, &remarks(finished.data))
    };
    text.extend(failover(&finished.data.load, finished.folder));
    text += &format!("  record: {}\n", finished.folder.display());
    if let Some(page) = finished.page {
        text += &format!("  page:   {}\n", page.display());
    }
    text
}

/// The details that belong to a brief summary: what went wrong, the thresholds, and what limited the run.
fn remarks(data: &RunData) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(corruption(&data.load));
    lines.extend(long_write_gap(&data.load));
    lines.extend(waited(data.queued).map(|waited| format!("  {waited}")));
    lines.extend(data.load.thresholds.iter().map(threshold));
    lines.extend(data.resources.as_ref().and_then(bottleneck));
    lines
}

/// What the record's own summary lacks. `data` is the result of a run that has just ended.
pub(super) fn details(run: &Run, data: Option<&RunData>) -> Vec<String> {
    let Some(load) = &run.load else { return Vec::new() };
    let resources = run.resources.as_ref();
    let mut lines = Vec::new();
    lines.extend(confidence_intervals(load));
    lines.extend(p99_with_failures(load));
    lines.extend(load.lag.as_ref().map(lag));
    lines.push(generator(load, data.map_or(0, |data| data.queued)));
    lines.extend(resources.map(cpu_cost));
    lines.extend(resources.and_then(bottleneck));
    lines.extend(endpoints(load));
    lines.extend(longest_write_gap_line(load));
    lines.extend(corruption(load));
    let warmup = data.map_or(0, |data| data.warmup.total());
    if warmup > 0 {
        let warmup = count(warmup, "operation");
        lines.push(format!("  warm-up: {warmup}, not included above"));
    }
    lines.extend(load.thresholds.iter().map(threshold));
    lines
}

/// A hint if the load seems to have met a failover, in which a store may lose writes without an error.
fn failover(load: &Load, folder: &Path) -> Option<String> {
    let serving = load.endpoints.iter().filter(|endpoint| endpoint.ok > 0).count();
    let has_moved = load.counts.failed + load.counts.unknown + load.redirects + load.retries > 0;
    let sign = if load.terms.len() > 1 {
        format!("the load met {} terms", load.terms.len())
    } else if serving > 1 && has_moved {
        format!("requests moved between {serving} nodes")
    } else {
        return None;
    };
    let check = record::format::command(&["chaos", "check", &folder.to_string_lossy()].map(str::to_owned));
    let history = if folder.join(HISTORY_FILE).exists() {
        format!("`{check}` checks this history, and ")
    } else {
        String::new()
    };
    Some(format!(
        "  {sign}, as in a failover; loadgen does not look for lost writes: {history}`chaos drill` counts them\n"
    ))
}

fn corruption(load: &Load) -> Option<String> {
    (load.integrity_errors > 0).then(|| {
        format!(
            "  DATA CORRUPTION: {} returned a value never written to that key; see history.jsonl",
            count(load.integrity_errors, "read")
        )
    })
}

fn threshold(result: &ThresholdResult) -> String {
    let word = match result.verdict {
        ThresholdVerdict::Pass => "pass",
        ThresholdVerdict::Inconclusive => "INCONCLUSIVE",
        ThresholdVerdict::Fail => "FAIL",
    };
    format!("  threshold {}: {word}: {}", result.expression, result.reason)
}

fn lag(lag: &Lag) -> String {
    format!(
        "  start delay: {} (scheduler {}; queue p99 {})",
        headline(&lag.total, or_na),
        headline(&lag.pacer, or_na),
        or_na(lag.queue.p99)
    )
}

/// The percentiles that fit into a line, each with its label.
pub(super) fn headline(latency: &Percentiles, time: impl Fn(Option<Nanos>) -> String) -> String {
    let parts = statistic::percentiles_in(Output::Headline)
        .map(|(statistic, point)| format!("{} {}", statistic.label, time(latency.at(point))));
    parts.collect::<Vec<_>>().join(", ")
}

/// CPU time per operation of the generator and of all servers.
fn cpu_cost(resources: &Resources) -> String {
    let side = |role| match resources.cpu_us_per_ok(role) {
        Some(cpu_cost) => format!("{cpu_cost:.1} µs"),
        None => "n/a".into(),
    };
    format!(
        "  CPU time per ok operation: generator {}, servers together {}",
        side(ProcessRole::Client),
        side(ProcessRole::Server)
    )
}

fn bottleneck(resources: &Resources) -> Option<String> {
    let bottleneck = resources.bottleneck.as_ref()?;
    Some(format!("  bottleneck: {}", bottleneck.sentence))
}

/// Requests per endpoint, unless there is one endpoint and no redirect or retry.
fn endpoints(load: &Load) -> Option<String> {
    let parts: Vec<String> = load
        .endpoints
        .iter()
        .filter(|endpoint| endpoint.attempts > 0)
        .map(|endpoint| {
            let name = endpoint.node.as_ref().unwrap_or(&endpoint.endpoint);
            let EndpointLoad { attempts, ok, redirects, retries, .. } = endpoint;
            let retries = count(retries, "retry");
            format!("{name} {attempts} ({ok} ok, {redirects} redirected to it, {retries})")
        })
        .collect();
    (load.redirects + load.retries > 0 || parts.len() > 1)
        .then(|| format!("  requests: {}", parts.join(", ")))
}

/// What the record's own summary lacks about the longest write gap: the generator's own backoff within it, or an upper
/// bound if several generators know no more.
fn longest_write_gap_line(load: &Load) -> Option<String> {
    let Some((length, _)) = load.longest_write_gap else {
        let at_most = duration(load.write_gap_at_most?);
        return Some(format!("  longest write gap: at most {at_most}"));
    };
    let own = load.own_backoff_in_gap.filter(|own| *own > 0)?;
    Some(format!(
        "  longest write gap: {}, of which the load generator's own backoff was {}",
        duration(length),
        duration(own)
    ))
}

/// The longest write gap, if it is long.
fn long_write_gap(load: &Load) -> Option<String> {
    let length = match load.longest_write_gap {
        Some((length, _)) => length,
        None => load.write_gap_at_most?,
    };
    let line = || format!("  longest write gap: {}", duration(length));
    (length >= LONG_WRITE_GAP).then(|| longest_write_gap_line(load).unwrap_or_else(line))
}

/// Confidence intervals of the latency percentiles.
fn confidence_intervals(load: &Load) -> Option<String> {
    let total = load.total.as_ref()?;
    let (name, latency) = match &total.response {
        Some(response) => ("response", response),
        None => ("service", total.service.as_ref()?),
    };
    let confidence = latency.confidence.as_ref()?;
    let parts = statistic::percentiles_in(Output::Terminal).filter_map(|(statistic, point)| {
        let value = duration(latency.at(point)?);
        let interval = match latency.interval(point) {
            Some((low, high)) => format!("{} to {}", duration(low), duration(high)),
            None => "no interval".to_owned(),
        };
        Some(format!("{} {value} ({interval})", statistic.label))
    });
    let parts: Vec<String> = parts.collect();
    Some(format!(
        "  all operations, {name} time with 95 % confidence intervals: {}; sample size {}, effective sample size for the median {:.0}",
        parts.join(", "),
        latency.count,
        confidence.effective_count_at(0.5)
    ))
}

/// The 99th percentile of all planned operations; failures count as infinitely slow.
fn p99_with_failures(load: &Load) -> Option<String> {
    let parts: Vec<_> = load
        .operations
        .iter()
        .filter_map(|(function, operation)| {
            let p = operation.scheduled.as_ref()?;
            let p99 = match p.p99 {
                Some(p99) => duration(p99),
                None if p.never.iter().any(|name| name == "p99") => "infinite (more than 1 % failed)".into(),
                None => format!("n/a (1000 operations needed, {} planned)", p.count),
            };
            Some(format!("{} {p99}", function.as_str()))
        })
        .collect();
    (!parts.is_empty()).then(|| format!("  p99 including failures: {}", parts.join(", ")))
}

/// The generator's own load; `queued` arrivals waited for a free slot.
fn generator(load: &Load, queued: u64) -> String {
    let mut text = String::from("  generator:");
    if let Some(cores) = load.client_cores() {
        text += &format!(" {:.0} % of a core;", cores * 100.0);
    }
    let (redirects, retries) = (count(load.redirects, "redirect"), count(load.retries, "retry"));
    text += &format!(" {redirects}, {retries}");
    if let Some(waited) = waited(queued) {
        text += &format!("; {waited}");
    }
    text
}

fn waited(queued: u64) -> Option<String> {
    (queued > 0).then(|| count(queued, "arrival") + " waited because --max-in-flight was reached")
}

fn or_na(value: Option<Nanos>) -> String {
    value.map_or_else(|| "n/a".into(), duration)
}

pub(super) fn json(finished: &RunSummary<'_>) -> Value {
    let data = finished.data;
    let mut document = reports::summary_json(finished.run);
    document["folder"] = path(finished.folder);
    document["page"] = finished.page.map_or(Value::Null, path);
    document["generator"] = json!({
        "lateness": data.lateness.as_ref().map(percentiles),
        "latency": percentiles(&data.latency),
        "cpu": data.load.client_cpu,
        "queued": data.queued,
        "redirects": data.load.redirects,
        "retries": data.load.retries,
        "warmup": data.warmup,
    });
    document["aborted"] = json!(data.aborted);
    document
}

/// Lossy: JSON strings are Unicode, and file names need not be.
pub(super) fn path(path: &Path) -> Value {
    json!(path.to_string_lossy())
}

fn percentiles(percentiles: &Percentiles) -> Value {
    json!(percentiles)
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use engine::LatencyTotals;
    use record::hlog::IntervalLog;
    use record::{Bottleneck, BottleneckKind, ThresholdUnit};

    use super::*;

    fn data(load: Load) -> RunData {
        let latency_totals = LatencyTotals::rebuild(&load, 1.0.into(), &[]).unwrap();
        RunData::bare(load, IntervalLog::empty(UNIX_EPOCH), latency_totals)
    }

    #[test]
    fn a_brief_summary_says_what_went_wrong_and_what_limited_the_run() {
        let threshold = ThresholdResult {
            expression: "response:p99<20ms".into(),
            verdict: ThresholdVerdict::Fail,
            measured: Some(30e6),
            interval: None,
            limit: 20e6,
            unit: ThresholdUnit::Nanoseconds,
            reason: "p99 of response was 30 ms".into(),
        };
        let mut data = data(Load {
            longest_write_gap: Some((2_300_000_000, 5_000_000_000)),
            thresholds: vec![threshold],
            ..Load::default()
        });
        data.queued = 7;
        data.resources = Some(Resources {
            bottleneck: Some(Bottleneck {
                kind: BottleneckKind::Disk,
                sentence: "disk: an fsync takes 0.9 ms of the 1.2 ms of a write".into(),
            }),
            ..Resources::default()
        });
        let expected = [
            "  longest write gap: 2.30 s",
            "  7 arrivals waited because --max-in-flight was reached",
            "  threshold response:p99<20ms: FAIL: p99 of response was 30 ms",
            "  bottleneck: disk: an fsync takes 0.9 ms of the 1.2 ms of a write",
        ];
        assert_eq!(remarks(&data), expected);
    }

    #[test]
    fn a_brief_summary_of_an_undisturbed_run_has_no_remarks() {
        assert!(remarks(&data(Load::default())).is_empty());
    }

    #[test]
    fn a_long_write_gap_is_a_remark() {
        let gap = |longest, at_most, own| {
            let load = Load {
                longest_write_gap: longest,
                write_gap_at_most: at_most,
                own_backoff_in_gap: own,
                ..Load::default()
            };
            long_write_gap(&load).unwrap_or_default()
        };
        assert_eq!(gap(Some((999_000_000, 0)), None, None), "");
        assert_eq!(gap(None, Some(2_000_000_000), None), "  longest write gap: at most 2.00 s");
        assert_eq!(
            gap(Some((2_000_000_000, 0)), None, Some(500_000_000)),
            "  longest write gap: 2.00 s, of which the load generator's own backoff was 500 ms"
        );
    }
}
