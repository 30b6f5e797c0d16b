//! Calls of the suite itself at one node, beside the clients of the load.

use std::time::Duration;

use engine::auxiliary::{AuxiliaryClient, Report, Request, Response, report_opening, timed_out};
use record::Event;
use tonic::Status;

use super::simulation::Simulation;

impl Simulation {
    /// Sends a request to a node, once, and runs until there is a result. That of a watch is its first message.
    pub fn call(&mut self, node: usize, request: Request, timeout: Duration) -> Result<Response, Status> {
        let opens_session = matches!(request, Request::OpenSession(_));
        let client = AuxiliaryClient::single_call(node, request, timeout);
        let result = self.world.run_single_call(client).unwrap_or_else(|| Err(timed_out()));
        if opens_session
            && let Some(Report::Answer(answer)) = report_opening(&result, "", &self.name(node), self.now())
        {
            self.world.auxiliary.answers.push(answer);
        }
        result
    }

    /// Appends an event to the history, with the current time.
    pub fn record(&mut self, event: Event) {
        let world = &mut self.world;
        world.clients.record(event, world.load_time());
        world.check_history();
        world.notify_history();
    }
}
