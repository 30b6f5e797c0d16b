//! What the manual of ZooKeeper guarantees.

use crate::store::{Allows, Guarantees, Setup, Statement, settings};

const CONSISTENCY: &str = "https://zookeeper.apache.org/doc/r3.8.0/zookeeperInternals.html#sc_consistency";
const GUARANTEES: &str = "https://zookeeper.apache.org/doc/r3.8.0/zookeeperProgrammers.html#ch_zkGuarantees";

/// Its manual advises clients to `sync` before a read that must not be old, and says that only a write before it is enough.
pub(super) fn of(setup: &Setup<'_>) -> Guarantees {
    let mut guarantees = Guarantees::new(
        "writes are linearizable and durable, and a read after a write sees all earlier ones",
        CONSISTENCY,
    );
    if !settings::has(setup.settings, "sync", "quorum") {
        let (text, source) = match settings::switch_of(setup.settings, "sync") {
            Some(true) => (
                "`sync` does not ask a quorum, so a read after it may still be stale",
                CONSISTENCY,
            ),
            _ => (
                "a read may return a stale value, depending on the node that answers it",
                GUARANTEES,
            ),
        };
        guarantees.allow(Allows::StaleReads, text, source);
        guarantees.strongest_read = Some(&[("sync", "quorum")]);
        guarantees.monotonic_reads = Some(Statement {
            text: "a client never sees an older view of the data than before",
            source: GUARANTEES,
        });
    }
    // It compares with this word, so that `false` and `No` leave syncing on.
    if setup.settings.get("forceSync").is_some_and(|given| given == "no") {
        guarantees.allow(
            Allows::UNSYNCED,
            "with `forceSync: no`, it acknowledges writes before they are synced",
            "https://zookeeper.apache.org/doc/r3.8.0/zookeeperAdmin.html",
        );
    }
    guarantees
}
