//! The limits of a request on the regular path, checked as its data arrives and before tonic decodes it.
//!
//! A message for which its connection has no memory left is refused, and does not wait. The HTTP/2 library releases the windows of a
//! stream and of its connection only together, so a few waiting streams would use up the window that the others need to finish. A
//! connection window that covers the windows of all streams would admit as much as the limit here does.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use tonic::Status;

use super::backlog::SMALL_BYTES_MAX;
use super::batch_limit::OperationCount;
use super::methods::Method;
use super::unary::PREFIX_BYTES;
use crate::grpc::BATCH_OPERATIONS_MAX;

/// Limit of the unfinished requests of one connection. A client may interleave the largest put on each of its 1,024 streams.
const UNFINISHED_BYTES_MAX: usize = 1100 << 20;

/// The bytes that the unfinished requests of a connection have reserved. The node has one thread for all connections.
#[derive(Clone, Default)]
pub(super) struct Unfinished(Arc<AtomicUsize>);

/// The share of one request in [`Unfinished`]: its largest message. tonic allocates a buffer for the length that a prefix announces,
/// and keeps it until the request ends.
struct Reservation {
    bytes: usize,
    total: Unfinished,
}

impl Reservation {
    /// Returns false if there is no room for a message of this length. The limit of streams bounds the small ones.
    fn grow_to(&mut self, length: usize) -> bool {
        if length <= self.bytes.max(SMALL_BYTES_MAX) {
            return true;
        }
        let more = length - self.bytes;
        let fits = self.total.0.load(Relaxed) + more <= UNFINISHED_BYTES_MAX;
        if fits {
            self.total.0.fetch_add(more, Relaxed);
            self.bytes = length;
        }
        fits
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.total.0.fetch_sub(self.bytes, Relaxed);
    }
}

/// What a request has too much of.
#[derive(Clone, Copy)]
enum Excess {
    /// tonic would execute the first message of a unary call, and ignore the rest.
    Messages,
    Operations,
    Bytes,
}

/// The position in the messages of one request.
pub(super) struct RequestLimits {
    method: Method,
    prefix: [u8; PREFIX_BYTES],
    /// How much of the next prefix has arrived.
    prefix_bytes: usize,
    /// The bytes of the current message that are still to come; 0 between messages.
    left: usize,
    has_message: bool,
    operations: OperationCount,
    reservation: Reservation,
    excess: Option<Excess>,
}

impl RequestLimits {
    pub(super) fn new(method: Method, total: Unfinished) -> RequestLimits {
        RequestLimits {
            method,
            prefix: [0; PREFIX_BYTES],
            prefix_bytes: 0,
            left: 0,
            has_message: false,
            operations: OperationCount::default(),
            reservation: Reservation { bytes: 0, total },
            excess: None,
        }
    }

    /// Takes the next data of the request. Returns how many of its bytes are within the limits.
    pub(super) fn admit(&mut self, data: &[u8]) -> usize {
        let mut admitted = 0;
        while admitted < data.len() && self.excess.is_none() {
            if self.left > 0 {
                admitted += self.take_content(&data[admitted..]);
            } else {
                self.excess = self.take_prefix(data[admitted]);
                admitted += usize::from(self.excess.is_none());
            }
        }
        admitted
    }

    /// The error that follows the admitted bytes, if the request has gone beyond a limit.
    pub(super) fn refusal(&self) -> Option<Status> {
        Some(match self.excess? {
            Excess::Messages => {
                Status::unimplemented("this method takes one message, and the request has more")
            }
            Excess::Operations => {
                Status::invalid_argument(format!("a batch has at most {BATCH_OPERATIONS_MAX} operations"))
            }
            Excess::Bytes => Status::resource_exhausted(format!(
                "the unfinished requests of this connection would exceed {} MiB; retry when some have ended",
                UNFINISHED_BYTES_MAX >> 20
            )),
        })
    }

    fn take_prefix(&mut self, byte: u8) -> Option<Excess> {
        if self.has_message && self.method.takes_one_message {
            return Some(Excess::Messages);
        }
        self.prefix[self.prefix_bytes] = byte;
        self.prefix_bytes = (self.prefix_bytes + 1) % PREFIX_BYTES;
        if self.prefix_bytes > 0 {
            return None;
        }
        let [_, length @ ..] = self.prefix;
        self.left = u32::from_be_bytes(length) as usize;
        self.has_message = true;
        self.operations = OperationCount::default();
        // tonic refuses a longer message at its prefix, with an error that invites no retry.
        let is_buffered = self.left <= self.method.request_bytes_max;
        (is_buffered && !self.reservation.grow_to(self.left)).then_some(Excess::Bytes)
    }

    /// Takes the part of the data that belongs to the current message. Returns how many bytes it has admitted.
    fn take_content(&mut self, data: &[u8]) -> usize {
        let content = &data[..data.len().min(self.left)];
        self.left -= content.len();
        if !self.method.takes_batches {
            return content.len();
        }
        let admitted = self.operations.admit(content);
        self.excess = (admitted < content.len()).then_some(Excess::Operations);
        admitted
    }
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    fn message(length: usize) -> Vec<u8> {
        let mut message = vec![0; PREFIX_BYTES + length];
        message[1..PREFIX_BYTES].copy_from_slice(&(length as u32).to_be_bytes());
        message
    }

    #[test]
    fn a_stream_counts_with_its_largest_message_until_it_ends() {
        let others = UNFINISHED_BYTES_MAX - 20_000;
        let total = Unfinished(Arc::new(AtomicUsize::new(others)));
        let mut limits = RequestLimits::new(Method::of("/raft.KeyValueService/Batch"), total.clone());
        let fitting = [10_000, 20_000, 0, 20_000, 10_000].map(message).concat();
        assert_eq!(limits.admit(&fitting), fitting.len());
        assert_eq!(total.0.load(Relaxed), UNFINISHED_BYTES_MAX);

        let admitted = limits.admit(&[message(10), message(20_001)].concat());
        assert_eq!(admitted, 10 + 2 * PREFIX_BYTES - 1, "tonic sees no whole prefix");
        assert_eq!(
            limits.refusal().map(|error| error.code()),
            Some(Code::ResourceExhausted)
        );
        drop(limits);
        assert_eq!(total.0.load(Relaxed), others);
    }
}
