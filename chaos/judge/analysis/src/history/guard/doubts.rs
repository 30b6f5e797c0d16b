//! The answers of an adapter that may be wrong, each kind with its evidence in the history.

use std::collections::{HashMap, HashSet};

use record::format::count;
use record::{EventKind, Function, MISMATCH, NO_LENGTH};
use storefile::{Adapter, Claim};

use super::super::operation::Operation;
use super::super::origin::looks_like_another_run;
use super::unexplained::claim_of;
use crate::seconds;
use crate::timeline::Timeline;

/// With fewer writes at a node that was down, it may be chance that nobody has read one.
const WRITES_WHILE_DOWN_MIN: usize = 10;
const TRUST: &str = "If it is right, write `trust_errors: true` into the store file";

/// Answers that may have been misread.
pub(super) struct Doubt {
    /// The numbers of the doubted operations.
    pub(super) operations: Vec<usize>,
    /// The outcome that the operations get instead. `Fail` removes them from the history. `Ok` keeps the answer, but turns a
    /// compare-and-swap into a plain write.
    pub(super) becomes: EventKind,
    /// The evidence, and what to do.
    pub(super) sentence: String,
}

impl Doubt {
    /// A doubt about the `doubted` operations; `None` if there are none. `sentence` gets the first operation.
    fn of(
        doubted: &[&Operation],
        becomes: EventKind,
        sentence: impl Fn(&Operation) -> String,
    ) -> Option<Doubt> {
        Some(Doubt {
            sentence: sentence(doubted.first()?),
            operations: doubted.iter().map(|one| one.number).collect(),
            becomes,
        })
    }
}

fn those(recorded: &[Operation], is_wanted: impl Fn(&Operation) -> bool) -> Vec<&Operation> {
    recorded.iter().filter(|one| is_wanted(one)).collect()
}

/// The values that the store is known to have held, each with its key.
pub(super) fn observed(recorded: &[Operation]) -> HashSet<(&str, &str)> {
    let seen = recorded.iter().filter_map(|one| {
        let value = one.read().or(one.replaced().filter(|_| one.is_ok()))??;
        Some((one.key(), value))
    });
    seen.collect()
}

/// Whether an operation was to write one of these values.
pub(super) fn is_among(write: &Operation, values: &HashSet<(&str, &str)>) -> bool {
    write.attempted().is_some_and(|value| values.contains(&(write.key(), value)))
}

/// The rule that says that an operation has failed, and the store's error message.
fn refusal(operation: &Operation) -> Option<(&str, &str)> {
    match claim_of(operation)? {
        (Claim::Fail(rule), words) => Some((rule, words)),
        _ => None,
    }
}

/// Writes that ended with `fail` or `mismatch`, and whose value was seen. The others explain nothing, even with an unknown outcome.
pub(super) fn applied_refusals(recorded: &[Operation], adapter: &Adapter) -> Option<Doubt> {
    let seen = observed(recorded);
    let applied = those(recorded, |one| {
        (refusal(one).is_some() || one.error() == Some(MISMATCH)) && is_among(one, &seen)
    });
    Doubt::of(&applied, EventKind::Info, |first| {
        let (claim, mend) = match refusal(first) {
            Some((rule, words)) => (format!("`{words}`, which is `fail` by {rule}"), "make it `unknown`"),
            None => (
                format!("`mismatch` by {}", adapter.finds_mismatch),
                "see whether the client repeats a request",
            ),
        };
        format!(
            "{} took effect although refused: the first, to {} at {}, got {claim}. Either that is wrong ({mend}), or the store applied \
             what it refused. {TRUST}",
            count(applied.len(), "write"),
            first.key(),
            seconds(first.finish())
        )
    })
}

/// Deletes that ended with `fail`, and whose key was absent later. They cannot be told apart, so none can be proved to have taken effect.
pub(super) fn refused_deletes(recorded: &[Operation]) -> Option<Doubt> {
    let absences = those(recorded, |one| one.read().or(one.replaced()) == Some(None));
    let last_absent: HashMap<&str, _> = absences.iter().map(|one| (one.key(), one.latest())).collect();
    let deletes = those(recorded, |one| {
        one.invoke.f == Function::Delete
            && refusal(one).is_some()
            && last_absent.get(one.key()).is_some_and(|at| *at >= one.start())
    });
    Doubt::of(&deletes, EventKind::Info, |first| {
        let (rule, words) = refusal(first).unwrap_or_default();
        format!(
            "the violation is gone if refused deletes took effect: the first got `{words}`, which is `fail` by {rule}. Either that is \
             wrong (make it `unknown`), or the store is. {TRUST}"
        )
    })
}

