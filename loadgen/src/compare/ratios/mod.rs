//! Ratios of two targets, recorded as a baseline for later runs.
//!
//! Absolute latencies depend on the machine and the day. The ratio of two targets in interleaved trials depends mostly
//! on the programs. So a project can keep it in its repository and detect regressions.
//!
//! - A ratio is always the first target's number divided by the second's, and the file names both.
//! - The file contains no absolute times, addresses or paths.
//! - A regression is reported only if even the better end of the measured interval is worse than the recorded ratio by
//!   more than the tolerance.
//! - If the trials are invalid, or too noisy to decide, there is no conclusion, which is never a pass.

mod file;
mod verdict;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use record::Measure;
use record::statistics::{ratio, smallest_p};
use reports::compare::{Doubt, Metric, Trial, UNREACHABLE_OPTIONS, differing_options, options, values};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::SideName;

pub(crate) use file::RatiosError;
pub(crate) use verdict::{Judged, Judgement, RatioVerdict, RatiosVerdict, judge};

/// Confidence level of the intervals of [`ratio`].
const CONFIDENCE: f64 = 0.95;

/// A quantity that ratios can have, as named by `--gate`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Quantity {
    /// Successful operations per second.
    Throughput,
    /// Median latency: response time in an open loop, service time in a closed one.
    P50,
    /// 99th percentile of the latency.
    P99,
    /// CPU time of all servers per successful operation.
    #[strum(serialize = "server CPU per operation")]
    Cpu,
}

impl Quantity {
    /// Default gates. The 99th percentile varies too much between trials to be one.
    pub(crate) const GATES: [Quantity; 3] = [Quantity::Throughput, Quantity::P50, Quantity::Cpu];

    /// All quantities, in the order of the file.
    const ALL: [Quantity; 4] = [Quantity::Throughput, Quantity::P50, Quantity::P99, Quantity::Cpu];

    /// The metrics of the quantity; the first that all trials have is used.
    fn metrics(self) -> &'static [Metric] {
        match self {
            Quantity::Throughput => &[Metric::Throughput],
            Quantity::P50 => {
                &[Metric::Latency(Measure::Response, 500), Metric::Latency(Measure::Service, 500)]
            }
            Quantity::P99 => {
                &[Metric::Latency(Measure::Response, 990), Metric::Latency(Measure::Service, 990)]
            }
            Quantity::Cpu => &[Metric::ServerCpu],
        }
    }

    /// The quantity that a metric belongs to, if any.
    fn of(metric: Metric) -> Option<Quantity> {
        let mut all = Quantity::ALL.into_iter();
        all.find(|quantity| quantity.metrics().contains(&metric))
    }
}

/// The target and the options of one side's trials.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Setup {
    /// Scheme of the target, such as `raft`.
    pub target: String,
    /// Options by name, without addresses and paths, and without those that differ between trials anyway.
    pub options: BTreeMap<String, Value>,
    /// Number of nodes; absent before the first run.
    pub nodes: Option<usize>,
}

impl Setup {
    /// Reads the setup from the configuration in a manifest; `None` if it is not a target.
    pub(crate) fn of(configuration: &Value, nodes: Option<usize>) -> Option<Setup> {
        let (target, _) = configuration.get("target")?.as_str()?.split_once("://")?;
        Some(Setup { target: target.to_owned(), options: options(configuration), nodes })
    }
}

/// One of the two targets, in the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Party {
    /// Scheme of the target, such as `raft`.
    pub target: String,
    /// Number of nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<usize>,
    /// Whether the generator was the bottleneck in at least one trial.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub generator_bound: bool,
}

/// The ratio of one quantity between both targets.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Ratio {
    /// The quantity.
    #[serde(deserialize_with = "file::quantity")]
    pub quantity: Metric,
    /// The Hodges-Lehmann estimate.
    pub ratio: f64,
    /// Lower end of the confidence interval.
    pub low: f64,
    /// Upper end of the confidence interval.
    pub high: f64,
    /// Confidence level of the interval: 0.95, or the level of the range of all pairs if there are too few trials.
    pub confidence: f64,
}

/// All ratios of two targets, and how they were measured.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Ratios {
    schema: String,
    version: u64,
    #[serde(default)]
    about: String,
    /// The target whose numbers are the numerators.
    pub first: Party,
    /// The target whose numbers are the denominators.
    pub second: Party,
    /// Number of trials of each target.
    pub trials: [usize; 2],
    /// The options of the trials, by name.
    pub options: BTreeMap<String, Value>,
    /// The ratios that could be measured.
    pub ratios: Vec<Ratio>,
}

impl Ratios {
    /// Empty ratios of two targets. If their options differ, the error lists the differences.
    pub(crate) fn between(first: &Setup, second: &Setup) -> Result<Ratios, Vec<String>> {
        let party = |setup: &Setup| Party {
            target: setup.target.clone(),
            nodes: setup.nodes,
            generator_bound: false,
        };
        let differences = option_differences(&first.options, &second.options);
        if !differences.is_empty() {
            let line = |(name, a, b): (String, String, String)| format!("{name}: {a} and {b}");
            return Err(differences.into_iter().map(line).collect());
        }
        Ok(Ratios {
            schema: file::SCHEMA.into(),
            version: file::VERSION,
            about: file::ABOUT.into(),
            first: party(first),
            second: party(second),
            trials: [0, 0],
            options: first.options.clone(),
            ratios: Vec::new(),
        })
    }

