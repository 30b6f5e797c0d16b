//! The formats for other tools, of a run in which every optional field is set.

use record::hlog::IntervalLog;
use record::statistic::{self, Output};
use record::{LATENCY_FILE, Load, Percentiles};
use reports::formats::prometheus::{self, Labels, Series};
use reports::formats::{bmf, csv, hgrm};
use serde_json::{Value, json};

use crate::common::fixture;
use crate::golden_files::golden_path;

/// A name with special characters of every output format.
const HOSTILE: &str = "a,\"b\"\n\\ <c>{}\u{1b}[2J é";

fn load() -> Load {
    fixture("by-hand").read_load().unwrap().unwrap()
}

/// Two intervals. Each has the values 1 ms, 2 ms and so on up to 100 ms in its main series.
fn log() -> IntervalLog {
    IntervalLog::open(&fixture("by-hand").file(LATENCY_FILE)).unwrap()
}

fn labels(name: &str) -> Labels {
    Labels::new([("run", name)]).unwrap()
}

#[test]
fn formats_match_the_golden_files() {
    let (load, log) = (load(), log());
    for (name, text) in [
        ("totals.csv", csv::totals(&load)),
        ("intervals.csv", csv::intervals(&load.intervals)),
        ("bmf.json", bmf::render("by-hand", &load)),
        ("metrics.prom", prometheus::render(&load, &labels("by-hand"), &Series::of(&log))),
        ("headline.hgrm", hgrm::render(&log.total(None).unwrap(), 5, 1e6)),
    ] {
        testkit::golden(golden_path(name), &text);
    }
}

/// Parses metric, labels and value of every sample; panics on violations of the exposition format.
fn samples(text: &str) -> Vec<(String, String, f64)> {
    let mut families = std::collections::BTreeSet::new();
    let mut present = String::new();
    let mut found = Vec::new();
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix("# TYPE ") {
            let (name, kind) = rest.split_once(' ').unwrap();
            assert!(["counter", "gauge", "histogram"].contains(&kind), "{line}");
            assert!(families.insert(name.to_owned()), "{name} has two blocks");
            present = name.to_owned();
        } else if !line.starts_with("# HELP ") {
            let end = line.find(['{', ' ']).unwrap();
            let (name, rest) = line.split_at(end);
            let family = ["_bucket", "_sum", "_count"]
                .iter()
                .find_map(|suffix| name.strip_suffix(suffix))
                .filter(|family| *family == present)
                .unwrap_or(name);
            assert_eq!(family, present, "{line} is outside its family");
            let (labels, value) = rest.rsplit_once(' ').unwrap();
            found.push((name.to_owned(), labels.to_owned(), value.parse().unwrap()));
        }
    }
    found
}

#[test]
fn prometheus_buckets_are_cumulative_and_match_the_histogram() {
    let series = vec![
        Series {
            operation: "get".into(),
            outcome: "ok".into(),
            measure: "response".into(),
            histogram: log().between(None, 0, 1).unwrap(),
        },
        Series {
            operation: HOSTILE.into(),
            outcome: String::new(),
            measure: String::new(),
            histogram: hdrhistogram::Histogram::new(3).unwrap(),
        },
    ];
    let text = prometheus::render(&load(), &labels(HOSTILE), &series);
    let samples = samples(&text);
    let of = |metric: &str, operation: &str| -> Vec<(String, f64)> {
        let wanted = format!("operation=\"{operation}\"");
        let found = samples.iter().filter(|(name, labels, _)| name == metric && labels.contains(&wanted));
        found.map(|(_, labels, value)| (labels.clone(), *value)).collect()
    };
    let buckets = of("whitewater_latency_seconds_bucket", "get");
    assert!(buckets.windows(2).all(|pair| pair[0].1 <= pair[1].1), "{buckets:?}");
    // 1, 2, … 100 ms.
    for (bound, below) in
        [("0.0005", 0.0), ("0.001", 1.0), ("0.0025", 2.0), ("0.05", 50.0), ("0.1", 100.0), ("+Inf", 100.0)]
    {
        let bucket = buckets.iter().find(|(labels, _)| labels.contains(&format!("le=\"{bound}\"")));
        assert_eq!(bucket.map(|(_, count)| *count), Some(below), "{bound}");
    }
    let sum = of("whitewater_latency_seconds_sum", "get")[0].1;
    assert!((sum - 5.05).abs() < 0.005, "{sum}");
    assert_eq!(of("whitewater_latency_seconds_count", "get")[0].1, 100.0);
    let escaped = r#"run="a,\"b\"\n\\ <c>{}"#;
    assert!(samples.iter().all(|(_, labels, _)| labels.contains(escaped)), "{text}");
    let ok = of("whitewater_operations_total", "put");
    assert!(ok.iter().any(|(labels, value)| labels.contains("result=\"ok\"") && *value == 100.0));
    assert!(text.contains("node=\"n\\\"1\""));
}

