//! Tests of the load generator from outside: its commands, and what they write.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod cleanup;
mod cli;
mod client;
mod commands;
mod common;
mod compare;
mod compare_gates;
mod export;
mod export_commands;
mod failover;
mod limits;
mod operations;
mod option_files;
mod plans;
mod refusals;
mod run;
mod run_outputs;
mod run_totals;
mod sampling;
mod secrets;
mod self_test;
mod shards;
mod sql_tls;
mod wire;
mod workload;
mod workload_run;
