//! The check `watches` by indexes: they grow, and a message has every change in the range that it covers.

use std::collections::BTreeSet;

use record::{Change, Nanos, WatchMessage, Witness};

use super::known::{KnownChange, KnownChanges};
use crate::observed::finding::{Finding, display_change, node_at, sent};
use crate::observed::sources;

/// The messages of one watch.
pub(super) struct Watch<'a> {
    messages: Vec<&'a WatchMessage>,
    is_short: bool,
    /// The indexes of the reported changes.
    changes: BTreeSet<u64>,
}

/// What a watch can get wrong. One bug may cause thousands of violations, and must not hide another.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Repeated,
    Late,
    Early,
    Contradicted,
    MissingValue,
    MissingDelete,
}

/// The first violation of each kind.
#[derive(Default)]
pub(super) struct Violations(Vec<(Kind, Box<Witness>)>);

impl Violations {
    fn add(&mut self, kind: Kind, witness: impl FnOnce() -> Box<Witness>) {
        if self.0.iter().all(|(known, _)| *known != kind) {
            self.0.push((kind, witness()));
        }
    }
}

/// Adds the changes of all watches to the known ones. Returns the violations that show in that too.
pub(super) fn read<'a>(
    known: &mut KnownChanges<'a>,
    watches: &[sources::Watch<'a>],
) -> (Vec<Watch<'a>>, Violations) {
    let mut found = Violations::default();
    let watches = Vec::from_iter(watches.iter().map(|watch| follow(known, watch, &mut found)));
    if found.0.is_empty() {
        known.complete_to = watches.iter().map(Watch::complete_to).max().unwrap_or(0);
    }
    (watches, found)
}

/// The violations that were `found`, and those of the watches that lack a change.
pub(super) fn check(
    watches: &[Watch<'_>],
    mut found: Violations,
    known: &KnownChanges<'_>,
    settled_at: Option<Nanos>,
) -> Vec<Finding> {
    watches.iter().for_each(|watch| watch.find_missing(known, &mut found));
    let overdue = settled_at.and_then(|at| lagging_watch(watches, known, at)).map(Finding::Overdue);
    found.0.into_iter().map(|(_, witness)| Finding::Violation(witness)).chain(overdue).collect()
}

/// Checks the messages of one watch, and adds their changes to the known ones.
fn follow<'a>(known: &mut KnownChanges<'a>, watch: &sources::Watch<'a>, found: &mut Violations) -> Watch<'a> {
    let mut changes = BTreeSet::new();
    for &message in &watch.messages {
        let mut latest = message.from.saturating_sub(1);
        for change in &message.changes {
            if !known.has_key(&change.key) {
                continue;
            }
            let wrong = if !changes.insert(change.index) {
                Some((Kind::Repeated, "twice".to_owned()))
            } else if change.index <= latest {
                Some((Kind::Late, format!("after everything up to index {latest}")))
            } else if change.index > message.index {
                Some((Kind::Early, format!("in a message that only covers up to index {}", message.index)))
            } else {
                None
            };
            if let Some((kind, wrong)) = wrong {
                found.add(kind, || {
                    known.witness(&change.key, describe_violation(message, change, &wrong), &[])
                });
                continue;
            }
            latest = change.index;
            if let Err(witness) = known.add(change, &message.node, message.time) {
                found.add(Kind::Contradicted, || witness);
            }
        }
    }
    Watch { messages: watch.messages.clone(), is_short: watch.opened.is_some(), changes }
}

fn describe_violation(message: &WatchMessage, change: &Change, wrong: &str) -> String {
    format!("{} (index {}) {wrong}", sent(message, change), change.index)
}

impl Watch<'_> {
    /// The index up to which the watch covers every change of every key.
    fn complete_to(&self) -> u64 {
        let mut to = 0;
        for message in &self.messages {
            if !message.prefix.is_empty() || message.from > to + 1 {
                break;
            }
            to = to.max(message.index);
        }
        to
    }

    /// Finds the changes that are missing, although the watch covers their indexes.
    fn find_missing(&self, known: &KnownChanges<'_>, found: &mut Violations) {
        for message in &self.messages {
            let covered =
                known.changes.range(message.from..message.index.saturating_add(1).max(message.from));
            let mut missing = covered.filter(|(index, known_change)| {
                known_change.is_certain
                    && known_change.key.starts_with(&message.prefix)
                    && !self.changes.contains(index)
            });
            // A gap that begins with a delete may be of any changes.
            let Some(first) = missing.next() else { continue };
            let (index, change) = [first]
                .into_iter()
                .chain(missing)
                .find(|(_, change)| change.value.is_some())
                .unwrap_or(first);
            let kind = if change.value.is_some() { Kind::MissingValue } else { Kind::MissingDelete };
            found.add(kind, || missing_change(message, *index, change, known));
        }
    }
}

fn missing_change(
    message: &WatchMessage,
    index: u64,
    known_change: &KnownChange<'_>,
    known: &KnownChanges<'_>,
) -> Box<Witness> {
    let sentence = format!(
        "{} sent watch {} everything from index {} to {}, but not {}, although {} was entry {index}",
        node_at(&message.node, message.time),
        message.watch,
        message.from,
        message.index,
        display_change(known_change.key, known_change.value),
        known.describe_source(known_change),
    );
    known.witness(known_change.key, sentence, &known_change.operation())
}

/// Describes a watch that never received a change that was known before `settled_at`.
fn lagging_watch(watches: &[Watch<'_>], known: &KnownChanges<'_>, settled_at: Nanos) -> Option<String> {
    let last = known
        .changes
        .iter()
        .rfind(|(_, known_change)| known_change.is_certain && known_change.since < settled_at)?;
    watches.iter().filter(|watch| !watch.is_short).find_map(|watch| {
        let message = watch.messages.last()?;
        (message.index < *last.0).then(|| {
            format!(
                "watch {} received nothing beyond index {}, but entry {} was known before the final reads",
                message.watch, message.index, last.0
            )
        })
    })
}
