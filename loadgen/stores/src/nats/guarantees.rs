//! What the manual of NATS guarantees.

use std::time::Duration;

use super::{ALWAYS, SYNC_INTERVAL, replicas};
use crate::call::Reads;
use crate::store::{Allows, Crashed, POWER_LOSS, Promise, Setup, Statement, settings};

const MANUAL: &str = "https://docs.nats.io/nats-concepts/jetstream";
const SYNC_INTERVAL_DEFAULT: Duration = Duration::from_secs(120);

pub(super) fn of(setup: &Setup<'_>) -> Promise {
    let mut promise = Promise::new(
        "writes are linearizable, and survive the restart of servers",
        MANUAL,
    );
    let words = "a read may miss the latest writes: it does not guarantee read-your-writes";
    promise.allow(Allows::StaleReads, words, MANUAL);
    // Other reads are answered by any replica, whichever server is asked.
    promise.monotonic_reads = (setup.reads == Reads::Linearizable).then_some(Statement {
        words: "it guarantees monotonic reads",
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
        let words = "it syncs once per `sync_interval`, so servers that lose power together may lose acknowledged writes";
        promise.allow(allows, words, MANUAL);
    }
    promise.replicas = Some(replicas(setup.settings, setup.nodes) as usize);
    promise
}
