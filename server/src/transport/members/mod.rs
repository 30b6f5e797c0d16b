//! The members of the cluster: addresses from the command line, and names learned in handshakes.
//!
//! Votes are counted by name. So a name, once known, is saved in the data directory, and when all names are known, new
//! ones are accepted only from the same cluster. `recognition` checks that a node still has its data. This prevents
//! mistakes; `access` keeps attackers out.
//!
//! Once the log has a configuration, that takes precedence: members missing on the command line are dialled at their
//! address in the log, and removed nodes are refused by name. An address on the command line still overrides the one in
//! the log, because there may be proxies between nodes, but not a later address to which the node has moved.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};

use tonic::Request;

use crate::config::PeerAddress;
use crate::disk::Disk;
use crate::identity::{Identity, format_id, parse_id, read, replace_file, with_checksum, without_checksum};
use crate::problems::Problems;
use crate::raft::{Configuration, Epoch, NodeId};
use crate::seed::random;
use crate::tls::ClientTls;
use crate::token::Token;

mod differences;
mod error;
mod hosts;
mod recognition;
mod slots;

pub(crate) use error::MembersError;
pub(crate) use hosts::host;
pub(crate) use recognition::{DataLoss, PeerIdentity, Process};
use slots::Slot;

/// One node's view of the cluster's members. Shared by everything that communicates with peers.
pub(crate) struct Members {
    pub(crate) own_name: String,
    pub(crate) own_id: NodeId,
    pub(crate) incarnation: u64,
    pub(crate) store_id: u64,
    /// The problems of this node, including problems with its peers.
    pub(crate) problems: Arc<Problems>,
    /// This node's minimum election timeout, as reported to peers; 0 without leases.
    pub(super) min_election_timeout_ms: u64,
    /// The TLS configuration for connections to peers.
    pub(super) tls: Option<ClientTls>,
    /// The admin token for calls between nodes.
    pub(super) token: Option<Token>,
    /// This node is waiting to be added to a cluster, and expects no number of voters.
    joining: bool,
    /// The data directory already contained peers when it was opened.
    knew_others: bool,
    home: DataDir,
    epochs: AtomicU64,
    changed: tokio::sync::watch::Sender<u64>,
    /// The latest incarnation on this node's disk; 0 if the disk has been full since the start.
    renewed: tokio::sync::watch::Sender<u64>,
    /// A peer refuses this process as the second one of its node, and none has accepted it since.
    refused: tokio::sync::watch::Sender<bool>,
    known: Mutex<KnownMembers>,
    /// The saved version; locked during a write.
    saved: Mutex<Saved>,
}

/// The data directory of a node, and the disk it is on.
pub(crate) struct DataDir {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
}

struct KnownMembers {
    /// Addresses to dial, and the names found there.
    slots: Vec<Slot>,
    /// The peers whose names are known; saved on disk.
    names: BTreeMap<NodeId, Peer>,
    /// The configuration in the log, once there is one.
    configured: Option<Configured>,
    /// This node's identity; saved on disk.
    identity: Identity,
    /// The cluster ID of the first node that responded to this one. While this node has no data, it treats this ID as its own, because
    /// the cluster may have members that its flags do not list.
    joined_cluster: u64,
    /// This node had data before its cluster had an ID.
    predates_cluster_ids: bool,
    /// This node has lost acknowledged data, and reports that to its peers.
    recovering: bool,
    /// Incarnations of this node that peers have met and its data directory lacks.
    lost_incarnations: Vec<u64>,
    /// The process at the end of each link that is open now.
    linked: Vec<(NodeId, Process)>,
    /// Counts the changes of `names` and `identity`.
    version: Saved,
}

struct Configured {
    members: BTreeMap<NodeId, (String, String)>,
    removed: BTreeSet<String>,
}

struct Peer {
    name: String,
    /// The peer's store ID, known from the first contact on; saved on disk.
    store_id: Option<u64>,
    /// The incarnation last accepted for this peer.
    incarnation: Option<u64>,
    /// The incarnation by which the peer knows this node, if it has reported one.
    knows_this_node_as: Option<u64>,
    /// The peer knows another store by this node's name, so handshakes with it must say that this node is aware of the loss.
    knows_other_store: bool,
    /// The peer has reported that it is recovering lost data and does not vote.
    recovering: bool,
    /// The new address that the peer has reported.
    moved_to: Option<String>,
    /// The last logged error about the peer, so that each is logged once.
    last_error: String,
}

/// The number of changes of `names` and `identity`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Saved {
    names: u64,
    identity: u64,
}

