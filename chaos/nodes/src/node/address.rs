//! A node of which only an address for clients is known. Nothing can be done to it.

use scenario::testbed::ClusterError;
use stores::target::Exit;

use super::Node;

/// A node by its name in the run.
pub(crate) struct AddressNode(pub(crate) String);

#[tonic::async_trait]
impl Node for AddressNode {
    fn name(&self) -> &str {
        &self.0
    }

    fn pid(&self) -> Option<i32> {
        None
    }

    fn is_paused(&self) -> bool {
        false
    }

    fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>> {
        None
    }

    async fn end(&mut self) -> Result<(), ClusterError> {
        Ok(())
    }
}
