//! Mutation testing of the suite: bugs from real systems are planted in the store, one at a time, and the suite has to find them.
//!
//! ```text
//!  card ──► planted bug ──┬─► simulator ──┬─► episodes ──► the first run that finds it, for each level of evidence
//!                         │               ├─► the scenario designed to find it ──┬─► detection rate,
//!                         │               └─► the random mix ────────────────────┘    time and operations until detection
//!                         └─► processes ────► episodes, for a few bugs
//! ```
//!
//! Only the checks of ordinary runs count, and none of them knows which bug is planted. Runs of the correct store, and of correct changes
//! to it, measure the rate of false alarms.

mod card;
mod levels;
mod measure;
mod processes;
mod results;
mod scenarios;
mod score;
mod select;
mod table;

pub use card::{Card, Class, cards};
pub use measure::{Event, Options, measure};
pub use results::Results;
pub use select::{select_mutants, select_scenarios};
pub use table::page;

/// The scenarios that are not aimed at any particular bug.
const GENERIC_SCENARIO: &str = "random-mix";
const EPISODES_SCENARIO: &str = "episodes";