/// Compare-and-swaps that ended with `mismatch`.
pub(super) fn mismatches(recorded: &[Operation], adapter: &Adapter) -> Option<Doubt> {
    Doubt::of(&those(recorded, |one| one.missed().is_some()), EventKind::Fail, |_| {
        format!(
            "a compare-and-swap got `mismatch` although its key held the expected value: that answer is by {}. Either it also covers \
             errors, such as a conflict (make them `unknown`), or the store is wrong. {TRUST}",
            adapter.finds_mismatch
        )
    })
}

/// Reads of a text that does not even begin like a value of the load, such as an error page.
pub(super) fn foreign_values(recorded: &[Operation], adapter: &Adapter) -> Option<Doubt> {
    let names: HashSet<&str> = recorded.iter().filter_map(Operation::attempted).collect();
    // The history has a damaged value in full: its name, a colon and more.
    let is_foreign = |text: &str| !names.contains(text.split(':').next().unwrap_or(text));
    let reads = those(recorded, |one| one.read().flatten().is_some_and(is_foreign));
    Doubt::of(&reads, EventKind::Fail, |first| {
        let text = first.read().flatten().unwrap_or_default();
        if looks_like_another_run(text) {
            return format!(
                "{} returned what this run has not written: the first, at {}, was {text:.40}, which looks like a value of another run. Make \
                 sure that the nodes keep all their data below `{{data}}`",
                count(reads.len(), "read"),
                seconds(first.finish())
            );
        }
        format!(
            "{} returned a text that looks like no value of the load: the first, at {}, was {:?}. Probably {} takes an error for a value: \
             make that error `unknown`",
            count(reads.len(), "read"),
            seconds(first.finish()),
            text.chars().take(200).collect::<String>(),
            adapter.finds_value
        )
    })
}

/// Answers from a body without a length, while a fault may have closed their connection. An intact value proves that it is complete.
pub(super) fn truncated(recorded: &[Operation], timeline: &Timeline<'_>) -> Option<Doubt> {
    let has_no_length = |one: &Operation| one.error() == Some(NO_LENGTH);
    recorded.iter().find(|one| has_no_length(one))?;
    let names: HashSet<&str> = recorded.iter().filter_map(Operation::attempted).collect();
    let cause = |one: &Operation| timeline.closed_by(one.node(), one.period());
    let answers = those(recorded, |one| {
        // The history records a missing length only for successes. Assume that the same server's failures lack one too.
        (has_no_length(one) || one.missed().is_some() || refusal(one).is_some())
            && !one.read().flatten().is_some_and(|value| names.contains(value))
            && cause(one).is_some()
    });
    Doubt::of(&answers, EventKind::Info, |first| {
        format!(
            "a fault may have cut {} short: the first at {}, by {}. The store sends neither Content-Length nor chunks, so that cannot be \
             told from a wrong answer: make it send one of them",
            count(answers.len(), "response"),
            seconds(first.finish()),
            cause(first).unwrap_or_default()
        )
    })
}

/// Reads of a damaged value, in a response without a length, whose write lost its connection to a fault. Only a length would prove what is
/// stored.
pub(super) fn truncated_writes(recorded: &[Operation], timeline: &Timeline<'_>) -> Option<Doubt> {
    let cut = those(recorded, |one| {
        one.outcome() == EventKind::Info && timeline.closed_by(one.node(), one.period()).is_some()
    });
    let cut: HashSet<_> = cut.iter().filter_map(|write| Some((write.key(), write.attempted()?))).collect();
    let reads = those(recorded, |one| {
        let damaged = one.read().flatten().and_then(|text| text.split_once(':'));
        one.error() == Some(NO_LENGTH) && damaged.is_some_and(|(name, _)| cut.contains(&(one.key(), name)))
    });
    Doubt::of(&reads, EventKind::Info, |first| {
        format!(
            "{} returned a damaged value whose write a fault had interrupted: the first at {}. Probably the store keeps an incomplete \
             request, which is a bug. To prove that, make its responses have a Content-Length",
            count(reads.len(), "read"),
            seconds(first.finish())
        )
    })
}

