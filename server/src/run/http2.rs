//! The task of one connection, directly on the HTTP/2 library. It takes all calls that have arrived, passes the single-key calls to the
//! node as one batch, and writes all their results that are ready. Only other calls get a task of their own.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use h2::RecvStream;
use h2::server::{Builder, Connection, SendResponse};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tonic::Status;
use tonic::codegen::http::{self, Request, Response, StatusCode, header};
use tonic::transport::server::Connected;

use super::dispatch::Dispatch;
use super::keep_alive::Activity;
use super::methods::{Method, Service};
use super::read_quota::{BYTES_PER_POLL, ReadQuota};
use super::request_body::{RequestBody, poll_data};
use super::streams::RegularCall;
use super::unary::{Call, UnaryCalls, only_message};
use crate::grpc::deadline::Deadline;
use crate::grpc::memory::{Backlog, Budget, Outgoing, SMALL_BYTES_MAX, Share, exhausted};

/// Concurrent requests on one client connection.
const STREAMS_PER_CONNECTION_MAX: u32 = 1024;
/// Calls on the regular path that a connection may have even if other clients have used up the node's limit.
const OWN_CALLS_MAX: usize = 8;
/// HTTP/2 flow control windows: of one request, and of a whole connection. The largest put fits into the first. Otherwise a client
/// would begin all its puts before it could finish one.
const WINDOWS: (u32, u32) = ((1 << 20) + (8 << 10), 8 << 20);
/// The node closes a connection after it has reset this many streams for protocol errors.
const ERROR_RESETS_MAX: usize = 1024;
/// Limit of the calls that a client has reset before the node has taken them. The node takes all in each poll, and a call with its reset
/// has more than 16 bytes, so no pause of the process reaches this.
const CLIENT_RESETS_MAX: usize = BYTES_PER_POLL / 16;
/// Limit of the headers of a request.
const HEADER_BYTES_MAX: u32 = 16 << 10;
static ENCODING: http::HeaderName = http::HeaderName::from_static("grpc-encoding");

/// Serves a connection until it ends, if its handshake is done by `deadline`. After a change of `closed` it takes no new calls.
pub(super) async fn serve<C>(service: Dispatch, connection: C, deadline: Instant, closed: watch::Receiver<()>)
where
    C: AsyncRead + AsyncWrite + Connected + Unpin,
{
    let unary_backlog = Backlog::of_unary_calls(&service.handler.memory);
    let calls = Calls {
        peer: connection.connect_info(),
        unary: UnaryCalls::new(service.handler.clone(), unary_backlog.clone()),
        unary_backlog,
        stream_backlog: Backlog::of_streams(&service.handler.memory),
        own_calls: Budget::new(OWN_CALLS_MAX),
        quota: ReadQuota::default(),
        activity: Activity::default(),
        service,
    };
    if let Err(error) = run(calls, connection, deadline, closed).await {
        tracing::debug!("a connection broke: {error}");
    }
}

