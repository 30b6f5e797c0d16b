//! What the faults of a record did: the timeline that the checks ask, and the recovery from each fault and its cost.

use std::collections::{BTreeSet, HashSet};

use analysis::Period;
use analysis::cost::{Loss, Observed};
use analysis::outages::{Outage, is_severe};
use analysis::recovery::{self, Leaders};
use analysis::timeline::{
    Assumptions, Availability, CheckContext, Events, Layout, NODES_MIN, Promise, Skew, Span, Timeline,
    Unknown, named,
};
use analysis::writes::{AckedWrite, Writes};
use record::cost::FaultCost;
use record::effects::FaultEffect;
use record::{
    Anomaly, AnomalyKind, CheckName, Event, EventKind, FaultWindow, Function, LoopKind, Measure, Nanos,
    NodeSample, Value,
};
use record::{Phase, evidence_of, neutral_evidence};
use storefile::guarantees::{Allows, Guarantees};

use super::commands::{self, Silence};
use super::{Judgement, Run, RunRecord, partitions, periods, validity};
use crate::brief::Brief;
use crate::facts::{FailedNode, FailureKind};
use crate::fault::{Conduct, Impact, InjectedFault, NodeEffects, Process, RecordedFault, Setting};

/// The fault after which a node has failed to start again.
pub(super) fn fault_before_start(record: &RunRecord, failed: &FailedNode) -> Option<String> {
    let is_start = matches!(failed.kind, FailureKind::ExitDuringStart | FailureKind::LateStart);
    let node = failed.node.as_ref().filter(|_| is_start)?;
    let faults = record.windows.iter().zip(&record.plan);
    let healed = faults.filter(|(window, fault)| {
        fault.kind.effects.is_outage()
            && window.targets.contains(node)
            && window.healing.is_some_and(|healing| healing <= failed.at)
    });
    healed.map(|(window, _)| window).max_by_key(|window| window.healing).map(named)
}

/// Notes in each fault window what the fault has cost, which changes no later verdict of this record. Returns the writes of the load.
pub(super) fn prepare(brief: &Brief, record: &mut RunRecord) -> Writes {
    let writes = Writes::from_events(&record.events);
    // Without the plan, the windows keep what the run has measured.
    if record.incomplete.is_none() {
        let all = &Assumptions::all();
        let silences = commands::resolve(record, &mut record.effects(brief), all);
        let availability = availability(brief, record, &silences, &writes, all);
        measure(brief, record, &availability, &writes);
    }
    writes
}

