//! A service beside the nodes that names their leader, such as Sentinel.

use std::sync::Arc;

use super::Target;

/// What [`Target::find_leader_service`] has found; by default nothing.
#[derive(Debug)]
pub struct LeaderService<C = Arc<dyn Target>> {
    /// The client that follows the service.
    pub client: Option<C>,
    /// The addresses of further nodes that the service may name as the leader. The client does not know them.
    pub announced: Vec<String>,
    /// What the user is told.
    pub remarks: Remarks,
}

/// What the user is told about a [`LeaderService`].
#[derive(Debug, Clone, Default)]
pub struct Remarks {
    /// A sentence that says whom the client follows.
    pub news: Option<String>,
    /// Why the result of a run may differ from what a driver would see.
    pub note: Option<String>,
}

impl<C> Default for LeaderService<C> {
    fn default() -> Self {
        LeaderService { client: None, announced: Vec::new(), remarks: Remarks::default() }
    }
}

impl<C> LeaderService<C> {
    /// The same, with the client inside a target.
    pub(crate) fn within<T: Target>(self, target: impl FnOnce(C) -> T) -> LeaderService {
        LeaderService {
            announced: self.announced,
            client: self.client.map(|client| Arc::new(target(client)) as _),
            remarks: self.remarks,
        }
    }
}
