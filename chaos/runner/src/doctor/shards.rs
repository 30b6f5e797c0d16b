//! What a session does differently in a store with shards, where a node may refuse one key and serve the next.

use std::time::Duration;

use engine::client::Call;
use tokio::time::Instant;

use super::attempt::{Attempt, Classification};
use super::session::Session;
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

    /// The number of new keys that reach all shards.
    fn keys_for_all_shards(&self) -> usize {
        if self.has_shards() { stores::target::shard_probe_count(self.caller.nodes().len()) } else { 1 }
    }

    /// A write of a new key at a node. With shards, further keys are tried while the node refuses them.
    pub(super) async fn write_at(&mut self, node: usize) -> Result<Attempt, Finding> {
        let mut keys_left = self.keys_for_all_shards();
        loop {
            let call = self.new_write();
            let write = self.send(node, call).await?;
            keys_left -= 1;
            if !write.is_denied() || keys_left == 0 {
                return Ok(write);
            }
            // One refused write of each node is enough to read back.
            self.denied.pop_if(|denied| denied.key() == write.key());
        }
    }

    /// Like [`Session::write_at_any`], but with shards for enough keys to reach all of them. Returns the last write.
    pub(super) async fn write_to_each_shard(
        &mut self,
        nodes: &[usize],
        limit: Duration,
    ) -> Result<Result<Attempt, Vec<Attempt>>, Finding> {
        let (began, mut keys_left) = (Instant::now(), self.keys_for_all_shards());
        loop {
            let written = self.write_at_any(nodes, limit.saturating_sub(began.elapsed())).await?;
            keys_left -= 1;
            if written.is_err() || keys_left == 0 {
                return Ok(written);
            }
        }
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
