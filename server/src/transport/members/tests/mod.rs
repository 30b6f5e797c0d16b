//! Identification of peers: accepted, refused and saved ones.

use std::fs;
use std::path::Path;

use super::*;
use crate::disk::OsDisk;

mod addresses;
#[cfg(feature = "faults")]
mod bad_disk;

fn identity(store_id: u64, incarnations: &[u64]) -> Identity {
    Identity { store_id, incarnations: incarnations.to_vec(), ..Identity::default() }
}

fn home(dir: &Path) -> DataDir {
    DataDir { disk: Arc::new(OsDisk), dir: dir.to_owned() }
}

fn open_as(dir: &Path, identity: Identity, peers: &[&str], configuration: Option<&Configuration>) -> Members {
    let peers: Vec<PeerAddress> = peers.iter().map(|peer| peer.parse().unwrap()).collect();
    Members::open("node1", identity, &peers, false, configuration, home(dir)).unwrap()
}

fn open(dir: &Path, peers: &[&str]) -> Members {
    open_as(dir, identity(100, &[start(7)]), peers, None)
}

/// The incarnation of a node's start with this number.
fn start(count: u64) -> u64 {
    count << 32 | 1
}

/// The process of this start of a node whose store ID is 100 times the number in its name. Its data includes the previous
/// incarnation.
fn process(name: &str, count: u64) -> PeerIdentity<'_> {
    let store_id = 100 * name.trim_start_matches("node").parse::<u64>().unwrap();
    PeerIdentity {
        name,
        store_id,
        incarnation: start(count),
        remembers: Some(start(count - 1)),
        ..PeerIdentity::default()
    }
}

impl Members {
    /// Identifies the node at a slot that this node has dialled.
    fn identify_at(&self, slot: usize, peer: PeerIdentity<'_>) -> Result<NodeId, MembersError> {
        let id = self.meet(slot, peer)?;
        self.identify(peer)?;
        self.reached(slot);
        Ok(id)
    }
}

fn configuration(members: &[(&str, &str)]) -> Configuration {
    let member = |(name, address): &(&str, &str)| {
        let member = crate::raft::Member {
            name: (*name).into(),
            address: (*address).into(),
            voter: true,
            ..Default::default()
        };
        (NodeId::of(name), member)
    };
    Configuration { members: members.iter().map(member).collect(), ..Configuration::default() }
}

fn is_known(members: &Members, peer: PeerIdentity<'_>) -> bool {
    members.identify(peer).unwrap().is_some()
}

#[test]
fn learned_names_survive_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["localhost:2", "localhost:3"]);
    assert!(!is_known(&members, process("node2", 1)));
    members.identify_at(0, process("node2", 1)).unwrap();
    members.identify_at(1, process("node3", 2)).unwrap();
    members.save().unwrap();
    drop(members);

    let members = open(dir.path(), &["localhost:2", "localhost:4"]);
    for name in ["node2", "node3"] {
        assert!(is_known(&members, process(name, 3)));
    }
    assert!(!members.expects_unknown_names());
    let error = members.identify_at(1, process("node9", 3)).unwrap_err();
    assert!(matches!(error, MembersError::NotAMember { .. }), "{error}");
    members.identify_at(1, process("node3", 3)).unwrap();
    assert_eq!(members.name_and_address(NodeId::of("node3")), ("node3".into(), "localhost:4".into()));
}

#[test]
fn mistaken_identities_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2", "localhost:3"]);
    let error = |slot, name, incarnation| {
        let result = members.identify_at(slot, process(name, incarnation));
        result.unwrap_err().to_string()
    };
    assert!(error(0, "node3", 1).contains("--peers calls it node2"));
    assert!(error(1, "node2", 1).contains("two nodes call themselves node2"));
    assert!(error(1, "node1", 7).contains("is this node itself"));
    assert!(error(1, "node1", 8).contains("two nodes call themselves node1"));
}

