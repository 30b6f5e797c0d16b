//! Running clusters that have the URL of a built-in store, and are built in another way. Their answers select a store file of their own,
//! whose nodes are never started.

use std::sync::LazyLock;

use storefile::StoreFile;

use crate::store::Topology;

const REDIS_CLUSTER: &str = include_str!("../redis/cluster.yaml");
const MARIADB: &str = include_str!("../galera/mariadb.yaml");

struct Variant {
    name: &'static str,
    /// The built-in store of the URL, and how the servers name their software.
    of: (&'static str, &'static str),
    topology: Topology,
    file: LazyLock<&'static StoreFile>,
}

/// Of two that fit, the first counts.
static ALL: [Variant; 4] = [
    Variant {
        name: "redis-cluster",
        of: ("redis", ""),
        topology: Topology::Shards,
        file: LazyLock::new(|| StoreFile::built_in("redis-cluster", REDIS_CLUSTER)),
    },
    Variant {
        name: "valkey-cluster",
        of: ("valkey", ""),
        topology: Topology::Shards,
        file: LazyLock::new(|| {
            StoreFile::built_in("valkey-cluster", &REDIS_CLUSTER.replace(": redis", ": valkey"))
        }),
    },
    Variant {
        name: "mariadb",
        of: ("galera", "MariaDB"),
        topology: Topology::SinglePrimary,
        file: LazyLock::new(|| StoreFile::built_in("mariadb", MARIADB)),
    },
    Variant {
        name: "mysql",
        of: ("galera", ""),
        topology: Topology::SinglePrimary,
        file: LazyLock::new(|| StoreFile::built_in("mysql", &MARIADB.replace(": mariadb", ": mysql"))),
    },
];

/// The file for a cluster that has this topology and software, and the URL of the built-in store `store`.
pub fn of(store: &str, topology: Topology, software: &str) -> Option<&'static StoreFile> {
    let fits =
        |one: &&Variant| one.of.0 == store && one.topology == topology && software.starts_with(one.of.1);
    ALL.iter().find(fits).map(|one| *one.file)
}

/// The file with this name, as a record has it.
pub fn named(name: &str) -> Option<&'static StoreFile> {
    ALL.iter().find(|one| one.name == name).map(|one| *one.file)
}

/// The topology that has selected this file; `None` for any other file.
pub fn topology(file: &StoreFile) -> Option<Topology> {
    let is_it = |one: &&Variant| one.name == file.name.as_str() && std::ptr::eq(*one.file, file);
    ALL.iter().find(is_it).map(|one| one.topology)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::declared;
    use crate::store::Settings;

    #[test]
    fn the_answers_select_a_file_whose_client_knows_the_topology() {
        for one in &ALL {
            let file = of(one.of.0, one.topology, &format!("{} 1.0", one.of.1)).unwrap();
            assert!(file.name.as_str() == one.name && crate::builtin::has(file), "{}", one.name);
            let client = declared::target(file, &Settings::new()).unwrap();
            assert_eq!(
                (client.has_shards(), client.only_leaders_write()),
                (one.topology == Topology::Shards, true)
            );
            assert!(declared::info(file).has_leader);
        }
        assert!(of("etcd", Topology::Shards, "etcd 3.7.5").is_none());
    }
}
