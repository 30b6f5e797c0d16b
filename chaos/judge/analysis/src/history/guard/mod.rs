//! Guards a store against its adapter: the rules or the program with which a store file reads its responses.
//!
//! After a violation, the history is judged again without the answers that a [`Doubt`] covers. If the violation remains, it is reported
//! from that history. If it is gone, either the adapter is wrong or the store is, and the checks are inconclusive.

mod doubts;
#[cfg(test)]
mod tests;
mod unexplained;

use std::collections::HashSet;

use checker::Options;
use checker::history::History;
use record::{Check, CheckName, CheckStatus, Event, EventKind};
use storefile::Adapter;
use storefile::guarantees::Allows;

use self::doubts::Doubt;
use super::operation::{FIRST_SPARE_PROCESS, Operation};
use super::{CheckContext, is_violation, judge};
use crate::timeline::Judged;

/// The result of [`judge_guarded`].
pub struct Guarded {
    /// The checks, beginning with `adapter`.
    pub judged: Judged,
    /// The number of reads that returned a text which looks like no value of the load, or which a fault may have cut short.
    pub foreign_values: u64,
    /// What the user should know of the adapter, whatever the verdict is.
    pub notes: Vec<String>,
}

/// The result for a built-in client.
impl From<Judged> for Guarded {
    fn from(judged: Judged) -> Guarded {
        Guarded { judged, foreign_values: 0, notes: Vec::new() }
    }
}

/// [`judge`] for a history that an adapter has produced.
pub fn judge_guarded(
    history: &History,
    options: &Options,
    context: CheckContext<'_>,
    adapter: &Adapter,
) -> Guarded {
    let recorded = Operation::all(history);
    let without = |doubts: &[&Doubt]| judge(&doubted(&recorded, doubts), options, context);
    let is_violated = |judged: &Judged| judged.checks.iter().any(is_violation);
    let mut judged = judge(history, options, context);
    let mut notes = Vec::from_iter(unexplained::errors(&recorded));
    let (mismatches, foreign) =
        (doubts::mismatches(&recorded, adapter), doubts::foreign_values(&recorded, adapter));
    let truncated = doubts::truncated(&recorded, context.timeline);
    let truncated_writes = doubts::truncated_writes(&recorded, context.timeline);
    let texts = foreign.iter().chain(&truncated).chain(&truncated_writes).flat_map(|doubt| &doubt.operations);
    let texts = texts.filter(|number| recorded[**number].read().flatten().is_some());
    let foreign_values = texts.collect::<HashSet<_>>().len() as u64;

    // Only mismatches without a value make the search necessary. A store is not penalized for omitting the value.
    let is_undecided =
        |check: &Check| check.name == CheckName::Linearizable && check.status == CheckStatus::Inconclusive;
    if let Some(mismatches) = mismatches.as_ref().filter(|_| judged.checks.iter().any(is_undecided)) {
        judged = without(&[mismatches]);
        notes.push("the search gave up, so `linearizable` was checked without the compare-and-swaps that found another value".to_owned());
    }

    let mut suspicion = None;
    if is_violated(&judged) {
        let claims = doubted_errors(&recorded, context, adapter, mismatches);
        let misread = [
            truncated,
            truncated_writes,
            foreign,
            doubts::acknowledged_while_down(&recorded, context.timeline, adapter),
        ];
        let doubts: Vec<Doubt> = misread.into_iter().flatten().chain(claims).collect();
        match (!doubts.is_empty()).then(|| without(&Vec::from_iter(&doubts))) {
            Some(cleared) if !is_violated(&cleared) => {
                suspicion = Some(needed_doubts(&doubts, |some| !is_violated(&without(some))));
                withdraw(&mut judged);
            }
            remaining => {
                if let Some(remaining) = remaining {
                    let whole = std::mem::replace(&mut judged, remaining);
                    notes.extend(keep_cleared_findings(&whole, &mut judged, &doubts, without));
                }
                // Swaps are doubted last, so that a violation which remains has its swaps in its proof.
                let clears = |swaps: &Doubt| {
                    let with_swaps: Vec<&Doubt> = doubts.iter().chain([swaps]).collect();
                    !is_violated(&without(&with_swaps))
                };
                let all = doubts::all_swaps(&recorded, adapter).filter(clears);
                let raced = doubts::raced_swaps(&recorded, context.timeline, adapter);
                if let Some(raced) =
                    raced.filter(|swaps| all.is_some() && !adapter.trusts_errors && clears(swaps))
                {
                    suspicion = Some(raced.sentence);
                    withdraw(&mut judged);
                } else {
                    notes.extend(all.map(|swaps| swaps.sentence));
                    notes.extend(unexplained::unseen_losses(&recorded, &judged.anomalies, adapter));
                }
            }
        }
    }
    let check = match suspicion {
        Some(suspicion) => CheckName::Adapter.check(CheckStatus::Inconclusive, suspicion),
        None => {
            let detail =
                ["no violation rests on a doubtful answer".to_owned()].into_iter().chain(notes.clone());
            CheckName::Adapter.check(CheckStatus::Pass, detail.collect::<Vec<_>>().join("; "))
        }
    };
    judged.checks.insert(0, check);
    Guarded { judged, foreign_values, notes }
}

