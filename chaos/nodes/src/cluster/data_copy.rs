//! Copies of node data.

use scenario::testbed::ClusterError;

use crate::node::KeptCopy;

/// A copy of one node's data, on the host of the node. Removed when dropped, unless it was restored.
#[derive(Debug)]
pub struct DataCopy(pub(super) Box<dyn KeptCopy>);

impl DataCopy {
    /// Replaces the data with the copy. The node must not be running. Only on this machine.
    pub fn restore(self) -> Result<(), ClusterError> {
        match self.0.into_local() {
            Some(copy) => Ok(copy.restore()?),
            None => Err(ClusterError::Unsupported("restore data on other hosts with this call".to_owned())),
        }
    }

    /// Like [`restore`](DataCopy::restore), wherever the node is.
    pub(crate) async fn put_back(self) -> Result<(), ClusterError> {
        self.0.put_back().await
    }
}
