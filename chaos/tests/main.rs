//! Tests of `chaos` from outside: its commands, its proxies, the simulator, and one short run. The other runs are in `cluster`.
//!
//! One program: to build one for each file takes three times as long.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

mod commands;
mod errors;
mod explain;
mod first_hour;
mod hunt;
mod judged_again;
mod memory;
mod mutants;
mod packed;
mod proxy_api;
mod proxy_conformance;
mod proxy_embedded;
mod proxy_remote;
mod records;
#[allow(dead_code, reason = "shared with the tests in `cluster`")]
mod runs;
mod scenario_errors;
mod scenario_files;
mod scenario_reference;
mod scenario_schema;
mod short_run;
mod shrink;
mod unattended;
mod wrong_files;

mod transcripts {
    testkit::transcripts!("chaos":
        altered_records, built_in_scenarios, controls, everyday_mistakes, exports, histories,
        kubernetes, latency, memory, packed, places, promises,
        refusals, releases, scale, simulator, store_refusals, suites, wrong_shapes,
    );
}
