//! The verdict of a hunt, of one of its shards, or of all of them.

use std::cmp::Reverse;

use record::format::{count, plural};
use record::{Find, Hunt, HuntEnd, MergedShard, Outcome, ShardState};

use super::is_decided;
use crate::view::hunt::{findings, shard_problem};

/// Further shards with a problem are only counted; the page has all.
const SHARDS_NAMED_MAX: usize = 10;

/// A sentence of the verdict, with the outcome that it leads to.
type Statement = (Outcome, String);

/// Sets the outcome and the reason that follow from the rest of the record, and puts the most severe finds first.
pub fn judge(hunt: &mut Hunt) {
    hunt.finds.sort_by_key(|find| Reverse(find.standing()));
    let mut statements = statements(hunt);
    let worst = statements.iter().map(|(outcome, _)| *outcome).max();
    hunt.outcome = worst.unwrap_or(Outcome::Pass);
    statements.sort_by_key(|(outcome, _)| *outcome != hunt.outcome);
    hunt.reason = Vec::from_iter(statements.into_iter().map(|(_, line)| line)).join("\n");
}

fn statements(hunt: &Hunt) -> Vec<Statement> {
    let mut statements = violations(hunt);
    let has_violation = statements.iter().any(|(outcome, _)| *outcome >= Outcome::Liveness);
    statements.extend(hunt.error.clone().map(|error| (Outcome::Error, error)));
    statements.extend(shard_problems(&hunt.shards));
    statements.extend((hunt.counts.unconfirmed > 0).then(|| {
        let runs = plural(hunt.counts.unconfirmed, "run");
        let what =
            "missed a deadline beside other clusters, which no run alone has confirmed; hunt with fewer jobs";
        (Outcome::Inconclusive, format!("{runs} {what}"))
    }));
    statements.extend(match hunt.end {
        // Only a hunt that had its time is expected to have covered everything.
        HuntEnd::Time if has_violation => None,
        HuntEnd::Time if hunt.is_merged() => missed_situations(hunt).or_else(|| missed_crash_points(hunt)),
        HuntEnd::Time => {
            lack_of_verdicts(hunt).or_else(|| missed_situations(hunt)).or_else(|| missed_crash_points(hunt))
        }
        _ if hunt.is_merged() => None,
        HuntEnd::Interrupted => {
            Some((Outcome::Interrupted, "interrupted before its time was over".to_owned()))
        }
        HuntEnd::Unfinished => Some((Outcome::Interrupted, "the hunt goes on, or it was killed".to_owned())),
        HuntEnd::FirstFind | HuntEnd::Error => None,
    });
    let (decided, undecided) = (hunt.counts.runs_with(|outcome| outcome == Outcome::Pass), undecided(hunt));
    let is_hidden = |shard: &MergedShard| shard.outcome >= Outcome::Liveness;
    if !has_violation && decided > 0 && !hunt.shards.iter().any(is_hidden) {
        let allowed = hunt.finds.iter().find(|find| find.outcome == Outcome::Pass);
        statements.extend(allowed.map(|allowed| (Outcome::Pass, allowed.reason.clone())));
        statements.push((Outcome::Pass, format!("no violation in {}", plural(decided, "run"))));
    }
    if hunt.counts.safety_only > 0 {
        let runs = plural(hunt.counts.safety_only, "run");
        statements
            .push((Outcome::Pass, format!("no safety violation in {runs} whose deadlines were not judged")));
    }
    if undecided > 0 {
        let runs = plural(undecided, "run");
        statements.push((Outcome::Pass, format!("{runs} decided nothing; the page says why")));
    }
    statements
}

