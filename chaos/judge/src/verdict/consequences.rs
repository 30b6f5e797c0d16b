//! Some faults break a cluster in a way that its store does not promise to survive. What fails from then on is no finding, but what had
//! failed before stays one.

use analysis::history::undecided_loss;
use analysis::timeline::Judged;
use record::{Check, CheckName, CheckStatus, Nanos, Role};

use super::{Run, liveness, nodes};

/// When the faults broke the cluster, why, and the statuses of checks that this explains.
type Breakage = (Nanos, String, &'static [CheckStatus]);

/// Makes those `checks` of the cluster inconclusive that have only failed after the faults broke the cluster.
pub(super) fn withdraw(run: Run<'_>, of_history: &Judged, checks: &mut [Check]) {
    let Some((at, why, explains)) = loss_to_altered_files(run, of_history).or_else(|| lasting_outage(run))
    else {
        return;
    };
    let timeline = run.context.timeline;
    let samples = &timeline.samples[..timeline.samples.partition_point(|sample| sample.time < at)];
    let earlier = [nodes::judge_samples(run, samples), liveness::checks_until(run, at)].concat();
    let mut down = samples.iter().filter(|sample| sample.role == Role::Down);
    let has_crashed = down.any(|sample| !timeline.was_ended(&sample.node, sample.time));
    for check in checks.iter_mut().filter(|check| explains.contains(&check.status)) {
        let is_same = |one: &Check| one.name == check.name && one.status == check.status;
        let had_failed = earlier.iter().any(is_same) || (check.name == CheckName::NoCrashes && has_crashed);
        if !had_failed {
            check.status = CheckStatus::Inconclusive;
            check.detail += &format!("; but {why}");
        }
    }
}

/// Once a cluster has lost committed writes to a damaged or restored node, the nodes that still have them contradict its leader. Only wrong
/// answers of suspect nodes show that.
fn loss_to_altered_files(run: Run<'_>, of_history: &Judged) -> Option<Breakage> {
    let at = run.context.timeline.all_suspect_from().filter(|_| of_history.needs_suspect)?;
    // The final reads may have been answered by a node that still has the writes.
    let has_lost = undecided_loss(&of_history.checks).map_or("may have lost", |_| "had lost");
    let why =
        format!("the cluster {has_lost} committed writes to a node whose files were damaged or restored");
    Some((at, why, &[CheckStatus::Liveness, CheckStatus::Violation]))
}

/// The store has taken no write since it lost its majority in a way after which it may need an operator.
fn lasting_outage(run: Run<'_>) -> Option<Breakage> {
    let mut losses = run.context.timeline.fatal_losses(run.brief.cluster.survives_total_outages);
    let (loss, why) = losses.find(|(loss, _)| run.writes.first_ack_from(loss.until).is_none())?;
    (run.record.final_write() != Some(true)).then_some((loss.from, why, &[CheckStatus::Liveness]))
}
