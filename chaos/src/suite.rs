//! Aggregates the runs of a suite.

pub use harness::suite::{Collection, Ended};
