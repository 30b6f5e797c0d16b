//! The part of the checks that orders changes by the indexes in the responses. A correct store with correct indexes causes no
//! contradictions. Keys outside the history are left out: a transaction may change several of them at one index.

mod known;
mod scans;
mod watches;

use record::{Change, Witness};

use self::known::KnownChanges;
use super::finding::Finding;
use super::sources::Sources;
use super::{Basis, Indexes};
use crate::history::History;

/// The first finding of each check; for watches, of each kind.
#[derive(Default)]
pub(super) struct Findings {
    pub(super) watches: Vec<Finding>,
    pub(super) scans: Option<Box<Witness>>,
    pub(super) exactly_once: Option<Box<Witness>>,
}

pub(super) fn check(history: &History, sources: &Sources<'_>, basis: &Basis<'_>) -> Findings {
    if basis.indexes == Indexes::Unused {
        return Findings::default();
    }
    let mut known = KnownChanges::of(history, basis.indexes);
    if !basis.indexes.are_ordered() {
        return compare(known, sources);
    }
    // All changes are collected first, since each check compares with all of them.
    let (followed, found) = watches::read(&mut known, &sources.watches);
    let contradicted = scans::read(&mut known, &sources.scans);
    Findings {
        watches: watches::check(&followed, found, &known, basis.settled_at),
        scans: contradicted.or_else(|| scans::check(&known, &sources.scans)),
        exactly_once: known.applied_twice(),
    }
}

/// Finds two changes with one index, and one change with two.
fn compare<'a>(mut known: KnownChanges<'a>, sources: &Sources<'a>) -> Findings {
    let mut contradiction = |changes: &'a [Change], node: &'a str, time| {
        changes
            .iter()
            .find_map(|change| known.has_key(&change.key).then(|| known.add(change, node, time).err())?)
    };
    let mut messages = sources.watches.iter().flat_map(|watch| &watch.messages);
    let watches = messages.find_map(|message| contradiction(&message.changes, &message.node, message.time));
    let mut answers = sources.scans.iter().map(|scan| scan.answer);
    let scans = answers.find_map(|scan| contradiction(&scan.entries, &scan.node, scan.time));
    Findings {
        watches: Vec::from_iter(watches.map(Finding::Violation)),
        scans,
        exactly_once: known.applied_twice(),
    }
}
