//! The summary of a run, as text and as JSON: the record's own summary, and details that only the generator knows.

use std::path::Path;

use engine::run_data::RunData;
use record::format::{command, count};
use record::statistic::{self, Output};
use record::{HISTORY_FILE, Load, Nanos, Percentiles, Run};
use reports::document::{Depth, Fact, Section};
use reports::{ColorMode, JudgedRun};
use serde_json::{Value, json};

pub(super) struct RunSummary<'a> {
    pub(super) run: &'a Run,
    pub(super) data: &'a RunData,
    pub(super) folder: &'a Path,
    pub(super) page: Option<&'a Path>,
}

/// A brief summary, or all details if `verbose`.
pub(super) fn text(finished: &RunSummary<'_>, verbose: bool, color: ColorMode) -> String {
    let RunSummary { run, data, folder, page } = *finished;
    let mut document = JudgedRun::new(run, Vec::new()).with_stages(Some(&data.latencies)).document();
    let waited = (data.queued > 0)
        .then(|| count(data.queued, "arrival") + " waited because --max-in-flight was reached");
    let warmup = Some(data.warmup.total()).filter(|total| *total > 0).map(|total| count(total, "operation"));
    let warmup = warmup.map(|warmup| Fact::new("warm-up", warmup + ", not included above").at(Depth::Full));
    document.add(
        Section::new("own", "").facts(warmup).notes(waited.into_iter().chain(failover(&data.load, folder))),
    );
    document.next.push(Fact::code("record", folder.display()));
    document.next.extend(page.map(|page| Fact::code("page", page.display())));
    document.text(if verbose { Depth::Full } else { Depth::Brief }, color)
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
    let check = command(&["chaos", "check", &folder.to_string_lossy()].map(str::to_owned));
    let history = if folder.join(HISTORY_FILE).exists() {
        format!("`{check}` checks this history, and ")
    } else {
        String::new()
    };
    Some(format!(
        "{sign}, as in a failover; loadgen does not look for lost writes: {history}`chaos drill` counts them"
    ))
}

/// The percentiles that fit into a line, each with its label.
pub(super) fn headline(latency: &Percentiles, time: impl Fn(Option<Nanos>) -> String) -> String {
    let parts = statistic::percentiles_in(Output::Headline)
        .map(|(statistic, point)| format!("{} {}", statistic.label, time(latency.at(point))));
    parts.collect::<Vec<_>>().join(", ")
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
    use record::{Bottleneck, BottleneckKind, Resources, ThresholdResult, ThresholdUnit, ThresholdVerdict};

    use super::*;

    /// The brief summary, with one space between words.
    fn brief(load: Load, queued: u64, resources: Option<Resources>) -> String {
        let run = Run { load: Some(load.clone()), resources, ..Run::default() };
        let latency_totals = LatencyTotals::rebuild(&load, 1.0.into(), &[]).unwrap();
        let mut data = RunData::bare(load, IntervalLog::empty(UNIX_EPOCH), latency_totals);
        data.queued = queued;
        let finished = RunSummary { run: &run, data: &data, folder: Path::new("run"), page: None };
        Vec::from_iter(text(&finished, false, ColorMode::Never).split_whitespace()).join(" ")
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
        let load = Load {
            longest_write_gap: Some((2_300_000_000, 5_000_000_000)),
            thresholds: vec![threshold],
            ..Load::default()
        };
        let resources = Resources {
            bottleneck: Some(Bottleneck {
                kind: BottleneckKind::Disk,
                sentence: "disk: an fsync takes 0.9 ms of the 1.2 ms of a write".into(),
            }),
            ..Resources::default()
        };
        let summary = brief(load, 7, Some(resources));
        for expected in [
            "longest write gap: 2.30 s",
            "7 arrivals waited because --max-in-flight was reached",
            "failed response:p99<20ms p99 of response was 30 ms",
            "bottleneck: disk: an fsync takes 0.9 ms of the 1.2 ms of a write",
        ] {
            assert!(summary.contains(expected), "{expected}: {summary}");
        }
    }

    #[test]
    fn a_brief_summary_of_an_undisturbed_run_has_no_remarks() {
        let summary = brief(Load::default(), 0, None);
        for remark in ["write gap", "waited", "Thresholds", "bottleneck", "failover"] {
            assert!(!summary.contains(remark), "{remark}: {summary}");
        }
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
            brief(load, 0, None)
        };
        assert!(!gap(Some((999_000_000, 0)), None, None).contains("longest write gap"));
        assert!(gap(None, Some(2_000_000_000), None).contains("longest write gap: at most 2.00 s"));
        let summary = gap(Some((2_000_000_000, 0)), None, Some(500_000_000));
        for expected in ["longest write gap: 2.00 s", "of which the load generator's own backoff was 500 ms"]
        {
            assert!(summary.contains(expected), "{expected}: {summary}");
        }
    }
}
