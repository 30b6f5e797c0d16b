//! `loadgen run`: one measured run, from its directory to its summary.

use std::fs;
use std::num::NonZeroU64;
use std::path::PathBuf;

use engine::clock::{RunClock, nanos};
use engine::run::{self, LoadConfig, LoadError, Progress};
use engine::run_data::RunData;
use engine::writer::Outputs;
use reports::detail::{Detail, Operations};
use reports::record::{
    LoadVerdict, LoopKind, Machine, Measure, REPORT_FILE, RunFolder, ThresholdResult, drawn_seed,
    unix_time_ms,
};
use tokio::sync::oneshot;

use super::args::{FailOn, OutputArgs, RunArgs};
use super::base36::base36;
use super::interrupt::first_interrupt;
use super::monitor::Monitor;
use super::probing::block_on;
use super::recording::{configuration, create_folder, manifest, nodes, outputs, write_documents};
use super::tally::Tally;
use super::write_errors::WriteErrors;
use super::{
    ABORTED, CORRUPTION, CommandError, ENVIRONMENT, INTERRUPTED, INVALID, THRESHOLD, USAGE, cleanup_command,
    session, summary,
};
use crate::export::ndjson;
use crate::preflight::Work;
use crate::sampling::{Sampler, bottleneck_of};
use crate::screen::{Display, DisplayMode, DisplayPreferences, TerminalEnvironment};
use crate::session::Session;
use crate::threshold::{self, PlanCheck, Threshold};
use crate::verdict;
use crate::workload::Workload;

pub(super) fn run(args: &RunArgs) -> Result<u8, CommandError> {
    let now_ms = unix_time_ms();
    let config = config(args, now_ms)?;
    if let Some(warning) = too_thin(&config, args.load.operations) {
        edges::say!("warning: {warning}");
    }
    block_on(async {
        let stop = first_interrupt()?;
        if args.load.until_stopped && !args.output.quiet {
            edges::say!("the load runs until Ctrl-C or SIGTERM");
        }
        let mut recorded = measure(args, config, now_ms, stop).await?;
        finish_run(&args.output, &mut recorded)
    })
}

/// `now_ms` names the run.
pub(super) fn config(args: &RunArgs, now_ms: u64) -> Result<LoadConfig, CommandError> {
    let seed = args.load.seed.unwrap_or_else(drawn_seed);
    let config = load_config(args, &base36(now_ms), seed)?;
    check_thresholds(&args.output, &config, args.load.operations)?;
    if args.load.until_stopped
        && args
            .output
            .threshold
            .iter()
            .any(|threshold| threshold.over.is_some())
    {
        return Err(CommandError::usage(
            "a threshold with `over` needs a --duration: without an end, the intervals of a run are merged beyond any window",
        ));
    }
    if args.cleanup {
        cleanup_command::check_target(&args.target)?;
    }
    Ok(config)
}

/// Rejects thresholds that can never be evaluated, or never abort, with this configuration.
pub(super) fn check_thresholds(
    output: &OutputArgs,
    config: &LoadConfig,
    operations: Option<NonZeroU64>,
) -> Result<(), CommandError> {
    let phases = config
        .arrivals
        .phases(config.warmup + config.duration)
        .into_iter();
    let measured = phases.filter(|(_, _, end)| *end > nanos(config.warmup));
    let plan_check = PlanCheck {
        open_loop: config.arrivals.is_open(),
        phases: measured.map(|(name, _, _)| name).collect(),
        interval: config.interval,
        mix: config.workload.mix.clone(),
        planned: None,
    };
    let objection = output.threshold.iter().find_map(|threshold| {
        let planned = at_most(planned_operations(config, Some(threshold)), operations);
        let plan_check = PlanCheck {
            planned,
            ..plan_check.clone()
        };
        plan_check.rejection_reason(threshold)
    });
    objection.map_or(Ok(()), |objection| Err(CommandError::usage(objection)))
}

