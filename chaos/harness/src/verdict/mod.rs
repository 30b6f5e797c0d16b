//! Turns the record of a run into its verdict.

mod adapter;
mod agreement;
mod answers;
mod consequences;
mod damage;
mod deadlines;
mod evidence;
mod exploration;
mod latency;
mod liveness;
pub(crate) mod locks;
mod nodes;
mod periods;
mod reason;
mod run_record;
mod standing;
pub(crate) mod transactions;
mod validity;

#[cfg(test)]
mod history_tests;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use record::answers::Answer;
use record::hlog::IntervalLog;
use record::percentiles::Latencies;
use record::requests::Request;
use record::{
    Check, CheckName, CheckStatus, Event, EvidenceLevel, FaultWindow, Halt, Load, Manifest, Messages, Nanos,
    NodeSample, Observation, Outcome, Phase, RecordError, RunFolder, Timeline,
};
use stores::declared::Adapter;

use crate::analysis::coverage;
use crate::analysis::history::{self, CheckContext, Events, Guarded, Judged};
use crate::analysis::recovery::{self, Leaders};
use crate::analysis::writes::Writes;

pub(crate) use self::adapter::ClientBreak;
pub(crate) use self::agreement::Agreement;
pub(crate) use self::answers::Answers;
pub(crate) use self::deadlines::Deadlines;
pub(crate) use self::evidence::{limit_checks, limit_history};
pub(crate) use self::exploration::{Exploration, last_relevant, suspect};
pub(crate) use self::nodes::{convergence_check, invariants};
use self::nodes::{invariant_checks, node_checks};
pub(crate) use self::reason::Judgement;
use crate::fault::{Availability, InjectedFault, PlannedFault, Process};
use crate::locks::{LockOperation, write_history};
use crate::scenario::{LostWrites, Scenario, Target};
use crate::store::{Assumption, Guarantees, Settings};
use crate::testbed::{RunErrors, Stall, evidence_of, neutral_evidence};
use crate::transactions::Transaction;
use checker::history::History;
use checker::{self, Options};
pub(crate) use liveness::shards::ShardWait;

/// With fewer answered scans, the check is inconclusive.
const SCANS_MIN: usize = 10;

/// The load of a run, with its period.
pub(crate) struct LoadPeriod {
    pub(crate) load: Load,
    /// The latencies of successful operations: from the scheduled start, or without a schedule from the first attempt.
    pub(crate) response_times: Latencies,
    pub(crate) started: Nanos,
    pub(crate) ended: Nanos,
}

