//! Tests of the server as real processes. `cargo test-cluster` runs them.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

#[path = "../common/mod.rs"]
mod common;
#[allow(dead_code, unused_imports, reason = "shared with the tests of `cargo test`")]
#[path = "../wal_support/mod.rs"]
mod wal_support;

mod client_calls;
mod client_frames;
mod client_memory;
mod client_streams;
mod commands;
#[cfg(feature = "faults")]
mod faults_stop;
mod ops_backup;
mod ops_contradictions;
mod ops_members;
mod ops_metrics;
mod ops_restore;
mod ops_secrets;
mod ops_stop;
mod ops_tls;
mod process;
mod process_alone;
mod process_bounds;
mod process_clusters;
mod process_generic;
mod process_identity;
mod process_links;
mod process_peers;
mod process_rotten_snapshot;
mod proof_bit_flips;
mod proof_full_disk;
mod proof_kill_all;
mod proof_signals;
mod proof_support;

/// The program that `common` starts nodes with.
fn server_program() -> &'static str {
    env!("CARGO_BIN_EXE_server")
}
