//! Turns the record of a run into its verdict.
//!
//! [`judge`] is a function of the scenario and the [`RunRecord`] alone: it has no clock, file or store. [`folder`] writes a record and
//! reads it back.

mod adapter;
pub(crate) mod agreement;
mod answers;
mod company;
mod consequences;
mod copied;
mod damage;
mod deadlines;
mod evidence;
mod exploration;
pub(crate) mod folder;
mod latency;
mod liveness;
mod locks;
pub(crate) mod node_reads;
mod nodes;
mod observations;
mod partitions;
mod periods;
mod reason;
mod run_record;
mod standing;
mod transactions;
mod validity;
mod wait;

#[cfg(test)]
mod history_tests;
#[cfg(test)]
mod record_tests;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use checker::Options;
use checker::history::History;
use record::transaction::Isolation;
use record::{
    Anomaly, Check, CheckName, CheckStatus, Event, EventKind, FaultWindow, Function, Halt, Nanos, NodeSample,
    Outcome, Phase,
};
use stores::declared::Adapter;

pub(crate) use self::adapter::ClientBreak;
pub(crate) use self::answers::Answers;
pub(crate) use self::company::Company;
pub(crate) use self::copied::Incomplete;
pub(crate) use self::deadlines::{CONVERGE_TIMEOUT, Deadlines};
use self::evidence::limit_checks;
pub(crate) use self::evidence::limit_history;
pub(crate) use self::exploration::{Exploration, last_relevant, suspect};
pub(crate) use self::liveness::shards::ShardWait;
pub(crate) use self::locks::has_enough_lock_operations;
pub(crate) use self::nodes::{have_converged, invariants};
use self::nodes::{invariant_checks, node_checks};
pub(crate) use self::observations::has_enough_observations;
pub(crate) use self::periods::finding_periods;
pub(crate) use self::reason::Judgement;
pub(crate) use self::run_record::{LoadPeriod, RunRecord};
pub(crate) use self::transactions::has_enough_commits;
pub(crate) use self::wait::{Round, Wait};
use crate::analysis::coverage;
use crate::analysis::history::{self, CheckContext, Guarded};
use crate::analysis::recovery::{self, Leaders};
use crate::analysis::timeline::{Events, Judged, Timeline};
use crate::analysis::writes::Writes;
use crate::fault::{Availability, InjectedFault, PlannedFault, Process};
use crate::scenario::{LostWrites, Scenario, Target};
use crate::store::{Assumption, Guarantees};
use crate::testbed::{evidence_of, neutral_evidence};

/// What `chaos check` can ask of the checkers beside the scenario. A run uses the defaults.
#[derive(Default)]
pub(crate) struct CheckOptions {
    /// The options for the history. The scenario decides which checks apply, but `final_reads_from` asks for lost writes in any case.
    pub(crate) history: Options,
    /// The model that transactions are held to.
    pub(crate) isolation: Option<Isolation>,
}

/// What several checks derive from the record.
struct Measured {
    phases: Vec<Phase>,
    writes: Writes,
    availability: Availability,
}

