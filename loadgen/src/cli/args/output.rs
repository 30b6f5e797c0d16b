//! Output of a run, and the gates that decide its exit code.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use engine::sampling::{PERIOD_MAX, PERIOD_MIN};

use super::super::units;
use super::FailOn;
use crate::export::prometheus::listen_address;
use crate::screen::{ColorMode, ScreenMode};
use crate::threshold::Threshold;

fn sampling_period(text: &str) -> Result<Duration, String> {
    let period = units::duration(text)?;
    if (PERIOD_MIN..=PERIOD_MAX).contains(&period) {
        Ok(period)
    } else {
        Err(format!(
            "the sampling interval must be from {PERIOD_MIN:?} to {PERIOD_MAX:?}; use --no-sampling to turn sampling off"
        ))
    }
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Output")]
pub(in super::super) struct OutputArgs {
    /// Name of the run.
    #[arg(long, default_value = "load", hide_short_help = true)]
    pub(in super::super) name: String,
    /// Directory for the record, new or empty [default: target/runs/NAME-TIME]
    #[arg(short, long, alias = "output", value_name = "DIR")]
    pub(in super::super) out: Option<PathBuf>,
    /// Do not record individual operations, which take about 200 bytes each.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) no_history: bool,
    /// Do not write report.html.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) no_report: bool,
    /// Condition that must hold, such as 'response:p99<20ms'; repeatable.
    ///
    /// More examples: 'response{op=put}:p99<20ms', 'errors:rate<0.1%', 'unavailable:longest<3s', 'goodput{phase=stage-2}:rate>900/s' and
    /// 'scheduled:p99<50ms abort after 5s'. Without samples a threshold fails, unless it ends in `allow-empty`. With `over 10s` it must
    /// hold in every 10-second window, and in a last window of at least half that length. A measured value beyond the limit fails, even if
    /// a longer run might have met it.
    ///
    /// `abort` stops the run once the threshold fails with statistical certainty. Without `over`, percentiles, means and error rates need
    /// at least five intervals with operations beyond the limit. Five in a row suffice if at least 90 % of the operations in each are
    /// beyond it, and the whole run so far is too. In a steady run, percentiles, means and error shares stop at most about one run in
    /// twenty that would have met its thresholds, however many there are. A minimum `count` can still be reached, so it stops no run,
    /// except a count of `goodput` or `throughput` with `over`.
    #[arg(short, long, alias = "slo", value_parser = threshold, value_name = "EXPRESSION", help_heading = "Gates")]
    pub(in super::super) threshold: Vec<Threshold>,
    /// Fail a threshold also if it holds, but its limit lies within the confidence interval of the measurement.
    #[arg(long, help_heading = "Gates", hide_short_help = true)]
    pub(in super::super) strict: bool,
    /// Print a summary with all details.
    #[arg(short, long)]
    pub(in super::super) verbose: bool,
    /// Print the summary as one JSON document.
    #[arg(long)]
    pub(in super::super) json: bool,
    /// Stream one JSON document per line during the run: start, every interval, end.
    #[arg(long, conflicts_with = "json")]
    pub(in super::super) stream: bool,
    /// Serve Prometheus metrics during the run, on an address such as :9100.
    #[arg(long, value_parser = listen_address, value_name = "[HOST]:PORT", hide_short_help = true)]
    pub(in super::super) prometheus: Option<SocketAddr>,
    /// Sampling interval for CPU, memory and disk of the generator and of local servers, from 100 ms to 10 s.
    #[arg(long, value_parser = sampling_period, default_value = "1s", value_name = "DURATION", hide_short_help = true)]
    pub(in super::super) sampling: Duration,
    /// Do not sample CPU, memory and disk.
    #[arg(long, hide_short_help = true)]
    pub(in super::super) no_sampling: bool,
    /// Show the run on a live screen.
    #[arg(long, value_enum, default_value = "auto", hide_short_help = true)]
    pub(in super::super) screen: ScreenMode,
    /// Use colours.
    #[arg(long, value_enum, default_value = "auto", hide_short_help = true)]
    pub(in super::super) color: ColorMode,
    /// Do not show progress.
    #[arg(short, long)]
    pub(in super::super) quiet: bool,
    /// Verdicts that end the run with exit code 98.
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        value_name = "VERDICT,…",
        help_heading = "Gates",
        hide_short_help = true
    )]
    pub(in super::super) fail_on: Vec<FailOn>,
}

fn threshold(text: &str) -> Result<Threshold, String> {
    text.parse().map_err(|error: crate::threshold::ThresholdError| error.to_string())
}