    /// Computes the ratios from the trials of both targets. Quantities that some trial lacks are left out.
    pub(crate) fn measured(mut self, first: &[Trial], second: &[Trial]) -> Ratios {
        let bound = |trials: &[Trial]| {
            let mut doubts = trials.iter().flat_map(|trial| &trial.doubts);
            doubts.any(|doubt| matches!(doubt, Doubt::GeneratorBound(_)))
        };
        self.first.generator_bound = bound(first);
        self.second.generator_bound = bound(second);
        self.trials = [first.len(), second.len()];
        let quantities = Quantity::ALL.into_iter();
        self.ratios = quantities
            .filter_map(|quantity| {
                let mut metrics = quantity.metrics().iter();
                metrics.find_map(|metric| ratio_of(*metric, first, second))
            })
            .collect();
        self
    }

    /// Differences between both setups that make their ratios incomparable, one line each.
    pub(crate) fn differences(&self, now: &Ratios) -> Vec<String> {
        let changed =
            |name: &str, recorded: &str, now: &str| format!("{name}: {recorded} recorded, {now} now");
        let mut found = Vec::new();
        for (side, recorded, now) in
            [("first", &self.first, &now.first), ("second", &self.second, &now.second)]
        {
            if recorded.target != now.target {
                found.push(changed(&format!("{side} target"), &recorded.target, &now.target));
            } else if let (Some(recorded), Some(nodes)) = (recorded.nodes, now.nodes)
                && recorded != nodes
            {
                let name = format!("nodes of {}", now.target);
                found.push(changed(&name, &recorded.to_string(), &nodes.to_string()));
            }
        }
        let mut options = option_differences(&self.options, &now.options);
        // Before the first run, it is unknown how many nodes will be unreachable.
        if now.first.nodes.is_none() {
            options.retain(|(name, ..)| !UNREACHABLE_OPTIONS.contains(&name.as_str()));
        }
        let options = options.into_iter();
        found.extend(options.map(|(name, recorded, now)| changed(&name, &recorded, &now)));
        found
    }

    /// Both targets, such as `raft / echo`.
    pub(crate) fn pair(&self) -> String {
        format!("{} / {}", self.first.target, self.second.target)
    }

    /// Whether there is a ratio of this quantity.
    pub(crate) fn has(&self, quantity: Quantity) -> bool {
        let mut quantities = self.ratios.iter().map(|ratio| Quantity::of(ratio.quantity));
        quantities.any(|of| of == Some(quantity))
    }

    fn of(&self, metric: Metric) -> Option<&Ratio> {
        self.ratios.iter().find(|ratio| ratio.quantity == metric)
    }
}

/// The doubts about all trials, each with its side.
pub(crate) fn doubts<'a>(first: &'a [Trial], second: &'a [Trial]) -> Vec<(SideName, &'a Doubt)> {
    let of = |side, trials: &'a [Trial]| {
        let doubts = trials.iter().flat_map(|trial| &trial.doubts);
        doubts.map(move |doubt| (side, doubt))
    };
    of(SideName::Base, first).chain(of(SideName::New, second)).collect()
}

/// The ratio of one metric, if all trials have it.
fn ratio_of(metric: Metric, first: &[Trial], second: &[Trial]) -> Option<Ratio> {
    let (first, second) = (values(metric, first)?, values(metric, second)?);
    let found = ratio(&second, &first)?;
    let (low, high, confidence) = match found.interval {
        Some(interval) => (interval.low, interval.high, CONFIDENCE),
        // Too few trials for 95 %: use the range of all pairs, with its own confidence level.
        None => {
            let pairs = || second.iter().flat_map(|b| first.iter().map(move |a| a / b));
            let low = pairs().fold(f64::INFINITY, f64::min);
            let high = pairs().fold(0.0, f64::max);
            (low, high, 1.0 - smallest_p(first.len(), second.len()))
        }
    };
    Some(Ratio {
        quantity: metric,
        ratio: found.estimate,
        // The estimate is computed from logarithms, so rounding may put it outside the interval.
        low: low.min(found.estimate),
        high: high.max(found.estimate),
        confidence,
    })
}

/// Name and both values of every option that differs.
fn option_differences(
    one: &BTreeMap<String, Value>,
    other: &BTreeMap<String, Value>,
) -> Vec<(String, String, String)> {
    let text = |value: Option<&Value>| match value {
        None => "not given".to_owned(),
        Some(Value::String(text)) => text.clone(),
        Some(value) => value.to_string(),
    };
    differing_options(one, other)
        .into_iter()
        .map(|name| (name.to_owned(), text(one.get(name)), text(other.get(name))))
        .collect()
}
