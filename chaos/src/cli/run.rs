//! `chaos run`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Parser};
use hosts::place::Inventory;
use hunt::directory::new_folder_error;
use hunt::flags::RunFlags;
use hunt::scheduler::Jobs;
use hunt::selection::{Conditions, select_scenarios, suite_name};
use hunt::suite::PlannedRuns;
use reports::ResultArgs;
use runner::{Engine, SCENARIO_FILE};
use scenario::{RunOption, Store};

use super::display::DisplayArgs;
use super::evidence::EvidenceArgs;
use super::scale_args::ScaleArgs;
use super::store_args::{DrillAccessArgs, StoreArgs, UpgradeArgs};
use super::{Cli, Command, drill, gallery, print_stderr, session, sweep, usage_error};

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
  # ten simulated runs, each with other faults
  chaos run --engine sim random-mix --repeat 10";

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
    #[arg(long, group = "counting", hide = true)]
    pub(super) count_only: bool,

    /// The earlier spelling of `--repeat N --count-only`.
    #[arg(long, value_name = "N", conflicts_with = "repeat", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(group = "counting", hide = true)]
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
    #[arg(long, conflicts_with_all = ["engine", "toxiproxy", "with", "evidence"], hide = true)]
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
    fn parse(command: &[String]) -> Option<RunArgs> {
        match Cli::try_parse_from(command).ok()?.command {
            Command::Run(arguments) => Some(arguments),
            Command::Drill(drill) => Some(drill.into_run_arguments()),
            _ => None,
        }
    }

    /// The options of a run that was given none.
    pub(super) fn plain() -> RunArgs {
        RunArgs::parse(&["chaos", "run", SCENARIO_FILE].map(str::to_owned))
            .expect("a scenario is all that `chaos run` needs")
    }

    pub(super) fn flags(&self) -> RunFlags {
        RunFlags {
            store_words: [self.store.words(), self.upgrade.words()].concat(),
            engine: self.engine,
            url_files: self.access.files(),
            allow_faults: self.access.allow_faults,
            scale: self.scale.scale(),
            on: self.on.clone(),
            toxiproxy: self.toxiproxy.clone(),
            proxy_api: self.proxy_api,
            strict: self.strict,
            evidence: self.evidence.level,
            keep_going: self.keep_going,
            keep_data: self.keep_data,
            node_arguments: self.node_arguments.clone(),
            private_command: self.private_command.clone(),
        }
    }

    /// What the scenarios are to run on, with the store and the place that the options name.
    pub(super) fn conditions<'a>(
        &'a self,
        store: Option<&'a Store>,
        place: Option<&'a Inventory>,
    ) -> Conditions<'a> {
        Conditions {
            url: self.store.url(),
            settings: &self.store.with,
            upgrade: self.upgrade.release(),
            ..Conditions::of(&self.flags(), store, place)
        }
    }

    fn load_place(&self) -> Result<Option<Inventory>, String> {
        let others = [
            self.counted_runs().map(|_| RunOption::Seeds),
            self.results.is_set().then_some(RunOption::ResultFiles),
        ];
        self.flags().load_place(&Vec::from_iter(others.into_iter().flatten()))
    }

    /// The number of runs of each scenario, if their verdicts are only counted.
    fn counted_runs(&self) -> Option<u64> {
        self.seeds.or(self.count_only.then_some(self.repeat.into()))
    }
}

/// The flags of a recorded command line.
pub(super) fn parse_flags(command: &[String]) -> Option<RunFlags> {
    RunArgs::parse(command).map(|arguments| arguments.flags())
}

