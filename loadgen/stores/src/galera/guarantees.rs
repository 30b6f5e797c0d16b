//! What the manuals of MariaDB and Galera allow.

use std::time::Duration;

use record::transaction::Isolation;
use storefile::guarantees::{Allows, Crashed, Ending, Guarantees};

use super::client::{CAS, SYNC_WAIT};
use super::{FLUSH, FLUSH_INTERVAL, SNAPSHOT_ISOLATION, WSREP_ON, names};
use crate::call::Reads;
use crate::store::settings::{duration, has, switch_of};
use crate::store::{Manual, Settings, Setup};
use crate::target::sql::transactions::Level;

const REFERENCE: &str = "https://mariadb.com/docs/galera-cluster/reference";
const LIMITATIONS: &str =
    "https://mariadb.com/docs/galera-cluster/reference/mariadb-galera-cluster-known-limitations";
const REPLICATION: &str = "https://mariadb.com/kb/en/semisynchronous-replication/";
const LEVELS: &str = "https://mariadb.com/kb/en/set-transaction/";
const SNAPSHOTS: &str = "https://mariadb.com/kb/en/innodb-system-variables/#innodb_snapshot_isolation";
const NODES: &str = "https://galeracluster.com/library/documentation/isolation-levels.html";
const LOSES_UPDATES: &str =
    "transactions that read and then write may lose updates: the first one to commit does not always win";
/// The bit of `wsrep_sync_wait` that concerns reads.
const READS_WAIT: u8 = 1;

/// `guarantees_of: galera`.
pub(crate) const MANUAL: Manual =
    Manual { checked: names::as_declared, usual_name: names::usual, ..Manual::new(of, durability) };

fn of(setup: &Setup<'_>) -> Guarantees {
    let settings = setup.settings;
    let has_primary = switch_of(settings, WSREP_ON) == Some(false);
    let mut guarantees = if has_primary { of_primary(setup) } else { of_galera(settings) };
    // All transactions run on a primary.
    promise_isolation(&Setup { nodes: if has_primary { 1 } else { setup.nodes }, ..*setup }, &mut guarantees);
    // `innodb_snapshot_isolation` prevents most lost updates, but MariaDB does not promise that it prevents all.
    if has(settings, CAS, "transaction") {
        guarantees.allow(Allows::LostUpdates, LOSES_UPDATES, LIMITATIONS);
    }
    let after = match settings.get(FLUSH).map(String::as_str) {
        Some("0") => Ending::Crash,
        Some("2") => Ending::PowerLoss,
        _ => return guarantees,
    };
    let interval = settings.get(FLUSH_INTERVAL).and_then(|seconds| duration(seconds));
    let allows = Allows::LossInCrash {
        after,
        of: if has_primary { Crashed::Leader } else { Crashed::All },
        // The thread that syncs may be late.
        age: Some(interval.unwrap_or(Duration::from_secs(1)) + Duration::from_secs(2)),
    };
    guarantees.allow(
        allows,
        "with this `innodb_flush_log_at_trx_commit`, commits are only synced once per `innodb_flush_log_at_timeout`",
        "https://mariadb.com/docs/server/ref/mdb/system-variables/innodb_flush_log_at_trx_commit",
    );
    guarantees
}

fn of_galera(settings: &Settings) -> Guarantees {
    let mut guarantees =
        Guarantees::new("replication between the nodes is synchronous, and loses no data", REFERENCE);
    // Without the setting, the clients of this suite wait.
    let waits = settings.get(SYNC_WAIT).and_then(|given| given.parse::<u8>().ok());
    if waits.unwrap_or(READS_WAIT) & READS_WAIT == 0 {
        guarantees.allow(
            Allows::StaleReads,
            "a read only waits for the writes of other nodes if `wsrep_sync_wait` says so",
            "https://mariadb.com/docs/server/ref/mdb/system-variables/wsrep_sync_wait",
        );
        guarantees.strongest_read = Some(&[(SYNC_WAIT, "1")]);
    }
    guarantees
}

/// Semisynchronous replication promises no more: after a timeout, the primary goes on without its replicas.
fn of_primary(setup: &Setup<'_>) -> Guarantees {
    let mut guarantees = Guarantees::new(
        "a commit is in the log of the primary, and only a failover may lose it",
        REPLICATION,
    );
    let text = "a replica may lag behind its primary, so a failover may lose committed transactions";
    guarantees.allow(Allows::LossInFailover, text, REPLICATION);
    let text = "a former primary goes on serving until somebody sets `read_only` there";
    guarantees.allow(Allows::StaleReadsInFailover, text, REPLICATION);
    if setup.reads == Reads::Serializable {
        guarantees.allow(Allows::StaleReads, "a replica may answer with old data", REPLICATION);
        guarantees.strongest_read = Some(&[]);
    }
    guarantees
}

fn promise_isolation(setup: &Setup<'_>, guarantees: &mut Guarantees) {
    let has_snapshots = switch_of(setup.settings, SNAPSHOT_ISOLATION) == Some(true);
    // The client has refused an unknown level.
    let (model, text, source) = match Level::of(setup.settings).unwrap_or(Level::Serializable) {
        Level::ReadUncommitted => {
            (None, "at read uncommitted, a transaction may read uncommitted data", LEVELS)
        }
        Level::ReadCommitted => {
            (Some(Isolation::ReadCommitted), "at read committed, each read has a snapshot of its own", LEVELS)
        }
        Level::RepeatableRead if !has_snapshots => (
            Some(Isolation::ReadCommitted),
            "at repeatable read, a transaction changes the latest row and not that of its snapshot, so it may lose updates",
            NODES,
        ),
        Level::RepeatableRead if setup.nodes > 1 => {
            (Some(Isolation::ReadCommitted), LOSES_UPDATES, LIMITATIONS)
        }
        Level::Serializable if setup.nodes > 1 => (
            Some(Isolation::ReadCommitted),
            "serializable is honoured only between transactions on the same node",
            NODES,
        ),
        Level::RepeatableRead => (
            Some(Isolation::SnapshotIsolation),
            "with `innodb_snapshot_isolation`, repeatable read on one node is snapshot isolation",
            SNAPSHOTS,
        ),
        Level::Serializable => {
            (Some(Isolation::Serializable), "transactions on one node are serializable", NODES)
        }
    };
    guarantees.promise_isolation(model, text, source);
}

fn durability(settings: &Settings) -> &'static str {
    if settings.iter().any(|(name, value)| names::usual(name) == FLUSH && value != "1") {
        "an acknowledged write has reached all nodes, and is synced as `innodb_flush_log_at_trx_commit` says"
    } else {
        "an acknowledged write has reached all nodes, and is synced on the one that took it"
    }
}
