//! Latency by percentile.
//!
//! The axis is that of HdrHistogram's plotter: 90 %, 99 %, 99.9 % and so on have equal distances, so that the tail has
//! enough space. Lines end where fewer than ten values lie beyond a percentile, because further points would be chance.

use maud::{Html, html};
use record::statistics::BEYOND_MIN;
use record::{Measure, Nanos, format};

use super::axis::{LEFT, RIGHT, ValueAxis, WIDTH, px};
use super::chart;
use crate::detail::{Buckets, Series, Slices};

const TOP: f64 = 8.0;
const HEIGHT: f64 = 220.0;
const BOTTOM: f64 = TOP + HEIGHT;
/// Points of a line per decade.
const STEPS: u32 = 24;

/// One line of a chart.
pub(super) struct Line<'a> {
    pub(super) class: String,
    pub(super) name: String,
    pub(super) values: &'a Buckets,
}

/// The section with the percentile curves of a load.
pub(super) fn section(slices: &Slices) -> Option<Html> {
    let totals: Vec<(&Series, Buckets)> =
        slices.series.iter().map(|series| (series, series.total())).collect();
    let main = slices.series.first()?.measure;
    // All operations together by every measure, and single operations by the main one.
    let shown = totals.iter().filter(|(series, _)| series.operation.is_none() || series.measure == main);
    let shown: Vec<&(&Series, Buckets)> = shown.collect();
    let single = shown.iter().filter(|(series, _)| series.operation.is_some()).count() == 1;
    let lines = shown
        .iter()
        .filter(|(series, _)| series.operation.is_none() || !single)
        .enumerate()
        .map(|(n, (series, values))| Line { class: format!("line-{n}"), name: series.name(), values });
    let lines: Vec<Line<'_>> = lines.collect();
    let drawing = drawing("curve", &lines)?;
    Some(html! {
        section id="percentiles" {
            h2 { "Latency distribution" }
            div.timeline { div.wide {
                figure id="curve" {
                    (chart::caption("Latency by percentile", &summary(slices, main), &legend(&lines)))
                    (drawing)
                    div.folds { details { summary { "How to read this" } p {
                        "A step in a line is a rare, slow event, such as an election or a flush. Response time counts from the \
                         planned start, service time from the first attempt; the difference is queueing before the store. \
                         Lines end where fewer than ten operations are left."
                    } } }
                }
            } }
        }
    })
}

fn legend(lines: &[Line<'_>]) -> Html {
    html! { div.legend { @for line in lines { (chart::line_key(&line.class, &line.name)) } } }
}

fn summary(slices: &Slices, main: Measure) -> String {
    let Some(series) = slices.of_all(main) else {
        return String::new();
    };
    let all = series.total();
    let at = |quantile: f64| all.at_rank((all.count() as f64 * quantile).ceil() as u64);
    match (at(0.5), at(0.99), all.count()) {
        (Some(median), Some(slow), 1000..) => {
            format!("Median {}, p99 {}.", format::duration(median), format::duration(slow))
        }
        (Some(median), ..) => format!("Median {}.", format::duration(median)),
        _ => String::new(),
    }
}

/// The chart; `None` without values.
pub(super) fn drawing(id: &str, lines: &[Line<'_>]) -> Option<Html> {
    let count_max = lines.iter().map(|line| line.values.count()).max().filter(|count| *count > 0)?;
    let decades = (count_max as f64 / BEYOND_MIN as f64).log10().ceil().clamp(1.0, 9.0) as u32;
    let low = lines.iter().filter_map(|line| line.values.at_rank(1)).min()?;
    let high = lines.iter().filter_map(|line| line.values.at_rank(line.values.count())).max()?;
    let axis = ValueAxis::log_duration(TOP, HEIGHT, low, high);
    let (low, high) = axis.bounds();
    Some(html! {
        svg.plot.curve display="none" viewBox=(format!("0 0 {} {}", px(WIDTH), px(BOTTOM + chart::TIME_LABELS))) role="img"
            aria-label="Latency by percentile" data-decades=(decades) data-low=(low) data-high=(high) data-top=(px(TOP))
            data-height=(px(HEIGHT)) id=(format!("{id}-plot")) {
            (chart::value_grid(&axis))
            g.grid {
                @for decade in 0..=decades {
                    @let x = decade_x(f64::from(decade), decades);
                    line x1=(px(x)) x2=(px(x)) y1=(px(TOP)) y2=(px(BOTTOM)) {}
                    text.tick x=(px(x)) y=(px(BOTTOM + 16.0)) text-anchor=(if decade == decades { "end" } else { "middle" }) {
                        (tick(decade))
                    }
                }
            }
            @for line in lines { path.(line.class) d=(path(line.values, &axis, decades)) {} }
        }
    })
}

fn tick(decade: u32) -> String {
    match decade {
        0 => "0 %".into(),
        1 => "90 %".into(),
        2 => "99 %".into(),
        _ => format!("99.{} %", "9".repeat(decade as usize - 2)),
    }
}

fn decade_x(decade: f64, decades: u32) -> f64 {
    LEFT + decade / f64::from(decades) * (RIGHT - LEFT)
}

fn path(values: &Buckets, axis: &ValueAxis, decades: u32) -> String {
    let count = values.count() as f64;
    let mut path = String::new();
    for step in 0..=decades * STEPS {
        let decade = f64::from(step) / f64::from(STEPS);
        let beyond = 10f64.powf(-decade);
        if count * beyond < BEYOND_MIN as f64 {
            break;
        }
        let rank = (count * (1.0 - beyond)).ceil().max(1.0) as u64;
        let Some(latency): Option<Nanos> = values.at_rank(rank) else {
            break;
        };
        let command = if path.is_empty() { "M" } else { "L" };
        path += &format!("{command}{} {}", px(decade_x(decade, decades)), px(axis.y(latency as f64)));
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_ends_where_ten_values_are_left() {
        let values = Buckets(vec![(100, 990), (700, 10)]);
        let axis = ValueAxis::log_duration(TOP, HEIGHT, 10_000, 100_000_000);
        let path = path(&values, &axis, 3);
        assert_eq!(path.matches('L').count() as u32, 2 * STEPS);
        assert_eq!((tick(0), tick(2), tick(4)), ("0 %".into(), "99 %".into(), "99.99 %".into()));
        assert!(drawing("none", &[]).is_none());
    }
}
