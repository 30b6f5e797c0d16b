//! `chaos check` for a run folder.

use std::process::ExitCode;
use std::time::Instant;

use checker::history::History;
use edges::output::Destination;
use judge::{CheckOptions, limit_history};
use record::{EventKind, Run, RunFolder, with_causes};
use reports::detail::Detail;
use reports::{JudgedRun, with_periods};
use runner::folder::SavedRun;

use super::super::usage_error;
use super::transactions::NO_TRANSACTIONS;
use super::{CheckArgs, data_type, exit_code, show, times, write_export, write_report};

/// Has a run judged, whose reading began at `started`, and shows the verdict.
pub(super) fn check(
    arguments: &CheckArgs,
    folder: &RunFolder,
    mut saved: SavedRun,
    started: Instant,
    report: Option<Destination>,
) -> ExitCode {
    let history = match history_for_flags(arguments, &saved) {
        Ok(history) => history,
        Err(problem) => return usage_error(format!("error: {}: {problem}", folder.origin().display())),
    };
    let read = started.elapsed();
    let judgement =
        saved.judge(&CheckOptions { history: arguments.history_options(), isolation: arguments.isolation });
    let invocations = saved.record.events.iter().filter(|event| event.kind == EventKind::Invoke);
    let took = times(invocations.count(), "operation", read, started);
    // Only a page needs the latencies of a run without a load.json, which take a second reading of its history.
    let mut run =
        if report.is_some() { Run::read(folder) } else { Run::read_documents(folder) }.unwrap_or_else(
            |error| Run { folder: folder.name(), notes: vec![with_causes(&error)], ..Run::default() },
        );
    run.verdict = Some(judgement.verdict.clone());
    let judged = JudgedRun::new(&run, judgement.anomalies.clone()).read_in(folder);
    let judged = reports::with_costs(
        judged.with_episodes(saved.record.episodes.clone()),
        saved.fault_costs(&judgement),
    );
    show(arguments, &judged, &judgement, &took);
    let page =
        || with_periods(judged, saved.finding_periods(&judgement), folder).page(&Detail::read(folder, &run));
    let is_exported =
        history.zip(arguments.export.as_ref()).is_none_or(|(history, file)| write_export(&history, file));
    let is_reported = write_report(arguments, report, page);
    exit_code(&judgement.verdict, is_exported && is_reported)
}

/// The history, if a flag is about it. Returns an error for a flag that does not fit the run.
fn history_for_flags(arguments: &CheckArgs, saved: &SavedRun) -> Result<Option<History>, String> {
    if arguments.isolation.is_some() && saved.scenario.workload.transactions.is_none() {
        return Err(NO_TRANSACTIONS.to_owned());
    }
    if arguments.model.is_none() && arguments.initial.is_none() && arguments.export.is_none() {
        return Ok(None);
    }
    let mut history =
        History::new(&saved.record.events).map_err(|error| format!("invalid history: {error}"))?;
    data_type(arguments, &history)?;
    limit_history(&mut history, &arguments.history_options(), saved.scenario.demands.evidence());
    Ok(Some(history))
}
