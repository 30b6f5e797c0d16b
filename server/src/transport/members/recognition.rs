//! Checks that a peer is the node whose name it uses, and still has its data.
//!
//! Each node remembers the store and the last incarnation of every peer. A peer with another store, or one that lacks
//! this incarnation, has lost acknowledged data: its directory was emptied, or is an older copy. It is told so, and
//! then does not vote until its leader has sent all data again; once it reports that state, it is accepted.
//!
//! If there is a link to another process of the node, the new one is a second process with the same name, and is
//! refused, even if its directory lacks nothing yet. `processes` checks that the first one still runs.
//!
//! Nodes of the first release do not send incarnations, so only their store is compared.
//!
//! An older copy is recognised by a node that was connected to the original for more than a minute after the copy was complete, or that has
//! met a later start of it; time and starts with a full disk do not count. The leader to which the original had confirmed more entries
//! recognises it too, while it leads. As the leader that refills the copy may be an older copy itself, the copy votes again only when the
//! node that recognised it follows the same leader, or after 2 seconds.
//!
//! A second process tries no further node after its first refusal, and its directory counts as an older copy from then on.

use std::fmt;

use super::{KnownMembers, Members, MembersError, Peer};
use crate::identity::{format_id, includes};
use crate::raft::NodeId;
use crate::seed::random;

/// The identity of a peer, as it states it in the handshake.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PeerIdentity<'a> {
    pub(crate) name: &'a str,
    pub(crate) store_id: u64,
    pub(crate) incarnation: u64,
    /// The peer's cluster ID; 0 while it is unknown.
    pub(crate) cluster_id: u64,
    /// An earlier incarnation that the peer's data directory contains; `None` for a node of the first release.
    pub(crate) remembers: Option<u64>,
    /// The peer is recovering lost data and does not vote.
    pub(crate) recovering: bool,
    /// The peer's new address; empty if it has not moved.
    pub(crate) moved_to: &'a str,
    /// Where the peer runs, as far as this node knows.
    pub(crate) address: &'a str,
}

/// A process of a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Process {
    pub(crate) address: String,
    pub(crate) incarnation: u64,
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (incarnation {})", self.address, format_id(self.incarnation))
    }
}

/// What a peer has lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DataLoss {
    /// The peer's name is known with another store, last met in this incarnation; 0 if that is unknown.
    OtherStore(u64),
    /// The peer lacks the data of this incarnation, which is later than the incarnations in its directory.
    Incarnation(u64),
}

impl Members {
    /// Identifies a peer by its handshake. Returns `None` if its name is unknown: names are learned by dialling given
    /// addresses, or from peers of the same cluster.
    pub(crate) fn identify(&self, peer: PeerIdentity<'_>) -> Result<Option<NodeId>, MembersError> {
        let id = NodeId::of(peer.name);
        let name = || peer.name.to_owned();
        let mut guard = self.lock();
        let known = &mut *guard;
        if known.is_removed(peer.name) {
            return Err(MembersError::Removed { name: name() });
        }
        let own = known.identity.cluster_id;
        if own != 0 && peer.cluster_id != 0 && own != peer.cluster_id && !mutant!(M50) {
            return Err(MembersError::OtherCluster {
                name: name(),
                own: format_id(own),
                other: format_id(peer.cluster_id),
            });
        }
        if !known.names.contains_key(&id) && id != self.own_id && known.is_of_this_cluster(&peer) {
            known.learn(id, peer.name);
        }
        if known.names.get(&id).is_none_or(|known| known.name != peer.name) {
            return Ok(None);
        }
        let loss = known.check_data_loss(id, &peer)?;
        known.accept_process(id, &peer, loss.is_some());
        // This node and the cluster both have data, but this node has no cluster ID yet.
        if own == 0 && known.predates_cluster_ids && peer.cluster_id != 0 {
            known.identity.cluster_id = peer.cluster_id;
            known.version.identity += 1;
        }
        let moved = !peer.moved_to.is_empty() && !mutant!(M49) && known.add_address(peer.name, peer.moved_to);
        drop(guard);
        if let Some(loss) = loss {
            let name = name();
            tracing::warn!("{}", MembersError::LostData { name, loss });
        }
        if moved {
            tracing::info!(peer = peer.name, address = peer.moved_to, "a peer has moved");
            self.changed.send_modify(|changes| *changes += 1);
        }
        Ok(Some(id))
    }

