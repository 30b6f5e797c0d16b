//! Finds the smallest scenario that still reproduces a failure.
//!
//! ```text
//!  scenario ──► Schedule ──► Plan ──► smallest() ──► Plan ──► Schedule ──► scenario
//!               (faults)     (times)     │  ▲
//!                                        ▼  │ reproduced?
//!                                   runs, as many as the Rule requires
//! ```
//!
//! Delta debugging (Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing Input*, IEEE Transactions on Software
//! Engineering 28, 2002) first removes single fault injections. Then the search halves the remaining times.
//! A scenario with episodes has no fixed times, so the same search works on the scenario itself: see `episodes`.
//!
//! This module neither runs scenarios nor reads a clock: the caller of [`smallest`] tries each plan and decides when to stop. Real
//! runs are not deterministic, so each plan takes several of them: see [`Rule`].

pub mod episodes;
mod plan;
mod rule;
mod schedule;
mod search;

pub use plan::{Injection, Plan};
pub use rule::Rule;
pub use schedule::Schedule;
pub use search::{Answer, smallest};
