//! The log in memory: merging, compaction, durability and configurations.

use super::*;
use bytes::Bytes;

fn entry(term: Term, index: Index) -> Entry {
    Entry { term, index, kind: Default::default(), payload: Bytes::from(format!("{term}.{index}")) }
}

fn log(terms: &[Term]) -> Log {
    let entries = terms.iter().zip(1..).map(|(&term, index)| entry(term, index));
    Log::recovered(Recovered { entries: entries.collect(), ..Recovered::default() })
}

fn terms(log: &Log) -> Vec<Term> {
    log.entries.iter().map(|entry| entry.term).collect()
}

#[test]
fn entry_sizes_are_summed_from_the_end() {
    // Each entry counts as 35 bytes.
    let mut log = log(&[1, 1, 1, 1]);
    log.commit_to(4);
    log.take_committed();
    assert_eq!(log.index_before_bytes(4, 69), 3);
    assert_eq!(log.index_before_bytes(4, 70), 2);
    assert_eq!(log.index_before_bytes(3, 70), 1);
    assert_eq!(log.index_before_bytes(4, 0), 4);
    log.compact(2);
    assert_eq!(log.index_before_bytes(4, 1000), 2, "not before the base");
}

#[test]
fn a_late_shorter_append_removes_nothing() {
    let mut log = log(&[1, 1, 2, 2]);
    log.merge(&[entry(1, 2)]);
    assert_eq!(terms(&log), [1, 1, 2, 2]);
    assert!(!log.has_io());
}

#[test]
fn a_conflict_cuts_from_the_first_difference() {
    let mut log = log(&[1, 1, 2, 2]);
    log.merge(&[entry(1, 2), entry(3, 3)]);
    assert_eq!(terms(&log), [1, 1, 3]);
    let io = log.take_io(1);
    assert_eq!((io.truncate_from, io.entries.len()), (Some(3), 1));
}

#[test]
#[should_panic(expected = "committed entry 2")]
fn a_committed_entry_is_never_cut() {
    let mut log = log(&[1, 1]);
    log.commit_to(2);
    log.merge(&[entry(2, 2)]);
}

#[test]
fn completion_of_an_overwritten_append_does_not_make_the_new_one_durable() {
    let mut log = log(&[1]);
    log.push(entry(1, 2));
    log.push(entry(1, 3));
    log.take_io(1);
    log.merge(&[entry(2, 2), entry(2, 3)]);
    log.take_io(2);
    log.io_done(1);
    assert_eq!(log.durable(), 1, "entries 2 and 3 of term 2 are not durable yet");
    log.io_done(2);
    assert_eq!(log.durable(), 3);
}

#[test]
fn unsubmitted_entries_need_no_truncation_on_disk() {
    let mut log = log(&[1]);
    log.push(entry(1, 2));
    log.merge(&[entry(2, 2)]);
    let io = log.take_io(1);
    assert_eq!((io.truncate_from, io.entries[0].term), (None, 2));
}

#[test]
fn the_hint_skips_a_whole_term() {
    let log = log(&[1, 1, 4, 4, 4]);
    assert_eq!(log.find_conflict_by_term(3, 5), Position { term: 1, index: 2 });
    assert_eq!(log.find_conflict_by_term(4, 4), Position { term: 4, index: 4 });
    assert_eq!(log.find_conflict_by_term(0, 4), Position::default());
    assert_eq!(log.find_conflict_by_term(9, 99), Position { term: 4, index: 5 });
}

#[test]
fn a_batch_holds_at_least_one_entry_and_respects_its_limit() {
    let log = log(&[1, 1, 1]);
    assert_eq!(log.batch(1, 0).len(), 1);
    assert_eq!(log.batch(1, 1000).len(), 3);
    assert_eq!(log.batch(2, 2 * 35).len(), 2);
    assert_eq!(log.batch(4, 1000).len(), 0);
}

#[test]
fn committed_entries_are_handed_out_once_and_in_order() {
    let mut log = log(&[1, 1, 1]);
    log.commit_to(2);
    let indexes: Vec<_> = log.take_committed().iter().map(|entry| entry.index).collect();
    assert_eq!(indexes, [1, 2]);
    assert!(log.take_committed().is_empty());
    log.commit_to(1);
    assert_eq!(log.commit(), 2, "the commit index never decreases");
}

