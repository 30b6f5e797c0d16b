//! The task of one connection, directly on the HTTP/2 library. It takes all calls that have arrived, passes the single-key calls to the
//! node as one batch, and writes all their results that are ready. Only other calls get a task of their own.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use h2::RecvStream;
use h2::server::{Builder, Connection, SendResponse};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tonic::codegen::http::{HeaderMap, Request, Response, StatusCode, header};
use tonic::transport::server::Connected;

use super::dispatch::Dispatch;
use super::keep_alive::Activity;
use super::streams::{self, RequestBody};
use super::unary::{Call, UnaryCalls, only_message};

/// Concurrent requests on one client connection.
const STREAMS_PER_CONNECTION_MAX: u32 = 1024;
/// HTTP/2 flow control windows: of one request, and of a whole connection.
const WINDOWS: (u32, u32) = (1 << 20, 8 << 20);
/// Limit of HTTP/2 stream resets on one connection before the node closes it. It applies to resets that the node sent for protocol
/// errors, and to resets that a client sent before the node saw the request. After a pause of the process the latter can be all open
/// streams.
const RESETS_MAX: usize = 1024;
/// Limit of the headers of a request.
const HEADER_BYTES_MAX: u32 = 16 << 10;

/// Serves a connection until it ends. After a change of `closed` it takes no new calls.
pub(super) async fn serve<C>(service: Dispatch, connection: C, closed: watch::Receiver<()>)
where
    C: AsyncRead + AsyncWrite + Connected + Unpin,
{
    let calls = Calls {
        peer: connection.connect_info(),
        unary: UnaryCalls::new(service.handler.clone()),
        activity: Activity::default(),
        service,
    };
    if let Err(error) = run(calls, connection, closed).await {
        tracing::debug!("a connection broke: {error}");
    }
}

async fn run<C>(
    mut calls: Calls<C::ConnectInfo>,
    connection: C,
    mut closed: watch::Receiver<()>,
) -> Result<(), h2::Error>
where
    C: AsyncRead + AsyncWrite + Connected + Unpin,
{
    let handshake = Builder::new()
        .initial_window_size(WINDOWS.0)
        .initial_connection_window_size(WINDOWS.1)
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .max_header_list_size(HEADER_BYTES_MAX)
        .max_local_error_reset_streams(Some(RESETS_MAX))
        .max_pending_accept_reset_streams(RESETS_MAX)
        .handshake(connection);
    let mut http = handshake.await?;
    let pings = http.ping_pong().expect("they are taken only here");
    let mut gone = pin!(calls.activity.clone().peer_is_gone(pings));
    let mut is_closing = false;
    loop {
        tokio::select! {
            biased;
            ended = poll_fn(|cx| calls.poll(&mut http, cx)) => return ended,
            _ = closed.changed(), if !is_closing => {
                is_closing = true;
                http.graceful_shutdown();
            }
            () = &mut gone => {
                tracing::debug!("closed a connection that did not answer a ping");
                return Ok(());
            }
        }
    }
}

/// The calls of one connection.
struct Calls<P> {
    service: Dispatch,
    /// The connection info, which is attached to tonic's requests so that services can identify the caller.
    peer: P,
    unary: UnaryCalls,
    activity: Activity,
}

impl<P: Clone + Send + Sync + 'static> Calls<P> {
    /// Completes when the connection has ended.
    fn poll<C: AsyncRead + AsyncWrite + Unpin>(
        &mut self,
        http: &mut Connection<C, Bytes>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), h2::Error>> {
        self.unary.send_results(cx);
        let ended = loop {
            match http.poll_accept(cx) {
                Poll::Ready(Some(Ok((request, reply)))) => self.begin(request, reply),
                Poll::Ready(Some(Err(error))) => break Poll::Ready(Err(error)),
                Poll::Ready(None) => break Poll::Ready(Ok(())),
                Poll::Pending => break Poll::Pending,
            }
        };
        self.unary.submit();
        self.unary.expire(cx);
        ended
    }

    fn begin(&mut self, request: Request<RecvStream>, mut reply: SendResponse<Bytes>) {
        self.activity.record();
        if !has_grpc_content_type(request.headers()) {
            let mut refusal = Response::new(());
            *refusal.status_mut() = StatusCode::UNSUPPORTED_MEDIA_TYPE;
            return drop(reply.send_response(refusal, true));
        }
        let (mut head, mut rest) = request.into_parts();
        // tonic answers calls with an encoding, and reports the supported ones.
        let plain = !head.headers.contains_key("grpc-encoding");
        let mut first = None;
        if let Some(call) = Call::of(head.uri.path()).filter(|_| plain) {
            // The regular path registers its own waker.
            if let Poll::Ready(data) = streams::poll_data(&mut rest, &mut Context::from_waker(Waker::noop()))
            {
                first = data;
            }
            if let Some(Ok(data)) = &first
                && rest.is_end_stream()
                && let Some(message) = only_message(data)
            {
                return self.unary.begin(call, head.headers, message, reply);
            }
        }
        head.extensions.insert(self.peer.clone());
        let body = RequestBody {
            first,
            rest,
            activity: self.activity.clone(),
        };
        let request = Request::from_parts(head, body);
        tokio::spawn(streams::answer(self.service.clone(), request, reply));
    }
}

/// Refuses all other content types: a web page can make a browser send forms or plain text to any address, but not
/// gRPC.
fn has_grpc_content_type(headers: &HeaderMap) -> bool {
    let content_type = headers.get(header::CONTENT_TYPE);
    content_type.is_some_and(|content_type| content_type.as_bytes().starts_with(b"application/grpc"))
}