pub(super) fn main(mut arguments: RunArgs) -> ExitCode {
    super::start_logging();
    if arguments.repeat > RECORDED_RUNS_MAX && !arguments.count_only {
        return usage_error(format!(
            "error: --repeat records at most {RECORDED_RUNS_MAX} runs; for more, use --engine sim --count-only, or `chaos hunt`"
        ));
    }
    let flags = arguments.flags();
    let is_local = flags.is_local() && arguments.store.url().is_none();
    if !is_local && arguments.jobs.is_some_and(|jobs| jobs != Jobs::ONE) {
        return usage_error(
            "error: a URL, --on, --toxiproxy and --proxy-api serve one run at a time; leave --jobs out",
        );
    }
    // Checks everything before the first run, so that an error in the last file does not waste the time of the
    // others.
    let (place, store) = match (
        arguments.load_place(),
        if arguments.gallery { arguments.store.store() } else { arguments.store.store_unless_url() },
    ) {
        (Ok(place), Ok(store)) => (place, store),
        (Err(error), _) | (_, Err(error)) => return usage_error(error),
    };
    let conditions = arguments.conditions(store.as_ref(), place.as_ref());
    let (selected, mut errors) = if arguments.gallery {
        (Vec::new(), hunt::gallery::name_errors(arguments.store.named(), &arguments.scenarios))
    } else {
        select_scenarios(&arguments.scenarios, &conditions, &print_stderr)
    };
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
    let entries =
        selected.into_iter().map(|selected| PlannedRuns::new(selected, arguments.seed, arguments.repeat));
    let result = session::run(&arguments, &flags, place.as_ref(), name, &Vec::from_iter(entries));
    super::exit_code(result.map(|result| result.outcome))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn parse(arguments: &[&str]) -> Result<RunArgs, clap::Error> {
        let command = ["chaos", "run"].iter().chain(arguments);
        match Cli::try_parse_from(command)?.command {
            Command::Run(arguments) => Ok(arguments),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn only_real_processes_run_elsewhere() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("lab.yaml");
        std::fs::write(&file, "ssh: { hosts: [db1, db2] }").unwrap();
        let on = ["leader-kill", "--on", file.to_str().unwrap()];
        assert!(parse(&on).unwrap().load_place().unwrap().is_some());
        assert!(parse(&on[..1]).unwrap().load_place().unwrap().is_none());
        let simulated = parse(&[&on[..], &["--engine", "sim"]].concat()).unwrap();
        let error = simulated.load_place().unwrap_err();
        assert!(error.contains("--on is not possible with --engine sim"), "{error}");
    }

    #[test]
    fn a_sweep_writes_no_result_files() {
        let junit = ["leader-kill", "--engine", "sim", "--junit", "junit.xml"];
        assert!(parse(&junit).unwrap().load_place().is_ok());
        let sweep = parse(&[&junit[..], &["--seeds", "2"]].concat()).unwrap();
        assert_eq!(
            sweep.load_place().unwrap_err(),
            "error: --junit and --summary do not support --count-only or --seeds; use --repeat alone"
        );
    }

    #[test]
    fn an_external_cluster_gets_no_arguments() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("lab.yaml");
        std::fs::write(&file, "ssh: { hosts: [db1], running: {} }").unwrap();
        let on = ["leader-kill", "--on", file.to_str().unwrap()];
        assert!(parse(&on).unwrap().load_place().is_ok());
        let with_argument = parse(&[&on[..], &["--node-arg=--quiet"]].concat()).unwrap();
        let error = with_argument.load_place().unwrap_err();
        assert!(error.starts_with("error: --node-arg has no effect"), "{error}");
    }

    #[test]
    fn the_command_that_repeats_a_run_names_the_file() {
        let arguments = parse(&["leader-kill", "--on", "lab.yaml"]).unwrap();
        let command = arguments.flags().command("leader-kill", 7);
        assert_eq!(parse_flags(&command).unwrap().on.as_deref(), Some(Path::new("lab.yaml")), "{command:?}");
        assert_eq!(RunArgs::parse(&command).unwrap().seed, Some(7));
    }

    #[test]
    fn a_recorded_command_has_every_flag_that_affects_its_run() {
        let given = "leader-kill --seed 7 --engine sim --target etcd --with a=b --upgrade-to new --token-file token \
                     --tls-ca ca --tls-cert cert --tls-key key --allow-faults --nodes 5 --toxiproxy http://proxy --strict \
                     --evidence service --keep-going --node-arg=--quiet";
        let given = Vec::from_iter(given.split(' '));
        assert_eq!(parse(&given).unwrap().flags().command("leader-kill", 7)[2..], given);
    }

    #[test]
    fn options_that_need_this_machine_are_refused() {
        for other in [&["--toxiproxy=localhost"][..], &["--proxy-api=127.0.0.1:0"], &["--seeds=5"]] {
            let arguments = [&["leader-kill", "--on", "lab.yaml"][..], other].concat();
            assert!(parse(&arguments).is_err(), "{other:?}");
        }
        assert!(parse(&["--gallery", "--on", "lab.yaml"]).is_err());
    }
}
