//! Latencies before, during and after the faults.

use record::statistic::{self, Output, Point};
use record::{Phase, format};

use crate::detail::Slices;
use crate::document::{Column, Depth, Section, Table};
use crate::row;
use crate::view::stages::percentile;

/// One row per phase; `None` if there is only one.
pub(super) fn section(phases: &[Phase], slices: &Slices) -> Option<Section> {
    let series = slices.series.first().filter(|_| phases.len() > 1)?;
    let rows = phases.iter().map(|phase| (phase, slices.between(series, phase.start, phase.end)));
    let percentiles = statistic::latencies(Output::Page).filter_map(|(statistic, point)| match point {
        Point::Percentile(millionths) => Some((statistic.label, millionths)),
        _ => None,
    });
    let rows = rows.map(|(phase, values)| {
        let mut row = row![
            &phase.name,
            format::timestamp(phase.start),
            format::timestamp(phase.end),
            format::grouped(values.count())
        ];
        row.cells.extend(percentiles.clone().map(|(_, millionths)| percentile(&values, millionths).into()));
        row
    });
    let numbers = ["from", "to", "samples"].into_iter().chain(percentiles.clone().map(|(label, _)| label));
    let table = Table::new([Column::text("phase")].into_iter().chain(numbers.map(Column::number)), rows);
    let measure = series.measure.as_str();
    let legend = format!(
        "Latencies of successful operations, {measure} time, from the intervals whose midpoint lies in the phase. –: too few samples."
    );
    Some(
        Section::new("phases", "Before, during and after the faults")
            .at(Depth::Page)
            .table(table)
            .remarks([legend]),
    )
}
