//! The regular path of a call: through tonic's layers, in a task of its own that ends when the client cancels the call.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};
use http_body::{Body as HttpBody, Frame};
use proto::metadata;
use tokio::time::timeout_at;
use tonic::body::Body;
use tonic::codegen::Service as _;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::{Code, Status};

use super::dispatch::Dispatch;
use super::keep_alive::Activity;
use crate::grpc::{deadline, request_too_large};

/// The body of a request.
pub(super) struct RequestBody {
    /// What was read before the call took this path.
    pub(super) first: Option<Result<Bytes, h2::Error>>,
    pub(super) rest: RecvStream,
    pub(super) activity: Activity,
}

impl HttpBody for RequestBody {
    type Data = Bytes;
    type Error = h2::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, h2::Error>>> {
        let next = match self.first.take() {
            Some(first) => Some(first),
            None => ready!(poll_data(&mut self.rest, cx)),
        };
        self.activity.record();
        Poll::Ready(match next {
            // An early end, and no failure (RFC 9113 §8.1).
            Some(Err(error)) if error.reason() == Some(Reason::NO_ERROR) => None,
            next => next.map(|data| data.map(Frame::data)),
        })
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.rest.is_end_stream()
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

/// Answers a call.
pub(super) async fn answer(service: Dispatch, request: Request<RequestBody>, mut reply: SendResponse<Bytes>) {
    let response = tokio::select! {
        biased;
        response = through_tonic(service, request.map(Body::new)) => response,
        _ = poll_fn(|cx| reply.poll_reset(cx)) => return,
    };
    if let Err(error) = send(response, reply).await {
        tracing::debug!("a response was not sent: {error}");
    }
}

/// Passes a call to tonic's layers, and cuts it off some time after its deadline, as tonic's server does. Handlers know
/// the deadline too, and give a better error.
async fn through_tonic(mut service: Dispatch, request: Request<Body>) -> Response<Body> {
    let cut_off = deadline::cut_off(request.headers());
    let of_clients = request.uri().path().starts_with("/raft.KeyValueService/");
    let answered = service.call(request);
    let Ok(response) = match cut_off {
        None => answered.await,
        Some(cut_off) => match timeout_at(cut_off, answered).await {
            Ok(response) => response,
            Err(_) => return Status::cancelled("Timeout expired").into_http(),
        },
    };
    if of_clients && was_too_large(response.headers()) {
        return request_too_large().into_http();
    }
    response
}

/// Whether tonic refused a request for its size. Unlike the services here, it does not report that nothing was
/// executed.
fn was_too_large(headers: &HeaderMap) -> bool {
    let code = headers.get(Status::GRPC_STATUS);
    let is_out_of_range = code.is_some_and(|code| Code::from_bytes(code.as_bytes()) == Code::OutOfRange);
    is_out_of_range && !headers.contains_key(metadata::OUTCOME)
}

/// Sends a response no faster than the client reads it.
async fn send(response: Response<Body>, mut reply: SendResponse<Bytes>) -> Result<(), h2::Error> {
    let (head, mut body) = response.into_parts();
    let is_empty = body.is_end_stream();
    let mut stream = reply.send_response(Response::from_parts(head, ()), is_empty)?;
    if is_empty {
        return Ok(());
    }
    loop {
        let frame = tokio::select! {
            biased;
            reason = poll_fn(|cx| stream.poll_reset(cx)) => return Err(reason?.into()),
            frame = poll_fn(|cx| Pin::new(&mut body).poll_frame(cx)) => frame,
        };
        match frame.map(|frame| frame.map(Frame::into_data)) {
            Some(Ok(Ok(data))) => {
                wait_for_window(&mut stream).await?;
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
