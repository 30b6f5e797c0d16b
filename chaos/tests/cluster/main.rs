//! Whole runs of `chaos` on real processes. `cargo test-cluster` runs them, and `.ci/release` those that are ignored.
//!
//! They assert safety, and that faults prove their effect. Deadlines depend on the machine, so the simulator asserts them
//! (`Scratch::pass_in_time`).
//!
//! Each kind of fault and of client has one run that is not ignored, and so has each way to end or to clean up. Further runs of the same
//! kind are `slow_`.

#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

#[path = "../runs/mod.rs"]
mod runs;

mod drills;
mod end_to_end;
mod episodes;
mod etcd;
mod every_store;
mod foreign;
mod groups;
mod leftovers;
mod links;
mod locks;
mod machine_faults;
mod manual;
mod namespaces;
mod old_reads;
mod operators;
mod own_store;
mod places;
mod planted_losses;
mod postgres;
mod settings;
mod suites;
mod toxiproxy;
mod traced;
mod transactions;
mod unplugged;
mod up;
mod user_commands;
