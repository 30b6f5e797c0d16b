//! A node recognises a leader that lacks its committed entries, wherever the logs diverge.

use bytes::Bytes;
use prost::Message as _;
use proto::storage::{Command, Put, command::Kind};

use super::cluster::id;
use crate::kv::Store;
use crate::raft::{
    AppendRequest, Committed, Config, Contradiction, Core, Entry, HardState, Heartbeat, Index, Message,
    Output, Position, Recovered, RoleKind, SnapshotMeta, Term, VoteRequest,
};

fn at(term: Term, index: Index) -> Position {
    Position { term, index }
}

fn entries(after: Index, terms: &[Term], payload: &'static str) -> Vec<Entry> {
    let entry = |(&term, index)| Entry { term, index, payload: Bytes::from(payload), ..Entry::default() };
    terms.iter().zip(after + 1..).map(entry).collect()
}

/// A node in term 3 after a restart. A snapshot ends with entry 10 of term 2; entries 11 to 14 have the terms 2, 3, 3, 3.
fn restarted() -> Core {
    let recovered = Recovered {
        hard_state: HardState { term: 3, vote: None },
        snapshot: SnapshotMeta { last: at(2, 10), configuration: None },
        base: at(2, 10),
        entries: entries(10, &[2, 3, 3, 3], "own"),
        suspect: None,
    };
    Core::new(Config::new(id(3), 3, 1), recovered)
}

/// Like `restarted`, but the node knows that entry 13 is committed.
fn node() -> Core {
    let mut core = restarted();
    core.restore_commit(Committed { last: at(3, 13), known_in: 3 });
    core
}

fn append(term: Term, prev: Position, terms: &[Term], payload: &'static str) -> Message {
    Message::AppendRequest(AppendRequest {
        term,
        prev,
        entries: entries(prev.index, terms, payload).into(),
        commit: 0,
        read_seq: 0,
    })
}

/// Like `restarted`, but the node knows that its log is damaged up to entry 20 of term 3, which was committed.
fn after_a_loss() -> Core {
    let mut core = restarted();
    core.recovering_until = Some(at(3, 20));
    core.restore_commit(Committed { last: at(3, 20), known_in: 3 });
    core
}

/// A log in which each entry puts a key.
fn puts(terms_and_keys: &[(Term, &str)]) -> Vec<Entry> {
    let entry = |(&(term, key), index): (&(Term, &str), Index)| {
        let put = Put { key: key.to_owned(), value: Bytes::from("v") };
        let command = Command { kind: Some(Kind::Put(put)), ..Command::default() };
        Entry { term, index, payload: command.encode_to_vec().into(), ..Entry::default() }
    };
    terms_and_keys.iter().zip(1..).map(entry).collect()
}

fn state_after(entries: &[Entry]) -> Store {
    let mut store = Store::default();
    for entry in entries {
        store.apply(entry);
    }
    store
}

#[test]
fn a_leader_that_lacks_committed_entries_is_recognised() {
    let terms = |found, committed| Some(Contradiction::Terms { found, committed });
    for (prev, sent, expected) in [
        (at(2, 11), &[4][..], terms(at(4, 12), at(3, 12))),
        (at(4, 12), &[], terms(at(4, 12), at(3, 12))),
        // Among the compacted entries.
        (at(1, 4), &[4], terms(at(4, 5), at(2, 10))),
        // After the end of this log.
        (at(2, 50), &[4], terms(at(2, 50), at(3, 13))),
    ] {
        let found = node().contradiction_in(&append(4, prev, sent, "own"));
        assert_eq!(found, expected, "{prev:?} {sent:?}");
    }
    let same_term = append(3, at(3, 12), &[3], "other");
    let expected = Contradiction::Command(at(3, 13));
    assert_eq!(node().contradiction_in(&same_term), Some(expected));
}

#[test]
fn a_correct_leader_and_a_deposed_one_contradict_nothing() {
    for request in [
        append(4, at(0, 0), &[1, 1, 2], "compacted"),
        append(4, at(2, 10), &[2, 3, 3, 3, 4], "own"),
        append(4, at(3, 13), &[4, 4], "replaces an uncommitted entry"),
        append(4, at(4, 50), &[], ""),
        append(2, at(2, 11), &[2, 2], "deposed"),
    ] {
        assert_eq!(node().contradiction_in(&request), None, "{request:?}");
    }
    assert_eq!(node().contradiction_at(2, at(2, 13)), None);
}

#[test]
fn a_commit_index_is_restored_only_for_the_log_that_it_belongs_to() {
    let committed = node().committed().unwrap();
    assert_eq!((committed.last, committed.known_in), (at(3, 13), 3));
    for (last, known_in, is_lost, commit) in [
        (at(3, 15), 3, true, 14),
        (at(2, 13), 3, true, 11),
        (at(4, 13), 4, true, 10),
        (at(4, 20), 4, true, 10),
        (at(1, 5), 3, false, 10),
    ] {
        let mut core = restarted();
        core.restore_commit(Committed { last, known_in });
        assert_eq!(core.lost_commit, is_lost.then_some(last));
        assert_eq!(core.commit(), commit, "{last:?} in {known_in}");
        core.mark_state_lost();
        assert_eq!(core.committed(), None, "the record of a loss stays");
    }
}

#[test]
fn a_leader_that_lacks_a_committed_entry_is_recognised_although_this_log_has_lost_it_too() {
    let mut core = restarted();
    let committed = at(3, 20);
    core.restore_commit(Committed { last: committed, known_in: 3 });
    let terms = |found| Some(Contradiction::Terms { found, committed });
    for (prev, sent, expected) in [
        (at(3, 14), &[3, 4][..], terms(at(4, 16))),
        (at(4, 20), &[], terms(at(4, 20))),
        (at(3, 14), &[3, 3, 3, 3, 3, 3, 4], None),
        (at(4, 21), &[], None),
    ] {
        let found = core.contradiction_in(&append(4, prev, sent, "own"));
        assert_eq!(found, expected, "{prev:?} {sent:?}");
    }
}

