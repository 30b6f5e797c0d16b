//! Latency percentiles and outcomes by operation. Missing numbers have an explanation.

use maud::{Html, html};
use record::statistic::{self, Output, Point};
use record::statistics::supported_rank;
use record::{Counts, OperationLoad, Percentiles, format};

use super::chart::{
    self,
    Column::{Number, Text},
};
use crate::view::Traffic;

/// Two tables: percentiles by operation and measure, and counts by outcome.
pub(super) fn section(traffic: &Traffic<'_>) -> Html {
    let mut head = vec![Text("operation"), Text("measured"), Number("samples")];
    head.extend(statistic::latencies(Output::Page).map(|(statistic, _)| Number(statistic.label)));
    html! {
        section id="latencies" {
            h2 { "Latency by operation" }
            (chart::table("data percentiles", &head, &html! {
                @for (f, operation) in traffic.operations {
                    @let measures = measures(operation);
                    @for (n, (measure, percentiles)) in measures.iter().copied().enumerate() {
                        tr.first[n == 0] {
                            @if n == 0 { th scope="rowgroup" rowspan=(measures.len()) { (f.as_str()) } }
                            td.text { (measure) }
                            (percentile_cells(percentiles, (measure == INCLUDING_FAILURES).then_some(&operation.counts)))
                        }
                    }
                }
            }))
            dl.notes {
                dt { "response" } dd { "from the planned start to the outcome, successful operations: what a user experiences" }
                dt { "service" } dd { "from the first attempt to the outcome, successful operations: excludes queueing before the store" }
                @if traffic.operations.values().any(|o| o.scheduled.is_some()) {
                    dt { (INCLUDING_FAILURES) } dd { "response time of all planned operations, where failed ones count as infinitely slow (∞)" }
                }
            }
            h3 { "Outcomes" }
            (chart::table("data", &[
                Text("operation"), Number("all"), Number("ok"), Number("failed"), Number("unknown"), Number("unsent"),
            ], &html! {
                @for (f, operation) in traffic.operations { (count_row(f.as_str(), &operation.counts)) }
                @if traffic.operations.len() > 1 { (count_row("all", &traffic.counts)) }
            }))
        }
    }
}

const INCLUDING_FAILURES: &str = "response incl. failures";

fn measures(operation: &OperationLoad) -> Vec<(&'static str, &Percentiles)> {
    let all = [
        ("response", &operation.response),
        ("service", &operation.service),
        (INCLUDING_FAILURES, &operation.scheduled),
    ];
    all.into_iter().filter_map(|(name, p)| p.as_ref().map(|p| (name, p))).collect()
}

/// `scheduled` has the counts if the sample includes operations that did not succeed.
fn percentile_cells(p: &Percentiles, scheduled: Option<&Counts>) -> Html {
    let is_infinite = |statistic, point| {
        p.is_infinite(statistic) || scheduled.is_some_and(|counts| is_among_failed(point, counts))
    };
    let cell = |statistic, point| match p.at(point) {
        Some(nanos) => html! { td.number { (format::duration(nanos)) } },
        None if is_infinite(statistic, point) => {
            html! { td.number title="too many operations failed" { "∞" } }
        }
        None if p.supports(point) => html! { td.muted { "not recorded" } },
        None => html! { td.muted { "too few samples" } },
    };
    html! {
        td.number { (format::grouped(p.count)) }
        @for (statistic, point) in statistic::latencies(Output::Page) { (cell(statistic, point)) }
    }
}

/// Whether a point of the distribution lies among the operations that did not succeed, which are the slowest. Older records
/// do not say which percentiles are infinite.
fn is_among_failed(point: Point, counts: &Counts) -> bool {
    let all = counts.total();
    let rank = match point {
        Point::Min => Some(all.min(1)),
        Point::Percentile(millionths) => supported_rank(millionths, all),
        Point::Mean | Point::Max => Some(all),
    };
    rank.is_some_and(|rank| rank > counts.ok)
}

fn count_row(name: &str, counts: &Counts) -> Html {
    html! {
        tr {
            th scope="row" { (name) }
            @for n in [counts.total(), counts.ok, counts.failed, counts.unknown, counts.unsent] { td.number { (format::grouped(n)) } }
        }
    }
}