/// Expected number of measured operations, or of those that a threshold covers; with `over`, the most that every window can
/// have. `None` in a closed loop.
fn planned_operations(config: &LoadConfig, threshold: Option<&Threshold>) -> Option<f64> {
    let (warmup, end) = (nanos(config.warmup), config.warmup + config.duration);
    let phase = threshold.and_then(|threshold| threshold.selector.phase.as_ref());
    let mut phases = config.arrivals.phases(end).into_iter();
    let phase = phases.find(|(name, ..)| Some(name) == phase);
    let (start, end) = phase.map_or((warmup, nanos(end)), |(_, start, end)| (start.max(warmup), end));
    let planned = config.arrivals.operations_between(start, end)?;
    let window = threshold.and_then(|threshold| threshold.over);
    // A short remainder at the end is not a window, so the full windows may have all operations.
    let windows = window.map_or(1, |window| end.saturating_sub(start) / nanos(window).max(1));
    Some(planned / windows.max(1) as f64)
}

/// The planned operations, within the limit of `--operations`.
fn at_most(planned: Option<f64>, operations: Option<NonZeroU64>) -> Option<f64> {
    let limit = operations.map(|operations| operations.get() as f64);
    planned.into_iter().chain(limit).reduce(f64::min)
}

/// The warning if the plan has too few operations for a valid result.
fn too_thin(config: &LoadConfig, operations: Option<NonZeroU64>) -> Option<String> {
    if let Some(operations) = operations.filter(|operations| operations.get() < verdict::OK_MIN) {
        return Some(format!(
            "--operations {operations} is too few for a valid result, which needs {}",
            verdict::OK_MIN
        ));
    }
    let planned = planned_operations(config, None)?;
    // Allows for the random variation of the number of operations.
    (planned + 4.0 * planned.sqrt() < verdict::OK_MIN as f64).then(|| {
        format!(
            "only about {planned:.0} operations are planned, but a valid result needs {}: use a longer run, or a higher rate",
            verdict::OK_MIN
        )
    })
}

/// `name` is unique to the run and becomes part of its keys and values.
pub(super) fn load_config(args: &RunArgs, name: &str, seed: u64) -> Result<LoadConfig, CommandError> {
    let arrivals = args
        .pace
        .arrivals(args.load.max_in_flight)
        .map_err(CommandError::usage)?;
    let duration = args.load.duration(&arrivals).map_err(CommandError::usage)?;
    let config = LoadConfig {
        workload: args.work.workload(name),
        preload: args.work.preload(),
        arrivals,
        duration,
        warmup: args.load.warmup,
        drain: args.load.drain,
        timeout: args.load.timeout,
        max_in_flight: args.load.in_flight().map_err(CommandError::usage)?,
        interval: args.load.interval,
        overflow: args.load.overflow(),
        catch_up: args.load.catch_up,
        seed,
        client_cores: Some(1),
        ..LoadConfig::default()
    };
    run::check(&config).map_err(CommandError::usage)?;
    Workload::new(config.workload.clone(), config.seed).map_err(CommandError::usage)?;
    Ok(config)
}

/// A completed run and its record.
pub(super) struct Recorded {
    pub(super) folder: RunFolder,
    pub(super) data: RunData,
    /// Individual operations for the report, if the history is on.
    pub(super) operations: Option<Operations>,
    /// Parts of the record that could not be written.
    pub(super) write_errors: WriteErrors,
    /// Whether keys are left in spite of `--cleanup`. The error has been reported.
    pub(super) has_left_keys: bool,
}

