//! The check `watches`: changes are in order, none is missing or repeated, and a broken stream resumes where it ended.

use std::collections::{BTreeMap, BTreeSet};

use record::format::count;
use record::{Change, Check, CheckName, CheckStatus, Nanos, Observation, WatchMessage, Witness};

use super::known::{KnownChange, KnownChanges};
use super::{display_change, display_reported, node_at, to_check};

/// The messages of all watches, or the first violation that one shows by itself.
pub(super) struct Watches<'a>(Result<Vec<Watch<'a>>, Box<Witness>>);

/// The messages of one watch.
struct Watch<'a> {
    messages: Vec<&'a WatchMessage>,
    /// The indexes of the reported changes.
    changes: BTreeSet<u64>,
}

impl<'a> Watches<'a> {
    /// Adds the changes of all watches to the known ones. `None` if there were no watches.
    pub(super) fn read(known: &mut KnownChanges<'a>, observations: &'a [Observation]) -> Option<Watches<'a>> {
        let mut watches: BTreeMap<u32, Vec<&WatchMessage>> = BTreeMap::new();
        for observation in observations {
            if let Observation::Watch(message) = observation {
                watches.entry(message.watch).or_default().push(message);
            }
        }
        let reported = watches.into_values().map(|messages| follow(known, messages));
        let reported: Result<Vec<Watch<'_>>, _> = reported.collect();
        if let Ok(watches) = &reported {
            let complete = watches.iter().map(Watch::complete_to).max();
            known.complete_to = complete.unwrap_or(0);
        }
        (!reported.as_ref().is_ok_and(Vec::is_empty)).then_some(Watches(reported))
    }

    /// The result of the check `watches`.
    pub(super) fn check(self, known: &KnownChanges<'_>, settled_at: Option<Nanos>) -> Check {
        let watches = match self.0 {
            Ok(watches) => watches,
            Err(witness) => return to_check(CheckName::Watches, Err(witness)),
        };
        if let Some(witness) = watches.iter().find_map(|watch| watch.missing(known)) {
            return to_check(CheckName::Watches, Err(witness));
        }
        match settled_at.and_then(|since| lagging_watch(&watches, known, since)) {
            Some(detail) => CheckName::Watches.check(CheckStatus::Liveness, detail),
            None => to_check(CheckName::Watches, Ok(summary(&watches))),
        }
    }
}

/// Checks the messages of one watch, and adds their changes to the known ones.
fn follow<'a>(
    known: &mut KnownChanges<'a>,
    messages: Vec<&'a WatchMessage>,
) -> Result<Watch<'a>, Box<Witness>> {
    let mut changes = BTreeSet::new();
    for message in &messages {
        let mut latest = message.from.saturating_sub(1);
        for change in &message.changes {
            let wrong = if !change.key.starts_with(&message.prefix) {
                Some(format!(
                    "although it only watches keys that start with {}",
                    message.prefix
                ))
            } else if changes.contains(&change.index) {
                Some("twice".to_owned())
            } else if change.index <= latest {
                Some(format!("after everything up to index {latest}"))
            } else if change.index > message.index {
                Some(format!(
                    "in a message that only covers up to index {}",
                    message.index
                ))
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
    Ok(Watch { messages, changes })
}

fn describe_violation(message: &WatchMessage, change: &Change, wrong: &str) -> String {
    format!(
        "{} sent watch {} {} (index {}) {wrong}",
        node_at(&message.node, message.time),
        message.watch,
        display_reported(change),
        change.index
    )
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
            let covered = known
                .changes
                .range(message.from..message.index.max(message.from - 1) + 1);
            let mut missing = covered.filter(|(index, known_change)| {
                known_change.is_certain
                    && known_change.key.starts_with(&message.prefix)
                    && !self.changes.contains(index)
            });
            missing
                .next()
                .map(|(index, known_change)| missing_change(message, *index, known_change, known))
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
    watches.iter().find_map(|watch| {
        let message = watch.messages.last()?;
        (message.index < *last.0).then(|| {
            format!(
                "watch {} received nothing beyond index {}, but entry {} was known before the final reads",
                message.watch, message.index, last.0
            )
        })
    })
}

fn summary(watches: &[Watch<'_>]) -> String {
    let changes: usize = watches.iter().map(|watch| watch.changes.len()).sum();
    let moved = |watch: &Watch<'_>| {
        let nodes = watch.messages.windows(2);
        nodes.filter(|pair| pair[0].node != pair[1].node).count()
    };
    let moves: usize = watches.iter().map(moved).sum();
    let gaps = |watch: &Watch<'_>| {
        let pairs = watch.messages.windows(2);
        pairs.filter(|pair| pair[1].from > pair[0].index + 1).count()
    };
    let forgotten: usize = watches.iter().map(gaps).sum();
    let but = match forgotten {
        0 => String::new(),
        times => format!(
            "; changes were skipped {} because they had been compacted",
            count(times, "time")
        ),
    };
    let who = match watches.len() {
        1 => "one watch".to_owned(),
        several => format!("{several} watches"),
    };
    format!(
        "{who} received {} in order, without gaps or duplicates, and moved to another node {}{but}",
        count(changes, "change"),
        count(moves, "time"),
    )
}
