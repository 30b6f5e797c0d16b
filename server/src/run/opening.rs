//! Opens a node's data directory and checks that its flags fit it.

use std::sync::Arc;

use ctl::causes::causes;

use super::NodeError;
use super::missing_data::{check_nothing_is_lost, check_restore_finished};
use super::startup::{LOG_DIR, Startup, Storage};
use crate::clock::TICK;
use crate::config::{Args, PeerAddress};
use crate::evidence;
use crate::identity::{Identity, IdentityError};
use crate::kv::Store;
use crate::raft::{Config, Configuration, Core, NodeId};
use crate::replica::SnapshotLimits;
use crate::seed::random;
use crate::tls::ClientTls;
use crate::token::Token;
use crate::transport::{DataDir, Members, MembersError};
use crate::wal::{Corruption, WalError, WalOptions};

/// The state recovered from a data directory.
pub(super) struct Opened {
    pub(super) core: Core,
    pub(super) storage: Storage,
    pub(super) identity: Identity,
    /// Why the node is quarantined, if it is.
    pub(super) quarantine: Option<String>,
}

/// Reads the newest snapshot and the log after it.
pub(super) fn open_state(args: &Args, home: &DataDir, own_address: &str) -> Result<Opened, NodeError> {
    let (disk, data_dir) = (&*home.disk, &home.dir);
    check_restore_finished(home)?;
    let startup = Startup::begin(home)?;
    let without_log = Identity::without_log(disk, data_dir).map_err(identity_unknown)?;
    if let Some(known) = &without_log {
        check_log_exists(args, home, known, &startup.store)?;
        if startup.newest.is_none() {
            check_nothing_is_lost(args, home, known, &startup.damaged)?;
        }
    }
    let mut identity = Identity::open(disk, data_dir, random).map_err(identity_unknown)?;
    let mut quarantine = evidence::read_quarantine(disk, data_dir).map_err(identity_unknown)?;
    let mut committed = evidence::read_committed(data_dir);
    let mut options = WalOptions::new(&args.node_id.0);
    options.only_copy = is_only_copy(args, &identity) || quarantine.is_some();
    let log = startup.read_log(options)?;
    if startup.newest.is_none() && log.end().index == 0 && log.suspect().is_none() {
        if without_log.is_none() {
            check_nothing_is_lost(args, home, &identity, &startup.damaged)?;
        }
        // A store that has been in a cluster has lost its entries, and the files are the evidence.
        // For a single node, nobody else could tell.
        let is_only_evidence = args.single_node && committed.is_some();
        if identity.cluster_id == 0 && !is_only_evidence {
            evidence::discard(data_dir);
            (committed, quarantine) = (None, None);
        }
    }
    let (core, storage) = startup.finish(log, committed, core_config(args))?;
    if identity.cluster_id == 0 {
        identity.cluster_id = storage.cluster_id;
    }
    identity.start_incarnation(random(), own_address);
    Ok(Opened {
        core,
        storage,
        identity,
        quarantine,
    })
}

/// Refuses a directory that has lost the log of a cluster of one: a new log would hide the loss.
fn check_log_exists(
    args: &Args,
    home: &DataDir,
    known: &Identity,
    snapshot: &Store,
) -> Result<(), NodeError> {
    let had_log = known.cluster_id != 0 || snapshot.cluster_id() != 0;
    if !had_log || !is_only_copy(args, known) {
        return Ok(());
    }
    Err(NodeError::Log(WalError::Corrupt(Box::new(Corruption {
        path: home.dir.join(LOG_DIR),
        offset_bytes: 0,
        frame: 1,
        index_first: snapshot.applied() + 1,
        index_last: None,
        what: "the log is gone".to_owned(),
    }))))
}

/// Whether no other node has a copy of this directory's data, as far as the flags and the identity tell.
fn is_only_copy(args: &Args, identity: &Identity) -> bool {
    args.single_node || identity.cluster_id != 0 && identity.last_met.is_empty()
}

