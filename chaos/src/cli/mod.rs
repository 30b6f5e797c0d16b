//! The command line of `chaos`.

mod bench;
mod check;
mod controls;
mod display;
mod doctor;
mod drill;
mod evidence;
mod expectation;
mod explain;
mod gallery;
mod gate;
mod heal;
mod hunt;
mod list;
mod manifests;
mod meter;
mod mutants;
mod new;
mod next_steps;
mod pack;
mod planted;
mod replay;
mod run;
mod scale_args;
mod session;
mod shrink;
mod store_args;
mod sweep;
mod trust;
mod up;
mod validate;

use std::error::Error;
use std::fmt::Display;
use std::io::{self, IsTerminal};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use ::hunt::program;
use ::hunt::scheduler::{self, Interruptible};
use clap::{CommandFactory, Parser, Subcommand};
use edges::say;
use edges::signals::{Copies, watch_for_stop};
use edges::streams::{self, print_wrapped as print_stdout};
use indicatif::{ProgressBar, ProgressStyle};
use record::{Outcome, with_causes};
use scenario::{Scenario, panics};

const ABOUT: &str = "\
Load a replicated store, inject faults, and check its guarantees.

To begin:
  chaos run leader-kill      kill leaders under load, and look for lost writes
  chaos hunt --target etcd   search the installed etcd for bugs for ten minutes
  chaos bench --target etcd  measure its speed, and the cost of each fault
  chaos drill URL -- COMMAND test a running cluster while the command fails it over
  chaos new my-first          write a scenario of your own
  chaos new --store my-db    describe a store of your own";

const EXIT_CODES: &str = "\
Exit codes of run, hunt, replay and check: 0 pass, 1 safety violation, 2 usage or scenario error, 3 liveness violation, \
4 inconclusive, 5 the tool, its environment or the start of the store failed, 130 interrupted (healed, partial report written). \
`chaos explain` says what each verdict and each check means.";

#[derive(Debug, Parser)]
#[command(name = "chaos", version, about = ABOUT, after_help = EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run scenarios on real processes or in the simulator.
    Run(run::RunArgs),
    /// Test a running cluster by its URL, with a command of yours as the fault.
    ///
    /// Without a command, it judges the faults that you make by hand, until you stop it.
    Drill(drill::DrillArgs),
    /// Search a store for bugs for a given time, without a scenario.
    ///
    /// What is found is shrunk to a small scenario.
    Hunt(hunt::HuntArgs),
    /// Measure how fast stores are, and what each fault costs them.
    ///
    /// The stores take turns, for about ten minutes each. The result is one page, also as Markdown and CSV.
    Bench(bench::BenchArgs),
    /// Fail if a new build loses writes, or is slower than its base.
    ///
    /// The new build has to survive a kill and a power loss. Then the builds take turns in short trials, until their CPU time and their
    /// latencies decide. By default, that takes up to about two minutes.
    Gate(gate::GateArgs),
    /// List the built-in scenarios, or those in a directory.
    List {
        /// Directory to list [default: chaos/scenarios if it exists, or else the built-in scenarios].
        folder: Option<PathBuf>,
        /// Also list the gallery: known problems of other stores. `--filter` searches it anyway.
        #[arg(long, conflicts_with_all = ["folder", "json"])]
        gallery: bool,
        /// Only the scenarios that have this text in their name or description, such as `partition` or `etcd`.
        #[arg(long, value_name = "TEXT")]
        filter: Option<String>,
        /// Print one JSON document on standard output.
        #[arg(long)]
        json: bool,
    },
    /// Write a scenario, or with --store a file for your own store.
    New(new::NewArgs),
    /// Try a store file step by step, and say what to change.
    ///
    /// Exit code 5 if a step fails.
    Doctor(doctor::DoctorArgs),
    /// Check scenarios, and say what a run would do.
    ///
    /// This includes the file for --on, and touches no host. Exit code 2 if a run would be refused.
    Validate(validate::ValidateArgs),
    /// Say what a check or a verdict means, and what to do about it.
    ///
    /// Without a name, it lists all.
    Explain {
        /// Checks, such as `serves_again`, or verdicts, such as `inconclusive`.
        #[arg(value_name = "CHECK")]
        names: Vec<String>,
    },
    /// Repeat a recorded run, and say whether it fails in the same way.
    Replay(replay::ReplayArgs),
    /// Find the smallest scenario that reproduces the failure of a run.
    ///
    /// Exit code 4 if the failure does not occur again.
    Shrink(shrink::ShrinkArgs),
    /// Judge a recorded run again, or check a saved history.
    Check(check::CheckArgs),
    /// Pack a run into one small file, for a bug report.
    ///
    /// `chaos check` and `reports` read the file as it is. It has the record and the logs, with paths, user names, host names and secrets
    /// masked, and of the data of the nodes only the failed crash states.
    Pack(pack::PackArgs),
    /// Start a cluster, print its endpoints, and keep it running.
    Up(up::UpArgs),
    /// Remove the nodes and proxies that a killed run left behind.
    ///
    /// If a command's fault may still be in force, or keys are left in a running cluster, it says what to do, and exits with 5.
    Heal {
        /// Runs: their directories, their names, or `latest` [default: all in target/runs that left something behind].
        runs: Vec<PathBuf>,
        /// You have healed the faults and deleted the keys of these runs: do not name them again.
        #[arg(long, requires = "runs")]
        forget: bool,
    },
    /// Print the JSON Schema of scenarios or store files, for editors.
    Schema {
        /// The kind of file.
        #[arg(value_enum, default_value = "scenario")]
        of: FileKind,
    },
    /// Print manifests for Kubernetes.
    ///
    /// What a cluster needs for `chaos run --on`, a Job that hunts, or the reference store, for `kubectl apply`.
    Manifests(manifests::ManifestArgs),
    /// Test this suite: does it leave sound stores alone?
    ///
    /// Runs the built-in scenarios on stores in their safest settings, and holds each whole verdict to a table. Exit code 1 if one does
    /// not match, 4 if one was not run.
    #[command(hide = !is_called("controls"))]
    Controls(controls::ControlArgs),
    /// Test this suite: does it find planted bugs?
    ///
    /// Plants bugs in the reference store, one at a time. Exit code 1 after a false alarm, or if the random mix or a designed scenario
    /// missed a bug; 4 if time ran out.
    #[command(hide = !is_called("mutants"))]
    Mutants(mutants::MutantArgs),
    #[command(flatten)]
    Manual(reports::Manual),
    /// Run nodes for a `chaos` on another machine, which is connected to standard input and output.
    #[command(hide = true)]
    Agent {
        /// Where to create the temporary directory of the nodes [default: the system's temporary directory].
        #[arg(long, value_name = "DIR")]
        folder: Option<PathBuf>,
        /// Skip the check for the consent file: the label of the container or pod has been checked.
        #[arg(long)]
        allowed: bool,
    },
    /// Kill what the nodes of an agent have left behind; this follows the end of an agent that was killed.
    #[command(hide = true)]
    KillNodes {
        /// The temporary directory of the agent.
        folder: PathBuf,
    },
    /// Run one node of a cluster; `chaos` starts its nodes this way.
    #[command(hide = true)]
    Node(NodeArgs),
    /// Run the echo server of a local cluster.
    #[command(hide = true)]
    NodeEcho(loadgen::cli::EchoArgs),
    /// Replace this process with a node of another program.
    #[command(hide = true)]
    NodeExec(loadgen::cli::ExecArgs),
    /// Run several programs as one node.
    #[command(hide = true)]
    NodeGroup(loadgen::cli::GroupArgs),
    /// Trace the processes of a node.
    #[command(hide = true)]
    NodeTracer(tracer::TracerArgs),
    /// Replace this process with a node below its tracer.
    #[command(hide = true)]
    NodeTraced(tracer::TracedArgs),
    /// Own the network namespaces of a cluster.
    #[command(hide = true)]
    KeepNamespaces(proxy::netns::KeepArgs),
    /// Replace this process with a program in a network namespace.
    #[command(hide = true)]
    EnterNamespace(proxy::netns::EnterArgs),
}

