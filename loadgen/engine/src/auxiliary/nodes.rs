//! The nodes as a client sees them: one is in use, and the others are alternatives.

use std::time::Duration;

use proto::metadata;
use tonic::Status;

use super::{Request, Step};

/// The pause before trying the next node.
const RETRY_PAUSE: Duration = Duration::from_millis(25);
/// Redirects followed without a pause: one to the leader, and one more in case it has just changed.
const REDIRECTS_MAX: u32 = 2;

pub(super) struct Nodes {
    names: Vec<String>,
    current: usize,
    /// Redirects since the last pause. Two nodes that name each other must not cause a tight loop.
    redirects: u32,
}

impl Nodes {
    pub(super) fn new(names: &[String], first: usize) -> Nodes {
        Nodes { names: names.to_vec(), current: first, redirects: 0 }
    }

    pub(super) fn count(&self) -> usize {
        self.names.len()
    }

    /// The index of the node in use.
    pub(super) fn current(&self) -> usize {
        self.current
    }

    /// The name of the node in use.
    pub(super) fn name(&self) -> &str {
        &self.names[self.current]
    }

    /// Calls the node in use.
    pub(super) fn call(&self, request: Request) -> Step {
        Step::Call(self.current, request)
    }

    pub(super) fn use_next(&mut self) {
        self.current = (self.current + 1) % self.names.len();
    }

    /// After an error: switches to the leader that it names, or else to the next node. Returns the pause before the next call, which is
    /// zero if that leader may be right.
    pub(super) fn switch_after_error(&mut self, error: &Status) -> Duration {
        let hint = error.metadata().get(metadata::LEADER_ID);
        let leader = hint.and_then(|id| self.names.iter().position(|name| name.as_bytes() == id.as_bytes()));
        match leader {
            Some(leader) if leader != self.current => {
                self.current = leader;
                self.redirects += 1;
                if self.redirects <= REDIRECTS_MAX {
                    return Duration::ZERO;
                }
            }
            _ => self.use_next(),
        }
        self.redirects = 0;
        RETRY_PAUSE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_that_name_each_other_as_leader_cause_no_tight_loop() {
        let names = ["n1", "n2"].map(str::to_owned);
        let mut nodes = Nodes::new(&names, 0);
        let mut pauses = Vec::new();
        for leader in names.iter().rev().cycle().take(6) {
            let mut error = Status::unavailable("not the leader");
            error.metadata_mut().insert(metadata::LEADER_ID, leader.parse().unwrap());
            pauses.push(!nodes.switch_after_error(&error).is_zero());
        }
        assert_eq!(pauses, [false, false, true, false, false, true]);
    }
}
