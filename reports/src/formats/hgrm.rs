//! The percentile distribution (`.hgrm`) as the Java library prints it (`AbstractHistogram.outputPercentileDistribution`,
//! HdrHistogram 2.2.2), for the public plotters.
//!
//! The output is identical to Java's for the same counts. The rows follow Java's `PercentileIterator`; it is
//! reimplemented here because the iterators of the Rust crate stop at other values. A level is reached at the first
//! recorded value whose percentile is at or above it, each row advances the level by one tick of the current half
//! distance, and the last row is 100 %.

use std::io::Write;

use hdrhistogram::Histogram;
use record::hlog::fixed;

use super::{FinishedRun, Format, FormatError};

/// Rows per halving of the distance to 100 %, the default of the Java tools.
const TICKS_PER_HALF_DISTANCE: u32 = 5;
/// Unit of the output: milliseconds, the default of the Java tools.
const NANOSECONDS_AS_MILLISECONDS: f64 = 1e6;

/// Percentile distribution of HdrHistogram.
pub(super) struct Hgrm;

impl Format for Hgrm {
    fn name(&self) -> &'static str {
        "hgrm"
    }

    fn about(&self) -> &'static str {
        "Percentile distribution of HdrHistogram, in milliseconds, for its plotters"
    }

    fn has_histograms(&self) -> bool {
        true
    }

    fn write(&self, run: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let histogram = run
            .histograms()?
            .total(run.tag.as_deref())
            .ok_or_else(|| run.missing("the main latency series has no interval in this run or range"))?;
        let text = render(&histogram, TICKS_PER_HALF_DISTANCE, NANOSECONDS_AS_MILLISECONDS);
        Ok(out.write_all((text + &run.comments()).as_bytes())?)
    }
}

/// Prints the distribution: values divided by `unit`, `ticks` rows per half distance (0 counts as 1).
pub fn render(histogram: &Histogram<u64>, ticks: u32, unit: f64) -> String {
    let digits = usize::from(histogram.sigfig());
    let mut text =
        format!("{:>12} {:>14} {:>10} {:>14}\n\n", "Value", "Percentile", "TotalCount", "1/(1-Percentile)");
    for (value, level, count) in levels(histogram, ticks) {
        let percentile = level / 100.0;
        text += &format!("{:>12} {} {count:>10}", fixed(value as f64 / unit, digits), fixed(percentile, 12));
        if level != 100.0 {
            text += &format!(" {:>14}", fixed(1.0 / (1.0 - percentile), 2));
        }
        text.push('\n');
    }
    let (mean, deviation) = moments(histogram);
    text += &format!(
        "#[Mean    = {:>12}, StdDeviation   = {:>12}]\n",
        fixed(mean / unit, digits),
        fixed(deviation / unit, digits)
    );
    text += &format!(
        "#[Max     = {:>12}, Total count    = {:>12}]\n",
        fixed(histogram.max() as f64 / unit, digits),
        histogram.len()
    );
    text += &format!(
        "#[Buckets = {:>12}, SubBuckets     = {:>12}]\n",
        histogram.buckets(),
        sub_buckets(histogram.sigfig())
    );
    text
}

/// Value, level in percent and cumulative count of each row (`PercentileIterator`).
fn levels(histogram: &Histogram<u64>, ticks: u32) -> Vec<(u64, f64, u64)> {
    let ticks = f64::from(ticks.max(1));
    let total = histogram.len();
    let mut rows = Vec::new();
    let mut level = 0.0;
    let mut count = 0_u64;
    let mut last = 0;
    for step in histogram.iter_recorded() {
        last = step.value_iterated_to();
        count = count.saturating_add(step.count_at_value());
        let percentile = 100.0 * count as f64 / total as f64;
        while percentile >= level {
            rows.push((last, level, count));
            let next = level + 100.0 / (ticks * ticks_of_half_distance(level));
            // With more than 2^53 values, a double rounds most percentiles to 100 %, and Java would loop forever.
            if count >= total || next <= level || next >= 100.0 {
                break;
            }
            level = next;
        }
    }
    if total > 0 {
        rows.push((last, 100.0, count));
    }
    rows
}

/// How many times narrower a tick is at this level than at 0 %: 2 below 50 %, 4 below 75 %…
fn ticks_of_half_distance(level: f64) -> f64 {
    // The same formula as in Java, because its rounding decides where the next half distance starts.
    let halvings = ((100.0 / (100.0 - level)).ln() / 2_f64.ln()) as i32;
    2_f64.powi(halvings + 1)
}

/// Mean and standard deviation, with each value at the middle of its bucket (`getMean`, `getStdDeviation`).
fn moments(histogram: &Histogram<u64>) -> (f64, f64) {
    let total = histogram.len() as f64;
    if histogram.is_empty() {
        return (0.0, 0.0);
    }
    let middle = |value| histogram.median_equivalent(value) as f64;
    let sum: f64 = histogram
        .iter_recorded()
        .map(|step| middle(step.value_iterated_to()) * step.count_at_value() as f64)
        .sum();
    let mean = sum / total;
    let squares: f64 = histogram
        .iter_recorded()
        .map(|step| {
            let deviation = middle(step.value_iterated_to()) - mean;
            deviation * deviation * step.count_at_value() as f64
        })
        .sum();
    (mean, (squares / total).sqrt())
}