#[test]
fn a_snapshot_that_ends_where_a_lost_entry_rules_it_out_is_recognised() {
    let committed = at(3, 20);
    for found in [at(4, 16), at(4, 20)] {
        let expected = Contradiction::Terms { found, committed };
        assert_eq!(after_a_loss().contradiction_at(4, found), Some(expected));
    }
}

#[test]
fn a_snapshot_of_a_later_term_is_compared_with_the_entries_that_outlasted_a_loss() {
    let sound = [(1, "a"), (1, "b"), (1, "c"), (2, "d")];
    let lacks_writes = [(1, "a"), (2, "d"), (2, "e"), (2, "f")];
    let replaced_uncommitted = [(1, "a"), (2, "d"), (2, "e"), (3, "f")];
    for (lost, leader, expected) in [
        (at(1, 3), sound, None),
        (at(1, 3), lacks_writes, Some(2)),
        // An entry of another term does not show that the second entry was committed.
        (at(2, 3), replaced_uncommitted, None),
    ] {
        let recovered = Recovered {
            hard_state: HardState { term: 2, vote: None },
            entries: puts(&sound[..2]),
            ..Recovered::default()
        };
        let mut core = Core::new(Config::new(id(3), 3, 1), recovered);
        core.restore_commit(Committed { last: lost, known_in: 2 });
        assert_eq!(core.lost_commit, Some(lost));
        let mut output = Output::default();
        core.poll(&mut output);
        let log = puts(&leader);
        assert_eq!(core.contradiction_at(3, log[3].position()), None, "{leader:?}");
        let found = state_after(&output.apply).divergence(&state_after(&log));
        assert_eq!(found, expected, "{leader:?}");
    }
}

#[test]
fn a_snapshot_that_may_contain_a_lost_entry_is_accepted_and_the_entry_is_named_unless_it_is_verified() {
    let lost = at(3, 20);
    for (last, unverifiable, recovers) in [
        (at(3, 16), None, false),
        (at(3, 20), None, true),
        (at(3, 50), None, true),
        (at(4, 21), Some(lost), true),
    ] {
        let mut core = after_a_loss();
        assert_eq!(core.contradiction_at(4, last), None, "{last:?}");
        assert_eq!(core.unverifiable_in(last), unverifiable, "{last:?}");
        let snapshot = SnapshotMeta { last, configuration: None };
        assert_eq!(core.install(id(1), 4, snapshot), Ok(true));
        assert_eq!(core.suspect().is_none(), recovers, "{last:?}");
        let in_next_snapshot = core.unverifiable_in(at(4, 90));
        assert_eq!(in_next_snapshot, (!recovers).then_some(lost), "{last:?}");
    }
}

#[test]
fn a_node_that_has_its_committed_entries_has_nothing_to_verify() {
    assert_eq!(node().unverifiable_in(at(4, 50)), None);
    let mut core = after_a_loss();
    let lost_entries = append(4, at(3, 14), &[3; 6], "own");
    core.receive_request(id(1), lost_entries).unwrap();
    assert_eq!(core.unverifiable_in(at(4, 50)), None);
}

#[test]
fn a_commit_index_is_not_recorded_while_only_a_snapshot_has_it() {
    let mut core = node();
    let snapshot = SnapshotMeta { last: at(3, 50), configuration: None };
    assert_eq!(core.install(id(1), 3, snapshot), Ok(true));
    let mut output = Output::default();
    core.poll(&mut output);
    assert_eq!(core.committed(), None);
    core.durable(output.io.unwrap().seq);
    assert_eq!(core.committed().unwrap().last, at(3, 50));
}

#[test]
fn a_node_that_has_lost_a_term_gives_no_second_vote_in_it() {
    let mut core = restarted();
    core.restore_commit(Committed { last: at(3, 13), known_in: 4 });
    assert_eq!((core.term(), core.vote(), core.commit()), (4, Some(id(3)), 13));
}

#[test]
fn a_quarantined_node_keeps_its_log_and_takes_no_part_in_elections() {
    let mut core = node();
    core.peer_up(id(1), 1);
    core.quarantine();
    let vote =
        Message::VoteRequest(VoteRequest { term: 9, last: at(8, 99), pre_vote: false, transfer: false });
    for request in [append(4, at(3, 13), &[4], "new"), vote] {
        core.receive_request(id(1), request).unwrap();
    }
    let snapshot = SnapshotMeta { last: at(4, 50), configuration: None };
    assert_eq!(core.install(id(1), 4, snapshot), Ok(false));
    (0..1000).for_each(|_| core.tick());
    let mut output = Output::default();
    core.poll(&mut output);
    assert!(output.send.is_empty() && output.io.is_none(), "{output:?}");
    assert_eq!((core.role(), core.last()), (RoleKind::Follower, at(3, 14)));
}

#[test]
fn a_delayed_recovery_does_not_end_with_the_first_message_of_a_leader() {
    let mut core = node();
    core.mark_state_lost();
    core.delay_recovery(3);
    for ticks in 0..=3 {
        let mut output = Output::default();
        core.poll(&mut output);
        output.io.into_iter().for_each(|io| core.durable(io.seq));
        let everything =
            Heartbeat { term: 3, commit: 14, leader_commit: 14, read_seq: 0, confirmed: at(3, 14) };
        core.receive_request(id(1), Message::Heartbeat(everything)).unwrap();
        assert_eq!(core.suspect().is_none(), ticks == 3, "after {ticks} ticks");
        core.tick();
    }
}