/// Creates the member list. Refuses a directory that does not fit the flags.
pub(super) fn open_members(
    args: &Args,
    opened: &mut Opened,
    home: DataDir,
    tls: Option<ClientTls>,
    token: Option<Token>,
) -> Result<Arc<Members>, NodeError> {
    let core = &mut opened.core;
    let configuration = core.configuration().map(|(_, known)| Arc::clone(known));
    let (name, identity) = (args.node_id.0.as_str(), opened.identity.clone());
    core.set_store(NodeId::of(name), identity.store_id);
    let members = Members::open(
        name,
        identity,
        &args.peers,
        args.join,
        configuration.as_deref(),
        home,
    )
    .map_err(members_unknown)?;
    let has_data = core.last().index > 0;
    let known = &opened.identity;
    // A cluster of one writes its configuration before its ID, so an ID alone indicates a larger cluster.
    let has_others = members.knew_others()
        || !known.last_met.is_empty()
        || configuration.is_none() && known.cluster_id != 0;
    check_membership(args, configuration.as_deref(), has_data, has_others).map_err(NodeError::Usage)?;
    let members = members
        .with_credentials(tls, token)
        .with_min_election_timeout(min_election_timeout_ms(args))
        .with_data(has_data);
    let members = members.save_start().map_err(members_unknown)?;
    Ok(Arc::new(members))
}

/// Checks that the directory of a single node is not started as a cluster member, or the reverse: two clusters would
/// mix their entries, or a member would continue alone.
fn check_membership(
    args: &Args,
    configuration: Option<&Configuration>,
    has_data: bool,
    has_others: bool,
) -> Result<(), String> {
    let voters = configuration.map_or(1, |known| known.voters().count());
    if args.single_node && voters > 1 {
        return Err(format!(
            "this directory belongs to a node of a cluster with {voters} voters; start it with --peers instead of \
             --single-node"
        ));
    }
    if args.single_node && configuration.is_none() && has_others {
        return Err(
            "this directory belongs to a node of a cluster; start it with --peers instead of --single-node"
                .to_owned(),
        );
    }
    // After members were removed, the flags may still name them.
    let is_removed = |known: &Configuration, peer: &PeerAddress| {
        let name = peer.name.as_deref();
        name.is_none_or(|name| known.removed.iter().any(|removed| **removed == *name))
    };
    let was_alone = match configuration {
        Some(known) if known.removed.is_empty() => known.members.len() == 1,
        // The last member may need this node to commit its removal.
        Some(known) if known.removed.contains(args.node_id.0.as_str()) => false,
        Some(known) => known.members.len() == 1 && !args.peers.iter().all(|peer| is_removed(known, peer)),
        None => has_data && !has_others,
    };
    if !args.single_node && was_alone && !mutant!(M50) {
        return Err(format!(
            "this directory belongs to a cluster of one, whose data the nodes of --peers do not have. To make a larger cluster of \
             it, start it with --single-node and, if it listens on all addresses, --advertise; start each new node with --join and \
             --peers naming this one, and take it in with `server ctl member add` and `member promote`. To make {} a node of \
             another cluster, give it an empty --data-dir",
            args.node_id.0
        ));
    }
    Ok(())
}

fn members_unknown(error: MembersError) -> NodeError {
    match error {
        MembersError::Disk(_) | MembersError::Damaged { .. } => {
            NodeError::Members(format!("{error}{}", causes(&error)))
        }
        _ => NodeError::Usage(error.to_string()),
    }
}

pub(super) fn identity_unknown(error: IdentityError) -> NodeError {
    NodeError::Members(format!("{error}{}", causes(&error)))
}

/// The configuration of the Raft core for these flags, with a random seed.
pub fn core_config(args: &Args) -> Config {
    // A joining node counts no voters, not even itself.
    let voters = if args.join { 0 } else { args.peers.len() + 1 };
    let mut config = Config::new(NodeId::of(&args.node_id.0), voters, random());
    let shortest = election_ticks(args);
    config.election_ticks = shortest..2 * shortest + 1;
    config.heartbeat_ticks = (shortest / 5).max(1);
    if args.lease_reads {
        config.lease_ms = lease_ms(shortest);
        config.loyal_ms = min_election_timeout_ms(args);
    }
    config
}

