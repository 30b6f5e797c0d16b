//! One run, from its start to its verdict. It only observes, heals all faults, and leaves no processes behind.
//!
//! * [`run()`] starts the cluster, drives the load and the faults, and hands the record to the [`judge`].
//! * [`folder`] writes the record to the run folder, and reads it back; [`exploration`] is what a hunt learns from it.
//! * [`sim`]: the same scenario on the server's own code in one thread, deterministic for each seed.
//! * [`doctor`]: checks a store file against its store, step by step and before the load of every run.
//! * [`clients`]: watches, scans and sessions that run beside the load.
//! * [`pack`]: a run in one file, with its paths, names and secrets masked.

pub mod clients;
pub mod doctor;
pub mod exploration;
pub mod folder;
pub mod pack;
mod run;
pub mod sim;
#[cfg(test)]
mod verdict_tests;

pub use run::*;
