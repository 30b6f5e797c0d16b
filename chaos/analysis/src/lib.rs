//! Internal: the parts of a verdict of `chaos` that visit every operation or sample of a run. They may change with any release.
//!
//! * [`history`] holds a history to the guarantees of its store; [`coverage()`] tells what a pass has shown.
//! * [`writes`]: when writes were pending and acknowledged.
//! * [`recovery`]: how long the cluster took to recover from each fault, and the throughput that it lost.
//! * [`situations`]: which of the situations in which stores go wrong a run has reached.
//!
//! This package knows no scenario and no kind of fault. Release builds optimise it but not `chaos`, which judges every simulated seed.

mod coverage;
pub mod history;
pub mod recovery;
pub mod situations;
mod throughput;
pub mod writes;

use record::Nanos;

pub use coverage::coverage;

/// A time in a sentence.
pub fn seconds(time: Nanos) -> String {
    format!("{:.2} s", time as f64 / 1e9)
}
