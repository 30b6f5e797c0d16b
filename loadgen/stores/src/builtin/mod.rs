//! The list of the built-in stores. Each is a store file, and the parts in Rust that any file may select by its name.

#[cfg(test)]
mod tests;
pub mod variants;

use std::sync::{Arc, LazyLock};

use storefile::StoreFile;

use crate::store::dialect::Dialect;
use crate::store::{Inspector, Manual};
use crate::target::Target;
use crate::{etcd, galera, nats, postgres, redis, zookeeper};

/// A built-in store.
pub(crate) struct Builtin {
    name: &'static str,
    title: &'static str,
    pub(crate) file: &'static LazyLock<&'static StoreFile>,
    /// `client: { builtin: NAME }`, and the target `NAME://`.
    pub(crate) client: fn() -> Arc<dyn Target>,
    /// The URL syntax of the store's own tools.
    pub(crate) dialect: &'static Dialect,
    /// `observer: NAME`.
    pub(crate) inspector: &'static dyn Inspector,
    /// `guarantees_of: NAME`, unless the store file states all guarantees.
    pub(crate) manual: Option<&'static Manual>,
}

pub(crate) static ALL: &[Builtin] = &[
    Builtin {
        name: "etcd",
        title: "etcd",
        file: &etcd::FILE,
        client: || Arc::new(etcd::client::Etcd),
        dialect: &etcd::DIALECT,
        inspector: &etcd::EtcdInspector,
        manual: None,
    },
    Builtin {
        name: "redis",
        title: "Redis with Sentinel",
        file: &redis::FILE,
        client: || Arc::new(redis::client::Redis::REDIS),
        dialect: &redis::DIALECT,
        inspector: &redis::RedisInspector,
        manual: Some(&redis::MANUAL),
    },
    Builtin {
        name: "valkey",
        title: "Valkey with Sentinel",
        file: &redis::VALKEY_FILE,
        client: || Arc::new(redis::client::Redis::VALKEY),
        dialect: &redis::VALKEY_DIALECT,
        inspector: &redis::RedisInspector,
        manual: Some(&redis::VALKEY_MANUAL),
    },
    Builtin {
        name: "postgres",
        title: "PostgreSQL with Patroni",
        file: &postgres::FILE,
        client: || Arc::new(postgres::client::Postgres::DEFAULT),
        dialect: &postgres::DIALECT,
        inspector: &postgres::PatroniInspector,
        manual: Some(&postgres::MANUAL),
    },
    Builtin {
        name: "galera",
        title: "MariaDB Galera Cluster",
        file: &galera::FILE,
        client: || Arc::new(galera::client::Galera::DEFAULT),
        dialect: &galera::DIALECT,
        inspector: &galera::GaleraInspector,
        manual: Some(&galera::MANUAL),
    },
    Builtin {
        name: "nats",
        title: "NATS JetStream",
        file: &nats::FILE,
        client: || Arc::new(nats::client::Nats::default()),
        dialect: &nats::DIALECT,
        inspector: &nats::NatsInspector,
        manual: Some(&nats::MANUAL),
    },
    Builtin {
        name: "zookeeper",
        title: "ZooKeeper",
        file: &zookeeper::FILE,
        client: || Arc::new(zookeeper::client::Zookeeper::default()),
        dialect: &zookeeper::DIALECT,
        inspector: &zookeeper::ZookeeperInspector,
        manual: Some(&zookeeper::MANUAL),
    },
];

pub(crate) fn named(name: &str) -> Option<&'static Builtin> {
    ALL.iter().find(|store| store.name == name)
}

/// The names of the built-in stores.
pub fn names() -> Vec<&'static str> {
    ALL.iter().map(|store| store.name).collect()
}

/// The product that the store with this name is, for people.
pub fn title(name: &str) -> Option<&'static str> {
    named(name).map(|store| store.title)
}

/// The file of the store with this name.
pub fn file(name: &str) -> Option<&'static StoreFile> {
    named(name).map(|store| **store.file)
}

/// The text of a built-in store's file. It needs no other file, so a copy works anywhere.
pub fn text(name: &str) -> Option<&'static str> {
    file(name).map(|file| file.text.as_str())
}

/// Whether a file belongs to a built-in store, so that the user has not written it and cannot open it.
pub fn has(other: &StoreFile) -> bool {
    let own = file(&other.name).or_else(|| variants::named(&other.name));
    own.is_some_and(|file| file.path == other.path && file.text == other.text)
}
