//! Value sizes and their notation: `256`, `64..4096`, `64:70,1024:30`, `lognormal:256,1.0`.
//!
//! The displayed form can be parsed again. Explicit sizes are used exactly or refused. Only `lognormal` is truncated,
//! at the smallest value with room for its header and at 1 MiB.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize, Serializer};

use super::WorkloadError;
use super::config::VALUE_BYTES_MAX;
use super::random::{below, normal};

/// Most entries in a weighted list.
const WEIGHTED_MAX: usize = 1000;
/// Largest deviation of `lognormal`; with more, nearly all samples would be truncated.
const SIGMA_MAX: f64 = 10.0;
/// Where `lognormal` is truncated unless its median is larger: about what most stores accept by default.
const TAIL_BYTES_MAX: usize = 1 << 20;

/// The distribution of value sizes, in bytes.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "SerializedSize")]
pub enum ValueSize {
    /// A constant size.
    Fixed(usize),
    /// All sizes from the first to the second, inclusive, with equal probability.
    Range(usize, usize),
    /// Sizes and their weights.
    Weighted(Vec<(usize, u32)>),
    /// A log-normal distribution, truncated at the smallest value with room for its header and at 1 MiB, or at 64 MiB if
    /// its median is above that.
    LogNormal {
        /// Median in bytes.
        median: usize,
        /// Standard deviation of the natural logarithm, from 0 to 10.
        sigma: f64,
    },
}

impl ValueSize {
    /// Validates the distribution; every value needs at least `needed` bytes.
    pub(super) fn check(&self, needed: usize) -> Result<(), WorkloadError> {
        let fits = |asked: usize| match asked {
            _ if asked < needed => Err(WorkloadError::ValueTooSmall { asked, needed }),
            _ if asked > VALUE_BYTES_MAX => Err(WorkloadError::ValueTooLarge { asked }),
            _ => Ok(()),
        };
        self.check_parameters()?;
        match self {
            ValueSize::Fixed(size) => fits(*size),
            ValueSize::Range(low, high) => fits(*low).and_then(|()| fits(*high)),
            ValueSize::Weighted(list) => list.iter().try_for_each(|(size, _)| fits(*size)),
            ValueSize::LogNormal { median, .. } => fits(*median),
        }
    }

    /// The largest size that is asked for explicitly; for `lognormal`, the median.
    pub fn largest(&self) -> usize {
        match self {
            ValueSize::Fixed(size)
            | ValueSize::Range(_, size)
            | ValueSize::LogNormal { median: size, .. } => *size,
            ValueSize::Weighted(list) => {
                let drawn = list.iter().filter(|(_, weight)| *weight > 0);
                drawn.map(|(size, _)| *size).max().unwrap_or(0)
            }
        }
    }

    fn check_parameters(&self) -> Result<(), WorkloadError> {
        let problem = match self {
            ValueSize::Range(low, high) if low > high => "must start with the smaller size, as in 64..4096",
            ValueSize::Weighted(list) if list.len() > WEIGHTED_MAX => "has more than 1000 entries",
            ValueSize::Weighted(list) if list.iter().all(|(_, weight)| *weight == 0) => {
                "needs a weight above zero, as in 64:70,1024:30"
            }
            ValueSize::LogNormal { sigma, .. } if !(0.0..=SIGMA_MAX).contains(sigma) => {
                "needs a deviation from 0 to 10, as in lognormal:256,1.0"
            }
            _ => return Ok(()),
        };
        Err(bad_setting(&self.to_string(), problem))
    }
}

impl Default for ValueSize {
    fn default() -> ValueSize {
        ValueSize::Fixed(256)
    }
}

impl From<usize> for ValueSize {
    fn from(size: usize) -> ValueSize {
        ValueSize::Fixed(size)
    }
}

impl fmt::Display for ValueSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ValueSize::Fixed(size) => write!(f, "{size}"),
            ValueSize::Range(low, high) => write!(f, "{low}..{high}"),
            ValueSize::Weighted(list) => {
                for (at, (size, weight)) in list.iter().enumerate() {
                    let comma = if at == 0 { "" } else { "," };
                    write!(f, "{comma}{size}:{weight}")?;
                }
                Ok(())
            }
            ValueSize::LogNormal { median, sigma } => write!(f, "lognormal:{median},{sigma}"),
        }
    }
}

impl FromStr for ValueSize {
    type Err = WorkloadError;

