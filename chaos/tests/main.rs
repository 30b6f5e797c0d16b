//! Tests of `chaos` from outside: its commands, its proxies, and whole runs.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod built_in_scenarios;
mod check_command;
mod compat;
mod end_to_end;
mod etcd;
mod foreign;
mod machine_faults;
mod mutants;
mod old_reads;
mod operators;
mod own_disks;
mod places;
mod postgres;
mod proxy_api;
mod proxy_conformance;
mod proxy_embedded;
mod proxy_remote;
mod runs;
mod scenario_errors;
mod scenario_files;
mod scenario_schema;
mod simulator;
mod suites;
mod unplugged;
mod up;
