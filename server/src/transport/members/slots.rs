//! The addresses of peers, and the names found there.

use std::collections::BTreeSet;

use super::{KnownMembers, Members, MembersError, PeerIdentity};
use crate::config::PeerAddress;
use crate::raft::NodeId;

/// An address to dial.
pub(super) struct Slot {
    pub(super) address: String,
    /// The name of the node there, once it is known.
    pub(super) name: Option<String>,
    /// The address comes from the log or from the peer itself, not from the command line.
    pub(super) configured: bool,
    /// The address is no longer dialled.
    pub(super) inactive: bool,
    /// The peer was last reached here.
    reached_last: bool,
}

impl Slot {
    /// A slot for an address on the command line.
    pub(super) fn from_flag(address: &str) -> Slot {
        Slot {
            address: address.to_owned(),
            name: None,
            configured: false,
            inactive: false,
            reached_last: false,
        }
    }

    /// A slot for a member from the log.
    fn from_log(name: &str, address: &str) -> Slot {
        Slot { name: Some(name.to_owned()), configured: true, ..Slot::from_flag(address) }
    }

    fn is_of(&self, name: &str) -> bool {
        self.name.as_deref() == Some(name)
    }
}

impl Members {
    /// The slots to dial.
    pub(in crate::transport) fn dialled(&self) -> Vec<usize> {
        let known = self.lock();
        (0..known.slots.len()).filter(|at| !known.slots[*at].inactive).collect()
    }

    /// Whether the names at all addresses on the command line are known.
    pub(crate) fn all_named(&self) -> bool {
        self.lock().slots.iter().all(|slot| slot.name.is_some())
    }

    pub(crate) fn address(&self, slot: usize) -> String {
        self.lock().slots[slot].address.clone()
    }

    /// The name of the node at a slot, once it is known.
    pub(crate) fn expected_at(&self, slot: usize) -> Option<String> {
        self.lock().slots[slot].name.clone()
    }

    /// The address of a node, if known.
    pub(in crate::transport) fn address_of(&self, id: NodeId) -> Option<String> {
        let known = self.lock();
        known.slot_of(&known.names.get(&id)?.name)
    }

    /// Name and address of a node, for clients. This node's own address is unknown.
    pub(crate) fn name_and_address(&self, id: NodeId) -> (String, String) {
        if id == self.own_id {
            return (self.own_name.clone(), String::new());
        }
        let known = self.lock();
        let name = known.names.get(&id).map(|named| named.name.clone());
        let name = name.unwrap_or_default();
        let configured = || Some(known.configured.as_ref()?.members.get(&id)?.1.clone());
        let address = known.slot_of(&name).or_else(configured);
        (name, address.unwrap_or_default())
    }

    /// Each peer once: its address and, if known, its name.
    pub(crate) fn slots(&self) -> Vec<(String, Option<(String, NodeId)>)> {
        let known = self.lock();
        let node = |slot: &Slot| slot.name.clone().map(|name| (name.clone(), NodeId::of(&name)));
        known
            .slots
            .iter()
            .filter(|slot| !slot.inactive)
            .filter(|slot| {
                let name = slot.name.as_deref();
                name.is_none_or(|name| known.slot_of(name).as_ref() == Some(&slot.address))
            })
            .map(|slot| (slot.address.clone(), node(slot)))
            .collect()
    }

    /// The members that have reported a new address.
    pub(crate) fn moved(&self) -> Vec<(NodeId, String)> {
        let known = self.lock();
        let moved = known.names.iter();
        moved.filter_map(|(id, named)| Some((*id, named.moved_to.clone()?))).collect()
    }

    /// Applies the names given on the command line. Once the log has a configuration, unknown names cause only a
    /// warning: members may have changed since.
    pub(super) fn bind_flag_names(&self, peers: &[PeerAddress]) -> Result<(), MembersError> {
        for (at, peer) in peers.iter().enumerate() {
            let Some(name) = &peer.name else { continue };
            let known_by_log = self.lock().configured.is_some();
            match self.bind(at, name, known_by_log) {
                Err(error) if known_by_log => {
                    tracing::warn!("--peers and the log of the cluster disagree: {error}");
                }
                outcome => drop(outcome?),
            }
        }
        Ok(())
    }

    /// Records the name of the node at a slot. Its process may still be refused.
    pub(in crate::transport) fn meet(
        &self,
        slot: usize,
        peer: PeerIdentity<'_>,
    ) -> Result<NodeId, MembersError> {
        if peer.name == self.own_name && peer.incarnation == self.incarnation {
            let address = self.address(slot);
            return Err(MembersError::OwnAddress { address });
        }
        let same_cluster = self.lock().is_of_this_cluster(&peer);
        self.bind(slot, peer.name, same_cluster)
    }

    /// `same_cluster`: the node belongs to the same cluster, so it may be a new member.
    fn bind(&self, at: usize, name: &str, same_cluster: bool) -> Result<NodeId, MembersError> {
        let id = NodeId::of(name);
        self.lock().check_slot(at, name, same_cluster, &self.own_name)?;
        match self.add_name(name, None) {
            Err(MembersError::NotAMember { .. }) if same_cluster => self.lock().learn(id, name),
            outcome => drop(outcome?),
        }
        self.lock().slots[at].name = Some(name.to_owned());
        Ok(id)
    }