    fn from_str(text: &str) -> Result<ValueSize, WorkloadError> {
        let bytes = |part: &str| {
            edges::units::size(part)
                .map_err(|problem| bad_setting(text, &format!("contains an invalid size: {problem}")))
        };
        let size = if let Some(rest) = text.strip_prefix("lognormal") {
            let parts = rest.strip_prefix(':').and_then(|rest| rest.split_once(','));
            let (median, sigma) = parts
                .ok_or_else(|| bad_setting(text, "needs median and deviation, as in lognormal:256,1.0"))?;
            let wrong = |_| bad_setting(text, &format!("contains `{sigma}` instead of a number"));
            ValueSize::LogNormal { median: bytes(median)?, sigma: sigma.trim().parse().map_err(wrong)? }
        } else if let Some((low, high)) = text.split_once("..") {
            ValueSize::Range(bytes(low)?, bytes(high)?)
        } else if text.contains(':') {
            let entries = text.split(',').map(|entry| {
                let (size, weight) = entry.split_once(':').ok_or_else(|| {
                    bad_setting(
                        text,
                        &format!("contains `{entry}` instead of size:weight, as in 64:70,1024:30"),
                    )
                })?;
                let wrong = |_| {
                    bad_setting(text, &format!("contains the weight `{weight}`, which is not an integer"))
                };
                Ok((bytes(size)?, weight.trim().parse().map_err(wrong)?))
            });
            ValueSize::Weighted(entries.collect::<Result<_, WorkloadError>>()?)
        } else {
            ValueSize::Fixed(bytes(text)?)
        };
        size.check_parameters()?;
        Ok(size)
    }
}

/// The serialized form: a number of bytes, or text for any other distribution.
#[derive(Deserialize)]
#[serde(untagged)]
enum SerializedSize {
    Bytes(usize),
    Text(String),
}

impl TryFrom<SerializedSize> for ValueSize {
    type Error = WorkloadError;

    fn try_from(serialized: SerializedSize) -> Result<ValueSize, WorkloadError> {
        match serialized {
            SerializedSize::Bytes(size) => Ok(ValueSize::Fixed(size)),
            SerializedSize::Text(text) => text.parse(),
        }
    }
}

impl Serialize for ValueSize {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            ValueSize::Fixed(size) => serializer.serialize_u64(*size as u64),
            _ => serializer.collect_str(self),
        }
    }
}

fn bad_setting(text: &str, problem: &str) -> WorkloadError {
    WorkloadError::BadSetting { what: "value size", text: text.to_owned(), problem: problem.to_owned() }
}

/// A size distribution in the form used for sampling.
#[derive(Debug, Clone)]
pub(super) enum SizeTable {
    Fixed(usize),
    Range { low: usize, count: u64 },
    Weighted { cumulative: Vec<(u64, usize)>, total: u64 },
    LogNormal { log_median: f64, sigma: f64, smallest: f64, largest: f64 },
}

impl SizeTable {
    /// A sampler for a distribution that was validated for `needed` bytes.
    pub(super) fn new(size: &ValueSize, needed: usize) -> SizeTable {
        match size {
            ValueSize::Fixed(size) => SizeTable::Fixed(*size),
            ValueSize::Range(low, high) => SizeTable::Range { low: *low, count: (high - low) as u64 + 1 },
            ValueSize::Weighted(list) => {
                let mut total = 0;
                let cumulative = list.iter().map(|(size, weight)| {
                    total += u64::from(*weight);
                    (total, *size)
                });
                let cumulative = cumulative.collect();
                SizeTable::Weighted { cumulative, total }
            }
            ValueSize::LogNormal { median, sigma } => SizeTable::LogNormal {
                log_median: (*median as f64).ln(),
                sigma: *sigma,
                smallest: needed as f64,
                largest: if *median > TAIL_BYTES_MAX {
                    VALUE_BYTES_MAX as f64
                } else {
                    TAIL_BYTES_MAX as f64
                },
            },
        }
    }

