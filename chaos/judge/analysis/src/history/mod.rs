//! Holds a history to the guarantees of its store, and to the demands of the user.
//!
//! The recorded history is checked first. If it fails, it is cut at the rollbacks of the run, and each `piece` is checked by itself. A
//! check that fails both times is a violation; one that only fails the first time has found an allowed anomaly.

mod anomalies;
mod first;
mod guard;
mod operation;
mod origin;
mod piece;
mod visibility;
mod weaken;

use std::cell::LazyCell;
use std::collections::HashSet;

use checker::Options;
use checker::history::History;
use record::{Anomaly, AnomalyKind, Check, CheckName, CheckStatus, Event, Function, Witness};
use storefile::guarantees::{Allowance, Allows, Guarantees};

use self::anomalies::Search;
use self::operation::{Operation, history_of, witness};
use self::weaken::weaken;
use super::timeline::{CheckContext, Judged, Piece, Pieces, Rollback, cited};

pub use self::first::shown_at;
pub use self::guard::{Guarded, judge_guarded};
pub use self::operation::FIRST_STRONG_READER;
pub use self::origin::misplaced;
pub use self::weaken::without_answers;

/// Runs the checks of `options`, and the checks for what a weaker store still guarantees.
pub fn judge(history: &History, options: &Options, context: CheckContext<'_>) -> Judged {
    let (timeline, rollbacks) = (context.timeline, &Vec::from_iter(&context.timeline.rollbacks));
    let sound =
        timeline.has_suspects().then(|| without_answers(history, |node, at| timeline.is_suspect(node, at)));
    let history = sound.as_ref().unwrap_or(history);
    let mut checks = checker::check(history, options);
    let recorded = LazyCell::new(|| Operation::all(history));
    if let Some(check) = passed_lost_writes(&mut checks)
        && context.timeline.first_fault().is_some()
        && !indexes_show_losses(history)
        && let Some(why) = visibility::blind_spot(&recorded, context, options.final_reads_from)
    {
        *check = CheckName::LostWrites.check(CheckStatus::Inconclusive, why);
    }
    let is_weak = context.guarantees.is_weak();
    if !is_weak && !checks.iter().any(is_violation) {
        return Judged::new(checks, Vec::new());
    }
    let case = Case {
        recorded: &recorded,
        options,
        context,
        rollbacks,
        checks_writes: is_weak && options.linearizable,
    };
    case.prove_first(&recorded, &mut checks);
    checks.extend(case.check_writes(&recorded));
    classify(&case, checks)
}

/// Whether the store's indexes would reveal a loss. After one, a counter returns the same indexes again, even if all keys are overwritten.
/// A timestamp keeps growing, and so does an index with an epoch in its upper half, such as a zxid.
fn indexes_show_losses(history: &History) -> bool {
    let highest = history.operations().iter().filter_map(|one| one.index()).max();
    highest.is_some_and(|index| u32::try_from(index).is_ok())
}

