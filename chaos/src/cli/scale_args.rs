//! The flags that run a scenario at another scale.

use clap::Args;
use scenario::{Rate, Scale, Span};

#[derive(Debug, Clone, Copy, Default, Args)]
pub(super) struct ScaleArgs {
    /// How long the load lasts, such as 5m, instead of the scenario's `duration`.
    ///
    /// Listed faults keep their times, and have to fit. Random faults, drawn episodes and faults with `every` but without `times` fill
    /// the run.
    #[arg(short, long, alias = "for", value_name = "DURATION", value_parser = duration)]
    duration: Option<Span>,

    /// Number of nodes, instead of the scenario's.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=9))]
    nodes: Option<u32>,

    /// Operations per second of all clients together, such as 400 or 2k, instead of the scenario's.
    ///
    /// Groups of clients keep their shares of the rate. A closed loop becomes an open one.
    #[arg(short, long, value_name = "RATE", value_parser = rate)]
    rate: Option<Rate>,

    /// Has no effect: there is one generator of episodes.
    #[arg(long = "generator", hide = true)]
    _generator: Option<u32>,

    /// Refuse a run that would need more memory than this, such as 4GiB.
    ///
    /// The default is what the machine, the cgroup and `ulimit` allow, and for a run of 8h or more at most 1GiB. The limit is held against
    /// an estimate, which `chaos validate` shows. The memory of real nodes does not count.
    #[arg(long, value_name = "BYTES", value_parser = edges::units::bytes, hide_short_help = true)]
    max_memory: Option<u64>,
}

impl ScaleArgs {
    pub(super) fn scale(self) -> Scale {
        let ScaleArgs { duration, nodes, rate, max_memory, .. } = self;
        Scale { duration, nodes, rate, max_memory }
    }
}

pub(super) fn duration(text: &str) -> Result<Span, String> {
    let span: Span = text.parse()?;
    if span.0.is_zero() {
        return Err("a run of no length; write for example 30s".to_owned());
    }
    Ok(span)
}

/// Parses a rate as `loadgen` does: `/s` may be left out.
pub(super) fn rate(text: &str) -> Result<Rate, String> {
    let rate = text.parse::<engine::schedule::Rate>().map(|rate| rate.as_f64());
    match rate {
        Ok(rate) if rate > 0.0 && rate <= 1e6 => Ok(Rate(rate)),
        _ => Err("expected operations per second from 0.001 to 1000000, such as 400, 400/s or 2k".to_owned()),
    }
}
