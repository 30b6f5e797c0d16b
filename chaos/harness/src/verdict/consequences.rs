//! Some faults break a cluster in a way that its store does not promise to survive. What fails from then on is no finding, but what had
//! failed before stays one.

use record::{Check, CheckName, CheckStatus, FaultWindow, Nanos, Role};
use stores::store::Ending;

use super::{Measured, RunRecord, liveness, nodes};
use crate::analysis::history::{CheckContext, undecided_loss};
use crate::analysis::seconds;
use crate::scenario::Scenario;

/// The moment at which the faults broke the cluster.
struct Breakage {
    at: Nanos,
    why: String,
    /// The statuses of checks that the breakage explains.
    explains: &'static [CheckStatus],
}

/// Makes those `checks` of the cluster inconclusive that have only failed after the faults broke the cluster.
pub(super) fn withdraw(
    scenario: &Scenario,
    record: &RunRecord,
    measured: &Measured,
    context: CheckContext<'_>,
    of_history: &[Check],
    checks: &mut [Check],
) {
    let Some(breakage) = loss_to_altered_files(measured, context, of_history)
        .or_else(|| outage_after_altered_files(record, measured, context))
        .or_else(|| total_outage(scenario, record, measured, context))
    else {
        return;
    };
    let samples = &record.samples[..record.samples.partition_point(|sample| sample.time < breakage.at)];
    let mut earlier = nodes::judge_samples(scenario, record, samples);
    earlier.extend(liveness::checks_until(
        scenario,
        context.timeline.events.replicas,
        record,
        measured,
        breakage.at,
    ));
    let has_crashed = has_crashed_before(context, breakage.at);
    for check in checks
        .iter_mut()
        .filter(|check| breakage.explains.contains(&check.status))
    {
        let had_failed = earlier
            .iter()
            .any(|one| one.name == check.name && one.status == check.status)
            || (check.name == CheckName::NoCrashes && has_crashed);
        if !had_failed {
            check.status = CheckStatus::Inconclusive;
            check.detail += &format!("; but {}", breakage.why);
        }
    }
}

/// Once a cluster has lost committed writes to a damaged or restored node, the nodes that still have them contradict its leader.
fn loss_to_altered_files(
    measured: &Measured,
    context: CheckContext<'_>,
    checks: &[Check],
) -> Option<Breakage> {
    // The final reads may have been answered by a node that still has the writes.
    let is_undecided =
        |check: &Check| check.name == CheckName::Linearizable && check.status == CheckStatus::Inconclusive;
    let has_lost = match undecided_loss(checks) {
        Some(_) => "had lost",
        None if checks.iter().any(is_undecided) && !measured.writes.acked.is_empty() => "may have lost",
        None => return None,
    };
    Some(Breakage {
        at: context.timeline.all_suspect_from()?,
        why: format!(
            "the cluster {has_lost} committed writes to a node whose files were damaged or restored"
        ),
        explains: &[CheckStatus::Liveness, CheckStatus::Violation],
    })
}

/// A node that returns on altered files while no majority of the others is available decides what the cluster knows. Patroni, for one,
/// was seen to promote no standby after that.
fn outage_after_altered_files(
    record: &RunRecord,
    measured: &Measured,
    context: CheckContext<'_>,
) -> Option<Breakage> {
    if context.timeline.must_survive_damage || record.final_write() == Some(true) {
        return None;
    }
    let faults = || {
        context
            .timeline
            .events
            .faults
            .iter()
            .zip(context.timeline.events.effects)
    };
    let is_away = |node: &String, at: Nanos| {
        faults().any(|(window, effect)| {
            (effect.blocks_replication || effect.alters_files())
                && window.targets.contains(node)
                && (effect.begins(window)..=window.healed.unwrap_or(Nanos::MAX)).contains(&at)
        })
    };
    let replicas = context.timeline.events.replicas;
    faults()
        .filter(|(_, effect)| effect.alters_files())
        .find_map(|(window, _)| {
            let at = window.healing?;
            let intact = replicas.iter().filter(|node| !is_away(node, at)).count();
            let is_cause =
                2 * intact <= replicas.len() && measured.writes.first_ack_from(window.healed?).is_none();
            let why = format!(
                "{} left no majority with intact files at {}, and the store does not promise to survive that",
                window.label,
                seconds(at)
            );
            is_cause.then_some(Breakage {
                at,
                why,
                explains: &[CheckStatus::Liveness],
            })
        })
}

/// Some clusters wait for an operator once a process has ended and no majority was left.
fn total_outage(
    scenario: &Scenario,
    record: &RunRecord,
    measured: &Measured,
    context: CheckContext<'_>,
) -> Option<Breakage> {
    let file = scenario.cluster.target.file()?;
    if file.episodes.survives_total_outages || record.final_write() == Some(true) {
        return None;
    }
    let window = endings(context).find(|window| {
        measured.availability.requires_progress(window) == Some(false)
            && window
                .healing
                .is_none_or(|restart| measured.writes.first_ack_from(restart).is_none())
    })?;
    Some(Breakage {
        at: window.injecting,
        why: format!(
            "{} at {} left no majority, and this store then needs an operator (`survives_total_outages: false`)",
            window.label,
            seconds(window.injecting)
        ),
        explains: &[CheckStatus::Liveness],
    })
}

/// The faults that have ended processes.
fn endings(context: CheckContext<'_>) -> impl Iterator<Item = &FaultWindow> {
    let faults = context
        .timeline
        .events
        .faults
        .iter()
        .zip(context.timeline.events.effects);
    faults.filter_map(|(window, effect)| Ending::Restart.includes(*effect).then_some(window))
}

/// Whether a node was down before `time`, although no fault had ended it.
fn has_crashed_before(context: CheckContext<'_>, time: Nanos) -> bool {
    let earlier = context
        .timeline
        .events
        .samples
        .iter()
        .take_while(|sample| sample.time < time);
    earlier.filter(|sample| sample.role == Role::Down).any(|down| {
        !endings(context).any(|fault| {
            fault.targets.contains(&down.node)
                && fault.injecting <= down.time
                && fault.healed.is_none_or(|at| down.time <= at)
        })
    })
}