/// Starts the cluster if necessary, measures, records, and stops the cluster.
pub(super) async fn measure(
    args: &RunArgs,
    config: LoadConfig,
    now_ms: u64,
    stop: oneshot::Receiver<()>,
) -> Result<Recorded, CommandError> {
    // Start the monitor first, because its port may be taken.
    let monitor = Monitor::start(args, &config).await?;
    let folder = create_folder(&args.output, now_ms)?;
    let session = match session::open(&args.target, args.load.timeout, &Work::of(&config)).await {
        Ok(session) => session,
        Err(error) => {
            // Nothing was measured. This removes the directory only if it is empty.
            let _ = fs::remove_dir(folder.path());
            return Err(error);
        }
    };
    // A managed cluster is removed with its keys.
    let to_clean =
        (args.cleanup && session.data_dir().is_none()).then(|| (config.clone(), folder.path().to_owned()));
    let recorded = record(args, config, now_ms, folder, &session, monitor, stop).await;
    let closed = session.close().await;
    let mut has_left_keys = false;
    // A run that has failed may have written keys too, unless it was refused.
    if let Some((config, folder)) =
        to_clean.filter(|_| !recorded.as_ref().is_err_and(|error| error.code == USAGE))
    {
        let data = recorded.as_ref().ok().map(|recorded| &recorded.data);
        if let Some(failure) = cleanup_command::after_run(args, config, data, &folder).await {
            edges::say!("error: {failure}");
            has_left_keys = true;
        }
    }
    let recorded = Recorded {
        has_left_keys,
        ..recorded?
    };
    // A failure to stop the cluster must not lose the results either.
    recorded.write_errors.ok_or_note(closed);
    Ok(recorded)
}

async fn record(
    args: &RunArgs,
    config: LoadConfig,
    now_ms: u64,
    folder: RunFolder,
    session: &Session,
    monitor: Monitor,
    stop: oneshot::Receiver<()>,
) -> Result<Recorded, CommandError> {
    let disk = session.data_dir().unwrap_or(folder.path());
    let (nodes_then, target) = (nodes(&session.client), session.description());
    let name = &args.output.name;
    let (history, unreachable) = (!args.output.no_history, Some(session.unreachable));
    let mut configuration = configuration(&args.target, &target, &config, history, unreachable);
    configuration["store"] = session.label(&args.target.node_arguments);
    if let Some(operations) = args.load.operations {
        configuration["operations"] = operations.get().into();
    }
    let mut manifest = manifest(name, &config, configuration, nodes_then, disk, now_ms);
    folder.write_manifest(&manifest)?;
    reports::cli::mark_latest_in_default_root(folder.path());
    let write_errors = WriteErrors::default();
    let (outputs, operations) = outputs(&folder, &args.output, monitor.sink(), &write_errors)?;
    if args.output.stream {
        edges::streams::print(ndjson::start(&manifest));
    }
    let (data, sampler) = load(args, config, session, outputs, &monitor, stop).await?;
    manifest.duration = data.last_operation_end;
    manifest.partial = data.stopped || args.load.until_stopped && data.aborted.is_some();
    manifest.nodes = nodes(&session.client);
    let mut data = with_resources(data, sampler, &manifest.machine);
    data.manifest = Some(manifest);
    let mut data = engine::set_verdict(data);
    data.load.thresholds = threshold::results(&args.output.threshold, &data);
    let bottleneck = bottleneck_of(&data);
    if let Some(resources) = &mut data.resources {
        resources.bottleneck = bottleneck;
    }
    write_documents(&folder, &data, &write_errors);
    if args.output.stream {
        edges::streams::print(ndjson::end(&data.load));
    }
    Ok(Recorded {
        folder,
        data,
        operations: operations.try_recv().ok(),
        write_errors,
        has_left_keys: false,
    })
}

/// Adds the samples, which also show whether the generator was the limit.
fn with_resources(data: RunData, sampler: Option<Sampler>, machine: &Machine) -> RunData {
    let Some(sampler) = sampler else {
        return data;
    };
    let (mut resources, local) = sampler.finish_with_local(data.load.counts.ok + data.warmup.ok);
    resources.set_probe(machine);
    RunData {
        resources: Some(resources),
        ..engine::check_generator(data, &local)
    }
}

