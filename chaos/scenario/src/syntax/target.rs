//! The targets of faults.

use std::fmt;
use std::str::FromStr;

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The target of a fault. Roles are resolved when the fault is injected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Target {
    /// The current leader.
    Leader,
    /// A random node other than the current leader.
    Follower,
    /// A random node.
    #[default]
    Random,
    /// Every node.
    All,
    /// The largest minority, which includes the leader.
    Minority,
    /// The smallest majority, which includes the leader.
    Majority,
    /// The running follower with the shortest log.
    MostBehind,
    /// The running follower with the longest log, which is the likeliest next leader.
    MostUpToDate,
    /// The node with this number: 1 for `n1`.
    Node(u8),
}

impl Target {
    pub const NAMES: &'static [&'static str] = &[
        "leader",
        "follower",
        "random",
        "all",
        "minority",
        "majority",
        "most-behind",
        "most-up-to-date",
        "n1",
        "n2",
        "n3",
        "n4",
        "n5",
        "n6",
        "n7",
        "n8",
        "n9",
    ];

    /// The number of targeted nodes in a cluster of `nodes`.
    pub fn count(self, nodes: usize) -> usize {
        match self {
            Target::Leader | Target::Random | Target::Node(_) => 1,
            Target::Follower | Target::MostBehind | Target::MostUpToDate => usize::from(nodes > 1),
            Target::All => nodes,
            Target::Minority => nodes.saturating_sub(1) / 2,
            Target::Majority => nodes / 2 + 1,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Target::Leader => f.write_str("leader"),
            Target::Follower => f.write_str("follower"),
            Target::Random => f.write_str("random"),
            Target::All => f.write_str("all"),
            Target::Minority => f.write_str("minority"),
            Target::Majority => f.write_str("majority"),
            Target::MostBehind => f.write_str("most-behind"),
            Target::MostUpToDate => f.write_str("most-up-to-date"),
            Target::Node(number) => write!(f, "n{number}"),
        }
    }
}

impl FromStr for Target {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        Ok(match text {
            "leader" => Target::Leader,
            "follower" => Target::Follower,
            "random" => Target::Random,
            "all" => Target::All,
            "minority" => Target::Minority,
            "majority" => Target::Majority,
            "most-behind" => Target::MostBehind,
            "most-up-to-date" => Target::MostUpToDate,
            _ => match text.strip_prefix('n').and_then(|number| number.parse().ok()) {
                Some(number @ 1..=9) if text.len() == 2 => Target::Node(number),
                _ => return Err(()),
            },
        })
    }
}

impl Serialize for Target {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Target {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct TargetVisitor;

        impl Visitor<'_> for TargetVisitor {
            type Value = Target;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("one target: leader, follower, random, all, minority, majority, most-behind, most-up-to-date or n1 to n9")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Target, E> {
                text.parse().map_err(|()| E::unknown_variant(text, Target::NAMES))
            }
        }

        deserializer.deserialize_str(TargetVisitor)
    }
}