#[test]
fn a_peer_that_lost_data_is_accepted_once_it_is_recovering() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2", "node3=localhost:3"]);
    members.identify(process("node2", 5)).unwrap();
    members.identify(process("node3", 5)).unwrap();
    members.save().unwrap();
    // Both have lost later starts, so their numbers begin again.
    let emptied = PeerIdentity { store_id: 999, remembers: Some(0), ..process("node2", 1) };
    let older_copy = process("node3", 4);
    for (peer, expected) in
        [(emptied, DataLoss::OtherStore(start(5))), (older_copy, DataLoss::Incarnation(start(5)))]
    {
        let error = members.identify(peer).unwrap_err();
        assert!(matches!(error, MembersError::LostData { loss, .. } if loss == expected), "{error}");
        assert!(members.report(&error) && error.to_string().contains("does not vote before"));
        let recovering = PeerIdentity { recovering: true, ..peer };
        assert!(is_known(&members, recovering));
        assert!(is_known(&members, peer), "it is the current process now");
        assert_eq!(members.met(Some(peer.name)), peer.incarnation);
    }
    members.save().unwrap();
    let text = fs::read_to_string(dir.path().join("peers")).unwrap();
    assert!(text.contains("node2 00000000000003e7 "), "{text}");
}

#[test]
fn a_second_process_is_refused_while_the_first_is_alive() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let id = members.identify_at(0, process("node2", 5)).unwrap();
    let first = Process { address: "localhost:2".to_owned(), incarnation: start(5) };
    members.linked(id, first.clone());
    let with_a_copy = PeerIdentity { address: "localhost:22", ..process("node2", 6) };
    let recovering = PeerIdentity { recovering: true, ..process("node2", 9) };
    for second in [with_a_copy, recovering] {
        let error = members.identify(second).unwrap_err();
        assert!(matches!(error, MembersError::TwoProcesses { .. }), "{error}");
    }
    let error = members.identify(with_a_copy).unwrap_err().to_string();
    assert!(
        error.contains("at localhost:2 (incarnation 0000000500000001) still runs")
            && error.contains("at localhost:22 (incarnation 0000000600000001) is refused"),
        "{error}"
    );
    let with_another_store = PeerIdentity { store_id: 999, ..recovering };
    let error = members.identify(with_another_store).unwrap_err();
    assert!(matches!(error, MembersError::OtherStore { .. }), "{error}");
    assert!(members.is_current(id, start(5)));
    members.unlinked(id, &first);
    members.identify(with_a_copy).unwrap();
    assert!(!members.is_current(id, start(5)) && members.is_current(id, start(6)));
}

#[test]
fn a_copy_from_before_the_last_renewal_is_recognised() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let running = process("node2", 5);
    let id = members.identify_at(0, running).unwrap();
    let renewed = start(5) + 2;
    members.has_renewed(id, start(5), renewed);
    assert!(is_known(&members, running), "it connects again");
    assert_eq!(members.met(Some("node2")), renewed);
    let with_a_copy = PeerIdentity { remembers: Some(renewed - 1), ..process("node2", 6) };
    // The peer's start was not saved, so it uses the last incarnation in the copy.
    let on_a_full_disk = PeerIdentity { incarnation: renewed - 1, ..running };
    for copy in [with_a_copy, on_a_full_disk] {
        let error = members.identify(copy).unwrap_err();
        assert!(
            matches!(error, MembersError::LostData { loss: DataLoss::Incarnation(met), .. } if met == renewed),
            "{error}"
        );
    }
    // The peer's incarnation was renewed once more, and this node did not learn that.
    let restarted = PeerIdentity { remembers: Some(renewed + 1), ..process("node2", 6) };
    assert!(is_known(&members, restarted));
    members.has_renewed(id, start(5), renewed);
    assert_eq!(members.met(Some("node2")), start(6), "a late report");
}

#[test]
fn a_process_whose_renewals_look_like_later_starts_keeps_them_when_it_connects_again() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let running = process("node2", 5);
    let id = members.identify_at(0, running).unwrap();
    for renewed in [start(5) + 1, start(6) + 2, start(7)] {
        let reports = PeerIdentity { remembers: Some(renewed), ..running };
        assert!(is_known(&members, reports));
        members.has_renewed(id, start(5), renewed);
        assert!(is_known(&members, running));
        assert_eq!(members.met(Some("node2")), renewed);
    }
    // This node is restarted, and the process confirms its last report.
    let identity = members.lock().identity.clone();
    let members = open_as(dir.path(), identity, &["node2=localhost:2"], None);
    let confirms = PeerIdentity { remembers: Some(start(7)), ..running };
    assert!(is_known(&members, confirms));
    assert_eq!(members.met(Some("node2")), start(7));
}

