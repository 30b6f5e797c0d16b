//! `redis://` and `valkey://`: Redis and Valkey, over RESP2 (`resp`).
//!
//! * Only the primary takes writes; a replica refuses them, and the client tries the next node. Reads go to the primary as
//!   well, unless they are serializable.
//! * In a cluster (`cluster.rs`), each slot has its own primary.
//! * A compare-and-swap is a script, which runs without interruption.
//! * There is no index and no term: they are 0 and absent.
//! * With `?wait=N`, a write counts as acknowledged only if `WAIT` then says that N replicas have it. Otherwise its outcome
//!   is unknown, because it is not taken back.
//! * An operation goes first to the primary that the Sentinels name (`following.rs`): with `ask-sentinels` in a cluster that was started
//!   here, and in a drill whenever there are any (`sentinels.rs`).
//!
//! `?db=N` selects a database. Any other setting is one of the server's configuration file, for a local cluster: `?appendonly=yes`.

pub(super) mod cluster;
pub(super) mod connection;
mod following;
mod locks;
pub mod resp;
mod sentinels;
pub(super) mod status;
mod transactions;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hosts::security::client::Security;
use record::OutcomeKind;
use storefile::StoreFile;

use crate::call::Call;
use crate::outcome::{Answer, Disposition};
use crate::store::as_client;
use crate::target::{
    BoxFuture, ClusterView, FileLaunch, Launch, LeaderService, LockClient, LockOptions, Malformed,
    NodeStatus, Reply, Sharding, Target, TransactionClient, TransactionOptions, value_text,
};
use crate::wire::{Codec, RpcStatus};
use following::{Following, Servers};
use resp::{ReadCommand, Resp, Value};
use sentinels::Sentinels;

/// The settings that belong to clients.
const WAIT: &str = "wait";
pub(super) const DB: &str = "db";

/// The targets `redis://` and `valkey://`.
#[derive(Debug, Clone)]
pub struct Redis {
    kind: Kind,
    /// The number of replicas that must have a write before it counts as acknowledged.
    wait: Option<u32>,
    /// The number of the database.
    db: u32,
    /// Whether each operation follows `ASKING`.
    is_asking: bool,
    reads: ReadCommand,
    sentinels: Sentinels,
    /// Set if it asks them, once the cluster has its addresses.
    following: Option<Arc<Following>>,
    /// All settings, for a local cluster.
    settings: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Redis,
    Valkey,
}

impl Redis {
    /// Redis with its default settings.
    pub const REDIS: Redis = Redis::new(Kind::Redis);
    /// Valkey with its default settings.
    pub const VALKEY: Redis = Redis::new(Kind::Valkey);

    const fn new(kind: Kind) -> Redis {
        Redis {
            kind,
            wait: None,
            db: 0,
            is_asking: false,
            reads: ReadCommand::GetEx,
            sentinels: Sentinels::UNSTATED,
            following: None,
            settings: BTreeMap::new(),
        }
    }
}

