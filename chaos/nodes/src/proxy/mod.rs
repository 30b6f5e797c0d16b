//! Fault proxies: TCP proxies between two nodes, or between a client and a node, that inject network faults.
//!
//! [`FaultProxy`] is one interface to two implementations. The embedded one runs in this process, has Toxiproxy's
//! toxics and HTTP API, and is seeded. The remote one controls a running toxiproxy-server. With both, once a call that
//! changes something returns `Ok`, the change is in force. After an error, assume that it is not.
//!
//! If the nodes run on several hosts, each host has embedded proxies for the connections that begin there.
//!
//! The embedded proxy applies every change to open connections too. A toxiproxy-server resets only connections that are
//! opened after the change, and passes on the end of a connection even if everything else is dropped.
//!
//! Every directed link between nodes needs its own proxy, and so do the clients of each node: a proxy treats all its
//! connections alike. Bytes within a connection are never reordered, and are lost only where a toxic drops them.

mod api;
mod by_hand;
mod client_crate;
mod cut;
mod embedded;
mod fault_proxy;
mod in_agent;
mod on_hosts;
mod remote;
mod remote_call;
mod remote_worker;
mod request;
mod server_address;

pub(crate) use by_hand::ManualChanges;
pub use by_hand::ManualFault;
pub use embedded::Embedded;
pub use fault_proxy::FaultProxy;
pub use in_agent::for_agent;
pub use on_hosts::OnHosts;
pub use proxy::{Counters, ProxyError, ProxyInfo, Stream, StreamCounters, Toxic, ToxicKind};
pub use remote::Remote;
