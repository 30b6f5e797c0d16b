//! What the manuals of MariaDB and Galera allow.

use std::time::Duration;

use super::client::{CAS, SYNC_WAIT};
use super::{FLUSH, FLUSH_INTERVAL, names};
use crate::store::settings::{duration, has};
use crate::store::{Allows, Crashed, Ending, Guarantees, Manual, Settings, Setup};

const REFERENCE: &str = "https://mariadb.com/docs/galera-cluster/reference";
const LIMITATIONS: &str =
    "https://mariadb.com/docs/galera-cluster/reference/mariadb-galera-cluster-known-limitations";
/// The bit of `wsrep_sync_wait` that concerns reads.
const READS_WAIT: u8 = 1;

/// `guarantees_of: galera`.
pub(crate) const MANUAL: Manual = Manual {
    checked: names::as_declared,
    usual_name: names::usual,
    ..Manual::new(of, durability)
};

fn of(setup: &Setup<'_>) -> Guarantees {
    let settings = setup.settings;
    let mut guarantees = Guarantees::new(
        "replication between the nodes is synchronous, and loses no data",
        REFERENCE,
    );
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
    // `innodb_snapshot_isolation` prevents most lost updates, but MariaDB does not promise that it prevents all.
    if has(settings, CAS, "transaction") {
        let text = "transactions that read and then write may lose updates: the first one to commit does not always win";
        guarantees.allow(Allows::LostUpdates, text, LIMITATIONS);
    }
    let after = match settings.get(FLUSH).map(String::as_str) {
        Some("0") => Ending::Crash,
        Some("2") => Ending::PowerLoss,
        _ => return guarantees,
    };
    let interval = settings.get(FLUSH_INTERVAL).and_then(|seconds| duration(seconds));
    let allows = Allows::LossInCrash {
        after,
        of: Crashed::All,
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

fn durability(settings: &Settings) -> &'static str {
    if settings
        .iter()
        .any(|(name, value)| names::usual(name) == FLUSH && value != "1")
    {
        "an acknowledged write has reached all nodes, and is synced as `innodb_flush_log_at_trx_commit` says"
    } else {
        "an acknowledged write has reached all nodes, and is synced on the one that took it"
    }
}
