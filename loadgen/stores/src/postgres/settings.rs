//! Settings that Patroni would silently ignore, or with which no write can succeed.

use crate::store::Settings;
use crate::store::settings::switch_of;

/// Patroni replaces lower values with its defaults.
const MINIMUMS: [(&str, u64); 5] = [
    ("postgresql.max_connections", 25),
    ("postgresql.max_wal_senders", 3),
    ("postgresql.max_locks_per_transaction", 32),
    ("postgresql.max_replication_slots", 4),
    ("postgresql.max_worker_processes", 2),
];

/// Why a cluster of this size cannot run with these settings.
pub(super) fn size_error(settings: &Settings, nodes: u32) -> Option<String> {
    for (name, minimum) in MINIMUMS {
        let given = settings.get(name).and_then(|given| given.parse::<u64>().ok());
        if let Some(given) = given.filter(|given| *given < minimum) {
            return Some(format!("Patroni would ignore `{name}: {given}`; use at least {minimum}"));
        }
    }
    let is_on = |name| switch_of(settings, name) == Some(true);
    if settings.get("postgresql.wal_level").is_some_and(|level| level == "minimal") {
        return Some(
            "Patroni would ignore `postgresql.wal_level: minimal`; use `replica` or `logical`".to_owned(),
        );
    }
    (nodes == 1 && is_on("synchronous_mode") && is_on("synchronous_mode_strict")).then(|| {
        "with `synchronous_mode_strict`, every commit waits for a standby, and a single node has none; add nodes, or leave it out".to_owned()
    })
}
