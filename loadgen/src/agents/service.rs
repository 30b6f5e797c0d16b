//! The gRPC service of an agent, which handles one run at a time.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use engine::clock::RunClock;
use hosts::place::connection::{KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT};
use hosts::place::stdio::Connection;
use proto::agent::agent_service_server::{AgentService, AgentServiceServer};
use proto::agent::{ClockRequest, ClockResponse, Order, Report};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt, once, pending};
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status, Streaming};

use super::session::Session;

/// Capacity of the report queue.
const REPORTS_QUEUED_MAX: usize = 16;
/// Interval and timeout of HTTP/2 keep-alive pings over a network.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

/// Serves coordinators on `listener` until the future is dropped, which also ends the current run. `clock` answers
/// clock requests.
pub async fn serve(listener: TcpListener, clock: RunClock) -> Result<(), tonic::transport::Error> {
    let (service, _runs) = service(clock);
    Server::builder()
        .http2_keepalive_interval(Some(KEEP_ALIVE))
        .http2_keepalive_timeout(Some(KEEP_ALIVE))
        .add_service(service)
        .serve_with_incoming(TcpIncoming::from(listener).with_nodelay(Some(true)))
        .await
}

/// Like [`serve`], but for the one coordinator at the other end of `stream`, and only until it closes the connection or
/// has been silent for too long.
pub async fn serve_connection<T>(stream: T, clock: RunClock) -> Result<(), tonic::transport::Error>
where
    T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (service, _runs) = service(clock);
    let (connection, end) = Connection::new(stream);
    let serving = Server::builder()
        .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
        .add_service(service)
        .serve_with_incoming(once(Ok::<_, io::Error>(connection)).chain(pending()));
    tokio::select! {
        served = serving => served,
        () = end.reached() => Ok(()),
    }
}

/// The service, and a guard that ends its runs: connections may outlive their server, but runs must not.
fn service(clock: RunClock) -> (AgentServiceServer<Agent>, AbortOnDrop) {
    let sessions = Sessions::default();
    let runs = AbortOnDrop(Sessions::clone(&sessions));
    let agent = Agent { clock, busy: Arc::new(Mutex::new(())), sessions };
    (AgentServiceServer::new(agent), runs)
}

struct Agent {
    clock: RunClock,
    busy: Arc<Mutex<()>>,
    sessions: Sessions,
}

/// Tasks of runs that are in progress or sending their results.
type Sessions = Arc<std::sync::Mutex<JoinSet<()>>>;

/// Aborts the tasks when dropped.
struct AbortOnDrop(Sessions);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).abort_all();
    }
}

#[tonic::async_trait]
impl AgentService for Agent {
    type RunStream = Pin<Box<dyn Stream<Item = Result<Report, Status>> + Send>>;

    async fn clock(&self, _: Request<ClockRequest>) -> Result<Response<ClockResponse>, Status> {
        let received = self.clock.now();
        Ok(Response::new(ClockResponse { received, sent: self.clock.now() }))
    }

    async fn run(&self, request: Request<Streaming<Order>>) -> Result<Response<Self::RunStream>, Status> {
        let busy = Arc::clone(&self.busy).try_lock_owned().map_err(|_| {
            Status::failed_precondition(
                "this agent is busy with another run; wait for its end, or use another agent",
            )
        })?;
        let (reports, stream) = mpsc::channel(REPORTS_QUEUED_MAX);
        let session = Session { clock: self.clock, orders: request.into_inner(), reports: reports.clone() };
        let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        while sessions.try_join_next().is_some() {}
        sessions.spawn(async move {
            if let Err(status) = session.serve(busy).await {
                // The receiver is gone if the coordinator has disconnected.
                let _ = reports.send(Err(status)).await;
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }
}
