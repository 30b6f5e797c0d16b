//! Violations that the run itself may have caused, by damaging the files of a node or by restoring an old copy of them.
//!
//! Few stores promise to survive that, and no manual allows what follows from it. So such a run is neither a violation nor an allowed
//! anomaly: it is inconclusive.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use checker::Options;
use checker::history::History;
use record::{Check, CheckName, CheckStatus, Event, EventKind, Nanos, NodeSample, Role, Witness};
use stores::store::{Allows, Crashed, Ending};

use super::anomalies::Search;
use super::causes::Cause;
use super::operation::Operation;
use super::{CheckContext, Judged, fork, is_violation, judge, mark_inconclusive};

/// Makes the violations in `judged` inconclusive if altered files explain all of them.
pub(super) fn withdraw(
    judged: &mut Judged,
    recorded: &[Operation],
    options: &Options,
    context: CheckContext<'_>,
) {
    let faults: Vec<Cause<'_>> = context
        .events
        .causes()
        .filter(|cause| cause.effect.alters_files())
        .collect();
    let violation = judged.anomalies.iter().position(|anomaly| !anomaly.allowed);
    let Some(violation) = violation.filter(|_| !faults.is_empty() && !must_survive_damage(context)) else {
        return;
    };
    let mut guarantees = context.guarantees.clone();
    guarantees.survives_damage = true;
    for loss in losses(context) {
        guarantees.allow(
            loss,
            "a node may lose what its files no longer have",
            "`survives_damage`",
        );
    }
    let lenient = CheckContext {
        guarantees: &guarantees,
        ..context
    };
    let fails = |rest: &[&Operation]| {
        judge(&history(rest), options, lenient)
            .checks
            .iter()
            .any(is_violation)
    };
    let mut rest = without_reads_of_altered_data(recorded, &faults, context.events.samples);
    let mut proof_of_loss = None;
    if fails(&rest) {
        let forks = fork::find(recorded, &faults, lenient);
        if forks.is_empty()
            || Search::new(recorded, rest.iter().copied())
                .impossible_reads()
                .is_some()
        {
            return;
        }
        forks.iter().for_each(|fork| fork.remove_diverged_keys(&mut rest));
        if fails(&rest) {
            return;
        }
        proof_of_loss = forks.into_iter().find_map(|fork| fork.proof_of_loss);
    }
    let causes: Vec<String> = faults.iter().map(|fault| fault.named()).collect();
    let detail = format!(
        "{}; but {} can explain that, and the store does not promise to survive altered files. To demand that it does, add `--strict`",
        judged.anomalies.remove(violation).headline(),
        causes.join(" or ")
    );
    mark_inconclusive(&mut judged.checks, CheckStatus::Violation, &detail);
    // The final reads may have been answered by a node that still has the writes.
    let proof_of_loss =
        proof_of_loss.or_else(|| undecided_loss(&judged.checks).and_then(|_| first_loss(recorded, options)));
    let lost_writes = judged
        .checks
        .iter_mut()
        .find(|check| check.name == CheckName::LostWrites);
    if let Some((check, proof)) = lost_writes.zip(proof_of_loss) {
        (check.status, check.detail) = (CheckStatus::Inconclusive, detail);
        check.witness = Some(proof);
    }
}

/// The proof for the earliest of the lost writes. It tells which fault has broken the cluster.
fn first_loss(recorded: &[Operation], options: &Options) -> Option<Witness> {
    let lost = checker::lost_writes(&history(&Vec::from_iter(recorded)), options.final_reads_from?).lost;
    lost.into_iter()
        .min_by_key(|proof| proof.operations.first().map(|(write, _)| write.time))
}

/// Whether the store promises to survive altered files, or the user demands it.
pub(crate) fn must_survive_damage(context: CheckContext<'_>) -> bool {
    let is_forbidden = |loss| context.demands.against(loss).is_some();
    context.guarantees.survives_damage || losses(context).into_iter().any(is_forbidden)
}

/// The responses with a value that nobody has tried to write to their key.
pub(crate) fn corrupt_reads(history: &History) -> Vec<Event> {
    let recorded = Operation::all(history);
    let is_corrupt = corruption_test(&recorded);
    let corrupt = recorded.iter().filter(|one| is_corrupt(one));
    corrupt.filter_map(|one| one.end.clone()).collect()
}

/// A predicate for corrupt reads. The value of a failed write is not corrupt: it shows that the write was applied.
fn corruption_test(recorded: &[Operation]) -> impl Fn(&Operation) -> bool {
    let attempted = recorded
        .iter()
        .filter_map(|one| Some((one.key(), one.attempted()?)));
    let attempted: HashSet<_> = attempted.collect();
    move |one| {
        one.read()
            .flatten()
            .is_some_and(|value| !attempted.contains(&(one.key(), value)))
    }
}

/// The check `lost_writes`, if it has proof of a loss that the run itself or an adapter may have caused.
pub(crate) fn undecided_loss(checks: &[Check]) -> Option<&Check> {
    let is_withdrawn = |check: &&Check| check.status == CheckStatus::Inconclusive && check.witness.is_some();
    checks
        .iter()
        .find(|check| check.name == CheckName::LostWrites)
        .filter(is_withdrawn)
}

/// The losses that altered files can cause. A cluster loses what a node has lost if that node leads, or if too few others have it.
fn losses(context: CheckContext<'_>) -> Vec<Allows> {
    let shows_leader = context
        .events
        .samples
        .iter()
        .any(|sample| sample.role == Role::Leader);
    let decisive = if shows_leader {
        Crashed::Leader
    } else {
        Crashed::Any
    };
    let endings = [(Ending::Damage, None), (Ending::Restore, Some(Duration::ZERO))].into_iter();
    endings
        .flat_map(|(after, age)| {
            [decisive, Crashed::Majority].map(|of| Allows::LossInCrash { after, of, age })
        })
        .collect()
}

/// The history without what the targets of `faults` have returned for keys that were not written again since. A target that leads
/// passes its corrupt values on to the other nodes.
fn without_reads_of_altered_data<'a>(
    recorded: &'a [Operation],
    faults: &[Cause<'_>],
    samples: &[NodeSample],
) -> Vec<&'a Operation> {
    let is_corrupt = corruption_test(recorded);
    let rewritten = faults.iter().map(|fault| {
        let mut first: HashMap<&str, Nanos> = HashMap::new();
        for write in recorded
            .iter()
            .filter(|one| one.is_acknowledged_write() && one.start() > fault.healed())
        {
            first.entry(write.key()).or_insert(write.finish());
        }
        let leads = samples
            .iter()
            .any(|one| one.role == Role::Leader && one.time > fault.healed() && fault.hits(&one.node));
        (fault, first, leads)
    });
    let rewritten: Vec<_> = rewritten.collect();
    let is_of_altered_data = |read: &Operation| {
        rewritten.iter().any(|(fault, first, leads)| {
            (read.node().is_some_and(|node| fault.hits(node)) || (*leads && is_corrupt(read)))
                && read.finish() > fault.begins()
                && first.get(read.key()).is_none_or(|at| read.start() <= *at)
        })
    };
    let observes = |one: &Operation| one.outcome() != EventKind::Info && one.written().is_none();
    let kept = recorded
        .iter()
        .filter(|one| !(observes(one) && is_of_altered_data(one)));
    kept.collect()
}

fn history(operations: &[&Operation]) -> History {
    let events: Vec<Event> = operations
        .iter()
        .flat_map(|one| [&one.invoke].into_iter().chain(&one.end))
        .cloned()
        .collect();
    History::new(&events).expect("whole operations of a valid history are one too")
}
