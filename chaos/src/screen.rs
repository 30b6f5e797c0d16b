//! The live view of a run: roles of the nodes, active faults and throughput, on one time axis.

pub use harness::screen::{State, View};