impl Target for Redis {
    fn scheme(&self) -> &'static str {
        match self.kind {
            Kind::Redis => "redis",
            Kind::Valkey => "valkey",
        }
    }

    fn with_settings(&self, settings: &BTreeMap<String, String>) -> Result<Arc<dyn Target>, String> {
        Ok(Arc::new(self.configured(settings)?))
    }

    fn client_settings(&self) -> &'static [&'static str] {
        &[
            WAIT,
            DB,
            sentinels::ASK,
            sentinels::ADDRESSES,
            sentinels::USER,
            sentinels::PASSWORD,
            super::survey::HAS_ROOM,
        ]
    }

    fn for_other_store(&self) -> Option<Arc<dyn Target>> {
        Some(Arc::new(Redis { reads: ReadCommand::GetExOrGet, ..self.clone() }))
    }

    fn for_cluster(&self, cluster: &ClusterView) -> Option<Arc<dyn Target>> {
        // Only a cluster that was started here has a folder.
        if self.sentinels.are_asked != Some(true) || cluster.folder.is_none() {
            return None;
        }
        Some(Arc::new(self.following(Following::of_started(cluster))))
    }

    fn find_leader_service<'a>(
        &'a self,
        addresses: &'a [String],
        security: &'a Security,
    ) -> BoxFuture<'a, Result<LeaderService, String>> {
        Box::pin(async {
            let (addresses, security) = (addresses.to_vec(), as_client(security));
            let found = self.sentinels.find(Servers { addresses, security }).await?;
            Ok(found.within(|following| self.following(following)))
        })
    }

    fn start_client(&self, _timeout: Duration) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            match &self.following {
                Some(following) => following.start(),
                None if self.sentinels.are_asked == Some(true) => {
                    return Err("Sentinels are only asked in a drill, and in a cluster that `chaos` starts; leave out their settings".to_owned());
                }
                None => {}
            }
            Ok(())
        })
    }

    fn named_leader(&self) -> Option<&str> {
        self.following.as_ref()?.primary()
    }

    fn codec(&self, credential: Option<&str>) -> Option<Box<dyn Codec>> {
        let codec = Resp::new(credential, self.wait).in_database(self.db);
        Some(Box::new(codec.asking(self.is_asking).reading_with(self.reads)))
    }

    /// A password, or `user:password`.
    fn credential(&self, token: &str) -> (&'static str, String) {
        ("auth", token.to_owned())
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        let index = 0;
        let text = |value: Option<&[u8]>| value.map(value_text);
        let answer = match (call, Value::parse(body)?) {
            (Call::Put { .. }, Value::Simple(b"OK")) => Answer::Written { index },
            (Call::Get { .. }, Value::Bulk(value)) => Answer::Read { value: text(value), index },
            (Call::Delete { .. }, Value::Integer(deleted)) => Answer::Deleted { index, existed: deleted > 0 },
            (Call::Cas { .. }, Value::Integer(_)) => Answer::Swapped { index },
            (Call::Cas { .. }, Value::Array(found)) => match found.first() {
                Some(Value::Bulk(value)) => Answer::Mismatch { current: text(*value), index },
                _ => return Err(Malformed("the script returned something else".into())),
            },
            (_, other) => return Err(Malformed(format!("unexpected answer {other:?}"))),
        };
        Ok(Reply { answer, node: "", term: None })
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        match resp::disposition_by_code(&status.message) {
            Some(disposition) => disposition,
            None if status.message.starts_with(resp::UNKNOWN_COMMAND) => Disposition::Rejected,
            None if status.field(resp::NOT_REPLICATED).is_some() => {
                Disposition::Ambiguous(OutcomeKind::Unsure)
            }
            None => Disposition::Ambiguous(OutcomeKind::Unlabelled),
        }
    }

    fn locks(&self, address: &str, options: &LockOptions) -> Option<Box<dyn LockClient>> {
        Some(Box::new(locks::Locks::new(self, address, options)))
    }

    fn transactions(
        &self,
        address: &str,
        options: &TransactionOptions,
    ) -> Option<Box<dyn TransactionClient>> {
        Some(Box::new(transactions::Transactions::new(self, address, options)))
    }

    fn only_leaders_write(&self) -> bool {
        true
    }

    fn sharding(&self) -> Option<&dyn Sharding> {
        Some(self)
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        status::node_status(body)
    }

    fn incarnation(&self, body: &[u8]) -> Option<String> {
        status::run_id(body)
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(FileLaunch::of_client(self.file(), &self.settings, true))
    }
}

impl Redis {
    /// The same store with these settings. Fails if a value is invalid.
    fn configured(&self, settings: &BTreeMap<String, String>) -> Result<Redis, String> {
        let wait = settings.get(WAIT).map(|replicas| match replicas.parse() {
            Ok(0) | Err(_) => Err(format!("`{WAIT}={replicas}`: expected a number of replicas from 1")),
            Ok(replicas) => Ok(replicas),
        });
        let db = settings.get(DB).map_or(Ok(0), |db| {
            db.parse()
                .map_err(|_| format!("`{db}` is no database: expected a number, as in redis://host:6379/2"))
        });
        Ok(Redis {
            kind: self.kind,
            wait: wait.transpose()?,
            db: db?,
            is_asking: false,
            reads: self.reads,
            sentinels: Sentinels::of(settings)?,
            following: None,
            settings: settings.clone(),
        })
    }

    fn following(&self, following: Following) -> Redis {
        Redis { following: Some(Arc::new(following)), ..self.clone() }
    }