/// Divides what fails the checks of the recorded history into a violation and an allowed anomaly.
fn classify(case: &Case<'_>, checks: Vec<Check>) -> Judged {
    let CheckContext { guarantees, demands, .. } = case.context;
    let found = case.anomaly(case.recorded, &checks);
    let by_manual = case.trial(guarantees, &checks, found.as_ref());
    let tightened = demands.tighten(guarantees);
    let by_demands = (tightened != *guarantees).then(|| case.trial(&tightened, &checks, found.as_ref()));
    let deciding = by_demands.as_ref().unwrap_or(&by_manual);

    let violation = match (&by_manual.violation, &deciding.violation) {
        (Some(violation), _) => Some(case.broken_guarantee(violation, found.as_ref(), &by_manual.excuses)),
        (None, Some(violation)) => Some(case.excused(violation.clone(), &by_manual.excuses)),
        (None, None) => None,
    };
    let recorded_checks = checks;
    let decided = recorded_checks.iter().map(|check| deciding.decide(check.clone(), violation.is_some()));
    let mut checks = Vec::from_iter(decided.chain(by_manual.monotonic_reads.clone()));
    let named =
        |status| checks.iter().filter(move |check| check.status == status).map(|check| check.name.clone());
    let violation = violation.map(|mut violation| {
        violation.checks = named(CheckStatus::Violation).collect();
        violation
    });
    let excused: Vec<String> = named(CheckStatus::NotPromised).collect();
    let allowed = found.filter(|_| !excused.is_empty());
    let allowed = allowed.map(|found| {
        let hidden = case.hidden_loss(&found, &deciding.excuses, &recorded_checks);
        let is_loss = hidden.is_some() || found.kind == AnomalyKind::LostWrites;
        let excuses = deciding.excuses.iter().filter(|excuse| excuse.is_loss() == is_loss);
        let mut allowed = case.excused(hidden.unwrap_or(found), excuses);
        (allowed.allowed, allowed.demand, allowed.checks) = (true, None, excused);
        allowed
    });
    assert!(
        violation.as_ref().is_none_or(|violation| !violation.allowed),
        "an anomaly that no excuse covers is not allowed: {violation:?}"
    );
    let mut anomalies: Vec<Anomaly> = violation.into_iter().chain(allowed).collect();
    for anomaly in &anomalies {
        first::align(&mut checks, anomaly);
    }
    let hidden = anomalies.iter_mut().find(|one| one.kind == AnomalyKind::ReadsOfLostWrites);
    if let Some((loss, check)) = hidden.zip(passed_lost_writes(&mut checks)) {
        let status = if loss.allowed { CheckStatus::NotPromised } else { CheckStatus::Violation };
        *check =
            Check { witness: loss.witness.clone(), ..CheckName::LostWrites.check(status, loss.headline()) };
        loss.checks.push(check.name.clone());
    }
    Judged::new(checks, anomalies)
}

fn passed_lost_writes(checks: &mut [Check]) -> Option<&mut Check> {
    checks.iter_mut().find(|check| check.name == CheckName::LostWrites && check.status == CheckStatus::Pass)
}

/// The check `lost_writes`, if it has proof of a loss that the run itself or an adapter may have caused.
pub fn undecided_loss(checks: &[Check]) -> Option<&Check> {
    checks.iter().find(|check| {
        check.name == CheckName::LostWrites
            && check.status == CheckStatus::Inconclusive
            && check.witness.is_some()
    })
}

/// The responses with a value that nobody has tried to write to their key.
pub fn corrupt_reads(history: &History) -> Vec<Event> {
    let recorded = Operation::all(history);
    let attempted = recorded.iter().filter_map(|one| Some((one.key(), one.attempted()?)));
    let attempted: HashSet<_> = attempted.collect();
    let corrupt = recorded.iter().filter(|one| {
        let value = one.read().flatten();
        value.is_some_and(|value| !attempted.contains(&(one.key(), value)))
    });
    corrupt.filter_map(|one| one.end.clone()).collect()
}

/// Whether a check has found a violation.
pub fn is_violation(check: &Check) -> bool {
    check.status == CheckStatus::Violation
}

/// A history, with the options and guarantees against which it is checked.
struct Case<'a> {
    recorded: &'a [Operation],
    options: &'a Options,
    context: CheckContext<'a>,
    rollbacks: &'a [&'a Rollback<'a>],
    checks_writes: bool,
}

/// An allowance, with its rollback if it needs one.
struct Excuse<'a> {
    allowance: Allowance,
    rollback: Option<&'a Rollback<'a>>,
}

impl Excuse<'_> {
    fn is_loss(&self) -> bool {
        self.allowance.allows.is_loss()
    }

    fn cause(&self) -> Option<String> {
        self.rollback?.cause.clone()
    }
}

/// The result with the excuses of one set of guarantees.
struct Trial<'a> {
    excuses: Vec<Excuse<'a>>,
    /// The worst result of each check in any piece.
    checks: Vec<Check>,
    monotonic_reads: Option<Check>,
    violation: Option<Anomaly>,
}

