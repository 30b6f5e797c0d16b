//! `zookeeper://`: ZooKeeper 3.5 or later, over its own protocol (`message.rs`).
//!
//! * **Reads** are plain ones by default: a node answers with what it has. ZooKeeper guarantees that one connection never
//!   sees older data than before, but a write that another client made, and that was acknowledged, may still be missing.
//! * With `?sync=true`, a linearizable read is preceded by `sync`: a follower first catches up with its leader. No majority
//!   is asked, and the leader waits for nothing, so a read may still be old.
//! * With `?sync=quorum`, it is preceded by a write that is always refused. The refusal is committed like any write, so the
//!   read after it is linearizable.
//! * **Writes** are linearizable, and so is the answer of a compare-and-swap or deletion that changes nothing.
//! * A deleted key remains as a znode without data. ZooKeeper counts the versions of a new znode from 0 again, so a
//!   compare-and-swap could otherwise replace the value of a znode that was deleted and created in the meantime.
//!   `?delete=remove` removes the znode, and is only for the cleanup after a run.
//! * The index of an answer is a zxid: that of the key's last change if a value was found, otherwise the last one that the
//!   node has processed. The term is the epoch of the leader.
//! * All nodes accept all operations. A value may have almost 1 MiB (`jute.maxbuffer`); a node closes the connection on
//!   which it receives a longer one.
//!
//! `?chroot=a/b` keeps the keys below `/a/b`, which is created if it is missing. Any other setting is one of the server's configuration
//! file, for a local cluster: `?forceSync=no`.

mod errors;
mod message;
mod operation;
mod session;
mod srvr;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::call::Call;
use crate::outcome::{Answer, Disposition};
use crate::store::REMOVING;
use crate::target::{FileLaunch, Launch, Malformed, NodeStatus, Reply, Target, value_text};
use crate::wire::{Codec, RpcStatus};
use session::{BeforeRead, Response, Session};

/// The settings that belong to clients.
const SYNC: &str = "sync";
pub(super) const CHROOT: &str = "chroot";

/// The target `zookeeper://`.
#[derive(Debug, Clone, Default)]
pub struct Zookeeper {
    before_read: BeforeRead,
    /// Empty, or an absolute path.
    chroot: String,
    /// All settings, for a local cluster.
    settings: BTreeMap<String, String>,
}

impl Target for Zookeeper {
    fn scheme(&self) -> &'static str {
        "zookeeper"
    }

    fn with_settings(&self, settings: &BTreeMap<String, String>) -> Result<Arc<dyn Target>, String> {
        let before_read = match settings.get(SYNC).map(String::as_str) {
            None | Some("false") => BeforeRead::Nothing,
            Some("true") => BeforeRead::Sync,
            Some("quorum") => BeforeRead::RefusedWrite,
            Some(other) => return Err(format!("`{SYNC}={other}`: expected true, false or quorum")),
        };
        Ok(Arc::new(Zookeeper {
            before_read,
            chroot: settings.get(CHROOT).map(|path| chroot(path)).transpose()?.unwrap_or_default(),
            settings: settings.clone(),
        }))
    }

    fn client_settings(&self) -> &'static [&'static str] {
        &[SYNC, CHROOT, REMOVING.0]
    }

    fn codec(&self, credential: Option<&str>) -> Option<Box<dyn Codec>> {
        Some(Box::new(
            Session::new(credential, self.before_read)
                .below(&self.chroot)
                .removing(self.settings.get(REMOVING.0).is_some_and(|value| value == REMOVING.1)),
        ))
    }

    /// `user:password`, for the scheme `digest`.
    fn credential(&self, token: &str) -> (&'static str, String) {
        ("digest", token.to_owned())
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        let Response { is_write, value, index, term } = Response::parse(body)?;
        let value = value.map(value_text);
        let answer = match (call, is_write) {
            (Call::Put { .. }, true) => Answer::Written { index },
            (Call::Get { .. }, false) => Answer::Read { value, index },
            (Call::Cas { .. }, true) => Answer::Swapped { index },
            (Call::Cas { .. }, false) => Answer::Mismatch { current: value, index },
            (Call::Delete { .. }, existed) => Answer::Deleted { index, existed },
            (Call::Put { .. }, false) | (Call::Get { .. }, true) | (Call::Scan { .. }, _) => {
                return Err(Malformed("this is the answer to another operation".into()));
            }
        };
        Ok(Reply { answer, node: "", term: Some(term) })
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        errors::disposition(&status.message)
    }

    /// A node knows its own number. Whether it leads, and its version, are only in the answer to `srvr`, which may be
    /// missing. A follower does not say whom it follows.
    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        let (server, text) = body.split_first().ok_or_else(|| Malformed("the status is empty".into()))?;
        let about = srvr::About::read(text);
        let node = server.to_string();
        Ok(NodeStatus {
            leader: if about.leads { node.clone() } else { String::new() },
            node,
            software: match about.version {
                Some(version) => format!("ZooKeeper {version}"),
                None => "ZooKeeper".to_owned(),
            },
        })
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        // A node opens sessions only while there is a leader, but does not name it.
        Some(FileLaunch::of_client(*super::FILE, &self.settings, false))
    }
}

/// The epoch of the last change that a node has applied, from its status.
pub(super) fn epoch(status: &[u8]) -> Option<u64> {
    let text = String::from_utf8_lossy(status);
    let zxid = text.lines().find_map(|line| line.strip_prefix("Zxid: 0x"))?;
    Some(u64::from_str_radix(zxid, 16).ok()? >> 32)
}

fn chroot(given: &str) -> Result<String, String> {
    let path = given.strip_prefix('/').unwrap_or(given);
    match path.split('/').find(|name| ["", ".", ".."].contains(name)) {
        _ if path.is_empty() => Ok(String::new()),
        Some(name) => Err(format!("`/{path}` is no path of ZooKeeper: a node cannot be named {name:?}")),
        None => Ok(format!("/{path}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_named_even_if_it_refuses_four_letter_words() {
        let status = |text: &str| {
            let body = [&[3], text.as_bytes()].concat();
            Zookeeper::default().probed(&body).unwrap()
        };
        let node_status = |leader: &str, software: &str| NodeStatus {
            node: "3".into(),
            leader: leader.into(),
            software: software.into(),
        };
        let about = |mode: &str| format!("Zookeeper version: 3.8.0-5a02, built on 2022\nMode: {mode}\n");
        assert_eq!(status(&about("leader")), node_status("3", "ZooKeeper 3.8.0"));
        assert_eq!(status(&about("follower")), node_status("", "ZooKeeper 3.8.0"));
        let refused = "srvr is not executed because it is not in the whitelist.\n";
        assert_eq!(status(refused), node_status("", "ZooKeeper"));
        assert_eq!(status(""), node_status("", "ZooKeeper"));
        assert!(Zookeeper::default().probed(b"").is_err());
    }

    #[test]
    fn settings_are_those_of_the_client_or_of_the_server() {
        let with = |name: &str, value: &str| {
            let settings = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            Zookeeper::default().with_settings(&settings)
        };
        assert!(with("sync", "true").is_ok() && with("forceSync", "no").is_ok());
        assert!(with("sync", "quorum").is_ok());
        assert!(with("sync", "yes").unwrap_err().contains("true, false or quorum"));
    }
}
