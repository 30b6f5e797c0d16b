//! The regular path of a call: through tonic's layers, in a task of its own that ends when the client cancels the call.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http_body::{Body as HttpBody, Frame};
use proto::metadata;
use tonic::body::Body;
use tonic::codegen::Service as _;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::{Code, Status};

use super::backlog::Backlog;
use super::dispatch::Dispatch;
use super::keep_alive::Activity;
use super::methods::{Method, Responses};
use super::request_limits::RequestLimits;
use crate::grpc::deadline::{Deadline, until};

/// The body of a request.
pub(super) struct RequestBody {
    /// What was read before the call took this path.
    first: Option<Result<Bytes, h2::Error>>,
    rest: RecvStream,
    limits: RequestLimits,
    activity: Activity,
}

impl RequestBody {
    pub(super) fn new(
        first: Option<Result<Bytes, h2::Error>>,
        rest: RecvStream,
        limits: RequestLimits,
        activity: Activity,
    ) -> RequestBody {
        RequestBody {
            first,
            rest,
            limits,
            activity,
        }
    }

    /// Cuts the next data of the request where it goes beyond a limit. The refusal follows as the next frame.
    fn admit(&mut self, mut data: Bytes) -> Frame<Bytes> {
        data.truncate(self.limits.admit(&data));
        Frame::data(data)
    }
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        if let Some(refusal) = self.limits.refusal() {
            return Poll::Ready(Some(Err(refusal)));
        }
        let next = match self.first.take() {
            Some(first) => Some(first),
            None => ready!(poll_data(&mut self.rest, cx)),
        };
        self.activity.record();
        Poll::Ready(match next {
            // An early end, and no failure (RFC 9113 §8.1).
            Some(Err(error)) if error.reason() == Some(Reason::NO_ERROR) => None,
            next => next.map(|data| Ok(self.admit(data?))),
        })
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.rest.is_end_stream() && self.limits.refusal().is_none()
    }
}

/// The next data of a request. Releases as much flow control capacity to the client.
pub(super) fn poll_data(
    body: &mut RecvStream,
    cx: &mut Context<'_>,
) -> Poll<Option<Result<Bytes, h2::Error>>> {
    let next = ready!(body.poll_data(cx));
    if let Some(Ok(data)) = &next {
        // Releasing capacity fails only for a stream that has ended.
        let _ = body.flow_control().release_capacity(data.len());
    }
    Poll::Ready(next)
}

/// A call on the regular path.
pub(super) struct RegularCall {
    pub(super) service: Dispatch,
    pub(super) method: Method,
    pub(super) deadline: Option<Deadline>,
    /// Set if its responses can be large.
    pub(super) backlog: Option<Backlog>,
}

impl RegularCall {
    pub(super) async fn answer(mut self, request: Request<RequestBody>, mut reply: SendResponse<Bytes>) {
        // Handlers know the deadline too, and give a better error before the cut-off.
        let cut_off = until(self.deadline.map(Deadline::cut_off));
        let response = tokio::select! {
            biased;
            response = self.through_tonic(request.map(Body::new)) => response,
            _ = poll_fn(|cx| reply.poll_reset(cx)) => return,
            () = cut_off => Status::cancelled("Timeout expired").into_http(),
        };
        if let Err(error) = self.send(response, reply).await {
            tracing::debug!("a response was not sent: {error}");
        }
    }

    async fn through_tonic(&mut self, mut request: Request<Body>) -> Response<Body> {
        if let Some(deadline) = self.deadline {
            request.extensions_mut().insert(deadline);
        }
        let backlog = self
            .backlog
            .as_ref()
            .filter(|_| self.method.responses == Responses::Values);
        let Ok(response) = paced(backlog, self.service.call(request)).await;
        match decoding_error(response.headers()).filter(|_| self.method.takes_one_message) {
            Some(error) => {
                let handler = &self.service.handler;
                handler
                    .refuse_undecoded(self.method.operation, error, self.method.request_bytes_max)
                    .into_http()
            }
            None => response,
        }
    }

    /// Sends a response no faster than the client reads it.
    async fn send(self, response: Response<Body>, mut reply: SendResponse<Bytes>) -> Result<(), h2::Error> {
        let (head, body) = response.into_parts();
        let is_empty = body.is_end_stream();
        let mut stream = reply.send_response(Response::from_parts(head, ()), is_empty)?;
        if is_empty {
            return Ok(());
        }
        let deadline = self.deadline.filter(|_| self.method.ends_at_deadline);
        tokio::select! {
            biased;
            sent = self.send_body(body, &mut stream) => sent,
            () = until(deadline.map(Deadline::cut_off)) => {
                let mut trailers = HeaderMap::new();
                Status::deadline_exceeded("the deadline of the call has passed").add_header(&mut trailers)?;
                stream.send_trailers(trailers)
            }
        }
    }

    async fn send_body(&self, mut body: Body, stream: &mut SendStream<Bytes>) -> Result<(), h2::Error> {
        // The one message of a unary call is encoded in the poll in which its handler has ended, and its trailers must not wait.
        let pacing = self
            .backlog
            .as_ref()
            .filter(|_| self.method.responses == Responses::StreamOfValues);
        loop {
            let frame = tokio::select! {
                biased;
                reason = poll_fn(|cx| stream.poll_reset(cx)) => return Err(reason?.into()),
                frame = paced(pacing, poll_fn(|cx| Pin::new(&mut body).poll_frame(cx))) => frame,
            };
            match frame.map(|frame| frame.map(Frame::into_data)) {
                Some(Ok(Ok(mut data))) => {
                    if let Some(backlog) = &self.backlog {
                        data = backlog.track(data);
                    }
                    wait_for_window(stream).await?;
                    stream.send_data(data, false)?;
                }
                Some(Ok(Err(trailers))) => {
                    return stream.send_trailers(trailers.into_trailers().unwrap_or_default());
                }
                Some(Err(status)) => {
                    stream.send_reset(Reason::INTERNAL_ERROR);
                    return Err(status.into());
                }
                None => return stream.send_data(Bytes::new(), true),
            }
        }
    }
}

/// The error of a request that tonic has not passed to a handler. A handler that may have changed something gives these codes an outcome.
fn decoding_error(headers: &HeaderMap) -> Option<Status> {
    let codes = [
        Code::Internal,
        Code::Unimplemented,
        Code::OutOfRange,
        Code::ResourceExhausted,
    ];
    Status::from_header_map(headers)
        .filter(|error| codes.contains(&error.code()) && !headers.contains_key(metadata::OUTCOME))
}

async fn paced<F: Future>(backlog: Option<&Backlog>, future: F) -> F::Output {
    match backlog {
        Some(backlog) => backlog.paced(future).await,
        None => future.await,
    }
}

/// Waits until the earlier data has left and flow control allows more. Reserves one byte only: capacity that a waiting stream reserves
/// is unavailable to the other streams of its connection.
async fn wait_for_window(stream: &mut SendStream<Bytes>) -> Result<(), h2::Error> {
    stream.reserve_capacity(1);
    while stream.capacity() == 0 {
        let capacity = poll_fn(|cx| stream.poll_capacity(cx)).await;
        capacity.ok_or(Reason::STREAM_CLOSED)??;
    }
    Ok(())
}
