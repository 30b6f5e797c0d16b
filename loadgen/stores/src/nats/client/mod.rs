//! `nats://`: the key-value store of NATS JetStream, in the bucket `whitewater`.
//!
//! * The bucket is a stream, which keeps the last message of each key. The index of an answer is a sequence of the stream.
//! * The bucket is created by the first status or operation that misses it. One that exists is used as it is.
//! * Every node passes requests on to the leader of the stream, so there are no redirects. Serializable reads are answered
//!   by any replica, not necessarily by the node that was asked.
//! * A compare-and-swap reads the key, compares, and writes on condition that nothing was written since; a deletion does so
//!   to learn whether the key existed. If the leader is lost in between, the outcome is unknown.
//! * nats-server 2.9.10 accepts several conditional writes that expect the same sequence, so swaps overwrite each other
//!   (<https://github.com/nats-io/nats-server/issues/4320>); 2.15.1 does not.
//! * The TLS handshake begins at once. A server without `handshake_first` sends its `INFO` before it answers that.
//!
//! `?replicas=N` sets the replicas of a new bucket: three by default, or one if the server has no cluster. Any other
//! setting belongs to the block `jetstream` of the servers' configuration, for a local cluster:
//! `?sync_interval=always`.

pub(super) mod account;
mod codec;
pub(super) mod connection;
mod entry;
mod greeting;
mod jetstream;
mod message;
mod nkey;

use std::collections::BTreeMap;
use std::sync::Arc;

use record::OutcomeKind;

use crate::call::Call;
use crate::outcome::{Answer, Disposition, Obstacle};
use crate::store::REMOVING;
use crate::target::{FileLaunch, Launch, Malformed, NodeStatus, Reply, Target, value_text};
use crate::wire::{Codec, RpcStatus};
use entry::Entry;

/// The setting that belongs to clients.
const REPLICAS: &str = "replicas";
/// Most replicas that a stream can have.
const REPLICAS_MAX: u8 = 5;

/// The target `nats://`.
#[derive(Debug, Clone, Default)]
pub struct Nats {
    /// The number of replicas of a new bucket.
    replicas: Option<u8>,
    /// Whether a deletion purges its key, instead of leaving a marker.
    purges: bool,
    /// All settings, for a local cluster.
    settings: BTreeMap<String, String>,
}

impl Target for Nats {
    fn scheme(&self) -> &'static str {
        "nats"
    }

    fn with_settings(&self, settings: &BTreeMap<String, String>) -> Result<Arc<dyn Target>, String> {
        let replicas = settings.get(REPLICAS).map(|given| match given.parse() {
            Ok(replicas @ 1..=REPLICAS_MAX) => Ok(replicas),
            _ => Err(format!("`{REPLICAS}={given}`: expected a number from 1 to {REPLICAS_MAX}")),
        });
        let mut settings = settings.clone();
        let purges = settings.remove(REMOVING.0).is_some_and(|value| value == REMOVING.1);
        super::FILE.settings_with(&settings)?;
        Ok(Arc::new(Nats { replicas: replicas.transpose()?, purges, settings }))
    }

    fn client_settings(&self) -> &'static [&'static str] {
        &[REPLICAS, REMOVING.0]
    }

    fn codec(&self, credential: Option<&str>) -> Option<Box<dyn Codec>> {
        Some(Box::new(codec::Nats::new(credential, self.replicas).purging(self.purges)))
    }

    /// A token, `user:password`, or an NKey.
    fn credential(&self, token: &str) -> (&'static str, String) {
        ("auth", token.to_owned())
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        let Entry { written, sequence: index, value } = Entry::decode(body)?;
        let existed = value.is_some();
        let value = value.map(value_text);
        let answer = match (call, written) {
            (Call::Put { .. }, true) => Answer::Written { index },
            (Call::Get { .. }, false) => Answer::Read { value, index },
            (Call::Delete { .. }, true) => Answer::Deleted { index, existed },
            (Call::Cas { .. }, true) => Answer::Swapped { index },
            (Call::Cas { .. }, false) => Answer::Mismatch { current: value, index },
            _ => return Err(Malformed("the answer belongs to another operation".into())),
        };
        Ok(Reply { answer, node: "", term: None })
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        match status.field(codec::NOT_EXECUTED) {
            Some(codec::UNDELIVERED) => Disposition::Elsewhere,
            Some(codec::BUSY) => Disposition::Again,
            Some(codec::FORBIDDEN) => Disposition::Rejected,
            _ => Disposition::Ambiguous(OutcomeKind::Unlabelled),
        }
    }

    fn obstacle(&self, status: &RpcStatus) -> Obstacle {
        match status.field(codec::NOT_EXECUTED) {
            Some(codec::BUSY) => Obstacle::Conflict,
            _ => Obstacle::Overload,
        }
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        let text = String::from_utf8_lossy(body);
        let mut lines = text.lines().map(str::to_owned);
        match (lines.next(), lines.next(), lines.next()) {
            (Some(node), Some(leader), Some(version)) => {
                Ok(NodeStatus { node, leader, software: format!("NATS {version}") })
            }
            _ => Err(Malformed("the status is incomplete".into())),
        }
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(FileLaunch::of_client(*super::FILE, &self.settings, true))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_ambiguous_unless_the_write_was_certainly_not_executed() {
        let error = || RpcStatus::of_store("no space left on device (10077)");
        let of = |why| Nats::default().disposition(&error().with_field(codec::NOT_EXECUTED, why));
        assert_eq!(of(codec::UNDELIVERED), Disposition::Elsewhere);
        assert_eq!(of(codec::BUSY), Disposition::Again);
        let ambiguous = Disposition::Ambiguous(OutcomeKind::Unlabelled);
        assert_eq!(Nats::default().disposition(&error()), ambiguous);
    }

    #[test]
    fn answers_are_decoded() {
        let get = Call::Get { key: "k".into() };
        let put = Call::Put { key: "k".into(), value: "v".into() };
        let read = Entry { written: false, sequence: 7, value: Some(b"v".to_vec()) };
        let answer = |call, body: &[u8]| Nats::default().answer(call, body).map(|reply| reply.answer);
        let expected = Answer::Read { value: Some("v".into()), index: 7 };
        assert_eq!(answer(&get, &read.encode()), Ok(expected));
        assert!(answer(&put, &read.encode()).is_err());
        assert!(answer(&get, b"").is_err());
    }

    #[test]
    fn a_status_has_three_lines() {
        let electing = Nats::default().probed(b"n1\n\n2.9.10").unwrap();
        assert_eq!((&*electing.node, &*electing.leader), ("n1", ""));
        assert_eq!(electing.software, "NATS 2.9.10");
        assert!(Nats::default().probed(b"n1\n").is_err());
    }

    #[test]
    fn settings_are_those_of_the_client_or_of_the_servers() {
        let with = |name: &str, value: &str| {
            let settings = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            Nats::default().with_settings(&settings)
        };
        assert!(with("replicas", "5").is_ok() && with("sync_interval", "always").is_ok());
        for (name, value, expected) in [
            ("replicas", "0", "from 1 to 5"),
            ("replicas", "many", "from 1 to 5"),
            ("store_dir", "/", "cannot be set"),
        ] {
            let error = with(name, value).unwrap_err();
            assert!(error.contains(expected), "{name}={value}: {error}");
        }
    }
}
