//! `loadgen coordinate`: one run on several agents, recorded like a local one.
//!
//! A record that is not marked as partial contains the whole plan exactly once.

use std::fs;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::SystemTime;

use clap::{ArgGroup, Args};
use engine::clock::{RunClock, nanos};
use engine::run::{LoadConfig, stop_signal};
use engine::run_data::RunData;
use engine::writer::INTERVALS_KEPT_MAX;
use hosts::security::client::Sources;
use record::format::duration;
use record::{EndpointLoad, NodeInfo, RunFolder, drawn_seed, unix_time_ms};
use reports::detail::OperationCollector;
use serde_json::{Value, json};

use super::CommandError;
use super::agent_command::{shared_arguments, shared_run};
use super::agent_hosts::{AgentHosts, check_target, is_own_address};
use super::args::{OutputArgs, RunArgs};
use super::base36::base36;
use super::interrupt::Interrupts;
use super::probing::block_on;
use super::recording::{configuration, create_folder, manifest, write_documents, write_streams};
use super::run_command::{Recorded, check_thresholds, finish_run};
use super::write_errors::WriteErrors;
use crate::agents::{
    ClockOffset, CoordinateError, Coordinated, HostAgents, SharedPlan, SharedRun, coordinate,
};
use crate::threshold;

/// Lower limit of `--interval`: the agents' interval logs have a resolution of one millisecond.
const INTERVAL_MIN_MS: u64 = 10;

const AFTER_HELP: &str = "\
Examples:
  loadgen coordinate --on lab.yaml -- run --endpoints 10.0.0.9:50051 --rate 100k
  loadgen coordinate --agents 10.0.0.1:7070,10.0.0.2:7070 -- \\
    run --endpoints 10.0.0.9:50051 --rate 100k

What lab.yaml can contain:
  ssh: { hosts: [db1, db2] }         machines where `ssh` logs in by itself
  containers: { image: debian:12 }   containers here; --hosts says how many

--on copies this program to the hosts, starts an agent on each, and ends them after the run. --agents needs running ones. Each of n \
agents runs every n-th operation of the plan. The agents must be able to reach the endpoints.

Exit codes are those of `loadgen run`; 5 also if an agent was lost; the record is then partial.";

#[derive(Debug, Args)]
#[command(override_usage = "loadgen coordinate [OPTIONS] --on <FILE> -- <run ARGUMENTS>...")]
#[command(after_help = AFTER_HELP)]
#[command(group(ArgGroup::new("machines").required(true).args(["on", "agents"])))]
pub(super) struct CoordinateArgs {
    /// File with the hosts on which to start agents: the same as for `chaos run --on`.
    #[arg(long, value_name = "FILE")]
    on: Option<PathBuf>,
    /// Number of agents to start with --on [default: one on each SSH host]
    #[arg(long, conflicts_with = "agents", value_name = "N")]
    hosts: Option<NonZeroUsize>,
    /// Running agents, as comma-separated host:port.
    #[arg(long, value_delimiter = ',', value_parser = agent, value_name = "HOST:PORT,…")]
    agents: Vec<String>,
    /// Record individual operations of several agents. Their clocks differ, so the linearizability checker may reject a
    /// correct history if the clock error exceeds the gaps between operations.
    #[arg(long, conflicts_with = "no_history")]
    history: bool,
    #[command(flatten)]
    output: OutputArgs,
    /// `run` and its arguments, without output options.
    #[arg(last = true, required = true, value_name = "run ARGUMENTS")]
    run: Vec<String>,
}

pub(super) fn run(args: &CoordinateArgs) -> Result<u8, CommandError> {
    let arguments = match args.run.split_first() {
        Some((word, rest)) if word == "run" => rest,
        _ => {
            return Err(CommandError::usage(
                "after `--`, write a run for the agents: run --endpoints … --rate …",
            ));
        }
    };
    let run = shared_arguments(arguments).map_err(CommandError::usage)?;
    check_output(&args.output)?;
    let now_ms = unix_time_ms();
    let seed = run.load.seed.unwrap_or_else(drawn_seed);
    let shared = shared_run(&run, &base36(now_ms), seed)?;
    check_password(&shared, &args.agents)?;
    check_intervals(&shared.load)?;
    check_thresholds(&args.output, &shared.load, None)?;
    let hosts = match &args.on {
        Some(file) => {
            check_target(&shared)?;
            Some(AgentHosts::load(file, args.hosts.map(NonZeroUsize::get))?)
        }
        None => None,
    };
    let plan = SharedPlan {
        // Hosts have names as soon as they are prepared.
        agents: args.agents.clone(),
        run: shared,
        history: match hosts.as_ref().map_or(args.agents.len(), AgentHosts::count) {
            1 => !args.output.no_history,
            _ => args.history,
        },
    };
    block_on(measure(args, &run, plan, hosts.as_ref(), now_ms))
}