    /// Whether this process is still the current one of its node, and the node was not removed.
    pub(crate) fn is_current(&self, id: NodeId, incarnation: u64) -> bool {
        let known = self.lock();
        let Some(named) = known.names.get(&id) else {
            return false;
        };
        !known.is_removed(&named.name) && named.incarnation == Some(incarnation)
    }

    /// Records a link to a process, until [`Members::unlinked`].
    pub(in crate::transport) fn linked(&self, id: NodeId, process: Process) {
        self.lock().linked.push((id, process));
    }

    /// Records the end of the link to a process.
    pub(in crate::transport) fn unlinked(&self, id: NodeId, process: &Process) {
        let is_other = |(node, linked): &(NodeId, Process)| (*node, linked) != (id, process);
        self.lock().linked.retain(is_other);
    }

    /// The linked process of a peer's node, if it is not this one.
    pub(in crate::transport) fn other_process(&self, peer: PeerIdentity<'_>) -> Option<Process> {
        self.lock().other_process(&peer).cloned()
    }

    /// Records that a peer refuses this process as the second one of its node, or that a peer has accepted it.
    pub(in crate::transport) fn set_refused(&self, is_refused: bool) {
        self.refused.send_replace(is_refused);
    }

    /// Completes once this process is not refused as the second one of its node.
    pub(in crate::transport) async fn not_refused(&self) {
        let mut refused = self.refused.subscribe();
        let _ = refused.wait_for(|refused| !refused).await;
    }

    /// Records the latest incarnation of a process, if it is still the current one of its node.
    pub(in crate::transport) fn has_renewed(&self, id: NodeId, process: u64, renewed: u64) {
        let mut guard = self.lock();
        let known = &mut *guard;
        let named = known.names.get(&id);
        if let Some(named) = named.filter(|named| named.incarnation == Some(process) && renewed != 0) {
            let before = known.identity.last_met.insert(named.name.clone(), renewed);
            known.version.identity += u64::from(before != Some(renewed));
        }
    }

    /// Whether this node's data includes the incarnation by which a peer knows it; 0 if they never met. If not, the
    /// data directory is an older copy.
    pub(in crate::transport) fn remembers(&self, incarnation: u64) -> bool {
        let mut known = self.lock();
        let remembers =
            incarnation == 0 || known.recovering || known.identity.has_data_of(incarnation) || mutant!(M48);
        if !remembers {
            known.record_lost_incarnation(incarnation);
        }
        remembers
    }

    /// Handles a peer that knows another store by this node's name. Returns whether this node is already aware of that
    /// loss; handshakes say so from now on.
    pub(in crate::transport) fn knows_of_loss(&self, peer: &str, incarnation: u64) -> bool {
        let mut known = self.lock();
        let admits = known.recovering || known.identity.has_recovered(incarnation);
        if !admits {
            known.record_lost_incarnation(incarnation);
        } else if let Some(named) = known.names.get_mut(&NodeId::of(peer)) {
            named.knows_other_store = true;
        }
        admits
    }

    /// Records by which incarnation a peer knows this node. The next handshake with it confirms that incarnation.
    pub(in crate::transport) fn record_known_incarnation(&self, peer: &str, as_incarnation: u64) {
        if let Some(named) = self.lock().names.get_mut(&NodeId::of(peer)) {
            named.knows_this_node_as = Some(as_incarnation);
        }
    }

