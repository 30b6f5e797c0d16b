//! Latency against throughput, with a line for each store. Both axes are logarithmic, since stores differ by factors.

use maud::{Html, html};
use record::{Nanos, format};

use super::axis::{LEFT, RIGHT, ValueAxis, WIDTH, px};
use super::chart;
use crate::document::Place;
use crate::side_by_side::{Estimate, Figures, Point, Speed};

const TOP: f64 = 8.0;
const HEIGHT: f64 = 135.0;
const BOTTOM: f64 = TOP + HEIGHT;
/// The number of colours in the style sheet.
const COLOURS: usize = 8;
/// The axis of throughput reaches this factor beyond the points.
const ROOM: f64 = 1.15;

/// The axis of throughput.
struct Rates {
    low: f64,
    high: f64,
}

impl Rates {
    fn x(&self, rate: f64) -> f64 {
        LEFT + (RIGHT - LEFT) * (rate / self.low).ln() / (self.high / self.low).ln()
    }

    /// The rates that begin with 1, 2 or 5.
    fn ticks(&self) -> impl Iterator<Item = f64> {
        let round = (0..9).flat_map(|power| [1.0, 2.0, 5.0].map(|digit| digit * 10f64.powi(power)));
        round.filter(|rate| (self.low..self.high).contains(rate))
    }
}

/// `None` if no store has a latency.
pub(super) fn figure(figures: &Figures<'_>, links: Place<'_>) -> Option<Html> {
    let points = || figures.speeds.iter().flat_map(|speed| &speed.points);
    // A short probe at a low rate has no p99.
    let has_tails = points().any(|point| point.p99.is_some());
    let percentile = if has_tails { "p99" } else { "p50" };
    let lines = Vec::from_iter(figures.speeds.iter().map(|speed| {
        let points = speed.points.iter();
        Vec::from_iter(
            points.filter_map(|point| Some((point, if has_tails { point.p99? } else { point.p50? }))),
        )
    }));
    let latencies = || lines.iter().flatten().map(|(_, latency)| latency);
    let (low, high) =
        (latencies().map(|one| one.low).reduce(f64::min)?, latencies().map(|one| one.high).reduce(f64::max)?);
    let axis = ValueAxis::log_duration(TOP, HEIGHT, low as Nanos, high as Nanos);
    let drawn = figures.speeds.iter().zip(&lines).filter(|(_, points)| !points.is_empty());
    let peaks = drawn.filter_map(|(speed, _)| Some(speed.peak?.median));
    let served = Vec::from_iter(
        lines
            .iter()
            .flatten()
            .map(|(point, _)| point.throughput.median)
            .chain(peaks)
            .filter(|rate| *rate > 0.0),
    );
    let rates = Rates {
        low: served.iter().copied().reduce(f64::min)? / ROOM,
        high: served.iter().copied().reduce(f64::max)? * ROOM,
    };
    let class = |number: usize| format!("store-{}", number % COLOURS);
    let legend = html! {
        div.legend {
            @for (number, (column, points)) in figures.columns.iter().zip(&lines).enumerate() {
                @if !points.is_empty() { (chart::line_key(&class(number), &column.name)) }
            }
        }
    };
    let heading = format!("Latency ({percentile}) against throughput");
    let summary = "Lower and further right is better. A dashed line marks the most that a store has served.";
    Some(html! {
        div.timeline { div.wide { figure #throughput-curves {
            (chart::caption(&heading, summary, &legend))
            svg.plot.curve display="none" viewBox=(format!("0 0 {} {}", px(WIDTH), px(BOTTOM + chart::TIME_LABELS))) role="img"
                aria-label=(heading) {
                (chart::value_grid(&axis))
                g.grid {
                    @for rate in rates.ticks() {
                        @let x = px(rates.x(rate));
                        line x1=(x) x2=(x) y1=(px(TOP)) y2=(px(BOTTOM)) {}
                        text.tick x=(x) y=(px(BOTTOM + 16.0)) text-anchor="middle" { (tick(rate)) }
                    }
                }
                @for (number, (speed, points)) in figures.speeds.iter().zip(&lines).enumerate() {
                    @if !points.is_empty() { g.(class(number)) { (line(speed, points, &rates, &axis, links)) } }
                }
            }
        } } }
    })
}

/// `500/s`, `20k/s`.
fn tick(rate: f64) -> String {
    if rate < 1000.0 { format!("{rate}/s") } else { format!("{}k/s", rate / 1000.0) }
}

fn line(
    speed: &Speed<'_>,
    points: &[(&Point<'_>, Estimate<'_>)],
    rates: &Rates,
    axis: &ValueAxis,
    links: Place<'_>,
) -> Html {
    let at = |point: &Point<'_>, latency: &Estimate<'_>| {
        format!("{} {}", px(rates.x(point.throughput.median)), px(axis.y(latency.median)))
    };
    let steps = points.iter().enumerate().map(|(number, (point, latency))| {
        let is_joined =
            points[..number].last().is_some_and(|(before, _)| speed.are_neighbours(before, point));
        format!("{}{}", if is_joined { 'L' } else { 'M' }, at(point, latency))
    });
    let path = String::from_iter(steps);
    let limit = speed.peak.filter(|peak| !peak.is_lower_bound && peak.median > 0.0);
    html! {
        path d=(path) {}
        @if let Some(peak) = limit {
            path.limit d=(format!("M{} {}V{}", px(rates.x(peak.median)), px(TOP), px(BOTTOM))) { title { "at most " (peak.text()) } }
        }
        @for (point, latency) in points {
            @let x = px(rates.x(point.throughput.median));
            a href=[links.link(&latency.run.page())] {
                title { (format::rate(point.throughput.median)) ": " (latency.text()) }
                path.spread d=(format!("M{x} {}V{}", px(axis.y(latency.low)), px(axis.y(latency.high)))) {}
                path.dot d=(format!("M{}h0", at(point, latency))) {}
            }
        }
    }
}
