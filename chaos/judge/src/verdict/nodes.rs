//! The checks of the nodes themselves: their invariants, their convergence and their crashes.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Duration;

use analysis::history::is_violation;
use analysis::timeline::{Excuse, Standing, Timeline};
use checker::{self, Invariants};
use record::{Check, CheckName, CheckStatus, Found, Nanos, NodeSample, Role};

use super::{Run, reason, validity};
use crate::brief::Brief;
use crate::facts::{Cause, FailureKind, RunErrors, Stall, stalled};

/// Checks the invariants of Raft. A node that may lose unsynced data may break them across such a loss, but at no other time.
pub(super) fn invariant_checks(run: Run<'_>) -> Vec<Check> {
    let (context, samples) = (run.context, binding_samples(run.context.timeline));
    let judge = |samples: &[NodeSample]| judge_samples(run, samples);
    let checks = judge(&samples);
    let losses = &context.timeline.unsynced_losses;
    if losses.is_empty() || !checks.iter().any(is_violation) {
        return checks;
    }
    // The samples of one node or of all, between the losses that concern them.
    let violations = |node: Option<&String>| -> Vec<Check> {
        let losses = losses.iter().filter(|(_, nodes)| node.is_none_or(|node| nodes.contains(node)));
        let own = samples.iter().filter(|sample| node.is_none_or(|node| sample.node == *node));
        let own: Vec<NodeSample> = own.cloned().collect();
        own.chunk_by(|one, next| !losses.clone().any(|(at, _)| (one.time..next.time).contains(at)))
            .flat_map(judge)
            .filter(is_violation)
            .collect()
    };
    let scopes = context.timeline.replicas.iter().map(Some).chain([None]);
    let within: Vec<Check> = scopes.flat_map(violations).collect();
    let loss = context.guarantees.allowances.iter().find(|allowance| allowance.allows.is_loss());
    let conclude = |check: Check| {
        let demand = CheckName::parse(&check.name).and_then(|name| context.demands.source(name));
        let is_excused = is_violation(&check) && within.iter().all(|broken| broken.name != check.name);
        Standing::with(loss.filter(|_| is_excused).map(|loss| Excuse::of_manual(loss.manual, demand)))
            .conclude(check, None)
    };
    checks.into_iter().map(conclude).collect()
}

/// The checks of what the nodes have done before `end`.
pub(super) fn checks_until(run: Run<'_>, end: Nanos) -> Vec<Check> {
    let (samples, mut errors) = (binding_samples(run.context.timeline), run.record.errors.clone());
    errors.failed_nodes.retain(|failed| failed.at < end);
    let mut checks = judge_samples(run, &samples[..samples.partition_point(|sample| sample.time < end)]);
    checks.push(crash_check(&errors, &run.record.stalls));
    checks
}

/// The samples that the invariants apply to. A damaged node may have another digest. Unless its store has to survive damage, it may also
/// have forgotten its term and its index.
fn binding_samples<'a>(timeline: &Timeline<'a>) -> Cow<'a, [NodeSample]> {
    let mut samples = Cow::Borrowed(timeline.samples);
    for (number, sample) in timeline.samples.iter().enumerate() {
        if timeline.damage.covers(&sample.node, sample.time) {
            let binding = &mut samples.to_mut()[number];
            (binding.digest, binding.compared) = (None, None);
            if !timeline.must_survive_damage {
                *binding = NodeSample::bare(&sample.node, sample.time, Role::Unreachable);
            }
        }
    }
    samples
}

