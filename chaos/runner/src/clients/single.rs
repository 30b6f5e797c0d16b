//! A single request to one node.

use std::sync::Arc;
use std::time::Duration;

use engine::auxiliary::{AuxiliaryClient, Request, Response, timed_out};
use engine::clock::RunClock;
use tokio::sync::watch;
use tonic::Status;

use super::EventSink;
use super::connected::{Connected, Node};

/// Sends a request once. The response to a watch is its first message.
pub(crate) async fn single_call(
    node: Node,
    request: Request,
    timeout: Duration,
    clock: RunClock,
    sink: Arc<dyn EventSink>,
) -> Result<Response, Status> {
    let mut connected = Connected {
        client: AuxiliaryClient::single_call(0, request, timeout),
        nodes: vec![node],
        answers: Arc::new(drop),
        clock,
        sink,
        stopping: watch::channel(false).1,
        progress: watch::channel(0).0,
        silences: super::Silences::default(),
    };
    connected.run().await;
    connected.client.take_result().unwrap_or_else(|| Err(timed_out()))
}