fn snapshot(term: Term, index: Index) -> SnapshotMeta {
    SnapshotMeta { last: Position { term, index }, configuration: None }
}

#[test]
fn what_a_snapshot_holds_is_forgotten_and_the_rest_keeps_its_numbers() {
    let mut log = log(&[1, 1, 2, 2]);
    log.commit_to(3);
    log.take_committed();
    log.compact(2);
    assert_eq!(log.base(), Position { term: 1, index: 2 });
    assert_eq!((log.term_at(1), log.term_at(2), log.term_at(3)), (None, Some(1), Some(2)));
    assert_eq!(log.batch(3, 1000).len(), 2);
    assert_eq!(log.find_conflict_by_term(1, 4), Position { term: 1, index: 2 });
    assert_eq!(log.find_conflict_by_term(0, 4), Position::default(), "nothing is known before the base");
    log.compact(1);
    assert_eq!(log.base().index, 2, "the base never moves back");
    // A duplicate append that starts before the base.
    log.merge(&[entry(1, 2), entry(2, 3), entry(2, 4), entry(2, 5)]);
    assert_eq!(log.last(), Position { term: 2, index: 5 });
}

#[test]
fn compacted_entries_are_freed_in_steps() {
    let count = 3 * FREED_PER_STEP;
    let mut log = log(&vec![1; count]);
    log.commit_to(count as Index);
    while !log.take_committed().is_empty() {}
    log.compact(count as Index);
    assert_eq!(log.compacted.len(), 2 * FREED_PER_STEP);
    log.push(entry(1, count as Index + 1));
    assert_eq!(log.compacted.len(), 2 * FREED_PER_STEP - 1, "a growing log does not wait for ticks");
    log.free_compacted();
    log.free_compacted();
    assert_eq!(log.compacted.capacity(), 0);
    assert_eq!(terms(&log), [1]);
}

#[test]
#[should_panic(expected = "is applied")]
fn nothing_is_forgotten_before_it_was_applied() {
    let mut log = log(&[1, 1]);
    log.commit_to(2);
    log.compact(1);
}

#[test]
fn a_write_to_the_old_log_that_ends_after_a_reset_makes_nothing_of_the_new_one_durable() {
    let mut log = log(&[1]);
    (2..9).for_each(|index| log.push(entry(1, index)));
    log.take_io(1);
    log.reset(snapshot(2, 5));
    log.push(entry(2, 6));
    log.io_done(1);
    assert_eq!(log.durable(), 5, "the snapshot is durable, entry 6 is not");
    let io = log.take_io(2);
    assert_eq!((io.reset, io.entries.len()), (Some(Position { term: 2, index: 5 }), 1));
    log.io_done(2);
    assert_eq!(log.durable(), 6);
    assert!(log.take_committed().is_empty(), "entries in the snapshot are not applied again");
}

#[test]
fn a_configuration_counts_when_it_is_appended_and_no_more_when_it_is_cut() {
    let configuration = |name: &str| {
        let member = super::super::Member { name: name.into(), voter: true, ..Default::default() };
        let members = [(crate::raft::NodeId::of(name), member)].into_iter().collect();
        Configuration { members, ..Configuration::default() }
    };
    let change = |term, index, name| Entry {
        kind: EntryKind::Configuration,
        payload: configuration(name).encode(),
        ..entry(term, index)
    };
    let mut log = log(&[1]);
    assert!(log.configuration().is_none());
    log.push(change(1, 2, "a"));
    log.push(change(1, 3, "b"));
    assert_eq!(log.configuration().map(|(index, _)| index), Some(3));
    log.merge(&[entry(2, 3)]);
    assert_eq!(
        log.configuration().map(|(index, found)| (index, (**found).clone())),
        Some((2, configuration("a")))
    );
    log.commit_to(3);
    log.take_committed();
    log.compact(3);
    assert_eq!(
        log.configuration_at(3).map(|found| (**found).clone()),
        Some(configuration("a")),
        "the snapshot needs it"
    );
    assert_eq!(log.configuration_at(1), None);
}
