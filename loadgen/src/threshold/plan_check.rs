//! Checks thresholds against the plan of a run: rejects those that can never be evaluated.

use std::time::Duration;

use engine::workload::Mix;

use super::evaluate::unknown_phase_error;
use super::expression::{Aggregation, Metric, MetricKind, Threshold};

/// The plan of a run, as far as thresholds need it.
#[derive(Debug, Clone)]
pub(crate) struct PlanCheck {
    /// Operations have planned start times. A closed loop has none, and therefore no response times.
    pub open_loop: bool,
    /// The measured phases, in order.
    pub phases: Vec<String>,
    /// Length of the recorded intervals.
    pub interval: Duration,
    /// The operations of the run.
    pub mix: Mix,
    /// Expected number of measured operations that the threshold covers; with `over`, the most that every window can have.
    /// Absent if it depends on the store.
    pub planned: Option<f64>,
}

impl PlanCheck {
    /// The reason why this plan can never evaluate a threshold, or never abort on it, if any.
    pub(crate) fn rejection_reason(&self, threshold: &Threshold) -> Option<String> {
        let reason = self
            .unknown_phase(threshold)
            .or_else(|| unrecorded(threshold))
            .or_else(|| self.missing_operation(threshold))
            .or_else(|| self.short_window(threshold))
            .or_else(|| self.too_few_operations(threshold))
            .or_else(|| self.never_aborts(threshold))?;
        Some(format!("`{threshold}` cannot be evaluated: {reason}"))
    }

    fn unknown_phase(&self, threshold: &Threshold) -> Option<String> {
        let phase = threshold.selector.phase.as_ref()?;
        (!self.phases.contains(phase))
            .then(|| unknown_phase_error(phase, self.phases.iter().map(String::as_str)))
    }

    fn missing_operation(&self, threshold: &Threshold) -> Option<String> {
        let (selector, operations) = (&threshold.selector, self.mix.weights().keys());
        let (needed, has_it) = match selector.operation {
            Some(operation) => (operation.as_str(), self.mix.has(operation)),
            None if selector.metric == Metric::Unavailable => {
                ("write", operations.clone().any(|one| one.is_write()))
            }
            None => return None,
        };
        (!threshold.allow_empty && !has_it).then(|| {
            let all: Vec<&str> = operations.map(|operation| operation.as_str()).collect();
            format!("the mix has no {needed}, only {}", all.join(", "))
        })
    }

    /// A percentile needs values above it. Allows for the random variation of the number of operations.
    fn too_few_operations(&self, threshold: &Threshold) -> Option<String> {
        let Aggregation::Percentile(percentile) = threshold.aggregation else {
            return None;
        };
        let selector = &threshold.selector;
        if selector.outcome.is_some() || threshold.allow_empty {
            return None;
        }
        let weights = self.mix.weights();
        let all: f64 = weights.values().map(|weight| f64::from(*weight)).sum();
        let share = selector
            .operation
            .map_or(1.0, |operation| weights.get(&operation).map_or(0.0, |weight| f64::from(*weight) / all));
        let planned = self.planned? * share;
        let needed = percentile.values_needed();
        let advice = match threshold.over {
            None => "use a longer run",
            Some(_) => "use longer windows, and a longer run if they do not fit",
        };
        (planned + 4.0 * planned.sqrt() < needed as f64).then(|| {
            format!(
                "{percentile} needs {needed} operations, but only about {planned:.0} are planned; {advice}"
            )
        })
    }

    fn short_window(&self, threshold: &Threshold) -> Option<String> {
        let over = threshold.over?;
        (over < self.interval).then(|| {
            format!(
                "`over` is shorter than the recorded intervals of {}; use a longer window, or a shorter \
                 --interval",
                humantime::format_duration(self.interval)
            )
        })
    }

    /// During a run, only interval data is available: histograms by operation and outcome, and the number of operations
    /// by outcome.
    fn never_aborts(&self, threshold: &Threshold) -> Option<String> {
        threshold.abort?;
        let selector = &threshold.selector;
        let metric = selector.metric;
        let what = match metric {
            Metric::Unavailable | Metric::Retries | Metric::Redirects => format!("`{metric}`"),
            _ if selector.endpoint.is_some() => "data of single endpoints".into(),
            Metric::Throughput | Metric::Goodput if selector.operation.is_some() => {
                format!("the {metric} of single operations")
            }
            Metric::Response | Metric::Lag | Metric::Scheduled if !self.open_loop => {
                return Some(format!("closed-loop runs have no `{metric}` to `abort` on; use `service`"));
            }
            _ => return None,
        };
        Some(format!("{what} is available only after the run; remove `abort`"))
    }
}

