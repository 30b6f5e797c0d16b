//! Tests of the load generator from outside: its commands, and what they write.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod cleanup;
mod cli;
mod client;
mod commands;
mod common;
mod export;
mod failover;
mod operations;
mod plans;
mod refusals;
mod run;
mod run_outputs;
mod run_totals;
mod secrets;
mod self_test;
mod shards;
mod sql_tls;
mod transcripts;
mod wire;
mod workload;
mod workload_run;