/// Runs the load and shows its progress.
async fn load(
    args: &RunArgs,
    config: LoadConfig,
    session: &Session,
    outputs: Outputs,
    monitor: &Monitor,
    stop: oneshot::Receiver<()>,
) -> Result<(RunData, Option<Sampler>), CommandError> {
    let output = &args.output;
    let options = DisplayPreferences {
        screen: output.screen,
        color: output.color,
        quiet: output.quiet,
        json: output.json || output.stream,
    };
    let measure = Measure::main(config.arrivals.is_open());
    let clock = RunClock::start();
    let sampler = sampler(args, session, clock).await;
    let mode = DisplayMode::choose(options, TerminalEnvironment::detect());
    let mut display = Display::new(mode, config.warmup + config.duration);
    let mut number = 0;
    let mut on_progress = |progress: &Progress| {
        display.show(progress);
        monitor.update(progress);
        for interval in progress.closed.iter().filter(|_| output.stream) {
            edges::streams::print(ndjson::line(interval, number, measure));
            number += 1;
        }
    };
    let (client, stopped) = (session.client.clone(), monitor.stopped(stop));
    let sampled = sampler.as_ref();
    let load = run::LimitedLoad {
        config,
        operations_max: args.load.operations,
        ends_at_stop: args.load.until_stopped,
    };
    let measuring = run::measure(load, client, clock, outputs, sampled, &mut on_progress, stopped);
    // Boxed, because the future holds the whole driver.
    let measured = Box::pin(measuring).await;
    display.finish();
    let mut data = measured.map_err(load_error)?;
    data.aborted = data.aborted.or_else(|| monitor.reason());
    let planned = data.load.planned;
    if let Some(operations) = args
        .load
        .operations
        .filter(|wanted| planned < wanted.get() && !data.stopped)
    {
        edges::say!("note: the run reached its time limit first, after {planned} of {operations} operations");
    }
    Ok((data, sampler))
}

/// Samples client and servers, if enabled. A sampler that cannot start only costs a warning.
async fn sampler(args: &RunArgs, session: &Session, clock: RunClock) -> Option<Sampler> {
    if args.output.no_sampling {
        return None;
    }
    let (processes, period) = (session.sampled_processes(), args.output.sampling);
    let started = Sampler::start_on_blocking_thread(move || Sampler::start(processes(), clock, period)).await;
    started
        .inspect_err(|error| {
            edges::say!("warning: CPU, memory and disk are not sampled: {error}");
        })
        .ok()
}

/// Writes the report, prints the summary and returns the exit code. Findings decide the code even if parts of the
/// record could not be written.
pub(super) fn finish_run(output: &OutputArgs, recorded: &mut Recorded) -> Result<u8, CommandError> {
    let Recorded {
        folder,
        data,
        operations,
        write_errors,
        has_left_keys,
    } = recorded;
    let run = data.record(folder);
    let page: Option<PathBuf> = if output.no_report {
        None
    } else {
        let closed = data.load.kind == LoopKind::Closed;
        let detail = Detail::of(&data.latencies, closed, operations.take());
        write_errors.ok_or_note(folder.write_file(REPORT_FILE, reports::render(&run, &detail).as_bytes()))
    };
    let finished = summary::RunSummary {
        run: &run,
        data,
        folder: folder.path(),
        page: page.as_deref(),
    };
    if output.json {
        edges::streams::print(format!("{:#}\n", summary::json(&finished)));
    } else if !output.stream {
        edges::streams::print_coloured(summary::text(&finished, output.verbose, output.color));
    }
    let failed = |result: &ThresholdResult| result.verdict.counts_as_failure(output.strict);
    let findings = Findings {
        integrity_errors: data.load.integrity_errors,
        aborted: data.aborted.is_some(),
        stopped: data.stopped,
        verdict: &data.load.verdict,
        threshold_failed: data.load.thresholds.iter().any(failed),
    };
    let code = Tally::of(&data.load).exit_code("the run", exit_code(&findings, &output.fail_on));
    match (code, write_errors.result(folder.path())) {
        (0, Ok(())) if *has_left_keys => Ok(ENVIRONMENT),
        (code, Ok(())) => Ok(code),
        (0, Err(error)) => Err(error),
        (code, Err(error)) => {
            edges::say!("error: {error}");
            Ok(code)
        }
    }
}

