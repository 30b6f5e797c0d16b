//! An auxiliary client with its connections: takes its steps in real time.

use std::sync::Arc;
use std::time::Duration;

use engine::auxiliary::{AuxiliaryClient, Report, Request, Response, Step, timed_out};
use engine::clock::RunClock;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use stores::target::{RangeClient, WatchStream};
use tokio::sync::watch::{Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use super::{AnswerSink, EventSink, Silences};

pub(super) struct Connected {
    pub(super) client: AuxiliaryClient,
    pub(super) nodes: Vec<Node>,
    pub(super) clock: RunClock,
    pub(super) sink: Arc<dyn EventSink>,
    pub(super) answers: AnswerSink,
    /// Turns true when sessions are to stop writing.
    pub(super) stopping: Receiver<bool>,
    /// The last index that a watch client has received.
    pub(super) progress: Sender<u64>,
    pub(super) silences: Silences,
}

/// The connection to a node.
pub(crate) enum Node {
    Reference(KeyValueServiceClient<Channel>),
    Other(Box<dyn RangeClient>),
}

impl Node {
    /// The store's `own` client, or else one of the reference store's protocol.
    ///
    /// That connects lazily, and sends no keep-alive pings: the gRPC libraries of other stores close a connection that sends them more
    /// than once in five minutes.
    pub(crate) fn new(own: Option<Box<dyn RangeClient>>, address: &str, limit: Duration) -> Node {
        if let Some(client) = own {
            return Node::Other(client);
        }
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .expect("a loopback address is a valid endpoint")
            .connect_timeout(limit)
            .tcp_nodelay(true);
        Node::Reference(KeyValueServiceClient::new(endpoint.connect_lazy()))
    }
}

impl Connected {
    /// Runs until the client is done, or its sink tells it to stop.
    pub(super) async fn run(&mut self) {
        let (mut result, mut reports) = (None, Vec::new());
        let mut stream: Option<Box<dyn WatchStream>> = None;
        let mut listeners = JoinSet::new();
        loop {
            if *self.stopping.borrow() {
                self.client.stop_writing();
            }
            let step = self.client.step(result.take(), self.clock.now(), &mut reports);
            for report in reports.drain(..) {
                match report {
                    Report::Observation(observation) => self.sink.observe(observation),
                    Report::Answer(answer) => (self.answers)(answer),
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
            if !matches!(step, Step::Receive(_) | Step::Hold(_)) {
                stream = None;
            }
            match step {
                Step::Call(node, request) => {
                    let limit = self.client.draw_timeout();
                    let response = timeout(limit, self.call(node, request, limit, &mut stream)).await;
                    result = Some(response.unwrap_or_else(|_| Err(timed_out())));
                }
                Step::Receive(limit) => {
                    let mut open = stream.take().expect("a client receives only after its watch has begun");
                    if let Ok(message) = timeout(limit, open.next()).await {
                        result = message.transpose().map(|message| message.map(Response::Changes));
                        stream = Some(open);
                    } else if let Some(silence) = self.client.silence() {
                        while listeners.try_join_next().is_some() {}
                        listeners.spawn(self.silences.listen(
                            silence,
                            open,
                            self.clock,
                            self.answers.clone(),
                        ));
                    }
                }
                Step::Sleep(pause) | Step::Hold(pause) => sleep(pause).await,
                Step::Done => return,
            }
        }
    }

    /// Calls a node. One of the reference store is told the time limit too.
    async fn call(
        &mut self,
        node: usize,
        request: Request,
        limit: Duration,
        stream: &mut Option<Box<dyn WatchStream>>,
    ) -> Result<Response, Status> {
        let (response, opened) = match (&mut self.nodes[node], request) {
            (Node::Reference(node), request) => call_reference(node, request, limit).await?,
            (Node::Other(node), Request::Watch(watch)) => (Response::Watch, Some(node.watch(watch).await?)),
            (Node::Other(node), Request::Scan(scan)) => (Response::Scan(node.scan(scan).await?), None),
            (Node::Other(_), other) => unreachable!("only the reference store has sessions, for {other:?}"),
        };
        *stream = opened;
        Ok(response)
    }
}

/// The response, and the stream of a watch.
async fn call_reference(
    node: &mut KeyValueServiceClient<Channel>,
    request: Request,
    limit: Duration,
) -> Result<(Response, Option<Box<dyn WatchStream>>), Status> {
    let response = match request {
        Request::Watch(watch) => {
            // A deadline would end the whole stream.
            let stream = node.watch(watch).await?.into_inner();
            return Ok((Response::Watch, Some(Box::new(stream))));
        }
        Request::Scan(scan) => Response::Scan(node.scan(within(limit, scan)).await?.into_inner()),
        Request::OpenSession(open) => {
            Response::OpenSession(node.open_session(within(limit, open)).await?.into_inner())
        }
        Request::CloseSession(close) => {
            Response::CloseSession(node.close_session(within(limit, close)).await?.into_inner())
        }
        Request::Get(get) => Response::Get(node.get(within(limit, get)).await?.into_inner()),
        Request::Put(put) => Response::Put(node.put(within(limit, put)).await?.into_inner()),
        Request::Delete(delete) => Response::Delete(node.delete(within(limit, delete)).await?.into_inner()),
        Request::CompareAndSwap(swap) => {
            Response::CompareAndSwap(node.compare_and_swap(within(limit, swap)).await?.into_inner())
        }
    };
    Ok((response, None))
}

fn within<T>(limit: Duration, message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(limit);
    request
}
