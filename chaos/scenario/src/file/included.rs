//! The built-in scenarios: the files of `chaos/scenarios`, compiled into the program.

use std::path::Path;

use super::{Overrides, Scenario, ScenarioError, Store};

/// A built-in scenario.
#[derive(Debug)]
pub struct Included {
    /// The name of the scenario and of its file.
    pub name: &'static str,
    /// The contents of the scenario file.
    pub text: &'static str,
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
pub const INCLUDED: &[Included] = included! {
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
pub const OF_WORKLOADS: &[Included] = &[
    Included { name: "transactions", text: include_str!("../../../gallery/transactions.yaml") },
    Included { name: "locks", text: include_str!("../../../gallery/locks.yaml") },
];

/// Scenarios for any store that are no controls: one needs flags, and the other a cluster of one node.
pub const ON_REQUEST: &[Included] = &[
    Included { name: "upgrade", text: include_str!("../../../gallery/upgrade.yaml") },
    Included { name: "crash-states", text: include_str!("../../../gallery/crash-states.yaml") },
];

impl Included {
    /// The scenarios of the controls.
    pub fn controls() -> impl Iterator<Item = &'static Included> + Clone {
        INCLUDED.iter().chain(OF_WORKLOADS)
    }

    /// The built-in scenario with this name.
    pub fn find(name: &str) -> Option<&'static Included> {
        INCLUDED.iter().find(|one| one.name == name)
    }

    /// Parses the scenario; `store` replaces the store that it names.
    pub fn load(&self, store: Option<&Store>) -> Result<Scenario, ScenarioError> {
        self.load_with(Overrides { store, ..Overrides::without_run() })
    }

    pub fn load_with(&self, overrides: Overrides<'_>) -> Result<Scenario, ScenarioError> {
        let is_built_in = Included::find(self.name).is_some();
        Scenario::parse_with(self.name.as_ref(), self.text, Overrides { is_built_in, ..overrides })
    }

    /// Whether this is the file of a built-in scenario, in a checkout or an installation.
    pub(super) fn is_at(path: &Path) -> bool {
        let path = path.canonicalize().unwrap_or_default();
        INCLUDED.iter().any(|one| path.ends_with(format!("chaos/scenarios/{}.yaml", one.name)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::syntax::Within;

    #[test]
    fn a_built_in_scenario_is_known_by_its_origin_and_not_by_its_text() {
        let (included, etcd) = (Included::find("leader-kill").unwrap(), Store::built_in("etcd").unwrap());
        assert_eq!(included.load(Some(&etcd)).unwrap().checks.recovers_within, Within::Adaptive);
        let root = tempfile::tempdir().unwrap();
        let written = included.load(None).unwrap().checks.recovers_within;
        for (folder, expected) in [("chaos/scenarios", Within::Adaptive), ("copies", written)] {
            for comment in ["", "# mine\n"] {
                let file = root.path().join(folder).join("leader-kill.yaml");
                std::fs::create_dir_all(file.parent().unwrap()).unwrap();
                std::fs::write(&file, format!("{}{comment}", included.text)).unwrap();
                assert_eq!(Scenario::load_for(&file, Some(&etcd)).unwrap().checks.recovers_within, expected);
            }
        }
    }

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
