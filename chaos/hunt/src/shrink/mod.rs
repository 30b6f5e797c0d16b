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
//! The search neither runs scenarios nor reads a clock: [`shrink_run`] makes the `trials` of each plan, and decides when to stop. Real
//! runs are not deterministic, so each plan takes several of them: see `rule`.

pub mod episodes;
mod other_violations;
mod plan;
mod real_clock;
mod rule;
mod run;
mod schedule;
mod search;
mod trials;

use std::time::Duration;

use judge::symptom::Rate;
use runner::Steering;
use scenario::Scenario;
use tokio::sync::watch;

use self::plan::{Injection, Plan};
use self::rule::Rule;
use self::schedule::Schedule;
use self::search::{Answer, smallest};

pub use self::other_violations::other_violations;
pub(crate) use self::other_violations::{crash, move_try, remove_other_violations};
pub(crate) use self::real_clock::try_real_clock;
pub use self::run::{Effort, Shrinking, Smallest, shrink_run, violation_of};

/// How the caller follows and stops a search.
pub struct Control<'a> {
    /// That of all runs.
    pub steering: &'a Steering,
    pub interrupt: watch::Receiver<bool>,
    pub on_event: &'a (dyn Fn(Event<'_>) + Sync),
}

/// What happens in a search. Its runs are numbered from 1.
pub enum Event<'a> {
    /// The recorded scenario is tried, or else its part up to the failure.
    Starts {
        scenario: &'a Scenario,
        is_recorded: bool,
    },
    /// The search goes on from that scenario.
    Reproduced(Rate),
    /// A smaller scenario was tried. It is neither kept nor rejected by its rate if too few runs had a verdict.
    Tried {
        scenario: &'a Scenario,
        rate: Rate,
        is_kept: Option<bool>,
    },
    /// The smallest scenario gets its final runs.
    Measures(&'a Scenario),
    /// That scenario had reproduced the failure by chance.
    Rejected(Rate),
    Simulates {
        run: u32,
        seed: u64,
    },
    Progress {
        run: u32,
        elapsed: Duration,
        total: Duration,
    },
    /// A run has ended with an error, for this reason.
    RunFailed(&'a str),
    /// Why the runs cannot be removed at the end.
    NotRemoved(&'a str),
}