impl Members {
    /// Combines the saved names, the configuration in the log, and the command line.
    pub(crate) fn open(
        own_name: &str,
        identity: Identity,
        peers: &[PeerAddress],
        joining: bool,
        configuration: Option<&Configuration>,
        home: DataDir,
    ) -> Result<Members, MembersError> {
        let mut members = Members {
            own_name: own_name.to_owned(),
            own_id: NodeId::of(own_name),
            incarnation: identity.incarnations.last().copied().unwrap_or_default(),
            store_id: identity.store_id,
            problems: Arc::default(),
            min_election_timeout_ms: 0,
            tls: None,
            token: None,
            joining,
            knew_others: false,
            epochs: AtomicU64::new(1),
            changed: tokio::sync::watch::Sender::new(0),
            renewed: tokio::sync::watch::Sender::new(0),
            refused: tokio::sync::watch::Sender::new(false),
            known: Mutex::new(KnownMembers {
                slots: peers.iter().map(|peer| Slot::from_flag(&peer.address)).collect(),
                names: BTreeMap::new(),
                configured: None,
                identity,
                joined_cluster: 0,
                predates_cluster_ids: false,
                recovering: false,
                lost_incarnations: Vec::new(),
                linked: Vec::new(),
                version: Saved::default(),
            }),
            saved: Mutex::default(),
            home,
        };
        let file = members.names_file();
        let written = read(&*members.home.disk, &file)?.unwrap_or_default();
        for line in written.lines() {
            let (name, store_id) = parse_line(line)
                .ok_or_else(|| MembersError::Damaged { path: file.clone(), line: line.to_owned() })?;
            members.add_saved(name, store_id)?;
        }
        members.lock().version = Saved::default();
        members.apply(configuration);
        let knew_others = !members.lock().names.is_empty();
        members.knew_others = knew_others;
        members.bind_flag_names(peers)?;
        members.lock().dial_missing_members(members.own_id);
        // The current incarnation is new, and is saved only when all checks of this start have passed.
        members.lock().version.identity += 1;
        Ok(members)
    }

    /// Uses TLS and a token for connections to peers, and requires them from peers.
    pub(crate) fn with_credentials(mut self, tls: Option<ClientTls>, token: Option<Token>) -> Members {
        (self.tls, self.token) = (tls, token);
        self
    }

    /// Sets the minimum election timeout to report to peers.
    pub(crate) fn with_min_election_timeout(mut self, min_election_timeout_ms: u64) -> Members {
        self.min_election_timeout_ms = min_election_timeout_ms;
        self
    }

    /// Sets whether this node has data, which may be older than its cluster's ID.
    pub(crate) fn with_data(self, has_data: bool) -> Members {
        let mut known = self.lock();
        known.predates_cluster_ids = has_data && known.identity.cluster_id == 0;
        drop(known);
        self
    }

    /// Adds the token to a request, if there is one.
    pub(super) fn authorised<T>(&self, mut request: Request<T>) -> Request<T> {
        if let Some(token) = &self.token {
            token.attach(request.metadata_mut());
        }
        request
    }

    /// The number of voters according to the command line, this node included; 0 if this node is joining a cluster.
    pub(crate) fn voters(&self) -> usize {
        if self.joining { 0 } else { self.lock().slots.iter().filter(|slot| !slot.configured).count() + 1 }
    }

    /// The number of voters for a handshake: 0 also if the log has a configuration.
    pub(super) fn voters_to_compare(&self) -> usize {
        let configured = self.lock().configured.is_some();
        if configured { 0 } else { self.voters() }
    }

    /// A connection number, unique in this process.
    pub(super) fn next_epoch(&self) -> Epoch {
        self.epochs.fetch_add(1, Relaxed)
    }

    /// Counts the changes of the nodes to dial.
    pub(crate) fn changes(&self) -> tokio::sync::watch::Receiver<u64> {
        self.changed.subscribe()
    }

    /// Applies the newest configuration in the log, which may also be an earlier one again.
    pub(crate) fn update(&self, configuration: Option<&Configuration>) {
        self.apply(configuration);
        self.lock().dial_missing_members(self.own_id);
        self.changed.send_modify(|changes| *changes += 1);
    }

