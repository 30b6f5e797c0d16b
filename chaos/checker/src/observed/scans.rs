//! The check `scans`: each scan returns a consistent snapshot that is not older than the request.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;

use record::format::count;
use record::{Change, Check, CheckName, Nanos, Observation, ScanAnswer, Witness};

use super::known::{KnownChange, KnownChanges};
use super::{display_change, display_reported, node_at, to_check};

/// The results of all scans, and the first violation that one shows by itself.
pub(super) struct Scans<'a> {
    answers: Vec<&'a ScanAnswer>,
    violation: Option<Box<Witness>>,
}

/// The changes of every key, in order of index.
type ByKey<'a> = BTreeMap<&'a str, Vec<VersionedChange<'a>>>;

/// A change of a key, with the time from which scans must include it.
struct VersionedChange<'a> {
    index: u64,
    known_change: KnownChange<'a>,
    /// When this change or a later one was first reported.
    since: Nanos,
}

impl<'a> Scans<'a> {
    /// Adds the results of all scans to the known changes. `None` if there were no scans.
    pub(super) fn read(known: &mut KnownChanges<'a>, observations: &'a [Observation]) -> Option<Scans<'a>> {
        let answers = observations.iter().filter_map(|observation| match observation {
            Observation::Scan(answer) => Some(answer),
            _ => None,
        });
        let answers: Vec<&ScanAnswer> = answers.collect();
        let violation = answers.iter().find_map(|answer| {
            let mut entries = answer.entries.iter();
            let contradicted = entries.find_map(|entry| known.add(entry, &answer.node, answer.time).err());
            contradicted.or_else(|| in_order(known, answer).err())
        });
        (!answers.is_empty()).then_some(Scans { answers, violation })
    }

    /// The result of the check `scans`.
    pub(super) fn check(self, known: &KnownChanges<'_>) -> Check {
        if let Some(witness) = self.violation {
            return to_check(CheckName::Scans, Err(witness));
        }
        let by_key = by_key(known);
        let outdated = self
            .answers
            .iter()
            .find_map(|scan| check_snapshot(known, &by_key, scan).err());
        let keys: usize = self.answers.iter().map(|answer| answer.entries.len()).sum();
        let fine = || {
            format!(
                "{} with {}, all consistent and up to date",
                count(self.answers.len(), "scan"),
                count(keys, "key")
            )
        };
        to_check(CheckName::Scans, outdated.map_or_else(|| Ok(fine()), Err))
    }
}

fn by_key<'a>(known: &KnownChanges<'a>) -> ByKey<'a> {
    let mut by_key = ByKey::new();
    for (index, known_change) in &known.changes {
        by_key.entry(known_change.key).or_default().push(VersionedChange {
            index: *index,
            known_change: *known_change,
            since: known_change.since,
        });
    }
    for changes in by_key.values_mut() {
        let mut since = Nanos::MAX;
        for change in changes.iter_mut().rev() {
            since = since.min(change.since);
            change.since = since;
        }
    }
    by_key
}

/// Checks one result by itself.
fn in_order(known: &KnownChanges<'_>, scan: &ScanAnswer) -> Result<(), Box<Witness>> {
    let mut before: Option<&str> = None;
    for entry in &scan.entries {
        let key = entry.key.as_str();
        let violation = if before.is_some_and(|before| before >= key) {
            "out of order"
        } else if key < scan.start.as_str() || scan.end.as_deref().is_some_and(|end| key >= end) {
            "which is outside the range"
        } else if entry.index > scan.index {
            "which is newer than the index of the scan"
        } else {
            before = Some(key);
            continue;
        };
        let sentence = format!(
            "{} {} (index {}), {violation}",
            answered(scan),
            display_reported(entry),
            entry.index
        );
        return Err(known.witness(key, sentence, &[]));
    }
    Ok(())
}

/// Checks every key of the range against its latest change: the latest one up to the index of the scan, or the latest one reported
/// before the request if that is newer.
fn check_snapshot(
    known: &KnownChanges<'_>,
    by_key: &ByKey<'_>,
    scan: &ScanAnswer,
) -> Result<(), Box<Witness>> {
    let entries: HashMap<&str, &Change> = scan
        .entries
        .iter()
        .map(|entry| (entry.key.as_str(), entry))
        .collect();
    let end = scan.end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
    if scan.end.as_deref().is_some_and(|end| end <= scan.start.as_str()) {
        return Ok(());
    }
    for (key, changes) in by_key.range::<str, _>((Bound::Included(scan.start.as_str()), end)) {
        // The changes are sorted by both `index` and `since`, so a long list of changes costs little.
        let covered = changes.partition_point(|change| change.index <= scan.index);
        let known_before = changes.partition_point(|change| change.since < scan.begun);
        let Some(latest) = covered.max(known_before).checked_sub(1) else {
            continue;
        };
        let VersionedChange {
            index, known_change, ..
        } = &changes[latest];
        let entry = entries.get(key);
        let explained = match entry {
            Some(entry) => entry.index >= *index,
            None => known_change.value.is_none() || known.may_be_deleted(key, scan),
        };
        if !explained {
            return Err(outdated(known, scan, entry.copied(), *index, known_change));
        }
    }
    Ok(())
}

fn outdated(
    known: &KnownChanges<'_>,
    scan: &ScanAnswer,
    entry: Option<&Change>,
    index: u64,
    known_change: &KnownChange<'_>,
) -> Box<Witness> {
    let found = match entry {
        Some(entry) => format!("{} (index {})", display_reported(entry), entry.index),
        None => format!("nothing for {}", known_change.key),
    };
    let sentence = format!(
        "{} {found} as of index {}, although {} was {} (index {index})",
        answered(scan),
        scan.index,
        known.describe_source(known_change),
        display_change(known_change.key, known_change.value),
    );
    known.witness(known_change.key, sentence, &known_change.operation())
}

fn answered(scan: &ScanAnswer) -> String {
    format!("{} returned a scan with", node_at(&scan.node, scan.time))
}
