//! Internal: the data path of the fault proxies of `chaos`. Other programs use the paths that `chaos::proxy` re-exports; everything else
//! here may change with any release.
//!
//! A [`Registry`] holds the proxies of one server. Each of them forwards its connections through a chain of [`Toxic`]s:
//!
//! ```text
//! client ──► listener ──► connection ─┬─ upstream:   read ─► toxic ─► toxic ─► write
//!                                     └─ downstream: write ◄─ toxic ◄─ toxic ◄─ read
//! ```
//!
//! [`Symptom`] and [`Traffic`] tell whether a link fault took effect. [`join_connections`] forwards a connection without faults,
//! and a [`tunnel`] does so through an agent. [`netns`] makes a network namespace for each node, and a [`network`] leads the nodes in them
//! to their proxies.

mod budget;
mod chain;
#[cfg(test)]
mod chain_tests;
mod connection;
mod counters;
mod error;
mod listener;
pub mod netns;
pub mod network;
mod registry;
mod relay;
mod seed;
mod silence;
mod stage;
mod toxic;
mod traffic;
pub mod tunnel;

pub use counters::{Counters, StreamCounters};
pub use error::ProxyError;
pub use listener::reserve_port;
pub use registry::{ProxyChange, Registry};
pub use relay::{accept_connections, join_connections};
pub use toxic::{ProxyInfo, Stream, Toxic, ToxicKind, check_name, default_name};
pub use traffic::{Symptom, Traffic};
