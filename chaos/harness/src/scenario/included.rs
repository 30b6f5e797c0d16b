//! The built-in scenarios: the files of `chaos/scenarios`, compiled into the program.

use super::{Overrides, Scenario, ScenarioError, Store};

/// A built-in scenario.
#[derive(Debug)]
pub(crate) struct Included {
    /// The name of the scenario and of its file.
    pub(crate) name: &'static str,
    /// The contents of the scenario file.
    pub(crate) text: &'static str,
}

macro_rules! included {
    ($($name:literal,)*) => {
        &[$(Included {
            name: $name,
            text: include_str!(concat!("../../../scenarios/", $name, ".yaml")),
        },)*]
    };
}

/// The files of `chaos/scenarios`, sorted by name. The gallery has more.
pub(crate) const INCLUDED: &[Included] = included! {
    "alone",
    "bit-flip",
    "bridge-and-chain",
    "clients-cut-off",
    "clock-drift",
    "clock-jump",
    "deaf-leader",
    "deposed-leaders",
    "disk-errors",
    "disk-full",
    "disk-stall",
    "episodes",
    "flapping-leader",
    "handover-and-crash",
    "handovers",
    "lagging-follower",
    "large-values",
    "leader-isolated",
    "leader-kill",
    "leader-pauses",
    "majority-lost",
    "minority-partition",
    "misdirected-write",
    "new-address",
    "newcomers",
    "old-backup",
    "old-messages",
    "one-hot-key",
    "power-loss-all",
    "power-loss-torn",
    "random-mix",
    "rare-reads",
    "rolling-restart",
    "slow-disk",
    "slow-links",
    "split-votes",
    "stopped-in-order",
    "three-sites",
    "torn-connections",
    "two-of-five",
    "waves-of-crashes",
};

/// The scenarios of the gallery that are for any store with their workload. The reference store has neither, so they are not among
/// [`INCLUDED`].
pub(crate) const OF_WORKLOADS: &[Included] = &[
    Included { name: "transactions", text: include_str!("../../../gallery/transactions.yaml") },
    Included { name: "locks", text: include_str!("../../../gallery/locks.yaml") },
];

/// Scenarios for any store that are no controls: one needs flags, and the other a cluster of one node.
pub(crate) const ON_REQUEST: &[Included] = &[
    Included { name: "upgrade", text: include_str!("../../../gallery/upgrade.yaml") },
    Included { name: "crash-states", text: include_str!("../../../gallery/crash-states.yaml") },
];

impl Included {
    /// The scenarios of the controls.
    pub(crate) fn controls() -> impl Iterator<Item = &'static Included> + Clone {
        INCLUDED.iter().chain(OF_WORKLOADS)
    }

    /// The built-in scenario with this name.
    pub(crate) fn find(name: &str) -> Option<&'static Included> {
        INCLUDED.iter().find(|one| one.name == name)
    }

    /// Parses the scenario; `store` replaces the store that it names.
    pub(crate) fn load(&self, store: Option<&Store>) -> Result<Scenario, ScenarioError> {
        Scenario::parse_with(self.name.as_ref(), self.text, Overrides { store, ..Overrides::without_run() })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::path::Path;

    use super::*;

    #[test]
    fn every_file_of_the_folder_is_built_in() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
        let files = std::fs::read_dir(folder).unwrap();
        let mut files: Vec<String> =
            files.map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
        files.sort();
        let included: Vec<String> = INCLUDED.iter().map(|one| format!("{}.yaml", one.name)).collect();
        assert_eq!(included, files, "the list in this file, and the folder");
    }
}
