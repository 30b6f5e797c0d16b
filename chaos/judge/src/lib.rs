//! The judge: from the [`brief`] of a scenario and the record of its run to the verdict.
//!
//! [`judge()`] combines what [`analysis`] finds in the record with the results of the [`checker`]. [`facts`] are parts of a record,
//! and [`fault`] is what it knows of its faults. [`symptom`] says whether two runs failed in the same way.
//!
//! Nothing that a node reports about itself can make a run pass: its reports only select targets and reveal violations. There is one
//! exception: no progress is required while the leader's links or disk let nothing through.
//!
//! This package starts no process and opens no socket: it depends on no package that can, and `clippy.toml` refuses the standard
//! library's means.

pub mod brief;
pub mod facts;
pub mod fault;
pub mod symptom;
mod verdict;

pub use verdict::*;
