//! What the manuals of Redis and Valkey allow.

use std::time::Duration;

use record::transaction::Isolation;
use storefile::guarantees::{
    Allows, ClockError, Crashed, Ending, Expiry, Guarantees, Statement, restored_leader,
};

use crate::call::Reads;
use crate::store::settings::{has, switch_of, unquoted};
use crate::store::{Manual, Settings, Setup};

/// The settings that decide what a restart may lose.
pub(super) const PERSISTENCE: [&str; 5] =
    ["appendonly", "appendfsync", "no-appendfsync-on-rewrite", "save", "shutdown-on-sigterm"];

/// The pages of a manual.
struct Pages {
    replication: &'static str,
    persistence: &'static str,
    expire: &'static str,
    transactions: &'static str,
}

const REDIS: Pages = Pages {
    replication: "https://redis.io/docs/latest/operate/oss_and_stack/management/replication/",
    persistence: "https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/",
    expire: "https://redis.io/docs/latest/commands/expire/",
    transactions: "https://redis.io/topics/transactions",
};

const VALKEY: Pages = Pages {
    replication: "https://valkey.io/topics/replication/",
    persistence: "https://valkey.io/topics/persistence/",
    expire: "https://valkey.io/commands/expire/",
    transactions: "https://valkey.io/topics/transactions/",
};

/// `guarantees_of: redis`.
pub(crate) const MANUAL: Manual = Manual { size_error, ..Manual::new(|setup| of(setup, &REDIS), durability) };

/// `guarantees_of: valkey`.
pub(crate) const VALKEY_MANUAL: Manual = Manual { guarantees: |setup| of(setup, &VALKEY), ..MANUAL };

fn of(setup: &Setup<'_>, manual: &Pages) -> Guarantees {
    let settings = setup.settings;
    let loss = |after, age| Allows::LossInCrash { after, of: Crashed::Leader, age };
    let mut guarantees = Guarantees::new(
        "a write is only lost in a failover, or by a primary that restarts before it has persisted it",
        manual.persistence,
    );
    if switch_of(settings, "appendonly") != Some(true) {
        let after = if skips_last_snapshot(settings) {
            Ending::Restart
        } else {
            // A server that is stopped writes a snapshot.
            Ending::Crash
        };
        let text =
            "without `appendonly`, a primary restarts with its last snapshot, and its replicas copy that";
        guarantees.allow(loss(after, snapshot_age(settings)), text, manual.replication);
    } else {
        if !settings.contains_key("appendfsync") || has(settings, "appendfsync", "everysec") {
            // A write to the file waits that long for a sync in progress.
            let age = Some(Duration::from_secs(2));
            let text = "with `appendfsync: everysec`, a crash may lose the last second of writes";
            guarantees.allow(loss(Ending::Crash, age), text, manual.persistence);
        }
        if has(settings, "appendfsync", "no")
            || switch_of(settings, "no-appendfsync-on-rewrite") == Some(true)
        {
            let text = "with these settings, the operating system decides when writes are synced";
            guarantees.allow(loss(Ending::PowerLoss, None), text, manual.persistence);
        }
        guarantees.allowances.push(restored_leader(manual.replication));
    }
    if setup.nodes > 1 {
        let text = if waits(settings) {
            "`WAIT` does not make it strongly consistent: a failover may still lose acknowledged writes"
        } else {
            "replication is asynchronous, so a failover may lose acknowledged writes"
        };
        guarantees.allow(Allows::LossInFailover, text, manual.replication);
        let text = "a primary that is cut off goes on serving while another one is promoted";
        guarantees.allow(Allows::StaleReadsInFailover, text, manual.replication);
    }
    let text = "a primary executes each transaction as one isolated operation";
    guarantees.promise_isolation(Some(Isolation::StrictSerializable), text, manual.transactions);
    for expiry in [Expiry::Early, Expiry::Late] {
        let (text, source) = ("keys expire by the wall clock, which has to be stable", manual.expire);
        guarantees.allow_expiry(expiry, ClockError::ALL, Statement { text, source });
    }
    if setup.reads == Reads::Serializable {
        let text = "replication is asynchronous, so a replica may answer with old data";
        guarantees.allow(Allows::StaleReads, text, manual.replication);
        guarantees.strongest_read = Some(&[]);
    }
    guarantees
}

/// Whether clients send `WAIT`. An empty setting does not reach them.
fn waits(settings: &Settings) -> bool {
    settings.get("wait").is_some_and(|replicas| !replicas.is_empty())
}

/// Whether a server exits on SIGTERM without a snapshot.
fn skips_last_snapshot(settings: &Settings) -> bool {
    let flags = settings.get("shutdown-on-sigterm").map(|flags| flags.to_lowercase());
    let has_flag = |flag| flags.iter().flat_map(|flags| flags.split(' ')).any(|one| one == flag);
    has_flag("nosave") || (has(settings, "save", "") && !has_flag("save"))
}

/// How old a write can be that is in no snapshot, by the rules of `save` for which one change is enough.
fn snapshot_age(settings: &Settings) -> Option<Duration> {
    /// The time to write the snapshot.
    const SAVING: Duration = Duration::from_secs(2);
    let numbers = unquoted(settings.get("save")?).split_whitespace().map(|number| number.parse().ok());
    let numbers: Vec<u64> = numbers.collect::<Option<_>>()?;
    let seconds = numbers
        .as_chunks()
        .0
        .iter()
        .filter(|[_, changes]| *changes <= 1)
        .map(|[seconds, _]| *seconds)
        .min()?;
    Some(Duration::from_secs(seconds.min(u32::MAX.into())) + SAVING)
}

fn durability(settings: &Settings) -> &'static str {
    let appends = switch_of(settings, "appendonly") == Some(true);
    let skips_syncs =
        has(settings, "appendfsync", "no") || switch_of(settings, "no-appendfsync-on-rewrite") == Some(true);
    match (waits(settings), appends) {
        (false, false) => "an acknowledged write is in the memory of one node",
        (true, false) => "an acknowledged write is in the memory of several nodes",
        (false, true) if skips_syncs => {
            "an acknowledged write is in the memory of one node, and the operating system may decide when it is synced"
        }
        (true, true) if skips_syncs => {
            "an acknowledged write is in the memory of several nodes, and the operating system may decide when it is synced"
        }
        (_, true) if has(settings, "appendfsync", "always") => {
            "every write is synced on the primary before it is acknowledged"
        }
        (false, true) => "an acknowledged write is in the memory of one node, and on its disk a second later",
        (true, true) => {
            "an acknowledged write is in the memory of several nodes, and on their disks a second later"
        }
    }
}

fn size_error(settings: &Settings, nodes: u32) -> Option<String> {
    let replicas = record::format::count(nodes.saturating_sub(1), "replica");
    settings.iter().find_map(|(name, value)| match name.to_lowercase().as_str() {
        "wait" | "min-replicas-to-write" | "min-slaves-to-write" if value.parse::<u32>().is_ok_and(|needed| needed >= nodes) => {
            Some(format!("`{name}: {value}` can never be met by {replicas}; lower it, or add nodes"))
        }
        "masterauth" | "primaryauth" if nodes > 1 && !value.is_empty() => {
            Some(format!("the primary has no password, and refuses replicas with `{name}`; leave it out"))
        }
        "cluster-enabled" | "tls-replication" if switch_of(settings, name) == Some(true) => Some(format!(
            "`{name}: {value}` cannot work: the run starts one primary with its replicas, without TLS; leave it out"
        )),
        _ => None,
    })
}