    /// Samples a size. The second random word is computed only if needed.
    #[inline]
    pub(super) fn draw(&self, one: u64, two: impl FnOnce() -> u64) -> usize {
        match self {
            SizeTable::Fixed(size) => *size,
            SizeTable::Range { low, count } => low + below(one, *count) as usize,
            SizeTable::Weighted { cumulative, total } => {
                let point = below(one, *total);
                let at = cumulative.partition_point(|(until, _)| *until <= point);
                cumulative[at].1
            }
            SizeTable::LogNormal { log_median, sigma, smallest, largest } => {
                let drawn = (log_median + sigma * normal(one, two())).exp();
                drawn.round().clamp(*smallest, *largest) as usize
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::random::{Random, Stream};
    use crate::workload::statistics::{chi_square_z, z_of_share};

    const DRAWS: u64 = 100_000;

    fn draws(text: &str) -> Vec<usize> {
        let size: ValueSize = text.parse().unwrap();
        size.check(30).unwrap();
        let table = SizeTable::new(&size, 30);
        let random = Random::new(4);
        let draw = |n| table.draw(random.word(Stream::Size, n), || random.word(Stream::SizeSecond, n));
        (0..DRAWS).map(draw).collect()
    }

    #[test]
    fn the_displayed_form_round_trips() {
        for (text, shown, json) in [
            ("256", "256", "256"),
            ("1k", "1024", "1024"),
            ("64..4096", "64..4096", "\"64..4096\""),
            ("64..1k", "64..1024", "\"64..1024\""),
            ("64:70,1024:30", "64:70,1024:30", "\"64:70,1024:30\""),
            ("64:1, 1m:2", "64:1,1048576:2", "\"64:1,1048576:2\""),
            ("lognormal:256,1.0", "lognormal:256,1", "\"lognormal:256,1\""),
            ("lognormal:1k,0.25", "lognormal:1024,0.25", "\"lognormal:1024,0.25\""),
        ] {
            let size: ValueSize = text.parse().unwrap();
            assert_eq!(size.to_string(), shown);
            assert_eq!(shown.parse::<ValueSize>().unwrap(), size);
            assert_eq!(serde_json::to_string(&size).unwrap(), json);
        }
    }

    #[test]
    fn invalid_text_is_refused_with_a_reason() {
        for (text, reason) in [
            ("", "contains an invalid size"),
            ("big", "contains an invalid size"),
            ("-5", "contains an invalid size"),
            ("64..", "contains an invalid size"),
            ("..64", "contains an invalid size"),
            ("4096..64", "must start with the smaller size"),
            ("64:70,1024", "instead of size:weight"),
            ("64:many", "contains the weight `many`"),
            ("64:0,100:0", "needs a weight above zero"),
            ("lognormal", "needs median and deviation"),
            ("lognormal:256", "needs median and deviation"),
            ("lognormal:256,wide", "contains `wide`"),
            ("lognormal:256,-1", "needs a deviation from 0 to 10"),
            ("lognormal:256,NaN", "needs a deviation from 0 to 10"),
        ] {
            let error = text.parse::<ValueSize>().unwrap_err().to_string();
            assert!(error.contains(reason) && error.contains("value size"), "{text}: {error}");
        }
        let long = vec!["64:1"; WEIGHTED_MAX + 1].join(",");
        assert!(long.parse::<ValueSize>().is_err_and(|error| error.to_string().contains("1000 entries")));
    }

    #[test]
    fn impossible_sizes_are_refused() {
        for text in ["29", "29..64", "64:1,29:1", "lognormal:29,1"] {
            let error = text.parse::<ValueSize>().unwrap().check(30).unwrap_err();
            assert_eq!(error, WorkloadError::ValueTooSmall { asked: 29, needed: 30 }, "{text}");
        }
        for text in ["67108865", "64..67108865", "64:1,67108865:1", "lognormal:67108865,1"] {
            let error = text.parse::<ValueSize>().unwrap().check(30).unwrap_err();
            assert_eq!(error, WorkloadError::ValueTooLarge { asked: 67_108_865 }, "{text}");
        }
        assert!(
            ValueSize::Range(64, 30).check(30).is_err() && ValueSize::Weighted(vec![]).check(30).is_err()
        );
    }

    #[test]
    fn samples_follow_ranges_and_weights() {
        assert!(draws("256").iter().all(|size| *size == 256));
        let mut counts = vec![0_u64; 100];
        for size in draws("64..163") {
            counts[size - 64] += 1;
        }
        let z = chi_square_z(&counts, |_| 0.01);
        assert!(z.abs() < 5.0, "{z}");
        let small = draws("64:70,500:0,1024:30").into_iter().filter(|size| {
            assert!([64, 1024].contains(size));
            *size == 64
        });
        let z = z_of_share(small.count() as u64, DRAWS, 0.7);
        assert!(z.abs() < 5.0, "{z}");
    }

    #[test]
    fn lognormal_sizes_have_their_median_and_spread_and_stay_in_bounds() {
        let sizes = draws("lognormal:1000,0.5");
        // Expected shares below the median, and below one deviation under and over it.
        for (limit, share) in [(1000.0, 0.5), (606.53, 0.158_655), (1648.72, 0.841_345)] {
            let hits = sizes.iter().filter(|size| (**size as f64) < limit).count();
            let z = z_of_share(hits as u64, DRAWS, share);
            assert!(z.abs() < 5.0, "{limit}: {z}");
        }
        // The mean of the distribution is median * exp(sigma^2 / 2); its standard deviation is 0.533 of that.
        let mean = sizes.iter().sum::<usize>() as f64 / DRAWS as f64;
        assert!((mean / 1133.15 - 1.0).abs() < 5.0 * 0.533 / (DRAWS as f64).sqrt(), "{mean}");
        let wide = draws("lognormal:256,6");
        assert_eq!((wide.iter().min(), wide.iter().max()), (Some(&30), Some(&TAIL_BYTES_MAX)));
        assert!(draws("lognormal:256,0").iter().all(|size| *size == 256));
    }
}
