//! A queue of completed calls for one reader.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use tokio::sync::Notify;

use super::{Answer, CallError};

/// The result of a call.
#[derive(Debug)]
pub struct Completion {
    /// The token given with the call.
    pub token: u64,
    /// When the end of the response was read from the connection.
    pub at: Instant,
    /// The answer, or the error.
    pub result: Result<Answer, CallError>,
}

/// Collects the completions of calls on any number of connections, for a single reader.
#[derive(Debug, Default)]
pub struct Completions {
    arrived: Mutex<Vec<Completion>>,
    notify: Notify,
}

impl Completions {
    /// An empty queue.
    pub fn new() -> Arc<Completions> {
        Arc::default()
    }

    /// Moves all completions to the end of `out`.
    pub fn take_into(&self, out: &mut Vec<Completion>) {
        let mut arrived = self.arrived.lock().unwrap_or_else(PoisonError::into_inner);
        if out.is_empty() {
            std::mem::swap(out, &mut arrived);
        } else {
            out.append(&mut arrived);
        }
    }

    /// Waits until a completion has arrived since the last wait. Cancel safe.
    pub async fn ready(&self) {
        self.notify.notified().await;
    }

    /// Adds a completion and wakes the reader.
    pub fn push(&self, completion: Completion) {
        let mut arrived = self.arrived.lock().unwrap_or_else(PoisonError::into_inner);
        arrived.push(completion);
        // The reader empties the queue before it waits, so only the first completion has to wake it.
        if arrived.len() == 1 {
            self.notify.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_batch_is_taken_in_order_after_one_wake() {
        let completions = Completions::new();
        for token in 0..3 {
            let result = Err(CallError::lost("test"));
            completions.push(Completion { token, at: Instant::now(), result });
        }
        completions.ready().await;
        let mut batch = Vec::new();
        completions.take_into(&mut batch);
        let tokens: Vec<u64> = batch.iter().map(|completion| completion.token).collect();
        assert_eq!(tokens, [0, 1, 2]);
    }
}
