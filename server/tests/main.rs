//! Tests of the server from outside: its files. The tests of its processes are in `cluster`.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

#[allow(dead_code, reason = "shared with the tests in `cluster`")]
mod common;
mod entry_meanings;
#[cfg(feature = "faults")]
mod faults_disk;
mod formats_released;
mod formats_unknown;
mod formats_v2;
mod proof_checklist;
mod snapshot_files;
mod transcripts;
mod wal_crash;
mod wal_forged;
mod wal_garbage;
mod wal_recovery;
mod wal_release;
mod wal_spares;
#[allow(dead_code, reason = "shared with the tests in `cluster`")]
mod wal_support;
mod wal_suspect;
mod wal_thread;

/// The program that `common` starts nodes with.
fn server_program() -> &'static str {
    env!("CARGO_BIN_EXE_server")
}
