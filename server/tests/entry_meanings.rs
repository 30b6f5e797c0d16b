//! The limits of the state machine are part of what entries mean: nodes that used different ones would diverge.
//!
//! `formats/v2/meanings.txt` is a history that reaches each of them from both sides, with the digests that it must leave.
use std::collections::BTreeMap;

use prost::Message as _;
use proto::storage::{Command, CompareAndSwap, OpenSession, Put, Stamp, command::Kind};
use server::kv::{Applied, Store, Versioned};
use server::raft::Entry;

/// Applies the next entry.
fn apply(store: &mut Store, kind: Option<Kind>, stamp: Option<Stamp>) -> Option<Applied> {
    let payload = kind.map_or(Vec::new(), |kind| {
        let kind = Some(kind);
        Command { kind, stamp, ..Command::default() }.encode_to_vec()
    });
    store.apply(&Entry { term: 1, index: store.applied() + 1, payload: payload.into(), ..Entry::default() })
}

/// `SESSION/SEQUENCE/ACKNOWLEDGED`
fn stamp(text: &str) -> Stamp {
    let numbers: Vec<u64> = text.split('/').map(|number| number.parse().unwrap()).collect();
    Stamp { session_id: numbers[0], sequence: numbers[1], acknowledged: numbers[2] }
}

/// A state after the entry `applied`, with keys deleted by these entries: `KEY@INDEX`.
fn restored(applied: &str, deleted: &[&str]) -> Store {
    let keys = deleted.iter().map(|text| {
        let (key, index) = text.split_once('@').unwrap();
        let index = index.parse().unwrap();
        (key.to_owned(), Versioned { value: None, index })
    });
    Store::restore(applied.parse().unwrap(), keys, [])
}

/// Carries out a line; returns its result.
fn step(store: &mut Store, line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    let value = |bytes: &str| vec![b'x'; bytes.parse().unwrap()].into();
    let applied = match words[..] {
        ["state", applied, ref deleted @ ..] => {
            *store = restored(applied, deleted);
            None
        }
        ["nothing"] => apply(store, None, None),
        ["open", count] => {
            for _ in 0..count.parse().unwrap() {
                apply(store, Some(Kind::OpenSession(OpenSession {})), None);
            }
            None
        }
        ["put", key, bytes, by] => {
            let put = Put { key: key.into(), value: value(bytes) };
            apply(store, Some(Kind::Put(put)), Some(stamp(by)))
        }
        // The reply to this swap holds the current value.
        ["swap", key, by] => {
            let swap = CompareAndSwap { key: key.into(), ..CompareAndSwap::default() };
            apply(store, Some(Kind::CompareAndSwap(swap)), Some(stamp(by)))
        }
        ["digest"] => return format!("{:016x}", store.digest()),
        _ => panic!("no step: {line}"),
    };
    let reply = applied.map(|applied| format!("{:?}", applied.reply));
    let name = reply.map(|reply| reply.split(['(', ' ']).next().unwrap().to_owned());
    name.unwrap_or_default()
}

#[test]
fn a_stored_history_leaves_the_digests_that_it_always_left() {
    let text = include_str!("formats/v2/meanings.txt");
    let mut store = Store::default();
    let mut wrong = BTreeMap::new();
    let mut digests = 0;
    for (number, line) in (1..).zip(text.lines()) {
        let line = line.split('#').next().unwrap().trim();
        if line.is_empty() {
            continue;
        }
        let (line, expected) = line.split_once('=').unwrap_or((line, ""));
        digests += usize::from(line.trim() == "digest");
        let found = step(&mut store, line);
        if found != expected.trim() {
            wrong.insert(number, format!("{line}= {found}, not {expected}"));
        }
    }
    assert!(
        wrong.is_empty(),
        "entries mean something else than before; see `Limits` in server/src/kv/mod.rs. By line: {wrong:#?}"
    );
    assert!(digests >= 11, "{digests}");
}
