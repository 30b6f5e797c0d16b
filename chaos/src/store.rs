//! The store that a scenario names.

use std::fmt;
use std::str::FromStr;

use crate::convert::{Frozen, NeedsSpec, syntax_of_working_type};

pub use harness::store::{Feature, Placeholder};

/// The store under test. For a store without a variant, [`str::parse`] its name or the path of its store file.
#[derive(Clone, PartialEq, Eq)]
pub enum Store {
    /// The reference store of this suite.
    Raft,
    /// etcd, which must be installed.
    Etcd,
    /// Redis with Sentinel, which must be installed.
    Redis,
    /// Valkey with Sentinel, which must be installed.
    Valkey,
    /// NATS JetStream, which must be installed.
    Nats,
    /// ZooKeeper, which must be installed.
    Zookeeper,
    /// MariaDB Galera Cluster, which must be installed.
    Galera,
    /// PostgreSQL with Patroni, which must be installed.
    Postgres,
    /// Any program that implements the suite's protocol, with its arguments. The placeholders `{id}`, `{port}`, `{data}`,
    /// `{peers}` and `{members}` are replaced for each node.
    Command(Vec<String>),
}

/// Each variant without fields, and its name. Scenarios have that name in lower case.
const NAMED: [(Store, &str); 8] = [
    (Store::Raft, "Raft"),
    (Store::Etcd, "Etcd"),
    (Store::Redis, "Redis"),
    (Store::Valkey, "Valkey"),
    (Store::Nats, "Nats"),
    (Store::Zookeeper, "Zookeeper"),
    (Store::Galera, "Galera"),
    (Store::Postgres, "Postgres"),
];

/// Programs match [`Store`] exhaustively, so any other store is a [`Store::Command`] of this word and the store as JSON. No argument of a
/// program has a NUL.
const OTHER: &str = "\0store";

impl Store {
    /// Whether scenarios may use this feature. An unsupported feature is left out by default, and refused if a scenario
    /// asks for it.
    pub fn supports(&self, feature: Feature) -> bool {
        self.to_working().supports(feature)
    }

    pub(crate) fn of(store: &harness::store::Store) -> Store {
        if let Some(words) = store.own_command() {
            return Store::Command(words.to_vec());
        }
        let written = serde_json::to_value(store).expect("a store can be written as JSON");
        match NAMED.into_iter().find(|(_, name)| written == name.to_lowercase()) {
            Some((named, _)) => named,
            None => Store::Command(vec![OTHER.to_owned(), written.to_string()]),
        }
    }

    fn variant(&self) -> &'static str {
        NAMED
            .into_iter()
            .find(|(named, _)| named == self)
            .map_or("Command", |(_, name)| name)
    }
}

impl Frozen for Store {
    type Working = harness::store::Store;

    fn to_working(&self) -> Self::Working {
        let Store::Command(words) = self else {
            return self
                .variant()
                .to_lowercase()
                .parse()
                .expect("a released store stays built in");
        };
        let other = match &words[..] {
            [first, written] if first == OTHER => serde_json::from_str(written).ok(),
            _ => None,
        };
        other.unwrap_or_else(|| harness::store::Store::Command(words.clone()))
    }

    fn from_working(store: Self::Working) -> Result<Store, NeedsSpec> {
        Ok(Store::of(&store))
    }
}

syntax_of_working_type!(Store);

impl FromStr for Store {
    type Err = String;

    /// Parses the name of a store, or reads the store file at this path.
    fn from_str(word: &str) -> Result<Store, String> {
        word.parse().map(|store| Store::of(&store))
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_working().fmt(f)
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Store::Command(words) if words.first().is_some_and(|first| first == OTHER) => {
                write!(f, "File({self})")
            }
            Store::Command(words) => f.debug_tuple("Command").field(words).finish(),
            _ => f.write_str(self.variant()),
        }
    }
}