impl Trial<'_> {
    /// The final result of a `check` of the recorded history, given its results in the pieces.
    fn decide(&self, check: Check, has_violation: bool) -> Check {
        let weakened = self.checks.iter().find(|weakened| weakened.name == check.name);
        match weakened.map(|weakened| (weakened.status, weakened)) {
            _ if !is_violation(&check) => check,
            // Keep the recorded check, whose count includes the excused losses.
            Some((CheckStatus::Violation, weakened)) if check.name == CheckName::LostWrites => {
                Check { witness: weakened.witness.clone(), ..check }
            }
            Some((CheckStatus::Violation, weakened)) => weakened.clone(),
            // The checks of the order all see the same anomalies, so a violation leaves none of them excused.
            _ if has_violation && check.name != CheckName::LostWrites => check,
            // A search has given up. `lost_writes` is exempt: most pieces have no final reads.
            Some((CheckStatus::Inconclusive, weakened)) if check.name != CheckName::LostWrites => Check {
                detail: format!("without the anomalies that the manual allows: {}", weakened.detail),
                suspected: Some(CheckStatus::Violation),
                ..weakened.clone()
            },
            _ => Check { status: CheckStatus::NotPromised, ..check },
        }
    }
}

impl<'a> Case<'a> {
    /// The checks of changed operations, with the recorded ones in their proofs.
    fn check(&self, operations: &[Operation], options: &Options) -> Vec<Check> {
        let mut checks = checker::check(&history_of(operations), options);
        if !operations.iter().any(Operation::is_ok) {
            checks.retain(|check| check.status != CheckStatus::Inconclusive);
        }
        for proof in checks.iter_mut().filter_map(|check| check.witness.as_mut()) {
            *proof = self.as_recorded(proof);
        }
        checks
    }

    fn as_recorded(&self, proof: &Witness) -> Witness {
        let numbers = proof.operations.iter().map(|(invoke, _)| invoke.process as usize);
        witness(self.recorded, proof.sentence.clone(), numbers)
    }

    fn check_writes(&self, operations: &[Operation]) -> Option<Check> {
        let writes = operations.iter().filter(|one| self.checks_writes && one.written().is_some());
        let writes: Vec<Operation> = writes.cloned().collect();
        let options = Options { index_order: false, final_reads_from: None, ..self.options.clone() };
        let check = (!writes.is_empty()).then(|| self.check(&writes, &options).pop())??;
        Some(Check { name: CheckName::LinearizableWrites.to_string(), ..check })
    }

