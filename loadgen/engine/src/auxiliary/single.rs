//! A client that makes one call at one node, and keeps the result for its owner.

use std::time::Duration;

use tonic::Status;

use super::{Request, Response, Step, StepResult};

pub(super) struct Single {
    /// The call, until it is made.
    call: Option<(usize, Request)>,
    /// How long a watch waits for each message.
    patience: Duration,
    pub(super) result: StepResult,
}

impl Single {
    pub(super) fn new(node: usize, request: Request, patience: Duration) -> Single {
        Single { call: Some((node, request)), patience, result: None }
    }

    pub(super) fn step(&mut self, result: StepResult) -> Step {
        if let Some((node, request)) = self.call.take() {
            return Step::Call(node, request);
        }
        self.result = match result {
            Some(Ok(Response::Watch)) => return Step::Receive(self.patience),
            None => Some(Err(Status::deadline_exceeded("the stream stayed silent, or ended"))),
            result => result,
        };
        Step::Done
    }
}
