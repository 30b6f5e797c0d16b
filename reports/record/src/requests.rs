//! What an operator has asked of the cluster during a run, and for how long.

use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};

use crate::Nanos;
use crate::answers::OperatorLog;

/// What is requested for a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Act {
    /// Transfer leadership to the node.
    Transfer,
    /// Make the node take a snapshot.
    Snapshot,
    /// Add the node as a member.
    Join,
    /// Give the node another address.
    Move,
    /// Promote the node to a voter.
    Promotion,
    /// Remove the node from the cluster.
    Removal,
    /// Replace the removed node with a new one.
    Replacement,
}

/// A request that is repeated until it is done or given up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// What is requested.
    pub act: Act,
    /// The target node.
    pub node: String,
    /// The time of the first attempt.
    pub asked: Nanos,
    /// The end of the last attempt; absent if the run ended first.
    pub ended: Option<Nanos>,
    /// Whether the cluster has completed the request.
    pub is_done: bool,
}

/// All requests so far. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Requests(Arc<Mutex<Vec<Request>>>, OperatorLog);

impl Requests {
    /// Records the first attempt of a request.
    pub fn begin(&self, act: Act, node: &str, now: Nanos) {
        self.lock().push(Request { act, node: node.to_owned(), asked: now, ended: None, is_done: false });
    }

    /// Records the end of the open request for a node, if there is one.
    pub fn end(&self, node: &str, now: Nanos, is_done: bool) {
        let mut requests = self.lock();
        let is_open = |request: &&mut Request| request.node == node && request.ended.is_none();
        if let Some(request) = requests.iter_mut().rfind(is_open) {
            (request.ended, request.is_done) = (Some(now), is_done);
        }
    }

    /// All requests, in the order of their first attempts.
    pub fn all(&self) -> Vec<Request> {
        self.lock().clone()
    }

    /// The single attempts, with their responses.
    pub fn calls(&self) -> &OperatorLog {
        &self.1
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Request>> {
        self.0.lock().expect("no thread panics while it holds the lock")
    }
}
