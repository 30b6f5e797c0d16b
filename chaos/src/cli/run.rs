//! `chaos run`.

use std::fmt::Display;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use hunt::scheduler::Jobs;
use record::drawn_seed;
use reports::ResultArgs;
use runner::{Engine, RunOptions};

use super::display::DisplayArgs;
use super::evidence::EvidenceArgs;
use super::outputs::new_folder_error;
use super::place::load_place;
use super::scale_args::ScaleArgs;
use super::selection::{Conditions, SelectedScenario, select_scenarios, suite_name};
use super::session::{self, PlannedRuns};
use super::store_args::{DrillAccessArgs, StoreArgs, UpgradeArgs};
use super::{drill, gallery, sweep, usage_error};

const RECORDED_RUNS_MAX: u32 = 1000;

const EXAMPLES: &str = "\
Examples:
  # three nodes of the reference store on this machine
  chaos run leader-kill
  # three nodes of the installed etcd
  chaos run --target etcd leader-isolated
  # three nodes of the store that this file describes
  chaos run leader-isolated --target my-store.yaml
  # three nodes on the machines that lab.yaml names
  chaos run leader-isolated --on lab.yaml
  # the commands in this scenario as faults of a running cluster
  chaos run failover.yaml --target rediss://cache:6379 --allow-faults
  # the same scenario, larger and longer
  chaos run random-mix --nodes 5 --duration 10m
  # a hundred simulated runs, each with other faults
  chaos run --engine sim random-mix --repeat 100 --count-only";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct RunArgs {
    /// Built-in scenarios (see `chaos list`), scenario files, or directories of them.
    #[arg(required_unless_present = "gallery", value_name = "SCENARIO")]
    pub(super) scenarios: Vec<PathBuf>,

    #[command(flatten, next_help_heading = "Runs")]
    pub(super) store: StoreArgs,

    #[command(flatten, next_help_heading = "Runs")]
    pub(super) scale: ScaleArgs,

    #[command(flatten, next_help_heading = "Runs")]
    pub(super) upgrade: UpgradeArgs,
    /// Real processes, or a simulator, in which the same seed gives the same run.
    #[arg(long, value_enum, default_value_t, help_heading = "Runs")]
    pub(super) engine: Engine,

    /// Seed of everything random [default: the scenario's, or a random one].
    #[arg(long, value_name = "N", help_heading = "Runs")]
    pub(super) seed: Option<u64>,

    /// Run each scenario N times, each time with the next seed.
    ///
    /// Medians have confidence intervals from six runs on.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    #[arg(help_heading = "Runs")]
    pub(super) repeat: u32,

    /// With `--engine sim`: count the verdicts of --repeat, and record only a run that fails.
    ///
    /// The runs use all processors. With random faults, up to half of them may be inconclusive.
    #[arg(long, group = "counting", help_heading = "Runs")]
    pub(super) count_only: bool,

    /// The earlier spelling of `--repeat N --count-only`.
    #[arg(long, value_name = "N", conflicts_with = "repeat", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(group = "counting", help_heading = "Runs", hide_short_help = true)]
    pub(super) seeds: Option<u64>,

    /// Number of runs at a time, or `auto`: as many as processors and memory allow.
    ///
    /// The default is `auto` for different scenarios on built-in stores, one per processor with --count-only, and else 1.
    #[arg(long, value_name = "N")]
    #[arg(help_heading = "Runs", hide_short_help = true)]
    pub(super) jobs: Option<Jobs>,

    /// Reproduce the known problems of the installed stores, each on a cluster of its own.
    ///
    /// The gallery also shows the settings that prevent a problem. `--target` selects one of the stores, and names select scenarios.
    #[arg(long, conflicts_with_all = ["engine", "toxiproxy", "with", "evidence"], help_heading = "Runs")]
    #[arg(conflicts_with_all = ["duration", "nodes", "rate", "max_memory"])]
    pub(super) gallery: bool,

    /// Demand every check: an anomaly fails the run even if the manual of the store allows it.
    ///
    /// A single check is demanded by naming it in the scenario, such as `checks: { lost_writes: none }`.
    #[arg(long, conflicts_with = "gallery", help_heading = "Failures")]
    pub(super) strict: bool,

    #[command(flatten, next_help_heading = "Failures")]
    pub(super) evidence: EvidenceArgs,

    /// Stop after the first run that failed; inconclusive runs do not count.
    #[arg(long, help_heading = "Failures")]
    pub(super) fail_fast: bool,

    /// Continue after a safety violation.
    ///
    /// By default the load stops at once, and the nodes are paused and then killed, so that their data stays as it was.
    /// Only an external cluster keeps running.
    #[arg(long, help_heading = "Failures")]
    pub(super) keep_going: bool,

    /// Keep the data of the nodes even if the run passes.
    #[arg(long, help_heading = "Failures")]
    pub(super) keep_data: bool,

    /// Run the nodes on other machines or in containers, as this file says.
    ///
    /// `ssh: { hosts: [db1, db2, db3] }` names machines as in ~/.ssh/config. Only the store has to be installed
    /// there. `containers: { image: debian:12 }` starts containers with Podman or Docker, and
    /// `kubernetes: { context: …, namespace: …, image: … }` starts pods. Scenarios of a directory that are not possible
    /// there are skipped. With `ssh: { hosts: […], running: {} }`, `containers: { running: [etcd1, etcd2, etcd3] }` or
    /// `kubernetes: { …, running: app=etcd }`, the external cluster there is tested.
    #[arg(
        long,
        value_name = "FILE",
        conflicts_with_all = ["gallery", "toxiproxy", "proxy_api", "counting"],
        help_heading = "Nodes"
    )]
    pub(super) on: Option<PathBuf>,

    #[command(flatten, next_help_heading = "A running cluster")]
    pub(super) access: DrillAccessArgs,
    /// Extra argument for every node process; may be repeated.
    #[arg(
        long = "node-arg",
        value_name = "ARG",
        allow_hyphen_values = true,
        help_heading = "Nodes",
        hide_short_help = true
    )]
    pub(super) node_arguments: Vec<String>,

    /// Use a running toxiproxy-server, such as http://localhost:8474, instead of the embedded proxies.
    #[arg(long, value_name = "URL", help_heading = "Nodes", hide_short_help = true)]
    pub(super) toxiproxy: Option<String>,

    /// Serve the Toxiproxy-compatible API of the embedded proxies at this address, for use with toxiproxy-cli.
    #[arg(
        long,
        value_name = "ADDRESS",
        conflicts_with = "toxiproxy",
        help_heading = "Nodes",
        hide_short_help = true
    )]
    pub(super) proxy_api: Option<std::net::SocketAddr>,

    /// Directory of the run [default: target/runs/NAME-TIME]
    ///
    /// Several runs form a suite: each gets its own subdirectory, next to the index suite.json.
    #[arg(short, long, alias = "output", value_name = "DIR", help_heading = "Output")]
    pub(super) out: Option<PathBuf>,

    #[command(flatten)]
    pub(super) show: DisplayArgs,

    /// Print JSON instead of the summary.
    ///
    /// One document per run, and one more for a suite.
    #[arg(long, help_heading = "Output")]
    pub(super) json: bool,

    #[command(flatten)]
    pub(super) results: ResultArgs,

    /// Takes the place of `chaos run` in the record, for a drill whose recorded scenario lacks the arguments of its commands.
    #[arg(skip)]
    pub(super) private_command: Option<Vec<String>>,
}