#[test]
fn a_copy_made_after_a_recovery_lacks_what_was_acknowledged_since_then() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(&with_log(dir.path()), &["node2=localhost:2"]);
    assert!(!members.remembers(start(9)));
    members.set_recovering(true);
    members.set_recovering(false);
    members.save().unwrap();
    let copy = Identity::open(&OsDisk, dir.path(), || 1).unwrap();
    // The node runs on.
    members.renew_incarnation().unwrap();
    let renewed = *members.renewals().borrow();
    let elsewhere = tempfile::tempdir().unwrap();
    let restored = open_as(elsewhere.path(), copy, &["node2=localhost:2"], None);
    assert!(members.remembers(renewed) && !restored.remembers(renewed));
    assert!(restored.remembers(start(9)), "this loss was recovered before");
}

#[test]
fn a_delayed_handshake_of_a_dead_process_does_not_lock_out_the_current_one() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let id = members.identify_at(0, process("node2", 1)).unwrap();
    // Both were started while the link was blocked, and the first one's handshake arrives last.
    let third = PeerIdentity { remembers: Some(start(1)), ..process("node2", 3) };
    members.identify(third).unwrap();
    assert!(members.identify(process("node2", 2)).is_err());
    assert!(members.is_current(id, start(3)));
    members.identify(third).unwrap();
}

#[cfg(any(debug_assertions, feature = "mutants"))]
#[test]
fn accepting_a_delayed_handshake_locks_out_the_current_process() {
    crate::mutants::plant_here(&[crate::mutants::Mutant::M51]);
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let id = members.identify_at(0, process("node2", 1)).unwrap();
    let third = PeerIdentity { remembers: Some(start(1)), ..process("node2", 3) };
    members.identify(third).unwrap();
    let late = members.identify(process("node2", 2));
    crate::mutants::plant_here(&[]);
    assert!(late.is_ok() && !members.is_current(id, start(3)));
}

#[test]
fn nodes_of_the_first_release_are_identified_by_their_store() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let old = |count| PeerIdentity { remembers: None, ..process("node2", count) };
    assert!(is_known(&members, process("node2", 5)));
    for count in [9, 8, 9] {
        assert!(is_known(&members, old(count)));
        assert!(members.is_current(NodeId::of("node2"), start(count)));
    }
    assert_eq!(members.met(Some("node2")), start(5), "kept for its next upgrade");
    let emptied = PeerIdentity { store_id: 999, ..old(10) };
    let error = members.identify(emptied).unwrap_err();
    assert!(matches!(error, MembersError::OtherStore { .. }), "{error}");
}

#[test]
fn names_saved_without_stores_are_read() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("peers"), with_checksum("node2") + &with_checksum("node3 000000000000012c"))
        .unwrap();
    let members = open(dir.path(), &["localhost:2", "localhost:3"]);
    members.identify_at(0, process("node2", 1)).unwrap();
    members.identify_at(1, process("node3", 1)).unwrap();
    for text in ["node2 12", "node2 ", "", "node2 0000000000000000"] {
        let text = with_checksum(text);
        fs::write(dir.path().join("peers"), &text).unwrap();
        let peers = ["localhost:2".parse().unwrap()];
        let opened = Members::open("node1", identity(100, &[7]), &peers, false, None, home(dir.path()));
        assert!(matches!(opened.err(), Some(MembersError::Damaged { .. })), "{text:?}");
    }
}

