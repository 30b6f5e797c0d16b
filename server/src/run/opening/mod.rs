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
    let startup = Startup::begin(Arc::clone(&home.disk), data_dir)?;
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
    Ok(Opened { core, storage, identity, quarantine })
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
    let members = Members::open(name, identity, &args.peers, args.join, configuration.as_deref(), home)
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
mod tests;
