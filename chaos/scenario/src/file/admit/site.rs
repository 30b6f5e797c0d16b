//! What the places of nodes offer.

use hosts::place::{Inventory, Restart};

use crate::store::{Capability, Store};

/// A place, as far as it decides what is possible there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Site {
    /// A managed cluster on this machine.
    ThisMachine,
    /// A managed cluster on other machines, in containers or in pods.
    OtherHosts,
    /// An external cluster, which has to survive the run.
    External(Control),
    /// An external cluster of which only the addresses for clients are known.
    Url,
}

/// What an agent can do to the process of a node in an external cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Control {
    /// The agent knows a command that restarts the node.
    Restart,
    /// The agent can only suspend the node, because the place names no restart command.
    NoCommand,
    /// The agent can only suspend the node, because a container that restarts gets a new network.
    Container,
    /// The agent cannot signal the node, because it shares only the network of a pod.
    Pod,
}

impl super::Scenario {
    /// Where the nodes of this scenario are, in this place.
    pub(in crate::file) fn site(&self, place: Option<&Inventory>) -> Site {
        if self.is_drill() { Site::Url } else { Site::of(place) }
    }
}

impl Site {
    pub(in crate::file) fn of(place: Option<&Inventory>) -> Site {
        let Some(place) = place else {
            return Site::ThisMachine;
        };
        place.running().map_or(Site::OtherHosts, |external| {
            Site::External(match external.restart {
                Restart::Command(_) => Control::Restart,
                Restart::Unknown => Control::NoCommand,
                Restart::InNewNetwork => Control::Container,
                Restart::OutOfReach => Control::Pod,
            })
        })
    }

    /// Whether scenarios for this store may use this capability here.
    pub fn offers(self, capability: Capability, store: &Store) -> bool {
        match self {
            Site::ThisMachine => true,
            Site::OtherHosts => match capability {
                Capability::Relocation | Capability::Removal | Capability::Chores => false,
                // For other stores, these act on files and processes of this machine.
                Capability::Corruption | Capability::Transfers | Capability::Snapshots => {
                    *store == Store::Raft
                }
                _ => true,
            },
            // Only TCP is redirected.
            Site::External(_) if capability == Capability::PeerLinks => store.udp_ports().is_empty(),
            Site::External(_) if capability == Capability::Transfers => {
                store.info().installation().takes_transfers
            }
            Site::External(control) => control.offers(capability),
            Site::Url => needs_only_clients(capability),
        }
    }
}

impl Control {
    pub(super) fn offers(self, capability: Capability) -> bool {
        match capability {
            Capability::ClientLinks | Capability::PeerLinks => true,
            Capability::Pause => self != Control::Pod,
            Capability::Kill | Capability::Stop | Capability::Restart => self == Control::Restart,
            _ => needs_only_clients(capability),
        }
    }
}

/// Whether a capability needs neither an agent nor a proxy.
fn needs_only_clients(capability: Capability) -> bool {
    use Capability::{Commands, Leader, Scans, Sessions, Watches, Workloads};
    matches!(capability, Leader | Watches | Scans | Sessions | Workloads | Commands)
}
