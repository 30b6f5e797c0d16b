//! The options of `chaos hunt`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser};
use hunt::flags::RunFlags;
use hunt::hunter::Options;
use hunt::scheduler::Jobs;
use record::Shard;
use reports::{ColorMode, ResultArgs};
use runner::Engine;
use scenario::Span;

use super::super::evidence::EvidenceArgs;
use super::super::store_args::StoreArgs;
use super::super::{Cli, Command};

const EXAMPLES: &str = "\
Examples:
  # ten minutes in the installed etcd
  chaos hunt --target etcd
  # an hour in the store that this file describes
  chaos hunt --target my-store.yaml --for 1h
  # the reference store in the simulator, on all processors
  chaos hunt --engine sim --for 1m
  # the second of four machines; `reports merge` joins them
  chaos hunt --for 8h --shard 2/4 --out two
  # go on where this hunt was stopped
  chaos hunt --for 8h --out night --resume";

/// Shorter hunts could not finish a run.
const TIME_MIN: Duration = Duration::from_secs(1);
const TIME_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(in crate::cli) struct HuntArgs {
    #[command(flatten, next_help_heading = "Runs")]
    pub(super) store: StoreArgs,

    /// How long to hunt, including the time for shrinking.
    #[arg(
        short = 'd',
        long = "for",
        visible_alias = "duration",
        value_name = "TIME",
        default_value = "10m",
        help_heading = "Runs"
    )]
    pub(super) time: Span,

    /// Real processes, or the simulator of the reference store.
    #[arg(long, value_enum, default_value_t, help_heading = "Runs")]
    engine: Engine,

    /// Seed of the first run; each further run has the next one [default: a random one].
    #[arg(long, value_name = "N", help_heading = "Runs")]
    seed: Option<u64>,

    /// Number of clusters at a time, or `auto`: as many as processors and memory allow.
    ///
    /// The default is `auto`, but 1 for a store file and with --on. With `--engine sim`, it is one per processor.
    #[arg(long, value_name = "N", help_heading = "Runs")]
    jobs: Option<Jobs>,

    /// Be the I-th of N parts of a hunt, with seeds that no other part has.
    ///
    /// I is counted from 1, and 0 is another name for N, so the indexes 0 to N-1 work too. The parts need the same options, but no common
    /// --seed. `reports merge` makes one hunt of their directories.
    #[arg(long, value_name = "I/N", help_heading = "Runs")]
    shard: Option<Shard>,

    /// Go on with the hunt in --out, or else with the latest one. Give the same options as before.
    ///
    /// If --out has no hunt yet, it begins there, so one command serves for the start and for every retry. A hunt that has ended only
    /// gives its result again. --jobs and the options of the output may change.
    #[arg(long, help_heading = "Runs")]
    pub(super) resume: bool,

    /// The file system of the power cuts and the crash states of stores other than `raft`.
    #[arg(long, value_name = "MODEL", value_enum, default_value_t, help_heading = "Runs")]
    crash_model: tracer::Model,

    /// How many times as fast as real time the clocks of the nodes run, in four runs of five [default: 6 for nats; else as the store file
    /// says, or 1].
    #[arg(long, value_name = "N", conflicts_with = "on", help_heading = "Runs")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(storefile::model::Episodes::CLOCK_RATE_MAX)))]
    clock_rate: Option<u32>,

    /// Demand every check: an anomaly is a violation even if the manual of the store allows it.
    #[arg(long, help_heading = "Finds")]
    strict: bool,

    #[command(flatten, next_help_heading = "Finds")]
    evidence: EvidenceArgs,

    /// Stop after the first violation, once it is shrunk.
    #[arg(long, help_heading = "Finds")]
    fail_fast: bool,

    /// Maximum time for shrinking all finds; 0s turns it off [default: a third of --for, but 4m on processes if that is more, and one
    /// whole run for each find; none in an external cluster].
    #[arg(long, value_name = "TIME", help_heading = "Finds")]
    shrink_for: Option<Span>,

    /// Run the nodes on other machines or in containers, as this file says; see `chaos run --help`.
    #[arg(long, value_name = "FILE", help_heading = "Nodes")]
    on: Option<PathBuf>,

    /// Extra argument for every node process; may be repeated.
    #[arg(long = "node-arg", value_name = "ARG", allow_hyphen_values = true, help_heading = "Nodes")]
    node_arguments: Vec<String>,

    /// Directory of the hunt [default: target/runs/hunt-STORE-TIME].
    #[arg(short, long, alias = "output", value_name = "DIR", help_heading = "Output")]
    pub(super) out: Option<PathBuf>,

    /// Print the record, hunt.json, instead of the summary.
    #[arg(long, help_heading = "Output")]
    pub(super) json: bool,

    /// Use colours; auto: on a terminal, unless NO_COLOR is set.
    #[arg(
        long,
        value_name = "WHEN",
        default_value = "auto",
        hide_short_help = true,
        help_heading = "Output"
    )]
    pub(super) color: ColorMode,

    #[command(flatten)]
    pub(super) results: ResultArgs,
}

impl HuntArgs {
    /// The options of a command line of `chaos hunt`. Returns an error message.
    pub(in crate::cli) fn parse(command: &[String]) -> Result<HuntArgs, String> {
        match Cli::try_parse_from(command).map(|cli| cli.command) {
            Ok(Command::Hunt(arguments)) => arguments.error().map_or(Ok(arguments), Err),
            Ok(_) => Err("error: this is not a command of `chaos hunt`".to_owned()),
            Err(error) => Err(error.to_string().lines().next().unwrap_or_default().to_owned()),
        }
    }

    /// The `--jobs` for a hunt that may use fewer processors than it sees, unless the user has given some.
    pub(in crate::cli) fn jobs_within(&self, processors: u32) -> Option<u32> {
        self.jobs.is_none().then_some(if self.engine == Engine::Sim { processors } else { 1 })
    }

    /// Whether the options name a file or directory for the hunt, or a place for its nodes.
    pub(in crate::cli) fn names_place(&self) -> bool {
        self.on.is_some() || self.results.is_set()
    }

    pub(super) fn options(&self) -> Options {
        // Without `..`, so that a new flag cannot be forgotten.
        let HuntArgs {
            ref store,
            time,
            engine,
            seed,
            jobs,
            shard,
            crash_model,
            clock_rate,
            strict,
            evidence,
            fail_fast,
            shrink_for,
            ref on,
            ref node_arguments,
            resume: _,
            out: _,
            json: _,
            color: _,
            results: _,
        } = *self;
        let flags = RunFlags {
            store_words: store.words(),
            engine,
            strict,
            evidence: evidence.level,
            on: on.clone(),
            node_arguments: node_arguments.clone(),
            ..RunFlags::default()
        };
        let with = store.with.clone();
        Options { flags, with, time, seed, jobs, shard, crash_model, clock_rate, fail_fast, shrink_for }
    }

    /// An error message for options that only a hunt has.
    pub(super) fn error(&self) -> Option<String> {
        if !(TIME_MIN..=TIME_MAX).contains(&self.time.0) {
            return Some(format!("error: --for {} is not between 1s and 720h", self.time));
        }
        if self.on.is_some() && self.jobs.is_some_and(|jobs| jobs != Jobs::ONE) {
            return Some(
                "error: --jobs is not possible with --on, because hosts take one run at a time".to_owned(),
            );
        }
        None
    }
}
