//! Figures for the parts of a run: the stages of a load, and the time before, during and after the faults.

use maud::{Html, html};
use record::statistic::{self, Output, Point};
use record::{Phase, format};

use super::chart::{
    self,
    Column::{Number, Text},
};
use crate::detail::{Buckets, Slices};
use crate::view::stages::{StageTable, percentile};

/// One row per phase; `None` if there is only one.
pub(super) fn section(phases: &[Phase], slices: &Slices) -> Option<Html> {
    let series = slices.series.first().filter(|_| phases.len() > 1)?;
    let rows = phases.iter().map(|phase| (phase, slices.between(series, phase.start, phase.end)));
    let rows: Vec<(&Phase, Buckets)> = rows.collect();
    let percentiles = statistic::latencies(Output::Page).filter_map(|(statistic, point)| match point {
        Point::Percentile(millionths) => Some((statistic.label, millionths)),
        _ => None,
    });
    let mut head = vec![Text("phase"), Number("from"), Number("to"), Number("samples")];
    head.extend(percentiles.clone().map(|(label, _)| Number(label)));
    Some(html! {
        section id="phases" {
            h2 { "Before, during and after the faults" }
            (chart::table("data", &head, &html! {
                @for (phase, values) in &rows {
                    tr {
                        th scope="row" { (phase.name) }
                        td.number { (format::timestamp(phase.start)) }
                        td.number { (format::timestamp(phase.end)) }
                        td.number { (format::grouped(values.count())) }
                        @for (_, millionths) in percentiles.clone() { td.number { (percentile(values, millionths)) } }
                    }
                }
            }))
            p.muted {
                "Latencies of successful operations, " (series.measure.as_str()) " time, from the intervals whose midpoint \
                 lies in the phase. –: too few samples."
            }
        }
    })
}

/// One row per stage.
pub(super) fn stages(table: &StageTable) -> Html {
    let mut head = StageTable::COLUMNS.map(Number);
    head[0] = Text(StageTable::COLUMNS[0]);
    html! {
        section id="stages" {
            h2 { "Each stage" }
            (chart::table("data", &head, &html! {
                @for row in &table.rows {
                    tr {
                        th scope="row" { (row[0]) }
                        @for cell in row.iter().skip(1) { td.number { (cell) } }
                    }
                }
            }))
            p.muted {
                "Response times of successful operations. Failures count in the stage in which they end. –: too few samples."
                @if let Some(caveat) = table.caveat { " " (caveat) }
            }
        }
    }
}
