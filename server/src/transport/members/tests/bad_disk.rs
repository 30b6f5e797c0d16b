//! What peers learn, and who has to wait, while the disk is full or does not respond.

#[path = "../../../../tests/common/held_sync.rs"]
mod held_sync;

use held_sync::wait_for_a_held_sync;

use super::*;
use crate::faults::{Command, DiskFaults, Faults};

fn open_on_faulty_disk(dir: &Path, peers: &[&str]) -> (Members, Faults) {
    let faults = Faults::new(Arc::new(OsDisk), dir.to_owned());
    let home = DataDir { disk: faults.machine().disk, ..home(dir) };
    let peers: Vec<PeerAddress> = peers.iter().map(|peer| peer.parse().unwrap()).collect();
    let identity = identity(100, &[start(7)]);
    let members = Members::open("node1", identity, &peers, false, None, home).unwrap();
    (members, faults)
}

#[test]
fn a_renewed_incarnation_is_on_disk_before_peers_learn_of_it() {
    let dir = tempfile::tempdir().unwrap();
    let (members, faults) = open_on_faulty_disk(&with_log(dir.path()), &[]);
    members.save().unwrap();
    let stalled = DiskFaults { stall: true, ..DiskFaults::default() };
    faults.obey(Command::Disk(stalled)).unwrap();
    let while_stalled = std::thread::scope(|scope| {
        let renewing = scope.spawn(|| members.renew_incarnation());
        wait_for_a_held_sync(&faults);
        let known = *members.renewals().borrow();
        faults.obey(Command::Disk(DiskFaults::default())).unwrap();
        renewing.join().unwrap().unwrap();
        known
    });
    assert_eq!(while_stalled, start(7));
    let renewed = *members.renewals().borrow();
    assert_eq!(renewed, start(7) + 1);
    let written = Identity::open(&OsDisk, dir.path(), || 1).unwrap();
    assert_eq!(written.incarnations, [renewed]);
}

#[test]
fn peers_do_not_learn_of_an_incarnation_that_a_full_disk_did_not_take() {
    let dir = tempfile::tempdir().unwrap();
    let (members, faults) = open_on_faulty_disk(dir.path(), &[]);
    members.save().unwrap();
    let full = DiskFaults { full: true, ..DiskFaults::default() };
    for (trouble, known) in [(full, start(7)), (DiskFaults::default(), start(7) + 2)] {
        faults.obey(Command::Disk(trouble)).unwrap();
        members.renew_incarnation().unwrap();
        assert_eq!(*members.renewals().borrow(), known);
    }
}

/// On a single thread, so that a blocking disk access would stop the test.
#[tokio::test]
async fn saving_names_to_a_hanging_disk_does_not_block_the_thread() {
    let dir = tempfile::tempdir().unwrap();
    let (members, faults) = open_on_faulty_disk(dir.path(), &["node2=localhost:2"]);
    let members = Arc::new(members);
    let stall = |stall| {
        let trouble = DiskFaults { stall, ..DiskFaults::default() };
        faults.obey(Command::Disk(trouble)).unwrap();
    };
    stall(true);
    let id = members.identify(process("node2", 5)).unwrap().unwrap();
    let kept = members.names_saved(id);
    tokio::pin!(kept);
    while faults.obey(Command::Look).unwrap().disk.syncs_held == 0 {
        tokio::select! {
            biased;
            kept = &mut kept => panic!("this disk cannot have completed a write: {kept:?}"),
            () = tokio::task::yield_now() => {}
        }
    }
    stall(false);
    kept.await.unwrap();
    let text = fs::read_to_string(dir.path().join("peers")).unwrap();
    assert!(text.contains("node2 "), "{text}");
}

#[tokio::test]
async fn a_full_disk_keeps_out_only_peers_that_are_not_on_it_yet() {
    let dir = tempfile::tempdir().unwrap();
    let (members, faults) = open_on_faulty_disk(dir.path(), &["localhost:2", "localhost:3"]);
    let members = Arc::new(members);
    let known = members.identify_at(0, process("node2", 5)).unwrap();
    members.save().unwrap();
    let full = DiskFaults { full: true, ..DiskFaults::default() };
    faults.obey(Command::Disk(full)).unwrap();
    let new = members.identify_at(1, process("node3", 5)).unwrap();
    members.names_saved(known).await.unwrap();
    assert!(members.names_saved(new).await.is_err());
    faults.obey(Command::Disk(DiskFaults::default())).unwrap();
    members.names_saved(new).await.unwrap();
}
