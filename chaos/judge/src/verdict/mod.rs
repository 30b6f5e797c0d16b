//! Turns the record of a run into its verdict.
//!
//! [`judge`] is a function of the [`Brief`] and the [`RunRecord`] alone: it has no clock, file or store.

mod adapter;
pub mod agreement;
mod answers;
mod commands;
mod copied;
pub mod crash_states;
mod deadlines;
mod evidence;
mod faults;
mod findings;
mod forms;
mod latency;
mod liveness;
pub mod node_reads;
mod nodes;
mod observations;
mod partitions;
mod periods;
mod reason;
mod run_record;
mod validity;
mod wait;

#[cfg(test)]
pub(crate) mod tests;

use std::cell::OnceCell;
use std::time::Duration;

use analysis::attempts::Attempts;
use analysis::coverage;
use analysis::history::{self, Guarded, corrupt_reads, is_violation};
use analysis::timeline::{CheckContext, Judged, decide};
use analysis::writes::Writes;
use checker::Options;
use checker::history::History;
use record::transaction::Isolation;
use record::{Check, CheckName, CheckStatus, Found, Halt, Nanos, Outcome};

use self::evidence::limit_checks;
use self::faults::{on_timeline, with_timeline};
use crate::brief::Brief;

pub use self::adapter::ClientBreak;
pub use self::answers::Answers;
pub use self::copied::Incomplete;
pub use self::deadlines::{CONVERGE_TIMEOUT, Deadlines};
pub use self::evidence::limit_history;
pub use self::faults::{fault_costs, phases, replicas};
pub use self::liveness::shards::ShardWait;
pub use self::nodes::{have_converged, invariants};
pub use self::observations::has_enough_observations;
pub use self::periods::finding_periods;
pub use self::reason::{Judgement, headed};
pub use self::run_record::{LoadPeriod, RunRecord};
pub use self::validity::has_judged_safety;
pub use self::wait::{Round, Wait};

/// What `chaos check` can ask of the checkers beside the scenario. A run uses the defaults.
#[derive(Default)]
pub struct CheckOptions {
    /// The options for the history. The scenario decides which checks apply, but `final_reads_from` asks for lost writes in any case.
    pub history: Options,
    /// The model that transactions are held to.
    pub isolation: Option<Isolation>,
}

/// A record with its timeline.
#[derive(Clone, Copy)]
pub struct Run<'a> {
    brief: &'a Brief,
    workloads: &'a dyn Workloads,
    pub record: &'a RunRecord,
    pub writes: &'a Writes,
    pub context: CheckContext<'a>,
}

/// The workloads beside the load, with their histories. Each brings its own checks; `()` is a run without any.
pub trait Workloads {
    /// Adds their checks. Transactions are held to `isolation`, if that is given.
    fn judge(&self, _run: Run<'_>, _isolation: Option<Isolation>, _judged: &mut Judged) {}

    /// Their kinds of requests that have a deadline, perhaps for each key.
    fn requests(&self, _by_key: bool) -> Vec<Requests<'_>> {
        Vec::new()
    }
}

impl Workloads for () {}

/// One kind of request: the words for an outage, the attempts, and their errors with their times.
pub type Requests<'a> = (String, Attempts, Vec<(Nanos, &'a str)>);

/// Runs all checks. It also notes in each fault window what the fault has cost, which changes no later verdict of this record.
pub fn judge(
    brief: &Brief,
    record: &mut RunRecord,
    workloads: &dyn Workloads,
    options: &CheckOptions,
) -> Judgement {
    let (writes, record) = (faults::prepare(brief, record), &*record);
    // What the history has given on the timeline of what the record shows, which comes first.
    let shown = OnceCell::<(bool, _, _)>::new();
    let mut judged = decide(|assumptions| {
        let has_wrong_answers = shown.get().is_some_and(|(has_failed, ..)| *has_failed);
        on_timeline(brief, record, &writes, assumptions, has_wrong_answers, |run| {
            let run = Run { workloads, ..run };
            let (Guarded { mut judged, notes, .. }, coverage) = history_checks(run, &options.history);
            shown.get_or_init(|| (judged.checks.iter().any(is_violation), notes, coverage));
            match &record.incomplete {
                None => judged.extend(cluster_checks(run, &judged)),
                Some(_) => copied::doubt_without_timeline(run, &mut judged),
            }
            workloads.judge(run, options.isolation, &mut judged);
            judged
        })
    });
    let ((_, notes, coverage), level) = (shown.into_inner().unwrap_or_default(), brief.demands.evidence());
    let limit = record::nanos::to_nanos(record.recovery_limit(brief).unwrap_or_default());
    findings::complete(record, &writes, limit, &mut judged);
    let mut judgement = if let Some(incomplete) = &record.incomplete {
        incomplete.conclude(judged.checks, judged.anomalies, coverage, &brief.demands)
    } else {
        limit_checks(&mut judged.checks, &mut judged.anomalies, level);
        Judgement::new(judged.checks, judged.anomalies, coverage)
    };
    judgement.explain_reads(brief.load.asks_for_stale_reads);
    if record.incomplete.is_none() {
        faults::blame_losses(brief, record, &mut judgement);
        explain(brief, record, &notes, &mut judgement);
    }
    judgement.name_evidence(level);
    judgement.lead_with_loss();
    if let Some(panic) = &record.panic {
        judgement.report_panic(panic);
    }
    judgement.head();
    judgement
}

