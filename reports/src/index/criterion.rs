//! Results of criterion benchmarks.

use std::fs;
use std::path::Path;

use serde::Deserialize;

/// Maximum depth of benchmark directories below criterion's output directory.
const DEPTH_MAX: usize = 4;

/// The latest result of one benchmark, in nanoseconds.
#[derive(Debug, Clone, PartialEq)]
pub struct Benchmark {
    /// Name, including the group.
    pub name: String,
    /// Mean and its confidence interval.
    pub mean: (f64, (f64, f64)),
    /// Relative change from the previous measurement, and its confidence interval.
    pub change: Option<(f64, (f64, f64))>,
}

#[derive(Deserialize)]
struct Estimates {
    mean: Estimate,
}

#[derive(Deserialize)]
struct Estimate {
    confidence_interval: Interval,
    point_estimate: f64,
}

#[derive(Deserialize)]
struct Interval {
    lower_bound: f64,
    upper_bound: f64,
}

/// All benchmarks in criterion's output directory (default `target/criterion`), by name.
pub fn benchmarks(folder: &Path) -> Vec<Benchmark> {
    let mut found = Vec::new();
    collect(folder, &mut Vec::new(), &mut found);
    found.sort_by(|a: &Benchmark, b| a.name.cmp(&b.name));
    found
}

fn collect(folder: &Path, names: &mut Vec<String>, found: &mut Vec<Benchmark>) {
    if let Some(mean) = estimate(&folder.join("new/estimates.json")) {
        found.push(Benchmark {
            name: names.join("/"),
            mean,
            change: estimate(&folder.join("change/estimates.json")),
        });
        return;
    }
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    for entry in entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())) {
        if names.len() < DEPTH_MAX {
            names.push(entry.file_name().to_string_lossy().into_owned());
            collect(&entry.path(), names, found);
            names.pop();
        }
    }
}

fn estimate(path: &Path) -> Option<(f64, (f64, f64))> {
    let estimates: Estimates = serde_json::from_slice(&edges::input::read_document(path).ok()?).ok()?;
    let interval = estimates.mean.confidence_interval;
    Some((estimates.mean.point_estimate, (interval.lower_bound, interval.upper_bound)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn benchmarks_are_found_with_their_groups() {
        let folder = tempfile::tempdir().unwrap();
        let write = |path: &str, value: f64| {
            let path = folder.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            let text = format!(
                r#"{{"mean":{{"confidence_interval":{{"confidence_level":0.95,"lower_bound":{value},"upper_bound":{value}}},
                "point_estimate":{value},"standard_error":0.1}}}}"#
            );
            fs::write(path, text).unwrap();
        };
        write("wal/append/new/estimates.json", 120.0);
        write("wal/append/change/estimates.json", -0.1);
        write("single/new/estimates.json", 3.0);
        let found = benchmarks(folder.path());
        let names: Vec<(&str, bool)> =
            found.iter().map(|one| (one.name.as_str(), one.change.is_some())).collect();
        assert_eq!(names, [("single", false), ("wal/append", true)]);
        assert_eq!(benchmarks(&folder.path().join("none")), []);
    }
}
