//! The drawings of a comparison: the interval of each ratio, and the latency distributions of all runs.

use maud::{Html, html};

use super::axis::px;
use super::chart;
use super::curve::{self, Line};
use crate::compare::{Comparison, MetricComparison};
use crate::detail::Buckets;

/// A logarithmic scale of ratios, shared by all metrics, so that half and double have the same distance from one.
pub(crate) struct Scale {
    widest: f64,
    noise: f64,
}

/// Width and height of a chart in a cell.
const CELL: (f64, f64) = (220.0, 18.0);

impl Scale {
    pub(crate) fn of(comparison: &Comparison, noise: f64) -> Scale {
        let bounds = comparison.metrics.iter().flat_map(|metric| {
            let interval =
                metric.interval.map_or([metric.ratio; 2], |interval| [interval.low, interval.high]);
            interval.into_iter().chain([metric.ratio])
        });
        let widest = bounds.map(|ratio| ratio.ln().abs()).filter(|width| width.is_finite());
        Scale {
            // Keep the noise band narrow.
            widest: widest.fold(4.0 * noise.max(0.005), f64::max) * 1.05,
            noise,
        }
    }

    fn x(&self, ratio: f64) -> f64 {
        let part = ratio.ln() / self.widest;
        let part = if part.is_nan() { 0.0 } else { part.clamp(-1.0, 1.0) };
        CELL.0 / 2.0 * (1.0 + part)
    }

    pub(crate) fn drawing(&self, metric: &MetricComparison, text: &str) -> Html {
        let (low, high) = (self.x(1.0 / (1.0 + self.noise)), self.x(1.0 + self.noise));
        let at = self.x(metric.ratio);
        html! {
            svg.forest display="none" viewBox=(format!("0 0 {} {}", px(CELL.0), px(CELL.1))) role="img" aria-label=(text) {
                title { (text) }
                rect.band x=(px(low)) y="0" width=(px(high - low)) height=(px(CELL.1)) {}
                line.edge x1=(px(CELL.0 / 2.0)) x2=(px(CELL.0 / 2.0)) y1="0" y2=(px(CELL.1)) {}
                @if let Some(interval) = metric.interval {
                    line.interval x1=(px(self.x(interval.low))) x2=(px(self.x(interval.high))) y1="9" y2="9" {}
                }
                rect.estimate x=(px((at - 2.5).clamp(0.0, CELL.0 - 5.0))) y="4" width="5" height="10" {}
            }
            div.muted { (text) }
        }
    }
}

/// Percentile curves of runs, each with the class of its side and its name.
pub(crate) fn curves(totals: &[(&str, &String, Buckets)]) -> Option<Html> {
    let lines: Vec<Line<'_>> = totals
        .iter()
        .map(|(class, name, values)| Line { class: (*class).to_owned(), name: (*name).clone(), values })
        .collect();
    let drawing = curve::drawing("compared", &lines)?;
    let legend = html! {
        div.legend { (chart::line_key("of-base", "base")) (chart::line_key("of-new", "new")) }
    };
    Some(html! {
        section id="percentiles" {
            h2 { "Latency distributions" }
            div.timeline { div.wide { figure {
                (chart::caption("Latency by percentile", "One line per run.", &legend))
                (drawing)
            } } }
        }
    })
}