    /// Records that the process at a slot was accepted as its node. If the address is from the command line, it overrides
    /// the one in the log.
    pub(in crate::transport) fn reached(&self, at: usize) {
        let mut known = self.lock();
        let (name, is_flag) = (known.slots[at].name.clone(), !known.slots[at].configured);
        for (other, slot) in known.slots.iter_mut().enumerate() {
            if slot.name == name {
                slot.reached_last = other == at;
                slot.inactive |= is_flag && slot.configured;
            }
        }
        drop(known);
        self.changed.send_modify(|changes| *changes += 1);
    }
}

impl KnownMembers {
    /// Checks that the node of this name may be at a slot.
    fn check_slot(
        &mut self,
        at: usize,
        name: &str,
        same_cluster: bool,
        own_name: &str,
    ) -> Result<(), MembersError> {
        if self.is_removed(name) {
            return Err(MembersError::Removed { name: name.to_owned() });
        }
        if let Some(configured) = &self.configured
            && name != own_name
            && !same_cluster
            && !configured.members.contains_key(&NodeId::of(name))
        {
            return Err(self.not_a_member(name));
        }
        let slot = &self.slots[at];
        if let Some(expected) = slot.name.as_ref().filter(|expected| *expected != name) {
            return Err(MembersError::WrongName {
                address: slot.address.clone(),
                name: name.to_owned(),
                expected: expected.clone(),
            });
        }
        let twice = |first: &str| MembersError::DuplicateName {
            name: name.to_owned(),
            first: first.to_owned(),
            second: slot.address.clone(),
        };
        if name == own_name {
            return Err(twice("this address"));
        }
        let mut others = self.slots.iter().enumerate().filter(|(other, _)| *other != at);
        if let Some((_, other)) = others.find(|(_, other)| !other.configured && other.is_of(name)) {
            if !slot.configured {
                return Err(twice(&other.address));
            }
            if self.linked_by_flags().contains(&NodeId::of(name)) {
                self.slots[at].inactive = true;
                return Err(MembersError::LinkedAlready);
            }
        }
        Ok(())
    }

    /// The address at which a node was last reached, or else its first address.
    fn slot_of(&self, name: &str) -> Option<String> {
        let slots = || self.slots.iter().filter(|slot| !slot.inactive && slot.is_of(name));
        let found = slots().find(|slot| slot.reached_last).or_else(|| slots().next());
        found.map(|slot| slot.address.clone())
    }

    /// The nodes to which there is a link through an address on the command line. Dialling them elsewhere would cut it.
    fn linked_by_flags(&self) -> BTreeSet<NodeId> {
        let flags = self.slots.iter().filter(|slot| !slot.configured);
        let linked = flags.filter_map(|slot| {
            let id = NodeId::of(slot.name.as_deref()?);
            let mut links = self.linked.iter();
            let is_linked = links.any(|(node, process)| *node == id && process.address == slot.address);
            is_linked.then_some(id)
        });
        linked.collect()
    }

    /// Adds the new address of a node that has moved. Returns false if it was known or is not needed.
    pub(super) fn add_address(&mut self, name: &str, address: &str) -> bool {
        let here = |slot: &Slot| slot.is_of(name) && slot.address == address;
        let is_known = self.slots.iter().any(|slot| here(slot) && !slot.inactive);
        if is_known || self.linked_by_flags().contains(&NodeId::of(name)) {
            return false;
        }
        let moved_away = |slot: &&mut Slot| slot.configured && slot.is_of(name);
        self.slots.iter_mut().filter(moved_away).for_each(|slot| slot.inactive = true);
        match self.slots.iter_mut().find(|slot| here(slot)) {
            Some(slot) => slot.inactive = false,
            None => self.slots.push(Slot::from_log(name, address)),
        }
        true
    }

    /// Activates exactly the slots of the configuration's members and of unknown nodes.
    pub(super) fn dial_members(&mut self) {
        let Some(configured) = &self.configured else {
            return;
        };
        let linked = self.linked_by_flags();
        let moved = |id: &NodeId| self.names.get(id).and_then(|named| named.moved_to.as_ref());
        for slot in &mut self.slots {
            let member = slot.name.as_deref().map(NodeId::of);
            let belongs = member.is_none_or(|id| configured.members.contains_key(&id));
            let left =
                slot.configured && member.as_ref().and_then(moved).is_some_and(|to| *to != slot.address);
            let unneeded = slot.configured && member.is_some_and(|id| linked.contains(&id));
            slot.inactive = !belongs || left || unneeded;
        }
    }

    /// Adds the addresses in the log of members that the command line lacks.
    pub(super) fn dial_missing_members(&mut self, own_id: NodeId) {
        let Some(configured) = &self.configured else {
            return;
        };
        let flags = self.slots.iter().filter(|slot| !slot.configured);
        let (named, unnamed): (Vec<&Slot>, Vec<&Slot>) = flags.partition(|slot| slot.name.is_some());
        let unmet: Vec<&(String, String)> = (configured.members.iter())
            .filter(|(id, (name, _))| **id != own_id && !named.iter().any(|slot| slot.is_of(name)))
            .map(|(_, member)| member)
            .collect();
        // While there are enough unnamed addresses for these members and all removed nodes, these members may be there.
        if unmet.len() + configured.removed.len() <= unnamed.len() {
            return;
        }
        let missing = unmet.into_iter().filter(|(name, address)| {
            let may_be_at = |slot: &Slot| slot.is_of(name) || slot.name.is_none() && slot.address == *address;
            !self.slots.iter().any(may_be_at)
        });
        let missing: Vec<Slot> = missing.map(|(name, address)| Slot::from_log(name, address)).collect();
        self.slots.extend(missing);
    }
}
