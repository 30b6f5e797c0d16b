//! Many runs: which to make next, and what they show together.
//!
//! * [`ledger`]: what a hunt has learnt, and what it has yet to do; [`crash_points`] and [`failover_times`] are parts of it.
//! * [`shrink`]: the smallest scenario that still reproduces a failure.
//! * [`scheduler`]: how many clusters run at a time.
//! * [`suite`]: the results of many runs.
//! * [`controls`]: the verdict that each built-in scenario has to give on each store.
//! * [`gallery`]: what is publicly known about stores, each shown by a scenario.
//! * [`mutants`]: how many planted bugs the suite finds.

pub mod controls;
pub mod crash_points;
pub mod failover_times;
pub mod gallery;
pub mod ledger;
pub mod mutants;
pub mod scheduler;
pub mod shrink;
pub mod suite;