impl RunArgs {
    /// Whether the runs need no host, server or address that serves only one at a time.
    fn is_local(&self) -> bool {
        self.store.url().is_none()
            && self.on.is_none()
            && self.toxiproxy.is_none()
            && self.proxy_api.is_none()
    }

    /// The jobs of a suite.
    pub(super) fn suite_jobs(&self) -> Jobs {
        // The medians of `--repeat` are a measurement.
        let may_overlap = self.is_local()
            && !self.show.demands_screen()
            && self.engine == Engine::Process
            && self.repeat == 1
            && !self.fail_fast;
        self.jobs.unwrap_or(if may_overlap { Jobs::Auto } else { Jobs::ONE })
    }

    /// The number of runs of each scenario, if their verdicts are only counted.
    pub(super) fn counted_runs(&self) -> Option<u64> {
        self.seeds.or(self.count_only.then_some(self.repeat.into()))
    }
}

pub(super) fn main(mut arguments: RunArgs) -> ExitCode {
    super::start_logging();
    if arguments.repeat > RECORDED_RUNS_MAX && !arguments.count_only {
        return usage_error(format!(
            "error: --repeat records at most {RECORDED_RUNS_MAX} runs; for more, use --engine sim --count-only, or `chaos hunt`"
        ));
    }
    if !arguments.is_local() && arguments.suite_jobs() != Jobs::ONE {
        return usage_error(
            "error: a URL, --on, --toxiproxy and --proxy-api serve one run at a time; leave --jobs out",
        );
    }
    // Checks everything before the first run, so that an error in the last file does not waste the time of the
    // others.
    let (place, store) = match (
        load_place(&arguments),
        if arguments.gallery { arguments.store.store() } else { arguments.store.store_unless_url() },
    ) {
        (Ok(place), Ok(store)) => (place, store),
        (Err(error), _) | (_, Err(error)) => return usage_error(error),
    };
    let conditions = Conditions::of(&arguments, store.as_ref(), place.as_ref());
    let (selected, mut errors) = if arguments.gallery {
        (Vec::new(), gallery::name_errors(&arguments))
    } else {
        select_scenarios(&arguments.scenarios, &conditions)
    };
    if selected.iter().any(|one| one.scenario.is_drill()) {
        // Two drills would disturb each other.
        arguments.jobs = Some(Jobs::ONE);
    }
    errors.extend(selected.iter().filter_map(|one| drill::obstacle(&arguments, one)));
    errors.extend(arguments.out.as_deref().and_then(new_folder_error));
    if errors.is_empty() {
        errors.extend(arguments.results.open().err());
    }
    if !errors.is_empty() {
        return usage_error(errors.join("\n"));
    }
    if arguments.gallery {
        return super::exit_code(gallery::run(&arguments));
    }
    if let Some(seeds) = arguments.counted_runs() {
        return super::exit_code(sweep::run(&arguments, &selected, seeds));
    }
    let name = suite_name(&arguments.scenarios, &selected);
    let entries = selected.into_iter().map(|selected| planned_runs(&arguments, selected));
    let result = session::run(&arguments, place.as_ref(), name, entries.collect());
    super::exit_code(result.map(|result| result.outcome))
}