/// Checks of convergence and of node crashes.
pub(super) fn node_checks(run: Run<'_>) -> Vec<Check> {
    let (brief, record, timeline) = (run.brief, run.record, run.context.timeline);
    let mut checks = Vec::new();
    let settled = record
        .final_reads_from
        .filter(|_| record.halt.is_none() && !record.interrupted && record.comparison.is_none())
        .filter(|_| brief.cluster.has_exact_samples);
    let replicas = record.awaited(timeline.damage.sound(timeline.replicas));
    if settled.is_some() && replicas.len() < timeline.replicas.len().min(2) {
        let why = "fewer than two nodes serve data that was not damaged";
        checks.push(CheckName::Converges.check(CheckStatus::Skipped, why.to_owned()));
    } else if let (Some(within), Some(from)) = (record.convergence_limit(brief), settled) {
        let converges = convergence_check(record.is_external);
        // The nodes need not get back to an index that they were allowed to lose.
        let last_loss = timeline.unsynced_losses.iter().map(|(at, _)| *at).max();
        let since = record.samples.partition_point(|sample| Some(sample.time) < last_loss);
        let mut samples = Cow::Borrowed(&record.samples[since..]);
        // Damage may have changed the index that a node reports.
        for damaged in timeline.replicas.iter().filter(|node| !replicas.contains(node)) {
            samples.to_mut().retain(|sample| sample.node != *damaged);
        }
        checks.push(converges(&samples, &replicas, from, within.as_nanos() as Nanos));
    }
    checks.push(crash_check(&record.errors, &record.stalls));
    checks.extend(validity::damage_noticed(brief, record));
    checks
}

/// The check that all nodes kept running, or came back after a fault. It names every exit.
pub(super) fn crash_check(errors: &RunErrors, stalls: &[Stall]) -> Check {
    let mut facts = errors.failure_messages();
    let failed = errors.failed_nodes.iter();
    let mut exits = Vec::from_iter(failed.filter_map(|failed| Some((failed.after?, &failed.message))));
    let has_failed = !facts.is_empty();
    let mut doubt = None;
    if !has_failed {
        facts.extend(errors.down_at_end.iter().map(|node| format!("{node} was down at the end of the run")));
    } else {
        let stalled = stalled_starts(errors, stalls).filter(|_| errors.crashes().next().is_none());
        doubt = stalled
            .map(|time| format!("the test machine or one with nodes stalled for {time:.1?} of that time"));
        facts.extend(
            errors.models.iter().map(|model| format!("the run has cut the power in the {model} model")),
        );
    }
    let is_uncertain = !facts.is_empty() || exits.iter().any(|(cause, _)| cause.is_uncertain());
    exits.sort_by_key(|(cause, _)| !cause.is_uncertain());
    facts.extend(exits.into_iter().map(|(cause, exit)| match cause {
        Cause::Removal => format!("allowed after its removal: {exit}"),
        Cause::Damage => format!("allowed after damage to its files: {exit}"),
        Cause::Restore => format!("after it was restored from a backup, which may explain this: {exit}"),
        Cause::DiskError => format!("allowed after a disk error: {exit}"),
        Cause::FailedSync => {
            format!("after it lost the data of a failed sync, which may explain this: {exit}")
        }
        Cause::EarlierDamage => format!("{exit}; its damage was gone by then, but it may have copied it"),
    }));
    if facts.is_empty() {
        facts.push("no node exited unexpectedly".to_owned());
    }
    let check = |status| Check {
        found: first_failure(errors).map(Box::new),
        ..CheckName::NoCrashes.check(status, reason::distinct(&facts).join("; "))
    };
    match doubt {
        Some(why) => check(CheckStatus::Liveness).in_doubt(&why),
        None if has_failed => check(CheckStatus::Liveness),
        None if is_uncertain => {
            Check { suspected: Some(CheckStatus::Liveness), ..check(CheckStatus::Inconclusive) }
        }
        None => check(CheckStatus::Pass),
    }
}

/// The first failure of a node that no fault is known to explain, with all nodes that have one.
fn first_failure(errors: &RunErrors) -> Option<Found> {
    let failures = errors.suspicious();
    let Some(first) = failures.first() else {
        let sentence = format!("{} was down at the end of the run", errors.down_at_end.first()?);
        return Some(Found { nodes: errors.down_at_end.clone(), ..Found::new(sentence) });
    };
    let what = match first.kind {
        FailureKind::Exit => "exited unexpectedly",
        FailureKind::ExitDuringStart => "ended before it was ready",
        FailureKind::OutOfMemory => "ran out of memory",
        FailureKind::LateStart => "was not ready in time",
        FailureKind::Assertion => "reported a failed assertion",
    };
    let nodes = Vec::from_iter(BTreeSet::from_iter(failures.iter().filter_map(|failed| failed.node.clone())));
    let all = if nodes.len() > 1 { format!("; {} nodes failed in all", nodes.len()) } else { String::new() };
    let sentence = format!("{} {what}{all}", first.node.as_deref().unwrap_or("a node"));
    Some(Found { time: Some(errors.beginning(first)), nodes, ..Found::new(sentence) })
}

