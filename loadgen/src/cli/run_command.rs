//! `loadgen run`: one measured run, from its directory to its summary.

use std::fs;
use std::num::NonZeroU64;
use std::path::PathBuf;

use edges::secrets::mask_known;
use engine::clock::{RunClock, nanos};
use engine::run::{self, LoadConfig, LoadError, Progress};
use engine::run_data::RunData;
use engine::sampling::Sampler;
use engine::verdict;
use engine::workload::Workload;
use engine::writer::Outputs;
use record::{
    Circumstances, Ending, EndingKind, LoopKind, Machine, Measure, REPORT_FILE, RunFolder, Stop, drawn_seed,
    unix_time_ms,
};
use reports::detail::{Detail, Operations};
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
    CommandError, ENVIRONMENT, INTERRUPTED, INVALID, USAGE, cleanup_command, session, summary, turns,
};
use crate::bottleneck::bottleneck_of;
use crate::export::ndjson;
use crate::preflight::Work;
use crate::screen::{Display, DisplayPreferences};
use crate::session::Session;
use crate::threshold::{self, PlanCheck, Threshold};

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
        Ok(finish_run(&args.output, &mut recorded))
    })
}

/// `now_ms` names the run.
pub(super) fn config(args: &RunArgs, now_ms: u64) -> Result<LoadConfig, CommandError> {
    let seed = args.load.seed.unwrap_or_else(drawn_seed);
    let config = load_config(args, &base36(now_ms), seed)?;
    check_thresholds(&args.output, &config, args.load.operations)?;
    if args.load.until_stopped && args.output.threshold.iter().any(|threshold| threshold.over.is_some()) {
        return Err(CommandError::usage(
            "a threshold with `over` needs a --duration: without an end, the intervals of a run are merged beyond any window",
        ));
    }
    if args.turn.is_some() && (!config.arrivals.is_open() || args.load.until_stopped) {
        return Err(CommandError::usage(
            "builds that take turns need the same operations: give the load a --rate and a --duration",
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
    let plan_check = PlanCheck {
        open_loop: config.arrivals.is_open(),
        phases: config.phases().into_iter().map(|(name, _, _)| name).collect(),
        interval: config.interval,
        mix: config.workload.mix.clone(),
        planned: None,
    };
    let objection = output.threshold.iter().find_map(|threshold| {
        let planned = at_most(planned_operations(config, Some(threshold)), operations);
        let plan_check = PlanCheck { planned, ..plan_check.clone() };
        plan_check.rejection_reason(threshold)
    });
    objection.map_or(Ok(()), |objection| Err(CommandError::usage(objection)))
}

/// Expected number of measured operations, or of those that a threshold covers; with `over`, the most that every window can
/// have. `None` in a closed loop.
fn planned_operations(config: &LoadConfig, threshold: Option<&Threshold>) -> Option<f64> {
    let (warmup, end) = (nanos(config.warmup), config.warmup + config.duration);
    let phase = threshold.and_then(|threshold| threshold.selector.phase.as_ref());
    let mut phases = config.phases().into_iter();
    let phase = phases.find(|(name, ..)| Some(name) == phase);
    let (start, end) = phase.map_or((warmup, nanos(end)), |(_, start, end)| (start, end));
    let planned = config.plan().operations_between(start, end)?;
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
    let arrivals = args.pace.arrivals(args.load.max_in_flight).map_err(CommandError::usage)?;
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
    /// The failure of the environment that has stopped the load.
    pub(super) failure: Option<String>,
}

impl Recorded {
    /// Decides how the run has ended, and records that.
    pub(super) fn conclude(&mut self, output: &OutputArgs) {
        let data = &mut self.data;
        let stop = (self.failure.clone().map(Stop::Failed))
            .or_else(|| data.aborted.clone().map(Stop::Aborted))
            .or(data.stopped.then_some(Stop::Interrupted));
        let named = FailOn::of(&data.load.verdict);
        let ending = |write_errors: &WriteErrors| {
            let incomplete = write_errors.summary().map(|why| format!("The record is incomplete: {why}"));
            let left = self.has_left_keys.then(|| "The cleanup has left keys.".to_owned());
            let circumstances = Circumstances {
                stop: stop.clone(),
                fails_on_verdict: named.is_some_and(|named| output.fail_on.contains(&named)),
                is_strict: output.strict,
                trouble: incomplete.or(left),
            };
            Some(Ending::of_load(&data.load, &circumstances))
        };
        if let Some(manifest) = &mut data.manifest {
            manifest.ending = ending(&self.write_errors);
            if self.write_errors.ok_or_note(self.folder.write_manifest(manifest)).is_none() {
                manifest.ending = ending(&self.write_errors);
            }
        }
    }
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
    let mut recorded = Recorded { has_left_keys, ..recorded? };
    // A failure to stop the cluster must not lose the results either.
    recorded.write_errors.ok_or_note(closed);
    recorded.conclude(&args.output);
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
    let config = if args.turn.is_some() { turns::in_turns(config, folder.path())? } else { config };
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
    let loaded = load(args, config, session, outputs, &monitor, stop).await;
    let (data, sampler) = loaded.inspect_err(|error| {
        let kind = match error.code {
            INTERRUPTED => EndingKind::Interrupted,
            _ => EndingKind::Error,
        };
        manifest.ending = Some(Ending::new(kind, mask_known(&error.text), error.code));
        write_errors.ok_or_note(folder.write_manifest(&manifest));
    })?;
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
    Ok(Recorded {
        folder,
        data,
        operations: operations.try_recv().ok(),
        write_errors,
        has_left_keys: false,
        failure: None,
    })
}

/// Adds the samples, which also show whether the generator was the limit.
fn with_resources(data: RunData, sampler: Option<Sampler>, machine: &Machine) -> RunData {
    let Some(sampler) = sampler else {
        return data;
    };
    let (mut resources, local) = sampler.finish_with_local(data.load.counts.ok + data.warmup.ok);
    resources.set_probe(machine);
    RunData { resources: Some(resources), ..engine::check_generator(data, &local) }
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
    if let Some(turn) = args.turn {
        turn.wait().await;
    }
    let clock = RunClock::start();
    let sampler = sampler(args, session, clock).await;
    let mut display = Display::new(options, output.name.clone(), None);
    let mut number = 0;
    let mut on_progress = |progress: &Progress| {
        display.progress(progress);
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
    drop(display);
    let mut data = measured.map_err(load_error)?;
    data.aborted = data.aborted.or_else(|| monitor.reason());
    let planned = data.load.planned;
    if let Some(operations) = args.load.operations.filter(|wanted| planned < wanted.get() && !data.stopped) {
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
pub(super) fn finish_run(output: &OutputArgs, recorded: &mut Recorded) -> u8 {
    let mut page: Option<PathBuf> = None;
    if !output.no_report {
        let Recorded { folder, data, .. } = &*recorded;
        let closed = data.load.kind == LoopKind::Closed;
        let run = data.record(folder);
        let detail = Detail::of(&recorded.data.latencies, closed, recorded.operations.take());
        let judged = reports::JudgedRun::new(&run, Vec::new()).with_stages(Some(&recorded.data.latencies));
        let written = recorded
            .folder
            .write_file(REPORT_FILE, judged.page_at(&detail, &recorded.folder.file(REPORT_FILE)).as_bytes());
        page = recorded.write_errors.ok_or_note(written);
        if page.is_none() {
            recorded.conclude(output);
        }
    }
    let Recorded { folder, data, .. } = &*recorded;
    let run = data.record(folder);
    let ending = run.ending();
    if output.stream {
        edges::streams::print(ndjson::end(&data.load, &ending));
    }
    let finished = summary::RunSummary { run: &run, data, folder: folder.path(), page: page.as_deref() };
    if output.json {
        edges::streams::print(format!("{:#}\n", summary::json(&finished)));
    } else if !output.stream {
        edges::streams::print_coloured(summary::text(&finished, output.verbose, output.color));
    }
    let no_success = Tally::of(&data.load).failure("the run");
    let no_success = no_success.filter(|_| ending.exit_code == Some(INVALID));
    let incomplete = recorded.write_errors.result(folder.path()).err();
    for error in
        [no_success, incomplete.map(|error| error.text), recorded.failure.clone()].into_iter().flatten()
    {
        edges::say!("error: {error}");
    }
    ending.exit_code.unwrap_or(ENVIRONMENT)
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
    use std::time::Duration;

    use engine::schedule::{Arrivals, Spacing, parse_stages};

    use super::*;

    #[test]
    fn a_warm_up_comes_before_the_stages() {
        const S: u64 = 1_000_000_000;
        let warmup = Duration::from_secs(3);
        let stages = parse_stages("2s@100,2s@400").unwrap();
        let arrivals = Arrivals::Stages { stages, spacing: Spacing::Constant };
        let duration = arrivals.measured_length(warmup).unwrap();
        let config = LoadConfig { arrivals, duration, warmup, ..LoadConfig::default() };
        assert_eq!(
            config.phases(),
            [("stage-1".to_owned(), 3 * S, 5 * S), ("stage-2".to_owned(), 5 * S, 7 * S)]
        );
        assert_eq!(config.plan().operations_between(0, 3 * S), Some(300.0));
        assert_eq!(planned_operations(&config, None), Some(1000.0));
    }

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
            assert_eq!(planned_operations(&config, Some(&threshold)), Some(planned), "{text}");
        }
    }
}