/// The checks of the nodes, the faults and the recoveries.
fn cluster_checks(run: Run<'_>, of_history: &Judged) -> Judged {
    let Run { brief, record, .. } = run;
    if let Some(end) = run.context.timeline.broken_from {
        return Judged::new(
            [nodes::checks_until(run, end), liveness::checks_until(run, end)].concat(),
            Vec::new(),
        );
    }
    let (mut checks, mut anomalies) = (observations::unobserved(brief, record), Vec::new());
    checks.extend(nodes::invariant_checks(run));
    if let Some(comparison) = &record.comparison
        && brief.checks.deadlines.converges.deadline().is_some()
        && !record.ended_for_missing_key
    {
        let agreement = comparison.agreement(&record.convergence_deadline(brief), &record.samples);
        checks.push(agreement.judge(run.context, &record.events, &mut anomalies));
    }
    checks.extend(nodes::node_checks(run));
    checks.extend(record.crash_states.as_ref().map(crash_states::TriedStates::check));
    // Added last: the same violation found in the full history is the better reason, with a name and witnesses.
    checks.extend(record.halt.as_ref().map(online_check));
    let whole_load = record.has_whole_load();
    if whole_load {
        checks.extend(validity::checks(run));
    }
    if whole_load && !record.interrupted {
        checks.extend(liveness::checks(run));
    } else if whole_load && !record.is_external {
        // A deadline that was missed before an interrupt stays missed. In an external cluster, the run may have been aborted instead.
        let end = record.interrupted_at.into_iter().fold(record.load.ended, u64::min);
        let until_then = liveness::checks_until(run, end).into_iter();
        checks.extend(until_then.filter(|check| check.status == CheckStatus::Liveness));
    }
    checks.extend(liveness::services::check(run));
    // An outage is the better reason, and makes operations slow too.
    if whole_load && !record.interrupted {
        checks.extend(latency::check(brief, record));
    }
    Judged::new(adapter::revise(run, &of_history.checks, checks), anomalies)
}

/// Adds the errors of the run and its notes, after those on its history.
fn explain(brief: &Brief, record: &RunRecord, notes: &[String], judgement: &mut Judgement) {
    if let Some(deadlines) = &record.deadlines {
        deadlines.explain(judgement, brief, record);
    }
    adapter::explain(brief, &record.client_breaks, judgement);
    adapter::explain_going_on(brief, record, judgement);
    let errors = &record.errors;
    judgement.report_errors(&errors.outage_errors, errors.explain_outage());
    judgement.report_errors(&errors.tool_errors, false);
    let verdict = &mut judgement.verdict;
    if verdict.outcome < Outcome::Error && record.interrupted && record.panic.is_none() {
        verdict.outcome = Outcome::Interrupted;
        verdict.reason = match validity::not_undone(record) {
            None => "interrupted; all faults were healed, and no violation was found until then".to_owned(),
            Some(faults) => {
                format!("interrupted; no violation was found until then; no heal is confirmed for {faults}")
            }
        };
    }
    if verdict.outcome == Outcome::Inconclusive && validity::has_judged_safety(brief, record, &verdict.checks)
    {
        verdict.reason.insert_str(0, "no safety violation; deadlines not judged\n");
    }
    let (_, mut further) = record.node_reads.judge(brief, record);
    further.extend(validity::unsent_load(record, &judgement.verdict.checks));
    let has_decided = judgement.verdict.reason.starts_with(CheckName::CrashStates.as_str());
    for line in record.crash_states.iter().flat_map(|states| states.statements(has_decided)) {
        judgement.state(&line);
    }
    further.extend(record.probes.skipped_nodes());
    further.extend(record.other_deadlines(brief));
    further.extend(circumstances(brief, record, judgement.verdict.outcome));
    for note in notes.iter().chain(&errors.notes).chain(&further) {
        judgement.state(&format!("note: {note}"));
    }
    if !record.has_whole_load() && record.final_reads_from.is_none() && brief.checks.lost_writes {
        judgement
            .state("note: the run stopped before the final reads; to count lost writes, add `--keep-going`");
    }
}

