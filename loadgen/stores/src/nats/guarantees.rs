//! What the manual of NATS guarantees.

use std::time::Duration;

use storefile::guarantees::{Allows, Crashed, Ending, Guarantees, Statement};

use super::{ALWAYS, SYNC_INTERVAL};
use crate::call::Reads;
use crate::store::{Manual, Settings, Setup, settings};

const PAGE: &str = "https://docs.nats.io/nats-concepts/jetstream";
const SYNC_INTERVAL_DEFAULT: Duration = Duration::from_secs(120);

/// `guarantees_of: nats`.
pub(crate) const MANUAL: Manual = Manual { usual_name, size_error, ..Manual::new(of, durability) };

fn of(setup: &Setup<'_>) -> Guarantees {
    let mut guarantees = Guarantees::new("writes are linearizable, and survive the restart of servers", PAGE);
    let text = "a read may miss the latest writes: it does not guarantee read-your-writes";
    guarantees.allow(Allows::StaleReads, text, PAGE);
    // Other reads are answered by any replica, whichever server is asked.
    guarantees.monotonic_reads = (setup.reads == Reads::Linearizable)
        .then_some(Statement { text: "it guarantees monotonic reads", source: PAGE });
    if !settings::has(setup.settings, SYNC_INTERVAL, ALWAYS) {
        let interval = setup.settings.get(SYNC_INTERVAL).and_then(|given| settings::duration(given));
        let allows = Allows::LossInCrash {
            after: Ending::PowerLoss,
            of: Crashed::Majority,
            age: Some(interval.unwrap_or(SYNC_INTERVAL_DEFAULT)),
        };
        let text = "it syncs once per `sync_interval`, so servers that lose power together may lose acknowledged writes";
        guarantees.allow(allows, text, PAGE);
    }
    guarantees.replicas = Some(replicas(setup.settings, setup.nodes) as usize);
    guarantees
}

/// The bucket may have fewer replicas than the cluster has nodes.
fn durability(settings: &Settings) -> &'static str {
    match settings.get(SYNC_INTERVAL) {
        Some(_) if settings::has(settings, SYNC_INTERVAL, ALWAYS) => {
            "every write is synced on a majority of the bucket's replicas before it is acknowledged"
        }
        Some(_) => {
            "an acknowledged write is in the memory of a majority of the bucket's replicas, and on their disks within `sync_interval`"
        }
        None => {
            "an acknowledged write is in the memory of a majority of the bucket's replicas, and on their disks within two minutes"
        }
    }
}

fn usual_name(name: &str) -> String {
    match name.to_lowercase().as_str() {
        "sync" => SYNC_INTERVAL.to_owned(),
        name => name.to_owned(),
    }
}

fn size_error(settings: &Settings, nodes: u32) -> Option<String> {
    let replicas = replicas(settings, nodes);
    (replicas > nodes).then(|| {
        format!("the bucket has {replicas} replicas, each on a server of its own; add nodes, or set `replicas: {nodes}` under `with`")
    })
}

/// The number of servers that hold the bucket.
fn replicas(settings: &Settings, nodes: u32) -> u32 {
    let given = settings.get("replicas").and_then(|given| given.parse().ok());
    given.unwrap_or(if nodes == 1 { 1 } else { 3 })
}
