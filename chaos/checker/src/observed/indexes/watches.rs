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

/// Adds the changes of all watches to the known ones. Fails with the first violation that shows in that.
pub(super) fn read<'a>(
    known: &mut KnownChanges<'a>,
    watches: &[sources::Watch<'a>],
) -> Result<Vec<Watch<'a>>, Box<Witness>> {
    let watches = watches.iter().map(|watch| follow(known, watch));
    let watches: Vec<Watch<'_>> = watches.collect::<Result<_, _>>()?;
    known.complete_to = watches.iter().map(Watch::complete_to).max().unwrap_or(0);
    Ok(watches)
}

/// The first watch that lacks a change.
pub(super) fn check(
    watches: &[Watch<'_>],
    known: &KnownChanges<'_>,
    settled_at: Option<Nanos>,
) -> Option<Finding> {
    let missing = watches.iter().find_map(|watch| watch.missing(known));
    missing
        .map(Finding::Violation)
        .or_else(|| lagging_watch(watches, known, settled_at?).map(Finding::Overdue))
}

/// Checks the messages of one watch, and adds their changes to the known ones.
fn follow<'a>(known: &mut KnownChanges<'a>, watch: &sources::Watch<'a>) -> Result<Watch<'a>, Box<Witness>> {
    let mut changes = BTreeSet::new();
    for &message in &watch.messages {
        let mut latest = message.from.saturating_sub(1);
        for change in &message.changes {
            if !known.has_key(&change.key) {
                continue;
            }
            let wrong = if changes.contains(&change.index) {
                Some("twice".to_owned())
            } else if change.index <= latest {
                Some(format!("after everything up to index {latest}"))
            } else if change.index > message.index {
                Some(format!("in a message that only covers up to index {}", message.index))
            } else {
                None
            };
            if let Some(wrong) = wrong {
                return Err(known.witness(&change.key, describe_violation(message, change, &wrong), &[]));
            }
            latest = change.index;
            changes.insert(change.index);
            known.add(change, &message.node, message.time)?;
        }
    }
    Ok(Watch { messages: watch.messages.clone(), is_short: watch.opened.is_some(), changes })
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

    /// Finds a change that is missing, although the watch covers its index.
    fn missing(&self, known: &KnownChanges<'_>) -> Option<Box<Witness>> {
        self.messages.iter().find_map(|message| {
            let covered =
                known.changes.range(message.from..message.index.saturating_add(1).max(message.from));
            let mut missing = covered.filter(|(index, known_change)| {
                known_change.is_certain
                    && known_change.key.starts_with(&message.prefix)
                    && !self.changes.contains(index)
            });
            missing.next().map(|(index, known_change)| missing_change(message, *index, known_change, known))
        })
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
