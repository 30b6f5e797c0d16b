//! Internal: the working code of `chaos`. It loads a cluster, injects faults, and judges from the outside whether the store kept its
//! guarantees.
//!
//! ```text
//!  scenario ──► runner ──┬─► fault     what is injected: one file for each kind of fault
//!  (YAML)                ├─► testbed   where: processes on this machine, or the simulator
//!                        ├─► store     the system under test
//!                        ├─► loadgen   what clients saw: the history
//!                        └─► checker   history and samples ──► checks ──► verdict
//! ```
//!
//! * [`scenario`]: the contents of a YAML file and their meaning, and `admit`, which says whether a store, a place and an engine can
//!   run it; [`syntax`] has the types of its values.
//! * [`fault`]: everything that can be done to a cluster, and how to add a kind of fault.
//! * `testbed`: what faults can use, on processes and in the simulator. [`cluster`] starts and stops processes, with
//!   a [`proxy`] on every link (embedded, or on a running toxiproxy-server); [`monitor`] samples the state of the
//!   nodes.
//! * `node`: the trait `Node`, with all operations on one node: a child process, an external one, or either behind an agent.
//! * `agent`: the program that runs the nodes on other machines and in containers, which [`hosts::place`] prepares,
//!   with its protocol and its client. `stalls` detects stalls of a machine.
//! * [`store`]: the supported stores and their features, and how each of them is started and observed.
//! * [`clients`]: watches, scans and sessions that run beside the load; `workloads`: locks and transactions, each with its clients,
//!   its history and its checks.
//! * `probes`: asks each node for each service, after the last healing and before restarts.
//! * `analysis`: the timeline of a run, anomalies, recovery times and situations; `verdict` combines them with the results of the [`checker`].
//!   It judges the record of a run, which it also writes to the run folder and reads back.
//! * [`runner`]: one run from start to verdict. It only observes, heals all faults and leaves no processes behind.
//! * `panics`: makes a panic of any thread or task the error of its run.
//! * `doctor`: checks a store file against its store, step by step and before the load of every run.
//! * [`sim`]: the same scenario on the server's own code in one thread, deterministic for each seed.
//! * [`suite`]: results over many runs; [`symptom`]: whether two runs failed in the same way; [`shrink`]: the
//!   smallest scenario that still reproduces a failure.
//! * `controls`: the verdict that each built-in scenario has to give on each store.
//! * `gallery`: what is publicly known about stores, each shown by a scenario.
//! * [`mutants`]: how many planted bugs the suite finds.
//! * [`screen`]: the live view of a run.
//!
//! To this crate, nodes are processes behind a network interface. Nothing that a node reports about itself can make a
//! run pass: its reports only select targets and reveal violations. There is one exception: no progress is required
//! while the leader has bad links.

mod agent;
mod analysis;
pub mod cli;
pub mod clients;
pub mod cluster;
mod controls;
mod doctor;
pub mod fault;
mod gallery;
pub mod monitor;
pub mod mutants;
mod node;
mod panics;
mod probes;
pub mod proxy;
pub mod runner;
pub mod scenario;
pub mod screen;
pub mod shrink;
pub mod sim;
mod stalls;
pub mod store;
pub mod suite;
pub mod symptom;
pub mod syntax;
mod testbed;
mod verdict;
mod workloads;

pub use verdict::folder::verdict_of_folder;
