//! Many runs: which to make next, and what they show together. A command hands in plain options, and prints the events and results that
//! it gets back.
//!
//! * [`hunter`]: searches a store for bugs for a given time. Its `ledger`, with `crash_points` and `failover_times`, has what it has learnt.
//! * [`shrink`]: the smallest scenario that still reproduces a failure.
//! * [`suite`]: the runs of some scenarios, and their results.
//! * [`seeds`]: many simulations, of which only the verdicts are counted.
//! * [`controls`]: the verdict that each built-in scenario has to give on each store.
//! * [`gallery`]: what is publicly known about stores, each shown by a scenario.
//! * [`mutants`]: how many planted bugs the suite finds.
//! * [`mod@bench`]: how fast stores are, and what each fault costs them.
//! * [`gate`]: whether a new build is worse than its base. Like a benchmark, it makes each run as a [`measurement`].
//!
//! They share the [`scheduler`], which decides how many clusters run at a time, the [`selection`] of scenarios, the [`flags`] of a run, a
//! [`recorded_run`], the [`directory`] of their results, and the [`program`] that starts their nodes.

pub mod bench;
pub mod controls;
mod crash_points;
pub mod directory;
mod failover_times;
pub mod flags;
pub mod gallery;
pub mod gate;
pub mod hunter;
mod ledger;
pub mod measurement;
pub mod mutants;
pub mod program;
pub mod recorded_run;
pub mod scheduler;
pub mod seeds;
pub mod selection;
pub mod shrink;
pub mod suite;

pub use ledger::headline;

/// Takes a line for the user that changes no result, such as `note: …` or `skipped: …`.
pub type OnNote<'a> = &'a (dyn Fn(&str) + Sync);
