//! What a scenario may need of the store, of the place of the nodes, and of the engine.

use std::fmt;

use super::Feature;

/// Something that faults and clients need, and that stores, places and engines offer. A run is possible if all three offer all that it
/// needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Capability {
    /// SIGKILL.
    Kill,
    /// SIGTERM.
    Stop,
    /// SIGSTOP and SIGCONT.
    Pause,
    /// Restarts on the same data.
    Restart,
    /// Restarts at another address.
    Relocation,
    /// The loss of all unsynced writes.
    PowerLoss,
    /// The loss of a part of the unsynced writes.
    TornWrites,
    /// Damage to the logs of nodes.
    Corruption,
    /// Disks that fail, fill up, or have a limited throughput.
    Disks,
    /// Syncs that stall or take longer.
    SlowSyncs,
    /// Faults and events of single operations on files, and models of file systems. Only the tracer has them.
    FileOperations,
    /// Clocks that jump or drift.
    Clocks,
    /// Copies of the data of nodes.
    Copies,
    /// Faults on the links between clients and nodes.
    ClientLinks,
    /// Faults on the links between nodes.
    PeerLinks,
    /// Leadership transfers on request.
    Transfers,
    /// Snapshots on request.
    Snapshots,
    /// Maintenance beside the load.
    Chores,
    /// Nodes that join and leave.
    Membership,
    /// The removal of an original member, and a new node in its place.
    Removal,
    /// Targets that depend on who leads.
    Leader,
    /// Clients that watch all keys.
    Watches,
    /// Clients that scan ranges of keys.
    Scans,
    /// Clients that write in sessions.
    Sessions,
    /// Workloads beside the load, such as locks. Each says itself which stores have a client for it.
    Workloads,
    /// Settings of the store.
    Settings,
    /// Commands of the user as faults.
    Commands,
    /// Restarts with other settings or programs.
    Upgrades,
}

impl Capability {
    /// The feature that this capability is a part of, if a store has to declare it.
    pub fn feature(self) -> Option<Feature> {
        Some(match self {
            Capability::Watches => Feature::Watches,
            Capability::Scans => Feature::Scans,
            Capability::Sessions => Feature::Sessions,
            Capability::Membership => Feature::Membership,
            Capability::Transfers => Feature::Transfers,
            Capability::Snapshots => Feature::Snapshots,
            Capability::Corruption | Capability::Disks | Capability::SlowSyncs | Capability::Clocks => {
                Feature::Machines
            }
            Capability::TornWrites => Feature::PowerLoss,
            Capability::Relocation => Feature::Relocation,
            _ => return None,
        })
    }
}

impl fmt::Display for Capability {
    /// Completes "it cannot …".
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Capability::Kill => "kill processes",
            Capability::Stop => "stop processes gracefully",
            Capability::Pause => "suspend processes",
            Capability::Restart => "restart nodes",
            Capability::Relocation => "restart nodes at another address",
            Capability::PowerLoss => "cut the power of nodes",
            Capability::TornWrites => "tear unsynced writes",
            Capability::Corruption => "damage logs",
            Capability::Disks => "make disks fail",
            Capability::SlowSyncs => "delay syncs",
            Capability::FileOperations => "follow operations on files",
            Capability::Clocks => "skew clocks",
            Capability::Copies => "restore data from a copy",
            Capability::ClientLinks => "disturb links to clients",
            Capability::PeerLinks => "disturb links between nodes",
            Capability::Transfers => "transfer leadership",
            Capability::Snapshots => "request snapshots",
            Capability::Chores => "send chores",
            Capability::Membership => "add nodes",
            Capability::Removal => "remove and replace members",
            Capability::Leader => "aim at a leader or a follower",
            Capability::Watches => "run clients that watch",
            Capability::Scans => "run clients that scan",
            Capability::Sessions => "run clients with sessions",
            Capability::Workloads => "run workloads beside the load",
            Capability::Commands => "run commands",
            Capability::Upgrades => "restart nodes with other settings or programs",
            Capability::Settings => "apply the settings under `with`",
        })
    }
}
