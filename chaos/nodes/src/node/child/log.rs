//! The file to which a child node prints.

use std::fs::{File, OpenOptions};
use std::io;

use scenario::testbed::ClusterError;
use stores::target::{Exit, Log};

use super::ChildNode;

impl ChildNode {
    pub(super) fn open_log(&self) -> Result<File, ClusterError> {
        let open = OpenOptions::new().create(true).append(true).open(&self.node_spec.log);
        open.map_err(|source| self.log_error(source))
    }

    /// What the node's last process has logged.
    pub(super) fn last_log(&self) -> Log {
        Log::read(&self.node_spec.log, self.log_from)
    }

    /// The error about the end of that process, marked if it did not give up but crashed.
    pub(super) fn ended(&self, exit: Option<Exit>, error: ClusterError) -> ClusterError {
        if exit.is_some_and(|exit| self.last_log().shows_crash(exit)) {
            ClusterError::Disorderly(Box::new(error))
        } else {
            error
        }
    }

    /// Its errors and last lines.
    pub(super) fn cause_in_log(&self) -> String {
        let cause = self.last_log().cause();
        match self.tracer.as_ref().and_then(|tracer| tracer.refusal()) {
            Some(refusal) => format!("{cause} ({refusal})"),
            None => cause,
        }
    }

    pub(super) fn log_error(&self, source: io::Error) -> ClusterError {
        ClusterError::Folder { path: self.node_spec.log.clone(), source }
    }
}
