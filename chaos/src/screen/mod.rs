//! The live view of a run: roles of the nodes, active faults and throughput, on one time axis.
//!
//! ```text
//!  RunEvent ──► State ──► Live (a thread of its own) ──► View
//! ```
//!
//! An event costs the run at most one copy of the state, at most ten times per second. [`loadgen::screen`] restores the
//! terminal however the run ends. Periods without data are left blank, not interpolated.

mod state;
mod view;

pub(crate) use state::State;
pub(crate) use view::View;