/// Everything observed during a run.
pub(crate) struct RunRecord {
    pub(crate) events: Vec<Event>,
    pub(crate) observations: Vec<Observation>,
    pub(crate) answers: Vec<Answer>,
    pub(crate) locks: Vec<LockOperation>,
    pub(crate) transactions: Vec<Transaction>,
    pub(crate) load: LoadPeriod,
    pub(crate) windows: Vec<FaultWindow>,
    /// The planned fault of each window. Shorter than the plan of the scenario if the run ended early.
    pub(crate) plan: Vec<PlannedFault>,
    pub(crate) episodes: record::Episodes,
    pub(crate) samples: Vec<NodeSample>,
    /// The leadership transfers, snapshots and membership changes that were repeated until they were done or given up.
    pub(crate) requests: Vec<Request>,
    /// Start of the final reads; absent if the run was interrupted before.
    pub(crate) final_reads_from: Option<Nanos>,
    pub(crate) final_integrity_errors: u64,
    /// Whether the write after the final reads was acknowledged; absent if there was none.
    pub(crate) final_write_acknowledged: Option<bool>,
    /// The check `serves_again`, if a node could not be read after that write.
    pub(crate) unread_nodes: Option<Check>,
    /// What the nodes have shown when the suite asked them.
    pub(crate) probes: crate::probes::ProbeReport,
    pub(crate) errors: RunErrors,
    /// What the tracers have seen since the start of the load.
    pub(crate) file_operations: Vec<tracer::SeenOperation>,
    /// Corruption that a node read without reporting it, one sentence each.
    pub(crate) unreported_damage: Vec<String>,
    pub(crate) interrupted: bool,
    /// Periods in which the test machine itself, or one with nodes, stalled.
    pub(crate) stalls: Vec<Stall>,
    /// The violation that stopped the run early.
    pub(crate) halt: Option<Halt>,
    /// Checks that the store does not support, each with the reason.
    pub(crate) unsupported_checks: Vec<(CheckName, &'static str)>,
    /// The settings of the store: as a node has told them, or else as they were given.
    pub(crate) settings_in_force: Settings,
    /// For the page: the latencies of a load on real processes.
    pub(crate) latencies: Option<IntervalLog>,
    /// For the page: the last messages between simulated nodes.
    pub(crate) messages: Option<Messages>,
    /// Set if the run has measured its deadlines.
    pub(crate) deadlines: Option<Deadlines>,
    /// Set if the nodes were compared before the final reads.
    pub(crate) agreement: Option<Agreement>,
    /// The periods in which the client program did not work, by their beginning.
    pub(crate) client_breaks: Vec<ClientBreak>,
    /// The outages of single shards.
    pub(crate) shard_waits: Vec<ShardWait>,
}

/// What the verdict is based on, beside the record.
pub(crate) struct Measured {
    phases: Vec<Phase>,
    writes: Writes,
    availability: Availability,
    /// Whether the cluster is external.
    is_external: bool,
}

/// Writes the record, checks it, and returns the verdict with the timeline. Its samples stay in the record: they are too large to copy.
pub(crate) fn judge(
    scenario: &Scenario,
    folder: &RunFolder,
    manifest: &mut Manifest,
    record: &mut RunRecord,
) -> Result<(Judgement, Timeline), RecordError> {
    assert_eq!(
        record.windows.len(),
        record.plan.len(),
        "each window has its planned fault"
    );
    let nodes: Vec<String> = manifest.nodes.iter().map(|node| node.id.clone()).collect();
    let guarantees = scenario.guarantees(&record.settings_in_force);
    let nodes = replicas(&nodes, &guarantees, &record.samples);
    if !record.settings_in_force.is_empty() {
        let shown = edges::secrets::mask_settings(record.settings_in_force.clone());
        manifest.configuration["cluster"]["in_force"] = serde_json::json!(shown);
    }
    let measured = Measured {
        is_external: manifest.is_external(),
        ..measure(scenario, &nodes, record)
    };
    manifest.partial = record.interrupted;
    manifest.duration = record.load.ended.saturating_sub(record.load.started);
    if let Some(load) = record.load_statistics() {
        folder.write_load(load)?;
    }
    folder.write_answers(&record.answers)?;
    if let Some((locks, _)) = scenario.locks() {
        write_history(folder, locks.ttl(&scenario.cluster.target), &record.locks)?;
    }
    if scenario.workload.transactions.is_some() {
        crate::transactions::write_history(folder, &record.transactions)?;
    }
    let mut timeline = Timeline {
        phases: measured.phases.clone(),
        faults: record.windows.clone(),
        samples: std::mem::take(&mut record.samples),
        final_reads_from: record.final_reads_from,
        halt: record.halt.clone(),
    };
    folder.write_timeline_with(&timeline, &record.effects(scenario), &record.episodes)?;
    record.samples = std::mem::take(&mut timeline.samples);
    let judgement = verdict(scenario, &nodes, record, &measured);
    // Only the page needs the periods, so the verdict stands without them.
    if let Err(error) = periods::of(scenario, &nodes, record, &measured, &judgement).write(folder) {
        tracing::warn!(
            "cannot record the times of the findings: {}",
            record::with_causes(&error)
        );
    }
    Ok((judgement, timeline))
}

/// The settings in force during a recorded run.
pub(crate) fn recorded_settings(scenario: &Scenario, manifest: Option<&Manifest>) -> Settings {
    let recorded = manifest.map(|manifest| manifest.configuration["cluster"]["in_force"].clone());
    let recorded = recorded.and_then(|settings| serde_json::from_value(settings).ok());
    recorded.unwrap_or_else(|| scenario.given_settings(&[]))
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
pub(crate) fn measure(scenario: &Scenario, nodes: &[String], record: &mut RunRecord) -> Measured {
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
    let first_ack = |from| writes.first_ack_from(from);
    let availability = Availability::new(
        nodes,
        &without_data(scenario, nodes, record),
        scenario.tolerance(),
        &faults,
        &record.samples,
        &first_ack,
    );
    // A pool at a node that is cut off gets no answers however well the cluster has recovered, and a full pool starts nothing.
    let throughput = if scenario.workload.groups.is_empty() {
        &record.events[..]
    } else {
        &[]
    };
    let shard_outages: Vec<_> = record.shard_waits.iter().map(|wait| wait.period).collect();
    recovery::measure(
        &mut record.windows,
        &|window| availability.requires_progress(window),
        throughput,
        &writes,
        &shard_outages,
        &record.samples,
        end,
    );
    // Without terms, or with terms that do not work as in Raft, a killed leader may come back as the leader without a new term.
    let has_terms = |(check, _): &(CheckName, &str)| *check != CheckName::OneLeaderPerTerm;
    if scenario.cluster.target.assumes(Assumption::TermPerLeader)
        && record.unsupported_checks.iter().all(has_terms)
    {
        // The probes change leaders too.
        let probed = record.probes.last_round_from.unwrap_or(Nanos::MAX);
        let samples = &record.samples[..record.samples.partition_point(|sample| sample.time < probed)];
        leaders_replaced(&mut record.windows, &record.plan, samples);
    }
    Measured {
        phases: validity::phases(&record.windows, record.load.started, end),
        writes,
        availability,
        // `judge` overrides this from the manifest.
        is_external: false,
    }
}

/// Runs all checks. The verdict only depends on the record, whether it comes from processes or the simulator.
pub(crate) fn verdict(
    scenario: &Scenario,
    nodes: &[String],
    record: &RunRecord,
    measured: &Measured,
) -> Judgement {
    let writes = &measured.writes;
    let context = CheckContext {
        guarantees: &scenario.guarantees(&record.settings_in_force),
        demands: &scenario.demands,
        events: Events {
            faults: &record.windows,
            effects: &record.effects(scenario),
            samples: &record.samples,
            replicas: nodes,
        },
    };
    let level = scenario.demands.evidence();
    let (Guarded { judged, notes, .. }, coverage) = history_checks(scenario, record, context, level);
    let Judged {
        mut checks,
        mut anomalies,
    } = judged;
    checks.extend(unobserved(scenario, record));
    checks.extend(invariant_checks(scenario, record, context));
    let agreement = record.agreement.clone();
    let agreement = agreement.map(|agreement| agreement.limited_to(level));
    if let Some(agreement) = agreement.filter(|_| scenario.checks.converges.deadline().is_some()) {
        agreement.judge(context, &mut checks, &mut anomalies);
    }
    checks.extend(node_checks(scenario, context, record, measured.is_external));
    // Added last: the same violation found in the full history is the better reason, with a name and witnesses.
    checks.extend(record.halt.as_ref().map(online_check));
    // A load that was stopped early says nothing about the remaining faults and recoveries.
    let whole_load = record
        .halt
        .as_ref()
        .is_none_or(|halt| record.final_reads_from.is_some() && halt.seen >= record.load.ended);
    if whole_load && !(record.windows.is_empty() && scenario.episodes.is_empty()) {
        checks.push(validity::faults_effective(scenario, record));
    }
    if whole_load {
        checks.push(validity::traffic(scenario, record, &measured.phases, writes));
    }
    if whole_load && !record.interrupted {
        checks.extend(liveness::checks(scenario, nodes, record, measured));
    }
    let final_reads = record.unread_nodes.clone().or_else(|| final_write(record));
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
    adapter::revise(scenario, record, &mut checks);
    consequences::withdraw(scenario, record, measured, context, &mut checks);
    locks::judge(scenario, record, writes, context, &mut checks, &mut anomalies);
    let run = transactions::RunFacts::new(record.halt.is_some() || record.interrupted, &checks);
    transactions::judge(
        scenario,
        &record.transactions,
        run,
        context,
        &mut checks,
        &mut anomalies,
    );
    limit_checks(&mut checks, level);
    let mut judgement = Judgement::new(checks, anomalies, coverage);
    judgement.explain_reads(scenario.workload.reads);
    if let Some(deadlines) = &record.deadlines {
        deadlines.explain(&mut judgement, scenario, record);
    }
    adapter::explain(&record.client_breaks, &mut judgement);
    adapter::explain_going_on(scenario, record, &mut judgement);
    let errors = &record.errors;
    judgement.report_errors(&errors.outage_errors, errors.explain_outage());
    judgement.report_errors(&errors.tool_errors, false);
    let verdict = &mut judgement.verdict;
    if verdict.outcome < Outcome::Error && record.interrupted {
        verdict.outcome = Outcome::Interrupted;
        verdict.reason =
            "interrupted; all faults were healed, and no violation was found until then".to_owned();
    }
    let unprobed: Vec<String> = record.probes.skipped_nodes().collect();
    for note in notes.iter().chain(&errors.notes).chain(&unprobed) {
        judgement.state(&format!("note: {note}"));
    }
    if !whole_load && record.final_reads_from.is_none() && scenario.checks.lost_writes == LostWrites::None {
        judgement
            .state("note: the run stopped before the final reads; to count lost writes, add `--keep-going`");
    }
    judgement.name_evidence(level);
    judgement.lead_with_loss();
    judgement
}

/// The checks of the history that the scenario asks for.
pub(crate) fn history_options(scenario: &Scenario, final_reads_from: Option<Nanos>) -> Options {
    let lost = scenario.checks.lost_writes == LostWrites::None;
    Options {
        linearizable: scenario.checks.linearizable,
        index_order: scenario.wants_fresh_answers(),
        final_reads_from: final_reads_from.filter(|_| lost),
        ..Options::default()
    }
}

/// Checks the history of a run. Only the answers of a built-in client are trusted.
pub(crate) fn judge_history(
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
    level: EvidenceLevel,
) -> (Guarded, Option<String>) {
    let from = record.final_reads_from;
    let (mut guarded, coverage) = match History::new(&record.events) {
        Ok(mut history) => {
            let options = history_options(scenario, from);
            let left_out = limit_history(&mut history, &options, level);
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

/// Inconclusive checks for watches, scans and sessions that got no responses, or too few.
fn unobserved(scenario: &Scenario, record: &RunRecord) -> Vec<Check> {
    if record.halt.is_some() || record.interrupted {
        return Vec::new();
    }
    let (mut watches, mut sessions, mut scans) = (BTreeSet::new(), BTreeSet::new(), 0);
    for observation in &record.observations {
        match observation {
            Observation::Watch(message) => drop(watches.insert(message.watch)),
            Observation::Scan(_) => scans += 1,
            // Each session has its own key.
            Observation::Stamped(answer) => drop(sessions.insert(answer.key.as_str())),
        }
    }
    let workload = &scenario.workload;
    let scans_expected = match workload.scans.value {
        0 => 0,
        _ => SCANS_MIN,
    };
    let expectations = [
        (
            CheckName::Watches,
            workload.watches.value as usize,
            watches.len(),
            "watches received events",
        ),
        (
            CheckName::Scans,
            scans_expected,
            scans,
            "required scans were answered",
        ),
        (
            CheckName::ExactlyOnce,
            workload.sessions.value as usize,
            sessions.len(),
            "sessions had an acknowledged write",
        ),
    ];
    let insufficient = expectations
        .into_iter()
        .filter(|(_, expected, actual, _)| actual < expected);
    insufficient
        .map(|(name, expected, actual, what)| {
            name.check(
                CheckStatus::Inconclusive,
                format!("only {actual} of {expected} {what}"),
            )
        })
        .collect()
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

fn final_write(record: &RunRecord) -> Option<Check> {
    let (status, detail) = if record.final_write_acknowledged? {
        (
            CheckStatus::Pass,
            "a write after the run was acknowledged".to_owned(),
        )
    } else {
        (
            CheckStatus::Liveness,
            "the write after the run was not acknowledged, although all faults were over".to_owned()
                + &liveness::last_error::of_last_writes(&record.events),
        )
    };
    Some(CheckName::ServesAgain.check(status, detail))
}
