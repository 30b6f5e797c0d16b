//! Tests of `chaos` from outside: its commands, its proxies, the simulator, and one short run. The other runs are in `cluster`.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod built_in_scenarios;
mod check_command;
mod commands;
mod controls;
mod exit_codes;
mod explain;
mod first_hour;
mod hunt;
mod judged_again;
mod kubernetes_answers;
mod latency;
mod memory;
mod mutants;
mod packed;
mod panics;
mod place_refusals;
mod previews;
mod proxy_api;
mod proxy_conformance;
mod proxy_embedded;
mod proxy_remote;
mod records;
mod releases;
#[allow(dead_code, reason = "shared with the tests in `cluster`")]
mod runs;
mod scale;
mod scenario_errors;
mod scenario_files;
mod scenario_reference;
mod scenario_schema;
mod short_run;
mod simulator;
mod unattended;
mod wrong_files;

mod transcripts {
    testkit::transcripts!("chaos": everyday_mistakes);
}
