//! What the manuals of PostgreSQL and Patroni allow.

use std::time::Duration;

use record::transaction::Isolation;
use storefile::guarantees::{Allows, Crashed, Ending, Guarantees, restored_leader};

use crate::call::Reads;
use crate::store::settings::{has, milliseconds, switch, switch_of};
use crate::store::{Manual, Settings, Setup};
use crate::target::sql::transactions::Level;

const FSYNC: &str = "postgresql.fsync";
const COMMIT: &str = "postgresql.synchronous_commit";
const WRITER_DELAY: &str = "postgresql.wal_writer_delay";
/// The settings of the server that decide what a crash may lose.
pub(super) const DURABILITY: [&str; 3] = [FSYNC, COMMIT, WRITER_DELAY];

const MODES: &str = "https://patroni.readthedocs.io/en/latest/replication_modes.html";
const ISOLATION_LEVELS: &str = "https://www.postgresql.org/docs/current/transaction-iso.html";
const WRITE_AHEAD_LOG: &str = "https://www.postgresql.org/docs/current/runtime-config-wal.html";

/// `guarantees_of: postgres`.
pub(crate) const MANUAL: Manual =
    Manual { size_error: super::settings::size_error, ..Manual::new(of, durability) };

fn of(setup: &Setup<'_>) -> Guarantees {
    let settings = setup.settings;
    let loss = |after, age| Allows::LossInCrash { after, of: Crashed::Leader, age };
    let is_unflushed = switch_of(settings, COMMIT) == Some(false);
    let waits_for_standby = is_synchronous(settings) && !is_unflushed && !has(settings, COMMIT, "local");
    let skips_syncs = switch_of(settings, FSYNC) == Some(false);
    let mut guarantees = match waits_for_standby {
        true => Guarantees::new(
            "in synchronous mode, it only promotes a standby that has all committed transactions",
            MODES,
        ),
        false if is_unflushed && skips_syncs => Guarantees::new(
            "a crash of the server alone, not of its machine, loses at most the commits of three times `wal_writer_delay`",
            WRITE_AHEAD_LOG,
        ),
        false if is_unflushed => Guarantees::new(
            "a crash loses at most the commits of three times `wal_writer_delay`",
            WRITE_AHEAD_LOG,
        ),
        false if skips_syncs => Guarantees::new(
            "a commit is written to the write-ahead log, and only a failover or a crash of the machine may lose it",
            WRITE_AHEAD_LOG,
        ),
        false => Guarantees::new(
            "a commit is flushed to the write-ahead log, and only a failover may lose it",
            WRITE_AHEAD_LOG,
        ),
    };
    // The client has refused an unknown level.
    let (model, text) = match Level::of(settings).unwrap_or(Level::Serializable) {
        Level::ReadUncommitted | Level::ReadCommitted => {
            (Isolation::ReadCommitted, "at read committed, each statement has a snapshot of its own")
        }
        Level::RepeatableRead => (
            Isolation::SnapshotIsolation,
            "repeatable read is snapshot isolation, which allows serialization anomalies",
        ),
        Level::Serializable => (
            Isolation::Serializable,
            "serializable transactions have the effect of running one at a time, in some order",
        ),
    };
    guarantees.promise_isolation(Some(model), text, ISOLATION_LEVELS);
    if setup.nodes > 1 {
        if !waits_for_standby {
            let text = "unless commits wait for a standby, a failover may lose committed transactions";
            guarantees.allow(Allows::LossInFailover, text, MODES);
        }
        guarantees.allow(
            Allows::StaleReadsInFailover,
            "without a watchdog, a former primary may still run while a standby is promoted",
            "https://patroni.readthedocs.io/en/latest/watchdog.html",
        );
    }
    if !waits_for_standby {
        guarantees.allowances.push(restored_leader(MODES));
    }
    if is_unflushed {
        let delay = settings.get(WRITER_DELAY).and_then(|delay| milliseconds(delay));
        let age = Some(3 * delay.unwrap_or(Duration::from_millis(200)));
        let text = "with `synchronous_commit: off`, a crash may lose the latest commits";
        guarantees.allow(loss(Ending::Crash, age), text, WRITE_AHEAD_LOG);
    }
    if skips_syncs {
        let text = "with `fsync: off`, a power failure may lose or corrupt data";
        guarantees.allow(loss(Ending::PowerLoss, None), text, WRITE_AHEAD_LOG);
    } else if setup.nodes > 1 && has(settings, COMMIT, "remote_write") {
        let text = "with `synchronous_commit: remote_write`, a standby has a commit, but not on its disk";
        guarantees.allow(loss(Ending::PowerLoss, None), text, WRITE_AHEAD_LOG);
    }
    if setup.reads == Reads::Serializable {
        guarantees.allow(
            Allows::StaleReads,
            "the data on a standby is eventually consistent with the primary",
            "https://www.postgresql.org/docs/current/hot-standby.html",
        );
        guarantees.strongest_read = Some(&[]);
    }
    guarantees
}

/// Whether Patroni lets commits wait for a standby. There are modes besides `true`.
pub(super) fn is_synchronous(settings: &Settings) -> bool {
    settings.get("synchronous_mode").is_some_and(|mode| switch(mode) != Some(false))
}

fn durability(settings: &Settings) -> &'static str {
    if DURABILITY.iter().any(|name| settings.contains_key(*name)) {
        "writes are synced as the given settings of PostgreSQL say"
    } else if is_synchronous(settings) {
        "every write is synced on the primary, and on a standby if there is one, before it is acknowledged"
    } else {
        "every write is synced on the primary before it is acknowledged, and reaches the standbys later"
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::settings;

    #[test]
    fn a_mode_is_on_in_all_its_variants() {
        let is_on = |value| is_synchronous(&settings::of(&[("synchronous_mode", value)]));
        assert_eq!(["true", "on", "quorum"].map(is_on), [true; 3]);
        assert_eq!(["false", "off", "0"].map(is_on), [false; 3]);
        assert!(!is_synchronous(&Settings::new()));
    }
}
