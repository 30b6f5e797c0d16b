//! The result of the check `isolation`, as data and as a sentence.

use record::format::{grouped, plural};
use record::transaction::{Isolation, Order, Phenomenon, Proof};
use record::{Anomaly, Check, CheckName, CheckStatus};

use super::counts::Counts;
use super::models::{Models, Status, by_gravity};
use super::proof::of_lost_append;
use super::versions::Versions;
use crate::history::transactions::{History, NONE};
use crate::threads::beside;

/// The maximum number of transactions whose lines a detail names.
const LINES_MAX: usize = 12;

/// What a history shows about a model, and about the others.
#[derive(Debug, Clone, PartialEq)]
pub struct Judgement {
    /// The check `isolation`: a pass, a violation with the witness of the first proof, or inconclusive.
    pub check: Check,
    /// After a violation, the anomalies that the model forbids. Otherwise those that strict serializability forbids, if there are any.
    /// There is one proof for each kind without a cycle, and at most one cycle. That of the weakest model comes first.
    pub proofs: Vec<Proof>,
    /// If the first proof of a violation is a cycle: that of a lost append, which is easier to follow and is shown before it.
    pub lost_append: Option<Proof>,
    /// The strongest model that holds: that of the highest level, with its strongest order.
    pub strongest: Option<Isolation>,
    /// The numbers of transactions.
    pub counts: Counts,
}

impl Judgement {
    /// The proofs in the order in which they are shown.
    fn shown(&self) -> impl Iterator<Item = &Proof> {
        self.lost_append.iter().chain(&self.proofs)
    }

    /// The anomaly with all proofs; `None` without any.
    pub fn to_anomaly(&self) -> Option<Anomaly> {
        Anomaly::of_isolation(self.shown().cloned().collect(), self.counts.committed)
    }

    /// Elle's name of the first anomaly.
    pub fn anomaly(&self) -> Option<String> {
        self.proofs.first().map(Proof::name)
    }

    /// The weakest model that the first anomaly breaks.
    pub fn weakest_broken(&self) -> Option<Isolation> {
        self.proofs.first()?.broken
    }

    /// Whether an anomaly is a read of a transaction that was reported as failed (G1a). See [`History::doubt_failures`].
    pub fn rests_on_failure(&self) -> bool {
        let mut proofs = self.proofs.iter();
        proofs.any(|proof| proof.phenomenon == Phenomenon::AbortedRead)
    }
}

/// Like [`check`](super::check), with all that was found.
pub fn judge(history: &History, model: Isolation) -> Judgement {
    let (versions, counts) = beside(history.len(), || Versions::of(history), || Counts::of(history));
    // Every order of the transactions explains a history without a read.
    if history.steps.iter().all(|step| history.result(step).is_none()) {
        let detail = match counts.committed {
            0 => format!("none of {} committed", plural(history.len() as u64, "transaction")),
            committed => format!(
                "none of {} has a read, so the history cannot show whether the writes took effect",
                plural(committed, "committed transaction")
            ),
        };
        return Judgement {
            check: CheckName::Isolation.check(CheckStatus::Inconclusive, detail),
            proofs: Vec::new(),
            lost_append: None,
            strongest: None,
            counts,
        };
    }
    let models = Models::of(&versions);
    // The models of sessions are named only for a history that has sessions, or on request.
    let has_sessions = !history.is_of_run && history.transactions.iter().any(|one| one.process != NONE);
    let mut named = by_gravity();
    named.retain(|one| one.order() != Order::Process || has_sessions || model.order() == Order::Process);
    let holding = named.iter().copied().filter(|one| models.status(*one) == Status::Holds);
    let strongest = holding.max_by_key(|one| (one.level(), one.order()));
    let (status, forbidding) = match models.status(model) {
        Status::Broken => (CheckStatus::Violation, model),
        Status::Holds => (CheckStatus::Pass, Isolation::StrictSerializable),
        Status::Undecided => (CheckStatus::Inconclusive, Isolation::StrictSerializable),
    };
    let mut proofs = models.proofs(forbidding, &named);
    proofs.iter_mut().for_each(|proof| proof.holds = strongest);
    let may_show_loss = status == CheckStatus::Violation
        && model.order() == Order::Realtime
        && proofs.first().is_some_and(|first| first.phenomenon.is_cycle());
    let mut judgement = Judgement {
        lost_append: may_show_loss.then(|| of_lost_append(&versions)).flatten(),
        check: CheckName::Isolation.check(status, String::new()),
        proofs,
        strongest,
        counts,
    };
    let violation = judgement.shown().next().filter(|_| status == CheckStatus::Violation);
    let witness = violation.map(Proof::witness);
    judgement.check.detail = match violation {
        Some(proof) => describe_violation(history, model, proof, &judgement),
        None => describe_other(history, model, &judgement),
    };
    judgement.check.witness = witness;
    judgement
}

fn describe_violation(history: &History, model: Isolation, proof: &Proof, judgement: &Judgement) -> String {
    let mut text = format!("{}, which {} forbids: {}", proof.title(), model.noun(), proof.sentence());
    if !history.is_of_run {
        let lines = proof.transactions.iter().zip(1..).take(LINES_MAX);
        let lines: Vec<String> =
            lines.map(|(one, number)| format!("T{number} is in line {}", one.line)).collect();
        text += &format!(" ({})", lines.join(", "));
    }
    if let Some(broken) = judgement.weakest_broken() {
        text += &format!(". Weakest model broken: {broken}");
    }
    text += &format!("; {}", strongest(judgement));
    let others: Vec<String> = judgement.shown().skip(1).map(Proof::name).collect();
    if !others.is_empty() {
        text += &format!("; also found: {}", others.join(", "));
    }
    text
}

fn describe_other(history: &History, model: Isolation, judgement: &Judgement) -> String {
    let counts = judgement.counts;
    let committed = plural(counts.committed, "committed transaction");
    let mut text = match (judgement.check.status, history.has_registers) {
        (CheckStatus::Pass, _) => format!("{} holds for {committed}", model.noun()),
        (_, has_registers) => format!(
            "{} is undecided for {committed}: {}, and neither a cycle nor a replay that explains all reads was found",
            model.noun(),
            if has_registers {
                "reads of registers do not show the order of writes"
            } else {
                "the order of appends that nobody read is unknown"
            }
        ),
    };
    text += &format!(
        "; {} failed, {} unknown, {} overlapped on a key",
        grouped(counts.failed),
        grouped(counts.unknown),
        grouped(counts.overlapping)
    );
    let uninvoked = history.transactions.iter().filter(|one| !one.has_invocation).count();
    if uninvoked > 0 {
        let uninvoked = plural(uninvoked as u64, "transaction");
        text += &format!("; the start of {uninvoked} without an invocation is unknown");
    }
    if judgement.strongest != Some(model) || !judgement.proofs.is_empty() {
        text += &format!("; {}", strongest(judgement));
    }
    if let Some((proof, broken)) = judgement.proofs.first().zip(judgement.weakest_broken()) {
        text += &format!("; weakest broken: {broken}, by {}", proof.title());
    }
    text
}

fn strongest(judgement: &Judgement) -> String {
    format!("strongest that holds: {}", judgement.strongest.map_or("none", Isolation::as_str))
}