/// Lends `judge` the timeline of what may have been.
pub(super) fn with_timeline<T>(brief: &Brief, record: &mut RunRecord, judge: impl FnOnce(Run<'_>) -> T) -> T {
    let writes = prepare(brief, record);
    on_timeline(brief, record, &writes, &Assumptions::all(), false, judge)
}

/// Makes the timeline of a record on these assumptions, and lends it to `judge`.
pub(super) fn on_timeline<T>(
    brief: &Brief,
    record: &RunRecord,
    writes: &Writes,
    assumptions: &Assumptions,
    has_wrong_answers: bool,
    judge: impl FnOnce(Run<'_>) -> T,
) -> T {
    let (mut guarantees, mut promises) = (brief.guarantees.clone(), promises(brief, record));
    if record.evictions.as_ref().is_some_and(|what| assumptions.grant(Unknown::Eviction, || what.clone())) {
        promises.clear();
        guarantees.allow(
            Allows::Divergence,
            "any key may be evicted at any time",
            guarantees.guarantee.source,
        );
    }
    let (guarantees, demands, samples) = (&guarantees, &brief.demands, &record.samples);
    let (mut faults, mut effects) = (record.windows.clone(), record.effects(brief));
    let silences = commands::resolve(record, &mut effects, assumptions);
    faults.extend(silences.iter().map(|silence| silence.window.clone()));
    effects.extend(silences.iter().map(|silence| silence.effect));
    let (replicas, damage) = (&replicas_of(brief, record), &record.errors.damage);
    let events =
        Events { faults: &faults, effects: &effects, samples, replicas, damage, promises: &promises };
    let layout = match brief.has_shards() {
        true => Layout::Shards,
        false if brief.cluster.is_drill => Layout::Addresses,
        false => Layout::Replicas,
    };
    let mut timeline = Timeline::new(events, guarantees, demands, layout, assumptions);
    timeline.availability = availability(brief, record, &silences, writes, assumptions);
    timeline.skews.extend(faults.iter().zip(&record.plan).filter_map(|(window, planned)| {
        let (jump, drift) = planned.kind.skew?;
        let (jump_nanos, rate) = (jump.ms as f64 * 1e6, drift.0 / 100.0);
        window.injected.map(|_| Skew { window, jump_nanos, rate })
    }));
    // Once a cluster has lost writes to a damaged node, the nodes that still have them contradict its leader.
    let corrupted = timeline.all_suspect_from().filter(|_| has_wrong_answers);
    let fatal = timeline.fatal_losses(brief.cluster.survives_total_outages).find(|(loss, why)| {
        writes.first_ack_from(loss.until).is_none()
            && record.final_write() != Some(true)
            && assumptions.grant(Unknown::Operator, || why.clone())
    });
    timeline.broken_from = corrupted.or(fatal.map(|(loss, _)| loss.from));
    let context = CheckContext { guarantees, demands, timeline: &timeline };
    judge(Run { brief, workloads: &(), record, writes, context })
}

fn promises<'a>(brief: &'a Brief, record: &'a RunRecord) -> Vec<Promise<'a>> {
    let promises = brief.upgrades.iter().filter_map(|(fault, guarantees)| {
        let (nodes, from) = match fault {
            None => (&record.nodes, 0),
            Some(fault) => {
                record.windows.get(*fault).and_then(|window| Some((&window.targets, window.healing?)))?
            }
        };
        Some(nodes.iter().map(move |node| Promise { node, from, guarantees }))
    });
    promises.flatten().collect()
}

fn replicas_of(brief: &Brief, record: &RunRecord) -> Vec<String> {
    let mut with_keys = record.nodes.clone();
    with_keys.retain(|node| !brief.cluster.without_keys.contains(node));
    replicas(&with_keys, &brief.guarantees, &record.samples)
}

/// The phases before, during and after the faults. Like [`judge`](super::judge), it notes in each fault window what the fault has cost.
pub fn phases(brief: &Brief, record: &mut RunRecord) -> Vec<Phase> {
    prepare(brief, record);
    validity::phases(record)
}

fn resolved_effects(brief: &Brief, record: &RunRecord) -> Vec<FaultEffect> {
    let mut effects = record.effects(brief);
    commands::resolve(record, &mut effects, &Assumptions::all());
    effects
}

/// The fault that an outage is charged to.
pub(super) struct Cause {
    pub(super) name: String,
    pub(super) nodes: Vec<String>,
    /// The last severe fault in the outage before its deadline: the store may have recovered without that one.
    pub(super) later: Option<String>,
}

/// The outage that a `wait` is, and its cause.
pub(super) fn outage(
    brief: &Brief,
    record: &RunRecord,
    writes: &Writes,
    wait: Period,
    deadline: Nanos,
) -> (Period, Option<Cause>) {
    let effects = resolved_effects(brief, record);
    let Outage { period, cause } = Outage::of(wait, &record.windows, &effects, writes);
    let later = record.windows.iter().zip(&effects).enumerate().filter(|(number, (window, effect))| {
        Some(*number) != cause
            && is_severe(effect)
            && window.injected.is_some_and(|at| (period.from..=deadline).contains(&at))
    });
    let last = later.map(|(_, (window, _))| window).max_by_key(|window| window.injecting);
    let cause = cause.map(|number| &record.windows[number]);
    (period, cause.map(|one| Cause { name: named(one), nodes: one.targets.clone(), later: last.map(named) }))
}

/// The writes that the verdict counts as lost; `None` if it does not say which these are.
fn losses(brief: &Brief, record: &RunRecord, judgement: &Judgement) -> Option<Vec<Loss>> {
    periods::lost_writes(record, judgement).map(|lost| {
        if lost.is_empty() {
            return Vec::new();
        }
        on_timeline(brief, record, &Writes::from_events(&record.events), &Assumptions::all(), false, |run| {
            let loss = |(invoke, end): &(Event, Event)| {
                let (node, from, until) = (end.node.as_deref(), invoke.time, end.time);
                Loss {
                    process: end.process,
                    write: AckedWrite { started: from, acked: until },
                    allowed_at: run.context.timeline.first_allowed_loss(Span {
                        node,
                        key: None,
                        from,
                        until,
                        is_final: false,
                    }),
                }
            };
            lost.iter().map(loss).collect()
        })
    })
}

/// Gives the findings of lost writes that have no cause yet the faults that [`fault_costs`] charges them to.
pub(super) fn blame_losses(brief: &Brief, record: &RunRecord, judgement: &mut Judgement) {
    let is_unexplained = |one: &&Anomaly| one.kind == AnomalyKind::LostWrites && one.cause.is_none();
    let Some(sentence) = judgement.anomalies.iter().find(is_unexplained).map(Anomaly::headline) else {
        return;
    };
    let losses = losses(brief, record, judgement);
    let observed = Observed {
        faults: &record.windows,
        effects: &resolved_effects(brief, record),
        events: &record.events,
        losses: losses.as_deref(),
        final_reads_from: record.final_reads_from,
        ..Observed::default()
    };
    let cause = observed.cause_of_losses();
    let findings = judgement.verdict.checks.iter_mut().filter_map(|check| check.found.as_mut());
    for found in findings.filter(|found| found.sentence == sentence) {
        found.cause.clone_from(&cause);
    }
}

/// A fault that is planned for the end of another one may begin this long before it.
const OVERLAP_MIN: Nanos = 100_000_000;

/// What each fault has cost. It follows the verdict, which says whether writes were lost. Empty for a record that lacks its plan.
pub fn fault_costs(brief: &Brief, record: &mut RunRecord, judgement: &Judgement) -> Vec<FaultCost> {
    if record.windows.is_empty() || record.incomplete.is_some() {
        return Vec::new();
    }
    let losses = losses(brief, record, judgement);
    let has_groups = !brief.load.groups.is_empty();
    // Groups of clients also ask followers, whose refusals would count as failures.
    let latencies = record.latencies.as_ref().filter(|_| !has_groups);
    let observed = Observed {
        faults: &record.windows,
        effects: &resolved_effects(brief, record),
        events: &record.events,
        losses: losses.as_deref(),
        final_reads_from: record.final_reads_from,
        shard_outages: &Vec::from_iter(record.shard_waits.iter().map(|wait| wait.period)),
        latencies: latencies.map(|log| (log, Measure::main(record.load.load.kind != LoopKind::Closed))),
        has_groups,
        end: record.load.ended,
    };
    let faults = Vec::from_iter(record.windows.iter().zip(&record.plan));
    let named = |(cost, (window, planned)): (FaultCost, &(&FaultWindow, &RecordedFault))| {
        // A cost is that of all faults in force, so it must not be read as that of the last one alone.
        let in_force = faults.iter().filter(|(other, _)| {
            other.injected.is_some()
                && other.injecting < window.injecting
                && other.healing.is_none_or(|at| at > window.injecting + OVERLAP_MIN)
        });
        let during = Vec::from_iter(in_force.map(|(_, other)| other.description.as_str())).join(" and ");
        FaultCost {
            planned_fault: if during.is_empty() {
                planned.description.clone()
            } else {
                format!("{}, during {during}", planned.description)
            },
            ..cost
        }
    };
    observed.costs().into_iter().zip(&faults).map(named).collect()
}

/// The nodes that hold the data. If not all do: the nodes that have reported a digest, filled up with others to the number of replicas.
pub fn replicas(nodes: &[String], guarantees: &Guarantees, samples: &[NodeSample]) -> Vec<String> {
    let Some(needed) = guarantees.replicas else {
        return nodes.to_vec();
    };
    let has_data =
        |node: &String| samples.iter().any(|sample| sample.node == *node && sample.digest.is_some());
    let (mut replicas, others): (Vec<String>, Vec<String>) = nodes.iter().cloned().partition(has_data);
    let missing = needed.saturating_sub(replicas.len());
    replicas.extend(others.into_iter().take(missing));
    replicas
}

fn availability(
    brief: &Brief,
    record: &RunRecord,
    silences: &[Silence],
    writes: &Writes,
    assumptions: &Assumptions,
) -> Availability {
    let (guarantees, replicas) = (&brief.guarantees, &replicas_of(brief, record)[..]);
    let faults = record.windows.iter().zip(&record.plan);
    let mut faults = Vec::from_iter(faults.map(|(window, planned)| InjectedFault {
        window,
        fault: planned.kind,
        first_side: None,
    }));
    for step in record.episodes.steps() {
        if let Some(injected) = faults.get_mut(step.fault) {
            injected.first_side = step.between.first().map(Vec::len);
        }
    }
    for Silence { command, window, .. } in silences.iter().filter(|_| record.incomplete.is_none()) {
        // The command is taken for a fault of the nodes that fell silent, if the run knows all nodes.
        let knows_all = !brief.cluster.may_have_more_nodes;
        let (name, is_by_hand) = (|| named(&record.windows[*command]), record.plan[*command].is_by_hand);
        let command = &mut faults[*command].fault;
        command.impact = if knows_all && !is_by_hand { Impact::None } else { Impact::Cluster };
        let is_away =
            knows_all || record.nodes.len() >= NODES_MIN || assumptions.grant(Unknown::Command, name);
        let fault = Conduct {
            impact: if is_away { Impact::Targets } else { Impact::None },
            effects: NodeEffects { process: Process::Paused, ..command.effects },
            ..*command
        };
        faults.push(InjectedFault { window, fault, first_side: None });
    }
    let first_served = &|node: Option<&str>, from| match node {
        None => writes.first_ack_from(from),
        Some(node) => first_served_by(&record.events, node, from),
    };
    let members = BTreeSet::from_iter(record.samples.iter().map(|sample| &sample.node));
    let has_no_data = |node: &&String| guarantees.replicas.is_some() && !replicas.contains(node);
    let without_data = Vec::from_iter(members.into_iter().filter(has_no_data).cloned());
    let (nodes, without_data) = if brief.tolerance.kinds.is_empty() {
        (replicas, without_data)
    } else {
        (&record.nodes[..], Vec::new())
    };
    let setting = Setting {
        nodes,
        without_data: &without_data,
        may_have_more_nodes: brief.cluster.may_have_more_nodes,
        tolerance: brief.tolerance,
        samples: &record.samples,
        has_one_log: !guarantees.may_fork(),
        load: record.load_rate(brief),
        first_served,
        assumptions,
    };
    crate::fault::availability(&faults, setting)
}

/// When a node has first acknowledged a write after `from`, or returned the value of one that began then.
pub(super) fn first_served_by(events: &[Event], node: &str, from: Nanos) -> Option<Nanos> {
    let mut newer = HashSet::new();
    let served = events.iter().filter(|event| event.time > from).find(|event| {
        let value = match &event.value {
            Value::One(value) | Value::Pair(_, Some(value)) => Some(value),
            _ => None,
        };
        newer.extend(value.filter(|_| event.kind == EventKind::Invoke));
        let is_new = event.f != Function::Read || value.is_some_and(|value| newer.contains(value));
        is_new && event.kind == EventKind::Ok && event.node.as_deref() == Some(node)
    });
    served.map(|event| event.time)
}

/// Gives each fault window its recovery, and the evidence that follows from the history and the samples.
fn measure(brief: &Brief, record: &mut RunRecord, availability: &Availability, writes: &Writes) {
    for (window, observed) in record.windows.iter_mut().zip(&record.evidence_counts) {
        window.evidence.truncate(*observed);
    }
    if record.is_external && partitions::needs_majority(&brief.guarantees, record.nodes.len()) {
        partitions::check(&mut record.windows, &record.plan, &record.nodes, &record.events);
    }
    // A pool at a node that is cut off gets no answers however well the cluster has recovered, and a full pool starts nothing.
    let throughput = if brief.load.groups.is_empty() { &record.events[..] } else { &[] };
    let shard_outages: Vec<_> = record.shard_waits.iter().map(|wait| wait.period).collect();
    recovery::measure(
        &mut record.windows,
        availability,
        throughput,
        writes,
        &shard_outages,
        &record.samples,
        record.load.ended,
    );
    // Without terms, or with terms that do not work as in Raft, a killed leader may come back as the leader without a new term.
    let has_terms = |(check, _): &(String, String)| *check != CheckName::OneLeaderPerTerm;
    if brief.cluster.has_term_per_leader && record.unsupported_checks.iter().all(has_terms) {
        // The probes change leaders too.
        let probed = record.probes.last_round_from.unwrap_or(Nanos::MAX);
        let samples = &record.samples[..record.samples.partition_point(|sample| sample.time < probed)];
        leaders_replaced(&mut record.windows, &record.plan, samples);
    }
}

/// Adds evidence that a killed node was the leader: in that case, a later term has to begin.
pub(super) fn leaders_replaced(windows: &mut [FaultWindow], plan: &[RecordedFault], samples: &[NodeSample]) {
    let leaders = Leaders::from_samples(samples);
    let begins: Vec<Nanos> = windows.iter().map(|window| window.injecting).collect();
    for (window, fault) in windows.iter_mut().zip(plan) {
        if !fault.is_aimed_at_leader || fault.kind.effects.process != Process::Ends {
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
            Some(leader) => {
                evidence_of(true, format!("{} leads in term {} after the fault", leader.node, leader.term))
            }
            None => evidence_of(false, "no leader of a later term was observed".to_owned()),
        });
    }
}
