//! What a session does differently in a store with shards, where a node may refuse one key and serve the next.

use std::sync::Arc;
use std::time::Duration;

use loadgen::Call;
use tokio::time::Instant;

use super::attempt::{Attempt, Classification};
use super::session::{Backoff, Session};
use super::{Finding, wrong};

impl Session {
    pub(super) fn has_shards(&self) -> bool {
        self.caller.file.shards.is_some()
    }

    /// Sends a change to the node that took the last one. With shards, a refused change goes on to the next node.
    pub(super) async fn send_change(&mut self, call: Call) -> Result<Attempt, Finding> {
        let (mut attempt, nodes) = (self.send(self.writer, call).await?, self.caller.nodes().len());
        for _ in 1..nodes {
            if !self.has_shards() || !matches!(attempt.classification, Classification::Fail(_)) {
                break;
            }
            // The next attempt has the same value, and may be applied.
            self.denied.pop_if(|denied| denied.call == attempt.call);
            attempt = self.send((attempt.node + 1) % nodes, attempt.call).await?;
        }
        Ok(attempt)
    }

    /// Offers new values of a key to these nodes, until one is acknowledged. After `limit`, returns the last attempt at each.
    pub(super) async fn write_to_shard(
        &mut self,
        key: &Arc<str>,
        nodes: &[usize],
        limit: Duration,
    ) -> Result<Result<Attempt, Vec<Attempt>>, Finding> {
        let mut backoff = Backoff::new();
        loop {
            let mut errors = Vec::new();
            for &node in nodes {
                let call = Call::Put {
                    key: Arc::clone(key),
                    value: self.new_value(key),
                };
                let attempt = self.send(node, call).await?;
                if attempt.is_acknowledged() {
                    self.writer = node;
                    // This write hides whether the refused ones were applied.
                    self.denied.retain(|denied| denied.key() != key);
                    return Ok(Ok(attempt));
                }
                errors.push(attempt);
            }
            if !backoff.lasts(limit).await {
                return Ok(Err(errors));
            }
        }
    }

    /// Like [`Session::write_at_any`], but with shards for enough keys to reach all of them.
    pub(super) async fn write_to_each_shard(
        &mut self,
        nodes: &[usize],
        limit: Duration,
    ) -> Result<Result<Vec<Attempt>, Vec<Attempt>>, Finding> {
        let keys = if self.has_shards() {
            stores::target::shard_probes("", self.caller.nodes().len()).count()
        } else {
            1
        };
        let (began, mut writes) = (Instant::now(), Vec::new());
        for _ in 0..keys {
            match self
                .write_at_any(nodes, limit.saturating_sub(began.elapsed()))
                .await?
            {
                Ok(write) => writes.push(write),
                Err(errors) => return Ok(Err(errors)),
            }
        }
        Ok(Ok(writes))
    }

    /// Waits until all shards take writes. Does nothing in a store without any.
    pub(super) async fn await_shards(&mut self) -> Result<(), Finding> {
        if !self.has_shards() {
            return Ok(());
        }
        let (nodes, limit) = (self.caller.nodes(), self.caller.file.starts_within());
        let written = self.write_to_each_shard(&nodes, limit).await?;
        written
            .map(drop)
            .map_err(|errors| wrong::no_write(&self.caller, &errors, limit).after(self.partition.as_deref()))
    }
}
