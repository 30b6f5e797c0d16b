//! One use of each request of a workload in an external cluster, before its first fault.

use super::{KeyRegistry, Plan};
use crate::testbed::Service;

/// Where a workload tries its requests.
#[derive(Clone, Copy)]
pub struct Rehearsal<'a> {
    pub plan: &'a Plan<'a>,
    pub service: &'a Service,
    pub keys: &'a KeyRegistry,
}

impl Rehearsal<'_> {
    /// How often each node is tried. The first attempt may have to create a table, and the application may hold it up.
    const ROUNDS: usize = 2;

    /// Makes an attempt at each endpoint in turn, until one succeeds. The error has those of all nodes.
    pub(super) async fn at_any_node<F: Future<Output = Result<(), String>>>(
        &self,
        attempt: impl Fn(String) -> F,
    ) -> Result<(), String> {
        let (nodes, mut errors) = (&self.service.for_clients, Vec::new());
        for node in nodes.iter().cycle().take(nodes.len() * Rehearsal::ROUNDS) {
            let Err(error) = attempt(node.endpoint.clone()).await else {
                return Ok(());
            };
            errors.extend(Some(error).filter(|error| !errors.contains(error)));
        }
        Err(errors.join("; "))
    }
}
