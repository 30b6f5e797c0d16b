//! A single client on keys of its own. It allows for what a correct store may do: refuse at some nodes, and be stale for a while.

use std::sync::Arc;
use std::time::Duration;

use engine::workload::Workload;
use stores::call::Call;
use tokio::time::{Instant, sleep};

use super::attempt::{Attempt, Classification};
use super::caller::Caller;
use super::finding::Finding;
use super::wrong;

/// The prefix of a session's keys, which no load uses.
const KEY_PREFIX: &str = "whitewater-check-";
/// Time until some node shows an acknowledged write.
const VISIBLE_WITHIN: Duration = Duration::from_secs(5);
/// Time until all nodes that answer reads show an acknowledged write.
const REPLICATED_WITHIN: Duration = Duration::from_secs(15);
/// The initial and the maximum pause between two rounds of attempts. The pause doubles each round.
const PAUSES: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(250));

/// The state of a session.
pub(super) struct Session {
    pub(super) caller: Arc<Caller>,
    /// The workload that generates the values.
    load: Workload,
    /// The prefix of this session's keys.
    prefix: String,
    /// The number of keys and values so far.
    made: u64,
    /// The node for the next change.
    pub(super) writer: usize,
    /// The nodes that have answered reads.
    pub(super) readers: Vec<usize>,
    /// Changes that the client has denied. Nothing touches their keys afterwards.
    pub(super) denied: Vec<Attempt>,
    /// The last fault, if that was a partition. What a restart breaks may be due to the commands in the file.
    pub(super) partition: Option<String>,
}

/// Exponential backoff with a deadline.
pub(super) struct Backoff {
    began: Instant,
    pause: Duration,
}

impl Backoff {
    pub(super) fn new() -> Backoff {
        Backoff { began: Instant::now(), pause: PAUSES.0 }
    }

    /// Pauses and returns true, or returns false if `limit` has passed since the beginning.
    pub(super) async fn lasts(&mut self, limit: Duration) -> bool {
        if self.began.elapsed() > limit {
            return false;
        }
        sleep(self.pause).await;
        self.pause = PAUSES.1.min(2 * self.pause);
        true
    }
}

impl Session {
    pub(super) fn new(caller: Caller, load: Workload) -> Session {
        Session {
            readers: caller.nodes(),
            caller: Arc::new(caller),
            load,
            prefix: KEY_PREFIX.to_owned(),
            made: 0,
            writer: 0,
            denied: Vec::new(),
            partition: None,
        }
    }

    /// Picks a random key prefix, for a cluster that may have keys of earlier sessions.
    pub(super) fn avoid_earlier_keys(&mut self) {
        self.prefix = format!("{KEY_PREFIX}{:08x}-", hosts::random() as u32);
    }

    /// Tries once to delete each key that the session may have written.
    pub(super) async fn delete_keys(&mut self) {
        for number in 1..=self.made {
            let key = format!("{}{number}", self.prefix).into();
            let _ = self.send_change(Call::Delete { key }).await;
        }
    }

    pub(super) fn new_key(&mut self) -> Arc<str> {
        self.made += 1;
        format!("{}{}", self.prefix, self.made).into()
    }

    pub(super) fn new_value(&mut self, key: &str) -> String {
        self.made += 1;
        self.load.value(self.made, key).0
    }

    /// A write of a new value to a new key.
    pub(super) fn new_write(&mut self) -> Call {
        let key = self.new_key();
        let value = self.new_value(&key);
        Call::Put { key, value }
    }

    /// Sends an operation to a node, once.
    pub(super) async fn send(&mut self, node: usize, call: Call) -> Result<Attempt, Finding> {
        let attempt = self.caller.attempt(node, call).await;
        if matches!(attempt.classification, Classification::BrokenClient(_)) {
            return Err(wrong::broken_client(&self.caller, &attempt));
        }
        if attempt.is_denied() && attempt.written().is_some() {
            self.denied.push(attempt.clone());
        }
        Ok(attempt)
    }

    pub(super) async fn read(&mut self, node: usize, key: &Arc<str>) -> Result<Attempt, Finding> {
        self.send(node, Call::Get { key: Arc::clone(key) }).await
    }

