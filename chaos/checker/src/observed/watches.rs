//! The check `watches` by values and real time: each [sequence](super::sequence) is complete, explains what other clients saw, and
//! agrees with the others.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap, HashSet};

use record::format::count;
use record::{Function, Nanos, Witness};

use super::finding::{Finding, display_change, display_reported, witness};
use super::sequence::{Received, Sequence, Sequences, Start};
use super::sources::Watch;
use super::timeline::{Sighting, Timeline, Write};
use crate::witness::{display_time, display_value};

type Found = Option<Box<Witness>>;

/// The first finding. Watches that are not short must have received all that had taken effect before `settled_at`.
pub(super) fn check(
    timeline: &Timeline<'_>,
    sequences: &Sequences<'_>,
    settled_at: Option<Nanos>,
) -> Option<Finding> {
    let cursors = cursors(sequences);
    let violation = sequences.all.iter().enumerate().find_map(|(number, sequence)| {
        missing_write(timeline, sequence)
            .or_else(|| swap_without_its_value(timeline, sequence))
            .or_else(|| sequence.keys().find_map(|key| phantom_delete(timeline, sequence, key)))
            .or_else(|| unexplained_sighting(timeline, sequence))
            .or_else(|| disagreement(timeline, sequences, number))
            .or_else(|| wrong_start(timeline, sequence, &cursors))
    });
    violation.map(Finding::Violation).or_else(|| {
        let mut last = sequences.all.iter().filter(|sequence| sequence.is_last && !sequence.is_short);
        last.find_map(|sequence| overdue(timeline, sequence, settled_at?))
    })
}

/// The first write that a sequence lacks, of those after its start that had taken effect before `until`.
fn first_missing<'t>(
    timeline: &'t Timeline<'_>,
    sequence: &Sequence<'_>,
    until: Nanos,
) -> Option<&'t Write<'t>> {
    let received: HashSet<usize> = sequence.changes.iter().filter_map(|received| received.state).collect();
    let first = timeline.writes.partition_point(|write| write.from < sequence.covers_from());
    let later = (first..).zip(&timeline.writes[first..]);
    later.take_while(|(_, write)| write.from < until).find_map(|(number, write)| {
        let is_due =
            write.is_certain() && write.by < until && sequence.watches(timeline.history.key(write.key));
        (is_due && !received.contains(&number)).then_some(write)
    })
}

fn missing_write(timeline: &Timeline<'_>, sequence: &Sequence<'_>) -> Found {
    let write = first_missing(timeline, sequence, sequence.covers_until())?;
    let later = &sequence.changes[sequence.changes.partition_point(|received| received.from <= write.by)];
    let key = timeline.history.key(write.key);
    let rest = format!(
        ", but not {}, which had taken effect by {}, before that was written",
        display_change(key, Some(write.value)),
        display_time(timeline.history, write.by)
    );
    let mut found = later.violation(timeline, &rest, &[Some(write.operation)]);
    key.clone_into(&mut found.key);
    Some(found)
}

fn overdue(timeline: &Timeline<'_>, sequence: &Sequence<'_>, settled_at: Nanos) -> Option<Finding> {
    let write = first_missing(timeline, sequence, settled_at)?;
    Some(Finding::Overdue(format!(
        "watch {} never received {}, which had taken effect by {}, before the final reads",
        sequence.opening.watch,
        display_change(timeline.history.key(write.key), Some(write.value)),
        display_time(timeline.history, write.by)
    )))
}

/// A compare-and-swap must follow the change that has set the value that it expects.
fn swap_without_its_value(timeline: &Timeline<'_>, sequence: &Sequence<'_>) -> Found {
    let history = timeline.history;
    let mut last: HashMap<u32, &Received<'_>> = HashMap::new();
    sequence.changes.iter().find_map(|received| {
        let before = last.insert(received.key, received);
        let write = Some(&timeline.writes[received.state?]).filter(|write| !write.is_repeated)?;
        let swap = Some(&history.operations()[write.operation as usize]).filter(|one| one.f == Function::Cas)?;
        let (expected, found) = (history.value(swap.argument), before.and_then(|one| one.change.value.as_deref()));
        if expected == found || (before.is_none() && sequence.start != Start::Beginning) {
            return None;
        }
        let rest = format!(
            " when the key was {} according to that watch, but it is from a compare-and-swap that expected {}",
            display_value(found),
            display_value(expected)
        );
        Some(received.violation(timeline, &rest, &[before.and_then(|one| one.operation(timeline))]))
    })
}

