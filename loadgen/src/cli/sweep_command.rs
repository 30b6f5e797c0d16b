//! `loadgen sweep`: measures latency at several rates.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use engine::run::stop_signal;
use record::OutputFile;
use record::statistic::{self, Output};
use reports::document::{Cell, Column, Fact, Headline, Place, Row, Section, Table, Tone};
use reports::{RESULTS_PAGE, SideBySide};
use serde_json::{Value, json};

use super::interrupt::first_interrupt;
use super::probing::{ProbeArgs, block_on, format_nanos, format_rate, objective, verdict_name};
use super::{CommandError, INTERRUPTED, units};
use crate::search::{ProbeVerdict, RATES_MAX, Sweep, geometric, is_below_saturation, order, sweep_while};
use crate::threshold::Threshold;

const REPETITIONS_MAX: u64 = 1000;
/// A knee lies between two other points.
const KNEE_POINTS_MIN: usize = 3;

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
    let (result, seed) = (&probed.result, probed.seed);
    let document = json!({"seed": seed, "sweep": sweep_json(result), "errors": probed.tally.errors.texts()});
    let document = format!("{document:#}\n");
    let code = if result.interrupted { INTERRUPTED } else { 0 };
    let code = probed.record(&document, code);
    let page = args.probes.out.as_deref().and_then(write_page);
    if args.probes.json {
        edges::streams::print_wrapped(document);
        return Ok(code);
    }
    let order = if args.ascending { "ascending" } else { "shuffled" };
    let probes =
        format!("{} in {order} order, seed {seed}", record::format::count(result.probes.len(), "probe"));
    let facts =
        [Fact::new("sweep", probes)].into_iter().chain(page.map(|page| Fact::code("page", page.display())));
    let section = Section::default().table(curve(result, limits.objectives.is_empty())).facts(facts);
    probed.print(code, headline(result), section);
    Ok(code)
}

/// Writes the page of a recorded sweep, and returns its path. The record stands without the page.
fn write_page(record: &Path) -> Option<PathBuf> {
    let page = record.join(RESULTS_PAGE);
    let written = SideBySide::read(&[record.to_owned()]).and_then(|sweep| {
        sweep.render_runs()?;
        let text = sweep.document(Place::File(&page)).page();
        OutputFile::write(&page, text.as_bytes()).map_err(record::io_error("write", &page))
    });
    written
        .inspect_err(|error| edges::say!("warning: the sweep has no page: {}", record::with_causes(error)))
        .ok()?;
    reports::index::link_back(record);
    Some(page)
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

fn curve(sweep: &Sweep, without_objective: bool) -> Table {
    let percentiles = || statistic::percentiles_in(Output::Terminal);
    let numbers = ["rate", "achieved"].into_iter().chain(percentiles().map(|(statistic, _)| statistic.label));
    let rows = sweep.points.iter().map(|point| {
        let rates = [point.rate, point.achieved_rate].map(|rate| format!("{rate:.1}"));
        let latencies = percentiles().map(|(_, at)| format_nanos(sweep.latency(point.rate, at)));
        let reason = point.reasons.first().map_or_else(String::new, |reason| format!(": {reason}"));
        let verdict = Cell::from(format!("{}{reason}", verdict_name(point.verdict, without_objective)));
        let verdict = verdict.aside(if sweep.knee == Some(point.rate) { "<- knee" } else { "" });
        Row::from_iter(rates.into_iter().chain(latencies).map(Cell::from).chain([verdict]))
    });
    Table::new(numbers.map(Column::number).chain([Column::text("verdict")]), rows)
}

fn headline(sweep: &Sweep) -> Headline {
    let points = sweep.points.iter();
    let usable =
        points.filter(|point| point.p99.is_some() && point.verdict != ProbeVerdict::GeneratorBound).count();
    let reason = match sweep.knee {
        Some(rate) => format!("the knee of the latency curve is at {}/s", format_rate(rate)),
        None if sweep.interrupted => "no knee found before the interruption".into(),
        None if usable < KNEE_POINTS_MIN => format!(
            "no knee can be found: that needs {KNEE_POINTS_MIN} rates with a p99 that the load generator has not limited, and this sweep has {usable}"
        ),
        None => "no knee within these rates".into(),
    };
    Headline::new(Tone::Neutral, if sweep.interrupted { "Interrupted" } else { "Measured" }, reason)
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
