//! The arrival plan: when each operation should start, decided before the first one is sent. It depends neither on the
//! clock nor on any answer, which makes the loop open.
//!
//! - A plan is a pure function of its parameters and seed, so it is the same on every machine of one architecture.
//! - Equal gaps are computed from the operation's number in integers, so long runs do not drift. Poisson arrivals are a
//!   running sum of unit exponentials, mapped through the inverse of the cumulative rate, which is exact for every
//!   shape.
//! - A plan can be written to a file ([`Schedule::write_to`]), read back ([`Replay`]) and split ([`Schedule::split`])
//!   without changing it.

mod arrivals;
mod cursor;
mod curve;
mod error;
mod parse;
mod rate;
mod replay;
mod stages;

pub use arrivals::Arrivals;
pub use cursor::{Arrival, Schedule};
pub use error::PlanError;
pub use parse::{parse_arrival, parse_stages};
pub use rate::{RATE_MAX, Rate};
pub use replay::{ARRIVALS_MAX, Replay};
pub use stages::{STAGES_LENGTH_MAX, STAGES_MAX, Spacing, Stage, Stages};