/// Each delete in a sequence needs an operation of its own, at the right time. Of those that fit, it gets the first to end.
fn phantom_delete(timeline: &Timeline<'_>, sequence: &Sequence<'_>, key: u32) -> Found {
    let changes = sequence.positions(key).iter().map(|position| &sequence.changes[*position]);
    let mut deletes = timeline.deletes(key).iter().peekable();
    let mut open = BinaryHeap::new();
    for (number, received) in changes.enumerate().filter(|(_, received)| received.state.is_none()) {
        if number == 0 && sequence.start == Start::Beginning {
            return Some(received.violation(timeline, ", although that key had never been written", &[]));
        }
        let begun = std::iter::from_fn(|| deletes.next_if(|delete| delete.from <= received.by));
        open.extend(begun.filter(|delete| delete.by >= received.from).map(|delete| Reverse(delete.by)));
        if !std::iter::from_fn(|| open.pop()).any(|Reverse(by)| by >= received.from) {
            let rest = format!(
                ", which must have happened between {} and {}, but no further delete of that key was in progress then",
                display_time(timeline.history, received.from),
                display_time(timeline.history, received.by)
            );
            return Some(received.violation(timeline, &rest, &[]));
        }
    }
    None
}

/// Replaying a sequence must give each key the states that operations have seen or caused, at their times.
fn unexplained_sighting(timeline: &Timeline<'_>, sequence: &Sequence<'_>) -> Found {
    let until = sequence.covers_until();
    let first = timeline.sightings.partition_point(|sighting| sighting.from < sequence.covers_from());
    let covered = timeline.sightings[first..].iter().take_while(|sighting| sighting.from < until);
    let mut covered = covered
        .filter(|sighting| sighting.by < until && sequence.watches(timeline.history.key(sighting.key)));
    covered.find_map(|sighting| {
        let positions = sequence.positions(sighting.key);
        let at = |position: &usize| &sequence.changes[*position];
        let done = positions.partition_point(|position| at(position).by < sighting.from);
        let begun = positions.partition_point(|position| at(position).from <= sighting.by);
        let may_be_initial = done == 0 && (sequence.start != Start::Beginning || sighting.state.is_none());
        let possible = &positions[done.saturating_sub(1)..begun];
        let is_explained =
            may_be_initial || possible.iter().any(|position| at(position).state == sighting.state);
        (!is_explained).then(|| contradicted(timeline, sequence, sighting, possible.first().map(at)))
    })
}

/// `current` is the change whose state the key had according to the sequence.
fn contradicted(
    timeline: &Timeline<'_>,
    sequence: &Sequence<'_>,
    sighting: &Sighting,
    current: Option<&Received<'_>>,
) -> Box<Witness> {
    let seen = timeline.describe(sighting);
    match current {
        Some(current) => {
            let rest = format!(" and no change that explains why {seen}");
            current.violation(timeline, &rest, &[Some(sighting.operation)])
        }
        None => {
            let sentence =
                format!("watch {} received no change that explains why {seen}", sequence.opening.watch);
            witness(timeline.history, timeline.history.key(sighting.key), sentence, &[sighting.operation])
        }
    }
}

