//! What faults ask of the disk of a node, and what shows that they had an effect.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use record::Nanos;
use server::faults::DiskFaults;
use tracer::{CrashPoint, Rule};

/// A fault that delays or fails the calls of a node.
#[derive(Debug, Clone)]
pub struct DiskTrouble {
    /// The fault for the disk of the reference store and of the simulator; `None` if only the tracer has it.
    pub own: Option<DiskFaults>,
    /// The fault for the tracer. The testbed replaces its seed.
    pub rule: Rule,
    /// Whether the pages of failed syncs leave the page cache when the fault is healed.
    pub evicts: bool,
}

/// The crash points that are not new to a breakpoint at first sight. Clones share them.
#[derive(Clone, Default)]
pub struct CutPoints(Arc<Mutex<BTreeSet<CrashPoint>>>);

impl CutPoints {
    pub fn lock(&self) -> MutexGuard<'_, BTreeSet<CrashPoint>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A breakpoint that a node has reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reached {
    pub node: usize,
    pub at: Nanos,
    /// A sentence with the operation and its file.
    pub what: String,
}
