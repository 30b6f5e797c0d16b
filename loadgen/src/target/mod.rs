//! The supported kinds of stores.
//!
//! A target defines a protocol: how requests and answers are encoded, how errors are classified, and how to find the
//! leader. It has no connection and no clock. Connections, retries, deadlines and counters are the same for all targets.
//!
//! Every target must classify an error as *not executed* only if the store certainly did not execute the operation. In
//! doubt, the error is ambiguous.
//!
//! The scheme of a target is accepted wherever one can be named (see [`Endpoints`]):
//!
//! ```
//! use loadgen::target::Endpoints;
//!
//! let given: Endpoints = "etcd://10.0.0.1:2379,10.0.0.2:2379".parse()?;
//! assert_eq!(given.target().scheme(), "etcd");
//! assert_eq!(given.addresses(), ["10.0.0.1:2379", "10.0.0.2:2379"]);
//! assert!("echo://".parse::<Endpoints>()?.wants_local_cluster());
//! assert!("mongodb://10.0.0.1:27017".parse::<Endpoints>().is_err());
//! # Ok::<(), loadgen::target::InvalidEndpoints>(())
//! ```

pub use stores::echo::Echo;
pub use stores::endpoints::{ENDPOINTS_MAX, Endpoints, InvalidEndpoints};
pub use stores::etcd::client::Etcd;
pub use stores::galera::client::Galera;
pub use stores::nats::client::Nats;
pub use stores::null::Null;
pub use stores::postgres::client::Postgres;
pub use stores::raft::client::Raft;
pub use stores::redis::client as redis;
pub use stores::redis::client::Redis;
pub use stores::target::{
    Description, Exit, Installed, Launch, LocalCluster, LocalError, LocalNode, LocalOptions, Malformed,
    NodeCommand, NodeSpec, NodeStatus, Package, Plan, Ports, Program, Reply, Target, TemporaryFolder,
    node_name,
};
pub use stores::targets;
pub use stores::zookeeper::client::Zookeeper;