#[test]
fn a_node_checks_by_which_incarnation_peers_know_it() {
    let dir = tempfile::tempdir().unwrap();
    let starts = identity(100, &[start(1), start(2), start(3)]);
    let members = open_as(dir.path(), starts, &["node2=localhost:2"], None);
    assert_eq!(members.earlier_incarnation(Some("node2")), start(2));
    assert!(members.remembers(0) && members.remembers(start(1)));
    members.record_known_incarnation("node2", start(1));
    assert_eq!(members.earlier_incarnation(Some("node2")), start(1));
    assert!(!members.remembers(start(4)), "an older copy");
    assert!(!members.knows_of_loss("node2", start(5)) && !members.is_recovering(Some("node2")));
    members.set_recovering(true);
    assert!(members.remembers(start(4)) && members.is_recovering(None));
    members.set_recovering(false);
    // A peer that was away reports another lost incarnation.
    assert!(members.remembers(start(6)), "its data was recovered in the meantime");
    assert!(members.knows_of_loss("node2", start(5)));
    assert!(members.is_recovering(Some("node2")) && !members.is_recovering(None));
    members.save().unwrap();
    let written = Identity::open(&OsDisk, &with_log(dir.path()), || 1).unwrap();
    assert!(written.has_data_of(start(6)) && !written.has_data_of(start(6000)));
}

#[test]
fn a_node_with_data_of_the_first_release_adopts_the_cluster_id_of_its_peers() {
    let dir = tempfile::tempdir().unwrap();
    let peer = PeerIdentity { cluster_id: 8, ..process("node2", 1) };
    for has_data in [false, true] {
        let members = open(dir.path(), &["node2=localhost:2"]).with_data(has_data);
        assert!(is_known(&members, peer));
        assert_eq!(members.cluster_id(), if has_data { 8 } else { 0 });
    }
}

#[test]
fn a_newer_address_in_the_log_overrides_the_one_a_member_reported() {
    let dir = tempfile::tempdir().unwrap();
    let mut own = identity(100, &[7]);
    (own.address, own.moved) = ("localhost:11".to_owned(), true);
    let members = open_as(dir.path(), own, &["node2=localhost:2"], None);
    let moved = PeerIdentity { moved_to: "localhost:22", ..process("node2", 2) };
    members.identify(moved).unwrap();
    members.update(Some(&configuration(&[("node1", "localhost:1"), ("node2", "localhost:2")])));
    assert!(members.has_moved() && members.moved().len() == 1, "the log is outdated");
    members.update(Some(&configuration(&[("node1", "proxy:1"), ("node2", "proxy:2")])));
    assert!(!members.has_moved() && members.moved().is_empty(), "an operator has changed the addresses");
}

fn with_log(dir: &Path) -> PathBuf {
    fs::create_dir(dir.join("wal")).unwrap();
    fs::write(dir.join("wal/wal-000000000001.seg"), "").unwrap();
    dir.to_owned()
}

#[test]
fn nodes_accept_unknown_names_only_from_their_own_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let of = |cluster_id, name| PeerIdentity { cluster_id, ..process(name, 1) };
    assert!(is_known(&members, of(8, "node2")), "this node has no cluster ID yet");
    assert!(members.set_cluster_id(9) && !members.set_cluster_id(8));
    let error = members.identify(of(8, "node2")).unwrap_err();
    assert!(error.to_string().contains("belongs to cluster 0000000000000008"), "{error}");
    assert!(is_known(&members, of(0, "node2")));
    assert!(!is_known(&members, of(0, "node5")));
    assert!(is_known(&members, of(9, "node5")), "a member added while this node was down");
}

#[test]
fn names_unknown_to_the_log_do_not_prevent_a_start() {
    let dir = tempfile::tempdir().unwrap();
    let known =
        configuration(&[("node1", "localhost:1"), ("node2", "localhost:2"), ("node3", "localhost:3")]);
    open_as(dir.path(), identity(100, &[7]), &["node2=localhost:2", "node3=localhost:3"], Some(&known));
    let members =
        open_as(dir.path(), identity(100, &[7]), &["node4=localhost:4", "node3=localhost:3"], Some(&known));
    assert_eq!(members.expected_at(0).as_deref(), Some("node4"));
    assert_eq!(members.dialled().len(), 3, "node2 is still a member");
}

