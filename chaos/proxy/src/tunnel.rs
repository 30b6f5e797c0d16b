//! A TCP connection inside a `Tunnel` call, and the connection to an agent that carries such calls.
//!
//! All load on other hosts passes here.
//!
//! A stream of gRPC does not tell how a connection ended: for the server, a cancelled call ends like a
//! finished one. So the messages tell it, in both directions alike:
//!
//! * An empty segment closes the direction in which it is sent. The other one stays open.
//! * If a stream ends before both directions are closed, the connection was reset.

use std::io;
use std::net::Ipv4Addr;
use std::pin::Pin;
use std::sync::Arc;

use bytes::BytesMut;
use hosts::place::connection::{CONNECTION_WINDOW, KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT, STREAM_WINDOW};
use hosts::place::stdio::Connection;
use hosts::sockets::Callers;
use proto::chaos::host_service_client::HostServiceClient;
use proto::chaos::host_service_server::{HostService, HostServiceServer};
use proto::chaos::{self as wire, FetchRequest, FilePart, Segment};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot};
use tonic::codegen::tokio_stream::wrappers::ReceiverStream;
use tonic::codegen::tokio_stream::{Stream, StreamExt, once, pending};
use tonic::transport::{Channel, Server};
use tonic::{Request, Response, Status, Streaming};

pub use hosts::place::connection::connect;

/// The most pending HTTP/2 stream resets. Clients may give up many connections at once, and by default 20 resets end the connection of the
/// agent.
const RESETS_MAX: usize = 1 << 20;
/// Segments of a connection that may wait to be sent.
const SEGMENTS_QUEUED_MAX: usize = 4;
/// The most data in a segment.
const SEGMENT_BYTES_MAX: usize = 64 << 10;
/// The least free space in the buffer that is worth a read call.
const READ_BYTES_MIN: usize = 4 << 10;

/// The parts of the files that an agent returns.
pub type FileParts = ReceiverStream<Result<FilePart, Status>>;

/// The calls that an agent answers beside tunnels.
#[tonic::async_trait]
pub trait AgentCalls: Send + Sync {
    /// Handles a request.
    async fn execute(&self, request: wire::Order) -> Result<Response<wire::Result>, Status>;

    /// Returns the files of the nodes.
    fn fetch(&self, request: FetchRequest) -> FileParts;
}

/// The byte stream between an agent and the program that has started it.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// Serves this connection only, until `stop` is dropped and all calls have ended. The future is large, so it is boxed.
pub fn serve(
    calls: Arc<dyn AgentCalls>,
    connection: Connection<Box<dyn Duplex>>,
    stop: oneshot::Receiver<()>,
) -> impl Future<Output = Result<(), tonic::transport::Error>> + Send + Unpin {
    let incoming = once(Ok::<_, io::Error>(connection)).chain(pending());
    let serving = Server::builder()
        .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
        .http2_max_pending_accept_reset_streams(Some(RESETS_MAX))
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .add_service(HostServiceServer::new(Service(calls)))
        .serve_with_incoming_shutdown(incoming, async { _ = stop.await });
    Box::pin(serving)
}

struct Service(Arc<dyn AgentCalls>);

#[tonic::async_trait]
impl HostService for Service {
    type TunnelStream = Pin<Box<dyn Stream<Item = Result<Segment, Status>> + Send>>;
    type FetchStream = FileParts;

    async fn execute(&self, request: Request<wire::Order>) -> Result<Response<wire::Result>, Status> {
        self.0.execute(request.into_inner()).await
    }

    async fn tunnel(
        &self,
        request: Request<Streaming<Segment>>,
    ) -> Result<Response<Self::TunnelStream>, Status> {
        let mut incoming = request.into_inner();
        let first = incoming.message().await?.unwrap_or_default();
        let port = u16::try_from(first.port).unwrap_or_default();
        let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await;
        let socket = socket.map_err(|error| {
            Status::failed_precondition(format!("cannot connect to 127.0.0.1:{port}: {error}"))
        })?;
        let (outgoing, segments) = mpsc::channel(SEGMENTS_QUEUED_MAX);
        tokio::spawn(carry(socket, outgoing, incoming));
        Ok(Response::new(Box::pin(ReceiverStream::new(segments).map(Ok::<_, Status>))))
    }

