//! The metrics of a run in progress.
//!
//! The counters are the same as for a finished run, for all operations together, and so are the latency histograms.
//! Values that exist only during a run are gauges.

use std::collections::BTreeMap;

use engine::run::Progress;
use hdrhistogram::Histogram;
use record::Tag;
use reports::formats::prometheus::{Series, buckets};

use super::{Labels, Page};

/// The latencies of all intervals whose operations have ended.
#[derive(Debug, Default)]
pub(crate) struct LiveLatencies(BTreeMap<Tag, Series>);

impl LiveLatencies {
    /// Adds the histograms of an interval.
    pub(crate) fn add_interval(&mut self, tagged: &[(Tag, Histogram<u64>)]) {
        for (tag, values) in tagged {
            let series =
                self.0.entry(*tag).or_insert_with(|| Series::tagged(*tag, Histogram::new_from(values)));
            series.histogram.auto(true);
            series.histogram.add(values).expect("histograms resize automatically");
        }
    }
}

/// Renders the metrics of a run in progress, with `labels` on every sample.
pub(crate) fn render_progress(progress: &Progress, latencies: &LiveLatencies, labels: &Labels) -> String {
    let mut page = Page::new(labels);
    page.family(
        "whitewater_operations_total",
        "counter",
        "Operations by outcome: ok, failed, unknown or unsent.",
    );
    page.results("all", progress.counts);
    let planned = "whitewater_planned_operations_total";
    page.family(planned, "counter", "Operations that the plan wanted to start.");
    page.count(planned, &[], progress.planned);
    for (name, help, value) in [
        ("whitewater_in_flight_operations", "Operations in flight.", progress.in_flight as f64),
        ("whitewater_queued_operations", "Arrivals waiting for a free slot.", progress.queued as f64),
        (
            "whitewater_ok_operations_per_second",
            "Successful operations per second, recently.",
            progress.ok_per_second,
        ),
        ("whitewater_elapsed_seconds", "Time since the start of the load.", progress.elapsed.as_secs_f64()),
        (
            "whitewater_planned_seconds",
            "Length of the planned load, including the warm-up.",
            progress.total.as_secs_f64(),
        ),
    ] {
        page.single(name, "gauge", help, value);
    }
    buckets(latencies.0.values(), &mut page);
    page.text()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use record::Counts;

    use super::*;

    #[test]
    fn all_metrics_of_a_run_in_progress_are_rendered() {
        let progress = Progress {
            elapsed: Duration::from_millis(2500),
            total: Duration::from_secs(30),
            planned: 100,
            counts: Counts { ok: 70, failed: 1, unknown: 2, unsent: 3 },
            in_flight: 7,
            queued: 17,
            ok_per_second: 28.5,
            interval: None,
            closed: Vec::new(),
        };
        let mut latencies = LiveLatencies::default();
        for nanos in [700_000, 3_000_000_000] {
            let mut histogram = Histogram::<u64>::new(3).unwrap();
            histogram.record(nanos).unwrap();
            latencies.add_interval(&[(Tag::parse("put.ok.response").unwrap(), histogram)]);
        }
        let text = render_progress(&progress, &latencies, &Labels::default());
        for line in [
            "whitewater_operations_total{operation=\"all\",result=\"ok\"} 70",
            "whitewater_operations_total{operation=\"all\",result=\"unsent\"} 3",
            "whitewater_planned_operations_total 100",
            "whitewater_in_flight_operations 7",
            "whitewater_queued_operations 17",
            "whitewater_ok_operations_per_second 28.5",
            "whitewater_elapsed_seconds 2.5",
            "whitewater_planned_seconds 30",
            r#"whitewater_latency_seconds_bucket{operation="put",outcome="ok",measure="response",le="0.001"} 1"#,
            r#"whitewater_latency_seconds_count{operation="put",outcome="ok",measure="response"} 2"#,
            "# TYPE whitewater_elapsed_seconds gauge",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
    }
}