fn agent(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("it is empty; remove the extra comma"),
        address if address.contains(char::is_whitespace) => Err("separate agents by commas"),
        address if address.contains('@') => Err("agents have no login; write host:port"),
        address => Ok(address.to_owned()),
    }
}

/// A password that is not given as a file is sent to the agents, and the connections of `--agents` are not encrypted.
fn check_password(run: &SharedRun, agents: &[String]) -> Result<(), CommandError> {
    let has_password = Sources::from(run.client.security.clone()).password.is_some();
    match agents.iter().find(|agent| !is_own_address(agent)) {
        Some(agent) if has_password => Err(CommandError::usage(format!(
            "the password would travel unencrypted to agent {agent}: put it into a file on each machine, and name that with \
             --token-file; or start the agents with --on"
        ))),
        _ => Ok(()),
    }
}

/// Rejects intervals that are too short or too many to merge.
fn check_intervals(load: &LoadConfig) -> Result<(), CommandError> {
    if load.interval.as_millis() < u128::from(INTERVAL_MIN_MS) {
        return Err(CommandError::usage(format!(
            "--interval must be at least {INTERVAL_MIN_MS}ms with agents: their logs have millisecond resolution"
        )));
    }
    let intervals_max = INTERVALS_KEPT_MAX as f64;
    if load.duration.as_secs_f64() / load.interval.as_secs_f64() > intervals_max {
        Err(CommandError::usage(format!(
            "this run exceeds the limit of {INTERVALS_KEPT_MAX} intervals per agent: use an --interval of at \
             least {:.0}s",
            (load.duration.as_secs_f64() / intervals_max).ceil()
        )))
    } else {
        Ok(())
    }
}

/// Rejects options that need measurements during the run.
fn check_output(output: &OutputArgs) -> Result<(), CommandError> {
    let aborts = output.threshold.iter().any(|t| t.abort.is_some());
    let refused = [
        (output.stream, "--stream"),
        (output.prometheus.is_some(), "--prometheus"),
        (aborts, "`abort` in --threshold"),
    ];
    match refused.into_iter().find(|(given, _)| *given) {
        Some((_, name)) => Err(CommandError::usage(format!(
            "{name} needs measurements during the run, but agents send theirs at the end: leave it out"
        ))),
        None => Ok(()),
    }
}

async fn measure(
    args: &CoordinateArgs,
    run: &RunArgs,
    mut plan: SharedPlan,
    hosts: Option<&AgentHosts>,
    now_ms: u64,
) -> Result<u8, CommandError> {
    let folder = create_folder(&args.output, now_ms)?;
    let (started, coordinated) = match run_plan(&mut plan, hosts, args.output.quiet).await {
        Ok(coordinated) => coordinated,
        Err(error) => {
            // Nothing was measured. This removes the directory only if it is empty.
            let _ = fs::remove_dir(folder.path());
            return Err(error);
        }
    };
    if !args.output.quiet {
        edges::streams::say(agent_lines(&coordinated).trim_end());
    }
    let clock_info = clock_info(&plan, &coordinated);
    let lost = coordinated.lost.clone();
    let Some(mut data) = merge(coordinated, &plan.run.load) else {
        let _ = fs::remove_dir(folder.path());
        let reason = lost.map_or_else(|| "no agent sent a result".to_owned(), |lost| lost.to_string());
        return Err(CommandError::environment(format!("{reason}; there is nothing to record")));
    };
    data.latencies.start = started;
    let load = &plan.run.load;
    // Only the agents know which nodes answered.
    let configuration = configuration(&run.target, &plan.run.target, load, plan.history, None);
    let (name, nodes) = (&args.output.name, nodes(&data));
    let mut manifest = manifest(name, load, configuration, nodes, folder.path(), now_ms);
    manifest.configuration["agents"] = clock_info;
    manifest.duration = data.last_operation_end;
    manifest.partial = data.stopped || lost.is_some();
    data.manifest = Some(manifest);
    data.load.thresholds = threshold::results(&args.output.threshold, &data);
    reports::cli::mark_latest_in_default_root(folder.path());
    let mut recorded = record(folder, data, plan.history);
    recorded.failure = lost.map(|lost| {
        let folder = recorded.folder.path().display();
        format!("{lost}; the other agents were stopped, and {folder} is a partial record")
    });
    recorded.conclude(&args.output);
    Ok(finish_run(&args.output, &mut recorded))
}

