//! The section of a hunt's page about what it has not tried: the empty cells, and what its generator never draws.

use std::collections::BTreeSet;

use maud::{Html, html};
use record::{CellRow, HuntCounts};

use super::chart::{self, Column::Text};
use super::verdict::with_code;
use crate::view::hunt as view;

/// `None` for a hunt that has counted neither.
pub(super) fn section(counts: &HuntCounts) -> Option<Html> {
    let rows = counts.cells.rows();
    (!rows.is_empty() || !counts.exclusions.is_empty()).then(|| {
        html! {
            section #gaps {
                h2 { "Gaps" }
                @if !rows.is_empty() { (cells(&rows)) }
                @if !counts.exclusions.is_empty() {
                    (chart::table("data", &[Text("never drawn"), Text("because")], &html! {
                        @for (what, why) in &counts.exclusions { tr { td.text { (with_code(what)) } td.text { (with_code(why)) } } }
                    }))
                }
            }
        }
    })
}

/// A row for each fault and role, and a column for each size.
fn cells(rows: &[CellRow<'_>]) -> Html {
    let sizes: BTreeSet<u32> = rows.iter().map(|row| row.nodes).collect();
    let titles: Vec<String> = sizes.iter().map(|nodes| record::format::count(nodes, "node")).collect();
    let columns: Vec<_> = ["fault"].into_iter().chain(titles.iter().map(String::as_str)).map(Text).collect();
    html! {
        p {
            (view::cells(rows)) " cells were reached. A cell is a fault, the role of its target, the size of the cluster, and another fault "
            "that was in force. Open an entry for the faults that were never in force with it; some of these combinations cannot arise."
        }
        (chart::table("data", &columns, &html! {
            @for same in rows.chunk_by(|one, other| (one.fault, one.role) == (other.fault, other.role)) {
                tr {
                    td.text { (same[0]) }
                    @for nodes in &sizes {
                        td.text { @if let Some(row) = same.iter().find(|row| row.nodes == *nodes) { (entry(row)) } @else { "–" } }
                    }
                }
            }
        }))
    }
}

fn entry(row: &CellRow<'_>) -> Html {
    let empty: Vec<&str> = row.empty.iter().map(|other| other.unwrap_or("no other fault")).collect();
    html! {
        @if row.reached == 0 {
            strong { "never" }
        } @else if empty.is_empty() {
            "all " (row.reached)
        } @else {
            details { summary { (row.reached) " of " (row.reached + empty.len()) } div.muted { (empty.join(", ")) } }
        }
    }
}