    /// The earlier incarnation to state in a handshake: the one by which the peer knows this node, or else the last one
    /// before this process.
    pub(in crate::transport) fn earlier_incarnation(&self, peer: Option<&str>) -> u64 {
        let known = self.lock();
        let named = peer.and_then(|peer| known.names.get(&NodeId::of(peer)));
        let reported = named.and_then(|named| named.knows_this_node_as);
        let mut latest_first = known.identity.incarnations.iter().rev().copied();
        let before = || latest_first.find(|earlier| *earlier < self.incarnation);
        reported.or_else(before).unwrap_or_default()
    }

    /// The last known incarnation of a peer; 0 if there is none.
    pub(in crate::transport) fn met(&self, peer: Option<&str>) -> u64 {
        let known = self.lock();
        let met = peer.and_then(|peer| known.identity.last_met.get(peer));
        met.copied().unwrap_or_default()
    }

    /// This node's address if it has changed, or an empty text.
    pub(in crate::transport) fn own_new_address(&self) -> String {
        let known = self.lock();
        if known.identity.moved { known.identity.address.clone() } else { String::new() }
    }

    /// Whether this node's address has changed.
    pub(crate) fn has_moved(&self) -> bool {
        self.lock().identity.moved
    }

    /// Records the start or the end of the recovery of lost data.
    pub(crate) fn set_recovering(&self, recovering: bool) {
        let mut known = self.lock();
        known.recovering = recovering;
        if recovering {
            let loss = std::mem::take(&mut known.lost_incarnations);
            known.identity.mark_recovered(&loss);
            known.identity.start_incarnation(random(), "");
            known.version.identity += 1;
        }
    }

    /// Whether handshakes with a peer say that this node has lost data.
    pub(in crate::transport) fn is_recovering(&self, peer: Option<&str>) -> bool {
        let known = self.lock();
        let named = peer.and_then(|peer| known.names.get(&NodeId::of(peer)));
        known.recovering || named.is_some_and(|named| named.knows_other_store)
    }

    /// Whether this node has lost the data of an incarnation that a peer has met, and recovered it.
    pub(in crate::transport) fn has_recovered(&self, met: u64) -> bool {
        met != 0 && self.lock().identity.has_recovered(met)
    }

    /// Records the cluster ID that a dialled node has stated.
    pub(in crate::transport) fn joined_cluster(&self, cluster_id: u64) {
        let mut known = self.lock();
        let has_data = known.identity.cluster_id != 0 || known.predates_cluster_ids;
        if !has_data && known.joined_cluster == 0 {
            known.joined_cluster = cluster_id;
        }
    }

    /// The names of all nodes that are recovering lost data and do not vote.
    pub(crate) fn recovering(&self) -> Vec<String> {
        let known = self.lock();
        let own = known.recovering.then(|| self.own_name.clone());
        let others = known.names.values().filter(|named| named.recovering);
        own.into_iter().chain(others.map(|named| named.name.clone())).collect()
    }

    /// Whether an unknown name may still turn out to belong to this cluster.
    pub(in crate::transport) fn expects_unknown_names(&self) -> bool {
        let known = self.lock();
        self.joining && known.configured.is_none() || known.names.len() < known.slots.len()
    }

    /// Logs the misuse of a known name: once, until another process of the node is accepted. Returns false for other
    /// errors.
    pub(in crate::transport) fn report(&self, error: &MembersError) -> bool {
        let name = match error {
            MembersError::OtherStore { name, .. }
            | MembersError::TwoProcesses { name, .. }
            | MembersError::NoAnswer { name }
            | MembersError::Removed { name } => name,
            // The peer may still prove that it has its data. If not, its loss is logged later.
            MembersError::LostData { .. } => return true,
            _ => return false,
        };
        let text = error.to_string();
        if let Some(named) = self.lock().names.get_mut(&NodeId::of(name))
            && named.last_error != text
        {
            tracing::error!("refused a peer: {text}");
            named.last_error = text;
        }
        true
    }
}

impl KnownMembers {
    /// Whether the node of this name was removed.
    pub(super) fn is_removed(&self, name: &str) -> bool {
        let configured = self.configured.as_ref();
        configured.is_some_and(|configured| configured.removed.contains(name))
    }