/// Runs all checks. It also notes in each fault window what the fault has cost, which changes no later verdict of this record.
pub(crate) fn judge(scenario: &Scenario, record: &mut RunRecord, options: &CheckOptions) -> Judgement {
    let guarantees = &scenario.guarantees(&record.settings_in_force);
    let nodes = &replicas(&record.nodes, guarantees, &record.samples);
    let measured = &measure(scenario, nodes, record);
    let record = &*record;
    let effects = record.effects(scenario);
    let events = Events {
        faults: &record.windows,
        effects: &effects,
        samples: &record.samples,
        replicas: nodes,
    };
    let (demands, has_shards) = (&scenario.demands, scenario.cluster.target.has_shards());
    let context = CheckContext {
        guarantees,
        demands,
        timeline: &Timeline::new(events, guarantees, demands, has_shards),
    };
    let (Guarded { judged, notes, .. }, coverage) =
        history_checks(scenario, record, context, &options.history);
    let Judged {
        mut checks,
        mut anomalies,
    } = judged;
    let of_history = checks.len();
    match &record.incomplete {
        None => cluster_checks(scenario, record, measured, context, &mut checks, &mut anomalies),
        Some(_) => copied::doubt_without_timeline(scenario, context, &mut checks, &mut anomalies),
    }
    let (of_history, of_cluster) = checks.split_at_mut(of_history);
    consequences::withdraw(scenario, record, measured, context, of_history, of_cluster);
    locks::judge(
        scenario,
        record,
        &measured.writes,
        context,
        &mut checks,
        &mut anomalies,
    );
    let run = transactions::RunFacts {
        is_cut_short: record.halt.is_some() || record.interrupted,
        model: options.isolation,
    };
    transactions::judge(
        scenario,
        &record.transactions,
        run,
        context,
        &mut checks,
        &mut anomalies,
    );
    let level = scenario.demands.evidence();
    let mut judgement = if let Some(incomplete) = &record.incomplete {
        incomplete.conclude(checks, anomalies, coverage, &scenario.demands)
    } else {
        limit_checks(&mut checks, level);
        Judgement::new(checks, anomalies, coverage)
    };
    judgement.explain_reads(scenario.workload.reads);
    if record.incomplete.is_none() {
        explain(scenario, record, &notes, &mut judgement);
    }
    judgement.name_evidence(level);
    judgement.lead_with_loss();
    if let Some(panic) = &record.panic {
        judgement.report_panic(panic);
    }
    judgement
}

/// The nodes that hold the data. If not all do: the nodes that have reported a digest, filled up with others to the number of replicas.
pub(crate) fn replicas(nodes: &[String], guarantees: &Guarantees, samples: &[NodeSample]) -> Vec<String> {
    let Some(needed) = guarantees.replicas else {
        return nodes.to_vec();
    };
    let has_data = |node: &String| {
        samples
            .iter()
            .any(|sample| sample.node == *node && sample.digest.is_some())
    };
    let (mut replicas, others): (Vec<String>, Vec<String>) = nodes.iter().cloned().partition(has_data);
    let missing = needed.saturating_sub(replicas.len());
    replicas.extend(others.into_iter().take(missing));
    replicas
}

/// The members beside the `replicas`.
fn without_data(scenario: &Scenario, replicas: &[String], record: &RunRecord) -> Vec<String> {
    if scenario.guarantees(&record.settings_in_force).replicas.is_none() {
        return Vec::new();
    }
    let members: BTreeSet<&String> = record.samples.iter().map(|sample| &sample.node).collect();
    members
        .into_iter()
        .filter(|node| !replicas.contains(node))
        .cloned()
        .collect()
}

/// Measures the recovery from each fault.
fn measure(scenario: &Scenario, nodes: &[String], record: &mut RunRecord) -> Measured {
    let writes = Writes::from_events(&record.events);
    let end = record.load.ended;
    let faults = record.windows.iter().zip(&record.plan);
    let faults = faults.map(|(window, planned)| InjectedFault {
        window,
        fault: &planned.kind,
        first_side: None,
    });
    let mut faults: Vec<InjectedFault<'_>> = faults.collect();
    for step in record.episodes.steps() {
        if let Some(injected) = faults.get_mut(step.fault) {
            injected.first_side = step.between.first().map(Vec::len);
        }
    }
    let first_ack = |node: Option<&str>, from| match node {
        None => writes.first_ack_from(from),
        Some(node) => first_ack_at(&record.events, node, from),
    };
    let availability = Availability::new(
        nodes,
        &without_data(scenario, nodes, record),
        scenario.tolerance(),
        &faults,
        &record.samples,
        &first_ack,
    );
    let measured = Measured {
        phases: validity::phases(&record.windows, record.load.started, end),
        writes,
        availability,
    };
    // Without the plan, the windows keep what the run has measured.
    if record.incomplete.is_none() {
        measure_faults(scenario, record, &measured);
    }
    measured
}