/// Whether this is the command on the command line. One that people type must not be hidden then, because hidden commands count as
/// internal: their passwords are not masked, and their paths are not checked.
fn is_called(command: &str) -> bool {
    std::env::args_os().nth(1).is_some_and(|word| word == command)
}

#[derive(Debug, clap::Args)]
struct NodeArgs {
    #[command(flatten)]
    node: server::config::Args,

    /// Accept disk and clock fault commands on standard input, one per line, and answer on standard output.
    #[arg(long)]
    obey: bool,
}

/// The user has to change the command line or a file.
const EXIT_USAGE: u8 = 2;
/// The tool, its environment or the start of the store failed.
const EXIT_FAILED: u8 = 5;

/// Runs the program from the process's own arguments.
pub fn main() -> ExitCode {
    if std::env::var_os(::hunt::measurement::AS_LOADGEN).is_some() {
        return loadgen::cli::main();
    }
    program::declare();
    stores::arguments::main(|cli: Cli| match cli.command {
        // The panic of a node is a finding about the store, and keeps its exit code.
        node @ Command::Node(_) => dispatch(node),
        command => dispatch_watched(command),
    })
}

/// Runs a command, which fails if any thread or task panics.
fn dispatch_watched(command: Command) -> ExitCode {
    panics::watch_process();
    let failed = ExitCode::from(EXIT_FAILED);
    let code = panics::catch(|| dispatch(command)).unwrap_or(failed);
    let Some(panic) = panics::first() else {
        return code;
    };
    say!("{panic}");
    failed
}

fn helper_exit_code(result: std::io::Result<()>) -> ExitCode {
    result.map_or_else(|error| hosts::process::fail(&error), |()| ExitCode::SUCCESS)
}

