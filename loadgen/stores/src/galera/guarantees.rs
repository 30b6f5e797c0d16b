//! What the manuals of MariaDB and Galera allow.

use std::time::Duration;

use super::{CAS, FLUSH, FLUSH_INTERVAL, SNAPSHOT_ISOLATION, SYNC_WAIT};
use crate::store::guarantees::CRASHES;
use crate::store::settings::{duration, has, switch_of};
use crate::store::{Allows, Crashed, Guarantees, POWER_LOSS, Setup};

const ISOLATION: &str = "https://galeracluster.com/library/documentation/isolation-levels.html";
/// The part of `wsrep_sync_wait` that concerns reads.
const READS_WAIT: u8 = 1;

pub(super) fn of(setup: &Setup<'_>) -> Guarantees {
    let settings = setup.settings;
    let mut guarantees = Guarantees::new(
        "commits reach all nodes, and of conflicting transactions at different nodes only the first one commits",
        ISOLATION,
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
    if has(settings, CAS, "transaction") && switch_of(settings, SNAPSHOT_ISOLATION) != Some(true) {
        let text = "without `innodb_snapshot_isolation`, transactions at the same node may overwrite each other's updates";
        guarantees.allow(Allows::LostUpdatesOnOneNode, text, ISOLATION);
    }
    let faults = match settings.get(FLUSH).map(String::as_str) {
        Some("0") => CRASHES,
        Some("2") => POWER_LOSS,
        _ => return guarantees,
    };
    let interval = settings.get(FLUSH_INTERVAL).and_then(|seconds| duration(seconds));
    let allows = Allows::LossInCrash {
        faults,
        of: Crashed::All,
        // The thread for it may be late.
        age: Some(interval.unwrap_or(Duration::from_secs(1)) + Duration::from_secs(2)),
    };
    guarantees.allow(
        allows,
        "with this `innodb_flush_log_at_trx_commit`, commits are only synced once per `innodb_flush_log_at_timeout`",
        "https://mariadb.com/docs/server/ref/mdb/system-variables/innodb_flush_log_at_trx_commit",
    );
    guarantees
}