/// Between two writes that both have received, two watches must have received the same changes of the keys that both watch.
fn disagreement(timeline: &Timeline<'_>, sequences: &Sequences<'_>, number: usize) -> Found {
    let own = &sequences.all[number];
    let common = own.changes.iter().enumerate().filter_map(|(here, received)| {
        let (other, there) = *sequences.places.get(&received.state?)?;
        (other != number).then_some((here, other, there))
    });
    let common: Vec<(usize, usize, usize)> = common.collect();
    common.windows(2).filter(|pair| pair[0].1 == pair[1].1).find_map(|pair| {
        let ((here, other, there), (next_here, _, next_there)) = (pair[0], pair[1]);
        let (other, before) = (&sequences.all[other], &own.changes[here]);
        let (id, after) = (other.opening.watch, display_reported(before.change));
        if next_there < there {
            let rest = format!(" after {after}, but watch {id} received them in the opposite order");
            return Some(own.changes[next_here].violation(timeline, &rest, &[before.operation(timeline)]));
        }
        let is_shared = |one: &&Received<'_>| own.watches(&one.change.key) && other.watches(&one.change.key);
        let mine = own.changes[here + 1..=next_here].iter().filter(is_shared);
        let theirs = other.changes[there + 1..=next_there].iter().filter(is_shared);
        let (mine, theirs) = mine.zip(theirs).find(|(mine, theirs)| !is_same(mine, theirs))?;
        let rest = format!(
            ", but after {after}, watch {id} received {} in its place",
            display_reported(theirs.change)
        );
        Some(mine.violation(timeline, &rest, &[theirs.operation(timeline)]))
    })
}

fn is_same(one: &Received<'_>, other: &Received<'_>) -> bool {
    (one.key, one.state) == (other.key, other.state)
}

/// For the index of each change that a watch of all keys has received: that change and those after it.
type Cursors<'s> = HashMap<u64, &'s [Received<'s>]>;

fn cursors<'s>(sequences: &'s Sequences<'s>) -> Cursors<'s> {
    let starts = sequences.all.iter().filter_map(|sequence| match sequence.start {
        Start::Index(index) => Some(index),
        _ => None,
    });
    let starts: HashSet<u64> = starts.collect();
    let mut cursors = Cursors::new();
    for sequence in sequences.all.iter().filter(|sequence| !sequence.is_short) {
        for (position, received) in sequence.changes.iter().enumerate() {
            if starts.contains(&received.change.index) {
                cursors.entry(received.change.index).or_insert(&sequence.changes[position..]);
            }
        }
    }
    cursors
}

/// A watch that starts at the index of a change must begin with that change. The index only serves as a name for it.
fn wrong_start(timeline: &Timeline<'_>, sequence: &Sequence<'_>, cursors: &Cursors<'_>) -> Found {
    let (Start::Index(index), Some(first)) = (sequence.start, sequence.changes.first()) else {
        return None;
    };
    let expected = cursors.get(&index)?.iter().find(|one| sequence.watches(&one.change.key))?;
    let rest = format!(
        " as its first change, but it starts where watch {} received {}",
        expected.message.watch,
        display_reported(expected.change)
    );
    (!is_same(first, expected)).then(|| first.violation(timeline, &rest, &[expected.operation(timeline)]))
}

/// The detail of a pass.
pub(super) fn summary(watches: &[Watch<'_>], sequences: &Sequences<'_>) -> String {
    let (short, long): (Vec<_>, Vec<_>) = watches.iter().partition(|watch| watch.opened.is_some());
    let changes = |watches: &[&Watch<'_>]| {
        let messages = watches.iter().flat_map(|watch| &watch.messages);
        count(messages.map(|message| message.changes.len()).sum::<usize>(), "change")
    };
    let pairs = long.iter().flat_map(|watch| watch.messages.windows(2));
    let moves = pairs.filter(|pair| pair[0].node != pair[1].node).count();
    let who = |watches: usize, kind: &str| match watches {
        1 => format!("one {kind}watch"),
        several => format!("{several} {kind}watches"),
    };
    let mut summary = format!(
        "{} received {} in order, without gaps or duplicates, and moved to another node {}",
        who(long.len(), ""),
        changes(&long),
        count(moves, "time"),
    );
    let skips = sequences.all.iter().filter(|sequence| !sequence.is_last).count();
    if skips > 0 {
        summary +=
            &format!("; changes were skipped {} because they had been compacted", count(skips, "time"));
    }
    if !short.is_empty() {
        summary += &format!(
            "; {} with other prefixes and starts received {}",
            who(short.len(), "short "),
            changes(&short)
        );
    }
    summary
}
