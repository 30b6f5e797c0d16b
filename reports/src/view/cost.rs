//! The cost of a fault, in the same measures and words in every output.

use record::cost::FaultCost;
use record::{AnomalyKind, FaultWindow, ThresholdUnit, format};

use super::JudgedRun;

/// One of the numbers of a cost.
pub(crate) struct CostMeasure {
    /// The name in CSV and JSON. Never change one.
    pub(crate) name: &'static str,
    pub(crate) heading: &'static str,
    pub(crate) unit: ThresholdUnit,
    /// Whether a terminal shows it too, and not only a page.
    pub(crate) is_main: bool,
    pub(crate) of: fn(&FaultCost) -> Option<f64>,
}

pub(crate) const WITHOUT_WRITE: usize = 0;
pub(crate) const LOST_WRITES: usize = 1;

/// The two numbers of a cost, and then those beside them.
pub(crate) const MEASURES: [CostMeasure; 6] = [
    CostMeasure {
        name: "time_without_write",
        heading: "without a write",
        unit: ThresholdUnit::Nanoseconds,
        is_main: true,
        of: |cost| Some(cost.time_without_write? as f64),
    },
    CostMeasure {
        name: "lost_writes",
        heading: "writes lost",
        unit: ThresholdUnit::Count,
        is_main: true,
        of: |cost| Some(cost.lost_writes? as f64),
    },
    CostMeasure {
        name: "failed_writes",
        heading: "writes failed",
        unit: ThresholdUnit::Count,
        is_main: false,
        of: |cost| Some(cost.failed_writes? as f64),
    },
    CostMeasure {
        name: "time_without_write_at_return",
        heading: "outage at the return",
        unit: ThresholdUnit::Nanoseconds,
        is_main: false,
        of: |cost| Some(cost.time_without_write_at_return? as f64),
    },
    CostMeasure {
        name: "time_without_read",
        heading: "without a read",
        unit: ThresholdUnit::Nanoseconds,
        is_main: false,
        of: |cost| Some(cost.time_without_read? as f64),
    },
    // Only it shows what a slow node costs.
    CostMeasure {
        name: "p99",
        heading: "p99",
        unit: ThresholdUnit::Nanoseconds,
        is_main: true,
        of: FaultCost::p99_with_failures,
    },
];

/// What the measures mean.
pub(crate) const LEGEND: &str = "Without a write: the sum of all waits of 0.1 s or more for a write that lasted, until the next fault. \
    A slow answer does not count: a wait below 1 s, without a failure, that the latency around it explains. \
    If only some writes fail, their share of the time counts. The outage at the return is the part that began after the \
    healing. p99: while the fault was in force; ∞ if more than 1 % failed. ≥: the outage had not ended, or lost writes could not be \
    counted. –: not measured.";

/// A value with its unit. Only a p99 is ever infinite.
pub(crate) fn shown(value: f64, unit: ThresholdUnit) -> String {
    match unit {
        _ if value.is_infinite() => "∞".to_owned(),
        ThresholdUnit::Nanoseconds if value == 0.0 => "0 s".to_owned(),
        _ => format::quantity(value, unit),
    }
}

/// A cell for each of the [`MEASURES`].
pub(crate) fn cells(cost: &FaultCost) -> [String; MEASURES.len()] {
    std::array::from_fn(|number| {
        let measure = &MEASURES[number];
        let bound = if number == WITHOUT_WRITE && cost.is_lower_bound { "≥ " } else { "" };
        // "At least no time" is no measurement.
        (measure.of)(cost)
            .filter(|value| bound.is_empty() || *value > 0.0)
            .map_or_else(|| "–".to_owned(), |value| format!("{bound}{}", shown(value, measure.unit)))
    })
}

/// Adds the cost of each fault to a run.
pub fn with_costs(judged: JudgedRun<'_>, costs: Vec<FaultCost>) -> JudgedRun<'_> {
    judged.with_costs(costs)
}

impl JudgedRun<'_> {
    /// Whether the gaps between acknowledgements have to stand in for the cost of faults, which an older record lacks. Beside lost writes
    /// they would understate it.
    pub(crate) fn shows_write_gaps(&self) -> bool {
        self.costs.is_empty() && !self.anomalies.iter().any(|one| one.kind == AnomalyKind::LostWrites)
    }

    /// The fault with the longest time without a write, and the cost of the run: that time, and the lost writes of all faults.
    pub(crate) fn cost(&self) -> Option<(&FaultWindow, FaultCost)> {
        let (number, cost) = of_run(&self.costs)?;
        Some((self.run.timeline.as_ref()?.faults.get(number)?, cost))
    }
}

fn of_run(costs: &[FaultCost]) -> Option<(usize, FaultCost)> {
    let is_measured = |cost: &FaultCost| cost.time_without_write.is_some() || cost.lost_writes > Some(0);
    let measured = costs.iter().enumerate().filter(|(_, cost)| is_measured(cost));
    let (number, longest) =
        measured.rev().max_by_key(|(_, cost)| (cost.time_without_write, cost.lost_writes))?;
    let lost_writes = costs.iter().filter_map(|cost| cost.lost_writes).reduce(u64::saturating_add);
    Some((number, FaultCost { lost_writes, ..longest.clone() }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_costs_its_longest_outage_and_all_of_its_losses() {
        let cost = |time_without_write, lost| FaultCost {
            time_without_write,
            lost_writes: Some(lost),
            ..FaultCost::default()
        };
        let costs = [cost(Some(346), 6), cost(Some(5440), 1), cost(None, 3)];
        assert_eq!(of_run(&costs), Some((1, cost(Some(5440), 10))));
        assert_eq!(of_run(&[cost(None, 0)]), None);
    }
}
