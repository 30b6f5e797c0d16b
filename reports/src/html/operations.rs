//! All operations, or a sample of them, on a canvas that the script draws: there are too many for an SVG.

use maud::{Html, html};
use record::{Function, format};

use super::axis::TimeAxis;
use super::chart;
use super::record_files::RecordFiles;
use crate::detail::Operations;

/// Height of a row.
const ROW: f64 = 9.0;
/// Minimum and maximum height of the chart.
const HEIGHT: (f64, f64) = (60.0, 420.0);

/// The canvas with the data for the script. The other charts count `of_load` operations.
pub(super) fn figure(
    operations: &Operations,
    of_load: Option<u64>,
    time: &TimeAxis,
    files: RecordFiles,
) -> Html {
    let height = (f64::from(operations.rows) * ROW).clamp(HEIGHT.0, HEIGHT.1);
    let names = |all: &[String]| serde_json::to_string(all).unwrap_or_default();
    let functions: Vec<&str> = Function::ALL.iter().map(|f| f.as_str()).collect();
    let mut summary = summary(operations);
    if of_load.is_some_and(|of_load| operations.total > of_load) {
        summary +=
            " Unlike the other charts, this one includes operations before, beside and after the load.";
    }
    let legend = html! {
        div.legend {
            (chart::key("op-ok", "ok")) (chart::key("failed", "failed")) (chart::key("unknown", "unknown"))
        }
    };
    html! {
        figure #operations data-packed=(operations.packed()) data-keys=(names(&operations.keys))
            data-nodes=(names(&operations.nodes)) data-functions=(functions.join(" ")) data-rows=(operations.rows)
            data-axis=(time.end / 1000) data-complete[operations.is_complete()] {
            (chart::caption("Operations", &summary, &legend))
            div.filters hidden {}
            // Without a height in its style, the canvas would shrink when it is drawn, and move the target of a link.
            canvas.scripted hidden height=(height as u32) style=(format!("height: {}px", height as u32))
                tabindex="0" role="img" aria-label=(summary) {}
            p.unscripted.muted {
                "This chart needs JavaScript." (files.mention(" All operations are in history.jsonl."))
            }
            div.folds { details { summary { "How to read this" } p {
                "One row per client. A bar lasts from the request to the response, or to the right edge if there was none. Zoom in \
                 to separate them: drag over any chart, or use the buttons above."
            } } }
        }
    }
}

fn summary(operations: &Operations) -> String {
    let shown = operations.all.len() as u64;
    let all = format::plural(operations.total, "operation");
    match shown == operations.total {
        true if operations.cut => format!("{all}; later ones are unreadable."),
        true => format!("{all} of {}.", format::plural(operations.rows.into(), "client")),
        false => format!(
            "{} of {all}: one in {} of the successful ones, and {} others.",
            format::grouped(shown),
            operations.one_in,
            operations.failures_at_limit().map_or_else(
                || "all".to_owned(),
                |count| format!("the first {} of the", format::grouped(count as u64))
            )
        ),
    }
}
