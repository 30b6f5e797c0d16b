//! Which store a scheme means.

use std::sync::Arc;

use crate::store::dialect::{Dialect, Login};
use crate::target::Target;
use crate::{builtin, targets};

/// The URL syntax of the reference store, with the default port of `server ctl`.
const REFERENCE_STORE: Dialect = Dialect { default_port: Some(50051), ..Dialect::PLAIN };

/// The store of a target without a scheme.
pub(super) const DEFAULT: &str = "raft";

pub(super) struct Scheme {
    pub(super) target: Arc<dyn Target>,
    pub(super) dialect: &'static Dialect,
    pub(super) has_tls: bool,
}

pub(super) fn find(given: &str) -> Option<Scheme> {
    let given = given.to_ascii_lowercase();
    if advice(&given).is_some() {
        return None;
    }
    let name = match given.strip_prefix("jdbc:") {
        // As in `jdbc:mariadb:sequential://`. Here, --route chooses among the nodes.
        Some(driver) => driver.trim_end_matches(":sequential").trim_end_matches(":loadbalance"),
        None => given.as_str(),
    };
    // SQLAlchemy names its driver, as in `postgresql+psycopg://`.
    let (name, has_driver) = match name.split_once('+') {
        Some((name, _)) => (name, true),
        None => (name, false),
    };
    targets().into_iter().find_map(|target| {
        let dialect = dialect_of(target.scheme());
        let has_tls = dialect.tls_schemes.contains(&name);
        let is_named = has_tls || target.scheme() == name || dialect.schemes.contains(&name);
        (is_named && (!has_driver || dialect.login == Login::UserFirst)).then_some(Scheme {
            target,
            dialect,
            has_tls,
        })
    })
}

fn dialect_of(name: &str) -> &'static Dialect {
    match builtin::named(name) {
        Some(store) => store.dialect,
        None if name == DEFAULT => &REFERENCE_STORE,
        None => &Dialect::PLAIN,
    }
}

/// What to write instead of a scheme that the tools of a known store take.
pub(super) fn advice(given: &str) -> Option<&'static str> {
    let given = given.to_ascii_lowercase();
    if given.contains("sentinel") {
        Some(
            "list the primary and its replicas, as in redis://a:6379,b:6379: the client finds the primary, and a drill their Sentinels",
        )
    } else if given.contains("unix") || given.contains("socket") {
        Some("Unix sockets are not supported: name the host and its TCP port")
    } else if given.ends_with("srv") {
        Some("SRV records are not looked up: list the nodes")
    } else if given == "ws" || given == "wss" {
        Some("WebSocket is not supported: for NATS, name the port for clients, as in nats://host:4222")
    } else {
        None
    }
}

/// The schemes of all targets, for messages.
pub fn schemes() -> String {
    let schemes: Vec<_> = targets().iter().map(|target| format!("{}://", target.scheme())).collect();
    schemes.join(", ")
}