    /// The store file of Redis or Valkey.
    fn file(&self) -> &'static StoreFile {
        match self.kind {
            Kind::Redis => *super::FILE,
            Kind::Valkey => *super::VALKEY_FILE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(call: &Call, body: &str) -> Result<Answer, Malformed> {
        Redis::REDIS.answer(call, body.as_bytes()).map(|reply| reply.answer)
    }

    #[test]
    fn answers_are_decoded() {
        let index = 0;
        let get = Call::Get { key: "k".into() };
        let cas = Call::Cas { key: "k".into(), expected: None, value: "v".into() };
        let read = |value: Option<&str>| Answer::Read { value: value.map(str::to_owned), index };
        assert_eq!(answer(&get, "$2\r\nab\r\n"), Ok(read(Some("ab"))));
        assert_eq!(answer(&get, "$-1\r\n"), Ok(read(None)));
        assert!(answer(&get, "+OK\r\n").is_err());
        assert_eq!(answer(&cas, ":1\r\n"), Ok(Answer::Swapped { index }));
        let mismatch =
            |current: Option<&str>| Answer::Mismatch { current: current.map(str::to_owned), index };
        assert_eq!(answer(&cas, "*1\r\n$1\r\nx\r\n"), Ok(mismatch(Some("x"))));
        assert_eq!(answer(&cas, "*1\r\n$-1\r\n"), Ok(mismatch(None)));
        let delete = Call::Delete { key: "k".into() };
        let deleted = Answer::Deleted { index, existed: true };
        assert_eq!(answer(&delete, ":1\r\n"), Ok(deleted));
    }

    #[test]
    fn only_errors_before_the_execution_are_certain() {
        let of = |message: &str| Redis::REDIS.disposition(&RpcStatus::of_store(message));
        let replica = "READONLY You can't write against a read only replica.";
        assert_eq!(of(replica), Disposition::Redirect);
        let unconfirmed =
            Redis::REDIS.disposition(&resp::not_replicated("only 0 of 1 replica confirmed the write"));
        assert_eq!(unconfirmed, Disposition::Ambiguous(OutcomeKind::Unsure));
        assert_eq!(of("NOREPLICAS Not enough good replicas to write."), Disposition::Elsewhere);
        assert_eq!(
            of("UNBLOCKED force unblock from blocking operation"),
            Disposition::Ambiguous(OutcomeKind::Unsure)
        );
        assert_eq!(of("ERR something else"), Disposition::Ambiguous(OutcomeKind::Unlabelled));
    }

    #[test]
    fn a_primary_and_its_replicas_name_the_same_leader() {
        let info = |text: &str| Redis::REDIS.probed(format!("${}\r\n{text}\r\n", text.len()).as_bytes());
        let primary =
            info("redis_version:7.0.15\r\nrun_id:aaaaaaaaaa\r\nrole:master\r\nmaster_replid:cccccccccc");
        let primary = primary.unwrap();
        assert_eq!((&*primary.node, &*primary.leader), ("cccccccc", "cccccccc"));
        assert_eq!(primary.software, "Redis 7.0.15");
        let replica = "run_id:bbbbbbbbbb\r\nrole:slave\r\nmaster_link_status:up\r\nmaster_replid:cccccccccc";
        let connected = info(replica).unwrap();
        assert_eq!((&*connected.node, &*connected.leader), ("bbbbbbbb", "cccccccc"));
        assert_eq!(info(&replica.replace(":up", ":down")).unwrap().leader, "");
    }

    #[test]
    fn a_primary_that_becomes_a_replica_has_not_restarted() {
        let incarnation = |run: &str, role: &str| {
            let text = format!("run_id:{run}\r\nrole:{role}\r\nmaster_replid:cccccccccc");
            Redis::REDIS.incarnation(format!("${}\r\n{text}\r\n", text.len()).as_bytes()).unwrap()
        };
        assert_eq!(incarnation("a", "master"), incarnation("a", "slave"));
        assert_ne!(incarnation("a", "master"), incarnation("b", "master"));
    }

    #[test]
    fn settings_are_those_of_the_client_or_of_the_server() {
        let with = |name: &str, value: &str| {
            let settings = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            Redis::REDIS.with_settings(&settings)
        };
        assert!(with("wait", "1").is_ok() && with("appendonly", "yes").is_ok());
        for wrong in ["0", "all", "-1"] {
            assert!(with("wait", wrong).unwrap_err().contains("from 1"), "{wrong}");
        }
    }
}