/// When a node has first acknowledged a write after `from`.
fn first_ack_at(events: &[Event], node: &str, from: Nanos) -> Option<Nanos> {
    let acknowledgements = events.iter().filter(|event| {
        event.kind == EventKind::Ok && event.f != Function::Read && event.node.as_deref() == Some(node)
    });
    acknowledgements
        .map(|event| event.time)
        .filter(|time| *time > from)
        .min()
}

/// Gives each fault window its recovery, and the evidence that follows from the history and the samples.
fn measure_faults(scenario: &Scenario, record: &mut RunRecord, measured: &Measured) {
    for (window, observed) in record.windows.iter_mut().zip(&record.evidence_counts) {
        window.evidence.truncate(*observed);
    }
    if record.is_external
        && partitions::needs_majority(
            &scenario.guarantees(&record.settings_in_force),
            record.nodes.len(),
        )
    {
        partitions::check(&mut record.windows, &record.plan, &record.nodes, &record.events);
    }
    // A pool at a node that is cut off gets no answers however well the cluster has recovered, and a full pool starts nothing.
    let throughput = if scenario.workload.groups.is_empty() {
        &record.events[..]
    } else {
        &[]
    };
    let shard_outages: Vec<_> = record.shard_waits.iter().map(|wait| wait.period).collect();
    recovery::measure(
        &mut record.windows,
        &|window| measured.availability.requires_progress(window),
        throughput,
        &measured.writes,
        &shard_outages,
        &record.samples,
        record.load.ended,
    );
    // Without terms, or with terms that do not work as in Raft, a killed leader may come back as the leader without a new term.
    let has_terms = |(check, _): &(String, String)| *check != CheckName::OneLeaderPerTerm;
    if scenario.cluster.target.assumes(Assumption::TermPerLeader)
        && record.unsupported_checks.iter().all(has_terms)
    {
        // The probes change leaders too.
        let probed = record.probes.last_round_from.unwrap_or(Nanos::MAX);
        let samples = &record.samples[..record.samples.partition_point(|sample| sample.time < probed)];
        leaders_replaced(&mut record.windows, &record.plan, samples);
    }
}

/// Adds the checks of the nodes, the faults and the recoveries.
fn cluster_checks(
    scenario: &Scenario,
    record: &RunRecord,
    measured: &Measured,
    context: CheckContext<'_>,
    checks: &mut Vec<Check>,
    anomalies: &mut Vec<Anomaly>,
) {
    let nodes = context.timeline.events.replicas;
    checks.extend(observations::unobserved(scenario, record));
    checks.extend(invariant_checks(scenario, record, context));
    if let Some(comparison) = &record.comparison
        && scenario.checks.converges.deadline().is_some()
        && !record.ended_for_missing_key
    {
        let agreement = comparison.agreement(&record.convergence_deadline(scenario), &record.samples);
        agreement
            .limited_to(scenario.demands.evidence())
            .judge(context, checks, anomalies);
    }
    checks.extend(node_checks(scenario, context, record));
    // Added last: the same violation found in the full history is the better reason, with a name and witnesses.
    checks.extend(record.halt.as_ref().map(online_check));
    let whole_load = record.has_whole_load();
    if whole_load && !(record.windows.is_empty() && scenario.episodes.is_empty()) {
        checks.push(validity::faults_effective(scenario, record));
    }
    if whole_load {
        checks.push(validity::traffic(
            scenario,
            record,
            &measured.phases,
            &measured.writes,
        ));
    }
    if whole_load && !record.interrupted {
        checks.extend(liveness::checks(scenario, nodes, record, measured));
    } else if whole_load && !record.is_external {
        // A deadline that was missed before an interrupt stays missed. In an external cluster, the run may have been aborted instead.
        let end = record.load.ended.min(record.interrupted_at.unwrap_or(Nanos::MAX));
        let until_then = liveness::checks_until(scenario, nodes, record, measured, end).into_iter();
        checks.extend(until_then.filter(|check| check.status == CheckStatus::Liveness));
    }
    let unread = record
        .node_reads
        .judge(scenario, record)
        .0
        .filter(|_| !record.ended_for_missing_key);
    let final_reads = unread.or_else(|| liveness::services::final_write(scenario, record, measured));
    checks.extend(liveness::services::extend(
        scenario,
        nodes,
        record,
        measured,
        final_reads,
    ));
    // An outage is the better reason, and makes operations slow too.
    if whole_load && !record.interrupted {
        checks.extend(latency::check(scenario, record));
    }
    adapter::revise(scenario, record, checks);
}

