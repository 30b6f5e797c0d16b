//! `loadgen search`: finds the highest rate that meets an objective.
//!
//! If the generator was the limit or the probes ran out, the result is a lower bound (*at least*).

use std::time::Duration;

use clap::Args;
use engine::run::stop_signal;
use engine::schedule::Rate;
use serde_json::json;

use super::interrupt::first_interrupt;
use super::probing::{ProbeArgs, block_on, fraction, objective};
use super::{CommandError, INTERRUPTED, INVALID, units};
use crate::search::{Capacity, SearchConfig, Unknown, search_until};
use crate::threshold::Threshold;

const EXAMPLES: &str = "\
Examples:
  # a fresh local cluster
  loadgen search --target raft:// --threshold 'p99<20ms'
  # only writes, to an existing cluster
  loadgen search --endpoints a:50051,b:50051 --mix put=1 -t 'p99<20ms'";

const DETAILS: &str = "\
A rate passes if the store completes 98 % of the planned operations, few operations fail, the backlog does not grow, and each --threshold \
holds over its whole 95 % confidence interval. The highest passing rate is confirmed three times, the failed rate above it once. If \
the limit of a threshold lies within the interval, even in a longer probe, the rate is undecided: the result is then a range, or a \
lower or upper bound.

Exit codes:
  0    found a rate, or a lower bound
  2    wrong usage
  5    environment error: a node is unreachable, or the store refuses an
       operation before the first probe
  98   the lowest rate failed or was inconclusive, or no operation succeeded
  130  interrupted; partial results are printed";

#[derive(Debug, Args)]
#[command(override_usage = "loadgen search [OPTIONS] --target <URL> --threshold <EXPRESSION>")]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n\n{DETAILS}"))]
pub(super) struct SearchArgs {
    #[command(flatten)]
    probes: ProbeArgs,
    /// Condition that must hold, such as 'p99<20ms' (of the response time) or any threshold such as
    /// 'scheduled:p99.9<1s'; repeatable.
    #[arg(short = 't', long = "threshold", alias = "slo", value_parser = objective, required = true, value_name = "EXPRESSION", help_heading = "Search")]
    slo: Vec<Threshold>,
    /// Relative width of the result.
    #[arg(long, value_parser = fraction, default_value = "5%", value_name = "PERCENT", help_heading = "Search")]
    precision: f64,
    /// Estimate of the capacity; the first probe runs at a twentieth of it.
    #[arg(long, value_parser = units::rate, default_value = "10k", value_name = "RATE", help_heading = "Search")]
    guess: Rate,
    /// Lowest rate to try.
    #[arg(long, value_parser = units::rate, default_value = "10", value_name = "RATE", help_heading = "Search")]
    min_rate: Rate,
    /// Highest rate to try.
    #[arg(long, value_parser = units::rate, default_value = "1m", value_name = "RATE", help_heading = "Search")]
    max_rate: Rate,
    /// Shortest probe; a percentile that needs more operations makes it longer.
    #[arg(long, value_parser = units::duration, default_value = "10s", value_name = "DURATION", help_heading = "Search")]
    probe_length: Duration,
    /// Longest probe.
    #[arg(long, value_parser = units::duration, default_value = "60s", value_name = "DURATION", help_heading = "Search")]
    max_probe_length: Duration,
    /// Maximum number of probes; after that, the search returns its best result. Recovery checks (up to ten after a
    /// failed probe) and the final probe at 90 % of the result do not count.
    #[arg(long, value_parser = units::count, default_value = "40", value_name = "N", help_heading = "Search")]
    max_probes: u64,
}

impl SearchArgs {
    fn config(&self) -> SearchConfig {
        SearchConfig {
            limits: self.probes.limits(&self.slo),
            guess: self.guess.as_f64(),
            precision: self.precision,
            rate_min: self.min_rate.as_f64(),
            rate_max: self.max_rate.as_f64(),
            length_min: self.probe_length,
            length_max: self.max_probe_length,
            probes_max: usize::try_from(self.max_probes).unwrap_or(usize::MAX),
            ..SearchConfig::new(Vec::new())
        }
    }
}

pub(super) fn run(args: &SearchArgs) -> Result<u8, CommandError> {
    let config = args.config();
    config.check().map_err(CommandError::usage)?;
    args.probes.check(&args.slo, config.rate_max, config.length_max)?;
    let probed = block_on(async {
        let mut probing = args.probes.prober(&args.slo).await?;
        let stop = stop_signal(first_interrupt()?);
        let mut measured = Vec::new();
        let watch = args.probes.watch(&mut measured);
        let result = search_until(&mut probing.prober, &config, watch, stop).await;
        probing.end("search", result, &measured).await
    })?;
    let objectives: Vec<String> = args.slo.iter().map(ToString::to_string).collect();
    let result = json!({"slo": objectives, "max_probes": args.max_probes, "search": probed.result});
    probed.finish(&args.probes, result, exit_code(&probed.result.capacity))
}

fn exit_code(capacity: &Capacity) -> u8 {
    match capacity {
        Capacity::AtLeast { because, .. } | Capacity::Unknown { because }
            if *because == Unknown::Interrupted =>
        {
            INTERRUPTED
        }
        Capacity::Exactly { .. } | Capacity::Between { .. } | Capacity::AtLeast { .. } => 0,
        Capacity::Below { .. } | Capacity::Unknown { .. } => INVALID,
    }
}
