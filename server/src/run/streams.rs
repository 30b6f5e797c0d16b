//! The regular path of a call: a task of its own, which ends when the client cancels the call.

use std::future::poll_fn;
use std::sync::Arc;

use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Reason, SendStream};
use http_body::Frame;
use tokio_stream::StreamExt as _;
use tonic::Status;
use tonic::codegen::BoxStream;
use tonic::codegen::http::{Request, Response};

use super::dispatch::{Dispatch, ResponseBody, trailers};
use super::methods::Method;
use super::request_body::RequestBody;
use crate::grpc::deadline::{Deadline, until};
use crate::grpc::memory::{Backlog, Outgoing, Share};

/// A call on the regular path.
pub(super) struct RegularCall {
    pub(super) service: Dispatch,
    pub(super) method: Method,
    pub(super) deadline: Option<Deadline>,
    pub(super) backlog: Arc<Backlog>,
    /// Its share of the limit of calls, unless it is a peer's.
    pub(super) _share: Option<Share>,
}

impl RegularCall {
    pub(super) async fn answer(
        mut self,
        mut request: Request<RequestBody>,
        mut reply: SendResponse<Outgoing>,
    ) {
        if let Some(deadline) = self.deadline {
            request.extensions_mut().insert(deadline);
        }
        // Handlers know the deadline too, and give a better error before the cut-off.
        let cut_off = until(self.deadline.map(Deadline::cut_off));
        let response = tokio::select! {
            biased;
            response = self.service.call(self.method, request, Arc::clone(&self.backlog)) => response,
            _ = poll_fn(|cx| reply.poll_reset(cx)) => return,
            () = cut_off => Status::cancelled("Timeout expired").into_http(),
        };
        if let Err(error) = self.send(response, reply).await {
            tracing::debug!("a response was not sent: {error}");
        }
    }

    /// Sends a response no faster than the client reads it.
    async fn send(
        self,
        response: Response<ResponseBody>,
        mut reply: SendResponse<Outgoing>,
    ) -> Result<(), h2::Error> {
        let (head, body) = response.into_parts();
        let mut stream = reply.send_response(Response::from_parts(head, ()), body.is_none())?;
        let Some(body) = body else { return Ok(()) };
        let deadline = self.deadline.filter(|_| self.method.ends_at_deadline);
        tokio::select! {
            biased;
            sent = send_body(body, &mut stream) => sent,
            () = until(deadline.map(Deadline::cut_off)) => {
                stream.send_trailers(trailers(&Status::deadline_exceeded("the deadline of the call has passed"))?)
            }
        }
    }
}

async fn send_body(
    mut body: BoxStream<Frame<Outgoing>>,
    stream: &mut SendStream<Outgoing>,
) -> Result<(), h2::Error> {
    loop {
        let frame = tokio::select! {
            biased;
            reason = poll_fn(|cx| stream.poll_reset(cx)) => return Err(reason?.into()),
            frame = body.next() => frame,
        };
        match frame.map(|frame| frame.map(Frame::into_data)) {
            Some(Ok(Ok(data))) => {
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
            None => return stream.send_data(Bytes::new().into(), true),
        }
    }
}

/// Waits until the earlier data has left and flow control allows more. Reserves one byte only: capacity that a waiting stream reserves
/// is unavailable to the other streams of its connection.
async fn wait_for_window(stream: &mut SendStream<Outgoing>) -> Result<(), h2::Error> {
    stream.reserve_capacity(1);
    while stream.capacity() == 0 {
        let capacity = poll_fn(|cx| stream.poll_capacity(cx)).await;
        capacity.ok_or(Reason::STREAM_CLOSED)??;
    }
    Ok(())
}
