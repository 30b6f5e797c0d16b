//! Latency heat map: histograms over time.
//!
//! Unlike percentile lines, it shows multimodal distributions, such as fast and slow responses.

use maud::html;
use record::{FaultWindow, Nanos, format};

use super::axis::{TimeAxis, ValueAxis, px};
use super::chart::{self, Figure, Spanned, Table};
use super::png;
use crate::detail::{Buckets, Slices};

const TOP: f64 = 6.0;
const HEIGHT: f64 = 150.0;
/// Number of rows.
const ROWS: usize = 75;
/// Maximum number of columns.
const COLUMNS_MAX: usize = 600;
/// Minimum opacity, so that a single operation among a thousand is visible.
const OPACITY_MIN: f64 = 60.0;

/// The heat map of the main latency.
pub(super) fn figure(slices: &Slices, faults: &[FaultWindow], time: &TimeAxis) -> Option<Figure> {
    let series = slices.series.first()?;
    let all = series.total();
    let (low, high) = (all.at_rank(1)?, all.at_rank(all.count())?);
    let axis = ValueAxis::log_duration(TOP, HEIGHT, low, high);
    let (from, to) = (slices.bounds.first()?.0, slices.bounds.last()?.1);
    let columns = columns(slices, &series.slices, from, to);
    let mut points = vec![0u8; ROWS * columns.len()];
    for (x, slice) in columns.iter().enumerate() {
        paint(slice, &axis, |row, opacity| {
            points[row * columns.len() + x] = opacity;
        });
    }
    let span = Spanned::new(time, from, to);
    let measure = series.measure.as_str();
    Some(Figure {
        id: "heat",
        heading: "Latency heat map",
        summary: format!(
            "Distribution of the {measure} times of {}, from {} to {}.",
            format::plural(all.count(), "successful operation"),
            format::duration(low),
            format::duration(high)
        ),
        legend: html! {},
        plot: (TOP, TOP + HEIGHT),
        frame: chart::value_grid(&axis),
        content: html! {
            (chart::fault_bands(faults, time, TOP, HEIGHT))
            (span.image(&png::data_url(columns.len(), &points), TOP, HEIGHT))
        },
        how_to_read: html! {
            "The darker a point, the more operations of that time slice had this latency; even a single one is visible. Two dark \
             bands mean a bimodal distribution, which a median would hide. The axis is logarithmic."
        },
        table: Table { head: Vec::new(), rows: Vec::new(), left_out: None },
    })
}

/// The slice of each column. Columns have equal lengths, slices may not.
fn columns<'a>(slices: &Slices, of: &'a [Buckets], from: Nanos, to: Nanos) -> Vec<Option<&'a Buckets>> {
    let shortest = slices.bounds.iter().map(|(start, end)| end - start).filter(|length| *length > 0);
    let shortest = shortest.min().unwrap_or(1);
    let count = ((to - from).div_ceil(shortest) as usize).clamp(1, COLUMNS_MAX);
    let width = (to - from) as f64 / count as f64;
    let at = |column: usize| {
        let middle = from + ((column as f64 + 0.5) * width) as Nanos;
        let index = slices.bounds.partition_point(|(start, _)| *start <= middle).checked_sub(1)?;
        (middle < slices.bounds[index].1).then(|| &of[index])
    };
    (0..count).map(at).collect()
}

fn paint(slice: &Option<&Buckets>, axis: &ValueAxis, mut point: impl FnMut(usize, u8)) {
    let Some(slice) = slice else { return };
    let mut rows = [0u64; ROWS];
    for (latency, count) in slice.values() {
        let row = (axis.y(latency as f64) - TOP) / HEIGHT * ROWS as f64;
        rows[(row as usize).min(ROWS - 1)] += count;
    }
    let count_max = rows.iter().copied().max().unwrap_or(0).max(1) as f64;
    for (row, count) in rows.into_iter().enumerate().filter(|(_, count)| *count > 0) {
        // The square root makes rare latencies more visible.
        let opacity = OPACITY_MIN + (255.0 - OPACITY_MIN) * (count as f64 / count_max).sqrt();
        point(row, opacity as u8);
    }
}

impl Spanned {
    fn image(&self, address: &str, top: f64, height: f64) -> maud::Html {
        let (a, b) = self.micros();
        html! {
            image.map data-a=(a) data-b=(b) x=(px(self.x)) y=(px(top)) width=(px(self.width)) height=(px(height))
                preserveAspectRatio="none" href=(address) {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::detail::Series;
    use record::Measure;

    #[test]
    fn gaps_between_slices_stay_empty() {
        let one = Buckets(vec![(100, 1)]);
        let slices = Slices {
            bounds: vec![(0, 10), (10, 20), (40, 50)],
            series: vec![Series {
                operation: None,
                measure: Measure::Service,
                slices: vec![one.clone(), one.clone(), one],
            }],
        };
        let present: Vec<bool> =
            columns(&slices, &slices.series[0].slices, 0, 50).iter().map(Option::is_some).collect();
        assert_eq!(present, [true, true, false, false, true]);
    }
}