    /// Takes the names of all members from a configuration, and the addresses of those that have moved.
    fn apply(&self, configuration: Option<&Configuration>) {
        let mut guard = self.lock();
        let known = &mut *guard;
        let before = known.configured.take();
        known.configured = configuration.map(|configuration| Configured {
            members: configuration
                .members
                .iter()
                .map(|(id, member)| (*id, (member.name.to_string(), member.address.to_string())))
                .collect(),
            removed: configuration.removed.iter().map(|name| name.to_string()).collect(),
        });
        known.clear_outdated_moves(before.as_ref(), self.own_id);
        known.forget_removed_peers();
        known.dial_members();
        let members = configuration.into_iter().flat_map(|known| &known.members);
        for (id, member) in members.filter(|(id, _)| **id != self.own_id) {
            let new = !known.names.contains_key(id);
            let named = (known.names.entry(*id)).or_insert_with(|| Peer::new(member.name.to_string(), None));
            // The log has a store ID that another node learned from this member.
            let met = named.store_id.is_none() && member.store_id != 0;
            if met {
                named.store_id = Some(member.store_id);
            }
            known.version.names += u64::from(new || met);
            if member.moved && known.names[id].moved_to.is_none() {
                known.add_address(&member.name, &member.address);
            }
        }
    }

    /// Whether this node knew a peer before this start.
    pub(crate) fn knew_others(&self) -> bool {
        self.knew_others
    }

    /// The cluster ID; 0 while it is unknown.
    pub(crate) fn cluster_id(&self) -> u64 {
        self.lock().identity.cluster_id
    }

    /// Sets the cluster ID from the log. Returns false if this node belongs to another cluster.
    pub(crate) fn set_cluster_id(&self, cluster_id: u64) -> bool {
        let mut known = self.lock();
        if known.identity.cluster_id == 0 {
            known.identity.cluster_id = cluster_id;
            known.version.identity += 1;
        }
        known.identity.cluster_id == cluster_id
    }

    /// Saves this start, before any peer learns of it. If the disk is full, the process continues with the previous
    /// incarnation: the next start would not find the new one.
    pub(crate) fn save_start(mut self) -> Result<Members, MembersError> {
        if !self.save()? {
            let earlier = self.lock().identity.incarnations.iter().rev().nth(1).copied();
            match earlier {
                Some(earlier) => self.incarnation = earlier,
                None => tracing::warn!(
                    "the disk is full, so this start was not recorded; after a restart the node may have to fetch all its data again"
                ),
            }
        }
        Ok(self)
    }

    /// Renews this node's incarnation. Blocks on the disk.
    pub(super) fn renew_incarnation(&self) -> Result<(), MembersError> {
        let mut known = self.lock();
        known.identity.renew_incarnation(random());
        known.version.identity += 1;
        drop(known);
        self.save().map(drop)
    }

    /// This node's latest incarnation, for its peers.
    pub(super) fn renewals(&self) -> tokio::sync::watch::Receiver<u64> {
        self.renewed.subscribe()
    }

    /// Saves all changes; blocks on the disk. Returns false if there was no space for the identity.
    pub(crate) fn save(&self) -> Result<bool, MembersError> {
        let mut saved = self.saved.lock().expect("no code panics while holding the lock");
        let (version, names, identity) = {
            let known = self.lock();
            if known.version == *saved {
                return Ok(true);
            }
            (known.version, to_text(&known.names), known.identity.clone())
        };
        let disk = &*self.home.disk;
        if version.names != saved.names {
            replace_file(disk, &self.names_file(), &names)?;
            saved.names = version.names;
        }
        if version.identity == saved.identity {
            return Ok(true);
        }
        saved.identity = version.identity;
        let is_written = identity.save(disk, &self.home.dir)?;
        if is_written {
            // Only now, because peers must not learn of an incarnation that this node could forget.
            let latest = identity.incarnations.last().copied().unwrap_or_default();
            self.renewed.send_if_modified(|known| std::mem::replace(known, latest) != latest);
        }
        Ok(is_written)
    }

    /// Saves all changes on a separate thread, and logs errors.
    pub(crate) fn save_soon(self: &Arc<Self>) {
        let members = Arc::clone(self);
        drop(tokio::task::spawn_blocking(move || {
            if let Err(error) = members.save() {
                let causes = ctl::causes::causes(&error);
                tracing::error!("cannot save the members: {error}{causes}");
            }
        }));
    }

    /// Completes when all names and stores known now are on disk, or at least the name and store of `peer` if there is no space. Other
    /// changes are saved soon.
    pub(super) async fn names_saved(self: &Arc<Self>, peer: NodeId) -> Result<(), MembersError> {
        let version = self.lock().version;
        // While a write holds the lock, the saved version is unknown.
        let saved = self.saved.try_lock().ok().map(|saved| *saved);
        if saved.is_some_and(|saved| saved.names >= version.names) {
            if saved != Some(version) {
                self.save_soon();
            }
            return Ok(());
        }
        let members = Arc::clone(self);
        let written = tokio::task::spawn_blocking(move || match members.save() {
            Err(MembersError::Disk(error)) if error.is_full() && members.is_on_disk(peer) => Ok(()),
            outcome => outcome.map(drop),
        });
        written.await.expect("saving does not panic")
    }

