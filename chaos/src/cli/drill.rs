//! `chaos drill`: a scenario for a running cluster, from flags alone.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use edges::secrets::MASK;
use hosts::security::client::SecurityFiles;
use hunt::directory::new_folder_error;
use hunt::flags::RunFlags;
use hunt::selection::{ScenarioSource, SelectedScenario};
use hunt::suite::PlannedRuns;
use record::MANIFEST_FILE;
use reports::ResultArgs;
use scenario::fault::Words;
use scenario::workloads::WorkloadFlags;
use scenario::{Rate, Refusal, Span};
use serde_json::{Value, json};

use super::display::DisplayArgs;
use super::run::RunArgs;
use super::store_args::{DrillAccessArgs, StoreArgs, parse_setting};
use super::{scale_args, session, usage_error};

/// The load before the first command, with which its cost is compared.
const WARM_UP: Duration = Duration::from_secs(5);

const EXAMPLES: &str = "\
Examples:
  # three failovers of Redis with Sentinel
  chaos drill redis://db1,db2,db3 --allow-faults --times 3 -- redis-cli -h db1 -p 26379 sentinel failover main
  # delete the pod of the leader
  chaos drill etcd://10.0.0.1,10.0.0.2,10.0.0.3 --allow-faults -- kubectl delete pod etcd-{leader.ordinal}
  # judge what you do by hand, until Ctrl-C
  chaos drill 'postgres://me@db/shop?sslmode=verify-full' --allow-faults --transactions";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct DrillArgs {
    /// The cluster, as its own tools name it, such as rediss://cache:6379; or my-store.yaml@HOST:PORT.
    #[arg(value_name = "URL")]
    url: String,
    /// The program that makes the fault, with its arguments. No shell sees them.
    ///
    /// {leader.host}, {leader.port} and {leader.ordinal} stand for the current leader, the same with `follower` for another node, and
    /// {env.NAME} for a variable.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
    #[command(flatten)]
    access: DrillAccessArgs,

    /// How often the command runs.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "command", help_heading = "Faults")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1000))]
    times: u32,
    /// How long the load goes on after each fault. The next one also waits until the store serves.
    #[arg(long, value_name = "DURATION", default_value = "20s", value_parser = scale_args::duration, requires = "command", help_heading = "Faults")]
    pause: Span,
    /// A command that undoes the fault, in quotes. It is split into words as by a shell, but no shell runs it.
    #[arg(long, value_name = "COMMAND", requires = "command", help_heading = "Faults")]
    heal: Option<String>,
    /// Time from the fault until --heal.
    #[arg(long = "for", value_name = "DURATION", default_value = "10s", value_parser = scale_args::duration, requires = "heal", help_heading = "Faults")]
    length: Span,
    /// How long each command may take [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = scale_args::duration, requires = "command", help_heading = "Faults")]
    timeout: Option<Span>,
    /// How long to wait for the effect of the command after it has ended [default: 30s].
    #[arg(long, value_name = "DURATION", value_parser = scale_args::duration, requires = "command", help_heading = "Faults")]
    within: Option<Span>,
    /// Without a command: end the load after this time, unless Ctrl-C does so before.
    #[arg(short, long, value_name = "DURATION", default_value = "2h", value_parser = scale_args::duration, conflicts_with = "command", help_heading = "Faults")]
    duration: Span,

    /// Operations per second.
    #[arg(short, long, value_name = "RATE", default_value = "200", value_parser = scale_args::rate, help_heading = "Load and checks")]
    rate: Rate,
    #[command(flatten)]
    workloads: WorkloadFlags,
    /// Demand every check: an anomaly fails the drill even if the manual of the store allows it.
    #[arg(long, help_heading = "Load and checks")]
    strict: bool,
    /// The time in which a write has to succeed after each fault  [default: 60s].
    #[arg(long, value_name = "DURATION", value_parser = scale_args::duration, help_heading = "Load and checks")]
    recovers_within: Option<Span>,
    /// A setting of the client, or one that decides the guarantees, such as synchronous_mode=true; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting, help_heading = "Load and checks")]
    with: Vec<(String, String)>,

    /// Directory of the run [default: target/runs/drill-TIME]
    #[arg(short, long, value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,
    #[command(flatten)]
    show: DisplayArgs,
    /// Print JSON instead of the summary.
    #[arg(long, help_heading = "Output")]
    json: bool,
    #[command(flatten)]
    results: ResultArgs,
}

impl DrillArgs {
    /// The scenario that the flags stand for, without the URL.
    fn scenario(&self) -> Result<String, String> {
        let mut scenario = json!({
            "name": "drill",
            "duration": self.duration,
            "workload": { "rate": self.rate, "fresh_keys": "50%" },
            "checks": {},
        });
        for workload in self.workloads.chosen() {
            scenario["workload"][workload] = json!({});
        }
        if let Some(deadline) = self.recovers_within {
            scenario["checks"]["recovers_within"] = json!(deadline);
        }
        if !self.command.is_empty() {
            let period = self.pause.0 + self.heal.as_ref().map_or(Duration::ZERO, |_| self.length.0);
            scenario["duration"] = json!(Span(WARM_UP + period * self.times));
            scenario["faults"] = json!([{ "command": self.fault(period)? }]);
        }
        Ok(serde_json::to_string_pretty(&scenario).expect("all keys are strings"))
    }