/// Adds the errors of the run and its notes, after those on its history.
fn explain(scenario: &Scenario, record: &RunRecord, notes: &[String], judgement: &mut Judgement) {
    if let Some(deadlines) = &record.deadlines {
        deadlines.explain(judgement, scenario, record);
    }
    adapter::explain(&record.client_breaks, judgement);
    adapter::explain_going_on(scenario, record, judgement);
    let errors = &record.errors;
    judgement.report_errors(&errors.outage_errors, errors.explain_outage());
    judgement.report_errors(&errors.tool_errors, false);
    let verdict = &mut judgement.verdict;
    if verdict.outcome < Outcome::Error && record.interrupted && record.panic.is_none() {
        verdict.outcome = Outcome::Interrupted;
        verdict.reason =
            "interrupted; all faults were healed, and no violation was found until then".to_owned();
    }
    if verdict.outcome == Outcome::Inconclusive && validity::has_judged_safety(record, &verdict.checks) {
        verdict
            .reason
            .insert_str(0, "no safety violation; deadlines not judged: ");
    }
    let (_, mut further) = record.node_reads.judge(scenario, record);
    further.extend(validity::unsent_load(record, &judgement.verdict.checks));
    further.extend(record.probes.skipped_nodes());
    further.extend(record.other_deadlines(scenario));
    further.extend(circumstances(scenario, record, judgement.verdict.outcome));
    for note in notes.iter().chain(&errors.notes).chain(&further) {
        judgement.state(&format!("note: {note}"));
    }
    if !record.has_whole_load()
        && record.final_reads_from.is_none()
        && scenario.checks.lost_writes == LostWrites::None
    {
        judgement
            .state("note: the run stopped before the final reads; to count lost writes, add `--keep-going`");
    }
}

/// Notes on how the run was made, without which its outcome could be misread.
fn circumstances(scenario: &Scenario, record: &RunRecord, outcome: Outcome) -> impl Iterator<Item = String> {
    let fast_clock = scenario
        .fast_clock()
        .map(|rate| format!("the clocks of all nodes ran {rate} times as fast as real time"));
    let company = (record.had_company && outcome == Outcome::Liveness).then(|| {
        "other clusters ran on this machine too, and may have slowed this one down; `chaos replay` repeats the run alone".to_owned()
    });
    let overdue = record.overdue_nodes.iter().map(|node| {
        let what = if record.exited_nodes.contains(node) { "exited" } else { "missed its deadline" };
        format!("{node} had {what} during the load, so it was neither awaited again nor compared with the other nodes")
    });
    fast_clock.into_iter().chain(company).chain(overdue)
}

/// The checks of the history that the scenario asks for.
fn history_options(scenario: &Scenario, final_reads_from: Option<Nanos>, given: &Options) -> Options {
    let lost = scenario.checks.lost_writes == LostWrites::None;
    Options {
        linearizable: scenario.checks.linearizable,
        index_order: scenario.wants_fresh_answers(),
        final_reads_from: given.final_reads_from.or(final_reads_from.filter(|_| lost)),
        ..given.clone()
    }
}

/// Checks the history of a run. Only the answers of a built-in client are trusted.
fn judge_history(
    scenario: &Scenario,
    history: &History,
    options: &Options,
    context: CheckContext<'_>,
) -> Guarded {
    match scenario.cluster.target.file().and_then(Adapter::of) {
        Some(adapter) => history::judge_guarded(history, options, context, &adapter),
        None => history::judge(history, options, context).into(),
    }
}

