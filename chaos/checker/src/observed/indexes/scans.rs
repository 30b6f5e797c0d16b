//! The check `scans` by indexes: each scan has the changes up to its index, and those that were known before its request.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;

use record::{Change, Nanos, ScanAnswer, Witness};

use super::known::{KnownChange, KnownChanges};
use crate::observed::finding::{display_change, display_reported, scanned};
use crate::observed::sources::Scan;

/// The changes of every key, in order of index.
type ByKey<'a> = BTreeMap<&'a str, Vec<VersionedChange<'a>>>;

/// A change of a key, with the time from which scans must include it.
struct VersionedChange<'a> {
    index: u64,
    known_change: KnownChange<'a>,
    /// When this change or a later one was first reported.
    since: Nanos,
}

/// Adds the results of all scans to the known changes. Returns the first violation that shows in that.
pub(super) fn read<'a>(known: &mut KnownChanges<'a>, scans: &[Scan<'a>]) -> Option<Box<Witness>> {
    scans.iter().find_map(|&Scan { answer, .. }| {
        answer.entries.iter().find_map(|entry| {
            if entry.index > answer.index {
                let sentence = format!(
                    "{} {} (index {}), which is newer than the index of the scan",
                    scanned(answer),
                    display_reported(entry),
                    entry.index
                );
                return Some(known.witness(&entry.key, sentence, &[]));
            }
            known.has_key(&entry.key).then(|| known.add(entry, &answer.node, answer.time).err())?
        })
    })
}

/// The first scan that lacks a change.
pub(super) fn check(known: &KnownChanges<'_>, scans: &[Scan<'_>]) -> Option<Box<Witness>> {
    let by_key = by_key(known);
    scans.iter().find_map(|scan| check_snapshot(known, &by_key, scan).err())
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

/// Checks every key of the range against its latest change: the latest one up to the index of the scan, or the latest one reported
/// before the request if that is newer.
fn check_snapshot(
    known: &KnownChanges<'_>,
    by_key: &ByKey<'_>,
    &Scan { answer: scan, not_before }: &Scan<'_>,
) -> Result<(), Box<Witness>> {
    let entries: HashMap<&str, &Change> =
        scan.entries.iter().map(|entry| (entry.key.as_str(), entry)).collect();
    let end = scan.end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
    if scan.end.as_deref().is_some_and(|end| end <= scan.start.as_str()) {
        return Ok(());
    }
    for (key, changes) in by_key.range::<str, _>((Bound::Included(scan.start.as_str()), end)) {
        // The changes are sorted by both `index` and `since`, so a long list of changes costs little.
        let covered = changes.partition_point(|change| change.index <= scan.index);
        let known_before = changes.partition_point(|change| change.since < not_before);
        let Some(latest) = covered.max(known_before).checked_sub(1) else {
            continue;
        };
        let VersionedChange { index, known_change, .. } = &changes[latest];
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
        scanned(scan),
        scan.index,
        known.describe_source(known_change),
        display_change(known_change.key, known_change.value),
    );
    known.witness(known_change.key, sentence, &known_change.operation())
}