/// The power of two that gives this precision over one doubling.
fn sub_buckets(digits: u8) -> u64 {
    (2 * 10_u64.pow(u32::from(digits))).next_power_of_two()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::TestRunner;

    use super::*;

    fn histogram(values: &[(u64, u64)]) -> Histogram<u64> {
        let mut histogram = Histogram::new_with_max(3_600_000_000, 3).unwrap();
        for (value, count) in values {
            histogram.record_n(*value, *count).unwrap();
        }
        histogram
    }

    /// Derived by hand from Java's rules for 10, 20 and 30, where 30 is half of the values: the levels 0 to 20 % end at
    /// 10, 30 to 50 % at 20, the last level below 100 % at 30, and the last row is 100 %.
    #[test]
    fn the_output_matches_java() {
        let small = histogram(&[(10, 1), (20, 1), (30, 2)]);
        let expected = "
       Value     Percentile TotalCount 1/(1-Percentile)

      10.000 0.000000000000          1           1.00
      10.000 0.100000000000          1           1.11
      10.000 0.200000000000          1           1.25
      20.000 0.300000000000          2           1.43
      20.000 0.400000000000          2           1.67
      20.000 0.500000000000          2           2.00
      30.000 0.550000000000          4           2.22
      30.000 1.000000000000          4
#[Mean    =       22.500, StdDeviation   =        8.292]
#[Max     =       30.000, Total count    =            4]
#[Buckets =           22, SubBuckets     =         2048]
";
        assert_eq!(render(&small, 5, 1.0), &expected[1..]);
    }

    /// Value, percentile and total count of each row.
    fn rows(text: &str) -> Vec<[f64; 3]> {
        let rows = text.lines().skip(2).filter(|line| !line.starts_with('#'));
        let numbers = |row: &str| Vec::from_iter(row.split_whitespace().map(|word| word.parse().unwrap()));
        rows.map(|row| *numbers(row).first_chunk().unwrap()).collect()
    }

    #[test]
    fn an_empty_histogram_has_a_header_and_footers_only() {
        let text = render(&histogram(&[]), 5, 1e6);
        assert_eq!((text.lines().count(), rows(&text).len()), (5, 0));
        assert!(text.contains("Total count    =            0]") && text.ends_with(" 2048]\n"), "{text}");
    }

    #[test]
    fn more_values_than_a_double_can_count_do_not_loop_forever() {
        let rows = rows(&render(&histogram(&[(10, 1 << 62), (20, 1)]), 5, 1.0));
        assert!((200..400).contains(&rows.len()), "{}", rows.len());
        assert_eq!(rows.last().unwrap()[0], 20.0);
    }

    #[test]
    fn each_row_reaches_its_percentile_and_counts_all_values_up_to_its_own() {
        let any = (prop::collection::vec(0_u64..1 << 40, 0..200), 1_u32..20);
        let check = |(values, ticks): (Vec<u64>, u32)| {
            let mut histogram = Histogram::<u64>::new(3).unwrap();
            values.iter().for_each(|value| histogram.record(*value).unwrap());
            let text = render(&histogram, ticks, 1.0);
            let footer = format!("{:>8}.000, Total count    = {:>12}]", histogram.max(), values.len());
            prop_assert!(text.contains(&footer), "{}", text);
            let rows = rows(&text);
            prop_assert!(rows.is_sorted());
            for [value, percentile, count] in &rows {
                let below = values.iter().filter(|other| **other as f64 <= *value).count() as f64;
                prop_assert_eq!(*count, below);
                prop_assert!(below / values.len() as f64 >= percentile - 1e-9);
            }
            prop_assert_eq!(rows.last().map(|row| row[1]), (!values.is_empty()).then_some(1.0));
            Ok(())
        };
        TestRunner::new(testkit::properties(64)).run(&any, check).unwrap();
    }

    #[test]
    fn damaged_payloads_of_interval_logs_never_panic() {
        use base64::Engine;
        use hdrhistogram::serialization::{Serializer, V2Serializer};
        use record::hlog::{IntervalLog, merge};

        let mut values = Histogram::<u64>::new(3).unwrap();
        for value in [0, 1, 900, 70_000, 1 << 40] {
            values.record(value).unwrap();
        }
        let mut plain = Vec::new();
        V2Serializer::new().serialize(&values, &mut plain).unwrap();
        let change = (0..plain.len(), any::<u8>());
        let check = |changes: Vec<(usize, u8)>| {
            let mut bytes = plain.clone();
            for (at, byte) in changes {
                bytes[at] = byte;
            }
            let payload = base64::engine::general_purpose::STANDARD.encode(&bytes);
            let text = format!("0.000,1.000,0.000,{payload}\n");
            if let Ok(log) = IntervalLog::read(text.as_bytes()) {
                let twice = merge(&[log.clone(), log]);
                let total = twice.total(None).unwrap();
                render(&total, 5, 1e6);
                twice.write(std::io::sink()).unwrap();
            }
            Ok(())
        };
        let mut runner = TestRunner::new(testkit::properties(64));
        runner.run(&prop::collection::vec(change, 1..5), check).unwrap();
    }
}
