//! `--duration` and the limits of a run.

use std::num::NonZeroU64;
use std::time::Duration;

use clap::{Args, ValueEnum};
use engine::clock::LENGTH_MAX;
use engine::run::{Overflow, duration_for};
use engine::schedule::Arrivals;

use super::super::units;
use super::pace::check_limit;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(in super::super) enum OverflowArg {
    /// Arrivals wait, and the wait counts as response time.
    Queue,
    /// Drop arrivals; each counts as infinitely slow.
    Shed,
    /// End the run.
    Abort,
}

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Load")]
pub(in super::super) struct LoadArgs {
    /// Duration of the measured load [default: 30s]
    ///
    /// With --stages or a replayed file, the default is its length.
    #[arg(short, long, alias = "for", value_parser = units::duration, value_name = "DURATION")]
    duration: Option<Duration>,
    /// Measure this many operations, such as 100k, instead of a duration.
    ///
    /// Failed operations count too, and warm-up operations do not. If --duration, the stages or a replayed file end earlier, so does the
    /// run.
    #[arg(short = 'n', long, value_parser = operations, value_name = "N", alias = "requests")]
    pub(in super::super) operations: Option<NonZeroU64>,
    /// Run until Ctrl-C or SIGTERM, which then is the normal end: thresholds decide the exit code.
    ///
    /// For a long run, consider --no-history: the history takes about 200 bytes for each operation.
    #[arg(long, conflicts_with_all = ["duration", "operations", "stages"])]
    pub(in super::super) until_stopped: bool,
    /// Time before the measurement, in which operations are not counted.
    ///
    /// It comes before --stages, at the rate with which they begin. Of a replayed file, it takes the beginning.
    #[arg(long, value_parser = units::duration, default_value = "0s", value_name = "DURATION")]
    pub(in super::super) warmup: Duration,
    /// How long to wait for open operations at the end.
    #[arg(long, value_parser = units::duration, default_value = "5s", value_name = "DURATION", hide_short_help = true)]
    pub(in super::super) drain: Duration,
    /// Time limit of an operation, with its redirects and retries.
    #[arg(long, value_parser = units::duration, default_value = "2s", value_name = "DURATION")]
    pub(in super::super) timeout: Duration,
    /// Maximum number of operations in flight [default: 4096, or the clients of a closed loop]
    #[arg(long, value_parser = units::count, value_name = "N", hide_short_help = true)]
    pub(in super::super) max_in_flight: Option<u64>,
    /// What to do with arrivals when --max-in-flight is reached.
    #[arg(long, value_enum, default_value = "queue", hide_short_help = true)]
    pub(in super::super) overflow: OverflowArg,
    /// How fast to drain a backlog: `unlimited`, a multiple of the planned rate (`2x`), or `none` (never faster than
    /// the plan).
    #[arg(long, value_parser = catch_up, default_value = "unlimited", value_name = "PACE", hide_short_help = true)]
    pub(in super::super) catch_up: f64,
    /// Random seed [default: drawn, and recorded]
    #[arg(long, value_name = "N")]
    pub(in super::super) seed: Option<u64>,
    /// Length of the recorded intervals.
    #[arg(long, value_parser = units::duration, default_value = "1s", value_name = "DURATION", hide_short_help = true)]
    pub(in super::super) interval: Duration,
}

const DURATION_DEFAULT: Duration = Duration::from_secs(30);
const IN_FLIGHT_DEFAULT: u64 = 4096;

impl LoadArgs {
    /// The measured time; with `--operations`, its upper limit.
    pub(in super::super) fn duration(&self, arrivals: &Arrivals) -> Result<Duration, String> {
        let own_length = arrivals.measured_length(self.warmup);
        match (self.duration, self.operations) {
            (Some(duration), _) => Ok(duration),
            (None, None) if self.until_stopped => Ok(own_length.unwrap_or(LENGTH_MAX)),
            (None, None) => Ok(own_length.unwrap_or(DURATION_DEFAULT)),
            (None, Some(operations)) => duration_for(operations, arrivals, self.warmup, self.interval)
                .ok_or_else(|| format!("--operations {operations} may take more than a year at this rate: use fewer, or a higher rate")),
        }
    }

    pub(in super::super) fn in_flight(&self) -> Result<usize, String> {
        check_limit(self.max_in_flight.unwrap_or(IN_FLIGHT_DEFAULT), "operations in flight")
    }

    pub(in super::super) fn overflow(&self) -> Overflow {
        match self.overflow {
            OverflowArg::Queue => Overflow::Queue,
            OverflowArg::Shed => Overflow::Shed,
            OverflowArg::Abort => Overflow::Abort,
        }
    }
}

fn operations(text: &str) -> Result<NonZeroU64, String> {
    NonZeroU64::new(units::count(text)?).ok_or_else(|| "a run needs at least one operation".to_owned())
}

fn catch_up(text: &str) -> Result<f64, String> {
    match text {
        "unlimited" => Ok(f64::INFINITY),
        "none" => Ok(1.0),
        _ => match text.strip_suffix('x').map(str::parse) {
            Some(Ok(factor)) if factor >= 1.0 => Ok(factor),
            _ => Err(format!(
                "`{text}` is not valid: use unlimited, none, or a factor of at least 1 such as 2x"
            )),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catch_up_takes_a_keyword_or_a_factor() {
        assert_eq!(catch_up("unlimited"), Ok(f64::INFINITY));
        assert_eq!(catch_up("none"), Ok(1.0));
        assert_eq!(catch_up("2.5x"), Ok(2.5));
        for wrong in ["2", "0.5x", "x", "NaNx", ""] {
            assert!(catch_up(wrong).is_err(), "{wrong}");
        }
    }
}
