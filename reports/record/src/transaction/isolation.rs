//! The models of isolation, under Elle's names: three levels, each with three orders.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A model of isolation.
///
/// `strong-session-` adds that the transactions of each process take effect in their order. `strong-` and `strict-` add that a
/// transaction takes effect after all that were acknowledged before it began.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "&'static str")]
pub enum Isolation {
    /// Transactions read only committed data, and their writes do not interleave: Adya's PL-2.
    ReadCommitted,
    /// Read committed, with the order of each process.
    StrongSessionReadCommitted,
    /// Read committed, with real-time order.
    StrongReadCommitted,
    /// Each transaction reads one snapshot, and concurrent ones do not write the same key: Adya's PL-SI.
    SnapshotIsolation,
    /// Snapshot isolation, with the order of each process.
    StrongSessionSnapshotIsolation,
    /// Snapshot isolation, with real-time order.
    StrongSnapshotIsolation,
    /// Transactions appear to run one after the other: Adya's PL-3.
    Serializable,
    /// Serializable, with the order of each process.
    StrongSessionSerializable,
    /// Serializable, with real-time order.
    #[default]
    StrictSerializable,
}

/// Which dependencies between transactions a model restricts, from the weakest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// No cycle of ww and wr edges.
    ReadCommitted,
    /// No cycle without two rw edges in a row.
    SnapshotIsolation,
    /// No cycle.
    Serializable,
}

/// Which order of transactions a model keeps, from the weakest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Order {
    /// None but that of the dependencies.
    None,
    /// That of each process.
    Process,
    /// That of real time, which includes that of each process.
    Realtime,
}

impl Isolation {
    /// All models. None of them implies a later one.
    pub const ALL: &'static [Isolation] = &[
        Isolation::ReadCommitted,
        Isolation::StrongSessionReadCommitted,
        Isolation::StrongReadCommitted,
        Isolation::SnapshotIsolation,
        Isolation::StrongSessionSnapshotIsolation,
        Isolation::StrongSnapshotIsolation,
        Isolation::Serializable,
        Isolation::StrongSessionSerializable,
        Isolation::StrictSerializable,
    ];

    /// The name on command lines and in files, such as `snapshot-isolation`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Isolation::ReadCommitted => "read-committed",
            Isolation::StrongSessionReadCommitted => "strong-session-read-committed",
            Isolation::StrongReadCommitted => "strong-read-committed",
            Isolation::SnapshotIsolation => "snapshot-isolation",
            Isolation::StrongSessionSnapshotIsolation => "strong-session-snapshot-isolation",
            Isolation::StrongSnapshotIsolation => "strong-snapshot-isolation",
            Isolation::Serializable => "serializable",
            Isolation::StrongSessionSerializable => "strong-session-serializable",
            Isolation::StrictSerializable => "strict-serializable",
        }
    }

    /// Whether every history that satisfies this model also satisfies `other`.
    pub fn implies(self, other: Isolation) -> bool {
        self.level() >= other.level() && self.order() >= other.order()
    }

    /// The name as a noun in a sentence, such as `strict serializability`.
    pub fn noun(self) -> String {
        let words = self.as_str().replace('-', " ");
        words.replace("serializable", "serializability")
    }

    /// The level of the model.
    pub fn level(self) -> Level {
        [Level::ReadCommitted, Level::SnapshotIsolation, Level::Serializable][self as usize / 3]
    }

    /// The order of the model.
    pub fn order(self) -> Order {
        [Order::None, Order::Process, Order::Realtime][self as usize % 3]
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl From<Isolation> for &'static str {
    fn from(model: Isolation) -> &'static str {
        model.as_str()
    }
}

impl FromStr for Isolation {
    type Err = UnknownIsolation;

    /// Accepts the name in any case, with spaces or underscores as in SQL, and as a keyword of Clojure.
    fn from_str(given: &str) -> Result<Isolation, UnknownIsolation> {
        let name = normalized(given);
        // Elle has two names for the strongest model.
        let alias = (name == "strong-serializable").then_some(Isolation::StrictSerializable);
        let named = Isolation::ALL.iter().find(|model| model.as_str() == name);
        named.copied().or(alias).ok_or_else(|| UnknownIsolation { given: given.to_owned() })
    }
}

impl TryFrom<String> for Isolation {
    type Error = UnknownIsolation;

    fn try_from(given: String) -> Result<Isolation, UnknownIsolation> {
        given.parse()
    }
}

fn normalized(given: &str) -> String {
    let name = given.trim_start_matches(':').to_ascii_lowercase();
    name.replace([' ', '_'], "-")
}

/// A name that is not that of a model of isolation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownIsolation {
    given: String,
}

impl fmt::Display for UnknownIsolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if normalized(&self.given) == "repeatable-read" {
            return f.write_str(
                "`repeatable-read` is ambiguous; use `snapshot-isolation` for that of PostgreSQL, `serializable` for that of \
                 Adya and Elle, or `read-committed` for that of MySQL and MariaDB",
            );
        }
        let names: Vec<&str> = Isolation::ALL.iter().map(|model| model.as_str()).collect();
        let given = crate::format::printable(&self.given);
        write!(f, "unknown model `{given}`; expected one of {}", names.join(", "))
    }
}

impl std::error::Error for UnknownIsolation {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_levels_and_orders_correspond() {
        for model in Isolation::ALL.iter().copied() {
            let name = model.as_str();
            assert_eq!(name.parse(), Ok(model));
            assert_eq!(name.contains("session"), model.order() == Order::Process);
            assert_eq!(!name.starts_with("str"), model.order() == Order::None);
            assert_eq!(name.ends_with("committed"), model.level() == Level::ReadCommitted);
            assert_eq!(name.ends_with("serializable"), model.level() == Level::Serializable);
        }
        assert_eq!("READ COMMITTED".parse(), Ok(Isolation::ReadCommitted));
        assert_eq!(":strong-serializable".parse(), Ok(Isolation::StrictSerializable));
        assert!(!Isolation::Serializable.implies(Isolation::StrongReadCommitted));
    }

    #[test]
    fn an_unknown_name_gets_a_hint() {
        let message = |name: &str| name.parse::<Isolation>().expect_err("no model").to_string();
        assert!(message("repeatable read").contains("`snapshot-isolation` for that of PostgreSQL"));
        assert!(message("causal").starts_with("unknown model `causal`; expected one of read-committed, "));
    }
}
