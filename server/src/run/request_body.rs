//! Reads the body of a request on the regular path: that of a client as whole messages, and that of a peer as it arrives.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::try_unfold;
use h2::{Reason, RecvStream};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_stream::{Stream, StreamExt as _};
use tonic::codegen::BoxStream;
use tonic::{Code, Status};

use super::keep_alive::Activity;
use super::request_limits::Assembler;
use crate::grpc::framing::Incoming;
use crate::grpc::memory::{PROGRESS_BYTES_MIN, STALL_PERIOD, exhausted};

/// The stream of a refused request is reset if its client has not ended it within this time.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(30);

/// The data of a request.
pub(super) struct RequestBody {
    /// What was read before the call took this path.
    pub(super) first: Option<Result<Bytes, h2::Error>>,
    pub(super) rest: RecvStream,
    pub(super) activity: Activity,
}

impl RequestBody {
    /// The messages of the request. An error ends them, and frees an unfinished message.
    pub(super) fn messages(self, assembler: Assembler) -> BoxStream<Incoming> {
        let reader = Reader { body: self, assembler, data: Bytes::new() };
        Box::pin(try_unfold(reader, |mut reader| async move {
            match reader.next_message().await {
                Ok(message) => Ok(message.map(|message| (message, reader))),
                Err(error) => {
                    if error.code() == Code::ResourceExhausted {
                        reader.body.discard();
                    }
                    Err(error)
                }
            }
        }))
    }

    /// Reads and drops the rest of a request that is refused for overload. The HTTP/2 library remembers only a few streams that it has
    /// reset. It takes data for the others as errors, and would in the end close the connection with the writes that were admitted.
    pub(super) fn discard(self) {
        let mut rest = self.rest;
        tokio::spawn(timeout(DISCARD_TIMEOUT, async move {
            while let Some(Ok(_)) = poll_fn(|cx| poll_data(&mut rest, cx)).await {}
        }));
    }
}

impl Stream for RequestBody {
    type Item = Result<Bytes, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let next = match self.first.take() {
            Some(first) => Some(first),
            None => ready!(poll_data(&mut self.rest, cx)),
        };
        self.activity.record();
        Poll::Ready(match next {
            // An early end, and no failure (RFC 9113 §8.1).
            Some(Err(error)) if error.reason() == Some(Reason::NO_ERROR) => None,
            next => next.map(|data| data.map_err(Status::from)),
        })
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

struct Reader {
    body: RequestBody,
    assembler: Assembler,
    /// What has arrived after the last message.
    data: Bytes,
}

impl Reader {
    async fn next_message(&mut self) -> Result<Option<Incoming>, Status> {
        // When the current period ends, and how much of the message had arrived at its start.
        let mut period = None;
        loop {
            if let Some(message) = self.assembler.take(&mut self.data)? {
                return Ok(Some(message));
            }
            // Even an empty slice keeps a read buffer of the connection in memory.
            self.data = Bytes::new();
            let next = if let Some(arrived) = self.assembler.counted_bytes() {
                let (end, before) = *period.get_or_insert_with(|| (Instant::now() + STALL_PERIOD, arrived));
                let Ok(next) = timeout_at(end, self.body.next()).await else {
                    if arrived - before < PROGRESS_BYTES_MIN && self.assembler.is_memory_scarce() {
                        return Err(exhausted(
                            "the request has stalled, and this node needs its memory for others",
                        ));
                    }
                    period = None;
                    continue;
                };
                next
            } else {
                self.body.next().await
            };
            match next {
                Some(data) => self.data = data?,
                None => return self.assembler.end(),
            }
        }
    }
}