    /// Writes to new keys at these nodes in turn, until a write is acknowledged. After `limit`, returns the last attempt at each.
    pub(super) async fn write_at_any(
        &mut self,
        nodes: &[usize],
        limit: Duration,
    ) -> Result<Result<Attempt, Vec<Attempt>>, Finding> {
        // With shards, all attempts have one key: another might belong to a shard that serves.
        let shard_key = self.has_shards().then(|| self.new_key());
        let mut nodes = nodes.to_vec();
        let first = nodes.iter().position(|node| *node == self.writer);
        nodes.rotate_left(first.unwrap_or(0));
        let mut backoff = Backoff::new();
        loop {
            let mut errors = Vec::new();
            for &node in &nodes {
                let key = shard_key.clone().unwrap_or_else(|| self.new_key());
                let value = self.new_value(&key);
                let attempt = self.send(node, Call::Put { key, value }).await?;
                if attempt.is_acknowledged() {
                    self.writer = node;
                    // This write hides whether the refused ones of its key were applied.
                    self.denied.retain(|denied| denied.key() != attempt.key());
                    return Ok(Ok(attempt));
                }
                errors.push(attempt);
            }
            if !backoff.lasts(limit).await {
                errors.sort_by_key(|attempt| attempt.node);
                return Ok(Err(errors));
            }
        }
    }

    /// Writes to a new key at any node.
    pub(super) async fn write(&mut self) -> Result<Attempt, Finding> {
        let (nodes, limit) = (self.caller.nodes(), self.caller.file.starts_within());
        let written = self.write_at_any(&nodes, limit).await?;
        written
            .map_err(|errors| wrong::no_write(&self.caller, &errors, limit).after(self.partition.as_deref()))
    }

    /// Writes to a new key, and waits until the nodes show it.
    pub(super) async fn write_visibly(&mut self) -> Result<Attempt, Finding> {
        let write = self.write().await?;
        self.await_effect(&write, &[None]).await?;
        Ok(write)
    }

    /// Waits until all nodes that answer reads show the effect of an acknowledged change. Until then, they may show what the key held
    /// `before`.
    pub(super) async fn await_effect(
        &mut self,
        change: &Attempt,
        before: &[Option<&str>],
    ) -> Result<(), Finding> {
        let (mut asked, mut is_seen) = (self.readers.clone(), false);
        let mut backoff = Backoff::new();
        loop {
            let (mut stale, mut errors) = (Vec::new(), Vec::new());
            for node in asked {
                let read = self.read(node, change.key()).await?;
                match read.found() {
                    Some(found) if found == change.written() => is_seen = true,
                    Some(found) if before.contains(&found) => stale.push(read),
                    Some(_) => return Err(wrong::other_value(&self.caller, change, &read)),
                    None => errors.push(read),
                }
            }
            if is_seen && stale.is_empty() {
                return Ok(());
            }
            let limit = if is_seen { REPLICATED_WITHIN } else { VISIBLE_WITHIN };
            if !backoff.lasts(limit).await {
                let finding = match stale.first() {
                    Some(read) if is_seen => wrong::not_replicated(&self.caller, change, read, limit),
                    Some(read) => wrong::no_effect(&self.caller, change, read, limit),
                    None => wrong::unanswered(&self.caller, most_informative_error(&errors)),
                };
                return Err(finding.after(self.partition.as_deref()));
            }
            asked = if is_seen {
                stale.iter().map(|read| read.node).collect()
            } else {
                // Another node may lead by now.
                self.caller.nodes()
            };
        }
    }

    /// Reads the key of a change at all nodes that answer reads. Returns a read that shows its value, or else any other answer, or else
    /// an error.
    pub(super) async fn look_for(&mut self, change: &Attempt) -> Result<Attempt, Finding> {
        let mut reads = Vec::new();
        for node in self.readers.clone() {
            let read = self.read(node, change.key()).await?;
            if read.found() == Some(change.written()) {
                return Ok(read);
            }
            reads.push(read);
        }
        let answer = reads.iter().find(|read| read.is_answered());
        Ok(answer.unwrap_or_else(|| most_informative_error(&reads)).clone())
    }

    /// Finds out anew which nodes answer reads, with a key that has a value everywhere.
    pub(super) async fn find_readers(&mut self, write: &Attempt) -> Result<(), Finding> {
        let mut readers = Vec::new();
        for node in self.caller.nodes() {
            if self.read(node, write.key()).await?.is_answered() {
                readers.push(node);
            }
        }
        self.readers = if readers.is_empty() || self.has_shards() { self.caller.nodes() } else { readers };
        Ok(())
    }
}

/// The most informative of `errors`, which must not be empty. A refusal, as by a follower, is the last choice.
pub(super) fn most_informative_error(errors: &[Attempt]) -> &Attempt {
    let other = errors.iter().find(|error| !error.is_denied());
    other.unwrap_or(&errors[0])
}