#[test]
fn a_moved_node_is_dialled_at_its_new_address() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2", "node3=localhost:3"]);
    let id = members.identify_at(0, process("node2", 1)).unwrap();
    let moved = PeerIdentity { moved_to: "localhost:22", ..process("node2", 2) };
    members.identify(moved).unwrap();
    assert_eq!(members.dialled(), [0, 1, 2]);
    assert_eq!(members.address(2), "localhost:22");
    members.identify_at(2, moved).unwrap();
    assert_eq!(members.address_of(id).as_deref(), Some("localhost:22"));
    assert_eq!(members.moved(), [(id, "localhost:22".to_owned())]);
    // The peer moves again, and its previous address is dropped.
    let again = PeerIdentity { moved_to: "localhost:222", ..process("node2", 3) };
    members.identify(again).unwrap();
    assert_eq!(members.dialled(), [0, 1, 3]);
    // The log has the new address of a member that this node has not met there.
    let mut written = configuration(&[("node2", "localhost:2"), ("node3", "localhost:33")]);
    let member = written.members.get_mut(&NodeId::of("node3")).unwrap();
    member.moved = true;
    members.update(Some(&written));
    assert_eq!(members.address(4), "localhost:33");
}

#[test]
fn a_refused_process_at_an_old_address_does_not_displace_the_node_that_has_moved() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["node2=localhost:2"]);
    let moved = PeerIdentity { moved_to: "localhost:22", ..process("node2", 5) };
    members.identify(moved).unwrap();
    let id = members.identify_at(1, moved).unwrap();
    let error = members.identify_at(0, process("node2", 4)).unwrap_err();
    assert!(matches!(error, MembersError::LostData { .. }), "{error}");
    assert_eq!(members.dialled(), [0, 1]);
    assert_eq!(members.address_of(id).as_deref(), Some("localhost:22"));
    // The peer moves back.
    members.identify_at(0, process("node2", 6)).unwrap();
    assert_eq!(members.dialled(), [0]);
    assert_eq!(members.address_of(id).as_deref(), Some("localhost:2"));
}

#[test]
fn a_new_configuration_does_not_disturb_a_link_through_an_address_on_the_command_line() {
    let dir = tempfile::tempdir().unwrap();
    let mut known = configuration(&[("node2", "localhost:2"), ("node3", "localhost:3")]);
    let members = open_as(dir.path(), identity(100, &[7]), &["proxy:2"], Some(&known));
    let id = members.identify_at(0, process("node2", 1)).unwrap();
    let (address, incarnation) = ("proxy:2".to_owned(), start(1));
    members.linked(id, Process { address, incarnation });
    let dialled = members.dialled();
    known.members.get_mut(&id).unwrap().moved = true;
    members.update(Some(&known));
    assert_eq!(members.dialled(), dialled);
    members.lock().linked.clear();
    members.update(Some(&known));
    assert_eq!(members.dialled().len(), dialled.len() + 1);
}

#[test]
fn only_flags_that_contradict_the_log_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let members = open(dir.path(), &["localhost:2", "localhost:4", "localhost:9"]);
    members.identify_at(1, process("node3", 1)).unwrap();
    let configuration =
        configuration(&[("node1", "localhost:1"), ("node2", "localhost:2"), ("node3", "localhost:3")]);
    assert_eq!(members.differences(&configuration, "localhost:1").len(), 2);
    let differences = members.differences(&configuration, "localhost:7");
    assert!(
        differences[0].contains("reached at localhost:7") && differences[0].contains("localhost:1"),
        "{differences:?}"
    );
    assert!(differences[1].contains("node3 is at localhost:4"), "{differences:?}");
    assert!(differences[2].contains("localhost:9, where no member is"), "{differences:?}");
}

#[test]
fn stores_in_the_log_are_known_without_a_handshake() {
    let dir = tempfile::tempdir().unwrap();
    let mut known = configuration(&[("node1", "localhost:1"), ("node2", "localhost:2")]);
    known.members.get_mut(&NodeId::of("node2")).unwrap().store_id = 200;
    let members = open_as(dir.path(), identity(100, &[7]), &["localhost:2"], Some(&known));
    let emptied = PeerIdentity { store_id: 999, remembers: Some(0), ..process("node2", 8) };
    let error = members.identify(emptied).unwrap_err();
    assert!(matches!(error, MembersError::LostData { .. }), "{error}");
    assert!(is_known(&members, process("node2", 8)));
}
