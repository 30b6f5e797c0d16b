//! Reduces the latencies and the history of a run to a size that fits in a page.

mod buckets;
mod operations;
mod packed;
mod slices;

pub use buckets::Buckets;
pub use operations::{Drawn, OPERATIONS_MAX, OperationCollector, Operations};
pub use slices::{SLICES_MAX, Series, Slices};
