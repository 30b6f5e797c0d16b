//! Internal: the stores that `loadgen` and `chaos` know.
//!
//! A store is a store file, and [`declared`] starts its nodes, whoever wrote it. The built-in stores are such files, compiled in;
//! [`builtin`] lists them. Each has a directory, with the parts in Rust that its file selects by name, as any other file can:
//!
//! | file | what it holds | selected by |
//! |---|---|---|
//! | `store.yaml` | its ports, settings, files and commands | |
//! | `client` | its protocol: a [`Target`], with a [`wire::Codec`] unless it speaks gRPC | `client: { builtin: NAME }` |
//! | `mod` | the `Dialect` of its URLs, for [`endpoints`] | |
//! | `mod`, `observe` | probes and samples of nodes, whether the cluster has settled, the settings in force | `observer: NAME` |
//! | `guarantees` | what its manual guarantees, where that has to be computed from settings | `guarantees_of: NAME` |
//!
//! | | how a node is observed |
//! |---|---|
//! | `raft` | `StateService` (`proto/state.proto`): the complete state, including the log |
//! | `etcd` | its Raft state (`/debug/vars`), revision and `HashKV` |
//! | `redis`, `valkey` | `INFO replication`, and a digest of the data |
//! | `nats` | the leader and the size of the stream behind the bucket (`/jsz`) |
//! | `galera` | `wsrep_last_committed`, and a digest of the data |
//! | `zookeeper` | `srvr`, and its own digests (`hash`) |
//! | `postgres` | Patroni's REST interface: role, timeline and position in the write-ahead log |
//! | `command` | `GetClusterStatus` of `KeyValueService` (`proto/kv.proto`) |
//!
//! [`raft`] has no file: its nodes are this executable, take fault commands, and join and move during a run.
//!
//! # Writing a client
//!
//! A store needs a client in Rust only to be measured at full speed; `.github/CONTRIBUTING.md` has the steps.
//! For gRPC, begin with [`echo`]; `target/protobuf.rs` encodes and decodes fields. For SQL, begin with [`galera`]; `target/sql` has
//! what all databases share. [`redis`] has a login and settings, and [`etcd`] has terms and TLS.
//!
//! Implement [`Target`]: `answer` for responses (the hot path, which should allocate only for a value that was read), and `probed` for the
//! status of a node. For requests, a gRPC store has `method`, `encode` and `probe`, and any other store has a `codec`. Name the errors
//! after which an operation was certainly not executed in `disposition`.

pub mod arguments;
pub mod builtin;
pub mod call;
pub mod command;
pub mod declared;
pub mod echo;
pub mod endpoints;
pub mod etcd;
pub mod galera;
pub mod nats;
pub mod null;
pub mod outcome;
pub mod postgres;
pub mod raft;
pub mod redis;
pub mod room;
pub mod store;
pub mod target;
pub mod wire;
pub mod zookeeper;

use std::sync::Arc;

use target::Target;

/// All supported targets, the default first.
pub fn targets() -> Vec<Arc<dyn Target>> {
    let mut targets: Vec<Arc<dyn Target>> = vec![Arc::new(raft::client::Raft)];
    targets.extend(builtin::ALL.iter().map(|store| (store.client)()));
    targets.push(Arc::new(echo::Echo));
    targets.push(Arc::new(null::Null));
    targets
}
