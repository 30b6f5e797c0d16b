//! The links that a fault affects, and how a partition cuts them.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The links that a partition cuts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// All links between the target, a single node, and the other nodes. Clients can still reach it.
    Isolate,
    /// All links between the target, a `minority` or `majority`, and the other nodes. Clients can still reach both
    /// sides.
    Split,
    /// Each node can reach a majority, but no two nodes reach the same majority. Needs at least four nodes.
    Ring,
    /// Two halves that have one node in common. Needs at least three nodes.
    Bridge,
    /// The nodes form a line and each can reach only its neighbours. Needs at least three nodes.
    Chain,
    /// Messages from the target, a single node, to the other nodes. It still receives theirs.
    OneWay,
    /// Messages from the other nodes to the target, a single node. They still receive its messages.
    Deaf,
    /// The links between clients and the target. Nodes can still reach each other.
    ClientsOnly,
}

impl Shape {
    /// Whether the shape involves all nodes, in a random order, and has no target.
    pub fn involves_all(self) -> bool {
        matches!(self, Shape::Ring | Shape::Bridge | Shape::Chain)
    }
}

/// The links of a node that a fault affects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Links {
    /// Links to and from other nodes.
    #[default]
    Peers,
    /// Links from clients.
    Clients,
    /// Links to and from other nodes, and links from clients.
    All,
}

impl Links {
    /// Whether links to and from other nodes are included.
    pub fn has_peers(self) -> bool {
        self != Links::Clients
    }

    /// Whether links from clients are included.
    pub fn has_clients(self) -> bool {
        self != Links::Peers
    }

    /// A suffix for the description of a fault; empty for the default.
    pub fn suffix(self) -> &'static str {
        match self {
            Links::Peers => "",
            Links::Clients => " (clients)",
            Links::All => " (peers and clients)",
        }
    }
}

/// What happens to messages on a cut link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Mode {
    /// Messages are dropped.
    #[default]
    Drop,
    /// Connections are closed and new ones refused, so both ends notice at once.
    Refuse,
    /// Messages are held, and delivered in a burst when the partition heals.
    Jam,
}

/// Displays an enum by its serde name in kebab case.
macro_rules! display_as {
    ($($type:ty { $($variant:ident = $name:literal),* $(,)? })*) => {$(
        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self { $(<$type>::$variant => $name,)* })
            }
        }
    )*};
}

display_as! {
    Shape {
        Isolate = "isolate", Split = "split", Ring = "ring", Bridge = "bridge", Chain = "chain", OneWay = "one-way",
        Deaf = "deaf", ClientsOnly = "clients-only",
    }
    Links { Peers = "peers", Clients = "clients", All = "all" }
    Mode { Drop = "drop", Refuse = "refuse", Jam = "jam" }
}
