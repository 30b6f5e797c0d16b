//! What faults ask of the disk of a node, and what shows that they had an effect.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use record::Nanos;
use server::faults::DiskFaults;
use tracer::CrashPoint;
use tracer::Rule;

/// A fault that delays or fails the calls of a node.
#[derive(Debug, Clone)]
pub(crate) struct DiskTrouble {
    /// The fault for the disk of the reference store and of the simulator; `None` if only the tracer has it.
    pub(crate) own: Option<DiskFaults>,
    /// The fault for the tracer. The testbed replaces its seed.
    pub(crate) rule: Rule,
    /// Whether the pages of failed syncs leave the page cache when the fault is healed.
    pub(crate) evicts: bool,
}

/// What a user can do about writes that the tracer could not see.
pub(crate) const UNSEEN_ADVICE: &str =
    "list files without data under `node.no_data` in the store file, and keep all others in `{data}`";

/// The crash points that are not new to a breakpoint at first sight. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct CutPoints(Arc<Mutex<BTreeSet<CrashPoint>>>);

impl CutPoints {
    pub(crate) fn lock(&self) -> MutexGuard<'_, BTreeSet<CrashPoint>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A breakpoint that a node has reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reached {
    pub(crate) node: usize,
    pub(crate) at: Nanos,
    /// A sentence with the operation and its file.
    pub(crate) what: String,
}