fn dispatch(command: Command) -> ExitCode {
    if let Err(error) = planted::plant() {
        return usage_error(format!("error: {error}"));
    }
    match command {
        // A node sets up its own logging and runtime.
        Command::Node(NodeArgs { node, obey: true }) => server::faults::node(node),
        Command::Node(NodeArgs { node, obey: false }) => server::cli::node(node),
        Command::NodeEcho(arguments) => loadgen::cli::node_echo(&arguments),
        Command::NodeExec(arguments) => loadgen::cli::node_exec(&arguments),
        Command::NodeGroup(arguments) => loadgen::cli::node_group(&arguments),
        Command::NodeTracer(arguments) => helper_exit_code(tracer::serve(&arguments)),
        Command::NodeTraced(arguments) => helper_exit_code(tracer::exec_traced(&arguments)),
        Command::KeepNamespaces(arguments) => proxy::netns::keep(&arguments),
        Command::EnterNamespace(arguments) => proxy::netns::enter(&arguments),
        Command::Agent { folder, allowed } => match program::node_command() {
            Ok(command) => nodes::agent::main(command, folder, allowed, nodes::proxy::for_agent),
            Err(error) => exit_code(Err(error.into())),
        },
        Command::KillNodes { folder } => nodes::agent::kill_nodes(&folder),
        Command::Run(arguments) => run::main(arguments),
        Command::Drill(arguments) => drill::main(arguments),
        Command::Hunt(arguments) => hunt::main(arguments),
        Command::Bench(arguments) => bench::main(arguments),
        Command::Gate(arguments) => gate::main(arguments),
        Command::Validate(arguments) => validate::main(&arguments),
        Command::Replay(arguments) => replay::main(arguments),
        Command::Shrink(arguments) => shrink::main(arguments),
        Command::Up(arguments) => up::main(arguments),
        Command::Check(arguments) => check::main(arguments),
        Command::Pack(arguments) => pack::main(&arguments),
        Command::List { folder, gallery, filter, json } => {
            list::main(folder, gallery, filter.as_deref(), json)
        }
        Command::Explain { names } => explain::main(&names),
        Command::Doctor(arguments) => doctor::main(&arguments),
        Command::New(arguments) => new::main(&arguments),
        Command::Mutants(arguments) => mutants::main(&arguments),
        Command::Controls(arguments) => controls::main(&arguments),
        Command::Heal { runs, forget } => heal::main(runs, forget),
        Command::Manifests(arguments) => manifests::main(&arguments),
        Command::Manual(manual) => {
            let written = manual.write(Cli::command()).map_err(Into::into);
            exit_code(written.map(|()| Outcome::Pass))
        }
        Command::Schema { of } => {
            let schema = match of {
                FileKind::Scenario => Scenario::schema(),
                FileKind::Store => storefile::schema(),
            };
            print_stdout(format!("{schema:#}\n"));
            ExitCode::SUCCESS
        }
    }
}

/// The kinds of files that have a schema.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum FileKind {
    Scenario,
    Store,
}

/// The exit code of a command that runs scenarios.
fn exit_code(outcome: Result<Outcome, Box<dyn Error>>) -> ExitCode {
    match outcome {
        Ok(outcome) => ExitCode::from(outcome.exit_code()),
        Err(error) => {
            say!("error: {}", with_causes(&*error));
            ExitCode::from(EXIT_FAILED)
        }
    }
}

/// Prints an error that the user has to correct, and returns the exit code for it.
fn usage_error(error: impl Display) -> ExitCode {
    streams::say(error);
    ExitCode::from(EXIT_USAGE)
}

fn print_stderr(line: &str) {
    streams::say(line);
}

/// How often a progress bar is redrawn at most, per second.
const BAR_HZ: u8 = 20;

/// A progress bar, which is only drawn in the foreground of a terminal.
fn progress_bar(length: u64) -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:30} {msg}").expect("the template is a constant");
    loadgen::progress_bar(Some(length), BAR_HZ).with_style(style)
}

/// Prints a line above a progress bar, after the time that has passed.
fn print_timed(bar: &ProgressBar, elapsed: Duration, line: &str) {
    let seconds = elapsed.as_secs();
    bar.suspend(|| print_stderr(&format!("{:3}:{:02}  {line}", seconds / 60, seconds % 60)));
}

fn start_logging() {
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::WARN)
        .with_writer(std::io::stderr)
        .with_ansi(io::stderr().is_terminal())
        // Printing the logger's own errors panics if standard error is closed or full.
        .log_internal_errors(false)
        .with_target(false)
        .init();
}

/// What most commands do after a signal.
const WINDING_UP: &str = "healing faults and writing a partial report";

/// A runtime whose interrupt turns true at the first SIGINT, SIGTERM or SIGHUP, or at a panic. `doing` tells the user what the command
/// does then. A second signal exits this process at once, and its nodes exit with it.
fn interruptible(doing: &'static str) -> Result<Interruptible, Box<dyn Error>> {
    let runtime = scheduler::runtime().map_err(|error| format!("cannot start the runtime: {error}"))?;
    let message = format!("interrupted: {doing}; interrupt again to quit now");
    let watch = async { watch_for_stop(Copies::All, message, || {}).map(panics::or_interrupt) };
    Ok(Interruptible { interrupt: runtime.block_on(watch)?, runtime })
}