    /// Whether the name and the store of a peer are on disk as they are known now.
    fn is_on_disk(&self, peer: NodeId) -> bool {
        let line = self.lock().names.get(&peer).map(to_line);
        let written = read(&*self.home.disk, &self.names_file()).ok().flatten();
        let (line, written) = (line.unwrap_or_default(), written.unwrap_or_default());
        written.split_inclusive('\n').any(|other| other == line)
    }

    fn names_file(&self) -> PathBuf {
        self.home.dir.join("peers")
    }

    /// Adds a name. Returns false if it is known already.
    fn add_name(&self, name: &str, store_id: Option<u64>) -> Result<bool, MembersError> {
        let id = NodeId::of(name);
        let mut known = self.lock();
        if let Some(other) = known.names.get(&id) {
            if other.name == name {
                return Ok(false);
            }
            return Err(MembersError::SameHash { one: other.name.clone(), other: name.to_owned() });
        }
        if id == self.own_id {
            return Err(MembersError::SameHash { one: self.own_name.clone(), other: name.to_owned() });
        }
        let counted = known.configured.is_none() && !self.joining;
        if counted && known.names.len() >= known.slots.len() {
            return Err(known.not_a_member(name));
        }
        known.names.insert(id, Peer::new(name.to_owned(), store_id));
        known.version.names += 1;
        Ok(true)
    }

    /// Adds a name from the file. There may be more names than addresses on the command line, because members also come
    /// from the log.
    fn add_saved(&self, name: &str, store_id: Option<u64>) -> Result<(), MembersError> {
        match self.add_name(name, store_id) {
            Err(MembersError::NotAMember { .. }) => {
                let named = Peer::new(name.to_owned(), store_id);
                self.lock().names.insert(NodeId::of(name), named);
                Ok(())
            }
            outcome => outcome.map(drop),
        }
    }

    fn lock(&self) -> MutexGuard<'_, KnownMembers> {
        self.known.lock().expect("no code panics while holding the lock")
    }
}

impl Peer {
    fn new(name: String, store_id: Option<u64>) -> Peer {
        Peer {
            name,
            store_id,
            incarnation: None,
            knows_this_node_as: None,
            knows_other_store: false,
            recovering: false,
            moved_to: None,
            last_error: String::new(),
        }
    }
}

impl KnownMembers {
    /// Discards reported moves of members whose address in the log has changed, as that is newer.
    fn clear_outdated_moves(&mut self, before: Option<&Configured>, own_id: NodeId) {
        let (Some(before), Some(now)) = (before, &self.configured) else {
            return;
        };
        for (id, (_, address)) in &now.members {
            let is_news = before.members.get(id).is_some_and(|(_, known)| known != address);
            if is_news && *id == own_id {
                self.identity.moved = false;
                self.version.identity += 1;
            } else if is_news && let Some(named) = self.names.get_mut(id) {
                named.moved_to = None;
            }
        }
    }

    /// Forgets that removed nodes were met: they do not count as having a copy of this node's data.
    fn forget_removed_peers(&mut self) {
        let Some(configured) = &self.configured else {
            return;
        };
        let (last_met, removed) = (&mut self.identity.last_met, &configured.removed);
        let before = last_met.len();
        last_met.retain(|name, _| !removed.contains(name));
        self.version.identity += u64::from(last_met.len() < before);
    }

    fn not_a_member(&self, name: &str) -> MembersError {
        let names: Vec<&str> = self.names.values().map(|named| named.name.as_str()).collect();
        MembersError::NotAMember { name: name.to_owned(), known: names.join(", ") }
    }
}

/// The content of the file `peers`: names and store IDs.
fn to_text(names: &BTreeMap<NodeId, Peer>) -> String {
    names.values().map(to_line).collect()
}

fn to_line(named: &Peer) -> String {
    match named.store_id {
        Some(store_id) => with_checksum(&format!("{} {}", named.name, format_id(store_id))),
        None => with_checksum(&named.name),
    }
}

/// Parses a name with its store ID, or alone if that is unknown.
fn parse_line(line: &str) -> Option<(&str, Option<u64>)> {
    let line = without_checksum(line)?;
    match line.split_once(' ') {
        None => (!line.is_empty()).then_some((line, None)),
        Some((name, store_id)) => Some((name, Some(parse_id(store_id)?))),
    }
}

#[cfg(test)]
mod tests;