/// Notes on how the run was made, without which its outcome could be misread.
fn circumstances(brief: &Brief, record: &RunRecord, outcome: Outcome) -> impl Iterator<Item = String> {
    let fast_clock = brief
        .cluster
        .fast_clock
        .map(|rate| format!("the clocks of all nodes ran {rate} times as fast as real time"));
    let company = (record.had_company && outcome == Outcome::Liveness).then(|| {
        "other clusters ran on this machine too, and may have slowed this one down; `chaos replay` repeats the run alone".to_owned()
    });
    let overdue = record.overdue_nodes.iter().map(|node| {
        let what = match record.exited_nodes.contains(node) {
            _ if brief.cluster.is_drill => "stopped answering",
            true => "exited",
            false => "missed its deadline",
        };
        format!("{node} had {what} during the load, so it was neither awaited again nor compared with the other nodes")
    });
    fast_clock.into_iter().chain(company).chain(overdue)
}

/// Checks of the history and the observations, and the [`coverage()`] of a pass. Only the answers of a built-in client are trusted.
fn history_checks(run: Run<'_>, given: &Options) -> (Guarded, Option<String>) {
    let Run { brief, record, context, .. } = run;
    let mut history = match History::new(&record.events) {
        Ok(history) => history,
        Err(error) => {
            let invalid =
                CheckName::History.check(CheckStatus::Inconclusive, format!("invalid history: {error}"));
            return (Judged::new(vec![invalid, integrity(run, None, 0)], Vec::new()).into(), None);
        }
    };
    let final_reads_from = given.final_reads_from.or(record.final_reads_from);
    let looks_for_losses = brief.checks.lost_writes || given.final_reads_from.is_some();
    let options = Options {
        linearizable: brief.checks.linearizable,
        index_order: brief.checks.fresh_answers,
        final_reads_from: final_reads_from.filter(|_| looks_for_losses),
        ..given.clone()
    };
    let left_out = limit_history(&mut history, &options, brief.demands.evidence());
    let mut guarded = match &brief.cluster.adapter {
        Some(adapter) => history::judge_guarded(&history, &options, context, adapter),
        None => history::judge(&history, &options, context).into(),
    };
    let (observations, answers, checks) = (&record.observations, &record.answers, &mut guarded.judged.checks);
    let observed =
        Answers { observations, answers, final_reads_from: final_reads_from.filter(|_| !record.interrupted) }
            .check(brief, &history, context, checks);
    checks.extend(left_out.into_iter().chain(observed));
    checks.push(integrity(run, Some(&history), guarded.foreign_values));
    (guarded, coverage(&history, final_reads_from))
}

/// Whether every value that was read had been written. So many `foreign` ones may have been misread, as the check `adapter` explains.
fn integrity(run: Run<'_>, history: Option<&History>, foreign: u64) -> Check {
    let damaged = run.record.load.load.integrity_errors + run.record.final_integrity_errors;
    let returned = |reads, what: &str| format!("{} returned {what}", record::format::count(reads, "read"));
    let unwritten = |reads| returned(reads, "a value that was never written to that key");
    let are_of_suspects = || {
        let corrupt = history.map(corrupt_reads).unwrap_or_default();
        let mut reads = corrupt.iter();
        !corrupt.is_empty()
            && reads.all(|read| run.context.timeline.is_suspect(read.node.as_deref(), read.time))
    };
    let (status, detail) = match foreign {
        _ if damaged == 0 || are_of_suspects() => {
            (CheckStatus::Pass, "every value read was intact and had been written to its key".to_owned())
        }
        _ if damaged <= foreign => {
            return CheckName::Integrity
                .check(CheckStatus::Violation, unwritten(damaged))
                .in_doubt("the adapter may have misread it");
        }
        0 => (CheckStatus::Violation, unwritten(damaged)),
        // The anomaly does not count the texts that are in doubt either.
        _ => {
            let more = format!(", and {foreign} more a text that the adapter may have misread");
            (CheckStatus::Violation, unwritten(damaged - foreign) + &more)
        }
    };
    CheckName::Integrity.check(status, detail)
}

/// The violation that stopped the run.
fn online_check(halt: &Halt) -> Check {
    let what = match &halt.invariant {
        None => "response".to_owned(),
        Some(check) => format!("violation of {check}"),
    };
    let when = match halt.frozen.saturating_sub(halt.seen) {
        0 => "at".to_owned(),
        delay => format!("{:.1?} after", Duration::from_nanos(delay)),
    };
    let detail = format!("{}; the run was stopped {when} this {what}", halt.sentence);
    let status = match halt.invariant.as_deref().and_then(CheckName::parse) {
        // A message storm loses no data.
        Some(CheckName::MessageStorm) => CheckStatus::Liveness,
        _ => CheckStatus::Violation,
    };
    let broken = halt.invariant.as_deref().unwrap_or(CheckName::Online.as_str());
    let found = Found::new(checker::findings::sentence(broken, &halt.sentence));
    CheckName::Online.check(status, detail).with(Found { time: Some(halt.seen), ..found })
}
