//! The check `scans` by values and real time: a scan has the keys that it asked for, as they all were at one moment.

use record::answers::Page;
use record::format::count;
use record::{Change, Nanos, ScanAnswer, Witness};

use super::finding::{display_reported, node_at, scanned, witness};
use super::sequence::{Received, Sequences};
use super::sources::{Scan, Sources};
use super::timeline::{Sighting, Timeline};
use crate::history::History;
use crate::witness::display_time;

type Found = Option<Box<Witness>>;

/// An entry of a scan with the number of its write.
type Entry<'a> = (&'a Change, usize);

/// The first violation.
pub(super) fn check(timeline: &Timeline<'_>, sequences: &Sequences<'_>, sources: &Sources<'_>) -> Found {
    let paging = sources.pages.iter().find_map(|page| wrong_page(timeline.history, page));
    paging.or_else(|| {
        sources.scans.iter().find_map(|scan| {
            let entries = match entries(timeline, scan.answer) {
                Ok(entries) => entries,
                Err(witness) => return Some(witness),
            };
            let absent = absent_keys(timeline, scan.answer);
            no_moment_in_time(timeline, scan, &entries, &absent)
                .or_else(|| no_moment_in_sequence(timeline, sequences, scan.answer, &entries, &absent))
        })
    })
}

