//! Tracks which incarnations of their peers the nodes have met, as in `server::transport`. A node that does not know the incarnation that a
//! peer met last runs on an older copy of its disk. Peers refuse its connections until it has recorded that it lost data.

use record::{NodeLog, NodeSample, Role};

use super::disk::Image;
use super::machine::Machine;
use super::node::Node;
use super::world::World;

/// A copy of a machine's disk.
pub(super) struct Backup {
    disk: Image,
    known_incarnations: Vec<u32>,
    /// The state of the log when the disk was copied.
    log: Option<NodeLog>,
}

impl Machine {
    /// Replaces the disk with the backup. Returns the state of the log in it.
    fn restore(&mut self) -> Option<NodeLog> {
        let backup = self.backup.take()?;
        self.disk.restore(backup.disk);
        self.known_incarnations = backup.known_incarnations;
        self.restored = true;
        backup.log
    }
}

impl World {
    /// Copies the disk while the node runs.
    pub(super) fn back_up(&mut self, number: usize) {
        let log = self.sample(number, self.load_time(), 0).log;
        let machine = &mut self.machines[number];
        machine.backup = Some(Backup {
            disk: machine.disk.image(),
            known_incarnations: machine.known_incarnations.clone(),
            log,
        });
    }

    /// Restores the backup of a node that is down.
    pub(super) fn restore_backup(&mut self, number: usize) {
        let log = self.machines[number].restore();
        self.samples.note_restored_data(NodeSample {
            log,
            ..NodeSample::bare(&self.machines[number].name, self.load_time(), Role::Unreachable)
        });
    }

    /// Whether two nodes accept each other's identity.
    pub(super) fn handshake(&mut self, from: usize, to: usize) -> bool {
        // Checks both directions, so that each node learns at once what it has lost.
        let known = [self.check_incarnation(from, to), self.check_incarnation(to, from)];
        if known != [true, true] {
            return false;
        }
        for (node, peer) in [(from, to), (to, from)] {
            let incarnation = self.machines[peer].incarnation;
            self.machines[node].peer_incarnations.insert(peer, incarnation);
        }
        true
    }

    /// Whether a node knows the incarnation of itself that `peer` met last, or has recorded that it lost data.
    fn check_incarnation(&mut self, number: usize, peer: usize) -> bool {
        let met = self.machines[peer].peer_incarnations.get(&number).copied();
        let Some(met) = met.filter(|met| !self.machines[number].known_incarnations.contains(met)) else {
            return true;
        };
        let node = self.machines[number].node.as_ref();
        if node.is_some_and(|node| node.core().state_loss_is_durable()) {
            self.machines[number].known_incarnations.push(met);
            return true;
        }
        self.with(number, Node::forget_promises);
        false
    }

    /// Lets the leader record the new addresses of nodes that have moved.
    pub(super) fn propose_new_addresses(&mut self) {
        let moved = self.machines.iter().filter(|machine| machine.moves > 0);
        let moved: Vec<_> = moved.map(|machine| (machine.id, machine.address())).collect();
        if moved.is_empty() {
            return;
        }
        for number in 0..self.machines.len() {
            self.with(number, |node, actions| node.propose_new_addresses(&moved, actions));
        }
    }
}