    /// Whether a peer belongs to this node's cluster, or to the one it is joining.
    pub(super) fn is_of_this_cluster(&self, peer: &PeerIdentity<'_>) -> bool {
        let own = match self.identity.cluster_id {
            0 => self.joined_cluster,
            own => own,
        };
        own != 0 && own == peer.cluster_id
    }

    pub(super) fn learn(&mut self, id: NodeId, name: &str) {
        self.names.insert(id, Peer::new(name.to_owned(), None));
        self.version.names += 1;
    }

    /// Checks that a peer still has its data. Returns what it has lost if it is aware of that.
    fn check_data_loss(&self, id: NodeId, peer: &PeerIdentity<'_>) -> Result<Option<DataLoss>, MembersError> {
        let named = &self.names[&id];
        let other_store = named.store_id.is_some_and(|store_id| store_id != peer.store_id);
        let met = self.identity.last_met.get(peer.name).copied();
        let takes_late_ones = mutant!(M51);
        let is_current = named.incarnation == Some(peer.incarnation);
        let knows = |met: &u64| {
            let is_late = peer.incarnation < *met;
            // Only the process itself renews its incarnation.
            is_current
                || includes(peer.incarnation, *met)
                || peer.remembers.is_none_or(|known| includes(known, *met))
                || mutant!(M48)
                || (is_late && takes_late_ones)
        };
        let loss = match (other_store, met.filter(|met| !knows(met))) {
            (true, _) => Some(DataLoss::OtherStore(met.unwrap_or_default())),
            (false, unknown) => unknown.map(DataLoss::Incarnation),
        };
        let name = peer.name.to_owned();
        let first = self.other_process(peer);
        match (loss, first) {
            (Some(_), _) if other_store && (first.is_some() || peer.remembers.is_none()) => {
                let is_second = peer.remembers.is_some();
                Err(MembersError::OtherStore { name, is_second })
            }
            (Some(loss), _) if !peer.recovering => Err(MembersError::LostData { name, loss }),
            (_, Some(first)) if peer.remembers.is_some() => Err(MembersError::TwoProcesses {
                name,
                first: first.clone(),
                second: Process { address: peer.address.to_owned(), incarnation: peer.incarnation },
            }),
            (loss, _) => Ok(loss),
        }
    }

    /// The linked process of a peer's node, if it is not this one.
    fn other_process(&self, peer: &PeerIdentity<'_>) -> Option<&Process> {
        let id = NodeId::of(peer.name);
        let is_other =
            |(node, linked): &&(NodeId, Process)| *node == id && linked.incarnation != peer.incarnation;
        self.linked.iter().find(is_other).map(|(_, linked)| linked)
    }

    /// Accepts a process as the current one of its node.
    fn accept_process(&mut self, id: NodeId, peer: &PeerIdentity<'_>, has_lost_data: bool) {
        let named = self.names.get_mut(&id).expect("it was just identified");
        if named.incarnation != Some(peer.incarnation) {
            named.last_error.clear();
        }
        self.version.names += u64::from(named.store_id != Some(peer.store_id));
        named.store_id = Some(peer.store_id);
        named.incarnation = Some(peer.incarnation);
        named.recovering = peer.recovering;
        if !peer.moved_to.is_empty() {
            named.moved_to = Some(peer.moved_to.to_owned());
        }
        // Renewals that this process has reported have higher numbers, and without a loss they still count.
        let met = self.identity.last_met.get(peer.name);
        let is_news = has_lost_data || met.is_none_or(|met| *met < peer.incarnation);
        if peer.remembers.is_some() && is_news {
            self.identity.last_met.insert(peer.name.to_owned(), peer.incarnation);
            self.version.identity += 1;
        }
    }

    /// Records an incarnation of this node that its data directory lacks.
    fn record_lost_incarnation(&mut self, incarnation: u64) {
        if !self.lost_incarnations.contains(&incarnation) {
            self.lost_incarnations.push(incarnation);
        }
    }
}