async fn run<C>(
    mut calls: Calls<C::ConnectInfo>,
    connection: C,
    deadline: Instant,
    mut closed: watch::Receiver<()>,
) -> Result<(), h2::Error>
where
    C: AsyncRead + AsyncWrite + Connected + Unpin,
{
    let handshake = Builder::new()
        .initial_window_size(WINDOWS.0)
        .initial_connection_window_size(WINDOWS.1)
        .max_concurrent_streams(STREAMS_PER_CONNECTION_MAX)
        .max_send_buffer_size(SMALL_BYTES_MAX)
        .max_header_list_size(HEADER_BYTES_MAX)
        .max_local_error_reset_streams(Some(ERROR_RESETS_MAX))
        .max_pending_accept_reset_streams(CLIENT_RESETS_MAX)
        .handshake(calls.quota.limit(connection));
    let Ok(http) = timeout_at(deadline, handshake).await else {
        tracing::debug!("closed a connection that did not finish its HTTP/2 handshake");
        return Ok(());
    };
    let mut http = http?;
    let pings = http.ping_pong().expect("they are taken only here");
    let mut gone = pin!(calls.activity.clone().peer_is_gone(pings));
    let backlogs = [Arc::clone(&calls.unary_backlog), Arc::clone(&calls.stream_backlog)];
    let mut stalled = pin!(Backlog::reader_has_stalled(&backlogs));
    let mut is_closing = false;
    loop {
        tokio::select! {
            biased;
            ended = poll_fn(|cx| calls.poll(&mut http, cx)) => return ended,
            _ = closed.changed(), if !is_closing => {
                is_closing = true;
                http.graceful_shutdown();
            }
            () = &mut stalled => {
                tracing::warn!("closed a connection whose client has stopped reading its responses: other clients need the memory");
                return Ok(());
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
    unary_backlog: Arc<Backlog>,
    stream_backlog: Arc<Backlog>,
    own_calls: Arc<Budget>,
    quota: ReadQuota,
    activity: Activity,
}

impl<P: Clone + Send + Sync + 'static> Calls<P> {
    /// Completes when the connection has ended.
    fn poll<C: AsyncRead + AsyncWrite + Unpin>(
        &mut self,
        http: &mut Connection<C, Outgoing>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), h2::Error>> {
        self.quota.renew();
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

    fn begin(&mut self, request: Request<RecvStream>, mut reply: SendResponse<Outgoing>) {
        self.activity.record();
        // A call that waits registers a waker of its own.
        let cx = &mut Context::from_waker(Waker::noop());
        if reply.poll_reset(cx).is_ready() {
            return;
        }
        if let Some(refusal) = refusal_of_other_protocols(&request) {
            return drop(reply.send_response(refusal, true));
        }
        let deadline = Deadline::from_now(request.headers());
        let (mut head, mut rest) = request.into_parts();
        // tonic answers calls with an encoding, and reports the supported ones.
        let plain = !head.headers.contains_key(&ENCODING);
        let mut first = None;
        if let Some(call) = Call::of(head.uri.path()).filter(|_| plain) {
            if let Poll::Ready(data) = poll_data(&mut rest, cx) {
                first = data;
            }
            if let Some(Ok(data)) = &first
                && rest.is_end_stream()
                && let Some(message) = only_message(data)
            {
                return self.unary.begin(call, deadline.map(Deadline::answer_by), message, reply);
            }
        }
        head.extensions.insert(self.peer.clone());
        let method = Method::of(head.uri.path());
        let activity = self.activity.clone();
        let body = RequestBody { first, rest, activity };
        let share = match self.admit(method) {
            Ok(share) => share,
            Err(refusal) => {
                body.discard();
                return drop(reply.send_response(refusal.into_http(), true));
            }
        };
        let backlog = if method.streams_values { &self.stream_backlog } else { &self.unary_backlog };
        let call = RegularCall {
            service: self.service.clone(),
            method,
            deadline,
            backlog: Arc::clone(backlog),
            _share: share,
        };
        tokio::spawn(call.answer(Request::from_parts(head, body), reply));
    }

    /// Counts a call on the regular path, unless it is a peer's.
    fn admit(&self, method: Method) -> Result<Option<Share>, Status> {
        if method.service == Service::Peers {
            return Ok(None);
        }
        let all_calls = &self.service.handler.memory.calls;
        let share = all_calls.try_take(1).or_else(|| self.own_calls.try_take(1));
        share.map(Some).ok_or_else(|| exhausted("the clients of this node have too many open calls"))
    }
}

/// The response to a request that is not gRPC. A web page can make a browser send forms or plain text to any address, but not gRPC.
fn refusal_of_other_protocols(request: &Request<RecvStream>) -> Option<Response<()>> {
    let content_type = request.headers().get(header::CONTENT_TYPE);
    let refusal = if !content_type.is_some_and(|text| text.as_bytes().starts_with(b"application/grpc")) {
        Response::builder().status(StatusCode::UNSUPPORTED_MEDIA_TYPE)
    } else if request.method() != http::Method::POST {
        Response::builder().status(StatusCode::METHOD_NOT_ALLOWED).header(header::ALLOW, "POST")
    } else {
        return None;
    };
    Some(refusal.body(()).expect("the status and the header are valid"))
}
