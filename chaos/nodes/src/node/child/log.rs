//! The file to which a child node prints.

use std::fs::{File, OpenOptions};
use std::io;

use scenario::testbed::ClusterError;
use stores::target::Log;

use super::ChildNode;

impl ChildNode {
    pub(super) fn open_log(&self) -> Result<File, ClusterError> {
        let open = OpenOptions::new().create(true).append(true).open(&self.node_spec.log);
        open.map_err(|source| self.log_error(source))
    }

    /// The errors and last lines that the node's last process has logged.
    pub(super) fn cause_in_log(&self) -> String {
        let cause = Log::read(&self.node_spec.log, self.log_from).cause();
        match self.tracer.as_ref().and_then(|tracer| tracer.refusal()) {
            Some(refusal) => format!("{cause} ({refusal})"),
            None => cause,
        }
    }

    pub(super) fn log_error(&self, source: io::Error) -> ClusterError {
        ClusterError::Folder { path: self.node_spec.log.clone(), source }
    }
}