fn violations(hunt: &Hunt) -> Vec<Statement> {
    let violations: Vec<&Find> = hunt.finds.iter().filter(|find| find.outcome != Outcome::Pass).collect();
    let Some(worst) = violations.first() else {
        return Vec::new();
    };
    let failed = hunt.counts.runs_with(|outcome| outcome >= Outcome::Liveness);
    let (mut finds, runs) = (count(violations.len(), "find"), plural(hunt.counts.runs(), "run"));
    let causes = findings(hunt).iter().filter(|alike| alike.find.outcome != Outcome::Pass).count();
    if causes < violations.len() {
        finds = format!("{} from {finds}", count(causes, "finding"));
    }
    let extent = match (failed, runs_in_doubt(hunt)) {
        (0, in_doubt @ 1..) => format!("{in_doubt} of {runs} saw an anomaly that may be the store's"),
        _ => format!("{failed} of {runs} failed"),
    };
    let clock = if worst.needs_fast_clock() { "only on a fast clock: " } else { "" };
    vec![
        (worst.standing(), format!("{clock}{}", worst.reason)),
        (worst.standing(), format!("{finds}: {extent}")),
    ]
}

/// The runs that are inconclusive about a finding.
fn runs_in_doubt(hunt: &Hunt) -> u64 {
    let finds = hunt.finds.iter().filter(|find| find.outcome == Outcome::Inconclusive);
    finds.fold(0, |runs, find| runs.saturating_add(find.runs))
}

fn missed_crash_points(hunt: &Hunt) -> Option<Statement> {
    let points = &hunt.counts.crash_points;
    let has_missed = !points.is_empty()
        && hunt.counts.crash_states == 0
        && points.iter().all(|point| point.before == 0 && point.after == 0);
    has_missed.then(|| {
        (
            Outcome::Inconclusive,
            format!("the power was cut at none of {}; hunt for longer", count(points.len(), "crash point")),
        )
    })
}

fn undecided(hunt: &Hunt) -> u64 {
    hunt.counts
        .runs_with(|outcome| matches!(outcome, Outcome::Inconclusive | Outcome::Error))
        .saturating_sub(hunt.counts.safety_only)
}

/// Why the runs of a hunt say too little about the store, if they do. Each shard is held to this by itself: in a sum, the other
/// machines would hide one that does not work.
pub(super) fn lack_of_verdicts(hunt: &Hunt) -> Option<Statement> {
    let (in_full, safety_only) = (hunt.counts.runs_with(is_decided), hunt.counts.safety_only);
    let decided = in_full.saturating_add(safety_only);
    let runs_with = |meant| hunt.counts.runs_with(|outcome| outcome == meant);
    let error = hunt.runs.iter().find(|run| run.outcome == Outcome::Error);
    let reason = match error {
        Some(run) if runs_with(Outcome::Error) > decided => {
            return Some((Outcome::Error, run.reason.clone()));
        }
        _ if decided == 0 => "no run reached a verdict about the store",
        _ if undecided(hunt) > decided => "most runs reached no verdict about the store",
        _ if safety_only.saturating_add(undecided(hunt)) > in_full => {
            "no safety violation, but the deadlines of most runs were not judged"
        }
        _ if runs_with(Outcome::Interrupted) > 0 => {
            "a run had not ended when the time was over, so the store may hang; the page links its run folder, for `chaos replay`"
        }
        _ => return None,
    };
    Some((Outcome::Inconclusive, reason.to_owned()))
}

fn missed_situations(hunt: &Hunt) -> Option<Statement> {
    let missed = hunt.counts.missed().count();
    let advice = match hunt.shard {
        Some(_) => " in this shard; `reports merge` judges the situations of all shards together",
        None if hunt.is_merged() => " in any shard; hunt for longer",
        None => "; hunt for longer",
    };
    let situations = count(missed, "possible situation");
    (missed > 0).then(|| (Outcome::Inconclusive, format!("{situations} never arose{advice}")))
}

fn shard_problems(shards: &[MergedShard]) -> Vec<Statement> {
    let mut problems = Vec::from_iter(shards.iter().filter(|shard| shard.state != ShardState::Finished));
    problems.sort_by_key(|shard| Reverse(shard.outcome));
    let others = problems.split_off(problems.len().min(SHARDS_NAMED_MAX));
    let others = others.first().map(|worst| {
        let shards = count(others.len(), "more shard");
        (worst.outcome, format!("{shards} with a problem; the page has all"))
    });
    let named = problems.into_iter().map(|shard| (shard.outcome, shard_problem(shard)));
    named.chain(others).collect()
}
