//! Changes the shape of a load while it runs: the rates of its reads and writes, and the size of some values.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use record::Operation;

/// How the load differs from what its groups say.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Shape {
    /// The factor for the rate of reads.
    pub reads: f64,
    /// The factor for the rate of writes.
    pub writes: f64,
    /// So many of the next values have [`Shape::large_size`] bytes. One that a node refuses does not count.
    pub large_values: u32,
    /// The size of the large values.
    pub large_size: usize,
}

impl Default for Shape {
    fn default() -> Shape {
        Shape { reads: 1.0, writes: 1.0, large_values: 0, large_size: 0 }
    }
}

impl Shape {
    /// The factor for the rate of arrivals. Arrivals go on while no operation may start, so that nothing has to wake a pool afterwards.
    pub(super) fn arrivals(&self) -> f64 {
        self.reads.max(self.writes).max(1.0)
    }

    /// The share of the arrivals of this operation that start it.
    pub(super) fn share_of(&self, operation: Operation) -> f64 {
        let factor = if operation.is_write() { self.writes } else { self.reads };
        factor / self.arrivals()
    }
}

/// The operations that have started in one shape.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShapeCounts {
    pub reads: u64,
    /// Writes, with the large ones.
    pub writes: u64,
    /// Large values that were not refused.
    pub large_values: u32,
}

/// The current shape of a load. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct ShapeControl(Arc<Mutex<(Shape, ShapeCounts)>>);

impl ShapeControl {
    fn lock(&self) -> MutexGuard<'_, (Shape, ShapeCounts)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the load this shape. Returns what has started in the one before.
    pub fn replace(&self, shape: Shape) -> ShapeCounts {
        std::mem::replace(&mut *self.lock(), (shape, ShapeCounts::default())).1
    }

    /// Whether nobody is to begin a write. Clients beside the load then pause too, so that the store is idle.
    pub fn stops_writes(&self) -> bool {
        self.shape().writes == 0.0
    }

    pub(super) fn shape(&self) -> Shape {
        self.lock().0
    }

    /// Counts an operation that starts. Returns the size of its value, if that is a large one.
    pub(super) fn start(&self, operation: Operation) -> Option<usize> {
        let (shape, counts) = &mut *self.lock();
        let has_value = matches!(operation, Operation::Put | Operation::Cas);
        let is_large = has_value && counts.large_values < shape.large_values;
        counts.reads += u64::from(!operation.is_write());
        counts.writes += u64::from(operation.is_write());
        counts.large_values += u32::from(is_large);
        is_large.then_some(shape.large_size)
    }

    /// A node has refused a large value, so another write gets one.
    pub(super) fn refused(&self) {
        let (_, counts) = &mut *self.lock();
        counts.large_values = counts.large_values.saturating_sub(1);
    }
}