/// The detail of a pass.
pub(super) fn summary(scans: &[Scan<'_>]) -> String {
    let keys: usize = scans.iter().map(|scan| scan.answer.entries.len()).sum();
    let freshness = match scans.iter().filter(|scan| scan.not_before == 0).count() {
        0 => " and up to date".to_owned(),
        all if all == scans.len() => "; they may be stale".to_owned(),
        some => format!("; {some} may be stale, and the others are up to date"),
    };
    format!("{} with {}, all consistent{freshness}", count(scans.len(), "scan"), count(keys, "key"))
}

fn wrong_page(history: &History, page: &Page) -> Found {
    let Page { start, end, next_start, .. } = page;
    let wrong = if page.keys > page.limit {
        format!("with {}, although its limit was {}", count(page.keys, "key"), page.limit)
    } else if page.is_downgraded {
        "from its local state, although a linearizable one was requested".to_owned()
    } else if !next_start.is_empty() && next_start <= start {
        format!("that continues at {next_start}, which is not after its start")
    } else if !next_start.is_empty() && !end.is_empty() && next_start >= end {
        format!("that continues at {next_start}, although its range ends before {end}")
    } else {
        return None;
    };
    let sentence = format!("{} returned a scan {wrong}", node_at(&page.node, page.time));
    Some(witness(history, key_or_all(start), sentence, &[]))
}

/// What a proof is about, given the start of a range or a prefix.
pub(super) fn key_or_all(start: &str) -> &str {
    if start.is_empty() { "all keys" } else { start }
}

/// The entries whose keys are in the history. Fails if they are out of order, outside the range, or cannot have been written.
fn entries<'a>(timeline: &Timeline<'_>, scan: &'a ScanAnswer) -> Result<Vec<Entry<'a>>, Box<Witness>> {
    let (mut entries, mut before) = (Vec::new(), None);
    for entry in &scan.entries {
        let key = entry.key.as_str();
        let wrong = if before.replace(key).is_some_and(|before| before >= key) {
            Some("out of order")
        } else if key < scan.start.as_str() || scan.end.as_deref().is_some_and(|end| key >= end) {
            Some("which is outside the range")
        } else {
            None
        };
        if let Some(wrong) = wrong {
            let sentence = format!("{} {}, {wrong}", scanned(scan), display_reported(entry));
            return Err(witness(timeline.history, key, sentence, &[]));
        }
        if let Some(key) = timeline.key_number(key) {
            let state = timeline.state_of(key, entry, &scan.node, scan.time)?;
            entries.extend(state.map(|write| (entry, write)));
        }
    }
    Ok(entries)
}

/// The keys of the history that are in the range of a scan, but not in its result.
fn absent_keys(timeline: &Timeline<'_>, scan: &ScanAnswer) -> Vec<u32> {
    let mut entries = scan.entries.iter().peekable();
    let absent = timeline.keys_in(&scan.start, scan.end.as_deref()).filter(|(key, _)| {
        while entries.next_if(|entry| entry.key.as_str() < *key).is_some() {}
        entries.peek().is_none_or(|entry| entry.key != *key)
    });
    absent.map(|(_, number)| number).collect()
}

/// The moment of a scan is after its request and the invocations of all its values, and before any of them was gone.
fn no_moment_in_time(
    timeline: &Timeline<'_>,
    scan: &Scan<'_>,
    entries: &[Entry<'_>],
    absent: &[u32],
) -> Found {
    let history = timeline.history;
    let invoked = |(_, write): &&Entry<'_>| timeline.writes[*write].from;
    let newest = entries.iter().max_by_key(invoked).filter(|newest| invoked(newest) > scan.not_before);
    let from = newest.as_ref().map_or(scan.not_before, invoked);
    let violation = |found: String, proof: &Sighting, write: Option<usize>| {
        let since = match newest {
            Some((entry, _)) => format!("{} in the same scan was not written until", display_reported(entry)),
            None => "the scan was not requested until".to_owned(),
        };
        let sentence = format!(
            "{} {found}, although after that {}, and {since} {}",
            scanned(scan.answer),
            timeline.describe(proof),
            display_time(history, from)
        );
        let writes = write.into_iter().chain(newest.map(|(_, write)| *write));
        let operations: Vec<u32> =
            writes.map(|write| timeline.writes[write].operation).chain([proof.operation]).collect();
        Some(witness(history, history.key(proof.key), sentence, &operations))
    };
    let mut by: Nanos = scan.answer.time;
    for (entry, write) in entries {
        match timeline.end_of_value(*write) {
            Some(proof) if proof.by < from => return violation(display_reported(entry), proof, Some(*write)),
            Some(proof) => by = by.min(proof.by),
            None => {}
        }
    }
    let proof = absent.iter().find_map(|key| timeline.may_be_absent(*key, (from, by), None).err())?;
    violation(format!("nothing for {}", history.key(proof.key)), proof, None)
}

/// A watch also orders writes that were concurrent. The moment of a scan is at or after its last value in that order, and before the
/// next change of any of its keys.
fn no_moment_in_sequence(
    timeline: &Timeline<'_>,
    sequences: &Sequences<'_>,
    scan: &ScanAnswer,
    entries: &[Entry<'_>],
    absent: &[u32],
) -> Found {
    let places = entries.iter().filter_map(|(_, write)| sequences.places.get(write).copied());
    let invoked = |(sequence, position): &(usize, usize)| sequences.all[*sequence].changes[*position].from;
    let (number, _) = places.clone().max_by_key(invoked)?;
    let sequence = &sequences.all[number];
    let positions = places.filter(|(other, _)| *other == number).map(|(_, position)| position);
    let last = positions.clone().max()?;
    // The changes of a key up to a position, and those after it.
    let split = |key: u32, position: usize| {
        let all = sequence.positions(key);
        all.split_at(all.partition_point(|other| *other <= position))
    };
    let next =
        |position: usize| Some((*split(sequence.changes[position].key, position).1.first()?, position));
    let (end, outdated) = positions.filter_map(next).min()?;
    let violation = |found: String, missed: &Received<'_>| {
        let newest = &sequence.changes[last];
        let sentence = format!(
            "{} {found} and {}, but watch {} received {} before the latter, so there was no such moment",
            scanned(scan),
            display_reported(newest.change),
            sequence.opening.watch,
            display_reported(missed.change)
        );
        let operations: Vec<u32> =
            [missed, newest].iter().filter_map(|one| one.operation(timeline)).collect();
        Some(witness(timeline.history, &missed.change.key, sentence, &operations))
    };
    if end <= last {
        return violation(display_reported(sequence.changes[outdated].change), &sequence.changes[end]);
    }
    let missed = absent.iter().find_map(|key| {
        let (before, after) = split(*key, last);
        let current = Some(&sequence.changes[*before.last()?]).filter(|current| current.state.is_some())?;
        let mut possible = after.iter().take_while(|position| **position < end);
        possible.all(|position| sequence.changes[*position].state.is_some()).then_some(current)
    })?;
    violation(format!("nothing for {}", missed.change.key), missed)
}
