//! The trial of a workload's client without faults, which the doctor makes, and each run before its load.

use std::sync::Arc;
use std::time::Duration;

use storefile::StoreFile;
use stores::target::Target;

/// One trial. After an error, the next has a higher number.
pub struct Trial<'a> {
    pub file: &'a StoreFile,
    pub target: Arc<dyn Target>,
    /// The nodes, in the order in which to ask them.
    pub endpoints: Vec<String>,
    pub timeout: Duration,
    /// It belongs into the names of the trial's keys.
    pub number: usize,
    /// Whether clients may compete, which may show a bug of the store.
    pub may_race: bool,
}

/// Why a trial has not passed.
pub enum Mistake {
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
