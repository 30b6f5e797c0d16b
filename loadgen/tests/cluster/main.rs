//! Tests of the load generator with several processes: clusters that it starts, agents, and searches. `cargo test-cluster` runs them.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

#[path = "../common/mod.rs"]
mod common;

mod agents;
mod etcd_security;
mod local_clusters;
mod node_group;
mod refusals;
mod search;
mod set_ups;
mod sql_servers;
mod target_local;
mod target_sql;
mod target_stores;
mod urls;
