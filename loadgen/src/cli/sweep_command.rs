//! `loadgen sweep`: measures latency at several rates.

use std::time::Duration;

use clap::Args;
use engine::run::stop_signal;
use record::statistic::{self, Output};
use serde_json::{Value, json};

use super::interrupt::first_interrupt;
use super::probing::{ProbeArgs, block_on, objective};
use super::{CommandError, INTERRUPTED, units};
use crate::search::{RATES_MAX, Sweep, geometric, is_below_saturation, order, sweep_while};
use crate::threshold::Threshold;

const REPETITIONS_MAX: u64 = 1000;

const EXAMPLES: &str = "\
Examples:
  # eight rates, on a fresh local cluster
  loadgen sweep --target raft:// --rates 1k..20k:8
  # two rates, on an existing cluster
  loadgen sweep --endpoints a:50051,b:50051 --rates 1k,5k";

#[derive(Debug, Args)]
#[command(override_usage = "loadgen sweep [OPTIONS] --target <URL> --rates <RATES>")]
#[command(after_help = EXAMPLES)]
pub(super) struct SweepArgs {
    #[command(flatten)]
    probes: ProbeArgs,
    /// Rates to probe: a list (1k,2k,5k), or a geometric range with the number of rates (1k..20k:8).
    #[arg(long, value_parser = rates, value_name = "RATES", help_heading = "Sweep")]
    rates: Rates,
    /// Probes per rate; each repetition has a new random order.
    #[arg(long = "repeat", alias = "repetitions", value_parser = clap::value_parser!(u64).range(1..=REPETITIONS_MAX), default_value = "3", value_name = "N", help_heading = "Sweep")]
    repetitions: u64,
    /// Probe each rate once, from the lowest on, so that no overload affects a lower rate. Ends after two rates in succession of which the
    /// store has served less than three quarters.
    #[arg(long, conflicts_with = "repetitions", help_heading = "Sweep")]
    ascending: bool,
    /// Length of each probe.
    #[arg(short, long, value_parser = units::duration, default_value = "10s", value_name = "DURATION", help_heading = "Sweep")]
    duration: Duration,
    /// Condition that a probe must meet to pass, such as 'p99<20ms'; repeatable. Without one, the verdict only tells
    /// whether the store kept up.
    #[arg(short = 't', long = "threshold", alias = "slo", value_parser = objective, value_name = "EXPRESSION", help_heading = "Sweep")]
    slo: Vec<Threshold>,
}

#[derive(Debug, Clone, PartialEq)]
struct Rates(Vec<f64>);

pub(super) fn run(args: &SweepArgs) -> Result<u8, CommandError> {
    if args.duration.is_zero() {
        return Err(CommandError::usage("the duration must be above zero"));
    }
    // Probes with too few operations for an objective are marked, and still belong to the curve.
    args.probes.check(&args.slo, f64::INFINITY, args.duration)?;
    let limits = args.probes.limits(&args.slo);
    let probed = block_on(async {
        let mut probing = args.probes.prober(&args.slo).await?;
        let mut order =
            order(&args.rates.0, if args.ascending { 1 } else { args.repetitions as usize }, probing.seed);
        if args.ascending {
            order.sort_by(f64::total_cmp);
        }
        let stop = stop_signal(first_interrupt()?);
        let mut measured = Vec::new();
        let watch = args.probes.watch(&mut measured);
        let goes_on = |probes: &[_]| !args.ascending || is_below_saturation(probes);
        let swept = sweep_while(&mut probing.prober, &order, args.duration, &limits, watch, stop, goes_on);
        let result = swept.await;
        probing.end("sweep", result, &measured).await
    })?;
    let objectives: Vec<String> = args.slo.iter().map(ToString::to_string).collect();
    let order = if args.ascending { "ascending" } else { "shuffled" };
    let result = json!({"slo": objectives, "order": order, "sweep": sweep_json(&probed.result)});
    probed.finish(&args.probes, result, if probed.result.interrupted { INTERRUPTED } else { 0 })
}

/// Each point has all percentiles that a summary in JSON has.
fn sweep_json(sweep: &Sweep) -> Value {
    let mut document = json!(sweep);
    for (number, point) in sweep.points.iter().enumerate() {
        for (statistic, at) in statistic::percentiles_in(Output::Json) {
            document["points"][number][statistic.name] = json!(sweep.latency(point.rate, at));
        }
    }
    document
}

fn rates(text: &str) -> Result<Rates, String> {
    let one = |text: &str| units::rate(text).map(|rate| rate.as_f64());
    let mut rates = match text.split_once("..") {
        None => text.split(',').map(one).collect::<Result<Vec<f64>, String>>()?,
        Some((low, rest)) => {
            let (high, count) = rest
                .split_once(':')
                .ok_or_else(|| format!("`{text}` lacks the number of rates: write 1k..20k:8"))?;
            let (low, high) = (one(low)?, one(high)?);
            let count: usize = count.parse().map_err(|_| format!("`{count}` is not a number of rates"))?;
            if low >= high {
                return Err(format!("`{text}` is not a range: write the lower rate first"));
            }
            if !(2..=RATES_MAX).contains(&count) {
                return Err(format!("a range has 2 to {RATES_MAX} rates, not {count}"));
            }
            geometric(low, high, count)
        }
    };
    rates.sort_by(f64::total_cmp);
    rates.dedup();
    match rates.len() {
        ..=RATES_MAX => Ok(Rates(rates)),
        more => Err(format!("{more} rates exceed the limit of {RATES_MAX}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_parse_as_a_list_or_a_range() {
        assert_eq!(rates("5k,1k,2k,1k"), Ok(Rates(vec![1000.0, 2000.0, 5000.0])));
        assert_eq!(rates("2.5"), Ok(Rates(vec![2.5])));
        let spread = rates("1k..8k:4").map(|rates| rates.0);
        assert!(spread.is_ok_and(|rates| {
            rates.iter().zip([1e3, 2e3, 4e3, 8e3]).all(|(a, b)| (a - b).abs() < 1e-6)
        }));
        for (wrong, words) in [
            ("", "not a number"),
            ("1k..8k", "lacks the number"),
            ("8k..1k:3", "lower rate first"),
            ("1k..8k:1", "2 to 1000"),
            ("1k..8k:x", "number of rates"),
            ("1k..8k:5000", "not 5000"),
            ("0,1k", "above zero"),
        ] {
            let error = rates(wrong);
            assert!(error.as_ref().is_err_and(|error| error.contains(words)), "{wrong}: {error:?}");
        }
    }
}