/// Runs the plan, and returns when its clock was started. With `hosts`, their agents are started first, and become the plan's agents.
async fn run_plan(
    plan: &mut SharedPlan,
    hosts: Option<&AgentHosts>,
    quiet: bool,
) -> Result<(SystemTime, Coordinated), CommandError> {
    let interrupts = Interrupts::listen()?;
    let agents = match hosts {
        Some(hosts) => Some(start_agents(hosts, quiet, &interrupts).await?),
        None => None,
    };
    let (clock, started) = (RunClock::start(), SystemTime::now());
    let stop = stop_signal(interrupts.stop());
    let coordinated = match agents {
        Some(agents) => {
            plan.agents = agents.names();
            agents.coordinate(plan, clock, stop).await
        }
        None => coordinate(plan, clock, stop).await,
    };
    Ok((started, coordinated.map_err(coordinate_error)?))
}

async fn start_agents(
    hosts: &AgentHosts,
    quiet: bool,
    interrupts: &Interrupts,
) -> Result<HostAgents, CommandError> {
    let pipes = tokio::select! {
        pipes = hosts.prepare(quiet) => pipes?,
        () = stop_signal(interrupts.stop()) => return Err(coordinate_error(CoordinateError::Interrupted)),
    };
    let agents = HostAgents::start(pipes, stop_signal(interrupts.stop())).await;
    agents.map_err(coordinate_error)
}

/// Merges the results of the agents; `None` if there are none.
fn merge(coordinated: Coordinated, load: &LoadConfig) -> Option<RunData> {
    let parts = coordinated.agents.into_iter();
    let parts = parts.filter_map(|(agent, _, result)| Some((agent, result?)));
    RunData::of(parts.collect(), nanos(load.interval), load.lateness_limit)
}

fn record(folder: RunFolder, data: RunData, with_history: bool) -> Recorded {
    let write_errors = WriteErrors::default();
    write_documents(&folder, &data, &write_errors);
    write_streams(&folder, &data, with_history, &write_errors);
    let mut operations = OperationCollector::default();
    let drawn = data.history.iter().filter(|_| with_history);
    drawn.for_each(|event| operations.event(event));
    Recorded {
        has_left_keys: false,
        failure: None,
        folder,
        data,
        operations: operations.finish(),
        write_errors,
    }
}

fn nodes(data: &RunData) -> Vec<NodeInfo> {
    let node = |endpoint: &EndpointLoad| NodeInfo {
        id: endpoint.node.clone().unwrap_or_else(|| endpoint.endpoint.clone()),
        endpoint: endpoint.endpoint.clone(),
    };
    data.load.endpoints.iter().map(node).collect()
}

/// The agents and their clocks, for the manifest.
fn clock_info(plan: &SharedPlan, coordinated: &Coordinated) -> Value {
    let each = coordinated.agents.iter().map(|(agent, clock, result)| {
        json!({
            "address": agent,
            "clock_offset": clock.offset,
            "clock_error": clock.error,
            "lost": result.is_none(),
            "cpu": result.as_ref().and_then(|result| result.load.client_cpu),
        })
    });
    let errors = coordinated.agents.iter().map(|(_, clock, _)| clock.error);
    // Two clocks may be off in opposite directions.
    let clock_difference_max = 2 * errors.max().unwrap_or(0);
    let mut agents = json!({
        "each": each.collect::<Vec<_>>(),
        "begins": coordinated.begins,
        "clocks_apart_at_most": clock_difference_max,
    });
    if plan.history && coordinated.agents.len() > 1 {
        agents["history"] = json!(format!(
            "The timestamps of this history come from several clocks that may differ by {}. Findings of the linearizability \
             checker hold only for operations that are further apart.",
            duration(clock_difference_max)
        ));
    }
    agents
}

fn agent_lines(coordinated: &Coordinated) -> String {
    let line = |(agent, clock, result): &(String, ClockOffset, Option<RunData>)| {
        // The offset says nothing about the machine: each clock starts with its process.
        let clock = format!("clock aligned to within {}", duration(clock.error));
        let Some(result) = result else {
            return format!("agent {agent}: {clock}; lost\n");
        };
        let cores = result.load.client_cores();
        let cpu = cores.map_or_else(String::new, |cores| format!(", {:.0} % of a core", cores * 100.0));
        let late = result.load.lag.as_ref().and_then(|lag| lag.pacer.p99);
        let late = late.map_or_else(String::new, |p99| format!(", scheduler delay p99 {}", duration(p99)));
        format!(
            "agent {agent}: {clock}; {}{cpu}{late}\n",
            record::format::count(result.load.planned, "operation")
        )
    };
    coordinated.agents.iter().map(line).collect()
}

fn coordinate_error(error: CoordinateError) -> CommandError {
    match error {
        CoordinateError::Agents(_) | CoordinateError::Refused { wrong_order: true, .. } => {
            CommandError::usage(error)
        }
        CoordinateError::Interrupted => CommandError::new(super::INTERRUPTED, error),
        CoordinateError::Unreachable { .. }
        | CoordinateError::Refused { .. }
        | CoordinateError::NotStarted { .. }
        | CoordinateError::Lost(_) => CommandError::environment(error),
    }
}