    fn fault(&self, period: Duration) -> Result<Value, String> {
        let mut fault =
            json!({ "run": self.command, "at": Span(WARM_UP), "every": Span(period), "times": self.times });
        if let Some(heal) = &self.heal {
            fault["heal"] = json!(shlex::split(heal).ok_or("error: a quote in --heal is not closed")?);
            fault["for"] = json!(self.length);
        }
        for (field, limit) in [("timeout", self.timeout), ("within", self.within)] {
            if let Some(limit) = limit {
                fault[field] = json!(limit);
            }
        }
        Ok(fault)
    }

    /// The command of the fault and that of `--heal`, as a record has them.
    fn masked_words(&self) -> [Vec<String>; 2] {
        let heal = self.heal.as_deref().and_then(shlex::split).unwrap_or_default();
        [&self.command, &heal].map(|words| Words::without_arguments(words))
    }

    /// Whether the recorded scenario lacks a part of a command, so that it cannot be run.
    fn has_private_words(&self) -> bool {
        self.masked_words().iter().flatten().any(|word| word == MASK)
    }

    /// The command that repeats a drill with a fault, once the user has filled in its masks. It names no file to write.
    fn masked_command(&self) -> Vec<String> {
        let [fault, mut heal] = self.masked_words();
        // `--heal` is split into words again.
        for word in heal.iter_mut().filter(|word| *word != MASK) {
            *word = record::format::command(std::slice::from_ref(word));
        }
        let mut words = vec![hunt::program::name(), "drill".to_owned()];
        // The URL needs no `--target`.
        words.extend(StoreArgs::of_url(self.url.clone(), self.with.clone()).words().into_iter().skip(1));
        words.extend(RunFlags { url_files: self.access.files(), ..RunFlags::default() }.words_of_url_files());
        let switches = self.workloads.chosen().chain(self.strict.then_some("strict"));
        words.extend(switches.chain(["allow-faults"]).map(|name| format!("--{name}")));
        let heals = self.heal.is_some();
        let shown = |span: Option<Span>| span.map(|span| span.to_string());
        for (flag, value) in [
            ("--rate", Some(self.rate.to_string())),
            ("--times", (self.times > 1).then(|| self.times.to_string())),
            ("--pause", shown(Some(self.pause))),
            ("--heal", heals.then(|| heal.join(" "))),
            ("--for", shown(heals.then_some(self.length))),
            ("--timeout", shown(self.timeout)),
            ("--within", shown(self.within)),
            ("--recovers-within", shown(self.recovers_within)),
        ] {
            words.extend(value.into_iter().flat_map(|value| [flag.to_owned(), value]));
        }
        [words, vec!["--".to_owned()], fault].concat()
    }

    /// The options beside the scenario.
    pub(super) fn into_run_arguments(self) -> RunArgs {
        let DrillArgs { url, with, access, strict, out, show, json, results, .. } = self;
        let store = StoreArgs::of_url(url, with);
        RunArgs { store, access, strict, out, show, json, results, ..RunArgs::plain() }
    }
}

pub(super) fn main(drill: DrillArgs) -> ExitCode {
    super::start_logging();
    let text = match drill.scenario() {
        Ok(text) => text,
        Err(error) => return usage_error(error),
    };
    let private_command = drill.has_private_words().then(|| drill.masked_command());
    let mut arguments = RunArgs { private_command, ..drill.into_run_arguments() };
    let mut selected = match arguments.conditions(None, None).select_one("drill", ScenarioSource::Flags(text))
    {
        Ok(selected) => selected,
        Err(error) => return usage_error(error),
    };
    selected.scenario.has_private_commands = true;
    let error =
        obstacle(&arguments, &selected).or_else(|| arguments.out.as_deref().and_then(new_folder_error));
    if let Some(error) = error.or_else(|| arguments.results.open().err()) {
        return usage_error(error);
    }
    let entries = [PlannedRuns::new(selected, None, 1)];
    let result = session::run(&arguments, &arguments.flags(), None, "drill".to_owned(), &entries);
    super::exit_code(result.map(|result| result.outcome))
}

/// An error message if a scenario lacks the consent that it needs, or the flags do not fit its URL.
pub(super) fn obstacle(arguments: &RunArgs, selected: &SelectedScenario) -> Option<String> {
    let SelectedScenario { source, scenario, .. } = selected;
    let is_recorded =
        matches!(source, ScenarioSource::File(path) if path.with_file_name(MANIFEST_FILE).is_file());
    let why = if !scenario.is_drill() {
        match scenario.commands().next().filter(|_| is_recorded && !scenario.has_consent) {
            Some(command) => {
                format!("this recorded run would run `{command}`; to allow its commands, add --allow-faults")
            }
            None if scenario.cluster.url_files == SecurityFiles::default() => return None,
            None => {
                "--token-file and --tls-ca are for a running cluster; name one with --target URL".to_owned()
            }
        }
    } else if !scenario.has_consent {
        Refusal::NoConsent.to_string()
    } else if arguments.toxiproxy.is_some()
        || arguments.proxy_api.is_some()
        || !arguments.node_arguments.is_empty()
    {
        Refusal::UrlWith("--toxiproxy, --proxy-api and --node-arg").to_string()
    } else {
        scenario.cluster.access()?.err()?
    };
    Some(format!("error: {source}: {}", record::format::printable(&why)))
}
