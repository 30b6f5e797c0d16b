//! The flags of `chaos bench`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgMatches, Args, Command, FromArgMatches};
use hunt::bench::Options;
use hunt::measurement::Target;
use scenario::Store;

use super::super::store_args::parse_setting;

const EXAMPLES: &str = "\
Examples:
  # three stores
  chaos bench --target etcd --target nats --target redis
  # two settings of one store: --with belongs to the --target before it
  chaos bench --target redis --target redis --with appendonly=yes
  # go on after an interruption: the same command, with its directory
  chaos bench --target etcd --target nats --out DIR

The exit code is that of the gravest run. A measurement that has failed counts as a run with the exit code 5. To fail a job \
if a build is slower, use `chaos gate`.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(in crate::cli) struct BenchArgs {
    #[command(flatten)]
    targets: Targets,

    /// How often each store is measured. Six rounds give 95 % confidence intervals, and fewer their range.
    #[arg(long, alias = "repeat", value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,

    /// The rates of the sweep, separated by commas.
    #[arg(long, value_name = "RATES", value_delimiter = ',', default_value = "500,1k,2k,4k,8k,16k,32k,64k", value_parser = rate)]
    rates: Vec<f64>,

    /// How long the sweep measures each rate.
    #[arg(long, value_name = "DURATION", default_value = "3s", value_parser = length)]
    probe_length: Duration,

    /// Workload file of YCSB for the sweep, instead of equal shares of reads and writes.
    #[arg(long, value_name = "FILE", conflicts_with = "on")]
    ycsb: Option<PathBuf>,

    /// How long the leader is down or cut off. It has to exceed the failover time of each store: Sentinel and Patroni wait for 30 s.
    /// No other fault lasts longer.
    #[arg(long, value_name = "DURATION", default_value = "40s", value_parser = length)]
    fault_length: Duration,

    /// A scenario to run instead of the four usual faults; may be repeated.
    #[arg(long = "scenario", value_name = "SCENARIO", conflicts_with = "fault_length")]
    scenarios: Vec<PathBuf>,

    /// Number of nodes [default: 3, or that of the scenario].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=9))]
    nodes: Option<u32>,

    /// Run the nodes on other machines or in containers, as for `chaos run`. Only the faults are measured then.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["rates", "probe_length"])]
    on: Option<PathBuf>,

    /// Seed of the first round [default: a random one].
    #[arg(long, value_name = "N")]
    seed: Option<u64>,

    /// Directory of the benchmark; one that was interrupted goes on [default: target/runs/bench-TIME]
    #[arg(short, long, alias = "output", value_name = "DIR")]
    out: Option<PathBuf>,
}

impl BenchArgs {
    pub(super) fn options(self) -> Options {
        let BenchArgs {
            targets,
            rounds,
            rates,
            probe_length,
            ycsb,
            fault_length,
            scenarios,
            nodes,
            on,
            seed,
            out,
        } = self;
        Options {
            targets: targets.0,
            rounds,
            rates,
            probe_length,
            ycsb,
            fault_length,
            scenarios,
            nodes,
            on,
            seed,
            out,
        }
    }
}

/// At least one.
#[derive(Debug)]
pub(in crate::cli) struct Targets(pub(in crate::cli) Vec<Target>);

/// The flags of all targets, before they are divided by their positions.
#[derive(Debug, Args)]
struct TargetFlags {
    /// A store to measure, such as etcd or my-store.yaml; may be repeated [default: the reference store].
    #[arg(long, value_name = "STORE", value_parser = Store::named)]
    target: Vec<Store>,

    /// A setting of the --target before it; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting)]
    with: Vec<(String, String)>,

    /// A directory with the programs of the --target before it, which comes first in its PATH.
    #[arg(long, value_name = "DIR", hide = true)]
    programs: Vec<PathBuf>,
}

impl Args for Targets {
    fn augment_args(command: Command) -> Command {
        TargetFlags::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        TargetFlags::augment_args_for_update(command)
    }
}

impl FromArgMatches for Targets {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Targets, clap::Error> {
        let positions = |flag| Vec::from_iter(matches.indices_of(flag).into_iter().flatten());
        let (flags, of_targets) = (TargetFlags::from_arg_matches(matches)?, positions("target"));
        let stores = if flags.target.is_empty() { vec![Store::Raft] } else { flags.target };
        let mut targets = Vec::from_iter(stores.into_iter().map(|store| Target {
            store,
            with: Vec::new(),
            programs: None,
        }));
        let owner =
            |flag: &str, position: usize| match of_targets.iter().rposition(|target| *target < position) {
                None if of_targets.len() > 1 => Err(clap::Error::raw(
                    clap::error::ErrorKind::ArgumentConflict,
                    format!("--{flag} belongs to the --target before it; move it behind one"),
                )),
                owner => Ok(owner.unwrap_or(0)),
            };
        for (position, setting) in positions("with").into_iter().zip(flags.with) {
            targets[owner("with", position)?].with.push(setting);
        }
        for (position, directory) in positions("programs").into_iter().zip(flags.programs) {
            targets[owner("programs", position)?].programs = Some(directory);
        }
        Ok(Targets(targets))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Targets::from_arg_matches(matches).map(|targets| *self = targets)
    }
}

fn rate(text: &str) -> Result<f64, String> {
    super::super::scale_args::rate(text).map(|rate| rate.0)
}

pub(in crate::cli) fn length(text: &str) -> Result<Duration, String> {
    let length = edges::units::duration(text)?;
    let is_usable = (Duration::from_secs(1)..=Duration::from_secs(3600)).contains(&length);
    is_usable.then_some(length).ok_or_else(|| "expected 1s to 1h".to_owned())
}