/// Checks of the history and the observations, and the [`coverage()`] of a pass.
fn history_checks(
    scenario: &Scenario,
    record: &RunRecord,
    context: CheckContext<'_>,
    given: &Options,
) -> (Guarded, Option<String>) {
    let from = given.final_reads_from.or(record.final_reads_from);
    let (mut guarded, coverage) = match History::new(&record.events) {
        Ok(mut history) => {
            let options = history_options(scenario, from, given);
            let left_out = limit_history(&mut history, &options, scenario.demands.evidence());
            let mut guarded = judge_history(scenario, &history, &options, context);
            let answers = Answers {
                observations: &record.observations,
                answers: &record.answers,
                final_reads_from: from,
            };
            let observed = answers.check(scenario, &history, context, &guarded.judged.checks);
            guarded.judged.checks.extend(left_out.into_iter().chain(observed));
            (guarded, coverage(&history, from))
        }
        Err(error) => {
            let checks = vec![
                CheckName::History.check(CheckStatus::Inconclusive, format!("invalid history: {error}")),
            ];
            let anomalies = Vec::new();
            (Judged { checks, anomalies }.into(), None)
        }
    };
    let damaged = record.load.load.integrity_errors + record.final_integrity_errors;
    let (status, detail) = match damaged {
        0 => (
            CheckStatus::Pass,
            "every value read was intact and had been written to its key".to_owned(),
        ),
        _ if damage::explains_corrupt_reads(record, context) => (
            CheckStatus::Inconclusive,
            record::format::count(damaged, "read")
                + " returned a corrupt value from a damaged node; but the store does not promise to survive damage",
        ),
        // The anomaly does not count the texts that are in doubt either.
        _ if (1..damaged).contains(&guarded.foreign_values) => (
            CheckStatus::Violation,
            format!(
                "{} returned a value that was never written to that key, and {} more a text that the adapter may have misread",
                record::format::count(damaged - guarded.foreign_values, "read"),
                guarded.foreign_values
            ),
        ),
        _ => (
            // The check `adapter` explains these.
            if damaged <= guarded.foreign_values {
                CheckStatus::Inconclusive
            } else {
                CheckStatus::Violation
            },
            record::format::count(damaged, "read") + " returned a value that was never written to that key",
        ),
    };
    guarded
        .judged
        .checks
        .push(CheckName::Integrity.check(status, detail));
    (guarded, coverage)
}

/// The violation that stopped the run.
fn online_check(halt: &Halt) -> Check {
    let what = match &halt.invariant {
        None => "response".to_owned(),
        Some(check) => format!("sample of a node, which violated {check}"),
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
    CheckName::Online.check(status, detail)
}

/// Adds evidence that a killed node was the leader: in that case, a later term has to begin.
fn leaders_replaced(windows: &mut [FaultWindow], plan: &[PlannedFault], samples: &[NodeSample]) {
    let leaders = Leaders::from_samples(samples);
    let begins: Vec<Nanos> = windows.iter().map(|window| window.injecting).collect();
    for (window, fault) in windows.iter_mut().zip(plan) {
        if fault.target != Target::Leader || fault.kind.node_effects().process != Process::Ends {
            continue;
        }
        let Some(injected) = window.injected else { continue };
        let next = begins.iter().copied().filter(|begin| *begin > injected).min();
        // A leader that is stopped hands over first, so its successor may be seen before the fault is confirmed.
        window.evidence.push(match leaders.next(window.injecting) {
            // The next fault may have caused the change of leader.
            Some(leader) if next.is_some_and(|next| leader.at > next) => neutral_evidence(format!(
                "{} leads in term {}, but only after another fault began",
                leader.node, leader.term
            )),
            Some(leader) => evidence_of(
                true,
                format!("{} leads in term {} after the fault", leader.node, leader.term),
            ),
            None => evidence_of(false, "no leader of a later term was observed".to_owned()),
        });
    }
}
