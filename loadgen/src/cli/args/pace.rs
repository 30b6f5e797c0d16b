//! Open or closed loop, and the arrival process.

use clap::Args;
use engine::run::IN_FLIGHT_MAX;
use engine::schedule::{Arrivals, Rate, Spacing, Stages, parse_arrival, parse_stages};
use record::with_causes;

use super::super::units;

const CHOOSE_A_LOOP: &str = "\
choose an open or a closed loop:
  --rate 5000
      open loop: operations arrive at a fixed rate, like those of independent
      users. If the store stalls, they keep arriving, and the wait shows in the
      response time. Use it to measure latency.
  --closed --clients 64
      closed loop: each client waits for a response before its next request. If
      the store stalls, so does the load, which hides the stall from the
      percentiles. Use it to find the highest throughput.";

#[derive(Debug, Args)]
#[command(next_help_heading = "Pace")]
pub(in super::super) struct PaceArgs {
    /// Open loop: operations to start per second, such as 5k.
    ///
    /// Operations start on schedule, however slow the store is. Other examples: 5000, 2.5/s.
    #[arg(short, long, value_parser = units::rate, value_name = "RATE", visible_alias = "rps", alias = "qps")]
    #[arg(conflicts_with = "closed")]
    pub(in super::super) rate: Option<Rate>,
    /// Open loop with a changing rate, such as 10s@1k,10s@1k..5k.
    ///
    /// Comma-separated stages: `10s@1k` runs 10 seconds at 1000/s, `10s@1k..5k` ramps between two rates, `10s->8k`
    /// ramps from the previous rate.
    #[arg(long, value_parser = stages, value_name = "STAGES", conflicts_with_all = ["closed", "rate"])]
    pub(in super::super) stages: Option<Stages>,
    /// Arrival process: `poisson` (exponential gaps, like independent users) or `constant` (equal gaps). Without a
    /// rate: `burst:100@1s` (100 operations every second) or `replay:FILE` (one time in nanoseconds per line) [default:
    /// poisson]
    #[arg(long, conflicts_with = "closed", value_name = "ARRIVAL", hide_short_help = true)]
    pub(in super::super) arrival: Option<String>,
    /// Closed loop: each client waits for a response before its next operation.
    #[arg(long)]
    pub(in super::super) closed: bool,
    /// Number of clients in a closed loop.
    #[arg(short, long, value_parser = units::count, default_value = "64", value_name = "N", alias = "concurrency")]
    #[arg(conflicts_with = "rate")]
    pub(in super::super) clients: u64,
}

impl PaceArgs {
    /// A closed loop has no more clients than `in_flight_max`.
    pub(in super::super) fn arrivals(&self, in_flight_max: Option<u64>) -> Result<Arrivals, String> {
        if let Some(stages) = &self.stages {
            let spacing = match self.arrival.as_deref() {
                None | Some("poisson") => Spacing::Poisson,
                Some("constant") => Spacing::Constant,
                Some(other) => {
                    return Err(format!("`{other}` is not valid with --stages: use poisson or constant"));
                }
            };
            let stages = stages.clone();
            return Ok(Arrivals::Stages { stages, spacing });
        }
        match (self.rate, self.closed, &self.arrival) {
            (None, true, _) => Ok(Arrivals::Closed {
                clients: check_limit(self.clients.min(in_flight_max.unwrap_or(u64::MAX)), "clients")?,
            }),
            (None, false, None) => Err(CHOOSE_A_LOOP.into()),
            (rate, _, arrival) => {
                let arrival = arrival.as_deref().unwrap_or("poisson");
                parse_arrival(arrival, rate).map_err(|error| with_causes(&error))
            }
        }
    }
}

fn stages(text: &str) -> Result<Stages, String> {
    parse_stages(text).map_err(|error| with_causes(&error))
}

pub(in super::super) fn check_limit(number: u64, what: &str) -> Result<usize, String> {
    match usize::try_from(number) {
        Ok(fits) if number <= IN_FLIGHT_MAX => Ok(fits),
        _ => Err(format!("{number} {what} exceed the limit of {IN_FLIGHT_MAX}")),
    }
}