#[test]
fn bencher_output_uses_its_measures_and_has_bounds() {
    let document: Value = serde_json::from_str(&bmf::render(HOSTILE, &load())).unwrap();
    let benchmarks = document.as_object().unwrap();
    for (name, measures) in benchmarks {
        assert!(name.starts_with(HOSTILE), "{name}");
        for (measure, metric) in measures.as_object().unwrap() {
            assert!(["latency", "throughput"].contains(&measure.as_str()));
            let value = metric["value"].as_f64().unwrap();
            if let (Some(lower), Some(upper)) =
                (metric["lower_value"].as_f64(), metric["upper_value"].as_f64())
            {
                assert!((lower..=upper).contains(&value), "{name}");
            }
        }
    }
    let put = &benchmarks[&format!("{HOSTILE}/put/response/p50")]["latency"];
    assert_eq!(put, &json!({"value": 1e8, "lower_value": 8e7, "upper_value": 1.2e8}));
    assert_eq!(benchmarks[&format!("{HOSTILE}/all")], json!({"throughput": {"value": 99.5}}));
    assert!(!benchmarks.contains_key(&format!("{HOSTILE}/put/response/p99")));
    let long = bmf::render(&"é".repeat(5000), &load());
    let long: Value = serde_json::from_str(&long).unwrap();
    assert!(long.as_object().unwrap().keys().all(|name| name.chars().count() <= 1024));
}

#[test]
fn csv_rows_have_equal_numbers_of_fields() {
    for text in [csv::totals(&load()), csv::intervals(&load().intervals)] {
        let widths: Vec<usize> = text.lines().map(|line| line.split(',').count()).collect();
        assert!(widths.len() > 2 && widths.iter().all(|width| *width == widths[0]), "{text}");
    }
    assert_eq!(csv::field("plain"), "plain");
    assert_eq!(csv::field("a,\"b\"\n"), "\"a,\"\"b\"\"\n\"");
}

#[test]
fn every_format_supports_an_empty_run() {
    let empty = Load::default();
    assert_eq!(csv::totals(&empty).lines().count(), 1);
    assert_eq!(csv::intervals(&empty.intervals).lines().count(), 1);
    assert_eq!(bmf::render("", &empty), "{}\n");
    let text = prometheus::render(&empty, &Labels::default(), &[]);
    let samples = samples(&text);
    assert!(samples.iter().any(|(name, labels, value)| {
        (name.as_str(), labels.as_str(), *value) == ("whitewater_planned_operations_total", "", 0.0)
    }));
    assert!(samples.iter().all(|(_, _, value)| *value == 0.0), "{text}");
    let nothing_recorded = Load {
        intervals: vec![record::Interval {
            start: 0,
            end: 1,
            planned: 0,
            counts: Default::default(),
            latency: Percentiles::default(),
        }],
        ..empty
    };
    let row = csv::intervals(&nothing_recorded.intervals);
    let no_latencies = ",".repeat(statistic::latencies(Output::Csv).count());
    let end = format!("0.000000000,0.000000001,0,0,0,0,0,0{no_latencies}\n");
    assert!(row.ends_with(&end), "{row}");
}
