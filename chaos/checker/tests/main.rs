//! Tests of the checker from outside.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod cluster;
mod events;
mod history_formats;
mod known_histories;
mod online;
mod planted;
mod proofs;
mod recorder;
mod saved_files;
mod support;
mod transactions;
mod value_types;
