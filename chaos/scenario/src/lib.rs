//! What a scenario is: its file, the store that it names, its faults and workloads, and the testbed that they ask for.
//!
//! * [`Scenario`]: the contents of a YAML file and their meaning; [`admit()`] says whether a store, a place and an engine can run it.
//!   [`syntax`] has the types of its values, and [`Scenario::brief`] is what the judge is told of it.
//! * [`store`]: the store that it names, and what that offers.
//! * [`fault`]: everything that can be done to a cluster, and how to add a kind of fault.
//! * [`workloads`]: locks and transactions, each with its clients, its history and its checks.
//! * [`testbed`]: what faults can use. The package `nodes` offers it on processes, and `runner` in the simulator.
//! * [`monitor`] keeps the samples of the nodes' states; [`probes`] ask each node for each service; [`stalls`] detects stalls of a machine.
//! * [`panics`]: makes a panic of any thread or task the error of its run.

#![allow(async_fn_in_trait, reason = "a run has one thread, so its futures need not be `Send`")]

pub mod fault;
mod file;
pub mod monitor;
pub mod panics;
pub mod probes;
pub mod stalls;
pub mod store;
pub mod syntax;
pub mod testbed;
pub mod workloads;

pub use file::*;
