//! The judge: from a scenario and the record of its run to the verdict.
//!
//! [`judge()`] combines what [`analysis`] finds in the record with the results of the [`checker`]. [`folder`] writes the record to the run
//! folder, and reads it back. [`symptom`] says whether two runs failed in the same way.
//!
//! Nothing that a node reports about itself can make a run pass: its reports only select targets and reveal violations. There is one
//! exception: no progress is required while the leader has bad links.
//!
//! This package starts no process and opens no socket: it has no runtime, and `clippy.toml` refuses the standard library's means.

pub mod symptom;
mod verdict;

pub use verdict::*;