/// When a node with these flags takes a snapshot.
pub fn snapshot_limits(args: &Args) -> SnapshotLimits {
    SnapshotLimits {
        entries: args.snapshot_entries,
        bytes: args.snapshot_bytes,
        trailing: args.snapshot_trailing,
    }
}

fn election_ticks(args: &Args) -> u32 {
    (args.election_timeout.as_millis() / TICK.as_millis()) as u32
}

/// The shortest election timeout, as the node reports it to its peers; 0 without leases, as it would not honour them
/// after a restart.
pub fn min_election_timeout_ms(args: &Args) -> u64 {
    let shortest = u64::from(election_ticks(args)) * TICK.as_millis() as u64;
    if args.lease_reads { shortest } else { 0 }
}

/// How long a lease may last if followers elect no other leader within this many ticks.
fn lease_ms(election_ticks: u32) -> u64 {
    // A heartbeat right before a tick has that tick counted against it, and a tick may come half a tick late without
    // delaying the next.
    let tick_ms = TICK.as_millis() as u64;
    let stickiness_ms = (u64::from(election_ticks) * tick_ms).saturating_sub(tick_ms + tick_ms / 2);
    // A tenth of margin for clocks that run at different speeds.
    stickiness_ms * 9 / 10
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::fs;
    use std::path::Path;

    use bytes::Bytes;
    use clap::Parser as _;
    use prost::Message as _;

    use super::*;
    use crate::disk::OsDisk;
    use crate::identity::with_checksum;
    use crate::kv::set_cluster_id_command;
    use crate::raft::{Committed, Entry, EntryKind, HardState, Io, Member, Position, SnapshotMeta};
    use crate::snapshot::SnapshotDir;
    use crate::wal::Wal;

    /// The parts of a data directory that can be lost.
    const PARTS: [&str; 4] = ["peers", "identity identity.v2", "wal", "snapshots"];

    /// Writes the data directory of node1. Its log names these members, or has no configuration yet if there are none. A
    /// minus marks a removed one.
    fn write_data_dir(dir: &Path, members: &str, met: &str) {
        let identity = Identity {
            store_id: 1,
            cluster_id: 7,
            incarnations: vec![1 << 32],
            last_met: met
                .split_whitespace()
                .map(|name| (name.to_owned(), 1 << 32))
                .collect(),
            ..Identity::default()
        };
        identity.save(&OsDisk, dir).unwrap();
        if !met.is_empty() {
            let peers: String = met.split_whitespace().map(with_checksum).collect();
            fs::write(dir.join("peers"), peers).unwrap();
        }
        let configuration = (!members.is_empty()).then(|| Arc::new(configuration(members)));
        let first = configuration
            .as_ref()
            .map(|first| (EntryKind::Configuration, first.encode()));
        let set_id = Bytes::from(set_cluster_id_command(7).encode_to_vec());
        // The second command proves that the first is committed.
        let commands = [set_id.clone(), set_id].map(|payload| (EntryKind::Command, payload));
        let entries = first.into_iter().chain(commands).zip(1..);
        let entries: Vec<Entry> = entries
            .map(|((kind, payload), index)| Entry {
                term: 1,
                index,
                kind,
                payload,
            })
            .collect();
        write_log(&dir.join("wal"), &entries);
        let mut store = Store::default();
        entries.iter().for_each(|entry| drop(store.apply(entry)));
        let (snapshots, _) = SnapshotDir::open(Arc::new(OsDisk), &dir.join("snapshots")).unwrap();
        let last = Position {
            term: 1,
            index: store.applied(),
        };
        let meta = SnapshotMeta { last, configuration };
        snapshots.write(&store.freeze().unwrap(), meta).unwrap();
    }

    fn configuration(members: &str) -> Configuration {
        let member = |name: &str| Member {
            name: name.into(),
            address: format!("{name}:1").into(),
            voter: true,
            ..Member::default()
        };
        let (removed, members): (Vec<&str>, Vec<&str>) =
            members.split_whitespace().partition(|name| name.starts_with('-'));
        Configuration {
            members: members
                .into_iter()
                .map(|name| (NodeId::of(name), member(name)))
                .collect(),
            removed: removed.iter().map(|name| name[1..].into()).collect(),
            ..Configuration::default()
        }
    }

    fn write_log(dir: &Path, entries: &[Entry]) {
        let mut options = WalOptions::new("node1");
        options.segment_bytes = 64 << 10;
        let opened = Wal::open(Arc::new(OsDisk), dir, options, Position::default());
        let mut wal = opened.unwrap().0;
        let io = Io {
            seq: 1,
            hard_state: Some(HardState { term: 1, vote: None }),
            entries: entries.into(),
            ..Io::default()
        };
        wal.stage(&io).unwrap();
        wal.commit().unwrap();
    }

    /// Copies a file or a directory, if it exists.
    fn copy(from: &Path, to: &Path) {
        if from.is_dir() {
            fs::create_dir(to).unwrap();
            for item in fs::read_dir(from).unwrap() {
                let name = item.unwrap().file_name();
                copy(&from.join(&name), &to.join(&name));
            }
        } else if from.exists() {
            fs::copy(from, to).unwrap();
        }
    }

    /// Returns up to where the node knows that it lacks entries.
    fn open(dir: &Path, flags: &str) -> Result<Option<Position>, NodeError> {
        let line = format!("server --node-id node1 --port 1 {flags}");
        let args = Args::try_parse_from(line.split_whitespace()).unwrap();
        let home = || DataDir {
            disk: Arc::new(OsDisk),
            dir: dir.to_owned(),
        };
        let mut opened = open_state(&args, &home(), "localhost:1")?;
        open_members(&args, &mut opened, home(), None, None)?;
        Ok(opened.core.suspect())
    }

    #[test]
    fn whatever_is_left_of_a_directory_tells_a_single_node_from_a_member() {
        // In the first case, the node has never met the third node of its cluster.
        for (members, met) in [("", "node2"), ("node1 node2 node3", "node2"), ("node1", "")] {
            let whole = tempfile::tempdir().unwrap();
            write_data_dir(whole.path(), members, met);
            let is_single = members == "node1";
            for lost in 0_u32..1 << PARTS.len() {
                let left = (0..PARTS.len()).filter(|part| (lost >> *part) & 1 == 0);
                let left: Vec<&str> = left.flat_map(|part| PARTS[part].split(' ')).collect();
                let is_empty = !left.iter().any(|part| whole.path().join(part).exists());
                for flags in ["--single-node", "--peers b:1,c:1", "--peers b:1,c:1 --join"] {
                    let dir = tempfile::tempdir().unwrap();
                    left.iter()
                        .for_each(|part| copy(&whole.path().join(part), &dir.path().join(part)));
                    let opened = open(dir.path(), flags);
                    let case = format!("members {members:?}, left {left:?}, {flags}: {opened:?}");
                    let fits = is_single == (flags == "--single-node");
                    // Nobody can give a single node its log back.
                    let has_data = !is_single || left.contains(&"wal");
                    assert_eq!(opened.is_ok(), is_empty || fits && has_data, "{case}");
                    assert!(is_single || !case.contains("cluster of one"), "{case}");
                }
            }
        }
    }

    #[test]
    fn a_directory_that_was_to_hold_data_does_not_start_empty() {
        let snapshot = "snap-00000000000000000009-00000000000000000001.snap";
        for remnant in [
            "restore.unfinished".to_owned(),
            "restored".to_owned(),
            "snapshots/unfinished.tmp".to_owned(),
            format!("snapshots/{snapshot}"),
            format!("snapshots/damaged-{snapshot}"),
        ] {
            // A first start may have ended right after it had created the log.
            for has_empty_log in [false, true] {
                let dir = tempfile::tempdir().unwrap();
                if has_empty_log {
                    write_log(&dir.path().join("wal"), &[]);
                }
                fs::create_dir(dir.path().join("snapshots")).unwrap();
                fs::write(dir.path().join(&remnant), "WWSNAP1\n").unwrap();
                for flags in ["--single-node", "--peers b:1,c:1", "--single-node"] {
                    let refused = open(dir.path(), flags).unwrap_err();
                    assert_eq!(refused.exit_code(), 6, "{remnant}, {flags}: {refused}");
                    assert!(refused.to_string().contains("`server restore`"), "{refused}");
                }
                assert!(dir.path().join(&remnant).exists());
                if has_empty_log {
                    let joined = open(dir.path(), "--peers b:1,c:1 --join");
                    assert_eq!(
                        joined.is_ok(),
                        remnant != "restore.unfinished",
                        "{remnant}: {joined:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn a_cluster_that_shrank_to_one_node_has_no_other_copy_of_a_lost_log() {
        let dir = tempfile::tempdir().unwrap();
        write_data_dir(dir.path(), "node1 -node2", "node2");
        let flags = "--peers node2=b:1";
        open(dir.path(), flags).unwrap();
        fs::remove_dir_all(dir.path().join("wal")).unwrap();
        let refused = open(dir.path(), flags).unwrap_err();
        assert!(
            matches!(refused, NodeError::Log(WalError::Corrupt(_))),
            "{refused}"
        );
    }

    #[test]
    fn a_damaged_log_without_a_copy_is_not_changed_whatever_the_flags() {
        let dir = tempfile::tempdir().unwrap();
        write_data_dir(dir.path(), "node1", "");
        damage_is_refused_and_kept(&dir);
    }

    #[test]
    fn the_log_of_a_quarantined_node_has_no_copy() {
        let dir = tempfile::tempdir().unwrap();
        write_data_dir(dir.path(), "node1 node2 node3", "node2");
        evidence::write_quarantine(&OsDisk, dir.path(), "a reason").unwrap();
        damage_is_refused_and_kept(&dir);
    }

    fn damage_is_refused_and_kept(dir: &tempfile::TempDir) {
        let segment = dir.path().join("wal/wal-000000000001.seg");
        let mut data = fs::read(&segment).unwrap();
        let address = data.windows(7).position(|bytes| bytes == b"node1:1");
        data[address.unwrap()] ^= 1;
        fs::write(&segment, &data).unwrap();
        for flags in ["--single-node", "--peers b:1", "--peers b:1 --join"] {
            let refused = open(dir.path(), flags).unwrap_err();
            assert!(
                matches!(refused, NodeError::Log(WalError::Corrupt(_))),
                "{flags}: {refused}"
            );
            assert!(fs::read(&segment).unwrap() == data, "{flags}");
        }
    }

    #[test]
    fn a_commit_index_that_the_log_cannot_account_for_is_a_loss_of_unknown_extent() {
        // The log has three entries of term 1.
        for (term, index, known_in, is_lost) in [
            (1, 3, 1, false),
            (1, 2, 1, false),
            (1, 4, 1, true),
            (2, 3, 2, true),
            (1, 3, 2, true),
        ] {
            let committed = Committed {
                last: Position { term, index },
                known_in,
            };
            let start = |members, met, flags| {
                let dir = tempfile::tempdir().unwrap();
                write_data_dir(dir.path(), members, met);
                fs::remove_dir_all(dir.path().join("snapshots")).unwrap();
                fs::write(dir.path().join("committed"), evidence::committed_text(committed)).unwrap();
                open(dir.path(), flags).map_err(|error| error.exit_code())
            };
            let member = start("node1 node2 node3", "node2", "--peers b:1,c:1");
            assert_eq!(
                member,
                Ok(is_lost.then_some(Position::UNKNOWN_LOSS)),
                "{committed:?}"
            );
            let single = start("node1", "", "--single-node");
            assert_eq!(single.err(), is_lost.then_some(6), "{committed:?}");
        }
    }

    #[test]
    fn a_lease_ends_before_any_follower_may_vote_for_another_leader() {
        assert_eq!(lease_ms(15), 121, "150 ms, less 15 for the ticks, less a tenth");
        for ticks in 5..=6000_u32 {
            let stickiness_ms = u64::from(ticks - 1) * 10 - 5;
            let lease_ms = lease_ms(ticks);
            assert!(
                lease_ms > 0 && lease_ms * 10 <= stickiness_ms * 9,
                "{ticks} ticks: {lease_ms} ms"
            );
        }
    }
}
