//! An auxiliary client with its connections: takes its steps in real time.

use std::sync::Arc;
use std::time::Duration;

use engine::auxiliary::{AuxiliaryClient, Report, Request, Response, Step, timed_out};
use loadgen::RunClock;
use proto::raft::WatchResponse;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::{sleep, timeout};
use tonic::transport::{Channel, Endpoint};
use tonic::{Status, Streaming};

use super::EventSink;

pub(super) struct Connected {
    pub(super) client: AuxiliaryClient,
    pub(super) nodes: Vec<KeyValueServiceClient<Channel>>,
    pub(super) request_timeout: Duration,
    pub(super) clock: RunClock,
    pub(super) sink: Arc<dyn EventSink>,
    /// Turns true when sessions are to stop writing.
    pub(super) stopping: Receiver<bool>,
    /// The last index that a watch client has received.
    pub(super) progress: Sender<u64>,
}

/// Connects lazily. There are no keep-alive pings: the gRPC libraries of other stores close a connection that sends them more than once
/// in five minutes.
pub(super) fn connect(address: &str, limit: Duration) -> KeyValueServiceClient<Channel> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .expect("a loopback address is a valid endpoint")
        .connect_timeout(limit)
        .tcp_nodelay(true);
    KeyValueServiceClient::new(endpoint.connect_lazy())
}

impl Connected {
    /// Runs until the client is done, or its sink tells it to stop.
    pub(super) async fn run(&mut self) {
        let (mut result, mut reports) = (None, Vec::new());
        let mut stream: Option<Streaming<WatchResponse>> = None;
        loop {
            if *self.stopping.borrow() {
                self.client.stop_writing();
            }
            let step = self.client.step(result.take(), self.clock.now(), &mut reports);
            for report in reports.drain(..) {
                match report {
                    Report::Observation(observation) => self.sink.observe(observation),
                    Report::Event(event) => {
                        if self.sink.event(event).is_break() {
                            return;
                        }
                    }
                }
            }
            if let Some(index) = self.client.watched_up_to() {
                self.progress.send_replace(index);
            }
            if !matches!(step, Step::Receive(_)) {
                stream = None;
            }
            match step {
                Step::Call(node, request) => {
                    let response = timeout(self.request_timeout, self.call(node, request, &mut stream)).await;
                    result = Some(response.unwrap_or_else(|_| Err(timed_out())));
                }
                Step::Receive(limit) => {
                    let stream = stream
                        .as_mut()
                        .expect("a client receives only after its watch has begun");
                    let message = timeout(limit, stream.message()).await.unwrap_or(Ok(None));
                    result = message.transpose().map(|message| message.map(Response::Changes));
                }
                Step::Sleep(pause) => sleep(pause).await,
                Step::Done => return,
            }
        }
    }

    /// Calls a node, which is told the time limit too.
    async fn call(
        &mut self,
        node: usize,
        request: Request,
        stream: &mut Option<Streaming<WatchResponse>>,
    ) -> Result<Response, Status> {
        let (node, limit) = (&mut self.nodes[node], self.request_timeout);
        Ok(match request {
            Request::Watch(watch) => {
                *stream = Some(node.watch(within(limit, watch)).await?.into_inner());
                Response::Watch
            }
            Request::Scan(scan) => Response::Scan(node.scan(within(limit, scan)).await?.into_inner()),
            Request::OpenSession(open) => {
                Response::OpenSession(node.open_session(within(limit, open)).await?.into_inner())
            }
            Request::Get(get) => Response::Get(node.get(within(limit, get)).await?.into_inner()),
            Request::Put(put) => Response::Put(node.put(within(limit, put)).await?.into_inner()),
            Request::Delete(delete) => {
                Response::Delete(node.delete(within(limit, delete)).await?.into_inner())
            }
            Request::CompareAndSwap(swap) => {
                Response::CompareAndSwap(node.compare_and_swap(within(limit, swap)).await?.into_inner())
            }
        })
    }
}

fn within<T>(limit: Duration, message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(limit);
    request
}