/// For how long the machine stalled during late starts, if that was at least a tenth of the time for each.
fn stalled_starts(errors: &RunErrors, stalls: &[Stall]) -> Option<Duration> {
    let stalled = errors.waits_for_starts().map(|wait| {
        Some(stalled(stalls, wait.start, wait.end)).filter(|stalled| stalled * 10 >= wait.end - wait.start)
    });
    stalled.sum::<Option<Nanos>>().filter(|sum| *sum > 0).map(Duration::from_nanos)
}

/// The check that all nodes reach the same state after the load. Others may go on writing to an external cluster.
pub(super) fn convergence_check(is_external: bool) -> fn(&[NodeSample], &[String], Nanos, Nanos) -> Check {
    if is_external { converges_or_catches_up } else { checker::converges }
}

/// Most stores report only their newest state, and with their default settings, some report none. While others write, it is then only
/// known whether all nodes have got as far as the load.
fn converges_or_catches_up(samples: &[NodeSample], nodes: &[String], from: Nanos, within: Nanos) -> Check {
    let check = checker::converges_while_others_write(samples, nodes, from, within);
    if check.status == CheckStatus::Pass || samples.iter().any(|sample| sample.compared.is_some()) {
        return check;
    }
    let in_time = samples.iter().filter(|sample| (from..=from.saturating_add(within)).contains(&sample.time));
    let ends = nodes.iter().map(|node| {
        let mut own = in_time.clone().filter(|sample| sample.node == *node);
        let first = own.find(|sample| sample.is_answer())?;
        Some((first.applied, own.next_back().filter(|last| last.is_answer())?))
    });
    let Some((first, last)) = ends.collect::<Option<(Vec<u64>, Vec<&NodeSample>)>>() else {
        return check;
    };
    let reached = first.into_iter().max().unwrap_or_default();
    let contradict = |one: &NodeSample, other: &NodeSample| {
        let differ = one.digest.is_some() && other.digest.is_some() && one.digest != other.digest;
        let both_lead = one.node != other.node && one.role == Role::Leader && other.role == Role::Leader;
        both_lead || (differ && one.applied == other.applied)
    };
    if last.iter().any(|one| one.applied < reached || last.iter().any(|other| contradict(one, other))) {
        return check;
    }
    let detail = format!(
        "all nodes have reached index {reached}, where the load ended, but their states were not compared: they reported no digests \
         for a common index"
    );
    CheckName::Converges.check(CheckStatus::Skipped, detail)
}

/// Whether a run can stop waiting for its nodes, whose load ended at `from`.
pub fn have_converged(
    samples: &[NodeSample],
    nodes: &[String],
    from: Nanos,
    within: Duration,
    is_external: bool,
) -> bool {
    convergence_check(is_external)(samples, nodes, from, within.as_nanos() as Nanos).status
        == CheckStatus::Pass
}

/// The Raft invariants to check, during the run and after it.
pub fn invariants(brief: &Brief, unsupported_checks: &[(String, String)]) -> Invariants {
    let nodes = brief.cluster.nodes as usize;
    // The checker takes only constant reasons, so `judge_samples` adds them.
    let names =
        unsupported_checks.iter().filter_map(|(check, _)| Some((CheckName::parse(check)?.as_str(), "")));
    Invariants::of_cluster(nodes, brief.checks.one_leader_per_term).without(&Vec::from_iter(names))
}

/// The result of each invariant for these samples of a run.
fn judge_samples(run: Run<'_>, samples: &[NodeSample]) -> Vec<Check> {
    let unsupported = &run.record.unsupported_checks;
    let mut checks = invariants(run.brief, unsupported).judge(samples);
    for check in &mut checks {
        if let Some((_, why)) = unsupported.iter().find(|(name, _)| *name == check.name) {
            check.detail.clone_from(why);
        }
    }
    checks
}
