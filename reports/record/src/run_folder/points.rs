//! Access to [`Percentiles`] by point of the distribution, whether or not a percentile has a field of its own.

use super::statistic::{Point, Statistic, percentiles};
use super::{FurtherPercentile, Percentiles};
use crate::Nanos;
use crate::statistics::{QUANTILE_SCALE, supported_rank};

impl Percentiles {
    /// Fills in all percentiles of the registry with a function of the percentile in millionths.
    pub fn with(mut self, find: impl Fn(u32) -> Option<Nanos>) -> Percentiles {
        self.further.clear();
        for (statistic, millionths) in percentiles() {
            let value = find(millionths);
            match self.field(millionths) {
                Some(field) => *field = value,
                None => self.further.extend(value.map(|value| FurtherPercentile {
                    name: statistic.name.to_owned(),
                    quantile: f64::from(millionths) / f64::from(QUANTILE_SCALE),
                    value,
                    interval: None,
                })),
            }
        }
        self
    }

    /// A point of the distribution, in nanoseconds; `None` if it is unknown or infinite.
    pub fn at(&self, point: Point) -> Option<Nanos> {
        match point {
            Point::Min => self.min,
            Point::Mean => self.mean.map(|mean| mean.round() as Nanos),
            Point::Max => self.max,
            Point::Percentile(500_000) => self.p50,
            Point::Percentile(900_000) => self.p90,
            Point::Percentile(990_000) => self.p99,
            Point::Percentile(999_000) => self.p999,
            Point::Percentile(999_900) => self.p9999,
            Point::Percentile(millionths) => self.further_at(millionths).map(|further| further.value),
        }
    }

    /// The 95 % confidence interval of a point, if known.
    pub fn interval(&self, point: Point) -> Option<(Nanos, Nanos)> {
        let confidence = self.confidence.as_deref();
        match point {
            Point::Percentile(500_000) => confidence?.p50,
            Point::Percentile(900_000) => confidence?.p90,
            Point::Percentile(990_000) => confidence?.p99,
            Point::Percentile(999_000) => confidence?.p999,
            Point::Percentile(millionths) => self.further_at(millionths)?.interval,
            Point::Min | Point::Mean | Point::Max => None,
        }
    }

    /// Whether there are enough values for a point of the distribution. If it is unknown nevertheless, and not infinite,
    /// the record is older than the statistic.
    pub fn supports(&self, point: Point) -> bool {
        match point {
            Point::Percentile(millionths) => supported_rank(millionths, self.count).is_some(),
            Point::Min | Point::Mean | Point::Max => self.count > 0,
        }
    }

    /// Whether a percentile is certainly infinite, because too many operations failed.
    pub fn is_infinite(&self, statistic: &Statistic) -> bool {
        self.never.iter().any(|name| name == statistic.name)
    }

    /// The percentiles with a field of their own.
    fn field(&mut self, millionths: u32) -> Option<&mut Option<Nanos>> {
        match millionths {
            500_000 => Some(&mut self.p50),
            900_000 => Some(&mut self.p90),
            990_000 => Some(&mut self.p99),
            999_000 => Some(&mut self.p999),
            999_900 => Some(&mut self.p9999),
            _ => None,
        }
    }

    fn further_at(&self, millionths: u32) -> Option<&FurtherPercentile> {
        let quantile = f64::from(millionths) / f64::from(QUANTILE_SCALE);
        self.further.iter().find(|further| further.quantile == quantile)
    }
}