struct Findings<'a> {
    integrity_errors: u64,
    aborted: bool,
    stopped: bool,
    verdict: &'a LoadVerdict,
    threshold_failed: bool,
}

fn exit_code(findings: &Findings<'_>, fail_on: &[FailOn]) -> u8 {
    let named = FailOn::of(findings.verdict);
    if findings.integrity_errors > 0 {
        // Corruption counts, however short the run was.
        CORRUPTION
    } else if findings.aborted {
        ABORTED
    } else if findings.stopped {
        INTERRUPTED
    } else if named.is_some_and(|named| fail_on.contains(&named)) {
        // Thresholds mean nothing if the run is not valid.
        INVALID
    } else if findings.threshold_failed {
        THRESHOLD
    } else {
        0
    }
}

pub(super) fn load_error(error: LoadError) -> CommandError {
    match error {
        LoadError::StoppedEarly => CommandError::new(INTERRUPTED, error),
        LoadError::Workload(_)
        | LoadError::Zero { .. }
        | LoadError::OnlyWarmUp
        | LoadError::TooLong { .. }
        | LoadError::ShortInterval(_)
        | LoadError::SlowCatchUp(_)
        | LoadError::EmptyShare { .. }
        | LoadError::SharedInserts
        | LoadError::Unsupported { .. } => CommandError::usage(error),
        LoadError::Preload(_) | LoadError::Thread { .. } | LoadError::Output(_) | LoadError::OutputBehind => {
            CommandError::environment(error)
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::time::Duration;

    use super::*;
    use crate::schedule::{Arrivals, Spacing, parse_stages};

    #[test]
    fn a_window_may_have_all_operations_although_it_is_shorter_than_the_run() {
        let config = LoadConfig {
            arrivals: Arrivals::Stages {
                stages: parse_stages("10s@100,4s@0").unwrap(),
                spacing: Spacing::Constant,
            },
            duration: Duration::from_secs(14),
            ..LoadConfig::default()
        };
        for (text, planned) in [
            ("response:p99<1s", 1000.0),
            ("response:p99<1s over 10s", 1000.0),
            ("response:p99<1s over 20s", 1000.0),
            ("response:p99<1s over 7s", 500.0),
            ("response{phase=stage-1}:p99<1s over 2s", 200.0),
        ] {
            let threshold: Threshold = text.parse().unwrap();
            assert_eq!(
                planned_operations(&config, Some(&threshold)),
                Some(planned),
                "{text}"
            );
        }
    }

    #[test]
    fn the_worst_finding_decides_the_exit_code() {
        let bound = LoadVerdict::GeneratorBound("late".into());
        let thin = LoadVerdict::TooThin("few".into());
        let gate = [FailOn::GeneratorBound];
        let code = |integrity_errors, aborted, stopped, verdict, threshold_failed, fail_on: &[FailOn]| {
            let findings = Findings {
                integrity_errors,
                aborted,
                stopped,
                verdict,
                threshold_failed,
            };
            exit_code(&findings, fail_on)
        };
        assert_eq!(code(0, false, false, &LoadVerdict::Valid, false, &gate), 0);
        let overloaded = LoadVerdict::Overloaded("slow".into());
        assert_eq!(code(0, false, false, &overloaded, false, &gate), 0);
        assert_eq!(code(0, false, false, &thin, false, &gate), 0);
        assert_eq!(code(0, false, false, &thin, false, &[FailOn::TooThin]), 98);
        assert_eq!(code(0, false, false, &bound, false, &[]), 0);
        assert_eq!(code(0, false, false, &bound, true, &gate), 98);
        assert_eq!(code(0, false, false, &LoadVerdict::Valid, true, &gate), 99);
        assert_eq!(code(0, false, true, &bound, true, &gate), 130);
        assert_eq!(code(0, true, true, &bound, true, &gate), 97);
        assert_eq!(code(1, true, true, &bound, true, &gate), 1);
    }
}
