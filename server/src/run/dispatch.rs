//! Routes a call on the regular path to its service.
//!
//! The key-value service decodes and encodes its messages itself. Everything else goes through tonic's router, unknown paths too. Only
//! the path decides.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::stream::{self, TryStreamExt as _};
use http_body::{Body as HttpBody, Frame};
use proto::metadata;
use tokio_stream::Stream;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request, Response, header};
use tonic::codegen::{BoxStream, Service as _};
use tonic::metadata::MetadataValue;
use tonic::service::Routes;
use tonic::{Code, Status};

use super::methods::{KEY_VALUES, Method, Service};
use super::request_body::RequestBody;
use super::request_limits::Assembler;
use crate::grpc::deadline::Deadline;
use crate::grpc::memory::{Backlog, Outgoing};
use crate::grpc::{KeyValueCall, KeyValueHandler};

/// The frames of a response, or `None` if it ends with its headers.
pub(super) type ResponseBody = Option<BoxStream<Frame<Outgoing>>>;

/// All services of a node.
#[derive(Clone)]
pub(super) struct Dispatch {
    pub(super) handler: Arc<KeyValueHandler>,
    pub(super) others: Routes,
}

impl Dispatch {
    /// Calls a service. The deadline is among the extensions of the request.
    pub(super) async fn call(
        &mut self,
        method: Method,
        request: Request<RequestBody>,
        backlog: Arc<Backlog>,
    ) -> Response<ResponseBody> {
        let (head, body) = request.into_parts();
        let assembler = Assembler::new(method, Arc::clone(&self.handler.memory));
        if let Some(name) = head.uri.path().strip_prefix(KEY_VALUES) {
            let call = KeyValueCall {
                requests: check_encoding(&head.headers).map(|()| body.messages(assembler)),
                deadline: head.extensions.get().copied().map(Deadline::answer_by),
                backlog,
            };
            return self.handler.call(name, call).await.map_or_else(Status::into_http, with_status);
        }
        let body = if method.service == Service::Peers {
            Body::new(DataFrames(body))
        } else {
            Body::new(DataFrames(body.messages(assembler).map_ok(|message| message.framed)))
        };
        // The router is always ready.
        let Ok(response) = self.others.call(Request::from_parts(head, body)).await;
        match decoding_error(response.headers()).filter(|_| method.takes_one_message) {
            Some(error) => self.handler.refuse_undecoded(None, error, method.request_bytes_max).into_http(),
            None => response.map(frames),
        }
    }
}

/// Refuses compression as gRPC demands: with the encodings that are supported.
fn check_encoding(headers: &HeaderMap) -> Result<(), Status> {
    if headers.get("grpc-encoding").is_none_or(|encoding| encoding == "identity") {
        return Ok(());
    }
    let mut refusal = Status::unimplemented("the request is compressed; send it without compression");
    refusal.metadata_mut().insert("grpc-accept-encoding", MetadataValue::from_static("identity"));
    Err(refusal)
}

/// A response whose messages are followed by the status of the call.
fn with_status(response: tonic::Response<BoxStream<Outgoing>>) -> Response<ResponseBody> {
    let (metadata, mut messages, _) = response.into_parts();
    let frames = stream::poll_fn(move |cx| {
        messages.as_mut().poll_next(cx).map(|next| match next {
            Some(Ok(message)) => Some(Ok(Frame::data(message))),
            Some(Err(status)) => Some(trailers(&status).map(Frame::trailers)),
            None => Some(trailers(&Status::ok("")).map(Frame::trailers)),
        })
    });
    let mut response = Response::<ResponseBody>::new(Some(Box::pin(frames)));
    *response.headers_mut() = metadata.into_headers();
    let grpc = HeaderValue::from_static("application/grpc");
    response.headers_mut().insert(header::CONTENT_TYPE, grpc);
    response
}

/// The trailers that end a response with this status.
pub(super) fn trailers(status: &Status) -> Result<HeaderMap, Status> {
    let mut trailers = HeaderMap::new();
    status.add_header(&mut trailers)?;
    Ok(trailers)
}

/// The error of a request that tonic has not passed to a handler. A handler that may have changed something gives these codes an outcome.
fn decoding_error(headers: &HeaderMap) -> Option<Status> {
    let codes = [Code::Internal, Code::Unimplemented, Code::OutOfRange, Code::ResourceExhausted];
    Status::from_header_map(headers)
        .filter(|error| codes.contains(&error.code()) && !headers.contains_key(metadata::OUTCOME))
}

fn frames(mut body: Body) -> ResponseBody {
    if body.is_end_stream() {
        return None;
    }
    let frames = stream::poll_fn(move |cx| Pin::new(&mut body).poll_frame(cx));
    Some(Box::pin(frames.map_ok(|frame| frame.map_data(Outgoing::from))))
}

/// A stream of data as the body of a request to tonic.
struct DataFrames<S>(S);

impl<S: Stream<Item = Result<Bytes, Status>> + Unpin> HttpBody for DataFrames<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        Pin::new(&mut self.0).poll_next(cx).map_ok(Frame::data)
    }
}
