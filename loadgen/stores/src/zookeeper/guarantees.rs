//! What the manual of ZooKeeper guarantees.

use storefile::guarantees::{Allows, Guarantees, Statement};

use super::names;
use crate::store::{Manual, Settings, Setup, settings};

const CONSISTENCY: &str = "https://zookeeper.apache.org/doc/r3.8.0/zookeeperInternals.html#sc_consistency";
const GUARANTEES: &str = "https://zookeeper.apache.org/doc/r3.8.0/zookeeperProgrammers.html#ch_zkGuarantees";

/// `guarantees_of: zookeeper`.
pub(crate) const MANUAL: Manual = Manual {
    checked: |settings| {
        let settings = settings.iter();
        settings.map(|(name, value)| names::checked(names::usual(name), value)).collect()
    },
    usual_name: |name| names::usual(name).to_owned(),
    size_error: names::size_error,
    setting_warning: names::warning,
    ..Manual::new(of, durability)
};

/// ZooKeeper's manual advises clients to `sync` before a read that must not be old, and says that only a write before it is enough.
fn of(setup: &Setup<'_>) -> Guarantees {
    let holds = if skips_syncs(setup.settings) {
        "writes are linearizable, and a read after a write sees all earlier ones"
    } else {
        "writes are linearizable and durable, and a read after a write sees all earlier ones"
    };
    let mut guarantees = Guarantees::new(holds, CONSISTENCY);
    if !settings::has(setup.settings, "sync", "quorum") {
        let (text, source) = match settings::switch_of(setup.settings, "sync") {
            Some(true) => {
                ("`sync` does not ask a quorum, so a read after it may still be stale", CONSISTENCY)
            }
            _ => ("a read may return a stale value, depending on the node that answers it", GUARANTEES),
        };
        guarantees.allow(Allows::StaleReads, text, source);
        guarantees.strongest_read = Some(&[("sync", "quorum")]);
        guarantees.monotonic_reads = Some(Statement {
            text: "a client never sees an older view of the data than before",
            source: GUARANTEES,
        });
    }
    if skips_syncs(setup.settings) {
        guarantees.allow(
            Allows::UNSYNCED,
            "with `forceSync: no`, it acknowledges writes before they are synced",
            "https://zookeeper.apache.org/doc/r3.8.0/zookeeperAdmin.html",
        );
    }
    guarantees
}

/// ZooKeeper compares `forceSync` with the word `no`, so that `false` and `No` leave syncing on.
fn skips_syncs(settings: &Settings) -> bool {
    settings.get("forceSync").is_some_and(|given| given == "no")
}

fn durability(settings: &Settings) -> &'static str {
    if skips_syncs(settings) {
        "an acknowledged write is in the memory of a majority"
    } else {
        "every write is synced on a majority before it is acknowledged"
    }
}
