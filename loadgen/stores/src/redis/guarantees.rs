//! What the manuals of Redis and Valkey allow.

use std::time::Duration;

use crate::call::Reads;
use crate::store::guarantees::{CRASHES, restored_leader};
use crate::store::settings::{has, switch_of, unquoted};
use crate::store::{Allows, Crashed, POWER_LOSS, Promise, Settings, Setup};

/// The settings that decide what a restart may lose.
pub(super) const PERSISTENCE: [&str; 5] = [
    "appendonly",
    "appendfsync",
    "no-appendfsync-on-rewrite",
    "save",
    "shutdown-on-sigterm",
];

/// The pages of a manual.
pub(super) struct Manual {
    replication: &'static str,
    persistence: &'static str,
}

pub(super) const REDIS: Manual = Manual {
    replication: "https://redis.io/docs/latest/operate/oss_and_stack/management/replication/",
    persistence: "https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/",
};

pub(super) const VALKEY: Manual = Manual {
    replication: "https://valkey.io/topics/replication/",
    persistence: "https://valkey.io/topics/persistence/",
};

pub(super) fn of(setup: &Setup<'_>, manual: &Manual) -> Promise {
    let settings = setup.settings;
    let loss = |faults, age| Allows::LossInCrash {
        faults,
        of: Crashed::Leader,
        age,
    };
    let mut promise = Promise::new(
        "a write is only lost in a failover, or by a primary that restarts before it has persisted it",
        manual.persistence,
    );
    if switch_of(settings, "appendonly") != Some(true) {
        let faults = match skips_last_snapshot(settings) {
            true => &["kill", "power-loss", "backup-restore", "stop"][..],
            // A server that is stopped writes a snapshot.
            false => &["kill", "power-loss", "backup-restore"],
        };
        let words =
            "without `appendonly`, a primary restarts with its last snapshot, and its replicas copy that";
        promise.allow(loss(faults, snapshot_age(settings)), words, manual.replication);
    } else {
        if !settings.contains_key("appendfsync") || has(settings, "appendfsync", "everysec") {
            // A write to the file waits that long for a sync in progress.
            let age = Some(Duration::from_secs(2));
            let words = "with `appendfsync: everysec`, a crash may lose the last second of writes";
            promise.allow(loss(CRASHES, age), words, manual.persistence);
        }
        if has(settings, "appendfsync", "no")
            || switch_of(settings, "no-appendfsync-on-rewrite") == Some(true)
        {
            let words = "with these settings, the operating system decides when writes are synced";
            promise.allow(loss(POWER_LOSS, None), words, manual.persistence);
        }
        promise.allowances.push(restored_leader(manual.replication));
    }
    if setup.nodes > 1 {
        let words = match settings.contains_key("wait") {
            true => {
                "`WAIT` does not make it strongly consistent: a failover may still lose acknowledged writes"
            }
            false => "replication is asynchronous, so a failover may lose acknowledged writes",
        };
        promise.allow(Allows::LossInFailover, words, manual.replication);
        let words = "a primary that is cut off goes on serving while another one is promoted";
        promise.allow(Allows::StaleReadsInFailover, words, manual.replication);
    }
    if setup.reads == Reads::Serializable {
        let words = "replication is asynchronous, so a replica may answer with old data";
        promise.allow(Allows::StaleReads, words, manual.replication);
        promise.strongest_read = Some(&[]);
    }
    promise
}

/// Whether a server exits on SIGTERM without a snapshot.
fn skips_last_snapshot(settings: &Settings) -> bool {
    let flags = settings
        .get("shutdown-on-sigterm")
        .map(|flags| flags.to_lowercase());
    let has_flag = |flag| {
        flags
            .iter()
            .flat_map(|flags| flags.split(' '))
            .any(|one| one == flag)
    };
    has_flag("nosave") || (has(settings, "save", "") && !has_flag("save"))
}

/// How old a write can be that is in no snapshot, by the rules of `save` for which one change is enough.
fn snapshot_age(settings: &Settings) -> Option<Duration> {
    /// To write the snapshot.
    const SAVING: Duration = Duration::from_secs(2);
    let numbers = unquoted(settings.get("save")?)
        .split_whitespace()
        .map(|number| number.parse().ok());
    let numbers: Vec<u64> = numbers.collect::<Option<_>>()?;
    let seconds = numbers
        .chunks_exact(2)
        .filter(|rule| rule[1] <= 1)
        .map(|rule| rule[0])
        .min()?;
    Some(Duration::from_secs(seconds.min(u32::MAX.into())) + SAVING)
}
