//! Calls of the suite itself at one node, beside the clients of the load.

use std::time::Duration;

use engine::auxiliary::{AuxiliaryClient, Request, Response, timed_out};
use record::Event;
use tonic::Status;

use super::simulation::Simulation;

impl Simulation {
    /// Sends a request to a node, once, and runs until there is a result. That of a watch is its first message.
    pub fn call(&mut self, node: usize, request: Request, timeout: Duration) -> Result<Response, Status> {
        let client = AuxiliaryClient::single_call(node, request, timeout);
        let result = self.world.run_single_call(client);
        result.unwrap_or_else(|| Err(timed_out()))
    }

    /// Appends an event to the history, with the current time.
    pub fn record(&mut self, event: Event) {
        let world = &mut self.world;
        world.clients.record(event, world.load_time());
        world.check_history();
        world.notify_history();
    }
}