    async fn fetch(&self, request: Request<FetchRequest>) -> Result<Response<FileParts>, Status> {
        Ok(Response::new(self.0.fetch(request.into_inner())))
    }
}

/// Forwards a connection of this user to a port of the loopback interface on the host of an agent.
pub async fn forward(caller: TcpStream, port: u16, mut client: HostServiceClient<Channel>) {
    if !Callers::restricted().admit(&caller) {
        return;
    }
    let (sender, segments) = mpsc::channel(SEGMENTS_QUEUED_MAX);
    let first = Segment { port: port.into(), ..Segment::default() };
    // The queue is empty and its other end exists.
    let _ = sender.try_send(first);
    match client.tunnel(ReceiverStream::new(segments)).await {
        Ok(answer) => carry(caller, sender, answer.into_inner()).await,
        // Makes closing the connection reset it.
        Err(_) => _ = caller.set_zero_linger(),
    }
}

/// Carries the data of a socket over a call until both directions are closed, or the connection is reset on one side, which resets it on
/// the other. Both ends of the call use this: `outgoing` leads into their own stream, `incoming` is the stream of the other end.
async fn carry(mut socket: TcpStream, outgoing: mpsc::Sender<Segment>, mut incoming: Streaming<Segment>) {
    // If this fails, the socket is closed, and reading fails as well.
    let _ = socket.set_nodelay(true);
    match exchange(&mut socket, &outgoing, &mut incoming).await {
        Ok(()) => {
            drop((socket, outgoing));
            // Dropping the stream before its end would cancel the call, and discard what is not sent yet.
            while let Ok(Some(_)) = incoming.message().await {}
        }
        Err(error) => {
            tracing::debug!(%error, "a forwarded connection was reset");
            // Makes closing the connection reset it.
            let _ = socket.set_zero_linger();
        }
    }
}

async fn exchange(
    socket: &mut TcpStream,
    outgoing: &mpsc::Sender<Segment>,
    incoming: &mut Streaming<Segment>,
) -> io::Result<()> {
    let (reader, writer) = socket.split();
    let (done, all_sent) = oneshot::channel();
    tokio::try_join!(send(reader, outgoing, done), receive(writer, incoming, all_sent))?;
    Ok(())
}

/// Sends what the socket receives. `done` is dropped after the closing segment.
async fn send(
    mut reader: ReadHalf<'_>,
    outgoing: &mpsc::Sender<Segment>,
    done: oneshot::Sender<()>,
) -> io::Result<()> {
    let mut buffer = BytesMut::new();
    loop {
        if buffer.capacity() < READ_BYTES_MIN {
            buffer.reserve(SEGMENT_BYTES_MAX);
        }
        let count = reader.read_buf(&mut buffer).await?;
        let segment = Segment { data: buffer.split().freeze(), ..Segment::default() };
        outgoing.send(segment).await.map_err(|_| reset())?;
        if count == 0 {
            drop(done);
            return Ok(());
        }
    }
}

/// Writes what arrives to the socket. Returns only after everything was sent, because the connection may be
/// reset until then.
async fn receive(
    mut writer: WriteHalf<'_>,
    incoming: &mut Streaming<Segment>,
    all_sent: oneshot::Receiver<()>,
) -> io::Result<()> {
    loop {
        match incoming.message().await {
            Ok(Some(segment)) if segment.data.is_empty() => break,
            Ok(Some(segment)) => writer.write_all(&segment.data).await?,
            Ok(None) | Err(_) => return Err(reset()),
        }
    }
    writer.shutdown().await?;
    tokio::select! {
        // The other end finishes its stream as soon as it has received everything.
        biased;
        _ = all_sent => Ok(()),
        _ = incoming.message() => Err(reset()),
    }
}

fn reset() -> io::Error {
    io::ErrorKind::ConnectionReset.into()
}