/// The doubts about what the adapter makes of the store's errors. There are none if the user trusts that.
fn doubted_errors(
    recorded: &[Operation],
    context: CheckContext<'_>,
    adapter: &Adapter,
    mismatches: Option<Doubt>,
) -> Vec<Doubt> {
    if adapter.trusts_errors {
        return Vec::new();
    }
    let doubts = [
        doubts::applied_refusals(recorded, adapter),
        doubts::refused_deletes(recorded),
        // Where reads may be stale, a value that comes back is no sign of a mistake.
        doubts::false_absences(recorded, adapter).filter(|_| !context.guarantees.allows(Allows::StaleReads)),
        mismatches,
    ];
    doubts.into_iter().flatten().collect()
}

/// The sentences of a set of these doubts that suffices, and of which none can be left out.
fn needed_doubts(doubts: &[Doubt], suffice: impl Fn(&[&Doubt]) -> bool) -> String {
    let mut needed: Vec<&Doubt> = doubts.iter().collect();
    for doubt in doubts.iter().rev() {
        let mut others = needed.clone();
        others.retain(|other| !std::ptr::eq(*other, doubt));
        if !others.is_empty() && suffice(&others) {
            needed = others;
        }
    }
    let sentences: Vec<&str> = needed.iter().map(|doubt| doubt.sentence.as_str()).collect();
    sentences.join(". Also: ")
}

/// A violation remains without the doubted answers. Each other check that fails only with them becomes inconclusive, and keeps what it has
/// found in the `whole` history. Returns a note that says why, if there is such a check.
fn keep_cleared_findings(
    whole: &Judged,
    remaining: &mut Judged,
    doubts: &[Doubt],
    without: impl Fn(&[&Doubt]) -> Judged,
) -> Option<String> {
    let fails_in = |judged: &Judged, finding: &Check| {
        let mut checks = judged.checks.iter();
        checks.any(|check| {
            check.name == finding.name && (check.status == finding.status || is_violation(check))
        })
    };
    let findings = whole.checks.iter().filter(|check| is_finding(check));
    let cleared = Vec::from_iter(findings.filter(|finding| !fails_in(remaining, finding)));
    if cleared.is_empty() {
        return None;
    }
    for check in &mut remaining.checks {
        if let Some(finding) = cleared.iter().find(|finding| finding.name == check.name) {
            *check = withdrawn(finding);
        }
    }
    let why = needed_doubts(doubts, |some| {
        let judged = without(some);
        !cleared.iter().any(|finding| fails_in(&judged, finding))
    });
    let names = Vec::from_iter(cleared.iter().map(|finding| format!("`{}`", finding.name)));
    Some(format!("doubtful answers leave {} inconclusive: {why}", names.join(" and ")))
}

fn is_finding(check: &Check) -> bool {
    matches!(check.status, CheckStatus::Violation | CheckStatus::NotPromised)
}

/// Turns the violations into inconclusive checks.
fn withdraw(judged: &mut Judged) {
    judged.anomalies.clear();
    for check in judged.checks.iter_mut().filter(|check| is_finding(check)) {
        *check = withdrawn(check);
    }
}

fn withdrawn(finding: &Check) -> Check {
    let detail = format!("if the adapter is right, {}", finding.detail);
    Check { detail, ..finding.clone().in_doubt("") }
}

/// The history in which the operations that these doubts cover have no answer.
fn doubted(recorded: &[Operation], doubts: &[&Doubt]) -> History {
    let mut operations = recorded.to_vec();
    let unconditional = doubts.iter().filter(|doubt| doubt.becomes == EventKind::Ok);
    for number in unconditional.flat_map(|doubt| &doubt.operations) {
        operations[*number] = recorded[*number].unconditional();
    }
    // `Info` comes last and overrides `Fail`: a write with an unknown outcome can explain more than a failed one.
    for kind in [EventKind::Fail, EventKind::Info] {
        let doubts = doubts.iter().filter(|doubt| doubt.becomes == kind);
        for number in doubts.flat_map(|doubt| &doubt.operations) {
            let Operation { invoke, end, .. } = &mut operations[*number];
            if kind == EventKind::Info {
                invoke.process = FIRST_SPARE_PROCESS + *number as u64;
            }
            *end = end.take().map(|end| Event {
                kind,
                time: end.time,
                node: end.node,
                error: Some("doubted".to_owned()),
                ..invoke.clone()
            });
        }
    }
    let events = operations.into_iter().flat_map(|one| [one.invoke].into_iter().chain(one.end));
    History::new(&events.collect::<Vec<_>>())
        .expect("the processes have the same operations as before, or one each")
}