/// A scenario with the seeds of its runs.
pub(super) fn planned_runs(arguments: &RunArgs, selected: SelectedScenario) -> PlannedRuns {
    let first = arguments.seed.or(selected.scenario.seed).unwrap_or_else(drawn_seed);
    PlannedRuns {
        seeds: (0..arguments.repeat.into()).map(|run| first.wrapping_add(run)).collect(),
        selected,
        expects_missed_deadline: false,
    }
}

/// Options of one run, with the command that repeats it. That command must contain everything that affects the run,
/// because `replay` reads it from the record. `scenario` is the argument that selects the scenario.
pub(super) fn options(
    arguments: &RunArgs,
    scenario: impl Display,
    folder: PathBuf,
    seed: u64,
) -> std::io::Result<RunOptions> {
    let mut command = vec![super::program(), "run".to_owned(), scenario.to_string()];
    command.extend(["--seed".to_owned(), seed.to_string()]);
    if arguments.engine != Engine::default() {
        command.extend(["--engine".to_owned(), arguments.engine.to_string()]);
    }
    command.extend(arguments.store.words());
    command.extend(arguments.upgrade.words());
    command.extend(arguments.access.words());
    command.extend(arguments.access.allow_faults.then(|| "--allow-faults".to_owned()));
    command.extend(arguments.scale.scale().words());
    if let Some(file) = &arguments.on {
        command.extend(["--on".to_owned(), file.display().to_string()]);
    }
    if let Some(url) = &arguments.toxiproxy {
        command.extend(["--toxiproxy".to_owned(), url.clone()]);
    }
    if let Some(address) = arguments.proxy_api {
        command.extend(["--proxy-api".to_owned(), address.to_string()]);
    }
    if arguments.strict {
        command.push("--strict".to_owned());
    }
    command.extend(arguments.evidence.words());
    if arguments.keep_going {
        command.push("--keep-going".to_owned());
    }
    command.extend(
        edges::secrets::mask_options(&arguments.node_arguments)
            .iter()
            .map(|argument| format!("--node-arg={argument}")),
    );
    Ok(RunOptions {
        engine: arguments.engine,
        folder,
        seed,
        command: super::planted::with_variable(arguments.private_command.clone().unwrap_or(command)),
        node_command: super::node_command()?,
        node_arguments: arguments.node_arguments.clone(),
        toxiproxy: arguments.toxiproxy.clone(),
        proxy_api: arguments.proxy_api,
        keep_data: arguments.keep_data,
        keep_going: arguments.keep_going,
    })
}
