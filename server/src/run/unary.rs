//! Fast path for calls with one key: one message in, one message out.
//!
//! A request that arrived as one whole, uncompressed message is answered without the layers that streams need, with the
//! same response as through tonic. All other requests take the regular path, with what was already read put back.

use std::convert::Infallible;
use std::future::{Future, ready};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use bytes::{BufMut as _, Bytes, BytesMut};
use http_body::{Body as HttpBody, Frame, SizeHint};
use hyper::body::Incoming;
use prost::Message;
use proto::raft::{CompareAndSwapRequest, DeleteRequest, GetRequest, PutRequest};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, HeaderValue, Response, header};
use tonic::metadata::MetadataMap;

use crate::grpc::{KeyValueHandler, REQUEST_BYTES_MAX, UnaryRequest, deadline};

/// gRPC's prefix of a message: a compression flag, and the length.
const PREFIX_BYTES: usize = 5;

/// A response in progress.
pub(super) type Answering = Pin<Box<dyn Future<Output = Result<Response<Answer>, Infallible>> + Send>>;

/// The calls that have a fast path.
#[derive(Debug, Clone, Copy)]
pub(super) enum Call {
    Put,
    Get,
    Delete,
    CompareAndSwap,
}

impl Call {
    /// The call of a path, if it has a fast path.
    pub(super) fn of(path: &str) -> Option<Call> {
        Some(match path.strip_prefix("/raft.KeyValueService/")? {
            "Put" => Call::Put,
            "Get" => Call::Get,
            "Delete" => Call::Delete,
            "CompareAndSwap" => Call::CompareAndSwap,
            _ => return None,
        })
    }

    /// Submits the request to the node at once. The future waits for the response.
    pub(super) fn answer(self, service: &KeyValueHandler, headers: HeaderMap, message: Bytes) -> Answering {
        match self {
            Call::Put => answer::<PutRequest>(service, headers, message),
            Call::Get => answer::<GetRequest>(service, headers, message),
            Call::Delete => answer::<DeleteRequest>(service, headers, message),
            Call::CompareAndSwap => answer::<CompareAndSwapRequest>(service, headers, message),
        }
    }
}

fn answer<C: UnaryRequest + 'static>(
    service: &KeyValueHandler,
    headers: HeaderMap,
    message: Bytes,
) -> Answering {
    let call = match C::decode(message) {
        Ok(call) => call,
        Err(error) => {
            let refused = Status::internal(error.to_string());
            return Box::pin(ready(Ok(refused.into_http())));
        }
    };
    let answered = service.answer(call, deadline::of(&MetadataMap::from_headers(headers)));
    Box::pin(async move {
        let message = match answered.await {
            Ok(answer) => encode(&answer),
            Err(refused) => return Ok(refused.into_http()),
        };
        let mut response = Response::new(Answer::Message(Some(message)));
        let grpc = HeaderValue::from_static("application/grpc");
        response.headers_mut().insert(header::CONTENT_TYPE, grpc);
        Ok(response)
    })
}

fn encode(message: &impl Message) -> Bytes {
    let length = message.encoded_len();
    let mut framed = BytesMut::with_capacity(PREFIX_BYTES + length);
    framed.put_u8(0);
    framed.put_u32(length as u32);
    message.encode(&mut framed).expect("there is room for it");
    framed.freeze()
}

/// The message of a request that has arrived whole, or the request with what was already read put back.
pub(super) fn whole_message(mut body: Incoming) -> Result<Bytes, Box<PartlyRead>> {
    // The regular path registers its own waker.
    let mut cx = Context::from_waker(Waker::noop());
    let first = match Pin::new(&mut body).poll_frame(&mut cx) {
        Poll::Ready(first) => first,
        Poll::Pending => None,
    };
    let message = match &first {
        Some(Ok(frame)) if body.is_end_stream() => frame.data_ref().and_then(only_message),
        _ => None,
    };
    message.ok_or_else(|| Box::new(PartlyRead { first, rest: body }))
}

/// The message in the data of a request, if there is exactly one and it is not compressed.
fn only_message(data: &Bytes) -> Option<Bytes> {
    let (prefix, message) = data.split_first_chunk::<PREFIX_BYTES>()?;
    let [0, length @ ..] = *prefix else { return None };
    let fits = message.len() <= REQUEST_BYTES_MAX && message.len() == u32::from_be_bytes(length) as usize;
    fits.then(|| data.slice(PREFIX_BYTES..))
}

/// The body of a response.
#[derive(Default)]
pub(super) enum Answer {
    /// One message, then trailers with status 0.
    Message(Option<Bytes>),
    /// Headers only.
    #[default]
    Refusal,
    /// The response of the regular path.
    Other(Body),
}

impl HttpBody for Answer {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        match this {
            Answer::Message(message) => Poll::Ready(Some(Ok(match message.take() {
                Some(message) => Frame::data(message),
                None => {
                    *this = Answer::Refusal;
                    let mut trailers = HeaderMap::with_capacity(1);
                    trailers.insert(Status::GRPC_STATUS, HeaderValue::from_static("0"));
                    Frame::trailers(trailers)
                }
            }))),
            Answer::Refusal => Poll::Ready(None),
            Answer::Other(body) => Pin::new(body).poll_frame(cx),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Answer::Message(_) => false,
            Answer::Refusal => true,
            Answer::Other(body) => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Answer::Other(body) => body.size_hint(),
            _ => SizeHint::default(),
        }
    }
}

/// A request body whose first frame was already read.
pub(super) struct PartlyRead {
    first: Option<Result<Frame<Bytes>, hyper::Error>>,
    rest: Incoming,
}

impl HttpBody for PartlyRead {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        match self.first.take() {
            Some(first) => Poll::Ready(Some(first)),
            None => Pin::new(&mut self.rest).poll_frame(cx),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.rest.is_end_stream()
    }
}
