//! Removes the lists of a run from an external cluster.

use std::time::Duration;

use stores::target::TransactionOptions;
use tokio::time::timeout;

use crate::testbed::Service;

/// Lists that one statement deletes, and its timeout.
const LISTS_PER_DELETE: usize = 500;
const LISTS_TIMEOUT: Duration = Duration::from_secs(3);

/// Deletes the lists of transactions at any node that takes writes, if the store keeps them apart. Returns whether none is left.
pub async fn delete_lists(service: &Service, keys: &[String]) -> bool {
    let options = TransactionOptions { timeout: LISTS_TIMEOUT, security: service.client_security() };
    'nodes: for node in &service.nodes {
        let Some(mut client) = service.target.transactions(&node.endpoint, &options) else {
            return true;
        };
        for keys in keys.chunks(LISTS_PER_DELETE) {
            let Some(deletion) = client.delete_lists(keys) else {
                return true;
            };
            if !timeout(LISTS_TIMEOUT, deletion).await.is_ok_and(|deleted| deleted.is_ok()) {
                continue 'nodes;
            }
        }
        return true;
    }
    false
}