    /// Checks the pieces that remain with the allowances of `guarantees`. `recorded_checks` are the checks of the recorded history, and
    /// `found` is its gravest anomaly.
    fn trial(
        &self,
        guarantees: &Guarantees,
        recorded_checks: &[Check],
        found: Option<&Anomaly>,
    ) -> Trial<'a> {
        let mut trial = Trial {
            excuses: self.excuses(guarantees),
            checks: Vec::new(),
            monotonic_reads: None,
            violation: None,
        };
        if trial.excuses.is_empty() {
            (trial.checks, trial.violation) = (recorded_checks.to_vec(), found.cloned());
            return trial;
        }
        let rollbacks = Vec::from_iter(trial.excuses.iter().filter_map(|excuse| excuse.rollback));
        let weakened =
            weaken(self.recorded, guarantees, self.context.timeline, self.options.final_reads_from);
        let check_all = |pieces: &Pieces<'_>, trial: &mut Trial<'_>| {
            for mut piece in pieces.iter() {
                let operations = piece::history(&mut piece, &weakened);
                self.check_piece(&piece, &operations, trial);
            }
        };
        let pieces = self.pieces(&weakened, &rollbacks);
        check_all(&pieces, &mut trial);
        let fails = |piece: &mut Piece<'_>| {
            checker::check(&history_of(&piece::history(piece, &weakened)), self.options)
                .iter()
                .any(is_violation)
        };
        if let Some(pieces) = trial.violation.is_none().then(|| pieces.refuted(&fails)).flatten() {
            check_all(&pieces, &mut trial);
        }
        if !self.options.linearizable {
            return trial;
        }

        // What still holds for the reads that may be stale, or are in no piece.
        if let Some(anomaly) = Search::new(self.recorded, self.recorded).impossible_reads() {
            trial.checks.retain(|check| check.name != CheckName::Linearizable);
            trial.checks.push(violated(CheckName::Linearizable, &anomaly));
            trial.violation.take_if(|other| other.kind != AnomalyKind::LostWrites);
            trial.violation.get_or_insert(anomaly);
        }
        if let Some(statement) = guarantees.monotonic_reads {
            let name = CheckName::MonotonicReads;
            let passed = "no client read an older value at a node than it had read there before";
            trial.monotonic_reads = Some(name.check(CheckStatus::Pass, passed.to_owned()));
            if let Some(mut anomaly) = self.non_monotonic_reads(&rollbacks) {
                anomaly.guarantee = cited(statement);
                trial.monotonic_reads = Some(violated(name, &anomaly));
                trial.violation.get_or_insert(anomaly);
            }
        }
        trial
    }

    fn excuses(&self, guarantees: &Guarantees) -> Vec<Excuse<'a>> {
        let mut excuses = Vec::new();
        for &allowance in &guarantees.allowances {
            let excuse = |rollback| Excuse { allowance, rollback };
            let rollbacks = self.rollbacks.iter().filter(|rollback| rollback.allowance == allowance);
            excuses.extend(rollbacks.map(|rollback| excuse(Some(*rollback))));
            if allowance.allows.needs_no_cause() && !allowance.allows.is_loss() {
                excuses.push(excuse(None));
            }
        }
        excuses
    }

    fn pieces<'p>(&self, operations: &'p [Operation], rollbacks: &'p [&'p Rollback<'p>]) -> Pieces<'p> {
        let spans = operations.iter().map(|one| one.span(self.options.final_reads_from));
        Pieces::new(rollbacks, spans.collect())
    }

    /// Adds the results of a piece to those of the earlier ones. Of its violations, lost writes come first, and then the earliest.
    fn check_piece(&self, piece: &Piece<'_>, operations: &[Operation], trial: &mut Trial<'_>) {
        let mut checks = self.check(operations, self.options);
        if !trial.checks.iter().any(is_violation) {
            self.prove_first(operations, &mut checks);
        }
        checks.extend(self.check_writes(operations));
        if let Some(mut anomaly) = self.anomaly(operations, &checks) {
            if let Some(proof) = &mut anomaly.witness {
                let ends = proof.operations.iter().filter_map(|(_, end)| end.as_ref());
                let writes = ends.filter(|end| end.f != Function::Read);
                proof.sentence.extend(piece.why_unexcused(writes.map(|end| end.time)));
            }
            trial.violation.take_if(|_| anomaly.kind == AnomalyKind::LostWrites);
            trial.violation.get_or_insert(anomaly);
        }
        let gravity = |check: &Check| checker::outcome(std::slice::from_ref(check));
        for check in checks {
            match trial.checks.iter_mut().find(|known| known.name == check.name) {
                Some(known) if gravity(&check) > gravity(known) => *known = check,
                Some(_) => {}
                None => trial.checks.push(check),
            }
        }
    }

    /// The reads that go back within the first piece that has any.
    fn non_monotonic_reads(&self, rollbacks: &[&Rollback<'_>]) -> Option<Anomaly> {
        let pieces = self.pieces(self.recorded, rollbacks);
        pieces.iter().find_map(|piece| {
            let kept = self.recorded.iter().filter(|one| one.written().is_some() || piece.has(one.number));
            Search::new(self.recorded, kept).non_monotonic_reads()
        })
    }

    /// The gravest anomaly of operations that fail some of these checks.
    fn anomaly(&self, operations: &[Operation], checks: &[Check]) -> Option<Anomaly> {
        let failed = checks.iter().find(|check| is_violation(check))?;
        let lost = checks.iter().find(|check| check.name == CheckName::LostWrites && is_violation(check));
        if let Some(from) = lost.and(self.options.final_reads_from) {
            return Some(self.lost_writes(operations, from));
        }
        let search = Search::new(self.recorded, operations);
        let named = (search.impossible_reads())
            .or_else(|| search.write_order())
            .or_else(|| search.lost_updates())
            .or_else(|| search.stale_reads());
        let kind = match CheckName::parse(&failed.name) {
            Some(CheckName::IndexOrder) => AnomalyKind::IndexOrder,
            _ => AnomalyKind::NotLinearizable,
        };
        let counts = (1, self.recorded.len() as u64);
        Some(named.unwrap_or_else(|| Anomaly::new(kind, counts, failed.witness.clone())))
    }

    /// A `violation` with the guarantee that it breaks. If more writes were `found` lost, the others are excused.
    fn broken_guarantee(
        &self,
        violation: &Anomaly,
        found: Option<&Anomaly>,
        excuses: &[Excuse<'_>],
    ) -> Anomaly {
        let mut broken = violation.clone();
        broken.guarantee = broken.guarantee.or(cited(self.context.guarantees.guarantee));
        let is_more = |found: &&Anomaly| found.kind == violation.kind && found.count > violation.count;
        if let Some(found) = found.filter(is_more).filter(|found| found.kind == AnomalyKind::LostWrites) {
            (broken.count, broken.excused) = (found.count, found.count - violation.count);
            let mut causes = excuses.iter().filter(|excuse| excuse.is_loss());
            broken.cause = causes.find_map(|excuse| excuse.cause());
        }
        broken
    }

    /// An anomaly that only a loss explains, although the final reads have `found` none: the keys were written again.
    fn hidden_loss(
        &self,
        found: &Anomaly,
        excuses: &[Excuse<'_>],
        recorded_checks: &[Check],
    ) -> Option<Anomaly> {
        if found.kind == AnomalyKind::LostWrites || !excuses.iter().any(Excuse::is_loss) {
            return None;
        }
        let mut without_losses = self.context.guarantees.clone();
        without_losses.allowances.retain(|allowance| !allowance.allows.is_loss());
        self.trial(&without_losses, recorded_checks, Some(found)).violation
    }

    /// An anomaly with the excuse that fits it best, and the demand that forbids it.
    fn excused<'e>(
        &self,
        mut anomaly: Anomaly,
        excuses: impl IntoIterator<Item = &'e Excuse<'e>>,
    ) -> Anomaly {
        let proof = anomaly.witness.iter().flat_map(|witness| witness.operations.clone());
        let proof: Vec<Operation> = proof.map(|(invoke, end)| Operation { number: 0, invoke, end }).collect();
        let proof = Vec::from_iter(proof.iter().map(|one| one.span(self.options.final_reads_from)));
        let fit = |excuse: &&Excuse<'_>| {
            let allows = excuse.allowance.allows;
            let is_its_kind = match anomaly.kind {
                AnomalyKind::LostUpdates => allows == Allows::LostUpdates,
                AnomalyKind::StaleReads | AnomalyKind::NotLinearizable | AnomalyKind::IndexOrder => {
                    allows == Allows::StaleReads || allows == Allows::PartialWrites
                }
                _ => false,
            };
            let divides = excuse.rollback.is_some_and(|rollback| rollback.divides(&proof));
            let is_forbidden = self.context.demands.against(allows).is_some();
            // Among excuses that fit equally well, the first wins.
            std::cmp::Reverse((is_forbidden, is_its_kind, divides, excuse.is_loss()))
        };
        if let Some(excuse) = excuses.into_iter().min_by_key(fit) {
            let shows_as_reads =
                [AnomalyKind::StaleReads, AnomalyKind::NonMonotonicReads].contains(&anomaly.kind);
            if excuse.is_loss() && shows_as_reads {
                anomaly.kind = AnomalyKind::ReadsOfLostWrites;
            }
            anomaly.cause = excuse.cause();
            anomaly.guarantee = cited(excuse.allowance.manual);
            anomaly.demand = self.context.demands.against(excuse.allowance.allows);
        }
        anomaly.excused = anomaly.count;
        anomaly
    }
}

fn violated(name: CheckName, anomaly: &Anomaly) -> Check {
    Check { witness: anomaly.witness.clone(), ..name.check(CheckStatus::Violation, anomaly.headline()) }
}
