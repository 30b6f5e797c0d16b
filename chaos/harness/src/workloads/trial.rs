//! The trial of a workload's client without faults, which the doctor makes, and each run before its load.

use std::sync::Arc;
use std::time::Duration;

use storefile::StoreFile;
use stores::target::Target;

/// One trial. After an error, the next has a higher number.
pub(crate) struct Trial<'a> {
    pub(crate) file: &'a StoreFile,
    pub(crate) target: Arc<dyn Target>,
    /// The nodes, in the order in which to ask them.
    pub(crate) endpoints: Vec<String>,
    pub(crate) timeout: Duration,
    /// It belongs into the names of the trial's keys.
    pub(crate) number: usize,
    /// Whether clients may compete, which may show a bug of the store.
    pub(crate) may_race: bool,
}

/// Why a trial has not passed.
pub(crate) enum Mistake {
    /// An operation has failed at every node, or has an unknown outcome.
    Error(String),
    Answer {
        what: String,
        /// What the client has returned, with a label.
        got: Option<(&'static str, String)>,
        /// What the client has to do.
        advice: &'static str,
    },
}
