//! The command-line arguments.

mod load;
mod output;
mod pace;
mod target;
mod work;

use clap::{Args, Parser, Subcommand, ValueEnum};
use record::LoadVerdict;
use reports::cli::{ExportArgs, ListArgs, ShowArgs};

use super::agent_command::AgentArgs;
use super::cleanup_command::CleanupArgs;
use super::compare_command::CompareArgs;
use super::coordinate_command::CoordinateArgs;
use super::load_command::RecordsArgs;
use super::schema_command::SchemaArgs;
use super::search_command::SearchArgs;
use super::sweep_command::SweepArgs;
use super::{EchoArgs, ExecArgs, GroupArgs};

pub(super) use load::LoadArgs;
pub(super) use output::OutputArgs;
pub(super) use pace::{PaceArgs, check_limit};
pub(super) use target::TargetArgs;
pub(super) use work::{LOADED_PREFIX, WorkArgs};

/// Measure a replicated key-value store the way its users experience it.
///
/// Response time counts from the planned start of an operation, not from the moment it was sent, so a stalled store
/// cannot hide the users who arrived meanwhile (no coordinated omission). Failed operations count as infinitely slow.
/// If the generator was the limit, the first line of the result says so.
#[derive(Debug, Parser)]
#[command(name = "loadgen", version, about, after_help = RUN_EXAMPLES, after_long_help = run_help())]
pub(super) struct Cli {
    #[command(subcommand)]
    pub(super) command: Command,
}

const EXIT_CODES: &str = "\
Exit codes:
  0    the run completed and was recorded
  1    data corruption (a value that was never written), or `compare` found a
       regression or a violation
  2    wrong usage
  5    environment error: a node is unreachable, the store refuses an
       operation before the run, or a disk is not writable (findings of the
       run take precedence)
  97   the run was aborted: --overflow abort, or a threshold with `abort`
  98   no operation succeeded, or --fail-on names the verdict of the run
  99   a threshold failed
  130  interrupted; partial results are recorded (search and sweep print them)";

const RUN_EXAMPLES: &str = "\
Examples:
  # a fresh local cluster at 500 operations/s
  loadgen run --target raft:// --rate 500 --duration 10s
  # an existing cluster
  loadgen run --endpoints a:50051,b:50051 --rate 5k
  # maximum throughput of 64 clients
  loadgen run --target etcd://a:2379 --closed --clients 64";

fn run_help() -> String {
    format!(
        "\
{RUN_EXAMPLES}
  # a workload of YCSB at a rising rate, with a condition that must hold
  loadgen run --target raft:// --preset ycsb-a --stages '10s@100..1k' \\
    --threshold 'response:p99<20ms'

{EXIT_CODES}"
    )
}

#[derive(Debug, Subcommand, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(super) enum Command {
    /// Run one measurement.
    Run(Box<RunArgs>),
    /// Write the records of a workload and read them back.
    Load(Box<RecordsArgs>),
    /// Delete the keys that runs or `load` have written, and no others.
    Cleanup(Box<CleanupArgs>),
    /// Print the summary of a recorded run.
    Show(ShowArgs),
    /// List recorded runs, newest first.
    List(ListArgs),
    /// Convert a recorded run to the format of another tool.
    Export(ExportArgs),
    /// Print the JSON Schema of a run's output.
    Schema(SchemaArgs),
    /// Compare two sets of recorded runs, or two live targets. For two builds of one store, use `chaos gate`.
    Compare(Box<CompareArgs>),
    /// Find the highest rate that meets an objective.
    Search(Box<SearchArgs>),
    /// Measure latency at several rates.
    Sweep(Box<SweepArgs>),
    /// Generate load for a coordinator.
    Agent(AgentArgs),
    /// Run one measurement on several agents.
    Coordinate(Box<CoordinateArgs>),
    #[command(flatten)]
    Manual(reports::Manual),
    /// Run a node of a local cluster (internal: this program starts its nodes this way).
    #[command(hide = true)]
    Node(Box<server::config::Args>),
    /// Run the echo server of a local cluster.
    #[command(hide = true)]
    NodeEcho(EchoArgs),
    /// Run another store's node in a local cluster.
    #[command(hide = true)]
    NodeExec(ExecArgs),
    /// Run several programs as one node.
    #[command(hide = true)]
    NodeGroup(GroupArgs),
}

/// Verdicts that `--fail-on` can turn into exit code 98.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum FailOn {
    /// The generator was the limit, not the store.
    GeneratorBound,
    /// The machine or the results were too noisy to be reproducible.
    Noisy,
    /// The load never reached a steady state.
    Unsteady,
    /// Too few operations completed.
    TooThin,
    /// The store did not keep up with the planned rate.
    Overloaded,
}

impl FailOn {
    /// The name of a verdict; `None` for a valid run.
    pub(super) fn of(verdict: &LoadVerdict) -> Option<FailOn> {
        match verdict {
            LoadVerdict::Valid => None,
            LoadVerdict::Overloaded(_) => Some(FailOn::Overloaded),
            LoadVerdict::GeneratorBound(_) => Some(FailOn::GeneratorBound),
            LoadVerdict::Noisy(_) => Some(FailOn::Noisy),
            LoadVerdict::Unsteady(_) => Some(FailOn::Unsteady),
            LoadVerdict::TooThin(_) => Some(FailOn::TooThin),
        }
    }
}

#[derive(Debug, Args)]
#[command(after_help = RUN_EXAMPLES, after_long_help = run_help())]
pub(super) struct RunArgs {
    #[command(flatten)]
    pub(super) target: TargetArgs,
    #[command(flatten)]
    pub(super) pace: PaceArgs,
    #[command(flatten)]
    pub(super) load: LoadArgs,
    #[command(flatten)]
    pub(super) work: WorkArgs,
    /// After the run, delete the keys that it has written.
    ///
    /// A key is deleted only if it holds a value of this run. `loadgen cleanup` does the same later.
    #[arg(long, conflicts_with = "no_preload", help_heading = "Workload")]
    pub(super) cleanup: bool,
    /// Take turns with another load, for `chaos gate`.
    #[arg(long, hide = true)]
    pub(super) turn: Option<super::turns::Turn>,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}
