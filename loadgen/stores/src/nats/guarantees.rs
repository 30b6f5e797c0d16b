//! What the manual of NATS guarantees.

use std::time::Duration;

use super::{ALWAYS, SYNC_INTERVAL, replicas};
use crate::call::Reads;
use crate::store::{Allows, Crashed, Guarantees, POWER_LOSS, Setup, Statement, settings};

const MANUAL: &str = "https://docs.nats.io/nats-concepts/jetstream";
const SYNC_INTERVAL_DEFAULT: Duration = Duration::from_secs(120);

pub(super) fn of(setup: &Setup<'_>) -> Guarantees {
    let mut guarantees = Guarantees::new(
        "writes are linearizable, and survive the restart of servers",
        MANUAL,
    );
    let text = "a read may miss the latest writes: it does not guarantee read-your-writes";
    guarantees.allow(Allows::StaleReads, text, MANUAL);
    // Other reads are answered by any replica, whichever server is asked.
    guarantees.monotonic_reads = (setup.reads == Reads::Linearizable).then_some(Statement {
        text: "it guarantees monotonic reads",
        source: MANUAL,
    });
    if !settings::has(setup.settings, SYNC_INTERVAL, ALWAYS) {
        let interval = setup
            .settings
            .get(SYNC_INTERVAL)
            .and_then(|given| settings::duration(given));
        let allows = Allows::LossInCrash {
            faults: POWER_LOSS,
            of: Crashed::Majority,
            age: Some(interval.unwrap_or(SYNC_INTERVAL_DEFAULT)),
        };
        let text = "it syncs once per `sync_interval`, so servers that lose power together may lose acknowledged writes";
        guarantees.allow(allows, text, MANUAL);
    }
    guarantees.replicas = Some(replicas(setup.settings, setup.nodes) as usize);
    guarantees
}
