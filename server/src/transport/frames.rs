//! Streams that combine queued messages into frames.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use proto::peer::Frame;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::Stream;
use tonic::Status;

use super::convert;
use crate::raft::Message;

/// A frame of at least this size takes no further message.
const FRAME_BYTES: usize = 512 << 10;

/// Combines all queued messages into one frame whenever the stream can send. `first`, if given, is sent before them.
pub(super) struct Frames {
    first: Option<Frame>,
    queue: mpsc::Receiver<Message>,
}

impl Frames {
    pub(super) fn new(first: Option<Frame>, queue: mpsc::Receiver<Message>) -> Frames {
        Frames { first, queue }
    }

    fn poll_frame(&mut self, context: &mut Context<'_>) -> Poll<Option<Frame>> {
        if let Some(first) = self.first.take() {
            return Poll::Ready(Some(first));
        }
        let mut frame = Frame::default();
        let mut bytes = 0;
        while bytes < FRAME_BYTES {
            match self.queue.poll_recv(context) {
                Poll::Ready(Some(message)) => {
                    bytes += convert::weight(&message);
                    frame.messages.push(convert::to_wire(message));
                }
                Poll::Ready(None) if frame.messages.is_empty() => return Poll::Ready(None),
                Poll::Pending if frame.messages.is_empty() => return Poll::Pending,
                Poll::Ready(None) | Poll::Pending => break,
            }
        }
        Poll::Ready(Some(frame))
    }
}

/// The request stream, on the dialling side.
impl Stream for Frames {
    type Item = Frame;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Frame>> {
        self.poll_frame(context)
    }
}

/// Closes a stream that this node accepted.
#[derive(Clone)]
pub(crate) struct StreamCloser(Arc<Mutex<Option<oneshot::Sender<Status>>>>);

impl StreamCloser {
    /// The receiver is for [`ResponseStream`].
    pub(super) fn new() -> (StreamCloser, oneshot::Receiver<Status>) {
        let (end, ended) = oneshot::channel();
        (StreamCloser(Arc::new(Mutex::new(Some(end)))), ended)
    }

    /// Closes the stream with an error for the peer.
    pub(crate) fn close_with(&self, why: Status) {
        if let Some(end) = self.take() {
            let _ = end.send(why);
        }
    }

    /// Closes the stream without an error, after the peer's side has ended.
    pub(super) fn close(&self) {
        drop(self.take());
    }

    pub(super) fn is_closed(&self) -> bool {
        self.lock().is_none()
    }

    fn take(&self) -> Option<oneshot::Sender<Status>> {
        self.lock().take()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Option<oneshot::Sender<Status>>> {
        self.0.lock().expect("no code panics while holding the lock")
    }
}

/// The response stream, on the accepting side. It ends when this node stops taking requests from the peer, so that the
/// peer notices.
pub(crate) struct ResponseStream {
    frames: Frames,
    /// Completes when requests end: with an error if this node has rejected one.
    requests_end: Option<oneshot::Receiver<Status>>,
    ended: bool,
}

impl ResponseStream {
    /// Without `requests_end` the node takes no requests, and the stream ends with `frames`.
    pub(super) fn new(frames: Frames, requests_end: Option<oneshot::Receiver<Status>>) -> ResponseStream {
        ResponseStream { frames, requests_end, ended: false }
    }
}

impl Stream for ResponseStream {
    type Item = Result<Frame, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.ended {
            return Poll::Ready(None);
        }
        let end = self.requests_end.as_mut().map(|end| Pin::new(end).poll(context));
        if let Some(Poll::Ready(reason)) = end {
            self.ended = true;
            return Poll::Ready(reason.ok().map(Err));
        }
        self.frames.poll_frame(context).map(|frame| frame.map(Ok))
    }
}
