//! The answers with which a store says that it has no room: in its memory, on its disk, or under a quota.
//!
//! The owner of a running cluster gets the same answers then. They are known by their words, so that those which the HTTP client or the client
//! program of a store file passes on count too.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use proto::metadata;
use storefile::Claim;

use crate::wire::RpcStatus;

/// In lower case.
const PHRASES: [&str; 15] = [
    // The system, whose errors most stores pass on.
    "no space left",
    "quota exceeded",
    "out of memory",
    // Redis, etcd, and ZooKeeper.
    "oom command not allowed",
    "database space exceeded",
    "quotaexceeded",
    // NATS: a server, an account, and a stream.
    "insufficient resources",
    "resource limits exceeded",
    "maximum bytes exceeded",
    "maximum messages exceeded",
    // SQL.
    "out of shared memory",
    "disk full",
    "' is full",
    // Insufficient Storage (RFC 4918, section 11.5).
    "http 507",
    "insufficient storage",
];

/// SQL servers translate their messages. PostgreSQL: `disk_full` and `out_of_memory`; MariaDB: `ER_DISK_FULL` and `ER_RECORD_FILE_FULL`.
const SQL_CODES: [&str; 4] = ["53100", "53200", "1021", "1114"];

fn says_no_room(error: &RpcStatus) -> bool {
    // The last lines of a client program that has crashed are not those of the store.
    if matches!(Claim::of(&error.message), Some((Claim::BrokenClient, _))) {
        return false;
    }
    let words = error.message.to_ascii_lowercase();
    PHRASES.iter().any(|phrase| words.contains(phrase))
        || error.field("code").is_some_and(|code| SQL_CODES.contains(&code))
        || error.field(metadata::REASON) == Some(metadata::DISK_FULL)
}

/// Hears the errors of all clients of a cluster, and rings at the first that says that there is no room. Clones share it. The default never
/// rings.
#[derive(Clone, Default)]
pub struct RoomAlarm(Option<Arc<Armed>>);

struct Armed {
    has_rung: AtomicBool,
    ring: Box<dyn Fn(&str) + Send + Sync>,
}

impl RoomAlarm {
    /// `ring` is called once at most, with the words of the store.
    pub fn new(ring: impl Fn(&str) + Send + Sync + 'static) -> RoomAlarm {
        RoomAlarm(Some(Arc::new(Armed { has_rung: AtomicBool::new(false), ring: Box::new(ring) })))
    }

    pub fn hear(&self, error: &RpcStatus) {
        if let Some(armed) = &self.0
            && says_no_room(error)
            && !armed.has_rung.swap(true, Ordering::Relaxed)
        {
            (armed.ring)(&error.message);
        }
    }

    pub fn has_rung(&self) -> bool {
        self.0.as_ref().is_some_and(|armed| armed.has_rung.load(Ordering::Relaxed))
    }
}

impl fmt::Debug for RoomAlarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RoomAlarm").field("has_rung", &self.has_rung()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_lack_of_room_is_told_from_other_errors() {
        let plain = RpcStatus::of_store;
        for error in [
            plain("OOM command not allowed when used memory > 'maxmemory'."),
            plain("MISCONF Errors writing to the AOF file: No space left on device"),
            plain("etcdserver: mvcc: database space exceeded"),
            plain("insufficient resources (10023)"),
            plain("resource limits exceeded for account (10002)"),
            plain("maximum bytes exceeded (10077)"),
            plain("QUOTAEXCEEDED"),
            plain("could not extend file \"base/5/1\": Disk quota exceeded"),
            plain("The table 'whitewater' is full"),
            plain("konnte Datei nicht erweitern").with_field("code", "53100"),
            plain("in any words").with_field(metadata::REASON, metadata::DISK_FULL),
            RpcStatus::of_store(Claim::NoRule.error("HTTP 507")),
        ] {
            assert!(says_no_room(&error), "{error:?}");
        }
        for error in [
            plain("etcdserver: too many requests"),
            plain("the queue is full"),
            plain("insufficient privilege").with_field("code", "42501"),
            plain("sorry, too many clients already").with_field("code", "53300"),
            RpcStatus::of_store(Claim::BrokenClient.error("fatal error: runtime: out of memory")),
        ] {
            assert!(!says_no_room(&error), "{error:?}");
        }
    }

    #[test]
    fn the_alarm_rings_once() {
        let (sender, rings) = mpsc::channel();
        let alarm = RoomAlarm::new(move |words| drop(sender.send(words.to_owned())));
        for (words, has_rung) in [("BUSY", false), ("disk full", true), ("no space left", true)] {
            alarm.hear(&RpcStatus::of_store(words));
            assert_eq!(alarm.has_rung(), has_rung, "{words}");
        }
        assert_eq!(Vec::from_iter(rings.try_iter()), ["disk full"]);
    }
}