/// Reads that found a key absent, if one of them was followed by a read of a value from before it. A lost value does not come back.
pub(super) fn false_absences(recorded: &[Operation], adapter: &Adapter) -> Option<Doubt> {
    let writes = those(recorded, Operation::is_acknowledged_write);
    let acknowledged: HashMap<_, _> =
        writes.iter().map(|write| ((write.key(), write.written()), write.finish())).collect();
    let absences = those(recorded, |one| one.read() == Some(None));
    let mut by_key: HashMap<&str, Vec<&Operation>> = HashMap::new();
    for absence in &absences {
        by_key.entry(absence.key()).or_default().push(absence);
    }
    let (absence, later) = recorded.iter().find_map(|read| {
        read.read()??;
        let (written, absences) = (acknowledged.get(&(read.key(), read.read()))?, by_key.get(read.key())?);
        let absence = absences.get(absences.partition_point(|absence| absence.start() <= *written))?;
        (absence.finish() < read.start()).then_some((*absence, read))
    })?;
    Doubt::of(&absences, EventKind::Fail, |_| {
        format!(
            "a key was absent, and then had its old value again: {} at {} by {}, and back at {}. Either `absent` by {} also covers an \
             error (make that `unknown`), or the node answered without its data. {TRUST}",
            absence.key(),
            seconds(absence.finish()),
            absence.node().unwrap_or("the store"),
            seconds(later.finish()),
            adapter.finds_absent
        )
    })
}

/// Acknowledged writes that nobody has seen, if a node that was down has "acknowledged" many, and none of those was ever seen. A client
/// that merely asks another node instead is not in doubt.
pub(super) fn acknowledged_while_down(
    recorded: &[Operation],
    timeline: &Timeline<'_>,
    adapter: &Adapter,
) -> Option<Doubt> {
    let was_down =
        |write: &Operation| write.node().is_some_and(|node| timeline.was_down(node, write.period()));
    let seen = observed(recorded);
    let phantoms = those(recorded, |one| one.is_acknowledged_write() && was_down(one));
    if phantoms.len() < WRITES_WHILE_DOWN_MIN || phantoms.iter().any(|write| is_among(write, &seen)) {
        return None;
    }
    let unseen = those(recorded, |one| one.is_acknowledged_write() && !is_among(one, &seen));
    Doubt::of(&unseen, EventKind::Info, |_| {
        format!(
            "{} got `ok` from a node that was down or paused: none of them was ever read. Probably {} takes an error for `ok`: make that \
             error `unknown`",
            count(phantoms.len(), "write"),
            adapter.acknowledges
        )
    })
}

/// All compare-and-swaps that may have taken effect: an adapter may read, compare and write in separate operations.
pub(super) fn all_swaps(recorded: &[Operation], adapter: &Adapter) -> Option<Doubt> {
    Doubt::of(&those(recorded, |one| one.replaced().is_some()), EventKind::Ok, |_| {
        format!(
            "the violation is gone if each compare-and-swap is taken for a plain write. Make sure that the client ({}) does not read, \
             compare and write in separate operations; `chaos doctor` tries that",
            adapter.acknowledges
        )
    })
}

/// Compare-and-swaps that overlap another write to their key while no fault is active. If two of these have replaced the same value,
/// those during faults are in doubt too.
pub(super) fn raced_swaps(
    recorded: &[Operation],
    timeline: &Timeline<'_>,
    adapter: &Adapter,
) -> Option<Doubt> {
    let is_calm = |one: &Operation| timeline.last_fault(one.period()).is_none();
    let mut by_key: HashMap<&str, Vec<&Operation>> = HashMap::new();
    for write in those(recorded, |one| one.written().is_some()) {
        by_key.entry(write.key()).or_default().push(write);
    }
    let mut raced: Vec<&Operation> = Vec::new();
    for writes in by_key.values() {
        let mut busy_until = 0;
        for (place, &write) in writes.iter().enumerate() {
            let meets_next = writes.get(place + 1).is_some_and(|next| next.start() < write.finish());
            if write.replaced().is_some() && (write.start() < busy_until || meets_next) {
                raced.push(write);
            }
            busy_until = write.finish().max(busy_until);
        }
    }
    let mut replaced = HashSet::new();
    let has_twins = raced
        .iter()
        .filter(|swap| swap.is_ok() && is_calm(swap))
        .filter_map(|swap| Some((swap.key(), swap.replaced()??)))
        .any(|value| !replaced.insert(value));
    raced.retain(|swap| has_twins || is_calm(swap));
    Doubt::of(&raced, EventKind::Ok, |_| {
        format!(
            "a compare-and-swap has overwritten a concurrent write while no fault was active. Either the client ({}) reads, compares \
             and writes in separate operations (make the store compare, or leave `cas` out), or the store loses updates. {TRUST}",
            adapter.acknowledges
        )
    })
}