/// Data that no record has separately.
fn unrecorded(threshold: &Threshold) -> Option<String> {
    let selector = &threshold.selector;
    let metric = selector.metric;
    let has_window = selector.phase.is_some() || threshold.over.is_some();
    let is_part = selector.operation.is_some() || selector.outcome.is_some();
    match metric {
        _ if selector.endpoint.is_some() => {
            let is_latency = metric.kind() == MetricKind::Latency;
            (is_latency || is_part || has_window)
                .then(|| "single endpoints only have counts of the whole run; remove `endpoint`".into())
        }
        Metric::Unavailable => is_part.then(|| "only outages of all writes are recorded; remove `op`".into()),
        Metric::Retries | Metric::Redirects => {
            has_window.then(|| format!("the {metric} are recorded only for the whole run"))
        }
        Metric::Throughput | Metric::Goodput => (is_part && has_window)
            .then(|| format!("the {metric} of single operations is recorded only for the whole run")),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use record::Operation;

    use super::*;

    fn objection(text: &str, open_loop: bool) -> Option<String> {
        let plan_check = PlanCheck {
            open_loop,
            phases: vec!["stage-1".into(), "stage-2".into()],
            interval: Duration::from_secs(1),
            mix: Mix::new([(Operation::Put, 9), (Operation::Get, 1)]).unwrap(),
            planned: open_loop.then_some(2000.0),
        };
        plan_check.rejection_reason(&text.parse().unwrap())
    }

    #[test]
    fn a_load_without_writes_cannot_be_unavailable() {
        let mix = Mix::new([(Operation::Get, 1)]).unwrap();
        let plan = PlanCheck {
            open_loop: true,
            phases: Vec::new(),
            interval: Duration::from_secs(1),
            mix,
            planned: None,
        };
        let reason = plan.rejection_reason(&"unavailable:longest<3s".parse().unwrap()).unwrap();
        assert!(reason.ends_with("the mix has no write, only get"), "{reason}");
    }

    #[test]
    fn thresholds_that_can_never_be_evaluated_are_rejected() {
        for (text, words) in [
            ("response{phase=stage-3}:p99<1s", "no phase `stage-3`; it has stage-1, stage-2"),
            ("response:p99<1s over 500ms", "recorded intervals of 1s"),
            ("response{op=delete}:p99<1s", "the mix has no delete, only get, put"),
            ("errors{op=cas}:rate<1%", "the mix has no cas"),
            ("response{endpoint=a:1}:p99<1s", "remove `endpoint`"),
            ("errors{op=put,endpoint=a:1}:rate<1%", "remove `endpoint`"),
            ("unavailable{op=put}:longest<3s", "only outages of all writes"),
            ("retries:count<3 over 2s", "the retries are recorded only for the whole"),
            ("goodput{op=put}:rate>1/s over 2s", "the goodput of single operations"),
            ("response:p99.9<1s", "p99.9 needs 10000 operations, but only about 2000 are planned"),
            ("response{op=get}:p99<1s", "p99 needs 1000 operations, but only about 200"),
            ("unavailable:longest<3s abort", "`unavailable` is available only"),
            ("retries:count<3 abort after 5s", "`retries` is available only"),
            ("redirects:rate<1% abort", "`redirects` is available only"),
            ("errors{endpoint=a:1}:rate<1% abort", "data of single endpoints"),
            ("goodput{op=put}:rate>1/s abort", "the goodput of single operations"),
        ] {
            let objection = objection(text, true).unwrap_or_default();
            assert!(objection.contains(words), "{text}: {objection}");
            assert!(objection.contains(&format!("`{text}`")), "{objection}");
        }
        for text in [
            "response{op=put,phase=stage-2}:p99<1s over 1s abort",
            "scheduled{phase=stage-1}:p99<1s abort",
            "errors{op=put,outcome=transport}:rate<1% abort",
            "errors{phase=stage-1}:rate<1% abort",
            "goodput:rate>1/s over 2s abort",
            "unavailable:longest<3s",
            "retries{endpoint=a:1}:count<3",
            "response{op=delete}:p99<1s allow-empty",
            "response{op=put}:p99<1s",
        ] {
            assert_eq!(objection(text, true), None, "{text}");
        }
        assert!(objection("scheduled:p99<1s abort", false).is_some_and(|text| text.contains("closed-loop")));
        assert_eq!(objection("service:p99<1s abort", false), None);
        assert_eq!(objection("scheduled:p99<1s", false), None);
    }
}
